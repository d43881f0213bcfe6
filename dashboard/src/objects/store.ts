// What the object pages need of a container, whichever API reaches it.
import { ApiError } from '../base/api'
import { t } from '../base/words'

export interface Entry {
    name: string
    folder?: boolean
    bytes?: number
    modified?: string
    version?: string
    latest?: boolean
    deleted?: boolean // A delete marker.
}
export interface Cursor {
    name: string
    version?: string
}
export interface Query {
    prefix: string
    limit: number
    folders?: boolean
    versions?: boolean
    after?: Cursor
}
export interface Listing {
    entries: Entry[]
    next?: Cursor
}
export interface Metadata {
    type: string
    pairs: [string, string][]
}
export interface Sharing {
    from: Date
    seconds: number
    inline: boolean
}

export interface ObjectStore {
    readonly container: string
    readonly api: 'swift' | 's3'
    readonly versioning: 'off' | 'enabled' | 'suspended'
    readonly metaPrefix: string
    path(name: string, version?: string): string
    list(query: Query, signal?: AbortSignal): Promise<Listing>
    head(name: string, signal?: AbortSignal): Promise<Headers>
    put(name: string, data: Blob, progress: (sent: number) => void, signal?: AbortSignal): Promise<void>
    remove(name: string, version?: string): Promise<void>
    restore(name: string, version: string): Promise<void>
    setMetadata(name: string, metadata: Metadata): Promise<void>
    share(name: string, sharing: Sharing): Promise<string>
}

const WALK_PAGE = 1000,
    EXACT_PAGE = 50,
    AT_ONCE = 6
export const MIB = 1024 * 1024
// A longer file goes up by S3 multipart.
export const PART_MIN = 64 * MIB
// Both APIs replace these together with the metadata, so an edit must send them again.
export const STORED_HEADERS = [
    'content-encoding',
    'content-disposition',
    'content-language',
    'cache-control',
    'expires',
]

// Swift clients keep the data of large files in such containers. proxy/object_job/segments.c has the same rule.
export const holdsSegments = (container: string): boolean => container.endsWith('segments')
export const looksLikeSegment = (container: string, name: string): boolean =>
    holdsSegments(container) || /\/0\d{5,}$/.test(name)

// For .catch(): these statuses give null, other errors pass on.
export const allow =
    (...statuses: number[]) =>
    (error: unknown): null => {
        if (error instanceof ApiError && statuses.includes(error.status)) return null
        throw error
    }

// Header values are strings of bytes; metadata is UTF-8.
export const headerBytes = (value: string): Uint8Array => Uint8Array.from(value, c => c.charCodeAt(0))
const toHeader = (text: string): string =>
    Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join('')
export const fromHeader = (value: string): string => new TextDecoder().decode(headerBytes(value))

export const pickHeaders = (headers: Headers, names: string[]): Record<string, string> =>
    Object.fromEntries([...headers].filter(([name]) => names.includes(name)))

export const metadataOf = (headers: Headers, prefix: string): Metadata => ({
    type: fromHeader(headers.get('content-type') ?? ''),
    pairs: [...headers]
        .filter(([name]) => name.startsWith(prefix))
        .map(([name, value]) => [name.slice(prefix.length), fromHeader(value)]),
})

export function pairHeaders(pairs: [string, string][], prefix: string): Record<string, string> {
    const keys = pairs.map(([key]) => key.toLowerCase())
    const bad = keys.find((key, i) => !/^[\w!#$%&'*+.^`|~-]+$/.test(key) || keys.indexOf(key) < i)
    if (bad) throw new Error(t('badMetadataKey', { name: bad }))
    return Object.fromEntries(pairs.map(([, value], i) => [prefix + keys[i], toHeader(value)]))
}

export const metadataHeaders = ({ type, pairs }: Metadata, prefix: string): Record<string, string> => ({
    'content-type': toHeader(type),
    ...pairHeaders(pairs, prefix),
})

// Stops at the first failure, and returns only once nothing is under way.
export async function inParallel<T>(
    items: T[],
    work: (item: T) => Promise<unknown>,
    signal?: AbortSignal,
): Promise<void> {
    const errors: unknown[] = []
    let next = 0
    const worker = async () => {
        while (next < items.length && !errors.length && !signal?.aborted)
            await work(items[next++]).catch(error => errors.push(error))
    }
    await Promise.all(Array.from({ length: AT_ONCE }, worker))
    if (errors.length) throw errors[0]
    signal?.throwIfAborted()
}

// Does 'work' for every object below a prefix, a page at a time; with 'exact', only for the one of that very name.
export async function walk(
    store: ObjectStore,
    { exact, ...query }: Omit<Query, 'limit'> & { exact?: boolean },
    work: (entry: Entry) => Promise<unknown>,
    signal?: AbortSignal,
): Promise<void> {
    const isWanted = ({ name }: Cursor) => !exact || name === query.prefix
    let after: Cursor | undefined
    do {
        const page = await store.list({ ...query, after, limit: exact ? EXACT_PAGE : WALK_PAGE }, signal)
        await inParallel(page.entries.filter(isWanted), work, signal)
        after = page.next
    } while (after && isWanted(after))
}
