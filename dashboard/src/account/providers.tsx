// account/providers.tsx - logging in at an OpenID provider, by the authorization code flow with PKCE.
// The cloud redeems the code, so the client secret never reaches the browser.
import { sha256 } from '@noble/hashes/sha2'
import { bytesToHex, randomBytes, utf8ToBytes } from '@noble/hashes/utils'
import { useEffect, useState } from 'preact/hooks'
import { call } from '../api/client'
import { logInByCode } from '../base/session'
import { t } from '../base/words'

interface Provider {
    id: string
    protocol: string
    issuer: string
    authorization_endpoint: string
    client_id: string
    scope: string
}

interface Attempt {
    provider: Provider
    state: string
    nonce: string
    verifier: string
    page: string
}

const KEY = 'ringstack.login'
const random = (): string => bytesToHex(randomBytes(32))
const redirectUri = (): string => location.origin + '/'
const base64url = (bytes: Uint8Array): string =>
    btoa(String.fromCharCode(...bytes))
        .replace(/\+/g, '-')
        .replace(/\//g, '_')
        .replace(/=+$/, '')

function leaveFor(provider: Provider) {
    const attempt: Attempt = { provider, state: random(), nonce: random(), verifier: random(), page: location.hash }
    const url = new URL(provider.authorization_endpoint)
    const query = {
        response_type: 'code',
        client_id: provider.client_id,
        scope: provider.scope,
        redirect_uri: redirectUri(),
        state: attempt.state,
        nonce: attempt.nonce,
        code_challenge: base64url(sha256(utf8ToBytes(attempt.verifier))),
        code_challenge_method: 'S256',
    }
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value)
    sessionStorage.setItem(KEY, JSON.stringify(attempt))
    location.assign(url)
}

// Only the answer to this tab's own attempt counts, and only once: another's link must not log anybody in.
async function comeBack() {
    const answer = new URLSearchParams(location.search)
    if (!answer.has('state')) return
    const attempt = JSON.parse(sessionStorage.getItem(KEY) ?? 'null') as Attempt | null
    sessionStorage.removeItem(KEY)
    history.replaceState(null, '', '/' + (attempt?.page ?? ''))
    const issuer = answer.get('iss') ?? attempt?.provider.issuer
    if (attempt?.state !== answer.get('state') || issuer !== attempt.provider.issuer)
        throw new Error(t('logins.foreign'))
    if (answer.has('error'))
        throw new Error(t('logins.refused', { why: answer.get('error_description') ?? answer.get('error') ?? '' }))
    const [provider, protocol] = [attempt.provider.id, attempt.provider.protocol].map(encodeURIComponent)
    await logInByCode(`/OS-FEDERATION/identity_providers/${provider}/protocols/${protocol}/auth`, {
        code: answer.get('code'),
        code_verifier: attempt.verifier,
        nonce: attempt.nonce,
        redirect_uri: redirectUri(),
    })
}

export function Providers({ failed }: { failed: (error: unknown) => void }) {
    const [providers, setProviders] = useState<Provider[]>([])
    useEffect(() => {
        comeBack().catch(failed)
        call<{ providers: Provider[] }>('identity', 'GET', '/auth/OS-FEDERATION/providers', undefined, {
            anonymous: true,
        }).then(
            answer => setProviders(answer.providers),
            () => {}, // The password form says what is wrong with the service.
        )
    }, [])
    return (
        <>
            {providers.map(provider => (
                <button
                    key={provider.id}
                    type="button"
                    data-action="@login.provider"
                    onClick={() => leaveFor(provider)}
                >
                    {t('logins.with', { name: provider.id })}
                </button>
            ))}
        </>
    )
}
