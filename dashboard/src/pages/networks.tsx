// pages/networks.tsx - networks with their subnets, and routers; drawn, and as lists.
import { call, get, type Json, list } from '../base/api'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { has, mayChange, session } from '../base/session'
import { t, type Word } from '../base/words'
import { ask, type Question } from '../ui/dialog'
import type { Field, Option, Values } from '../ui/form'
import { perform, Trouble } from '../ui/notices'
import { Copy, Facts, Head, Icon, State } from '../ui/parts'
import { type Action, begin, Menu, Table } from '../ui/table'
import { listServers } from './servers'
import { Topology } from './topology'
import { nameOf } from './volumes'

export const all = (path: string, key: string) => (signal?: AbortSignal): Promise<Json[]> => list('network', '/' + path, key, signal)
export const listNetworks = all('networks', 'networks'), listSubnets = all('subnets', 'subnets'), listRouters = all('routers', 'routers'), listPorts = all('ports', 'ports')
const mine = (thing: Json): boolean => thing.project_id === session.value?.project?.id
const create = (path: string, key: string, body: object) => call('network', 'POST', '/' + path, { [key]: body }).then(answer => answer[key])

export const networkFields: Field[] = [
    { name: 'network', word: 'networkName', required: true },
    { name: 'cidr', word: 'cidr', initial: '10.0.0.0/24', required: true, pattern: '[0-9a-fA-F.:]+/[0-9]{1,3}', hint: 'cidrHint' },
]
const subnetFields: Field[] = [
    { name: 'subnet', word: 'name' }, networkFields[1], { name: 'dhcp', word: 'dhcp', kind: 'check', initial: true },
    { name: 'gateway', word: 'gateway', hint: 'gatewayHint' }, { name: 'dns', word: 'dns', hint: 'listHint' },
]

export const createNetwork = (name: string): Promise<Json> => create('networks', 'network', { name })
export function createSubnet(network: string, v: Values): Promise<Json> {
    const v6 = v.cidr.includes(':')
    return create('subnets', 'subnet', {
        network_id: network, name: v.subnet || '', cidr: v.cidr, ip_version: v6 ? 6 : 4, enable_dhcp: v.dhcp ?? true,
        ...v6 && (v.dhcp ?? true) && { ipv6_ra_mode: 'slaac', ipv6_address_mode: 'slaac' },
        ...v.gateway && { gateway_ip: v.gateway }, ...v.dns && { dns_nameservers: v.dns.split(/[\s,]+/).filter(Boolean) },
    })
}
export const createRouter = (name: string, outside?: string): Promise<Json> =>
    create('routers', 'router', { name, ...outside && { external_gateway_info: { network_id: outside } } })
export const connect = (router: string, subnet: string) => call('network', 'PUT', `/routers/${router}/add_router_interface`, { subnet_id: subnet })

const externalOptions = async (): Promise<Option[]> => (await listNetworks()).filter(n => n['router:external']).map(n => ({ value: n.id, text: nameOf(n) }))
const subnetOptions = async (): Promise<Option[]> => (await listSubnets()).map(s => ({ value: s.id, text: `${nameOf(s)}, ${s.cidr}` }))

const newNetwork = (): Question => ({
    title: t('createNetwork'), button: 'create', fields: [...networkFields, ...subnetFields.slice(2)],
    submit: async v => {
        const network = await createNetwork(v.network)
        // A network without the subnet that was asked for is of no use.
        await createSubnet(network.id, v).catch(async error => {
            await call('network', 'DELETE', '/networks/' + network.id).catch(() => {})
            throw error
        })
    },
})
const newRouter = (): Question => ({
    title: t('createRouter'), button: 'create',
    fields: [{ name: 'name', word: 'name', required: true }, { name: 'outside', word: 'outside', kind: 'select', options: externalOptions }],
    submit: v => createRouter(v.name, v.outside),
})

