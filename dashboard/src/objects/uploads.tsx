// Uploads of files and folders. They go on while other pages are in view, and replace an object only when told to.
import { render } from 'preact'
import { useLayoutEffect } from 'preact/hooks'
import { bytes, number } from '../base/format'
import { changed } from '../base/live'
import { session } from '../base/session'
import { Store, useStore } from '../base/store'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import { notify, perform, Trouble } from '../ui/notices'
import { Button } from '../ui/parts'
import { allow, type Entry, inParallel, type ObjectStore } from './store'
import { openContainer } from './swift'
import { Losses, lostByWrite } from './versions'

const FAILURES_MAX = 20 // After so many, the cause is not in the files.
const REDRAW_MS = 200
const STALL_MS = 120000 // A browser waits far longer on a connection that has gone silent.

export interface Item {
    name: string
    data: Blob
}
interface Batch {
    store: ObjectStore
    user: string
    project: string
    items: Item[]
    replace: boolean
    left: Set<Item> // Neither uploaded nor found to exist.
    done: number
    sent: number
    existing: Item[]
    failed: Error[]
    stop: AbortController
    running: boolean
}

const batches = new Store<Batch[]>([])
const cardsInView = new Store(false)
const corner = Object.assign(document.createElement('div'), { className: 'upload-notices' })
let lastProgress = 0 // Of any batch, since they wait for each other's connections.

const redraw = () => batches.set([...batches.value])
const forget = (batch: Batch) => batches.set(batches.value.filter(b => b !== batch))
const sizeOf = (items: Item[]): number => items.reduce((sum, item) => sum + item.data.size, 0)
const isOwn = (batch: Batch): boolean => batch.user === session.value?.user.id
const isHere = (batch: Batch): boolean => isOwn(batch) && batch.project === session.value?.project?.id

addEventListener('beforeunload', event => {
    if (batches.value.some(b => b.running)) event.preventDefault()
})

const wouldReplace = async (store: ObjectStore, name: string, signal: AbortSignal): Promise<boolean> =>
    !!(await store.head(name, signal).catch(allow(404))) || (await lostByWrite(store, name)).length > 0

async function uploadOne(batch: Batch, item: Item) {
    const {
        store,
        stop: { signal },
    } = batch
    let counted = 0
    const progress = (sent: number) => {
        batch.sent += sent - counted
        counted = sent
        lastProgress = Date.now()
    }
    try {
        // Requests carry the session's token, which is for one project.
        if (!isHere(batch)) throw new Error(t('uploadProjectLeft'))
        if (!batch.replace && (await wouldReplace(store, item.name, signal))) batch.existing.push(item)
        else await store.put(item.name, item.data, progress, signal).then(() => batch.done++)
        batch.left.delete(item)
    } catch (error) {
        if (!signal.aborted) batch.failed.push(new Error(`${item.name}: ${(error as Error).message}`))
        if (batch.failed.length >= FAILURES_MAX) batch.stop.abort()
    }
    progress(item.data.size)
}

function watch(batch: Batch) {
    if (Date.now() - lastProgress > STALL_MS && !batch.stop.signal.aborted) {
        batch.failed.push(new Error(t('unreachable')))
        batch.stop.abort()
    }
    redraw()
}

// Sends what is left of a batch.
async function run(batch: Batch): Promise<void> {
    const { items } = batch,
        waiting = [...batch.left]
    if (batch.running) return
    Object.assign(batch, { running: true, failed: [], stop: new AbortController() })
    batch.sent = sizeOf(items) - sizeOf(waiting)
    lastProgress = Date.now()
    const timer = setInterval(() => watch(batch), REDRAW_MS)
    redraw()
    await inParallel(waiting, item => uploadOne(batch, item), batch.stop.signal).catch(() => {
        /* Cancelled; the batch has all failures. */
    })
    clearInterval(timer)
    batch.running = false
    if (batch.done === items.length)
        notify(
            t('uploaded', { name: items.length === 1 ? items[0].name : t('things', { count: number(items.length) }) }),
        )
    if (batch.left.size === 0) batch.failed = []
    if (batch.existing.length || batch.failed.length) announce()
    else forget(batch)
    changed()
}

export async function upload(store: ObjectStore, items: Item[], replace = false): Promise<void> {
    if (!items.length) return
    const batch: Batch = {
        store,
        user: session.value!.user.id,
        project: session.value!.project!.id,
        items,
        replace,
        left: new Set(items),
        done: 0,
        sent: 0,
        existing: [],
        failed: [],
        stop: new AbortController(),
        running: false,
    }
    batches.set([...batches.value, batch])
    await run(batch)
}

export const itemsOf = (prefix: string, files: FileList | null): Item[] =>
    [...(files ?? [])].map(file => ({ name: prefix + (file.webkitRelativePath || file.name), data: file }))

