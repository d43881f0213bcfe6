// What a change does to the versions of objects: what suspended versioning loses, and what an undelete brings back.
import { bytes, number, when } from '../base/format'
import { t } from '../base/words'
import { S3Store } from './s3'
import { allow, type Entry, inParallel, type ObjectStore, walk } from './store'

const VERSIONS_MAX = 200000 // They are held in memory.
const LOSSES_SHOWN = 20

// For each name, the newest first.
type Histories = Map<string, Entry[]>

// Of one object, or of all objects in a folder and its subfolders.
async function historiesOf(store: ObjectStore, { name, folder }: Entry): Promise<Histories> {
    const found: Histories = new Map()
    let count = 0
    const add = async (version: Entry) => {
        if (++count > VERSIONS_MAX) throw new Error(t('tooManyVersions', { name, count: number(VERSIONS_MAX) }))
        if (!found.has(version.name)) found.set(version.name, [])
        found.get(version.name)!.push(version)
    }
    // Swift's listing lacks the markers of what Swift deletes while versioning is suspended.
    await walk(new S3Store(store.container), { prefix: name, versions: true, exact: !folder }, add)
    return found
}

// While versioning is suspended, each write or deletion of a name replaces its version "null", current or not.
const isReplaced = (version: Entry): boolean => version.version === 'null' && !version.deleted
const exists = ([newest]: Entry[]): boolean => !newest.deleted
const olderReplaced = (history: Entry[] = []): Entry[] => history.slice(1).filter(isReplaced)

// Where a policy hides the versions, the entry itself stands for what may be lost.
async function lostIn(store: ObjectStore, { name }: Entry, find: () => Promise<Entry[]>): Promise<Entry[]> {
    if (store.versioning !== 'suspended') return []
    return (await find().catch(allow(403))) ?? [{ name }]
}

export const lostByWrite = (store: ObjectStore, name: string): Promise<Entry[]> =>
    lostIn(store, { name }, async () => ((await historiesOf(store, { name })).get(name) ?? []).filter(isReplaced))

// Beside the current contents, which the question names anyway.
export const lostByDeletion = (store: ObjectStore, entry: Entry): Promise<Entry[]> =>
    lostIn(store, entry, async () =>
        [...(await historiesOf(store, entry)).values()].filter(exists).flatMap(olderReplaced),
    )

export const lostByRename = (store: ObjectStore, entry: Entry, to: string): Promise<Entry[]> =>
    lostIn(store, entry, async () => {
        if (!to || to === entry.name) return []
        const [from, there] = await Promise.all([historiesOf(store, entry), historiesOf(store, { ...entry, name: to })])
        return [...from]
            .filter(([, history]) => exists(history))
            .flatMap(([name, history]) => [
                ...olderReplaced(history),
                ...olderReplaced(there.get(to + name.slice(entry.name.length))),
            ])
    })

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
export async function hidingMarkers(store: ObjectStore, chosen: Entry[]): Promise<Entry[][]> {
    const found: Histories = new Map()
    await inParallel(chosen, async entry => {
        for (const [name, history] of await historiesOf(store, entry)) {
            const content = history.findIndex(version => !version.deleted)
            if (content > 0) found.set(name, history.slice(0, content))
        }
    })
    return [...found.values()]
}

// Nothing is lost if this stops, and a repetition does the rest.
export async function undelete(
    store: ObjectStore,
    objects: Entry[][],
    progress?: (share: number) => void,
    signal?: AbortSignal,
): Promise<void> {
    let done = 0
    const bringBack = async (markers: Entry[]) => {
        for (const { name, version } of markers) await store.remove(name, version)
        done++
        progress?.(done / objects.length)
    }
    await inParallel(objects, bringBack, signal).catch((error: Error) => {
        const counts = { done: number(done), all: number(objects.length) }
        throw new Error(t('undeleteStopped', { ...counts, reason: error.message }), { cause: error })
    })
}
