// Site-to-site VPN. One form makes a connection with the policies, endpoint groups and service that it needs.
import type { NamedResource } from '../api/network'
import type { EndpointGroup, IkePolicy, IpsecPolicy, SiteConnection, VpnService } from '../api/vpn'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { t, type Word } from '../base/words'
import { tell } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { complain, Trouble } from '../ui/notices'
import { Copy, Facts, Head, State } from '../ui/parts'
import type { Action } from '../ui/table'
import { isInterface, labelled, ports, routers, usableSubnets } from './neutron'
import {
    allOrNothing,
    asking,
    Awaited,
    byId,
    Collection,
    Create,
    type Form,
    kindOf,
    literal,
    type Make,
    nameColumn,
    named,
    nameField,
    nameIn,
    nameOf,
    pick,
    Section,
    splitList,
    stateColumn,
    switching,
    Tools,
    worded,
} from './resource'

interface ConnectionRow extends SiteConnection {
    service: VpnService | undefined
    subnetIds: (string | null | undefined)[]
    localCidrs: (string | undefined)[]
    peerCidrs: string[]
}
type PartField = 'ikepolicy_id' | 'ipsecpolicy_id' | 'local_ep_group_id' | 'peer_ep_group_id'

const connections = new Collection<SiteConnection>('vpn/ipsec-site-connections', 'ipsec_site_connection'),
    services = new Collection<VpnService>('vpn/vpnservices', 'vpnservice')
const ikePolicies = new Collection<IkePolicy>('vpn/ikepolicies', 'ikepolicy', 'ikepolicies'),
    espPolicies = new Collection<IpsecPolicy>('vpn/ipsecpolicies', 'ipsecpolicy', 'ipsecpolicies')
const endpoints = new Collection<EndpointGroup>('vpn/endpoint-groups', 'endpoint_group')

// The description of the parts that are deleted with their last connection.
const IMPLICIT = 'Created by the dashboard for a connection'
const PARTS: [PartField, Collection<NamedResource>, Word][] = [
    ['ikepolicy_id', ikePolicies, 'ikePolicy'],
    ['ipsecpolicy_id', espPolicies, 'ipsecPolicy'],
    ['local_ep_group_id', endpoints, 'localSubnets'],
    ['peer_ep_group_id', endpoints, 'peerCidrs'],
]

async function subnetsBehind(router: string) {
    const [its, all] = await Promise.all([router ? ports.where({ device_id: router }) : [], usableSubnets()])
    return labelled(all.filter(s => its.some(p => isInterface(p) && p.fixed_ips.some(f => f.subnet_id === s.id))))
}

const peerFields = (c?: ConnectionRow): Field[] => [
    { name: 'peer', word: 'peerAddress', required: true, initial: c?.peer_address },
    { name: 'peerId', word: 'peerId', hint: 'peerIdHint', initial: c?.peer_id === c?.peer_address ? '' : c?.peer_id },
    { name: 'cidrs', word: 'peerCidrs', hint: 'listHint', required: true, initial: c?.peerCidrs.join(' ') },
    { name: 'psk', word: 'psk', kind: 'password', required: !c, hint: c && 'pskKeptHint' },
    pick(
        'initiator',
        'initiator',
        worded({ 'bi-directional': 'eitherSide', 'response-only': 'peerOnly' }),
        c?.initiator,
    ),
]
const peerBody = (v: Values): object => ({
    name: v.name,
    peer_address: v.peer.trim(),
    peer_id: v.peerId.trim() || v.peer.trim(),
    initiator: v.initiator,
    ...(v.psk && { psk: v.psk }),
})

async function makeEndpoints(make: Make, v: Values): Promise<object> {
    const group = (type: string, list: string[]) =>
        make(endpoints, { name: v.name, description: IMPLICIT, type, endpoints: list })
    return {
        local_ep_group_id: (await group('subnet', v.subnets)).id,
        peer_ep_group_id: (await group('cidr', splitList(v.cidrs))).id,
    }
}

