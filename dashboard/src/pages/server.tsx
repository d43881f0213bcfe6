// pages/server.tsx - one server: what it is, its log, screen and serial line, its disks, networks and backups, what was done to it.
import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { call, get, type Json, list, type Service } from '../base/api'
import { ago, short, when } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { has, mayChange } from '../base/session'
import { t, type Word } from '../base/words'
import { Trouble } from '../ui/notices'
import { Copy, Facts, Head, State, Tabs } from '../ui/parts'
import { detachVolume, gib, inTransition, listVolumes } from './cinder'
import { Screen, Serial } from './console'
import { addressesOf } from './neutron'
import { act, addresses, busy, getServer, task } from './nova'
import { ServerPoints } from './recovery'
import { asking, Awaited, byId, Create, nameColumn, nameOf, Section, stateColumn, Tools } from './resource'
import { ServerCharts } from './server-charts'
import { alive, bootDiskOf, flavorText, imageForm, rebuild, rebuildable, restarts, serverActions, tagsOf } from './servers'
import { SshCommand } from './ssh-command'

const LOG_LINES = 1000, FOLLOW_PX = 40

interface Tab { path: string, word: Word, show: (props: { server: Json }) => ComponentChildren, shown?: () => boolean }
// The service gives the log and the consoles only to members.
const tabs: Tab[] = [
    { path: '', word: 'overview', show: Summary }, { path: 'log', word: 'log', show: Log, shown: mayChange },
    { path: 'screen', word: 'screen', show: Screen, shown: mayChange }, { path: 'serial', word: 'serialLine', show: Serial, shown: mayChange },
    { path: 'disks', word: 'volumes', show: Disks }, { path: 'networks', word: 'networks', show: Interfaces },
    { path: 'backups', word: 'backups', show: Backups }, { path: 'history', word: 'history', show: History },
]

export function Server({ id, tab = '' }: { id: string, tab?: string }) {
    const { data: s, error } = useLive<Json>('server ' + id, signal => getServer(id, signal), s => busy([s]))
    const shown = tabs.filter(x => !x.shown || x.shown()), { path, show: Part } = shown.find(x => x.path === tab) ?? shown[0]
    if (!s) return <Awaited word="server" back={link('servers')} error={error} />
    return <>
        <Head title={nameOf(s)} back={link('servers')}><State state={s.status} task={task(s)} /><Tools of={s} actions={serverActions} /></Head>
        <Tabs tabs={shown.map(x => [x.path, x.word])} at={path} base={link('servers', id)} />
        <Trouble error={error} />
        <Part server={s} />
    </>
}

// A thing of which the server has only the id. One that is gone, or another project's, keeps it.
function Named({ service, path, id }: { service: Service, path: string, id: string }) {
    const [name, setName] = useState(short(id))
    useEffect(() => {
        const asked = new AbortController()
        get(service, `/${path}/${id}`, asked.signal).then(answer => setName(nameOf(answer.network ?? answer)), () => {})
        return () => asked.abort()
    }, [id])
    return <>{name}</>
}

function Summary({ server: s }: { server: Json }) {
    return <>
        {s.fault && <Trouble error={new Error(s.fault.message)} />}
        <section class="card"><Facts facts={[
            ['id', <Copy text={s.id} />], ['addresses', addresses(s).map(a => <><Copy text={a} /> </>)], ['flavor', `${s.flavor.original_name}: ${flavorText(s.flavor)}`],
            ['image', s.image?.id && <Named service="image" path="images" id={s.image.id} />], ['keyPair', s.key_name],
            ['securityGroups', [...new Set(s.security_groups?.map((g: Json) => g.name))].join(', ')],
            ['zone', s['OS-EXT-AZ:availability_zone']], ['host', s['OS-EXT-SRV-ATTR:host']], ['locked', s.locked ? t('yes') : ''],
            ['autoRestart', restarts(s) ? '' : t('autoRestartExcluded')], ['created', when(s.created)], ['server.tags', tagsOf(s)],
            ['server.notes', s.description && <span class="server-notes">{s.description}</span>],
        ]} /></section>
        <section class="card server-ssh"><h2>SSH</h2><SshCommand server={s} /></section>
        {s.status !== 'BUILD' && <ServerCharts server={s} />}
    </>
}

