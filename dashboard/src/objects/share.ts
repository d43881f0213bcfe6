// Signed links to objects. They name the object service's own address, never the dashboard's, whose origin holds the session.
// The hashes are a library's because browsers offer their own only over HTTPS.
import { hmac } from '@noble/hashes/hmac'
import { sha256 } from '@noble/hashes/sha2'
import { bytesToHex, randomBytes } from '@noble/hashes/utils'
import { listOwnKeys, ownKeysPath } from '../access/key-list'
import { call, get } from '../api/client'
import type { CatalogEntry, Ec2Credential } from '../api/identity'
import { session } from '../base/session'
import { headerBytes, type Sharing } from './store'

const KEY_BYTES = 32,
    SCOPE = ['us-east-1', 's3', 'aws4_request']

export const randomKey = (): string => bytesToHex(randomBytes(KEY_BYTES))

export async function objectEndpoint(): Promise<URL> {
    const { catalog } = await get<{ catalog: CatalogEntry[] }>('identity', '/auth/catalog')
    return new URL(catalog.find(c => c.type === 'object-store')!.endpoints.find(e => e.interface === 'public')!.url)
}

// Mail and chat programs end a link at these, and Signature Version 4 wants them encoded.
const strict = (encoded: string): string =>
    encoded.replace(/[!'()*]/g, c => '%' + c.charCodeAt(0).toString(16).toUpperCase())

export async function temporaryUrl(path: string, key: string, { from, seconds, inline }: Sharing): Promise<string> {
    const expires = Math.floor(from.getTime() / 1000) + seconds
    const signature = bytesToHex(hmac(sha256, headerBytes(key), `GET\n${expires}\n${decodeURIComponent(path)}`))
    return `${(await objectEndpoint()).origin}${strict(path)}?temp_url_sig=${signature}&temp_url_expires=${expires}${inline ? '&inline' : ''}`
}

// One of the user's active S3 keys for this project; the first link makes one.
async function accessKey(): Promise<Ec2Credential> {
    const found = (await listOwnKeys()).find(key => key.active)
    const body = found ? undefined : { tenant_id: session.value!.project!.id }
    return (await call<{ credential: Ec2Credential }>('identity', found ? 'GET' : 'POST', ownKeysPath(found?.id), body))
        .credential
}

export async function presign(objectPath: string, { from, seconds, inline }: Sharing): Promise<string> {
    const [{ host, origin }, { access, secret }] = await Promise.all([objectEndpoint(), accessKey()])
    const time = from.toISOString().replace(/[-:]|\.\d+/g, ''),
        scope = [time.slice(0, 8), ...SCOPE],
        path = strict(objectPath)
    const query = Object.entries({
        // In the order in which they are signed.
        'X-Amz-Algorithm': 'AWS4-HMAC-SHA256',
        'X-Amz-Credential': [access, ...scope].join('/'),
        'X-Amz-Date': time,
        'X-Amz-Expires': seconds,
        'X-Amz-SignedHeaders': 'host',
        'response-cache-control': 'no-store',
        'response-content-disposition': inline ? 'inline' : 'attachment',
    })
        .map(([name, value]) => `${name}=${strict(encodeURIComponent(value))}`)
        .join('&')
    // What is signed has its slashes plain, also those that hide a dot segment from the browser.
    const request = ['GET', path.replaceAll('%2F', '/'), query, `host:${host}\n`, 'host', 'UNSIGNED-PAYLOAD'].join('\n')
    const key = scope.reduce<Uint8Array | string>((signer, part) => hmac(sha256, signer, part), 'AWS4' + secret)
    const signature = hmac(
        sha256,
        key,
        ['AWS4-HMAC-SHA256', time, scope.join('/'), bytesToHex(sha256(request))].join('\n'),
    )
    return `${origin}${path}?${query}&X-Amz-Signature=${bytesToHex(signature)}`
}
