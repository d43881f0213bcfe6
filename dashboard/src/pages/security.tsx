// pages/security.tsx - security groups: what is let through to a server and out of it.
import { call, get, type Json } from '../base/api'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { mayChange } from '../base/session'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Head, Icon } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { all } from './networks'
import { nameOf } from './volumes'

export const listGroups = all('security-groups', 'security_groups')
export const createGroup = async (name: string, description = ''): Promise<Json> =>
    (await call('network', 'POST', '/security-groups', { security_group: { name, description } })).security_group
export const createRule = (group: string, rule: object) => call('network', 'POST', '/security-group-rules', { security_group_rule: { security_group_id: group, ...rule } })

const groupActions: Action<Json>[] = [
    { word: 'rename', when: g => g.name !== 'default', form: g => ({
        title: `${t('rename')}: ${g.name}`, button: 'rename', fields: [{ name: 'name', word: 'name', initial: g.name, required: true }],
        submit: ({ name }) => call('network', 'PUT', '/security-groups/' + g.id, { security_group: { name } }),
    }) },
    { word: 'delete', when: g => g.name !== 'default', sure: true, run: g => call('network', 'DELETE', '/security-groups/' + g.id) },
]

const choose = (...values: string[]) => values.map(value => ({ value, text: value }))
const hasPorts = (v: Values) => v.protocol === 'tcp' || v.protocol === 'udp'
const ruleFields = (): Field[] => [
    { name: 'direction', word: 'direction', kind: 'select', required: true, initial: 'ingress', options: [{ value: 'ingress', text: t('in') }, { value: 'egress', text: t('out') }] },
    { name: 'protocol', word: 'protocol', kind: 'select', initial: 'tcp', options: choose('tcp', 'udp', 'icmp') },
    { name: 'first', word: 'firstPort', kind: 'number', min: 1, max: 65535, initial: 22, when: hasPorts },
    { name: 'last', word: 'lastPort', kind: 'number', min: 1, max: 65535, when: hasPorts, hint: 'lastPortHint' },
    { name: 'from', word: 'peer', hint: 'peerHint' },
]
function addRule(group: Json) {
    ask({
        title: `${t('addRule')}: ${group.name}`, button: 'create', fields: ruleFields(),
        submit: v => createRule(group.id, {
            direction: v.direction, ethertype: v.from?.includes(':') ? 'IPv6' : 'IPv4', protocol: v.protocol || null,
            ...hasPorts(v) && v.first && { port_range_min: v.first, port_range_max: v.last ?? v.first }, ...v.from && { remote_ip_prefix: v.from },
        }),
    })
}

export function SecurityGroups({ path: [id] }: { path: string[] }) {
    return id ? <Group id={id} /> : <Groups />
}

function Groups() {
    const create = () => ask({
        title: t('createGroup'), button: 'create', fields: [{ name: 'name', word: 'name', required: true }, { name: 'description', word: 'description' }],
        submit: v => createGroup(v.name, v.description),
    })
    return <>
        <Head title={t('securityGroups')}>{mayChange() && <button class="main" data-create onClick={create}><Icon name="launch" />{t('createGroup')}</button>}</Head>
        <Table name="groups" live={useLive('groups', listGroups)} id={g => g.id} title={nameOf} href={g => link('security', g.id)} actions={mayChange() ? groupActions : []}
            empty="nothingFound" columns={[{ word: 'name', value: nameOf }, { word: 'description', value: g => g.description, wide: true },
                { word: 'rules', value: g => g.security_group_rules?.length, right: true }]} />
    </>
}

const ports = (r: Json): string => r.port_range_min === null ? t('all') : r.port_range_min === r.port_range_max ? String(r.port_range_min) : `${r.port_range_min} - ${r.port_range_max}`

function Group({ id }: { id: string }) {
    const { data, error } = useLive('group ' + id, async signal => {
        const { security_group } = await get('network', '/security-groups/' + encodeURIComponent(id), signal)
        const groups = await listGroups(signal)
        return { group: security_group, name: new Map(groups.map(g => [g.id, g.name])) }
    })
    if (!data) return <><Head title={t('securityGroup')} back={link('security')} /><Trouble error={error} /></>
    const { group, name } = data
    const title = (r: Json) => `${t(r.direction === 'ingress' ? 'in' : 'out')} ${r.protocol ?? t('all')} ${ports(r)}`
    return <>
        <Head title={nameOf(group)} back={link('security')}>{mayChange() && <button class="main" data-create onClick={() => addRule(group)}><Icon name="launch" />{t('addRule')}</button>}</Head>
        <Table name="rules" live={{ data: group.security_group_rules as Json[], error, again: () => {} }} id={r => r.id} title={title} empty="noRules"
            actions={mayChange() ? [{ word: 'delete', sure: true, run: r => call('network', 'DELETE', '/security-group-rules/' + r.id) }] : []} columns={[
                { word: 'direction', value: r => t(r.direction === 'ingress' ? 'in' : 'out') }, { word: 'protocol', value: r => r.protocol ?? t('all') },
                { word: 'ports', value: ports }, { word: 'ethertype', value: r => r.ethertype },
                { word: 'peer', value: r => r.remote_ip_prefix ?? name.get(r.remote_group_id) ?? t('all'), wide: true },
            ]} />
    </>
}
