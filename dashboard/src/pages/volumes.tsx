// pages/volumes.tsx - virtual disks and their snapshots.
import { call, get, type Json, list } from '../base/api'
import { ago, number, short } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { has, mayChange } from '../base/session'
import { t } from '../base/words'
import { ask, type Question } from '../ui/dialog'
import type { Field, Option, Values } from '../ui/form'
import { Copy, Facts, Head, Icon, State } from '../ui/parts'
import { type Action, Menu, Table, begin } from '../ui/table'
import { Trouble } from '../ui/notices'

const busy = (items: Json[]) => items.some(v => /ing$/.test(v.status) && v.status !== 'maintenance')
export const nameOf = (thing: Json): string => thing.name || short(thing.id)
export const gib = (size: number): string => `${number(size)} GiB`

export const listVolumes = (signal?: AbortSignal): Promise<Json[]> => list('volume', '/volumes/detail', 'volumes', signal)
const options = (things: Json[], more = (_: Json) => ''): Option[] => things.map(x => ({ value: x.id, text: nameOf(x) + more(x) }))
export const imageOptions = async (): Promise<Option[]> =>
    options((await list('image', '/images', 'images')).filter(i => i.status === 'active'))
const typeOptions = async (): Promise<Option[]> => (await get('volume', '/types')).volume_types.map((x: Json) => ({ value: x.name, text: x.name }))
const snapshotOptions = async (): Promise<Option[]> =>
    options((await list('volume', '/snapshots/detail', 'snapshots')).filter(s => s.status === 'available'), s => `, ${gib(s.size)}`)
const volumeOptions = async (): Promise<Option[]> => options(await listVolumes(), v => `, ${gib(v.size)}`)

export const volumeFields: Field[] = [
    { name: 'name', word: 'name' },
    { name: 'size', word: 'sizeGib', kind: 'number', min: 1, initial: 10, required: true },
]

function create(from: Partial<Values> = {}): Question {
    const sources: Option[] = [{ value: 'blank', text: t('emptyDisk') }, { value: 'snapshot', text: t('snapshot') }, { value: 'volume', text: t('volume') }]
    if (has('image')) sources.splice(1, 0, { value: 'image', text: t('image') })
    const only = (source: string) => (values: Values) => values.source === source
    return {
        title: t('createVolume'), button: 'create',
        fields: [
            ...volumeFields.map(f => ({ ...f, initial: from[f.name] ?? f.initial })),
            { name: 'source', word: 'madeFrom', kind: 'select', options: sources, initial: from.source ?? 'blank', required: true },
            { name: 'image', word: 'image', kind: 'select', options: imageOptions, initial: from.image, required: true, when: only('image') },
            { name: 'snapshot', word: 'snapshot', kind: 'select', options: snapshotOptions, initial: from.snapshot, required: true, when: only('snapshot') },
            { name: 'volume', word: 'volume', kind: 'select', options: volumeOptions, required: true, when: only('volume') },
            { name: 'type', word: 'volumeType', kind: 'select', options: typeOptions },
        ],
        submit: v => createVolume(v),
    }
}

export async function createVolume(v: Values): Promise<Json> {
    const source = v.source === 'image' ? { imageRef: v.image } : v.source === 'snapshot' ? { snapshot_id: v.snapshot } : v.source === 'volume' ? { source_volid: v.volume } : {}
    return (await call('volume', 'POST', '/volumes', { volume: { name: v.name, size: v.size, ...v.type && { volume_type: v.type }, ...source } })).volume
}

const act = (volume: Json, name: string, body: unknown) => call('volume', 'POST', `/volumes/${volume.id}/action`, { [name]: body })
const free = (v: Json) => v.status === 'available', usable = (v: Json) => free(v) || v.status === 'in-use'

