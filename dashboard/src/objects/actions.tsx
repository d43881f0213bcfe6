// What can be done to objects, folders and versions.
import { ask as request, download } from '../base/api'
import { number, when } from '../base/format'
import { go, link, route } from '../base/route'
import { t, type Word } from '../base/words'
import { asking, changing, type Form, kindOf, pick, worded } from '../pages/resource'
import { ask, tell } from '../ui/dialog'
import { complain, notify, perform } from '../ui/notices'
import { Copy } from '../ui/parts'
import type { Action } from '../ui/table'
import { runJob } from './jobs'
import { type Entry, looksLikeSegment, metadataOf, type ObjectStore, type Query } from './store'
import { hasSegments, openContainer, SwiftStore } from './swift'
import {
    hidingMarkers,
    longPreview,
    Losses,
    lossName,
    lossWarning,
    lostByDeletion,
    lostByWrite,
    markerRemover,
    undelete,
} from './versions'

const NAMES_SHOWN = 90
const LIFETIMES: Record<string, Word> = { 3600: 'oneHour', 86400: 'oneDay', 604800: 'oneWeek' }

export const folderLink = (container: string, prefix: string, tab = 'files'): string =>
    prefix || tab !== 'files' ? link('objects', container, tab, prefix) : link('objects', container)
export const objectLink = (container: string, name: string): string => link('objects', container, 'object', name)
export const folderOf = (name: string): string => name.slice(0, name.slice(0, -1).lastIndexOf('/') + 1)
export const versionName = (e: Entry): string =>
    `${e.name} (${e.deleted ? t('deleteMarker') + ', ' : ''}${when(e.modified)}, ${e.version?.slice(-8)})`
const fullName = (e: Entry): string => e.name
const isFile = (e: Entry): boolean => !e.folder

// The first names that a deletion will remove.
export async function firstNames(store: ObjectStore, query: Omit<Query, 'limit'>): Promise<string[]> {
    const { entries, next } = await store.list({ ...query, limit: NAMES_SHOWN })
    return [
        ...entries.map(query.versions ? versionName : fullName),
        ...(next ? [t('andAllOthers', { name: `${store.container}/${query.prefix}` })] : []),
    ]
}

// A download that fails would save the error as the file.
async function save(store: ObjectStore, e: Entry, version?: string) {
    await request('object-store', 'HEAD', store.path(e.name, version))
    download('object-store', store.path(e.name, version))
}

// Only the server knows which large files need a segment, and which segments only this file needs.
async function needsJob(store: ObjectStore, name: string, version?: string): Promise<boolean> {
    const bucket = store.container
    const isKept = !version && (store.versioning === 'enabled' || (store instanceof SwiftStore && store.archives))
    return looksLikeSegment(bucket, name) || (!isKept && hasSegments(bucket, name, version))
}

async function remove(store: ObjectStore, name: string, version?: string) {
    if (!(await needsJob(store, name, version))) return store.remove(name, version)
    return runJob({ action: 'delete-object', bucket: store.container, name, version })
}

// Swift's own DELETE leaves all older versions.
async function lostByRemoval(store: ObjectStore, e: Entry): Promise<string[]> {
    const lost = await lostByDeletion(store, e)
    return lost.length && (store.api === 's3' || (await needsJob(store, e.name))) ? lost.map(lossName) : []
}

// The page of an object that has moved or gone follows it.
function leave(store: ObjectStore, name: string, to?: string) {
    const [, container, tab, shown] = route.value
    if (container !== store.container || tab !== 'object' || shown !== name) return
    if (to) go('objects', container, tab, to)
    else location.hash = folderLink(container, folderOf(name))
}

