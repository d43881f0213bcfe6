// base/api.ts - calls to the cloud's public APIs, by the way beneath /api/ that the dashboard's port has to them.
import { objectQuota } from './object-quota'
import { hasDotSegment } from './path'
import { explainRefusal, noteName, QUOTA_HEADER } from './refusal'
import { session, tokenRefused } from './session'
import { Store } from './store'
import { t } from './words'

export type Service = 'identity' | 'image' | 'volume' | 'share' | 'network' | 'compute' | 'load-balancer' | 'object-store' | 'cluster' | 'project'

// Where a service's paths begin, and the microversion that these pages are written for.
const roots: Record<Service, { path: string, version?: string }> = {
    identity: { path: '/api/identity/v3' },
    image: { path: '/api/image/v2' },
    volume: { path: '/api/volume/v3', version: 'volume 3.67' },
    share: { path: '/api/volume/share/v2', version: 'shared-file-system 2.72' },
    network: { path: '/api/network/v2.0' },
    compute: { path: '/api/compute/v2.1', version: 'compute 2.79' },
    'load-balancer': { path: '/api/load-balancer/v2/lbaas' },
    'object-store': { path: '/api/object-store' },
    cluster: { path: '/api/cluster' },
    project: { path: '/api/project' },
}
const PAGE = 1000
export const LIST_MAX = 20000
export const lastCutList = new Store('')   // The frame tells the user.

// What went wrong, and the id by which its log can be searched.
export class ApiError extends Error {
    constructor(readonly status: number, message: string, readonly request: string) { super(message) }
}

export function errorOf(status: number, text: string, request: string, quota?: string | null): ApiError {
    return new ApiError(status, explainRefusal(status, text, quota), request)
}

async function refusalOf(service: Service, path: string, status: number, text: string, header: (name: string) => string | null): Promise<ApiError> {
    const ofObjects = service === 'object-store' && /exceeds quota|<Code>QuotaExceeded/.test(text)
    const figures = header(QUOTA_HEADER)
    return errorOf(status, text, header('X-Openstack-Request-Id') ?? '', ofObjects ? await objectQuota(path) : figures && `${figures}&service=${service}`)
}

export interface Options { json?: unknown, body?: BodyInit, headers?: Record<string, string>, signal?: AbortSignal, anonymous?: boolean }

export function url(service: Service, path: string): string {
    if (hasDotSegment(path)) throw new ApiError(0, t('badName'), '')
    return roots[service].path + path
}

export function headersFor(service: Service): Record<string, string> {
    const headers: Record<string, string> = { Accept: 'application/json' }
    const { version } = roots[service]
    if (session.value) headers['X-Auth-Token'] = session.value.token
    if (version) headers['OpenStack-API-Version'] = version
    if (service === 'volume') headers['X-Ringstack-Checks'] = 'true'
    return headers
}

export async function ask(service: Service, method: string, path: string, options: Options = {}): Promise<Response> {
    const headers = headersFor(service)
    if (options.anonymous) delete headers['X-Auth-Token']
    let { body } = options
    if (options.json !== undefined) {
        headers['Content-Type'] = 'application/json'
        body = JSON.stringify(options.json)
    }
    const answer = await fetch(url(service, path), {
        method, body, headers: { ...headers, ...options.headers }, signal: options.signal, cache: 'no-store', credentials: 'omit',
    }).catch((error: Error) => { throw error.name === 'AbortError' ? error : new ApiError(0, t('unreachable'), '') })
    if (answer.ok) return answer
    const used = headers['X-Auth-Token']
    if (answer.status === 401 && used) tokenRefused(used)
    throw await refusalOf(service, path, answer.status, await answer.text(), name => answer.headers.get(name))
}

// Services answer what their documentation says; types for all of it would be longer than the pages.
export type Json = any

export async function call(service: Service, method: string, path: string, json?: unknown, options: Options = {}): Promise<Json> {
    const text = await (await ask(service, method, path, { ...options, json })).text()
    const answer = text ? JSON.parse(text) : null
    Object.values(answer ?? {}).flat().forEach(noteName)
    return answer
}

export const get = (service: Service, path: string, signal?: AbortSignal): Promise<Json> => call(service, 'GET', path, undefined, { signal })

// All pages of a list. 'key' names it in the answer; 'id' is what a marker is.
export async function list<T = Json>(service: Service, path: string, key: string, signal?: AbortSignal, id = 'id'): Promise<T[]> {
    const items: T[] = []
    for (let marker = ''; ;) {
        const page = await get(service, `${path}${path.includes('?') ? '&' : '?'}limit=${PAGE}${marker && `&marker=${encodeURIComponent(marker)}`}`, signal)
        items.push(...page[key])
        const more = page.next || page.links?.next || page[key + '_links']?.some((l: { rel: string }) => l.rel === 'next')
        if (!more || !page[key].length) return items
        if (items.length >= LIST_MAX) {
            if (lastCutList.value !== path) lastCutList.set(path)
            return items
        }
        marker = page[key].at(-1)[id]
    }
}

// Sends a file and says how far it is; a Request cannot tell.
export function send(service: Service, method: string, path: string, body: Blob, headers: Record<string, string>,
                     progress: (sent: number) => void, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
        const request = new XMLHttpRequest()
        request.open(method, url(service, path))
        for (const [name, value] of Object.entries({ ...headersFor(service), ...headers })) request.setRequestHeader(name, value)
        request.upload.onprogress = event => progress(event.loaded)
        request.onload = () => request.status < 300 ? resolve()
            : refusalOf(service, path, request.status, request.responseText, name => request.getResponseHeader(name)).then(reject, reject)
        request.onerror = () => reject(new ApiError(0, t('unreachable'), ''))
        request.onabort = () => reject(new DOMException('', 'AbortError'))
        signal?.addEventListener('abort', () => request.abort())
        request.send(body)
    })
}

// The browser writes the answer into a file, whatever its size. The token goes in a form, since URLs are written down in many places.
export function download(service: Service, path: string) {
    const form = document.createElement('form')
    const field = document.createElement('input')
    form.method = 'post'
    form.action = url(service, path).replace('/api/', '/download/')
    field.type = 'hidden'
    field.name = 'token'
    field.value = session.value?.token ?? ''
    form.append(field)
    document.body.append(form)
    form.submit()
    form.remove()
}
