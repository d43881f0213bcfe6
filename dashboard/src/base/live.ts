// base/live.ts - what a page shows is asked for again and again while somebody looks: quickly after a change, else calmly.
import { useEffect, useRef, useState } from 'preact/hooks'
import { ApiError } from './api'
import { session } from './session'
import { Store } from './store'

const CALM_MS = 6000, QUICK_MS = 1000, QUICK_FOR_MS = 20000
const SOON_MS = 200     // The first look after a change; the pause then grows with the time since.
const SEEN_MAX = 200
const SHARE = 10   // A list that takes long is asked for less often: at most a tenth of the time.
const seen = new Map<string, unknown>()       // The last answers: a page that is opened again shows them at once.
const changes = new Store(0)                  // When something was last changed here.
export const lastChange = (): number => changes.value
export const forgetAnswers = () => seen.clear()
session.follow(forgetAnswers)

// To be called after each change: every list that is shown looks again.
export function changed() {
    changes.set(Date.now())
}

export interface Live<T> { data: T | undefined, error: Error | undefined, again: () => void }

// 'busy' says whether the data will soon be other by themselves, such as a server that is being built.
export function useLive<T>(key: string, load: (signal: AbortSignal, before: T | undefined) => Promise<T>, busy?: (data: T) => boolean): Live<T> {
    const name = `${session.value?.project?.id} ${key}`
    const [, redraw] = useState(0)
    const state = useRef<{ name: string, error?: Error, again: () => void }>({ name, again: () => {} })

    useEffect(() => {
        let timer: ReturnType<typeof setTimeout> | undefined, running: AbortController | undefined
        let lastMs = 0   // One slow answer, as during a restart, says nothing about the list.
        const run = async () => {
            clearTimeout(timer)
            running?.abort()
            const mine = running = new AbortController(), began = Date.now()
            try {
                const data = await load(mine.signal, seen.get(name) as T | undefined)
                if (mine.signal.aborted) return
                seen.delete(name)
                seen.set(name, data)
                if (seen.size > SEEN_MAX) seen.delete(seen.keys().next().value!)
                state.current.error = undefined
            } catch (error) {
                if (mine.signal.aborted) return
                state.current.error = error as Error
                if (error instanceof ApiError && error.status === 404) seen.delete(name)   // What is gone has no last state.
            }
            redraw(n => n + 1)
            const data = seen.get(name) as T | undefined
            const quick = Date.now() - changes.value < QUICK_FOR_MS || (data !== undefined && busy?.(data))
            const pause = quick ? Math.min(QUICK_MS, Math.max(SOON_MS, (Date.now() - changes.value) / 2)) : CALM_MS
            timer = setTimeout(() => document.hidden ? undefined : run(), Math.max(pause, Math.min(lastMs, Date.now() - began) * SHARE))
            lastMs = Date.now() - began
        }
        const look = () => { if (!document.hidden) run() }
        const stop = changes.follow(run)
        state.current = { name, again: run }
        document.addEventListener('visibilitychange', look)
        run()
        return () => {
            stop()
            document.removeEventListener('visibilitychange', look)
            clearTimeout(timer)
            running?.abort()
        }
    }, [name])
    return { data: seen.get(name) as T | undefined, error: state.current.name === name ? state.current.error : undefined, again: () => state.current.again() }
}
