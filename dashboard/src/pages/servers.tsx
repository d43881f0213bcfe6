// pages/servers.tsx - the list of servers, and everything that can be done to one.
import { useState } from 'preact/hooks'
import { call, get, type Json, list } from '../base/api'
import { ago, bytes } from '../base/format'
import { useLive } from '../base/live'
import type { ActionId } from '../base/page'
import { go, link } from '../base/route'
import { has, isAdmin, mayChange, session } from '../base/session'
import { t, type Word } from '../base/words'
import type { Option } from '../ui/form'
import { Head, Icon, State } from '../ui/parts'
import { type Action, begin, type Column, Table } from '../ui/table'
import { attachVolume, gib, imageOptions, listVolumes, volumeOptions } from './cinder'
import { machineImportForm } from './machine-import'
import { addressesOf, networks, policyTargets, ports, securityGroups } from './neutron'
import { act, addresses, busy, listServers, task } from './nova'
import { asking, changing, Create, type Form, kindOf, literal, named, nameField, nameIn, nameOf, pick, renaming } from './resource'
import { cloneForm } from './server-clone'
import './servers.css'

export const memoryOf = (flavor: Json): string => bytes(flavor.ram * 1024 * 1024)
export const flavorText = (f: Json): string => `${t('cpusOf', { count: f.vcpus })}, ${memoryOf(f)}, ${gib(f.disk)}`
export const listFlavors = async (): Promise<Json[]> => (await list('compute', '/flavors/detail', 'flavors')).sort((a, b) => a.vcpus - b.vcpus || a.ram - b.ram)
const flavorOptions = async (s: Json): Promise<Option[]> =>
    (await listFlavors()).filter(f => f.name !== s.flavor.original_name).map(f => ({ value: f.id, text: `${f.name}: ${flavorText(f)}` }))
const networkOptions = async (): Promise<Option[]> => named((await networks.usable()).filter(n => n.subnets.length && (n.shared || !n['router:external'])))
const groupsOf = async (s: Json): Promise<Json[]> => (await get('compute', `/servers/${s.id}/os-security-groups`)).security_groups

export const is = (...states: string[]) => (s: Json): boolean => !task(s) && states.includes(s.status)
export const alive = is('ACTIVE', 'PAUSED', 'SHUTOFF', 'SUSPENDED'), rebuildable = is('ACTIVE', 'SHUTOFF', 'ERROR')
export const tagsOf = (s: Json): string => (s.tags ?? []).join(', ')
const parseTags = (text: string): string[] => [...new Set(text.split(',').map(tag => tag.trim()).filter(Boolean))]
const movable = is('ACTIVE', 'SHUTOFF')
const restartKey = (s: Json): string => Object.keys(s.metadata ?? {}).find(key => key.toLowerCase() === 'ha_enabled') ?? 'HA_Enabled'
export const restarts = (s: Json): boolean => !/^(false|no|off|0)$/i.test(s.metadata?.[restartKey(s)] ?? '')
const setRestart = (value: string) => (s: Json) => call('compute', 'POST', `/servers/${s.id}/metadata`, { metadata: { [restartKey(s)]: value } })
const administrator = (when: (s: Json) => boolean) => (s: Json) => isAdmin() && when(s)
const simple = (id: ActionId, word: Word, action: string, when: (s: Json) => boolean, body?: unknown): Action<Json> => ({ id, word, when, run: s => act(s, action, body) })
const interrupting = (keeps: Word, action: Action<Json>): Action<Json> => ({ ...action, sure: true, keeps })

// A boot volume is written anew only from microversion 2.93.
export const rebuild = (s: Json, image: string): Promise<Json> =>
    call('compute', 'POST', `/servers/${s.id}/action`, { rebuild: { imageRef: image } }, s.image ? {} : { headers: { 'OpenStack-API-Version': 'compute 2.93' } })
export const bootDiskOf = (s: Json): string[] => [t('bootDiskContents', { name: nameOf(s) })]
export const imageForm = (s: Json): Form => ({
    button: 'create', text: t('serverImageText'), fields: [nameField(`${nameOf(s)}-${new Date().toISOString().slice(0, 10)}`)], submit: ({ name }) => act(s, 'createImage', { name }),
})

// The description of a port or policy target that the launch page made. The service deletes it with its server (compute/network/launch_port.c).
export const MADE_WITH_SERVER = 'Created by the dashboard for a server'

async function portsMadeFor(s: Json): Promise<string[]> {
    if (!has('network')) return []
    const [its, targets] = await Promise.all([ports.where({ device_id: s.id }), policyTargets.where({ description: MADE_WITH_SERVER })])
    return its.filter(port => port.description === MADE_WITH_SERVER || targets.some(x => x.port_id === port.id)).map(port => addressesOf(port).join(', '))
}

