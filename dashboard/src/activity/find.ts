// Finds entries by what the page shows. The server knows neither sentences nor languages, so it gets a wider search,
// with each word's sources as alternatives. The page then keeps the entries that have the words.
import type { ActivityPage, Entry } from '../api/activity'
import { get } from '../api/client'
import { isAdmin } from '../base/session'
import { t, type Word, wordsOf } from '../base/words'
import { checkNames, titleOf } from '../operator/verdict'
import { sentenceOf } from './sentence'
import { irregular, nounSynonyms, results, switches, type Verb, verbSynonyms } from './vocabulary'

const WORDS_MAX = 8,
    ALTERNATIVES_MAX = 32,
    FIND_BYTES_MAX = 512 // As in admin/activity/store.h.
const PAGE = 200,
    ROWS_WANTED = 50,
    ROWS_KEPT_MAX = 500,
    REQUESTS_MAX = 20

// An entry of any action can have these.
const frames: Word[] = [
    'activity.byUser',
    'activity.byCloud',
    'activity.somebody',
    'activity.otherAction',
    'activity.otherThing',
    'activity.otherEvent',
    'did.run',
    'didNot.run',
]

export const getActivity = (query: Record<string, string>, signal: AbortSignal): Promise<ActivityPage> =>
    get(isAdmin() ? 'cluster' : 'project', `/activity?${new URLSearchParams(query)}`, signal)

export const resultOf = ({ result }: Pick<Entry, 'result'>): string =>
    results[result] ? t(results[result][0]) : result

const split = (find: string): string[] => find.toLowerCase().split(/\s+/).filter(Boolean)
const verbText = (verb: Verb): string => `${t(`did.${verb}`)} ${t(`didNot.${verb}`)}`
const longestPart = (name: string): string => name.split('_').sort((a, b) => b.length - a.length)[0]

// Pairs of a stored text and what the page shows for it.
function translations(): string[][] {
    return [
        ...wordsOf('did').map(([verb]) => [verb, verbText(verb as Verb)]),
        ...wordsOf('the').map(([noun, text]) => [longestPart(noun), text]),
        ...wordsOf('event'),
        ...[...verbSynonyms].map(([stored, verb]) => [stored, verbText(verb)]),
        ...[...nounSynonyms].map(([stored, noun]) => [longestPart(stored), t(`the.${noun}`)]),
        ...[...irregular].map(([stored, [verb, noun]]) => [
            stored.toLowerCase(),
            `${verbText(verb)} ${t(`the.${noun}`)}`,
        ]),
        ...[...switches].map(([stored, verbs]) => [stored, verbs.map(verbText).join(' ')]),
        ...Object.keys(results).map(result => [result, resultOf({ result })]),
        ...checkNames.map(name => [name, titleOf(name)]),
    ]
}

// Gives '' for a word by which the server cannot narrow the search.
function widen(word: string): string {
    const alternatives = alternativesOf(word)
    const shows = (text: string) =>
        alternatives.some(one =>
            text
                .replace(/\{\w+\}/g, ' ')
                .toLowerCase()
                .includes(one),
        )
    if (frames.some(frame => shows(t(frame))) || alternatives.some(one => /[|“”]|:$/.test(one))) return ''
    const stored = translations()
        .filter(([, text]) => shows(text))
        .map(([source]) => source)
    const inPaths = alternatives.map(one => new URLSearchParams({ '': one }).toString().slice(1))
    const all = [...new Set([...alternatives, ...inPaths, ...stored])]
    return all.filter(one => !all.some(other => other !== one && one.includes(other))).join('|')
}

const alternativesOf = (word: string): string[] => (word.split('|').includes('') ? [word] : word.split('|'))

const serverAccepts = (words: string[]): boolean =>
    words.length <= WORDS_MAX &&
    words.join('|').split('|').length <= ALTERNATIVES_MAX &&
    new TextEncoder().encode(words.join(' ')).length <= FIND_BYTES_MAX

export function widerSearch(find: string): string {
    // The server ignores the case of ASCII letters only, so it gets the others as they were typed.
    const typed = find
        .replace(/[A-Z]/g, letter => letter.toLowerCase())
        .split(/\s+/)
        .filter(Boolean)
    const words = typed
        .map(widen)
        .filter(word => word && serverAccepts([word]))
        .sort((a, b) => a.length - b.length)
    while (!serverAccepts(words)) words.pop()
    return words.join(' ')
}

export function matches(e: Entry, find: string): boolean {
    const stored = Object.values({ ...e, id: '' }).filter(value => typeof value === 'string')
    const text = [sentenceOf(e), resultOf(e), ...stored].join(' ').toLowerCase()
    return split(find).every(word => alternativesOf(word).some(one => text.includes(one)))
}

// 'unfinished' says that the page is short although older entries may match.
// 'newest' is the ID of the first entry that the server gave, whether it matched or not.
export type Found = ActivityPage & { unfinished: boolean; newest?: string }

// Does an earlier result have all that follows this page? A node that was silent then may have more.
function continues(before: Found, page: ActivityPage): boolean {
    if (!page.next || !before.newest || before.entries.length > ROWS_KEPT_MAX) return false
    return page.next <= before.newest && page.next > (before.next ?? '') && (before.complete || !page.complete)
}

// 'before' is the last result of the same search. Entries never change, so a refresh asks only for the newest.
export async function findEntries(marker: string, find: string, signal: AbortSignal, before?: Found): Promise<Found> {
    const found: Found = { entries: [], next: marker, running: [], complete: true, unfinished: false }
    const query = { find: widerSearch(find), limit: `${PAGE}` }
    const wantsMore = () => found.next !== null && found.entries.length < ROWS_WANTED
    for (let requests = 0; wantsMore() && requests < REQUESTS_MAX; requests++) {
        const page = await getActivity({ ...query, marker: found.next! }, signal)
        found.entries.push(...page.entries.filter(e => matches(e, find)))
        found.newest ??= page.entries[0]?.id
        found.next = page.next
        found.running = page.running
        found.complete &&= page.complete
        if (wantsMore() && before && continues(before, page)) {
            found.entries.push(...before.entries.filter(e => e.id < page.next!))
            found.next = before.next
            break
        }
    }
    return { ...found, unfinished: wantsMore() }
}
