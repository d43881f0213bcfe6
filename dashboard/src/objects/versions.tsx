// What a change does to the versions of objects: what suspended versioning loses, and what an undelete brings back.
import { useLayoutEffect } from 'preact/hooks'
import { ask as request } from '../base/api'
import { bytes, number, when } from '../base/format'
import { session } from '../base/session'
import { t } from '../base/words'
import type { Question } from '../ui/dialog'
import type { Values } from '../ui/form'
import { S3Store } from './s3'
import { allow, type Entry, inParallel, type ObjectStore, walk } from './store'

const VERSIONS_MAX = 200000 // They are held in memory.
const LOSSES_SHOWN = 20
const EMPTY_ETAG = '"d41d8cd98f00b204e9800998ecf8427e"'

// For each name, the newest first.
type Histories = Map<string, Entry[]>
type Preview = Pick<Question, 'preview' | 'body'>

class TooManyVersions extends Error {}

// Of one object, or of all objects in a folder and its subfolders.
async function historiesOf(store: ObjectStore, { name, folder }: Entry, signal?: AbortSignal): Promise<Histories> {
    const found: Histories = new Map()
    let count = 0
    const add = async (version: Entry) => {
        if (++count > VERSIONS_MAX)
            throw new TooManyVersions(t('tooManyVersions', { name, count: number(VERSIONS_MAX) }))
        if (!found.has(version.name)) found.set(version.name, [])
        found.get(version.name)!.push(version)
    }
    // Swift's listing lacks the markers of what Swift deletes while versioning is suspended.
    await walk(new S3Store(store.container), { prefix: name, versions: true, exact: !folder }, add, signal)
    return found
}

// Null if a policy hides the versions, or if they are too many. The bare name then stands for what may be lost.
const knownHistories = (store: ObjectStore, entry: Entry, signal?: AbortSignal): Promise<Histories | null> =>
    historiesOf(store, entry, signal).catch(error => (error instanceof TooManyVersions ? null : allow(403)(error)))

// While versioning is suspended, each write or deletion of a name replaces its version "null", current or not.
const isReplaced = (version: Entry): boolean => version.version === 'null' && !version.deleted
const existing = (histories: Histories): Entry[][] => [...histories.values()].filter(([newest]) => !newest.deleted)
const olderReplaced = (history: Entry[] = []): Entry[] => history.slice(1).filter(isReplaced)

// Beside the current contents, which the question names anyway.
const lostOf = (histories: Histories | null, { name }: Entry): Entry[] =>
    histories ? existing(histories).flatMap(olderReplaced) : [{ name }]

export async function lostByWrite(store: ObjectStore, name: string): Promise<Entry[]> {
    if (store.versioning !== 'suspended') return []
    const histories = await knownHistories(store, { name })
    return histories ? (histories.get(name) ?? []).filter(isReplaced) : [{ name }]
}

export const lostByDeletion = async (store: ObjectStore, entry: Entry): Promise<Entry[]> =>
    store.versioning === 'suspended' ? lostOf(await knownHistories(store, entry), entry) : []

function AbortOnClose({ stop }: { stop: AbortController }) {
    useLayoutEffect(() => () => stop.abort(), [stop])
    return null
}

// A preview that may take hundreds of requests, which end with its dialog.
export function longPreview(
    preview: (values: Values, closed: AbortSignal) => ReturnType<NonNullable<Question['preview']>>,
): Preview {
    const stop = new AbortController()
    return { preview: values => preview(values, stop.signal), body: () => <AbortOnClose stop={stop} /> }
}

