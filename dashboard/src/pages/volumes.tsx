// pages/volumes.tsx - virtual disks and their snapshots.
import { call, get, type Json } from '../base/api'
import { ago, when } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { has } from '../base/session'
import { t } from '../base/words'
import type { Field, Option, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Copy, Facts, Head, State } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { backupForm } from './backups'
import { attachVolume, createVolume, detachVolume, gib, imageOptions, inTransition, listSnapshots, listVolumes, sized, volumeAction, volumeOptions } from './cinder'
import { asking, Awaited, byId, changing, Create, type Form, kindOf, literal, named, nameField, nameIn, nameOf, pick, renaming, stateColumn, Tools } from './resource'
import { listServers } from './nova'

const typeOptions = async (): Promise<Option[]> => literal(...(await get('volume', '/types')).volume_types.map((x: Json) => x.name))
const free = (v: Json) => v.status === 'available', usable = (v: Json) => free(v) || v.status === 'in-use'
const snapshotOptions = async (): Promise<Option[]> => sized((await listSnapshots()).filter(free))
const sizeField = (initial: number, min = 1): Field => ({ name: 'size', word: 'sizeGib', kind: 'number', min, initial, required: true })

export function volumeForm(from: Partial<Values> = {}): Form {
    const sources: Option[] = [{ value: 'blank', text: t('emptyDisk') }, { value: 'snapshot', text: t('snapshot') }, { value: 'volume', text: t('volume') }]
    if (has('image')) sources.splice(1, 0, { value: 'image', text: t('image') })
    const only = (source: string) => (values: Values) => values.source === source
    return {
        button: 'create',
        fields: [
            { name: 'name', word: 'name', initial: from.name }, sizeField(from.size ?? 10), pick('source', 'madeFrom', sources, from.source ?? 'blank'),
            { ...pick('image', 'image', imageOptions, from.image), when: only('image') },
            { ...pick('snapshot', 'snapshot', snapshotOptions, from.snapshot), when: only('snapshot') },
            { ...pick('volume', 'volume', () => volumeOptions(usable)), when: only('volume') },
            { name: 'type', word: 'volumeType', kind: 'select', options: typeOptions },
        ],
        submit: createVolume,
    }
}

const serversOf = (v: Json): Json[] => v.attachments.map((a: Json) => byId(v.servers, a.server_id) ?? { id: a.server_id })

const volumeActions: Action<Json>[] = [
    asking('@volumes.attach', 'attachToServer', v => ({
        fields: [pick('server', 'server', async () => named(await listServers()))], submit: ({ server }) => attachVolume(server, v.id),
    }), v => has('compute') && (free(v) || (usable(v) && v.multiattach))),
    asking('@volumes.detach', 'detach', v => ({
        text: t('detachVolumeText'), danger: true, fields: [pick('server', 'server', named(serversOf(v)))], submit: ({ server }) => detachVolume(server, v.id),
    }), v => has('compute') && v.status === 'in-use'),
    asking('@volumes.extend', 'extend', v => ({
        fields: [sizeField(v.size + 1, v.size + 1)], submit: ({ size }) => volumeAction(v.id, 'os-extend', { new_size: size }),
    }), usable),
    asking('@volumes.snapshot', 'takeSnapshot', v => ({
        button: 'create', fields: [nameField(`${nameOf(v)}-snapshot`)],
        submit: ({ name }) => call('volume', 'POST', '/snapshots', { snapshot: { volume_id: v.id, name, force: true } }),
    }), usable),
    asking('@volumes.backUp', 'backUp', backupForm, usable),
    asking('@volumes.makeImage', 'makeImage', v => ({
        button: 'create', fields: [nameField(nameOf(v))],
        submit: ({ name }) => volumeAction(v.id, 'os-volume_upload_image', { image_name: name, disk_format: 'raw', container_format: 'bare' }),
    }), v => free(v) && has('image')),
    renaming('@volumes.rename', (v, name) => call('volume', 'PUT', `/volumes/${v.id}`, { volume: { name } })),
    {
        id: '@volumes.delete', word: 'delete', when: v => free(v) || v.status.startsWith('error'), sure: true, undo: 'bin.deleteText',
        removes: async v => (await get('volume', '/snapshots?volume_id=' + v.id)).snapshots.map((s: Json) => kindOf('snapshot', nameOf(s))),
        run: v => call('volume', 'DELETE', `/volumes/${v.id}?cascade=true`),
    },
]

async function withServers(volumes: Json[], signal: AbortSignal): Promise<Json[]> {
    const servers = has('compute') && volumes.some(v => v.attachments.length) ? (await get('compute', '/servers', signal)).servers : []
    return volumes.map(v => ({ ...v, servers }))
}

