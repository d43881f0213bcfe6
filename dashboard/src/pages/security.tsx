// pages/security.tsx - security groups: what is let through to a server and out of it.
import type { Json } from '../base/api'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { t } from '../base/words'
import type { Field, Values } from '../ui/form'
import { Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { securityGroups, securityRules } from './neutron'
import { Awaited, changing, Create, type Form, kindOf, literal, mine, named, nameField, nameIn, nameOf, only, pick, renaming, worded } from './resource'

export const createRule = (group: string, rule: object): Promise<Json> => securityRules.create({ security_group_id: group, ...rule })

const direction = (r: Json): string => t(r.direction === 'ingress' ? 'in' : 'out')
const ports = (r: Json): string => r.port_range_min === null ? '' : r.port_range_min === r.port_range_max ? String(r.port_range_min) : `${r.port_range_min} - ${r.port_range_max}`
const peer = (r: Json, groups: Json[]): string => r.remote_ip_prefix ?? (nameIn(groups, r.remote_group_id ?? r.remote_address_group_id) || (r.ethertype === 'IPv6' ? '::/0' : '0.0.0.0/0'))
const traffic = (r: Json): string => [direction(r), r.protocol ?? t('all'), ports(r)].filter(Boolean).join(' ')
export const ruleName = (r: Json, groups: Json[]): string => `${traffic(r)} (${r.ethertype}, ${peer(r, groups)})`

const groupActions = only((g: Json) => mine(g) && g.name !== 'default', [
    renaming('@security.rename', (g, name) => securityGroups.update(g.id, { name })),
    {
        id: '@security.delete', word: 'delete', sure: true, run: g => securityGroups.remove(g.id),
        removes: async g => (await securityGroups.get(g.id)).security_group_rules.map((r: Json) => kindOf('firewallRule', ruleName(r, [g]))),
    },
])
const ruleActions: Action<Json>[] = [{ id: '@security.deleteRule', word: 'delete', sure: true, run: r => securityRules.remove(r.id) }]

const hasPorts = (v: Values) => v.protocol === 'tcp' || v.protocol === 'udp'
const ruleFields = (groups: Json[]): Field[] => [
    pick('direction', 'direction', worded({ ingress: 'in', egress: 'out' }), 'ingress'),
    pick('protocol', 'protocol', [...literal('tcp', 'udp', 'icmp'), { value: 'any', text: t('all') }], 'tcp'),
    { name: 'first', word: 'firstPort', kind: 'number', min: 1, max: 65535, initial: 22, required: true, when: hasPorts },
    { name: 'last', word: 'lastPort', kind: 'number', min: 1, max: 65535, when: hasPorts, hint: 'lastPortHint' },
    { name: 'from', word: 'peer', hint: 'peerHint', when: v => !v.group },
    { name: 'group', word: 'peerGroup', kind: 'select', options: named(groups), when: v => !v.from },
    { ...pick('ethertype', 'ethertype', literal('IPv4', 'IPv6'), 'IPv4'), when: v => !v.from },
]

const newRule = (group: Json, groups: Json[]): Form => ({
    fields: ruleFields(groups),
    submit: v => {
        const ethertype = !v.from ? v.ethertype : v.from.includes(':') ? 'IPv6' : 'IPv4'
        return createRule(group.id, {
            direction: v.direction, ethertype, protocol: v.protocol === 'any' ? null : v.protocol === 'icmp' && ethertype === 'IPv6' ? 'ipv6-icmp' : v.protocol,
            ...hasPorts(v) && { port_range_min: v.first, port_range_max: v.last ?? v.first },
            ...v.from && { remote_ip_prefix: v.from.trim() }, ...v.group && { remote_group_id: v.group },
        })
    },
})
const newGroup = (): Form => ({
    fields: [nameField(), { name: 'description', word: 'description' }], submit: v => securityGroups.create({ name: v.name, description: v.description }),
})

export function SecurityGroups({ path: [id] }: { path: string[] }) {
    return id ? <Group id={id} /> : <Groups />
}

function Groups() {
    return <>
        <Head title={t('securityGroups')}><Create action="@security.create" word="createGroup" form={newGroup} /></Head>
        <Table name="groups" live={useLive('groups', securityGroups.usable)} id={g => g.id} title={nameOf} href={g => link('security', g.id)} actions={changing(groupActions)}
            empty="nothingFound" columns={[{ word: 'name', value: nameOf }, { word: 'description', value: g => g.description, wide: true, minor: true },
                { word: 'rules', value: g => g.security_group_rules?.length, right: true }]} />
    </>
}

function Group({ id }: { id: string }) {
    const { data, error } = useLive('group ' + id, signal => Promise.all([securityGroups.get(id, signal), securityGroups.usable(signal)]))
    if (!data) return <Awaited word="securityGroup" back={link('security')} error={error} />
    const [group, groups] = data
    return <>
        <Head title={nameOf(group)} back={link('security')}>{mine(group) && <Create action="@security.addRule" word="addRule" form={() => newRule(group, groups)} />}</Head>
        <Table name="rules" live={{ data: group.security_group_rules as Json[], error, again: () => {} }} id={r => r.id} title={r => ruleName(r, groups)} empty="noRules"
            actions={mine(group) ? changing(ruleActions) : []} columns={[
                { word: 'firewallRule', value: traffic }, { word: 'peer', value: r => peer(r, groups), wide: true }, { word: 'ethertype', value: r => r.ethertype, minor: true },
            ]} />
    </>
}