export const volumeActions: Action<Json>[] = [
    { word: 'extend', when: usable, form: v => ({
        title: `${t('extend')}: ${nameOf(v)}`, button: 'extend',
        fields: [{ name: 'size', word: 'sizeGib', kind: 'number', min: v.size + 1, initial: v.size + 1, required: true }],
        submit: ({ size }) => act(v, 'os-extend', { new_size: size }),
    }) },
    { word: 'takeSnapshot', when: usable, form: v => ({
        title: `${t('takeSnapshot')}: ${nameOf(v)}`, button: 'create',
        fields: [{ name: 'name', word: 'name', initial: `${nameOf(v)}-snapshot` }],
        submit: ({ name }) => call('volume', 'POST', '/snapshots', { snapshot: { volume_id: v.id, name, force: true } }),
    }) },
    { word: 'makeImage', when: v => free(v) && has('image'), form: v => ({
        title: `${t('makeImage')}: ${nameOf(v)}`, button: 'create',
        fields: [{ name: 'name', word: 'name', initial: nameOf(v), required: true }],
        submit: ({ name }) => act(v, 'os-volume_upload_image', { image_name: name, disk_format: 'raw', container_format: 'bare' }),
    }) },
    { word: 'rename', form: v => ({
        title: `${t('rename')}: ${nameOf(v)}`, button: 'rename', fields: [{ name: 'name', word: 'name', initial: v.name, required: true }],
        submit: ({ name }) => call('volume', 'PUT', `/volumes/${v.id}`, { volume: { name } }),
    }) },
    { word: 'delete', when: v => free(v) || v.status.startsWith('error'), sure: true, run: v => call('volume', 'DELETE', `/volumes/${v.id}`) },
]

export function Volumes({ path: [id] }: { path: string[] }) {
    return id ? <Volume id={id} /> : <AllVolumes />
}

function AllVolumes() {
    return <>
        <Head title={t('volumes')}>{mayChange() && <button class="main" data-create onClick={() => ask(create())}><Icon name="launch" />{t('createVolume')}</button>}</Head>
        <Table name="volumes" live={useLive('volumes', listVolumes, busy)} id={v => v.id} title={nameOf} href={v => link('volumes', v.id)}
            actions={mayChange() ? volumeActions : []} empty="noVolumes" columns={[
                { word: 'name', value: nameOf, wide: true },
                { word: 'state', value: v => v.status, show: v => <State state={v.status} /> },
                { word: 'size', value: v => v.size, show: v => gib(v.size), right: true },
                { word: 'volumeType', value: v => v.volume_type },
                { word: 'attachedTo', value: v => v.attachments.map((a: Json) => a.server_id).join(' '), show: v => v.attachments.map((a: Json) =>
                    <a key={a.server_id} href={link('servers', a.server_id)}>{short(a.server_id)} {a.device}</a>) },
                { word: 'created', value: v => v.created_at, show: v => ago(v.created_at) },
            ]} />
    </>
}

function Volume({ id }: { id: string }) {
    const { data: v, error } = useLive<Json>('volume ' + id, async signal => (await get('volume', '/volumes/' + encodeURIComponent(id), signal)).volume, v => busy([v]))
    if (!v) return <><Head title={t('volume')} back={link('volumes')} /><Trouble error={error} /></>
    return <>
        <Head title={nameOf(v)} back={link('volumes')}>
            <State state={v.status} />
            {mayChange() && <Menu name={nameOf(v)} items={volumeActions.filter(a => !a.when || a.when(v)).map(a => ({ word: a.word, run: () => begin(a, [v], nameOf) }))} />}
        </Head>
        <Trouble error={error} />
        <section class="card"><Facts facts={[
            ['id', <Copy text={v.id} />], ['size', gib(v.size)], ['volumeType', v.volume_type], ['description', v.description],
            ['bootable', v.bootable === 'true' ? t('yes') : t('no')], ['image', v.volume_image_metadata?.image_name],
            ['attachedTo', v.attachments.map((a: Json) => <a key={a.id} href={link('servers', a.server_id)}>{short(a.server_id)} {a.device} </a>)],
            ['created', ago(v.created_at)],
        ]} /></section>
    </>
}

const snapshotActions: Action<Json>[] = [
    { word: 'createVolume', when: s => s.status === 'available', form: s => create({ source: 'snapshot', snapshot: s.id, size: s.size, name: nameOf(s) }) },
    { word: 'delete', sure: true, run: s => call('volume', 'DELETE', `/snapshots/${s.id}`) },
]

export function Snapshots() {
    const live = useLive('snapshots', signal => list('volume', '/snapshots/detail', 'snapshots', signal), busy)
    return <>
        <Head title={t('snapshots')} />
        <Table name="snapshots" live={live} id={s => s.id} title={nameOf} actions={mayChange() ? snapshotActions : []} empty="noSnapshots" columns={[
            { word: 'name', value: nameOf, wide: true },
            { word: 'state', value: s => s.status, show: s => <State state={s.status} /> },
            { word: 'size', value: s => s.size, show: s => gib(s.size), right: true },
            { word: 'volume', value: s => s.volume_id, show: s => <a href={link('volumes', s.volume_id)}>{short(s.volume_id)}</a> },
            { word: 'created', value: s => s.created_at, show: s => ago(s.created_at) },
        ]} />
    </>
}