function Attachments({ of }: { of: Json }) {
    return of.attachments.map((a: Json) => <a key={a.id} href={link('servers', a.server_id)}>{nameIn(of.servers, a.server_id)} {a.device} </a>)
}

export function Volumes({ path: [id] }: { path: string[] }) {
    return id ? <Volume id={id} /> : <AllVolumes />
}

function AllVolumes() {
    const live = useLive('volumes', async signal => withServers(await listVolumes(signal), signal), inTransition)
    return <>
        <Head title={t('volumes')}><Create action="@volumes.create" word="createVolume" form={volumeForm} /></Head>
        <Table name="volumes" live={live} id={v => v.id} title={nameOf} href={v => link('volumes', v.id)} actions={changing(volumeActions)} empty="noVolumes" columns={[
            { word: 'name', value: nameOf, wide: true }, stateColumn,
            { word: 'size', value: v => v.size, show: v => gib(v.size), right: true, minor: true },
            { word: 'volumeType', value: v => v.volume_type, minor: true },
            { word: 'attachedTo', value: v => serversOf(v).map(nameOf).join(' '), show: v => <Attachments of={v} />, minor: true },
            { word: 'created', value: v => v.created_at, show: v => ago(v.created_at), minor: true },
        ]} />
    </>
}

function Volume({ id }: { id: string }) {
    const { data: v, error } = useLive<Json>('volume ' + id, async signal => {
        const { volume } = await get('volume', '/volumes/' + encodeURIComponent(id), signal)
        const { messages } = await get('volume', `/messages?resource_uuid=${volume.id}&sort=created_at:desc&limit=1`, signal)
        return { ...(await withServers([volume], signal))[0], message: messages[0] }
    }, v => inTransition([v]))
    if (!v) return <Awaited word="volume" back={link('volumes')} error={error} />
    return <>
        <Head title={nameOf(v)} back={link('volumes')}><State state={v.status} /><Tools of={v} actions={volumeActions} /></Head>
        <Trouble error={error} />
        <section class="card"><Facts facts={[
            ['id', <Copy text={v.id} />], ['size', gib(v.size)], ['volumeType', v.volume_type], ['description', v.description],
            ['bootable', v.bootable === 'true' ? t('yes') : t('no')], ['image', v.volume_image_metadata?.image_name],
            ['attachedTo', v.attachments.length ? <Attachments of={v} /> : ''], ['created', when(v.created_at)],
            ['lastFailure', v.message && `${when(v.message.created_at)}: ${v.message.user_message}`],
        ]} /></section>
    </>
}

const snapshotActions: Action<Json>[] = [
    asking('@snapshots.createVolume', 'createVolume', s => volumeForm({ source: 'snapshot', snapshot: s.id, size: s.size, name: nameOf(s) }), free),
    asking('@snapshots.revert', 'revertToSnapshot', s => ({
        removes: [t('changesSince', { name: nameOf(s.volume), time: when(s.created_at) })], text: t('sure'), danger: true,
        submit: () => volumeAction(s.volume_id, 'revert', { snapshot_id: s.id }),
    }), s => free(s) && s.latest && s.volume && free(s.volume)),
    { id: '@snapshots.delete', word: 'delete', sure: true, run: s => call('volume', 'DELETE', `/snapshots/${s.id}`) },
]

export function Snapshots() {
    const live = useLive('snapshots', async signal => {
        const [snapshots, volumes] = await Promise.all([listSnapshots(signal), listVolumes(signal)])
        const latest = new Map(snapshots.toSorted((a, b) => a.created_at.localeCompare(b.created_at)).map(s => [s.volume_id, s.id]))
        return snapshots.map((s): Json => ({ ...s, volume: byId(volumes, s.volume_id), latest: latest.get(s.volume_id) === s.id }))
    }, inTransition)
    const volumeOf = (s: Json) => nameOf(s.volume ?? { id: s.volume_id })
    return <>
        <Head title={t('snapshots')} />
        <Table name="snapshots" live={live} id={s => s.id} title={nameOf} actions={changing(snapshotActions)} empty="noSnapshots" columns={[
            { word: 'name', value: nameOf, wide: true }, stateColumn,
            { word: 'size', value: s => s.size, show: s => gib(s.size), right: true, minor: true },
            { word: 'volume', value: volumeOf, show: s => <a href={link('volumes', s.volume_id)}>{volumeOf(s)}</a>, minor: true },
            { word: 'created', value: s => s.created_at, show: s => ago(s.created_at), minor: true },
        ]} />
    </>
}