const remove = (path: string): Action<Json> => ({ word: 'delete', sure: true, run: x => call('network', 'DELETE', `/${path}/${x.id}`) })
const rename = (path: string, key: string): Action<Json> => ({ word: 'rename', form: x => ({
    title: `${t('rename')}: ${nameOf(x)}`, button: 'rename', fields: [{ name: 'name', word: 'name', initial: x.name, required: true }],
    submit: ({ name }) => call('network', 'PUT', `/${path}/${x.id}`, { [key]: { name } }),
}) })
const addSubnet: Action<Json> = { word: 'addSubnet', form: n => ({
    title: `${t('addSubnet')}: ${nameOf(n)}`, button: 'create', fields: subnetFields, submit: v => createSubnet(n.id, v),
}) }
const networkActions = [addSubnet, rename('networks', 'network'), remove('networks')]
const routerActions: Action<Json>[] = [
    { word: 'addSubnet', form: r => ({
        title: `${t('addSubnet')}: ${nameOf(r)}`, button: 'connect', fields: [{ name: 'subnet', word: 'subnet', kind: 'select', options: subnetOptions, required: true }],
        submit: ({ subnet }) => connect(r.id, subnet),
    }) },
    { word: 'setOutside', form: r => ({
        title: `${t('setOutside')}: ${nameOf(r)}`, button: 'save',
        fields: [{ name: 'outside', word: 'outside', kind: 'select', options: externalOptions, initial: r.external_gateway_info?.network_id ?? '' }],
        submit: ({ outside }) => call('network', 'PUT', '/routers/' + r.id, { router: { external_gateway_info: outside ? { network_id: outside } : null } }),
    }) },
    rename('routers', 'router'),
    { word: 'delete', sure: true, run: async r => {   // Its interfaces go first, as the service demands.
        for (const port of await list<Json>('network', `/ports?device_id=${r.id}`, 'ports'))
            if (port.device_owner.includes('interface'))
                await call('network', 'PUT', `/routers/${r.id}/remove_router_interface`, { port_id: port.id })
        await call('network', 'DELETE', '/routers/' + r.id)
    } },
]

export function Networks({ path: [id] }: { path: string[] }) {
    return id === 'list' ? <NetworkList /> : id ? <Network id={id} /> : <Map />
}

function Top() {
    return <Head title={t('networks')}>
        <a class="button quiet" href={link('networks')}>{t('drawn')}</a><a class="button quiet" href={link('networks', 'list')}>{t('asList')}</a>
        {mayChange() && <><button onClick={() => ask(newRouter())}>{t('createRouter')}</button>
            <button class="main" data-create onClick={() => ask(newNetwork())}><Icon name="launch" />{t('createNetwork')}</button></>}
    </Head>
}

function Map() {
    const live = useLive('topology', async signal => {
        const [networks, subnets, routers, ports, servers] = await Promise.all([
            listNetworks(signal), listSubnets(signal), listRouters(signal), listPorts(signal), has('compute') ? listServers(signal) : [],
        ])
        return { networks, subnets, routers, ports, servers }
    })
    return <>
        <Top />
        <Trouble error={live.error} />
        {live.data && (live.data.networks.length ? <Topology {...live.data} /> : <p class="empty">{t('noNetworks')}</p>)}
    </>
}

function NetworkList() {
    const live = useLive('networks', async signal => {
        const [networks, subnets] = await Promise.all([listNetworks(signal), listSubnets(signal)])
        return networks.map(n => ({ ...n, cidrs: subnets.filter(s => s.network_id === n.id).map(s => s.cidr).join(', ') }))
    })
    return <>
        <Top />
        <Table name="networks" live={live} id={n => n.id} title={nameOf} href={n => link('networks', n.id)} actions={mayChange() ? networkActions : []} empty="noNetworks"
            columns={[
                { word: 'name', value: nameOf, wide: true }, { word: 'subnets', value: n => n.cidrs },
                { word: 'state', value: n => n.status, show: n => <State state={n.status} /> },
                { word: 'type', value: n => t(n['router:external'] ? 'outside' : n.shared ? 'shared' : 'own') },
            ]} />
    </>
}

