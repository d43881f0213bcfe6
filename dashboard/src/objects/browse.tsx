// A folder of a container, its versions, and the page of one object.
import { useState } from 'preact/hooks'
import { ago, bytes, when } from '../base/format'
import { useLive } from '../base/live'
import { mayChange } from '../base/session'
import { t } from '../base/words'
import { Create } from '../pages/resource'
import { List } from '../ui/list'
import { complain, Trouble } from '../ui/notices'
import { Facts, Head, Icon } from '../ui/parts'
import { type Action, Actions, type Column, Table } from '../ui/table'
import { folderLink, folderOf, objectActions, objectLink, versionActions, versionName } from './actions'
import { askArchive } from './archive'
import { useListing } from './listing'
import { Preview } from './preview'
import { allow, type Entry, fromHeader, metadataOf, type ObjectStore } from './store'
import { droppedItems, folderMarker, itemsOf, upload, Uploads } from './uploads'

const VERSIONS_SHOWN = 100

interface Place {
    store: ObjectStore
    prefix: string
}

function Crumbs({ container, prefix, tab }: { container: string; prefix: string; tab?: string }) {
    const folders = prefix.split('/').slice(0, -1)
    return (
        <nav class="crumbs" aria-label={t('folderPath')}>
            <a href={folderLink(container, '', tab)}>{container}/</a>
            {folders.map((name, i) => (
                <a key={i} href={folderLink(container, folders.slice(0, i + 1).join('/') + '/', tab)}>
                    {name}/
                </a>
            ))}
        </nav>
    )
}

const nameColumn = (prefix: string): Column<Entry> => ({
    word: 'name',
    wide: true,
    value: e => e.name,
    show: e => (
        <span class="object-name" title={e.name}>
            <Icon name={e.folder ? 'folder' : 'file'} />
            {e.name.slice(prefix.length) || e.name}
        </span>
    ),
})
const sizeColumn: Column<Entry> = { word: 'size', value: e => bytes(e.bytes), right: true }
const versionState = (e: Entry): string =>
    e.folder ? '' : t(e.deleted ? 'deleteMarker' : e.latest ? 'currentVersion' : 'olderVersion')
// A narrow screen has no column of times, and only the time tells older versions apart.
const stateOrTime = (e: Entry) =>
    e.folder || e.deleted || e.latest ? (
        versionState(e)
    ) : (
        <>
            <span class="minor">{versionState(e)}</span>
            <span class="version-time">{when(e.modified)}</span>
        </>
    )
const versionKey = (e: Entry): string => `${e.version} ${e.name}`

export function FolderTools({ store, prefix }: Place) {
    const chosen = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
        upload(store, itemsOf(prefix, input.files))
        input.value = ''
    }
    if (!mayChange()) return null
    return (
        <>
            <Create
                minor
                action="@objects.createFolder"
                word="createFolder"
                form={() => ({
                    fields: [{ name: 'name', word: 'name', required: true, pattern: '.*[^\\/].*' }],
                    submit: async ({ name }) => {
                        const marker = folderMarker(prefix + name.replace(/^\/+|\/+$/g, '') + '/')
                        if (await store.head(marker.name).catch(allow(404)))
                            throw new Error(t('objectExists', { name: marker.name }))
                        await store.put(marker.name, marker.data, () => {})
                    },
                })}
            />
            <label class="button">
                {t('uploadFolder')}
                <input
                    type="file"
                    data-action="@objects.uploadFolder"
                    {...{ webkitdirectory: true }}
                    onChange={chosen}
                />
            </label>
            <label class="button main">
                <Icon name="up" />
                {t('upload')}
                <input type="file" multiple data-create data-action="@objects.upload" onChange={chosen} />
            </label>
        </>
    )
}

export function Files({ store, prefix }: Place) {
    const [over, setOver] = useState(false)
    const { live, controls } = useListing(store, prefix, false)
    const archive: Action<Entry> = {
        id: '@objects.archive',
        word: 'zip.download',
        together: chosen => askArchive(store, prefix, chosen),
    }
    const drag = (event: DragEvent) => {
        event.preventDefault()
        setOver(event.type === 'dragover' && mayChange())
        if (event.type === 'drop' && mayChange())
            droppedItems(prefix, event.dataTransfer!).then(items => upload(store, items), complain)
    }
    return (
        <div
            class={over ? 'drop over' : 'drop'}
            data-action={mayChange() ? '@objects.drop' : undefined}
            onDrop={drag}
            onDragOver={drag}
            onDragLeave={drag}
        >
            <Uploads />
            {prefix && <Crumbs container={store.container} prefix={prefix} />}
            {controls}
            <Table
                byWords
                key={prefix}
                name="objects"
                live={live}
                id={e => e.name + !!e.folder}
                title={e => e.name}
                actions={[...objectActions(store), archive]}
                empty={mayChange() ? 'noObjects' : 'emptyFolder'}
                href={e => (e.folder ? folderLink : objectLink)(store.container, e.name)}
                columns={[
                    nameColumn(prefix),
                    sizeColumn,
                    { word: 'changed', value: e => ago(e.modified), minor: true },
                ]}
            />
        </div>
    )
}