// As with mv, a final slash names the folder to move into. A folder moves only into one that exists.
async function newName(store: ObjectStore, e: Entry, text: string): Promise<string> {
    const ownName = e.name.slice(folderOf(e.name).length)
    if (text === e.name || (e.folder && text + '/' === e.name)) return e.name
    if (text === '/') return ownName
    // A first slash means the top of the bucket, unless the old name really has one.
    const typed = e.name.startsWith('/') ? text : text.replace(/^\//, '')
    if (typed === e.name) return typed
    if (!typed.endsWith('/')) return e.folder ? typed + '/' : typed
    const isFolder = !e.folder || (await store.list({ prefix: typed, limit: 1 })).entries.length > 0
    return isFolder ? typed + ownName : typed
}

const rename = (store: ObjectStore, e: Entry): Form => ({
    fields: [
        {
            name: 'name',
            word: 'name',
            required: true,
            initial: e.folder ? e.name.slice(0, -1) : e.name,
            hint: e.folder ? 'renameFolderHint' : 'renameObjectHint',
        },
    ],
    ...lossWarning(store, e, ({ name }) => newName(store, e, name)),
    submit: async ({ name }, progress, signal) => {
        const to = await newName(store, e, name)
        if (to === e.name) return
        if (e.folder && to.startsWith(e.name)) throw new Error(t('folderIntoItself'))
        const action = e.folder ? 'rename-folder' : 'rename-object'
        await runJob({ action, bucket: store.container, name: e.name, to }, progress, signal)
        if (!e.folder) leave(store, e.name, to)
    },
})

// The bucket is read again, since its versioning decides what is lost.
const restore = (store: ObjectStore, e: Entry): Form => ({
    danger: store.versioning === 'suspended',
    preview: async () => {
        const lost = await lostByWrite(await openContainer(store.container), e.name)
        const others = lost.filter(one => one.version !== e.version)
        return (
            <>
                <p>{t(others.length ? 'restoreSuspendedText' : 'restoreVersionText')}</p>
                <Losses lost={others} />
            </>
        )
    },
    submit: () => store.restore(e.name, e.version!),
})

// A folder asks first, since it also brings back what was deleted from it long ago.
function askUndelete(store: ObjectStore, chosen: Entry[]) {
    const bringBack = async (progress?: (share: number) => void, signal?: AbortSignal) => {
        const objects = await hidingMarkers(store, chosen, signal)
        if (!objects.length) throw new Error(t('undeleteNothing'))
        notify(t('undeleted', { count: number(await undelete(store, objects, progress, signal)) }))
    }
    if (chosen.every(isFile)) return void perform(() => bringBack())
    ask({
        title: t('undelete'),
        button: 'undelete',
        affects: chosen.map(fullName),
        ...longPreview(async (_, closed) => {
            const { length } = await hidingMarkers(store, chosen, closed)
            if (!length) throw new Error(t('undeleteNothing'))
            return <p>{t('undeleteText', { count: number(length) })}</p>
        }),
        submit: (_, progress, signal) => bringBack(progress, signal),
    })
}

const share = (store: ObjectStore, e: Entry): Form => ({
    button: 'create',
    text: t('shareText'),
    fields: [
        pick('seconds', 'validFor', worded(LIFETIMES), '86400'),
        { name: 'inline', word: 'shareInline', kind: 'check' },
    ],
    submit: async v => {
        // A link ends by the server's clock, and a revocation goes by it too.
        const from = new Date((await store.head(e.name)).get('Date') ?? Date.now())
        const url = await store.share(e.name, { from, seconds: Number(v.seconds), inline: v.inline })
        const until = when(new Date(from.getTime() + v.seconds * 1000).toISOString())
        // After the form has closed, so that the focus returns to the page in the end.
        setTimeout(() =>
            tell(
                kindOf('shareLink', e.name),
                <>
                    <Copy text={url} block />
                    <p>
                        {t(url.includes('X-Amz-Signature=') ? 'sharedByAccessKey' : 'sharedByContainerKey', { until })}
                    </p>
                </>,
            ),
        )
    },
})

async function editMetadata(store: ObjectStore, e: Entry) {
    const headers = await store.head(e.name),
        now = metadataOf(headers, store.metaPrefix)
    if (headers.has('X-Symlink-Target'))
        throw new Error(t('symlinkMetadata', { name: headers.get('X-Symlink-Target')! }))
    ask({
        title: kindOf('editMetadata', e.name),
        button: 'save',
        fields: [
            { name: 'type', word: 'contentType', required: true, initial: now.type },
            {
                name: 'pairs',
                word: 'objectMetadata',
                kind: 'pairs',
                initial: Object.fromEntries(now.pairs),
                hint: 'objectMetadataHint',
            },
        ],
        // S3 changes metadata by a copy.
        ...(store.api === 's3' && lossWarning(store, e)),
        submit: v => store.setMetadata(e.name, { type: v.type, pairs: Object.entries(v.pairs) }),
    })
}

export const objectActions = (store: ObjectStore): Action<Entry>[] => [
    {
        id: '@objects.download',
        word: 'download',
        when: isFile,
        button: 'down',
        go: e => save(store, e).catch(complain),
    },
    ...changing<Entry>([
        { ...asking<Entry>('@objects.share', 'shareLink', e => share(store, e), isFile, fullName), button: 'link' },
        asking<Entry>('@objects.rename', 'rename', e => rename(store, e), isFile, fullName),
        asking<Entry>(
            '@objects.renameFolder',
            'rename',
            e => rename(store, e),
            e => !!e.folder,
            fullName,
        ),
        {
            id: '@objects.metadata',
            word: 'editMetadata',
            when: isFile,
            go: e => editMetadata(store, e).catch(complain),
        },
        {
            id: '@objects.delete',
            word: 'delete',
            when: isFile,
            sure: true,
            keeps: store.versioning === 'enabled' ? 'versionsStay' : undefined,
            removes: e => lostByRemoval(store, e),
            run: e => remove(store, e.name).then(() => leave(store, e.name)),
        },
        asking<Entry>(
            '@objects.deleteFolder',
            'deleteAll',
            folder => ({
                button: 'delete',
                danger: true,
                text: t(store.versioning === 'enabled' ? 'versionsStay' : 'sure'),
                removes: () => firstNames(store, { prefix: folder.name }),
                ...lossWarning(store, folder),
                submit: (_values, progress, signal) =>
                    runJob({ action: 'delete-folder', bucket: store.container, name: folder.name }, progress, signal),
            }),
            e => !!e.folder,
            fullName,
        ),
    ]),
]

const hasData = (e: Entry): boolean => isFile(e) && !e.deleted

export const versionActions = (store: ObjectStore): Action<Entry>[] => [
    { id: '@versions.download', word: 'download', when: hasData, go: e => save(store, e, e.version).catch(complain) },
    ...changing<Entry>([
        asking<Entry>(
            '@versions.restore',
            'restoreIt',
            e => restore(store, e),
            e => hasData(e) && !e.latest,
            versionName,
        ),
        {
            id: '@versions.undelete',
            word: 'undelete',
            when: e => !!e.folder || (!!e.deleted && !!e.latest),
            together: chosen => askUndelete(store, chosen),
        },
        {
            id: '@versions.delete',
            word: 'deleteVersion',
            when: isFile,
            sure: true,
            run: e => (e.deleted ? markerRemover(store)(e) : remove(store, e.name, e.version)),
        },
    ]),
]
