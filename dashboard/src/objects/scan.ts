// Sorts and filters objects in the browser. The APIs list only by prefix, and only in the order of the names.
import { instant } from '../base/format'
import { S3Store } from './s3'
import { type Cursor, type Entry, inParallel, type ObjectStore } from './store'
import { SwiftStore } from './swift'

export const SCAN_PAGE = 1000
const ROWS_MAX = 5000
const SAMPLE_NAMES_MAX = 20000,
    SAMPLE_BUCKETS_MAX = 200

export type SortKey = 'name' | 'bytes' | 'modified'
export interface Search {
    prefix: string
    versions: boolean
    deep: boolean // The subfolders are read too, but last: a large one must not hide the folder's own names.
    matches: (entry: Entry) => boolean
    sortKey: SortKey
    ascending: boolean
}

export interface Scan {
    rows: Entry[] // The first ROWS_MAX of the matches, in the order of the search.
    matched: number
    read: number
    names: number // Those that were searched. The pass over the subfolders reads some names again.
    begun: string
    complete: boolean
    after?: Cursor
    subfolder?: string // The first one.
    isBelow?: boolean // The folder itself has been read.
}

export const newScan = (): Scan => ({
    rows: [],
    matched: 0,
    read: 0,
    names: 0,
    begun: new Date().toISOString(),
    complete: false,
})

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

// A listing without a delimiter has no folders. This puts each one before its first object, in the place of its marker.
function withFolders(entries: Entry[], prefix: string, before = ''): Entry[] {
    return entries.flatMap((entry, i) => {
        const previous = i ? entries[i - 1].name : before
        const folders = [...entry.name.slice(prefix.length).matchAll(/\//g)]
            .map(({ index }) => ({ name: entry.name.slice(0, prefix.length + index + 1), folder: true }))
            .filter(({ name }) => !previous.startsWith(name))
        return entry.name.endsWith('/') && !entry.bytes ? folders : [...folders, entry]
    })
}

export async function scanNextPage(store: ObjectStore, search: Search, scan: Scan, signal: AbortSignal): Promise<Scan> {
    const { prefix, versions, matches } = search,
        { isBelow, after } = scan
    const { entries, next } = await store.list({ prefix, versions, folders: !isBelow, limit: SCAN_PAGE, after }, signal)
    signal.throwIfAborted()
    const isInSubfolder = (e: Entry) => e.name.slice(prefix.length, -1).includes('/')
    const fresh = isBelow ? withFolders(entries, prefix, after?.name).filter(isInSubfolder) : entries
    const found = fresh.filter(matches)
    const subfolder = scan.subfolder ?? entries.find(e => e.folder)?.name
    const descends = search.deep && !isBelow && !next && subfolder !== undefined
    return {
        rows: sorted([...scan.rows, ...found], search).slice(0, ROWS_MAX),
        matched: scan.matched + found.length,
        read: scan.read + entries.length,
        names: scan.names + fresh.length,
        begun: scan.begun,
        complete: !next && !descends,
        after: descends ? { name: subfolder.slice(0, -1) } : next,
        subfolder,
        isBelow: isBelow || descends,
    }
}

export interface Sample {
    bucket: string
    entries: Entry[]
    complete: boolean
    after?: Cursor
}

// The first objects and folders of each bucket. The buckets share one budget evenly, so that a large one hides no other.
export async function sampleBuckets(buckets: string[], signal: AbortSignal): Promise<Sample[]> {
    const samples = buckets.map((bucket): Sample => ({ bucket, entries: [], complete: false }))
    let open = samples.slice(0, SAMPLE_BUCKETS_MAX),
        left = SAMPLE_NAMES_MAX
    while (open.length && left >= open.length) {
        const limit = Math.min(SCAN_PAGE, Math.floor(left / open.length))
        const readPage = async (sample: Sample) => {
            const store = new SwiftStore(new S3Store(sample.bucket), new Headers())
            // A bucket that cannot be listed stays incomplete.
            const page = await store.list({ prefix: '', limit, after: sample.after }, signal).catch(() => undefined)
            const entries = withFolders(page?.entries ?? [], '', sample.after?.name)
            sample.entries = sample.entries.concat(entries)
            sample.after = page?.next
            sample.complete = !!page && !page.next
            left -= Math.max(entries.length, page?.entries.length ?? 0)
        }
        await inParallel(open, readPage, signal)
        open = open.filter(sample => sample.after)
    }
    return samples
}