const removeServer = (s: Json) => call('compute', 'DELETE', '/servers/' + s.id)

async function lostWith(s: Json): Promise<string[]> {
    const doomed: Json[] = s['os-extended-volumes:volumes_attached'].filter((v: Json) => v.delete_on_termination)
    const volumes = doomed.length ? await listVolumes() : []
    const made = (await portsMadeFor(s)).map(address => kindOf('port', address))
    return [...s.image ? bootDiskOf(s) : [], ...doomed.map(v => kindOf('volume', nameIn(volumes, v.id))), ...made]
}

export const serverActions: Action<Json>[] = [
    { ...simple('@servers.start', 'start', 'os-start', is('SHUTOFF')), button: 'play' },
    { ...interrupting('stopText', simple('@servers.stop', 'stop', 'os-stop', is('ACTIVE', 'ERROR'))), button: 'power' },
    { ...interrupting('restartText', simple('@servers.restart', 'restart', 'reboot', is('ACTIVE'), { type: 'SOFT' })), button: 'restart' },
    interrupting('restartHardText', simple('@servers.restartHard', 'restartHard', 'reboot', is('ACTIVE', 'SHUTOFF', 'ERROR', 'PAUSED', 'SUSPENDED'), { type: 'HARD' })),
    { id: '@servers.screen', word: 'openScreen', when: is('ACTIVE', 'PAUSED', 'RESCUE'), go: s => go('servers', s.id, 'screen') },
    simple('@servers.pause', 'pause', 'pause', is('ACTIVE')),
    { ...simple('@servers.unpause', 'unpause', 'unpause', is('PAUSED')), button: 'play' },
    simple('@servers.suspend', 'suspend', 'suspend', is('ACTIVE')),
    { ...simple('@servers.resume', 'resume', 'resume', is('SUSPENDED')), button: 'play' },
    asking('@servers.resize', 'resize', s => ({
        text: t('restartText'), fields: [pick('flavor', 'flavor', () => flavorOptions(s))], submit: v => act(s, 'resize', { flavorRef: v.flavor }),
    }), movable),
    { ...simple('@servers.confirmResize', 'confirmResize', 'confirmResize', is('VERIFY_RESIZE')), button: 'check' },
    { ...simple('@servers.revertResize', 'revertResize', 'revertResize', is('VERIFY_RESIZE')), button: 'history' },
    asking('@servers.attachVolume', 'attachVolume', s => ({
        fields: [pick('volume', 'volume', () => volumeOptions(v => v.status === 'available' || v.multiattach))], submit: v => attachVolume(s.id, v.volume),
    }), s => has('volume') && alive(s)),
    asking('@servers.attachNetwork', 'attachNetwork', s => ({
        fields: [pick('network', 'network', networkOptions)],
        submit: v => call('compute', 'POST', `/servers/${s.id}/os-interface`, { interfaceAttachment: { net_id: v.network } }),
    }), s => has('network') && alive(s)),
    asking('@servers.addGroup', 'addGroup', s => ({
        fields: [pick('group', 'securityGroup', async () => named(await securityGroups.where({ project_id: s.tenant_id })))],
        submit: v => act(s, 'addSecurityGroup', { name: v.group }),
    }), s => has('network') && alive(s)),
    asking('@servers.removeGroup', 'removeGroup', s => ({
        fields: [pick('group', 'securityGroup', async () => named(await groupsOf(s)))], submit: v => act(s, 'removeSecurityGroup', { name: v.group }),
    }), s => has('network') && alive(s) && s.security_groups?.length),
    asking('@servers.clone', 'clone.action', cloneForm, s => has('volume') && alive(s) && s.tenant_id === session.value?.project?.id),
    asking('@servers.makeImage', 'makeImage', imageForm, alive),
    asking('@servers.rebuild', 'rebuild', s => ({
        removes: bootDiskOf(s), danger: true, fields: [pick('image', 'image', imageOptions, s.image?.id)], submit: v => rebuild(s, v.image),
    }), rebuildable),
    asking('@servers.rescue', 'rescue', s => ({
        text: t('rescueText'), fields: [{ name: 'image', word: 'image', kind: 'select', options: imageOptions, hint: 'rescueImageHint' }],
        submit: v => act(s, 'rescue', v.image ? { rescue_image_ref: v.image } : null),
    }), s => rebuildable(s) && !!s.image),
    { ...simple('@servers.unrescue', 'unrescue', 'unrescue', is('RESCUE')), button: 'restart' },
    interrupting('shelveText', simple('@servers.shelve', 'shelve', 'shelve', alive)),
    { ...simple('@servers.unshelve', 'unshelve', 'unshelve', is('SHELVED', 'SHELVED_OFFLOADED')), button: 'play' },
    simple('@servers.lock', 'lock', 'lock', s => !s.locked),
    simple('@servers.unlock', 'unlock', 'unlock', s => s.locked),
    { id: '@servers.optOut', word: 'autoRestartOptOut', when: s => alive(s) && restarts(s), run: setRestart('False') },
    { id: '@servers.optIn', word: 'autoRestartOptIn', when: s => alive(s) && !restarts(s), run: setRestart('True') },
    renaming('@servers.rename', (s, name) => call('compute', 'PUT', '/servers/' + s.id, { server: { name } })),
    asking('@servers.tags', 'server.editTags', s => ({
        button: 'save', fields: [{ name: 'tags', word: 'server.tags', hint: 'server.tagsHint', initial: tagsOf(s) }],
        submit: v => call('compute', 'PUT', `/servers/${s.id}/tags`, { tags: parseTags(v.tags) }),
    }), alive),
    asking('@servers.notes', 'server.editNotes', s => ({
        button: 'save', fields: [{ name: 'notes', word: 'server.notes', kind: 'area', hint: 'server.notesHint', initial: s.description }],
        submit: v => call('compute', 'PUT', '/servers/' + s.id, { server: { description: v.notes || null } }),
    })),
    simple('@servers.liveMigrate', 'liveMigrate', 'os-migrateLive', administrator(is('ACTIVE', 'PAUSED')), { host: null, block_migration: 'auto' }),
    interrupting('restartText', simple('@servers.migrate', 'migrate', 'migrate', administrator(movable))),
    asking('@servers.resetState', 'resetState', s => ({
        fields: [pick('state', 'state', literal('active', 'error'))], submit: ({ state }) => act(s, 'os-resetState', { state }),
    }), administrator(s => !!task(s) || s.status === 'ERROR')),
    { id: '@servers.delete', word: 'delete', sure: true, undo: 'bin.deleteText', removes: lostWith, run: removeServer },
]