const newConnection = (): Form => ({
    fields: [
        nameField(),
        {
            ...pick('router', 'router', async () => named((await routers.own()).filter(r => r.external_gateway_info))),
            hint: 'vpnRouterHint',
        },
        {
            name: 'subnets',
            word: 'localSubnets',
            kind: 'checks',
            required: true,
            follows: 'router',
            options: v => subnetsBehind(v.router),
        },
        ...peerFields(),
        pick('ike', 'ikeVersion', literal('v2', 'v1')),
        pick('cipher', 'vpnCipher', literal('aes-256', 'aes-192', 'aes-128', 'aes-256-gcm-16', 'aes-128-gcm-16')),
        pick('hash', 'vpnHash', literal('sha256', 'sha384', 'sha512', 'sha1')),
        pick('pfs', 'vpnGroup', literal(...[14, 15, 16, 19, 20, 21, 31, 5, 2].map(n => 'group' + n))),
    ],
    submit: v =>
        allOrNothing(async make => {
            const policy = {
                name: v.name,
                description: IMPLICIT,
                encryption_algorithm: v.cipher,
                auth_algorithm: v.hash,
                pfs: v.pfs,
            }
            const service =
                (await services.own()).find(s => s.router_id === v.router && !s.subnet_id) ??
                (await make(services, { name: (await routers.get(v.router)).name, router_id: v.router }))
            await make(connections, {
                ...peerBody(v),
                ...(await makeEndpoints(make, v)),
                vpnservice_id: service.id,
                ikepolicy_id: (await make(ikePolicies, { ...policy, ike_version: v.ike })).id,
                ipsecpolicy_id: (await make(espPolicies, policy)).id,
            })
        }),
})

// The implicit parts of 'c' that none of 'others' uses.
async function spareParts(
    c: SiteConnection,
    others: SiteConnection[],
): Promise<{ id: string; collection: Collection; text: string }[]> {
    const unused = PARTS.filter(([field]) => c[field] && !others.some(other => other[field] === c[field]))
    const parts = await Promise.all(unused.map(([field, collection]) => collection.get(c[field]!)))
    return unused.flatMap(([, collection, word], i) =>
        parts[i].description === IMPLICIT
            ? [{ id: parts[i].id, collection, text: kindOf(word, nameOf(parts[i])) }]
            : [],
    )
}

async function removeSpareParts(c: SiteConnection) {
    for (const { id, collection } of await spareParts(c, await connections.own())) await collection.remove(id)
}

// An admin's connection may use another project's service, which the page does not list.
async function routerOf(c: ConnectionRow): Promise<string> {
    const service = c.service ?? (await services.get(c.vpnservice_id))
    return service.router_id
}

const editConnection = (c: ConnectionRow): Form => ({
    button: 'save',
    fields: [
        nameField(c.name),
        ...(c.local_ep_group_id
            ? [
                  {
                      name: 'subnets',
                      word: 'localSubnets',
                      kind: 'checks',
                      required: true,
                      initial: c.subnetIds,
                      options: async () => subnetsBehind(await routerOf(c)),
                  } satisfies Field,
              ]
            : []),
        ...peerFields(c),
    ],
    submit: async v => {
        // Endpoint groups cannot be changed, only replaced.
        await allOrNothing(async make =>
            connections.update(c.id, {
                ...peerBody(v),
                ...(c.local_ep_group_id ? await makeEndpoints(make, v) : { peer_cidrs: splitList(v.cidrs) }),
            }),
        )
        await removeSpareParts(c).catch(complain) // The change is saved, so the form must not offer it again.
    },
})

const connectionActions: Action<ConnectionRow>[] = [
    asking('@vpn.edit', 'changeSettings', editConnection),
    {
        id: '@vpn.showKey',
        word: 'showPsk',
        when: c => !!c.psk,
        go: c => tell(kindOf('psk', nameOf(c)), <Copy text={c.psk!} block />),
    },
    ...switching('@vpn.on', '@vpn.off', connections),
    {
        id: '@vpn.delete',
        word: 'delete',
        sure: true,
        removes: async c =>
            (
                await spareParts(
                    c,
                    (await connections.own()).filter(other => other.id !== c.id),
                )
            ).map(part => part.text),
        run: c => connections.remove(c.id).then(() => removeSpareParts(c)),
    },
]
const serviceActions: Action<VpnService>[] = [
    { id: '@vpn.deleteService', word: 'delete', sure: true, run: s => services.remove(s.id) },
]