function Rows({ words, rows }: { words: Word[], rows: { id: string, cells: any[], remove?: () => Promise<unknown> }[] }) {
    return <table class="plain"><thead><tr>{words.map(w => <th key={w}>{t(w)}</th>)}<th /></tr></thead><tbody>{rows.map(r => <tr key={r.id}>
        {r.cells.map((c, i) => <td key={words[i]}>{c}</td>)}
        <td class="right">{r.remove && mayChange() && <button class="quiet" onClick={() => perform(r.remove!)}>{t('delete')}</button>}</td></tr>)}</tbody></table>
}

function Network({ id }: { id: string }) {
    const { data, error } = useLive('network ' + id, async signal => {
        const [{ network }, subnets, ports] = await Promise.all([get('network', '/networks/' + encodeURIComponent(id), signal),
            all(`subnets?network_id=${encodeURIComponent(id)}`, 'subnets')(signal), all(`ports?network_id=${encodeURIComponent(id)}`, 'ports')(signal)])
        return { network, subnets, ports }
    })
    if (!data) return <><Head title={t('network')} back={link('networks')} /><Trouble error={error} /></>
    const { network: n, subnets, ports } = data
    return <>
        <Head title={nameOf(n)} back={link('networks')}><State state={n.status} />
            {mayChange() && mine(n) && <Menu name={nameOf(n)} items={networkActions.map(a => ({ word: a.word, run: () => begin(a, [n], nameOf) }))} />}</Head>
        <Trouble error={error} />
        <section class="card"><Facts facts={[['id', <Copy text={n.id} />], ['mtu', n.mtu], ['kind', n['provider:network_type']], ['outside', n['router:external'] ? t('yes') : t('no')],
            ['shared', n.shared ? t('yes') : t('no')]]} /></section>
        <h2>{t('subnets')}</h2>
        <Rows words={['name', 'cidr', 'gateway', 'dhcp', 'dns']} rows={subnets.map(s => ({
            id: s.id, remove: mine(s) ? () => call('network', 'DELETE', '/subnets/' + s.id) : undefined,
            cells: [nameOf(s), s.cidr, s.gateway_ip, s.enable_dhcp ? t('yes') : t('no'), s.dns_nameservers.join(', ')],
        }))} />
        <h2 class="next">{t('ports')}</h2>
        <Rows words={['addresses', 'mac', 'usedBy', 'state']} rows={ports.map(p => ({
            id: p.id, remove: p.device_owner ? undefined : () => call('network', 'DELETE', '/ports/' + p.id),
            cells: [p.fixed_ips.map((f: Json) => f.ip_address).join(', '), p.mac_address,
                p.device_owner.startsWith('compute:') ? <a href={link('servers', p.device_id)}>{t('server')}</a> : p.device_owner, <State state={p.status} />],
        }))} />
    </>
}

export function Routers() {
    const live = useLive('routers', async signal => {
        const [routers, ports, subnets] = await Promise.all([listRouters(signal), listPorts(signal), listSubnets(signal)])
        const cidr = (id: string) => subnets.find(s => s.id === id)?.cidr
        return routers.map(r => ({ ...r, inside: ports.filter(p => p.device_id === r.id && p.device_owner.includes('interface'))
            .flatMap(p => p.fixed_ips.map((f: Json) => cidr(f.subnet_id))).filter(Boolean).join(', ') }))
    })
    return <>
        <Head title={t('routers')}>{mayChange() && <button class="main" data-create onClick={() => ask(newRouter())}><Icon name="launch" />{t('createRouter')}</button>}</Head>
        <Table name="routers" live={live} id={r => r.id} title={nameOf} actions={mayChange() ? routerActions : []} empty="noRouters" columns={[
            { word: 'name', value: nameOf, wide: true }, { word: 'state', value: r => r.status, show: r => <State state={r.status} /> },
            { word: 'subnets', value: r => r.inside },
            { word: 'outside', value: r => r.external_gateway_info?.external_fixed_ips?.map((f: Json) => f.ip_address).join(', ') },
        ]} />
    </>
}
