// A container through the S3 API, with the session's token: its configuration, and its objects once it has a bucket policy.
import { ApiError, ask, errorOf, headersFor, type Options, send, url } from '../base/api'
import { swiftPath } from '../base/path'
import { session } from '../base/session'
import { t } from '../base/words'
import { presign } from './share'
import {
    allow,
    type Entry,
    type Listing,
    type Metadata,
    metadataHeaders,
    type ObjectStore,
    PART_MIN,
    pickHeaders,
    type Query,
    type Sharing,
    STORED_HEADERS,
} from './store'

const PARTS_MAX = 10000
const ABORT_WAIT_MS = 10000
const SWIFT_PATHS = ['v1', 'auth', 'info', 'healthcheck']
// A copy takes these from the request, not from its source.
const PLACEMENT = [
    'x-amz-storage-class',
    'x-amz-server-side-encryption',
    'x-amz-server-side-encryption-aws-kms-key-id',
    'x-amz-website-redirect-location',
]

// The aborts that did not reach the cloud. Until they do, their parts count towards the quota.
const owedAborts = new Set<() => Promise<unknown>>()
const sendOwedAborts = () => Promise.all([...owedAborts].map(abort => abort()))
addEventListener('online', sendOwedAborts)

export interface Upload {
    name: string
    id: string
    begun: string
}

export const parseXml = (text: string): Element =>
    new DOMParser().parseFromString(text, 'application/xml').documentElement
export const childrenOf = (parent: Element | undefined, ...tags: string[]): Element[] =>
    [...(parent?.children ?? [])].filter(e => tags.includes(e.localName))
export const textOf = (parent: Element | undefined, tag: string): string =>
    childrenOf(parent, tag)[0]?.textContent ?? ''
export const element = (tag: string, content: string): string => `<${tag}>${content}</${tag}>`
export const escapeXml = (text: string): string => text.replace(/[&<>\r]/g, c => `&#${c.charCodeAt(0)};`)
const decodeKey = (text: string): string => decodeURIComponent(text.replaceAll('+', ' '))

function entryOf(e: Element): Entry {
    if (e.localName === 'CommonPrefixes') return { name: decodeKey(textOf(e, 'Prefix')), folder: true }
    const deleted = e.localName === 'DeleteMarker'
    return {
        name: decodeKey(textOf(e, 'Key')),
        bytes: deleted ? undefined : Number(textOf(e, 'Size')),
        modified: textOf(e, 'LastModified'),
        version: textOf(e, 'VersionId') || undefined,
        latest: textOf(e, 'IsLatest') === 'true',
        deleted,
    }
}

export class S3Store implements ObjectStore {
    readonly api = 's3'
    readonly metaPrefix = 'x-amz-meta-'
    versioning: ObjectStore['versioning'] = 'off'
    private readonly bucket: string
    // Bucket names are shared by a domain: this keeps every request in the project that it began in.
    private readonly owner: Record<string, string>
    // Settings that come with a document as headers, and must go back with it.
    private carried: Record<string, string> = {}

    constructor(readonly container: string) {
        const project = session.value!.project as { id: string; domain?: { id: string } }
        // "DOMAIN:NAME" also reaches names that hold a colon, or that would be one of Swift's paths.
        const plain = /^[\w-]+$/.test(container)
            ? !SWIFT_PATHS.includes(container)
            : container.length > 200 && !container.includes(':')
        this.bucket = plain ? container : `${project.domain?.id ?? ''}:${container}`
        this.owner = { 'x-amz-expected-bucket-owner': project.id }
    }

    path(name: string, version?: string): string {
        if (!name) throw new ApiError(0, t('badName'), '')
        return swiftPath('', this.bucket, name) + (version ? '?versionId=' + encodeURIComponent(version) : '')
    }

    private request(method: string, path: string, options: Options = {}): Promise<Response> {
        return ask('object-store', method, path, { ...options, headers: { ...this.owner, ...options.headers } })
    }

    // A slow request answers 200 first, and may then send an error.
    private async xml(method: string, path: string, options?: Options): Promise<Element> {
        const answer = await this.request(method, path, options)
        const text = (await answer.text()).replace(/^\s+/, ''),
            root = parseXml(text)
        if (root.localName === 'Error' || root.querySelector('parsererror'))
            throw errorOf(500, text, answer.headers.get('x-amz-request-id') ?? '')
        return root
    }

    // A configuration document such as 'policy'; '' if the bucket has none.
    async config(name: string, signal?: AbortSignal): Promise<string> {
        const answer = await this.request('GET', `${swiftPath('', this.bucket)}?${name}`, { signal }).catch(allow(404))
        if (answer) this.carried = pickHeaders(answer.headers, ['x-amz-transition-default-minimum-object-size'])
        return answer ? answer.text() : ''
    }

    async setConfig(name: string, body: string): Promise<void> {
        await this.request(
            body ? 'PUT' : 'DELETE',
            `${swiftPath('', this.bucket)}?${name}`,
            body ? { body, headers: this.carried } : {},
        )
    }

    // A policy that denies this must not keep the owner from the page on which it is removed.
    async readVersioning(signal?: AbortSignal): Promise<this> {
        const status = textOf(
            parseXml((await this.config('versioning', signal).catch(allow(403))) || '<none/>'),
            'Status',
        )
        this.versioning = status === 'Enabled' ? 'enabled' : status === 'Suspended' ? 'suspended' : 'off'
        return this
    }