async function itemsBelow(prefix: string, entry: FileSystemEntry): Promise<Item[]> {
    if (entry.isFile)
        return [
            {
                name: prefix + entry.name,
                data: await new Promise<File>((done, fail) => (entry as FileSystemFileEntry).file(done, fail)),
            },
        ]
    const reader = (entry as FileSystemDirectoryEntry).createReader(),
        folder = `${prefix}${entry.name}/`,
        found: Item[][] = []
    for (;;) {
        // The reader gives a directory in pieces.
        const entries = await new Promise<FileSystemEntry[]>((done, fail) => reader.readEntries(done, fail))
        if (!entries.length) return found.length ? found.flat() : [folderMarker(folder)]
        for (const inner of entries) found.push(await itemsBelow(folder, inner))
    }
}

export const folderMarker = (name: string): Item => ({ name, data: new Blob([], { type: 'application/directory' }) })

export async function droppedItems(prefix: string, dropped: DataTransfer): Promise<Item[]> {
    const entries = [...dropped.items].map(item => item.webkitGetAsEntry()).filter(entry => !!entry)
    return entries.length
        ? (await Promise.all(entries.map(entry => itemsBelow(prefix, entry)))).flat()
        : itemsOf(prefix, dropped.files)
}

async function askReplace(batch: Batch) {
    if (!isHere(batch)) throw new Error(t('uploadProjectLeft'))
    // The versioning may have changed since the upload began.
    const store = await openContainer(batch.store.container),
        { existing } = batch
    const names = existing.map(item => item.name)
    const losses = async () => {
        const lost: Entry[] = []
        await inParallel(names, async name => lost.push(...(await lostByWrite(store, name))))
        return lost.length ? <Losses lost={lost} /> : <p>{t('versionsStay')}</p>
    }
    const consequences = {
        off: { removes: names, text: t('sure') },
        enabled: { affects: names, text: t('versionsStay') },
        suspended: { affects: names, preview: losses },
    }
    ask({
        title: t('replaceObjects'),
        button: 'replaceObjects',
        danger: true,
        ...consequences[store.versioning],
        submit: async () => {
            // What has failed stays, for a retry.
            const replaced = new Set(existing)
            Object.assign(batch, { existing: [], items: batch.items.filter(item => !replaced.has(item)) })
            if (!batch.failed.length) forget(batch)
            upload(store, existing, true)
        },
    })
}

function Progress({ batch, isNotice }: { batch: Batch; isNotice?: boolean }) {
    const { store, items, existing, failed, running } = batch,
        total = sizeOf(items)
    const count = t('uploadCount', {
        done: number(batch.done),
        all: number(items.length),
        size: bytes(total),
        container: store.container,
    })
    return (
        <div class={isNotice ? 'notice bad uploading' : 'card uploading'}>
            <div class="bar">
                <span>
                    {count}{' '}
                    {!running && existing.length > 0 && <b>{t('alreadyThere', { count: number(existing.length) })}</b>}
                </span>
                {running && <Button action="@objects.cancelUpload" word="cancel" onClick={() => batch.stop.abort()} />}
                {!running && failed.length > 0 && (
                    <Button action="@objects.retryUpload" word="retryUpload" onClick={() => void run(batch)} />
                )}
                {!running && existing.length > 0 && (
                    <Button
                        action="@objects.replace"
                        word="replaceObjects"
                        onClick={() => perform(() => askReplace(batch))}
                    />
                )}
                {!running && <Button action="@objects.closeUpload" word="close" onClick={() => forget(batch)} />}
            </div>
            {running && <progress value={batch.sent} max={total || 1} aria-label={t('progress')} />}
            {failed.slice(0, 3).map(error => (
                <Trouble key={error.message} error={error} />
            ))}
            {failed.length > 3 && <small>{t('andMore', { count: failed.length - 3 })}</small>}
        </div>
    )
}

export function Uploads() {
    useLayoutEffect(() => {
        cardsInView.set(true)
        return () => cardsInView.set(false)
    }, [])
    return (
        <>
            {useStore(batches)
                .filter(isHere)
                .map((batch, i) => (
                    <Progress key={i} batch={batch} />
                ))}
        </>
    )
}

// The uploads that wait for an answer, where no page shows them.
function UploadNotices() {
    useStore(session)
    const hasCards = useStore(cardsInView)
    return (
        <>
            {useStore(batches)
                .filter(batch => !batch.running && isOwn(batch) && !(hasCards && isHere(batch)))
                .map((batch, i) => (
                    <Progress key={i} batch={batch} isNotice />
                ))}
        </>
    )
}

// These notices have buttons and follow their batch, so they are drawn from here, among the frame's.
function announce() {
    document.querySelector('.notices')?.prepend(corner)
    render(<UploadNotices />, corner)
    redraw()
}