// Names what the deletion of an entry loses, or its move to 'destination'. Other buckets need no wait for a preview.
export function lossWarning(
    store: ObjectStore,
    entry: Entry,
    destination?: (values: Values) => Promise<string>,
): Preview {
    if (store.versioning !== 'suspended') return {}
    let source: Promise<Histories | null> | undefined
    let latest: AbortController | undefined
    const lost = async (values: Values, closed: AbortSignal): Promise<Entry[]> => {
        latest?.abort()
        latest = new AbortController()
        const wanted = AbortSignal.any([closed, latest.signal])
        const to = await destination?.(values)
        if (to === '' || to === entry.name) return []
        source ??= knownHistories(store, entry, closed).catch(error => {
            source = undefined // The next preview tries again.
            throw error
        })
        if (!to) return lostOf(await source, entry)
        const [from, there] = await Promise.all([source, knownHistories(store, { ...entry, name: to }, wanted)])
        if (!from || !there) return [...lostOf(from, entry), ...(there?.size === 0 ? [] : [{ name: to }])]
        const replaced = ([{ name }]: Entry[]) => olderReplaced(there.get(to + name.slice(entry.name.length)))
        return [...lostOf(from, entry), ...existing(from).flatMap(replaced)]
    }
    return longPreview(async (values, closed) => <Losses lost={await lost(values, closed)} />)
}

export function lossName({ name, version, latest, bytes: size, modified }: Entry): string {
    if (!version) return t('lostUnknown', { name })
    return t(latest ? 'lostCurrent' : 'lostOlder', { name, size: bytes(size), time: when(modified) })
}

export function Losses({ lost }: { lost: Entry[] }) {
    if (!lost.length) return null
    return (
        <>
            <p class="caution">{t('lostForGood')}</p>
            <ul class="names" tabIndex={0} aria-label={t('willRemove')}>
                {lost.slice(0, LOSSES_SHOWN).map(e => (
                    <li key={e.name}>{lossName(e)}</li>
                ))}
                {lost.length > LOSSES_SHOWN && <li>{t('andMore', { count: lost.length - LOSSES_SHOWN })}</li>}
            </ul>
        </>
    )
}

// For each deleted object, the markers that hide its newest content: one for each time that it was deleted.
export async function hidingMarkers(store: ObjectStore, chosen: Entry[], signal?: AbortSignal): Promise<Entry[][]> {
    const found: Histories = new Map()
    await inParallel(chosen, async entry => {
        for (const [name, history] of await historiesOf(store, entry, signal)) {
            const content = history.findIndex(version => !version.deleted)
            if (content > 0) found.set(name, history.slice(0, content))
        }
    })
    return [...found.values()]
}

// An upload takes over the ID "null" from a marker. The conditions tell the two apart, and the server checks them
// together with the deletion: a marker has its time, no bytes, and not the ETag of an empty object. Else: 412.
export function markerRemover({ container }: ObjectStore): (marker: Entry) => Promise<unknown> {
    const s3 = new S3Store(container)
    const owner = session.value!.project!.id
    return ({ name, version, modified }) => {
        if (version !== 'null') return s3.remove(name, version)
        const headers = {
            'x-amz-expected-bucket-owner': owner,
            'x-amz-if-match-last-modified-time': modified!.replace(/Z?$/, 'Z'),
            'x-amz-if-match-size': '0',
            'If-None-Match': EMPTY_ETAG,
        }
        return request('object-store', 'DELETE', s3.path(name, version), { headers })
    }
}

// Nothing is lost if this stops, and a repetition does the rest. Gives how many objects are back.
export async function undelete(
    store: ObjectStore,
    objects: Entry[][],
    progress?: (share: number) => void,
    signal?: AbortSignal,
): Promise<number> {
    const removeMarker = markerRemover(store)
    let done = 0
    const bringBack = async (markers: Entry[]) => {
        // An object that has been written since the listing stays as it is.
        for (const marker of markers) if ((await removeMarker(marker).catch(allow(412))) === null) return
        done++
        progress?.(done / objects.length)
    }
    await inParallel(objects, bringBack, signal).catch((error: Error) => {
        const counts = { done: number(done), all: number(objects.length) }
        throw new Error(t('undeleteStopped', { ...counts, reason: error.message }), { cause: error })
    })
    return done
}