function Power({ server }: { server: Json }) {
    return <span class="power">{serverActions.filter(a => a.button && a.when!(server)).map(a =>
        <button key={a.id} class="quiet" data-action={a.id} title={t(a.word)} aria-label={kindOf(a.word, nameOf(server))} onClick={() => begin(a, [server], nameOf)}>
            <Icon name={a.button!} /></button>)}</span>
}

export function Servers() {
    const [everybody, setEverybody] = useState(false)
    const live = useLive<Json[]>(everybody ? 'all servers' : 'servers', (signal, before) => listServers(signal, before, everybody), busy)
    const projects = useLive<Json[]>(`projects of servers ${everybody}`, async signal => everybody ? (await get('identity', '/projects', signal)).projects : [])
    const columns: (Column<Json> | false)[] = [
        { word: 'name', value: nameOf, wide: true },
        { word: 'state', value: s => s.status + ' ' + (task(s) ?? ''), show: s => <State state={s.status} task={task(s)} /> },
        mayChange() && { word: 'powerButtons', value: s => s['OS-EXT-STS:power_state'], show: s => <Power server={s} /> },
        !!live.data?.some(tagsOf) && { word: 'server.tags', value: tagsOf, minor: true },
        { word: 'addresses', value: s => addresses(s).join(', '), minor: true },
        { word: 'cpus', value: s => s.flavor.vcpus, right: true, minor: true },
        { word: 'memory', value: s => s.flavor.ram, show: s => memoryOf(s.flavor), right: true, minor: true },
        everybody && { word: 'project', value: s => nameIn(projects.data ?? [], s.tenant_id), minor: true },
        isAdmin() && { word: 'host', value: s => s['OS-EXT-SRV-ATTR:host'], minor: true },
        { word: 'created', value: s => s.created, show: s => ago(s.created), minor: true },
    ]
    return <>
        <Head title={t('servers')}>
            {isAdmin() && <label class="button quiet">
                <input type="checkbox" data-action="@servers.allProjects" checked={everybody} onChange={event => setEverybody(event.currentTarget.checked)} />{t('allProjects')}</label>}
            <Create minor action="@servers.import" word="importMachine" form={machineImportForm} />
            {mayChange() && <a class="button main" data-create href={link('launch')}><Icon name="launch" />{t('launch')}</a>}
        </Head>
        <Table name="servers" live={live} id={s => s.id} title={nameOf} href={s => link('servers', s.id)} actions={changing(serverActions)} empty="noServers"
            columns={columns.filter(column => !!column)} />
    </>
}
