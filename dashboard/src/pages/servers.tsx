// pages/servers.tsx - the list of servers, and everything that can be done to one.
import { useState } from 'preact/hooks'
import { call, get, type Json, list } from '../base/api'
import { ago } from '../base/format'
import { useLive } from '../base/live'
import { go, link } from '../base/route'
import { has, isAdmin, mayChange } from '../base/session'
import { t, type Word } from '../base/words'
import type { Question } from '../ui/dialog'
import type { Field, Option } from '../ui/form'
import { Head, Icon, State } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { gib, imageOptions, listVolumes, nameOf } from './volumes'

const OVERLAP_MS = 10000   // Clocks of the hosts that write the records differ a little.

// After the first time only what changed is asked for: a thousand servers cost nothing while they rest.
const asOf = new WeakMap<Json[], number>()
export async function listServers(signal?: AbortSignal, before?: Json[], everybody = false): Promise<Json[]> {
    const since = before && asOf.get(before), now = Date.now()
    const query = new URLSearchParams({ ...everybody && { all_tenants: '1' }, ...since && { 'changes-since': new Date(since - OVERLAP_MS).toISOString().slice(0, 19) + 'Z' } })
    const found = await list<Json>('compute', '/servers/detail?' + query, 'servers', signal)
    let all = found
    if (since && before) {
        const changes = new Map(found.map(s => [s.id, s]))
        const same = found.every(s => before.some(b => b.id === s.id && JSON.stringify(b) === JSON.stringify(s)))
        all = same ? before : [...before.filter(b => !changes.has(b.id)), ...found.filter(s => !/DELETED/.test(s.status))]
    }
    asOf.set(all, now)
    return all
}

export const task = (s: Json): string | null => s['OS-EXT-STS:task_state']
export const busy = (servers: Json[]): boolean => servers.some(s => s.status === 'BUILD' || task(s))
export const addresses = (s: Json, type?: string): string[] =>
    Object.values(s.addresses as Record<string, Json[]>).flat().filter(a => !type || a['OS-EXT-IPS:type'] === type).map(a => a.addr)

export const act = (s: Json, name: string, body: unknown = null) => call('compute', 'POST', `/servers/${s.id}/action`, { [name]: body })

export const flavorText = (f: Json): string => `${t('cpusOf', { count: f.vcpus })}, ${f.ram % 1024 ? `${f.ram} MiB` : gib(f.ram / 1024)}, ${gib(f.disk)}`
export const listFlavors = async (): Promise<Json[]> => (await list('compute', '/flavors/detail', 'flavors')).sort((a, b) => a.vcpus - b.vcpus || a.ram - b.ram)
const flavorOptions = async (): Promise<Option[]> => (await listFlavors()).map(f => ({ value: f.id, text: `${f.name}: ${flavorText(f)}` }))
const networkOptions = async (): Promise<Option[]> =>
    (await list('network', '/networks', 'networks')).filter(n => n.subnets.length && !n['router:external']).map(n => ({ value: n.id, text: nameOf(n) }))
const freeVolumes = async (): Promise<Option[]> =>
    (await listVolumes()).filter(v => v.status === 'available' || v.multiattach).map(v => ({ value: v.id, text: `${nameOf(v)}, ${gib(v.size)}` }))
const groupOptions = async (): Promise<Option[]> =>
    (await list('network', '/security-groups', 'security_groups')).map(g => ({ value: g.name, text: g.name }))

const is = (...states: string[]) => (s: Json) => !task(s) && states.includes(s.status)
const question = (word: Word, fields: Field[], submit: Question['submit'], danger = false) => (s: Json): Question =>
    ({ title: `${t(word)}: ${nameOf(s)}`, button: word, danger, fields, submit })
const simple = (word: Word, action: string, when: (s: Json) => boolean, body?: unknown, sure = false): Action<Json> =>
    ({ word, when, sure, run: s => act(s, action, body) })
const byForm = (word: Word, when: (s: Json) => boolean, fields: Field[], run: (s: Json, values: Json) => Promise<unknown>): Action<Json> =>
    ({ word, when, form: s => question(word, fields, values => run(s, values))(s) })

const alive = is('ACTIVE', 'PAUSED', 'SHUTOFF', 'SUSPENDED')
const run = is('ACTIVE', 'SHUTOFF')
const administrator = (when: (s: Json) => boolean) => (s: Json) => isAdmin() && when(s)
const pick = (name: string, word: Word, options: Field['options']): Field => ({ name, word, kind: 'select', options, required: true })

