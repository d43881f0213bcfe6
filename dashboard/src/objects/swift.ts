// A container through the Swift API, which alone knows segments, symlinks, expiry and temporary URLs.
import type { BulkResult, ListingEntry } from '../api/object-store'
import { ApiError, ask, type Options, send } from '../base/api'
import { swiftPath } from '../base/path'
import { session } from '../base/session'
import { t } from '../base/words'
import { S3Store } from './s3'
import { randomKey, temporaryUrl } from './share'
import {
    allow,
    type Entry,
    type Listing,
    type Metadata,
    metadataHeaders,
    MIB,
    type ObjectStore,
    pickHeaders,
    type Query,
    type Sharing,
    STORED_HEADERS,
} from './store'

// Longer files go up in segments, which one manifest joins: an object alone has at most 5 GiB, and a manifest 1000 segments.
const SEGMENT_MIN = 1024 * MIB,
    SEGMENTS_MAX = 1000
const ITSELF = '?multipart-manifest=get&symlink=get'
const SWIFT_ONLY = ['x-static-large-object', 'x-object-manifest', 'x-symlink-target', 'x-delete-at']
const LINK_KEY = 'X-Container-Meta-Temp-URL-Key'

export const swift = (method: string, path: string, options?: Options): Promise<Response> =>
    ask('object-store', method, path, options)
export const accountPath = (): string => session.value!.services['object-store']!

export function containerPath(container: string): string {
    // Either would address something else: the account, or an object.
    if (!container || container.includes('/')) throw new ApiError(0, t('badName'), '')
    return swiftPath(accountPath(), container)
}

// A bucket policy may ask for what only S3 can send, and it can name the user who signs a share link there.
export async function openContainer(container: string, signal?: AbortSignal): Promise<ObjectStore> {
    const s3 = new S3Store(container)
    const [head, policy] = await Promise.all([
        swift('HEAD', containerPath(container), { signal }).catch(allow(403)),
        s3.config('policy', signal).catch(allow(403)),
    ])
    return head && !policy ? new SwiftStore(s3, head.headers) : s3.readVersioning(signal)
}

const entryOf = (o: ListingEntry): Entry => {
    if (o.subdir !== undefined) return { name: o.subdir, folder: true }
    const deleted = o.content_type.startsWith('application/x-deleted;')
    return {
        name: o.name,
        bytes: deleted ? undefined : o.bytes,
        modified: o.last_modified,
        version: o.version_id,
        latest: o.is_latest,
        deleted,
    }
}

export class SwiftStore implements ObjectStore {
    readonly api = 'swift'
    readonly metaPrefix = 'x-object-meta-'
    readonly container: string
    readonly versioning: ObjectStore['versioning']
    private readonly account = accountPath()
    private readonly root: string

    constructor(
        private readonly s3: S3Store,
        readonly headers: Headers,
    ) {
        const enabled = headers.get('X-Versions-Enabled')?.toLowerCase()
        this.container = s3.container
        this.root = containerPath(s3.container)
        this.versioning = enabled === 'true' ? 'enabled' : enabled ? 'suspended' : 'off'
    }

    path(name: string, version?: string): string {
        if (!name) throw new ApiError(0, t('badName'), '')
        return swiftPath(this.root, name) + (version ? '?version-id=' + encodeURIComponent(version) : '')
    }

    async list({ prefix, limit, folders, versions, after }: Query, signal?: AbortSignal): Promise<Listing> {
        const query = new URLSearchParams({
            format: 'json',
            prefix,
            limit: String(limit + 1),
            ...(folders && { delimiter: '/' }),
            ...(versions && { versions: '' }),
            ...(after && { marker: after.name }),
            ...(after?.version && { version_marker: after.version }),
        })
        const found = (await (await swift('GET', `${this.root}?${query}`, { signal })).json()) as ListingEntry[]
        const entries = found.slice(0, limit).map(entryOf),
            last = entries.at(-1)
        return {
            entries,
            next:
                last && found.length > limit
                    ? { name: last.name, version: versions ? last.version : undefined }
                    : undefined,
        }
    }

    async head(name: string, signal?: AbortSignal): Promise<Headers> {
        return (await swift('HEAD', this.path(name) + '?symlink=get', { signal })).headers
    }

