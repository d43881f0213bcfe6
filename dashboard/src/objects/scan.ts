// Sorts and filters a folder in the browser. The APIs list only by prefix, and only in the order of the names.
import { instant } from '../base/format'
import type { Cursor, Entry, ObjectStore } from './store'

export const SCAN_PAGE = 1000
const ROWS_MAX = 5000

export type SortKey = 'name' | 'bytes' | 'modified'
export interface Search {
    prefix: string
    versions: boolean
    matches: (entry: Entry) => boolean
    sortKey: SortKey
    ascending: boolean
}

export interface Scan {
    rows: Entry[] // The first ROWS_MAX of the matches, in the order of the search.
    matched: number
    read: number
    begun: string
    complete: boolean
    after?: Cursor
}

export const newScan = (): Scan => ({ rows: [], matched: 0, read: 0, begun: new Date().toISOString(), complete: false })

function sortValue(entry: Entry, key: SortKey): string | number | undefined {
    return key === 'modified' ? instant(entry.modified)?.getTime() : entry[key]
}

// Folders have neither size nor time, and come last in both directions.
function sorted(entries: Entry[], { sortKey, ascending }: Search): Entry[] {
    const valued = entries.map(entry => ({ entry, value: sortValue(entry, sortKey) }))
    valued.sort(({ value: a }, { value: b }) => {
        if (a === b) return 0
        if (a === undefined) return 1
        if (b === undefined) return -1
        const order = a < b ? -1 : 1
        return ascending ? order : -order
    })
    return valued.map(({ entry }) => entry)
}

export async function scanNextPage(store: ObjectStore, search: Search, scan: Scan, signal: AbortSignal): Promise<Scan> {
    const { prefix, versions, matches } = search
    const { entries, next } = await store.list(
        { prefix, versions, folders: true, limit: SCAN_PAGE, after: scan.after },
        signal,
    )
    signal.throwIfAborted()
    const found = entries.filter(matches)
    return {
        rows: sorted([...scan.rows, ...found], search).slice(0, ROWS_MAX),
        matched: scan.matched + found.length,
        read: scan.read + entries.length,
        begun: scan.begun,
        complete: !next,
        after: next,
    }
}