    async list({ prefix, limit, folders, versions, after }: Query, signal?: AbortSignal): Promise<Listing> {
        const query = new URLSearchParams({
            prefix,
            'max-keys': String(limit),
            'encoding-type': 'url',
            ...(folders && { delimiter: '/' }),
            ...(versions && { versions: '' }),
            ...(after && { [versions ? 'key-marker' : 'marker']: after.name }),
            ...(after?.version && { 'version-id-marker': after.version }),
        })
        const root = await this.xml('GET', `${swiftPath('', this.bucket)}?${query}`, { signal })
        const entries = childrenOf(root, 'CommonPrefixes', 'Contents', 'Version', 'DeleteMarker').map(entryOf)
        if (textOf(root, 'IsTruncated') !== 'true') return { entries }
        const name = decodeKey(textOf(root, versions ? 'NextKeyMarker' : 'NextMarker')) || entries.at(-1)!.name
        return { entries, next: { name, version: textOf(root, 'NextVersionIdMarker') || undefined } }
    }

    async head(name: string, signal?: AbortSignal, version?: string): Promise<Headers> {
        return (await this.request('HEAD', this.path(name, version), { signal })).headers
    }

    async put(name: string, data: Blob, progress: (sent: number) => void, signal?: AbortSignal): Promise<void> {
        const type = { 'Content-Type': data.type || 'application/octet-stream' },
            path = this.path(name)
        await sendOwedAborts()
        const size = Math.max(PART_MIN, Math.ceil(data.size / PARTS_MAX))
        if (data.size <= size)
            return send('object-store', 'PUT', path, data, { ...this.owner, ...type }, progress, signal)

        // Without the signal: an upload whose ID is never read could not be aborted.
        const begun = await this.xml('POST', path + '?uploads', {
            headers: { ...type, 'x-ringstack-object-size': String(data.size) },
        })
        const upload = `${path}?uploadId=${encodeURIComponent(textOf(begun, 'UploadId'))}`,
            parts: string[] = []
        // It has the token of this project, and outlives a tab that closes.
        const aborting = {
            method: 'DELETE',
            headers: { ...headersFor('object-store'), ...this.owner },
            keepalive: true,
        }
        const abort = async () => {
            const limited = { ...aborting, signal: AbortSignal.timeout(ABORT_WAIT_MS) }
            const answer = await fetch(url('object-store', upload), limited).catch(() => undefined)
            if (answer && answer.status < 500) owedAborts.delete(abort)
            else owedAborts.add(abort)
        }
        addEventListener('pagehide', abort)
        try {
            for (let from = 0; from < data.size; from += size) {
                const number = parts.length + 1
                signal?.throwIfAborted()
                await send(
                    'object-store',
                    'PUT',
                    `${upload}&partNumber=${number}`,
                    data.slice(from, from + size),
                    this.owner,
                    sent => progress(from + sent),
                    signal,
                )
                const [part] = childrenOf(
                    await this.xml('GET', `${upload}&part-number-marker=${number - 1}&max-parts=1`, { signal }),
                    'Part',
                )
                parts.push(
                    element('Part', element('PartNumber', String(number)) + element('ETag', textOf(part, 'ETag'))),
                )
            }
            await this.xml('POST', upload, { body: element('CompleteMultipartUpload', parts.join('')) })
        } catch (error) {
            await abort()
            throw error
        } finally {
            removeEventListener('pagehide', abort)
        }
    }

    // Keeps the source's storage class, encryption and ACL.
    private async copy(
        from: string,
        to: string,
        change: (source: Headers) => Record<string, string>,
        version?: string,
    ): Promise<void> {
        const path = this.path(from, version),
            source = await this.head(from, undefined, version),
            etag = source.get('etag') ?? ''
        const acl = await this.xml('GET', `${path}${version ? '&' : '?'}acl`).catch(allow(403))
        await this.xml('PUT', this.path(to), {
            headers: {
                'x-amz-copy-source': path,
                'x-amz-copy-source-if-match': etag,
                ...pickHeaders(source, PLACEMENT),
                ...change(source),
            },
        })
        if (acl && acl.querySelectorAll('Grant').length > 1)
            await this.request('PUT', this.path(to) + '?acl', { body: new XMLSerializer().serializeToString(acl) })
    }

    async remove(name: string, version?: string): Promise<void> {
        await this.request('DELETE', this.path(name, version))
    }

    async restore(name: string, version: string): Promise<void> {
        await this.copy(name, name, () => ({}), version)
    }

    async setMetadata(name: string, metadata: Metadata): Promise<void> {
        await this.copy(name, name, source => ({
            'x-amz-metadata-directive': 'REPLACE',
            ...pickHeaders(source, STORED_HEADERS),
            ...metadataHeaders(metadata, this.metaPrefix),
        }))
    }

    share(name: string, sharing: Sharing): Promise<string> {
        return presign(this.path(name), sharing)
    }

    // The first page.
    async listUploads(signal?: AbortSignal): Promise<Upload[]> {
        const page = await this.xml('GET', swiftPath('', this.bucket) + '?uploads&encoding-type=url', { signal })
        return childrenOf(page, 'Upload').map(upload => ({
            name: decodeKey(textOf(upload, 'Key')),
            id: textOf(upload, 'UploadId'),
            begun: textOf(upload, 'Initiated'),
        }))
    }

    async abortUpload({ name, id }: Upload, signal?: AbortSignal): Promise<void> {
        await this.request('DELETE', `${this.path(name)}?uploadId=${encodeURIComponent(id)}`, { signal })
    }
}
