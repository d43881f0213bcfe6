// What can be done to objects, folders and versions.
import { ask as request, download } from '../base/api'
import { when } from '../base/format'
import { go, link, route } from '../base/route'
import { t, type Word } from '../base/words'
import { asking, changing, type Form, kindOf, pick, worded } from '../pages/resource'
import { ask, tell } from '../ui/dialog'
import { complain } from '../ui/notices'
import { Copy } from '../ui/parts'
import type { Action } from '../ui/table'
import { runJob } from './jobs'
import { type Entry, looksLikeSegment, metadataOf, type ObjectStore, type Query } from './store'
import { hasSegments, SwiftStore } from './swift'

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
async function remove(store: ObjectStore, name: string, version?: string) {
    const bucket = store.container
    const isKept = !version && (store.versioning === 'enabled' || (store instanceof SwiftStore && store.archives))
    if (looksLikeSegment(bucket, name) || (!isKept && (await hasSegments(bucket, name, version))))
        return runJob({ action: 'delete-object', bucket, name, version })
    return store.remove(name, version)
}

// The page of an object that has moved or gone follows it.
function leave(store: ObjectStore, name: string, to?: string) {
    const [, container, tab, shown] = route.value
    if (container !== store.container || tab !== 'object' || shown !== name) return
    if (to) go('objects', container, tab, to)
    else location.hash = folderLink(container, folderOf(name))
}

const renameObject = (store: ObjectStore, e: Entry): Form => ({
    fields: [{ name: 'name', word: 'name', required: true, initial: e.name, hint: 'renameObjectHint' }],
    submit: async ({ name }, progress, signal) => {
        if (name === e.name) return
        await runJob({ action: 'rename-object', bucket: store.container, name: e.name, to: name }, progress, signal)
        leave(store, e.name, name)
    },
})

const renameFolder = (store: ObjectStore, folder: Entry): Form => ({
    fields: [
        { name: 'name', word: 'name', required: true, initial: folder.name.slice(0, -1), hint: 'renameFolderHint' },
    ],
    submit: async ({ name }, progress, signal) => {
        const prefix: string = name.endsWith('/') ? name : name + '/'
        if (prefix === folder.name) return
        if (prefix.startsWith(folder.name)) throw new Error(t('folderIntoItself'))
        await runJob(
            { action: 'rename-folder', bucket: store.container, name: folder.name, to: prefix },
            progress,
            signal,
        )
    },
})

const share = (store: ObjectStore, e: Entry): Form => ({
    button: 'create',
    text: t('shareText'),
    fields: [
        pick('seconds', 'validFor', worded(LIFETIMES), '86400'),
        { name: 'inline', word: 'shareInline', kind: 'check' },
    ],
    submit: async v => {
        const url = await store.share(e.name, { seconds: Number(v.seconds), inline: v.inline })
        const until = when(new Date(Date.now() + v.seconds * 1000).toISOString())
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
        asking<Entry>('@objects.rename', 'rename', e => renameObject(store, e), isFile, fullName),
        asking<Entry>(
            '@objects.renameFolder',
            'rename',
            e => renameFolder(store, e),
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
            e => ({
                text: t(store.versioning === 'enabled' ? 'restoreVersionText' : 'restoreSuspendedText'),
                submit: () => store.restore(e.name, e.version!),
            }),
            e => hasData(e) && !e.latest,
            versionName,
        ),
        {
            id: '@versions.undelete',
            word: 'undelete',
            when: e => !!e.deleted && !!e.latest,
            run: e => store.remove(e.name, e.version),
        },
        {
            id: '@versions.delete',
            word: 'deleteVersion',
            when: isFile,
            sure: true,
            run: e => remove(store, e.name, e.version),
        },
    ]),
]