export const serverActions: Action<Json>[] = [
    simple('start', 'os-start', is('SHUTOFF')),
    simple('stop', 'os-stop', is('ACTIVE', 'ERROR')),
    simple('restart', 'reboot', is('ACTIVE'), { type: 'SOFT' }),
    simple('restartHard', 'reboot', is('ACTIVE', 'SHUTOFF', 'ERROR', 'PAUSED', 'SUSPENDED'), { type: 'HARD' }),
    { word: 'openScreen', when: is('ACTIVE', 'PAUSED', 'RESCUE'), go: s => go('servers', s.id, 'screen') },
    simple('pause', 'pause', is('ACTIVE')),
    simple('unpause', 'unpause', is('PAUSED')),
    simple('suspend', 'suspend', is('ACTIVE')),
    simple('resume', 'resume', is('SUSPENDED')),
    byForm('resize', run, [pick('flavor', 'flavor', flavorOptions)], (s, { flavor }) => act(s, 'resize', { flavorRef: flavor })),
    simple('confirmResize', 'confirmResize', is('VERIFY_RESIZE')),
    simple('revertResize', 'revertResize', is('VERIFY_RESIZE')),
    byForm('attachVolume', s => has('volume') && alive(s), [pick('volume', 'volume', freeVolumes)],
        (s, { volume }) => call('compute', 'POST', `/servers/${s.id}/os-volume_attachments`, { volumeAttachment: { volumeId: volume } })),
    byForm('attachNetwork', s => has('network') && alive(s), [pick('network', 'network', networkOptions)],
        (s, { network }) => call('compute', 'POST', `/servers/${s.id}/os-interface`, { interfaceAttachment: { net_id: network } })),
    byForm('addGroup', s => has('network') && alive(s), [pick('group', 'securityGroup', groupOptions)], (s, { group }) => act(s, 'addSecurityGroup', { name: group })),
    byForm('removeGroup', s => has('network') && alive(s) && s.security_groups?.length, [pick('group', 'securityGroup', groupOptions)],
        (s, { group }) => act(s, 'removeSecurityGroup', { name: group })),
    { word: 'makeImage', when: alive, form: s => question('makeImage', [{ name: 'name', word: 'name', initial: `${nameOf(s)}-image`, required: true }],
        ({ name }) => act(s, 'createImage', { name }))(s) },
    byForm('rebuild', is('ACTIVE', 'SHUTOFF', 'ERROR'), [pick('image', 'image', imageOptions)], (s, { image }) => act(s, 'rebuild', { imageRef: image })),
    simple('rescue', 'rescue', is('ACTIVE', 'SHUTOFF', 'ERROR')),
    simple('unrescue', 'unrescue', is('RESCUE')),
    simple('shelve', 'shelve', alive),
    simple('unshelve', 'unshelve', is('SHELVED', 'SHELVED_OFFLOADED')),
    simple('lock', 'lock', s => !s.locked),
    simple('unlock', 'unlock', s => s.locked),
    { word: 'rename', form: s => question('rename', [{ name: 'name', word: 'name', initial: s.name, required: true }],
        ({ name }) => call('compute', 'PUT', '/servers/' + s.id, { server: { name } }))(s) },
    simple('liveMigrate', 'os-migrateLive', administrator(is('ACTIVE', 'PAUSED')), { host: null, block_migration: 'auto' }),
    simple('migrate', 'migrate', administrator(run), null, true),
    byForm('resetState', administrator(s => !!task(s) || s.status === 'ERROR'),
        [pick('state', 'state', [{ value: 'active', text: 'active' }, { value: 'error', text: 'error' }])], (s, { state }) => act(s, 'os-resetState', { state })),
    { word: 'delete', sure: true, run: s => call('compute', 'DELETE', '/servers/' + s.id) },
]

export function Servers() {
    const [everybody, setEverybody] = useState(false)
    const live = useLive<Json[]>(everybody ? 'all servers' : 'servers', (signal, before) => listServers(signal, before, everybody), busy)
    const projects = useLive<Json[]>('all projects', async signal => everybody ? (await get('identity', '/projects', signal)).projects : [])
    const project = (s: Json): string => projects.data?.find(p => p.id === s.tenant_id)?.name ?? s.tenant_id
    return <>
        <Head title={t('servers')}>
            {isAdmin() && <label class="button quiet"><input type="checkbox" checked={everybody} onChange={event => setEverybody(event.currentTarget.checked)} />{t('allProjects')}</label>}
            {mayChange() && <a class="button main" data-create href={link('launch')}><Icon name="launch" />{t('launch')}</a>}
        </Head>
        <Table name="servers" live={live} id={s => s.id} title={nameOf} href={s => link('servers', s.id)}
            actions={mayChange() ? serverActions : []} empty="noServers" columns={[
                { word: 'name', value: nameOf, wide: true },
                { word: 'state', value: s => s.status + ' ' + (task(s) ?? ''), show: s => <State state={s.status} task={task(s)} /> },
                { word: 'addresses', value: s => addresses(s).join(', ') },
                { word: 'cpus', value: s => s.flavor.vcpus, right: true },
                { word: 'memory', value: s => s.flavor.ram, show: s => s.flavor.ram % 1024 ? `${s.flavor.ram} MiB` : gib(s.flavor.ram / 1024), right: true },
                ...everybody ? [{ word: 'project' as Word, value: project }] : [],
                ...isAdmin() ? [{ word: 'host' as Word, value: (s: Json) => s['OS-EXT-SRV-ATTR:host'] }] : [],
                { word: 'created', value: s => s.created, show: s => ago(s.created) },
            ]} />
    </>
}

export const getServer = async (id: string, signal?: AbortSignal): Promise<Json> => (await get('compute', '/servers/' + encodeURIComponent(id), signal)).server
