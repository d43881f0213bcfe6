// Changes that need several requests, of which a service may refuse any.
import { ApiError } from './api'
import { t } from './words'

const UNDO_PATIENCE_MS = 5000,
    UNDO_PAUSE_MS = 1000

// Such an error is no refusal: the request may work the next time, or may have worked.
export const isTransient = (error: unknown): boolean =>
    !(error instanceof ApiError) || error.status === 0 || error.status === 429 || error.status >= 500

// Sends a request, and notes the one that takes it back.
export type Step = <T>(change: () => Promise<T>, undo: (made: T) => Promise<unknown>) => Promise<T>

// The browser asks before it closes a tab that is halfway through such work.
export async function uninterrupted<T>(work: () => Promise<T>): Promise<T> {
    const warn = (event: Event) => event.preventDefault()
    addEventListener('beforeunload', warn)
    try {
        return await work()
    } finally {
        removeEventListener('beforeunload', warn)
    }
}

// The outage that failed a step fails its undoing too, but may be short.
async function persist(undo: () => Promise<unknown>, until: number): Promise<unknown> {
    for (;;) {
        try {
            return await undo()
        } catch (error) {
            if (!(error instanceof ApiError) || !isTransient(error) || Date.now() >= until) throw error
        }
        await new Promise(resolve => setTimeout(resolve, UNDO_PAUSE_MS))
    }
}

// If a step fails, the earlier ones are taken back, the last first. 'undos' take back what was done before.
export function undoable<T>(work: (step: Step) => Promise<T>, ...undos: (() => Promise<unknown>)[]): Promise<T> {
    const step: Step = async (change, undo) => {
        const made = await change()
        undos.unshift(() => undo(made))
        return made
    }
    return uninterrupted(() =>
        work(step).catch(async (error: Error) => {
            const failures: Error[] = []
            const until = Date.now() + UNDO_PATIENCE_MS
            for (const undo of undos) await persist(undo, until).catch((failure: Error) => failures.push(failure))
            if (!failures.length) throw error
            const left = t('undoFailed', { reason: failures[0].message })
            if (error instanceof DOMException) throw new Error(left) // Nobody is told of a mere cancellation.
            error.message += ' ' + left
            throw error
        }),
    )
}

export interface Members {
    list: () => Promise<string[]>
    add: (id: string) => Promise<unknown>
    remove: (id: string) => Promise<unknown>
}

// Additions go first, since those are what a service refuses.
export async function setMembers(step: Step, { list, add, remove }: Members, wanted: string[]) {
    const before = await list()
    for (const id of wanted.filter(one => !before.includes(one)))
        await step(
            () => add(id),
            () => remove(id),
        )
    for (const id of before.filter(one => !wanted.includes(one)))
        await step(
            () => remove(id),
            () => add(id),
        )
}
