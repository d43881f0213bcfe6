// base/session.ts - who is logged in, on which project. The token is in this tab only (sessionStorage) and in no cookie.
import { ask, call, type Json, type Service } from './api'
import { Store } from './store'
import { t } from './words'

export interface Project { id: string, name: string }
export interface Session {
    token: string
    expires: string
    user: { id: string, name: string }
    project: Project | null          // null: none was chosen yet.
    roles: string[]
    services: Partial<Record<Service, string>>   // Path of the service's URL in the catalog: "/v1/AUTH_...".
}

const KEY = 'ringstack.session'
const kept = sessionStorage.getItem(KEY)
export const session = new Store<Session | null>(kept ? JSON.parse(kept) : null)
export const farewell = new Store('')   // Why one has to log in again.

// Types of the catalog; the first that is there counts.
const types: Partial<Record<Service, string[]>> = {
    identity: ['identity'], image: ['image'], volume: ['volumev3', 'block-storage'], network: ['network'], compute: ['compute'],
    'object-store': ['object-store'], 'load-balancer': ['load-balancer'], share: ['shared-file-system'],
}

function keep(next: Session | null) {
    if (next) sessionStorage.setItem(KEY, JSON.stringify(next))
    else sessionStorage.removeItem(KEY)
    session.set(next)
}

function servicesOf(catalog: Json[]): Session['services'] {
    const found: Session['services'] = {}
    for (const [service, names] of Object.entries(types)) {
        const entry = names.map(name => catalog.find(c => c.type === name)).find(Boolean)
        const endpoint = entry?.endpoints.find((e: Json) => e.interface === 'public')
        if (endpoint) found[service as Service] = new URL(endpoint.url).pathname.replace(/\/$/, '')
    }
    return found
}

async function issue(identity: object, scope: object | undefined): Promise<Session> {
    const answer = await ask('identity', 'POST', '/auth/tokens', { json: { auth: { identity, ...scope && { scope } } }, anonymous: true })
    const { token } = await answer.json()
    return {
        token: answer.headers.get('X-Subject-Token') ?? '', expires: token.expires_at,
        user: { id: token.user.id, name: token.user.name }, project: token.project ?? null,
        roles: (token.roles ?? []).map((r: Json) => r.name), services: servicesOf(token.catalog ?? []),
    }
}

const byPassword = (who: object, password: string, passcode: string) =>
    ({ methods: passcode ? ['password', 'totp'] : ['password'], password: { user: { ...who, password } }, ...passcode && { totp: { user: { ...who, passcode } } } })

export async function logIn(user: string, password: string, domain: string, project: string, passcode: string) {
    const who = { name: user, domain: { name: domain } }
    const identity = byPassword(who, password, passcode)
    await begin(await issue(identity, project ? { project: { name: project, domain: { name: domain } } } : undefined))
}

// With what the browser brought back from an OpenID provider.
export async function logInByCode(path: string, json: object) {
    const answer = await ask('identity', 'POST', path, { json, anonymous: true })
    await begin(await issue({ methods: ['token'], token: { id: answer.headers.get('X-Subject-Token') } }, undefined))
}

async function begin(next: Session) {
    farewell.set('')
    keep(next)
    if (!next.project) {
        const [only, ...more] = await projects()
        if (only && !more.length) await enter(only.id)
    }
}

let renewing = false

// Makes a change that revokes the user's tokens, and goes on with the token that its answer brings.
export async function renewAfter(path: string, json: object, anonymous = false) {
    const { project } = session.value!
    renewing = true
    try {
        const answer = await ask('identity', 'POST', path, { json, anonymous })
        const identity = { methods: ['token'], token: { id: answer.headers.get('X-Subject-Token') } }
        await issue(identity, project ? { project: { id: project.id } } : undefined).then(keep, () => signOut(t('sessionEnded')))
    } finally {
        renewing = false
    }
}

// During a renewal, the page's other requests still carry the revoked token.
export function tokenRefused(token: string) {
    if (!renewing && token === session.value?.token) signOut(t('sessionEnded'))
}

export async function changePassword(old: string, password: string, passcode: string) {
    const user = { original_password: old, password, ...passcode && { passcode } }
    await renewAfter(`/users/${session.value!.user.id}/password`, { user }, true)
}

export const projects = async (): Promise<Project[]> => (await call('identity', 'GET', '/auth/projects')).projects

// The same user on another project. The token before stays good: what it began (an upload) may still run.
export async function enter(project: string) {
    keep(await issue({ methods: ['token'], token: { id: session.value!.token } }, { project: { id: project } }))
}

export function signOut(why = '') {
    const token = session.value?.token
    farewell.set(why)
    keep(null)
    if (token && !why) {
        fetch('/api/identity/v3/auth/tokens', { method: 'DELETE', headers: { 'X-Auth-Token': token, 'X-Subject-Token': token } }).catch(() => {})
    }
}

export const has = (service: Service): boolean => !!session.value && service in session.value.services
export const isAdmin = (): boolean => !!session.value?.roles.includes('admin')
export const mayChange = (): boolean => !!session.value?.roles.some(r => r === 'admin' || r === 'member')
