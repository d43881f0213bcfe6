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

// The services' sentences for a quota. A job keeps only its sentence, and some refusals have no header.
const QUOTA_SENTENCES: [RegExp, string?][] = [
    [/Quota exceeded for (?<name>\S+): requested (?<needed>\d+), but already used (?<used>\d+) of (?<limit>\d+)/i],
    [/Quota exceeded for (?<name>\S+): the project has/],
    [/Quota exceeded for resources: \['(?<name>\w+)'/],
    [/LimitExceeded: .* for quota '(?<name>[^']+)'/],
    [/BackupLimitExceeded/, 'backups'],
    [/VolumeBackupSizeExceedsAvailableQuota/, 'backup_gigabytes'],
    [/allowed (?<name>\S+) quota\. Requested (?<needed>\d+)G, quota is (?<limit>\d+)G and (?<used>\d+)G/],
    [/Quota exceeded, too many images|Image quota exceeded/, 'image_count_total'],
    [/exceeds the project's quota/, 'project_bytes'],
    [/exceeds the bucket's quota of \d+ bytes/, 'bucket_bytes'],
    [/exceeds the bucket's quota of \d+ objects/, 'bucket_objects'],
    [/exceeds the quota of the bucket or the project/, 'either_bytes'],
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
        found = look(JSON.parse(text) as unknown).replaceAll('<br />', ' ')
    } catch {
        /* Not JSON: a page, or a line of text. */
    }
    return found.replace(/\s+/g, ' ').trim().slice(0, 500)
}

function quotaWord(quota: URLSearchParams): Word {
    if (!quota.has('used')) return 'refusal.namedQuota'
    if (!quota.has('needed')) return 'refusal.objectQuota'
    return quota.get('needed') === '0' ? 'refusal.exceededQuota' : 'refusal.quota'
}

function explainQuota(quota: URLSearchParams): string {
    const name = quota.get('name') ?? ''
    const words: Record<string, Word> = Object.assign(
        {
            bucket_bytes: 'refusal.bucketBytes',
            bucket_objects: 'refusal.bucketObjects',
            either_bytes: 'refusal.eitherBytes',
            project_bytes: 'objectStorage',
        },
        ...Object.values(QUOTA_WORDS),
        quota.get('service') === 'share' && QUOTA_WORDS.share, // Volumes have quotas of the same names.
    )
    const amount = (field: string) => (name.endsWith('_bytes') ? bytes : number)(Number(quota.get(field)))
    const facts = t(quotaWord(quota), {
        name: Object.hasOwn(words, name) ? t(words[name]) : name,
        used: amount('used'),
        limit: amount('limit'),
        needed: amount('needed'),
    })
    if (name.startsWith('bucket_')) return `${facts} ${t('refusal.raiseBucket')}`
    return `${facts} ${t(isAdmin() ? 'refusal.raise' : 'refusal.askAdmin')}`
}

function explainQuotaSentence(said: string): string | undefined {
    for (const [pattern, name = ''] of QUOTA_SENTENCES) {
        const found = pattern.exec(said)
        if (found) return explainQuota(new URLSearchParams({ name, ...found.groups }))
    }
    return undefined
}

// Why a job failed or waits. Only a quota is reworded.
export const explainReason = (reason?: string | null): string => explainQuotaSentence(reason ?? '') ?? reason ?? ''

export function explainRefusal(status: number, text: string, quota?: string | null): string {
    if (quota) return explainQuota(new URLSearchParams(quota))
    const said = sentence(text)
    if (!said) return t('answeredStatus', { status })
    const ofQuota = explainQuotaSentence(said)
    if (ofQuota) return ofQuota
    const [, word = 'refusal.other'] = KINDS.find(([pattern]) => pattern.test(`${status} ${said}`)) ?? []
    return t(word, { reason: said.replace(ID, id => (names.has(id) ? `“${names.get(id)}”` : id)) })
}
