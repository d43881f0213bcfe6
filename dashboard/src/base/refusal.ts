// A service's refusal as a person reads it: with names for IDs, and with the next step in the user's language.
import { bytes, number } from './format'
import { QUOTA_WORDS } from './quota-words'
import { isAdmin } from './session'
import { t, type Word } from './words'

export const QUOTA_HEADER = 'X-Ringstack-Quota' // proxy/rest/over_quota.h
const NAMES_MAX = 50000
const ID = /\b[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b/g
const names = new Map<string, string>()

// The first row whose pattern fits "STATUS TEXT" words the refusal.
const KINDS: [RegExp, Word][] = [
    [/^403 .*(policy|not authorized|access denied)/i, 'refusal.forbidden'],
    [/^404 .*not reachable from subnet/, 'floating.needsRouter'],
    [/^404 /, 'refusal.gone'],
    [/^409 .*(duplicate entry|already exists)/i, 'refusal.taken'],
    [/^409 .*(in use|still has|DeleteConflict|not empty)/i, 'refusal.inUse'],
    [/^(429|503|504) /, 'refusal.later'],
    [/^413 .*quota/i, 'refusal.someQuota'],
]

export function noteName(thing: unknown) {
    const { id, name } = (thing ?? {}) as { id?: unknown; name?: unknown }
    if (typeof id !== 'string' || typeof name !== 'string' || !name) return
    if (names.size >= NAMES_MAX) names.clear()
    names.set(id, name)
}

// Each service has its own form of errors; all have a sentence somewhere inside.
function sentence(text: string): string {
    const look = (value: unknown): string => {
        if (!value || typeof value !== 'object') return ''
        const { message, detail, error } = value as Record<string, unknown>
        if (typeof message === 'string' && message) return message
        if (typeof detail === 'string' && detail) return detail
        if (typeof error === 'string' && error) return error
        return Object.values(value).map(look).find(Boolean) ?? ''
    }
    if (/<Error>.*<Message>/s.test(text))
        return (
            new DOMParser().parseFromString(text.trim(), 'application/xml').querySelector('Message')?.textContent ?? ''
        )
    let found = (/<p>([\s\S]*?)<\/p>/.exec(text)?.[1] ?? text).replace(/<[^>]*>/g, ' ')
    try {
        found = look(JSON.parse(text)).replaceAll('<br />', ' ')
    } catch {
        /* Not JSON: a page, or a line of text. */
    }
    return found.replace(/\s+/g, ' ').trim().slice(0, 500)
}

function explainQuota(header: string): string {
    const quota = new URLSearchParams(header),
        name = quota.get('name') ?? ''
    const words: Record<string, Word> = Object.assign(
        {
            bucket_bytes: 'refusal.bucketBytes',
            bucket_objects: 'refusal.bucketObjects',
            project_bytes: 'objectStorage',
        },
        ...Object.values(QUOTA_WORDS),
    )
    const amount = (field: string) => (name.endsWith('_bytes') ? bytes : number)(Number(quota.get(field)))
    const facts = t(quota.has('needed') ? 'refusal.quota' : 'refusal.objectQuota', {
        name: Object.hasOwn(words, name) ? t(words[name]) : name,
        used: amount('used'),
        limit: amount('limit'),
        needed: amount('needed'),
    })
    if (name.startsWith('bucket_')) return `${facts} ${t('refusal.raiseBucket')}`
    return `${facts} ${t(isAdmin() ? 'refusal.raise' : 'refusal.askAdmin')}`
}

export function explainRefusal(status: number, text: string, quota?: string | null): string {
    if (quota) return explainQuota(quota)
    const said = sentence(text)
    if (!said) return t('answeredStatus', { status })
    const [, word = 'refusal.other'] = KINDS.find(([pattern]) => pattern.test(`${status} ${said}`)) ?? []
    return t(word, { reason: said.replace(ID, id => (names.has(id) ? `“${names.get(id)}”` : id)) })
}