function Log({ server: s }: { server: Json }) {
    const box = useRef<HTMLPreElement>(null), following = useRef(true)
    const live = useLive<string>('log ' + s.id, async () => (await act(s, 'os-getConsoleOutput', { length: LOG_LINES })).output, () => s.status === 'ACTIVE')
    useEffect(() => { if (following.current) box.current?.scrollTo(0, box.current.scrollHeight) }, [live.data])
    const scrolled = ({ scrollHeight, scrollTop, clientHeight }: HTMLElement) => { following.current = scrollHeight - scrollTop - clientHeight < FOLLOW_PX }
    return <>
        <Trouble error={live.error} />
        <pre class="log" ref={box} tabIndex={0} role="group" aria-label={t('log')} onScroll={event => scrolled(event.currentTarget)}>{live.data === '' ? t('emptyLog') : live.data}</pre>
    </>
}

function Disks({ server: s }: { server: Json }) {
    const live = useLive<Json[]>('disks ' + s.id, async signal => {
        const { volumeAttachments } = await get('compute', `/servers/${s.id}/os-volume_attachments`, signal)
        const volumes = has('volume') ? await listVolumes(signal) : []
        return volumeAttachments.map((a: Json) => ({ ...byId(volumes, a.volumeId), id: a.volumeId, device: a.device }))
    }, inTransition)
    return <>
        <Trouble error={live.error} />
        <Section word="volumes" rows={live.data}
            columns={[nameColumn('volumes'), { ...stateColumn, minor: true }, { word: 'size', value: v => v.size && gib(v.size) }, { word: 'device', value: v => v.device }]}
            actions={[{ id: '@server.detachVolume', word: 'detach', sure: true, keeps: 'detachVolumeText', run: v => detachVolume(s.id, v.id) }]} />
    </>
}

function Interfaces({ server: s }: { server: Json }) {
    const path = `/servers/${s.id}/os-interface`, title = (i: Json) => addressesOf(i).join(', ') || i.mac_addr
    const live = useLive<Json[]>('interfaces ' + s.id, async signal =>
        (await get('compute', path, signal)).interfaceAttachments.map((i: Json) => ({ ...i, id: i.port_id, status: i.port_state })))
    return <>
        <Trouble error={live.error} />
        <Section word="networks" rows={live.data} title={title} columns={[
            { word: 'addresses', value: title },
            { word: 'network', value: i => i.net_id, show: i => <a href={link('networks', i.net_id)}><Named service="network" path="networks" id={i.net_id} /></a> },
            { word: 'mac', value: i => i.mac_addr, minor: true }, { ...stateColumn, minor: true },
        ]} actions={[{ id: '@server.detachNetwork', word: 'detach', sure: true, run: i => call('compute', 'DELETE', `${path}/${i.id}`) }]} />
    </>
}

function Backups({ server: s }: { server: Json }) {
    return <><ServerPoints id={s.id} canSave={alive(s)} />{has('image') && <BootImages server={s} />}</>
}

function BootImages({ server: s }: { server: Json }) {
    const live = useLive<Json[]>('backups ' + s.id, signal => list('image', '/images?instance_uuid=' + s.id, 'images', signal), images => images.some(i => i.status !== 'active'))
    return <>
        <Trouble error={live.error} />
        <Section word="bootImages" about={t('serverImageText')} rows={live.data} columns={[nameColumn(), stateColumn, { word: 'created', value: i => when(i.created_at), minor: true }]} actions={[
            asking<Json>('@server.restore', 'restoreIt', i => ({ removes: bootDiskOf(s), text: t('sure'), danger: true, submit: () => rebuild(s, i.id) }), i => i.status === 'active' && rebuildable(s)),
            { id: '@server.deleteBackup', word: 'delete', sure: true, run: i => call('image', 'DELETE', '/images/' + i.id) },
        ]}>{alive(s) && <Create minor action="@server.backUp" word="makeImage" form={() => imageForm(s)} />}</Section>
    </>
}

function History({ server: s }: { server: Json }) {
    const live = useLive<Json[]>('history ' + s.id, async signal =>
        (await get('compute', `/servers/${s.id}/os-instance-actions`, signal)).instanceActions.map((a: Json) => ({ ...a, id: a.request_id + a.start_time })))
    return <><Trouble error={live.error} /><Section word="history" rows={live.data} title={a => a.action} columns={[
        { word: 'action', value: a => a.action }, { word: 'requestId', value: a => a.request_id, show: a => <code>{a.request_id}</code>, minor: true },
        { word: 'result', value: a => a.message }, { word: 'time', value: a => ago(a.start_time) },
    ]} /></>
}