export function Versions({ store, prefix }: Place) {
    const { live, controls } = useListing(store, prefix, true)
    return (
        <>
            {prefix && <Crumbs container={store.container} prefix={prefix} tab="versions" />}
            {controls}
            <Table
                byWords
                key={prefix}
                name="versions"
                live={live}
                id={versionKey}
                title={e => (e.folder ? e.name : versionName(e))}
                actions={versionActions(store)}
                href={e =>
                    e.folder ? folderLink(store.container, e.name, 'versions') : objectLink(store.container, e.name)
                }
                empty="emptyFolder"
                columns={[
                    nameColumn(prefix),
                    { word: 'state', value: versionState, show: stateOrTime },
                    { ...sizeColumn, minor: true },
                    { word: 'changed', value: e => when(e.modified), minor: true },
                ]}
            />
        </>
    )
}

export function PairList({ pairs }: { pairs: [string, string][] }) {
    return (
        <>
            {pairs.map(([key, value]) => (
                <span key={key}>
                    <code>{key}</code> {value}
                    <br />
                </span>
            ))}
        </>
    )
}

function About({ store, headers }: { store: ObjectStore; headers: Headers }) {
    const { type, pairs } = metadataOf(headers, store.metaPrefix),
        expiry = headers.get('X-Delete-At')
    const time = (date: string | number | null) => (date ? when(new Date(date).toISOString()) : '')
    return (
        <section class="card">
            <Facts
                facts={[
                    ['size', bytes(Number(headers.get('Content-Length')))],
                    ['contentType', type],
                    ['changed', time(headers.get('Last-Modified'))],
                    ['etag', headers.get('ETag')?.replaceAll('"', '')],
                    ['objectExpires', time(Number(expiry) * 1000)],
                    ['storageClass', headers.get('x-amz-storage-class')],
                    ['leadsTo', fromHeader(headers.get('X-Symlink-Target') ?? '')],
                    ['objectMetadata', pairs.length ? <PairList pairs={pairs} /> : t('none')],
                ]}
            />
        </section>
    )
}

export function OneObject({ store, name }: { store: ObjectStore; name: string }) {
    const versioned = store.versioning !== 'off',
        { container } = store
    const { data, error } = useLive(JSON.stringify(['object', container, store.api, name, versioned]), async signal => {
        const [headers, found] = await Promise.all([
            store.head(name, signal).catch(allow(404)),
            versioned ? store.list({ prefix: name, versions: true, limit: VERSIONS_SHOWN }, signal) : undefined,
        ])
        return { headers, versions: found?.entries.filter(e => e.name === name), more: found?.next?.name === name }
    })
    return (
        <>
            <Head title={name.slice(folderOf(name).length)} back={folderLink(container, folderOf(name))}>
                {data?.headers && <Actions row={{ name }} actions={objectActions(store)} title={e => e.name} buttons />}
            </Head>
            <Crumbs container={container} prefix={folderOf(name)} />
            <Trouble error={error} />
            {data &&
                (data.headers ? (
                    <About store={store} headers={data.headers} />
                ) : (
                    <p class="empty">{t('objectMissing')}</p>
                ))}
            {data?.headers && (
                <Preview
                    store={store}
                    name={name}
                    etag={data.headers.get('ETag') + ' ' + data.headers.get('Content-Type')}
                />
            )}
            {data?.versions && (
                <List
                    word="objectVersions"
                    rows={data.versions}
                    id={versionKey}
                    title={versionName}
                    actions={versionActions(store)}
                    columns={[
                        { word: 'changed', value: e => when(e.modified) },
                        { word: 'state', value: versionState },
                        sizeColumn,
                        { word: 'id', value: e => e.version, minor: true },
                    ]}
                >
                    {data.more && <a href={folderLink(container, folderOf(name), 'versions')}>{t('allVersions')}</a>}
                </List>
            )}
        </>
    )
}