    async put(name: string, data: Blob, progress: (sent: number) => void, signal?: AbortSignal): Promise<void> {
        const type: Record<string, string> = data.type
            ? { 'Content-Type': data.type }
            : { 'X-Detect-Content-Type': 'true' }
        const size = Math.max(SEGMENT_MIN, Math.ceil(data.size / SEGMENTS_MAX / MIB) * MIB)
        if (data.size <= size) return send('object-store', 'PUT', this.path(name), data, type, progress, signal)

        const holder = this.container + '_segments',
            folder = `${name}/${Date.now()}`,
            segments: string[] = []
        const policy = { 'X-Storage-Policy': this.headers.get('X-Storage-Policy') ?? '' }
        await swift('PUT', swiftPath(this.account, holder), { headers: policy }).catch(allow(409))
        try {
            for (let from = 0; from < data.size; from += size) {
                segments.push(`${holder}/${folder}/${String(segments.length).padStart(4, '0')}`)
                await send(
                    'object-store',
                    'PUT',
                    swiftPath(this.account, segments.at(-1)!),
                    data.slice(from, from + size),
                    {},
                    sent => progress(from + sent),
                    signal,
                )
            }
        } catch (error) {
            await Promise.allSettled(segments.map(segment => swift('DELETE', swiftPath(this.account, segment))))
            throw error
        }
        await swift('PUT', this.path(name) + '?multipart-manifest=put', {
            json: segments.map(segment => ({ path: '/' + segment })),
            headers: type,
        })
    }

    // S3's copy keeps tags, storage class and encryption; Swift's keeps what only Swift has.
    private async needsSwift(path: string): Promise<boolean> {
        const { headers } = await swift('HEAD', path)
        return SWIFT_ONLY.some(name => headers.has(name))
    }

    async rename(from: string, to: string): Promise<void> {
        if (!(await this.needsSwift(this.path(from) + ITSELF))) return this.s3.rename(from, to)
        await swift('COPY', this.path(from) + ITSELF, {
            headers: { Destination: swiftPath('', this.container, to), 'If-None-Match': '*' },
        })
        await swift('DELETE', this.path(from))
    }

    // A static large object goes with its segments, unless an older or archived version may still need them.
    async remove(name: string, version?: string): Promise<void> {
        // Only through S3 does the version before it become current.
        if (version) return this.s3.remove(name, version)
        const path = this.path(name)
        const kept =
            this.versioning !== 'off' ||
            this.headers.has('X-Versions-Location') ||
            this.headers.has('X-History-Location')
        // An object that cannot be read, as for want of its encryption key, can still be deleted.
        const head = kept ? null : await swift('HEAD', path + ITSELF).catch(allow(400, 403, 404, 422))
        const segmented = head?.headers.has('X-Static-Large-Object')
        // It may be gone already, as a segment of a manifest that was deleted before it.
        const answer = await swift('DELETE', segmented ? path + '?multipart-manifest=delete' : path).catch(allow(404))
        // Segments that could not be deleted are reported in the body of a 200.
        const errors = answer && segmented ? ((await answer.json()) as BulkResult).Errors : []
        if (errors.length)
            throw new ApiError(409, errors[0].join(': '), answer!.headers.get('X-Openstack-Request-Id') ?? '')
    }

    async restore(name: string, version: string): Promise<void> {
        const path = this.path(name, version)
        if (await this.needsSwift(path + ITSELF.replace('?', '&'))) await swift('PUT', path, { body: new Blob() })
        else await this.s3.restore(name, version)
    }

    async setMetadata(name: string, metadata: Metadata): Promise<void> {
        const kept = pickHeaders(await this.head(name), [
            ...STORED_HEADERS,
            'x-robots-tag',
            'x-object-manifest',
            'x-delete-at',
        ])
        await swift('POST', this.path(name), { headers: { ...kept, ...metadataHeaders(metadata, this.metaPrefix) } })
    }

    async share(name: string, sharing: Sharing): Promise<string> {
        const head = await this.head(name)
        // A container's key does not reach other containers, where segments and link targets may be.
        if (SWIFT_ONLY.some(header => header !== 'x-delete-at' && head.has(header))) return this.s3.share(name, sharing)
        let key = (await swift('HEAD', this.root)).headers.get(LINK_KEY)
        if (!key) await swift('POST', this.root, { headers: { [LINK_KEY]: (key = randomKey()) } })
        return temporaryUrl(this.path(name), key, sharing)
    }

    get hasLinks(): boolean {
        return this.headers.has(LINK_KEY)
    }

    async revokeLinks(): Promise<void> {
        await swift('POST', this.root, { headers: { [LINK_KEY.replace('X-', 'X-Remove-')]: 'x' } })
    }
}
