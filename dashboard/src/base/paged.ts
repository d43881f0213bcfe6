// base/paged.ts - a list that the server pages and searches. Only the page in view is fetched and kept fresh.
import { useState } from 'preact/hooks'
import { type Live, useLive } from './live'

export interface Slice<T> {
    rows: T[]
    next?: string
} // 'next' is the marker of the following page, if there is one.

export type Order = [column: number, ascending: boolean]

export interface Pager {
    page: number // From 1.
    previous?: () => void
    next?: () => void
    find: string
    setFind: (text: string) => void
    order?: Order // With setOrder, if the source can sort.
    setOrder?: (order: Order) => void
}

export type Paged<T> = Live<T[]> & { pager: Pager }

// 'marker' is empty for the first page. Another key or search starts from there again.
// 'about' is whatever else the source says of the rows in view.
export function usePaged<T, About = never>(
    key: string,
    load: (marker: string, find: string, signal: AbortSignal) => Promise<Slice<T> & { about?: About }>,
): Paged<T> & { about?: About } {
    const start = { key, find: '', markers: [''] }
    const [kept, keep] = useState(start)
    const { find, markers } = kept.key === key ? kept : start
    const marker = markers[markers.length - 1]
    const live = useLive(JSON.stringify([key, find, marker]), signal => load(marker, find, signal))
    const next = live.data?.next
    return {
        ...live,
        data: live.data?.rows,
        about: live.data?.about,
        pager: {
            page: markers.length,
            previous: markers.length > 1 ? () => keep({ key, find, markers: markers.slice(0, -1) }) : undefined,
            next: next === undefined ? undefined : () => keep({ key, find, markers: [...markers, next] }),
            find,
            setFind: text => keep({ key, find: text, markers: [''] }),
        },
    }
}
