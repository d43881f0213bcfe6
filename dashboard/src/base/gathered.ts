// Several lists as one. They are read once, not followed: together they can be long.
import { useEffect, useState } from 'preact/hooks'
import type { Service } from './api'
import type { Live } from './live'
import { has } from './session'
import { t, type Word } from './words'

// A list that fails leaves the others whole. With 'warn', a list reports that it lacks a part.
export function useGathered<Kind extends { word: Word; service: Service }, Row>(
    kinds: Kind[],
    load: (kind: Kind, signal: AbortSignal, warn: (error: Error) => void) => Promise<Row[]>,
): Live<Row[]> & { errors: Error[] } {
    const [found, setFound] = useState<{ rows: Row[]; errors: Error[] }>()
    useEffect(() => {
        const stop = new AbortController(),
            errors: Error[] = []
        const rowsOf = async (kind: Kind): Promise<Row[]> => {
            const warn = (error: Error) => errors.push(new Error(`${t(kind.word)}: ${error.message}`))
            try {
                return await load(kind, stop.signal, warn)
            } catch (error) {
                warn(error as Error)
                return []
            }
        }
        const available = kinds.filter(kind => has(kind.service))
        Promise.all(available.map(rowsOf)).then(lists => setFound({ rows: lists.flat(), errors }))
        return () => stop.abort()
    }, [])
    return { data: found?.rows, error: undefined, again: () => {}, errors: found?.errors ?? [] }
}
