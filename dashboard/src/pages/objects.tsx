// pages/objects.tsx - the list of containers, and the frame around one. What is inside is in objects/.
import type { Json } from '../base/api'
import { ago, bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { usePaged } from '../base/paged'
import { link } from '../base/route'
import { t, type Word } from '../base/words'
import { firstNames, folderLink, folderOf } from '../objects/actions'
import { Files, FolderTools, OneObject, Versions } from '../objects/browse'
import { ObjectJobs, runJob } from '../objects/jobs'
import { BucketNameCaution } from '../objects/key-settings'
import { Lifecycle, listPolicies } from '../objects/lifecycle'
import '../objects/objects.css'
import { Replication } from '../objects/replication'
import { Settings } from '../objects/settings'
import { allow, holdsSegments } from '../objects/store'
import { accountPath, containerPath, openContainer, swift } from '../objects/swift'
import { Uploads } from '../objects/uploads'
import { Trouble } from '../ui/notices'
import { Head, Tabs } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { holdsVolumeBackups } from './recovery'
import { asking, changing, Create, type Form } from './resource'

const PAGE = 200

export function Objects({ path: [container, tab = 'files', name = ''] }: { path: string[] }) {
    return container ? <Container key={container} container={container} tab={tab} name={name} /> : <Containers />
}

const newContainer = (): Form => ({
    fields: [
        { name: 'name', word: 'name', required: true, pattern: '[^\\/]+' },
        { name: 'policy', word: 'storagePolicy', kind: 'select', required: true, hint: 'storagePolicyHint',
            options: async () => (await listPolicies()).sort((a, b) => Number(!!b.default) - Number(!!a.default))
                .map(p => ({ value: p.name, text: p.default ? `${p.name} (${t('usual')})` : p.name })) },
    ],
    body: ({ name }) => <BucketNameCaution name={name} />,
    submit: async ({ name, policy }) => {
        if (await swift('HEAD', containerPath(name)).catch(allow(403, 404))) throw new Error(t('objectExists', { name }))
        const { status } = await swift('PUT', containerPath(name), { headers: policy ? { 'X-Storage-Policy': policy } : {} })
        if (status === 202) throw new Error(t('objectExists', { name }))
    },
})

async function contentsOf(container: string): Promise<string[]> {
    const store = await openContainer(container)
    return [container, ...await firstNames(store, { prefix: '', versions: store.versioning !== 'off' })]
}

const containerActions: Action<Json>[] = [
    asking('@containers.delete', 'delete', c => ({
        removes: () => contentsOf(c.name), text: t('sure'), danger: true, typed: c.count > 0 ? c.name.trim().replace(/[\n\r].*/s, '') : undefined,
        submit: (_, progress, signal) => runJob({ action: 'delete-bucket', bucket: c.name }, progress, signal),
    })),
]

function Containers() {
    const live = usePaged<Json>('containers', async (marker, prefix, signal) => {
        const query = new URLSearchParams({ format: 'json', limit: String(PAGE + 1), marker, prefix })
        const found: Json[] = await (await swift('GET', `${accountPath()}?${query}`, { signal })).json()
        return { rows: found.slice(0, PAGE), next: found.length > PAGE ? found[PAGE - 1].name : undefined }
    })
    return <>
        <Head title={t('buckets')}><Create action="@containers.create" word="createContainer" form={newContainer} /></Head>
        <Uploads />
        <ObjectJobs />
        <Table name="containers" live={live} id={c => c.name} title={c => c.name} href={c => link('objects', c.name)} actions={changing(containerActions)} empty="noContainers" columns={[
            { word: 'name', value: c => holdsVolumeBackups('bucket', c.name) ? `${c.name} (${t('saved.volumeBucket')})` : c.name, wide: true },
            { word: 'objects', value: c => number(c.count), right: true },
            { word: 'size', value: c => bytes(c.bytes), right: true },
            { word: 'changed', value: c => ago(c.last_modified), minor: true },
        ]} />
    </>
}

// 'name' is an object's, or a folder's prefix.
function Container({ container, tab, name }: { container: string, tab: string, name: string }) {
    const { data: store, error } = useLive('container ' + container, signal => openContainer(container, signal))
    if (store && tab === 'object' && name) return <OneObject store={store} name={name} />
    const tabs: [string, Word][] = [['', 'objects'], ['versions', 'objectVersions'], ['lifecycle', 'lifecycleRules'], ['replication', 'replicationRules'], ['settings', 'containerSettings']]
    return <>
        <Head title={container} back={name ? folderLink(container, folderOf(name), tab) : link('objects')}>{store && tab === 'files' && <FolderTools store={store} prefix={name} />}</Head>
        <Tabs tabs={tabs.filter(([path]) => path !== 'versions' || (store && store.versioning !== 'off'))} at={tab === 'files' ? '' : tab} base={link('objects', container)} />
        <Trouble error={error} />
        <ObjectJobs />
        {holdsSegments(container) && <p class="caution">{t('segmentsText')}</p>}
        {store && tab === 'files' && <Files store={store} prefix={name} />}
        {store && tab === 'versions' && <Versions store={store} prefix={name} />}
        {store && tab === 'lifecycle' && <Lifecycle container={container} />}
        {store && tab === 'replication' && <Replication container={container} />}
        {store && tab === 'settings' && <Settings store={store} />}
    </>
}