async function load(signal: AbortSignal) {
    const [found, allServices, groups, subnets, allRouters] = await Promise.all([
        connections.own(signal),
        services.own(signal),
        endpoints.own(signal),
        usableSubnets(signal),
        routers.own(signal),
    ])
    const whole = (c: SiteConnection): ConnectionRow => {
        const service = byId(allServices, c.vpnservice_id),
            subnetIds = byId(groups, c.local_ep_group_id)?.endpoints ?? [service?.subnet_id]
        return {
            ...c,
            service,
            subnetIds,
            localCidrs: subnetIds.map(id => byId(subnets, id)?.cidr),
            peerCidrs: byId(groups, c.peer_ep_group_id)?.endpoints ?? c.peer_cidrs,
        }
    }
    return { connections: found.map(whole), services: allServices, routers: allRouters }
}

const useVpns = () => useLive('vpn', load, d => d.connections.some(c => c.status.startsWith('PENDING')))
const gatewayOf = (service: VpnService | undefined): string =>
    [service?.external_v4_ip, service?.external_v6_ip].filter(Boolean).join(', ')
const algorithmsOf = (p?: IpsecPolicy & Partial<IkePolicy>): string =>
    p
        ? [p.ike_version, p.encryption_algorithm, p.auth_algorithm, p.pfs, `${p.lifetime.value} s`]
              .filter(Boolean)
              .join(', ')
        : ''

function Settings({ connection: c }: { connection: ConnectionRow }) {
    const { data } = useLive('vpn policies ' + c.id, signal =>
        Promise.all([ikePolicies.get(c.ikepolicy_id, signal), espPolicies.get(c.ipsecpolicy_id, signal)]),
    )
    return (
        <section class="card">
            <h2>{t('forThePeer')}</h2>
            <Facts
                facts={[
                    ['vpnGateway', <Copy text={gatewayOf(c.service)} />],
                    ['localId', c.local_id],
                    ['localSubnets', c.localCidrs.join(', ')],
                    ['peerAddress', c.peer_address],
                    ['peerId', c.peer_id],
                    ['peerCidrs', c.peerCidrs.join(', ')],
                    ['ikePolicy', algorithmsOf(data?.[0])],
                    ['ipsecPolicy', algorithmsOf(data?.[1])],
                    ['mtu', c.mtu],
                    ['id', <Copy text={c.id} />],
                ]}
            />
        </section>
    )
}

function Connection({ id }: { id: string }) {
    const { data, error } = useVpns()
    const c = data && byId(data.connections, id)
    if (!c)
        return <Awaited word="connection" back={link('vpn')} error={error ?? (data && new Error(t('nothingFound')))} />
    return (
        <>
            <Head title={nameOf(c)} back={link('vpn')}>
                <State state={c.status} />
                <Tools of={c} actions={connectionActions} />
            </Head>
            <Trouble error={error ?? (c.status_reason && new Error(c.status_reason))} />
            <Settings connection={c} />
        </>
    )
}

function AllConnections() {
    const { data, error } = useVpns()
    return (
        <>
            <Head title={t('vpn')}>
                <Create action="@vpn.create" word="createVpn" form={newConnection} />
            </Head>
            <Trouble error={error} />
            <Section
                word="siteConnections"
                rows={data?.connections}
                actions={connectionActions}
                empty="noVpns"
                columns={[
                    nameColumn('vpn'),
                    stateColumn,
                    { word: 'peerAddress', value: c => c.peer_address, minor: true },
                    { word: 'localSubnets', value: c => c.localCidrs.join(', '), minor: true },
                    { word: 'peerCidrs', value: c => c.peerCidrs.join(', '), minor: true },
                ]}
            />
            {!!data?.services.length && (
                <Section
                    word="vpnServices"
                    rows={data.services}
                    actions={serviceActions}
                    columns={[
                        nameColumn(),
                        stateColumn,
                        { word: 'router', value: s => nameIn(data.routers, s.router_id), minor: true },
                        { word: 'vpnGateway', value: gatewayOf, minor: true },
                    ]}
                />
            )}
        </>
    )
}

export function Vpn({ path: [id] }: { path: string[] }) {
    return id ? <Connection id={id} /> : <AllConnections />
}
