// An entry of the activity log as a sentence, such as "demo deleted the volume wiki".
import type { Entry } from '../api/activity'
import { short } from '../base/format'
import { decode } from '../base/route'
import { isWord, t } from '../base/words'
import { titleOf } from '../operator/verdict'
import { irregular, namingOptions, nounSynonyms, PREFIXES, switches, type Verb, verbSynonyms } from './vocabulary'

const partsOf = (action: string): string[] =>
    action
        .replace(/([a-z])([A-Z])/g, '$1 $2')
        .toLowerCase()
        .split(/[^a-z0-9]+/)
const verbOf = (part: string): Verb | undefined => (isWord('did.' + part) ? (part as Verb) : verbSynonyms.get(part))

// The noun is all that the verb leaves, so that deleting a server's tag never reads as deleting the server.
function parse(action: string): [Verb, string] | undefined {
    if (irregular.has(action)) return irregular.get(action)
    const parts = partsOf(action)
    const [first, last] = [verbOf(parts[0]), verbOf(parts.at(-1)!)]
    if (parts.length < 2) return undefined
    if (/[:/.]/.test(action)) return last && [last, parts.slice(0, -1).join('_')]
    return first && [first, parts.slice(1).join('_')]
}

// The routes of a user's own second factor have the actions of any credential.
const TOTP_ROUTE = /^POST \/v3\/users\/[^/]+\/totp(\/remove)?$/

function actionOf({ action, step, request }: Entry): string {
    if (TOTP_ROUTE.test(request ?? '')) return action.replace(PREFIXES, '').replace('credential', 'totp')
    if (!step) return action.replace(PREFIXES, '')
    return PREFIXES.test(step) ? step.replace(PREFIXES, '') : `${action.split('.')[0]}:${step}`
}

const PAIRS = /(\w+)=(?:"((?:[^"\\]|\\.)*)"?|(\S*))/g

function detailOf(e: Entry, key: string): string | undefined {
    const pair = [...(e.detail ?? '').matchAll(PAIRS)].find(match => match[1] === key)
    return pair && (pair[2] ?? pair[3])
}

function namingOptionOf(e: Entry): string {
    const noun = parse(actionOf(e))?.[1] ?? ''
    return namingOptions.get(nounSynonyms.get(noun) ?? noun) ?? 'name'
}

function switchVerbOf(e: Entry): Verb | undefined {
    return switches.get(actionOf(e))?.[['true', 'false'].indexOf(detailOf(e, 'on') ?? '')]
}

function nameOf(e: Entry): string {
    const path = e.request?.split('/') ?? []
    if (e.name) return e.name
    if (e.service === 's3') return decode(path[1] ?? '')
    if (e.service === 'swift') return decode(path[3] ?? '')
    if (e.subject && /^[0-9a-f-]{32,36}$/.test(e.subject)) return short(e.subject)
    if (e.kind === 'cluster') return e.subject ?? detailOf(e, 'container') ?? detailOf(e, 'node') ?? ''
    return e.subject ?? detailOf(e, namingOptionOf(e)) ?? ''
}

const withoutArn = (text: string): string => text.replace(/^arn:[^/]*\//, '')

// IAM's entries have the name "SUBJECT: PART" (proxy/aws/handle.c). A key without a user is the caller's own.
function namesOf(e: Entry): { name: string; part: string } {
    if (e.service !== 'iam') return { name: nameOf(e), part: '' }
    if (!e.subject) return { name: e.action.endsWith('AccessKey') ? userOf(e) : '', part: withoutArn(e.name ?? '') }
    return { name: withoutArn(e.subject), part: withoutArn(e.name?.slice(`${e.subject}: `.length) ?? '') }
}

const userOf = (e: Entry): string => e.user ?? (e.user_id ? short(e.user_id) : t('activity.somebody'))

function deedOf(e: Entry): string {
    const form = e.result === 'ok' || e.result === 'accepted' ? 'did' : 'didNot'
    if (e.kind === 'login') return t(`${form}.login`)
    const { name, part } = namesOf(e)
    const parsed = parse(actionOf(e))
    if (!parsed)
        return t(`${form}.run`, { what: t('activity.otherAction', { action: partsOf(actionOf(e)).join(' '), name }) })
    const [verb, noun] = parsed
    const word = 'the.' + (nounSynonyms.get(noun) ?? noun)
    const what = isWord(word)
        ? t(word, { name, part })
        : t('activity.otherThing', { kind: noun.replaceAll('_', ' '), name })
    return t(`${form}.${switchVerbOf(e) ?? verb}`, { what })
}

function mainClause(e: Entry): string {
    const event = 'event.' + e.action
    if (e.kind === 'health') return titleOf(e.action)
    if (e.kind !== 'cluster') return t('activity.byUser', { user: userOf(e), deed: deedOf(e) })
    if (e.step) return t('activity.byCloud', { deed: deedOf(e) })
    if (isWord(event)) return t(event, { name: nameOf(e) })
    return t('activity.otherEvent', { event: partsOf(e.action).join(' '), name: nameOf(e) })
}

// Only admins get details: the cause of a failure or a finding, and the options of a command.
function remarksOf(e: Entry): (string | undefined)[] {
    if (e.kind === 'cluster') return [detailOf(e, 'path'), detailOf(e, 'why')]
    const isSaid = (key: string) =>
        key === 'on' ? switchVerbOf(e) : key === namingOptionOf(e) && detailOf(e, key) === nameOf(e)
    const withSpace = new RegExp(PAIRS.source + ' ?', 'g')
    return [e.detail?.replace(withSpace, (pair, key: string) => (isSaid(key) ? '' : pair)).trim()]
}

export const sentenceOf = (e: Entry): string =>
    [mainClause(e).replace(/ +/g, ' ').trim(), ...remarksOf(e)].filter(Boolean).join(': ')
