// pages/networks.tsx - networks with their subnets and ports; drawn, and as a list.
import type { Json } from '../base/api'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { has, isAdmin } from '../base/session'
import { t } from '../base/words'
import type { Field, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Copy, Facts, Head, State, Tabs } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { addressesOf, isInterface, isServer, networks, ports, routers, subnets } from './neutron'
import {
    allOrNothing, asking, Awaited, changing, Create, type Form, kindOf, mine, nameOf, only, renaming, Section, splitList, stateColumn, Tools,
} from './resource'
import { listServers } from './nova'
import { Topology } from './topology'

export const networkFields: Field[] = [
    { name: 'network', word: 'networkName', required: true },
    { name: 'cidr', word: 'cidr', initial: '10.0.0.0/24', required: true, pattern: '[0-9a-fA-F.:]+/[0-9]{1,3}', hint: 'cidrHint' },
]
const subnetFields: Field[] = [
    { name: 'subnet', word: 'name' }, networkFields[1], { name: 'dhcp', word: 'dhcp', kind: 'check', initial: true },
    { name: 'gateway', word: 'gateway', hint: 'gatewayHint' }, { name: 'dns', word: 'dns', hint: 'listHint' },
]

export function createSubnet(network: string, v: Values): Promise<Json> {
    const v6 = v.cidr.includes(':')
    return subnets.create({
        network_id: network, name: v.subnet || '', cidr: v.cidr, ip_version: v6 ? 6 : 4, enable_dhcp: v.dhcp ?? true,
        ...v6 && (v.dhcp ?? true) && { ipv6_ra_mode: 'slaac', ipv6_address_mode: 'slaac' },
        ...v.gateway && { gateway_ip: v.gateway }, ...v.dns && { dns_nameservers: splitList(v.dns) },
    })
}

const newNetwork = (): Form => ({
    fields: [...networkFields, ...subnetFields.slice(2)],
    submit: v => allOrNothing(async make => createSubnet((await make(networks, { name: v.network })).id, v)),
})

const changeable = (thing: Json): boolean => mine(thing) || isAdmin()
const typeOf = (n: Json): string => t(n['router:external'] ? 'outside' : n.shared ? 'shared' : 'own')
const subnetName = (s: Json): string => s.name ? `${s.name} (${s.cidr})` : s.cidr
const portName = (p: Json): string => addressesOf(p).join(', ') || nameOf(p)

const networkActions = only(changeable, [
    asking('@networks.addSubnet', 'addSubnet', n => ({ button: 'create', fields: subnetFields, submit: v => createSubnet(n.id, v) })),
    renaming('@networks.rename', (n, name) => networks.update(n.id, { name })),
    {
        id: '@networks.delete', word: 'delete', sure: true, run: n => networks.remove(n.id),
        removes: async n => (await subnets.where({ network_id: n.id })).map(s => kindOf('subnet', subnetName(s))),
    },
])
const subnetActions = only(changeable, [
    asking('@networks.editSubnet', 'changeSettings', s => ({
        button: 'save',
        fields: [{ ...subnetFields[0], initial: s.name }, { ...subnetFields[2], initial: s.enable_dhcp }, { ...subnetFields[4], initial: s.dns_nameservers.join(' ') }],
        submit: v => subnets.update(s.id, { name: v.subnet, enable_dhcp: v.dhcp, dns_nameservers: splitList(v.dns) }),
    }), undefined, subnetName),
    { id: '@networks.deleteSubnet', word: 'delete', sure: true, run: s => subnets.remove(s.id) },
])
const portActions: Action<Json>[] = [{ id: '@networks.deletePort', word: 'delete', sure: true, when: p => !p.device_owner, run: p => ports.remove(p.id) }]

export function Networks({ path: [id] }: { path: string[] }) {
    return id === 'list' ? <NetworkList /> : id ? <Network id={id} /> : <Map />
}

function Top({ at }: { at: string }) {
    return <>
        <Head title={t('networks')}><Create action="@networks.create" word="createNetwork" form={newNetwork} /></Head>
        <Tabs tabs={[['', 'drawn'], ['list', 'asList']]} at={at} base={link('networks')} />
    </>
}

function Map() {
    const { data, error } = useLive('topology', signal => Promise.all([
        networks.usable(signal), subnets.where({}, signal), routers.own(signal), ports.own(signal), has('compute') ? listServers(signal) : [],
    ]))
    return <>
        <Top at="" />
        <Trouble error={error} />
        {data && (data[0].length ? <Topology networks={data[0]} subnets={data[1]} routers={data[2]} ports={data[3]} servers={data[4]} /> : <p class="empty">{t('noNetworks')}</p>)}
    </>
}

function NetworkList() {
    const live = useLive('networks', async signal => {
        const [all, itsSubnets] = await Promise.all([networks.usable(signal), subnets.where({}, signal)])
        return all.map((n): Json => ({ ...n, cidrs: itsSubnets.filter(s => s.network_id === n.id).map(s => s.cidr).join(', ') }))
    })
    return <>
        <Top at="list" />
        <Table name="networks" live={live} id={n => n.id} title={nameOf} href={n => link('networks', n.id)} actions={changing(networkActions)} empty="noNetworks"
            columns={[
                { word: 'name', value: nameOf, wide: true }, { word: 'subnets', value: n => n.cidrs }, { ...stateColumn, minor: true },
                { word: 'type', value: typeOf, minor: true },
            ]} />
    </>
}

function User({ port }: { port: Json }) {
    if (isServer(port)) return <a href={link('servers', port.device_id)}>{t('server')}</a>
    return isInterface(port) ? <a href={link('routers', port.device_id)}>{t('router')}</a> : <>{port.device_owner}</>
}

function Network({ id }: { id: string }) {
    const { data, error } = useLive('network ' + id, signal =>
        Promise.all([networks.get(id, signal), subnets.where({ network_id: id }, signal), ports.where({ network_id: id }, signal)]))
    if (!data) return <Awaited word="network" back={link('networks', 'list')} error={error} />
    const [n, itsSubnets, itsPorts] = data
    return <>
        <Head title={nameOf(n)} back={link('networks', 'list')}><State state={n.status} /><Tools of={n} actions={networkActions} /></Head>
        <Trouble error={error} />
        <section class="card"><Facts facts={[['id', <Copy text={n.id} />], ['mtu', n.mtu], ['kind', n['provider:network_type']], ['type', typeOf(n)]]} /></section>
        <Section word="subnets" rows={itsSubnets} title={subnetName} actions={subnetActions} columns={[
            { word: 'cidr', value: s => s.cidr }, { word: 'name', value: s => s.name }, { word: 'gateway', value: s => s.gateway_ip, minor: true },
            { word: 'dhcp', value: s => t(s.enable_dhcp ? 'yes' : 'no'), minor: true }, { word: 'dns', value: s => s.dns_nameservers.join(', '), minor: true },
        ]} />
        <Section word="ports" rows={itsPorts} title={portName} actions={portActions} columns={[
            { word: 'addresses', value: portName }, { word: 'mac', value: p => p.mac_address, minor: true },
            { word: 'usedBy', value: p => p.device_owner, show: p => <User port={p} /> }, stateColumn,
        ]} />
    </>
}
