// A container through the Swift API, which alone knows segments, symlinks, expiry and temporary URLs.
import type { ListingEntry } from '../api/object-store'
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
    PART_MIN,
    pickHeaders,
    type Query,
    type Sharing,
    STORED_HEADERS,
} from './store'

const PUT_MAX = 5 * 1024 * MIB
const ITSELF = '?multipart-manifest=get&symlink=get'
const SWIFT_ONLY = ['x-static-large-object', 'x-object-manifest', 'x-symlink-target', 'x-delete-at']
// Only a manifest has the first. A multipart upload is a static large object too, but has no segments.
const DATA_ELSEWHERE = ['x-manifest-etag', 'x-object-manifest', 'x-symlink-target']
const LINK_KEY = 'X-Container-Link-Key'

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

// An object that cannot be read, as for want of its encryption key, counts as having none.
export async function hasSegments(container: string, name: string, version?: string): Promise<boolean> {
    const query = new URLSearchParams({ symlink: 'get', ...(version && { 'version-id': version }) })
    const path = `${swiftPath(containerPath(container), name)}?${query}`
    return !!(await swift('HEAD', path).catch(allow(400, 403, 404, 409, 422)))?.headers.has('X-Manifest-Etag')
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
        if (data.size > (this.archives ? PUT_MAX : PART_MIN)) return this.s3.put(name, data, progress, signal)
        return send('object-store', 'PUT', this.path(name), data, type, progress, signal)
    }

    // Swift's legacy versioning keeps what Swift requests replace or delete.
    get archives(): boolean {
        return this.headers.has('X-Versions-Location') || this.headers.has('X-History-Location')
    }

    // S3's copy keeps tags, storage class and encryption; Swift's keeps what only Swift has.
    private async needsSwift(path: string): Promise<boolean> {
        const { headers } = await swift('HEAD', path)
        return SWIFT_ONLY.some(name => headers.has(name))
    }

    async remove(name: string, version?: string): Promise<void> {
        // Only through S3 does the version before it become current.
        if (version) return this.s3.remove(name, version)
        await swift('DELETE', this.path(name)).catch(allow(404))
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
        if (DATA_ELSEWHERE.some(header => head.has(header))) return this.s3.share(name, sharing)
        const key = await this.linkKey()
        return key ? temporaryUrl(this.path(name), key, sharing) : this.s3.share(name, sharing)
    }

    // The user's own key, so that the links end with the user. None if the container has no room for another.
    private async linkKey(): Promise<string | undefined> {
        const own = (await swift('HEAD', this.root)).headers.get(LINK_KEY)
        if (own) return own
        const key = randomKey()
        return (await swift('POST', this.root, { headers: { [LINK_KEY]: key } }).catch(allow(409))) ? key : undefined
    }

    async revokeLinks(): Promise<void> {
        await swift('POST', this.root, { headers: { 'X-Container-Revoke-Links': 'true' } })
    }
}
