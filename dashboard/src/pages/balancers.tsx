// Load balancers: their listeners, pools, and the health of each member.
import type { BalancerPart, BalancerStats, HealthMonitor, Listener, LoadBalancer, Member, Pool } from '../api/balancer'
import { call, get } from '../api/client'
import { bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { isAdmin } from '../base/session'
import { t, type Word } from '../base/words'
import type { Field, Option, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Copy, Facts, Head, State } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { externalOptions, floatingIps, isServer, namedPorts, subnetOptions, waysOut } from './neutron'
import {
    asking,
    Awaited,
    byId,
    changing,
    Collection,
    Create,
    type Form,
    kindOf,
    literal,
    named,
    nameField,
    nameIn,
    nameOf,
    pick,
    portField,
    renaming,
    Section,
    splitList,
    switching,
    Tools,
    worded,
} from './resource'

type BalancerRow = LoadBalancer & { floating: string | undefined }
type PoolRow = Pool & { members: Member[]; monitor: HealthMonitor | null }

const octavia = <T extends BalancerPart>(path: string, key: string) =>
    new Collection<T>(path, key, key + 's', 'load-balancer')
const balancers = octavia<LoadBalancer>('loadbalancers', 'loadbalancer'),
    listeners = octavia<Listener>('listeners', 'listener')
const pools = octavia<Pool>('pools', 'pool'),
    monitors = octavia<HealthMonitor>('healthmonitors', 'healthmonitor')
const membersOf = (pool: string) => octavia<Member>(`pools/${pool}/members`, 'member')

const ALGORITHMS: Record<string, Word> = {
    ROUND_ROBIN: 'roundRobin',
    LEAST_CONNECTIONS: 'leastConnections',
    SOURCE_IP: 'bySourceIp',
    SOURCE_IP_PORT: 'bySourcePort',
}
const CHECK = { delay: 5, timeout: 3, max_retries: 2, max_retries_down: 3 }
const OTHER = 'other'

const pending = (x: BalancerPart): boolean => x.provisioning_status.startsWith('PENDING')
const checkFor = (protocol: string): string =>
    protocol === 'UDP' ? 'UDP-CONNECT' : protocol === 'HTTP' ? 'HTTP' : 'TCP'
const algorithmField = (initial?: string): Field => pick('algorithm', 'algorithm', worded(ALGORITHMS), initial)
const endpoint = (m: Member): string => `${m.address.includes(':') ? `[${m.address}]` : m.address}:${m.protocol_port}`
const memberName = (m: Member): string => (m.name ? `${m.name} (${endpoint(m)})` : endpoint(m))

function Health({ of }: { of: BalancerPart }) {
    return <State state={of.provisioning_status === 'ACTIVE' ? of.operating_status : of.provisioning_status} />
}

const newBalancer = (): Form => ({
    fields: [
        nameField(),
        pick('subnet', 'subnet', subnetOptions),
        pick('protocol', 'protocol', literal('HTTP', 'HTTPS', 'TCP', 'UDP')),
        portField('port', 'port', 80),
        algorithmField(),
        { name: 'check', word: 'withHealthCheck', kind: 'check', initial: true },
    ],
    submit: v =>
        balancers.create({
            name: v.name,
            vip_subnet_id: v.subnet,
            listeners: [
                {
                    name: `${v.protocol.toLowerCase()}-${v.port}`,
                    protocol: v.protocol,
                    protocol_port: v.port,
                    default_pool: {
                        name: v.name,
                        protocol: v.protocol,
                        lb_algorithm: v.algorithm,
                        ...(v.check && { healthmonitor: { type: checkFor(v.protocol), ...CHECK } }),
                    },
                },
            ],
        }),
})

async function partsOf(balancer: LoadBalancer): Promise<string[]> {
    const [itsListeners, itsPools] = await Promise.all(
        [listeners, pools].map(parts => parts.where({ loadbalancer_id: balancer.id })),
    )
    return [...itsListeners.map(l => kindOf('listener', nameOf(l))), ...itsPools.map(p => kindOf('pool', nameOf(p)))]
}

async function outsideOf(balancer: LoadBalancer): Promise<Option[]> {
    const [all, wayOut] = await Promise.all([externalOptions(), waysOut()])
    return all.filter(network => wayOut(balancer.vip_subnet_id).networks.includes(network.value))
}

const balancerActions = (): Action<BalancerRow>[] => [
    asking(
        '@balancers.float',
        'getAddress',
        b => ({
            fields: [{ ...pick('network', 'outside', () => outsideOf(b)), hint: 'floating.needsRouter' }],
            submit: v => floatingIps.create({ floating_network_id: v.network, port_id: b.vip_port_id }),
        }),
        b => !b.floating,
    ),
    renaming('@balancers.rename', (b, name) => balancers.update(b.id, { name })),
    ...switching('@balancers.on', '@balancers.off', balancers),
    asking(
        '@balancers.failover',
        'failover',
        b => ({
            text: t('failoverText'),
            danger: true,
            submit: () => call('load-balancer', 'PUT', `/loadbalancers/${b.id}/failover`),
        }),
        isAdmin,
    ),
    {
        id: '@balancers.delete',
        word: 'delete',
        sure: true,
        removes: partsOf,
        run: b => balancers.remove(b.id + '?cascade=true'),
    },
]

const listenerFields = (all: Pool[], l?: Listener): Field[] => [
    { name: 'pool', word: 'pool', kind: 'select', options: named(all), initial: l?.default_pool_id },
    { name: 'allowed', word: 'allowedCidrs', hint: 'allowedCidrsHint', initial: l?.allowed_cidrs?.join(' ') },
    {
        name: 'certificate',
        word: 'certificateRef',
        hint: 'certificateRefHint',
        required: true,
        initial: l?.default_tls_container_ref,
        when: v => (l?.protocol ?? v.protocol) === 'TERMINATED_HTTPS',
    },
]
const listenerBody = (v: Values, protocol: string): object => ({
    name: v.name,
    default_pool_id: v.pool || null,
    allowed_cidrs: v.allowed.trim() ? splitList(v.allowed) : null,
    ...(protocol === 'TERMINATED_HTTPS' && { default_tls_container_ref: v.certificate }),
})
const newListener = (balancer: string, all: Pool[]): Form => ({
    fields: [
        nameField(),
        pick('protocol', 'protocol', literal('HTTP', 'HTTPS', 'TERMINATED_HTTPS', 'TCP', 'UDP')),
        portField('port', 'port'),
        ...listenerFields(all),
    ],
    submit: v =>
        listeners.create({
            loadbalancer_id: balancer,
            protocol: v.protocol,
            protocol_port: v.port,
            ...listenerBody(v, v.protocol),
        }),
})
const listenerActions = (all: Pool[]): Action<Listener>[] => [
    asking('@balancers.editListener', 'changeSettings', l => ({
        button: 'save',
        fields: [nameField(l.name), ...listenerFields(all, l)],
        submit: v => listeners.update(l.id, listenerBody(v, l.protocol)),
    })),
    { id: '@balancers.deleteListener', word: 'delete', sure: true, run: l => listeners.remove(l.id) },
]

const tlsFields = (p?: Pool): Field[] => [
    { name: 'tls', word: 'memberTls', kind: 'check', initial: p?.tls_enabled, when: v => (p ?? v).protocol !== 'UDP' },
    {
        name: 'ca',
        word: 'memberCa',
        hint: 'memberCaHint',
        initial: p?.ca_tls_container_ref,
        when: v => v.tls && (p ?? v).protocol !== 'UDP',
    },
]
// The pool has a copy of its secret, which may be gone by now, so an unchanged one is not named again.
function tlsBody(v: Values, p?: Pool): object {
    if ((p ?? v).protocol === 'UDP') return {}
    if (!v.tls || v.ca.trim() === (p?.ca_tls_container_ref ?? '')) return { tls_enabled: v.tls }
    return { tls_enabled: true, ca_tls_container_ref: v.ca.trim() || null }
}
const newPool = (balancer: string): Form => ({
    fields: [
        nameField(),
        pick('protocol', 'protocol', literal('HTTP', 'HTTPS', 'TCP', 'UDP', 'PROXY', 'PROXYV2')),
        algorithmField(),
        ...tlsFields(),
    ],
    submit: v =>
        pools.create({
            loadbalancer_id: balancer,
            name: v.name,
            protocol: v.protocol,
            lb_algorithm: v.algorithm,
            ...tlsBody(v),
        }),
})

function healthCheck(pool: PoolRow): Form {
    const now: Partial<HealthMonitor> = pool.monitor ?? CHECK,
        isHttp = (v: Values) => /^HTTP/.test(pool.monitor?.type ?? v.type)
    const types =
        pool.protocol === 'UDP' ? ['UDP-CONNECT', 'TCP', 'HTTP'] : ['TCP', 'HTTP', 'HTTPS', 'TLS-HELLO', 'PING']
    const count = (name: keyof typeof CHECK, word: Word, max: number): Field => ({
        name,
        word,
        kind: 'number',
        min: 1,
        max,
        required: true,
        initial: now[name],
    })
    return {
        button: 'save',
        fields: [
            ...(pool.monitor ? [] : [pick('type', 'type', literal(...types), checkFor(pool.protocol))]),
            { name: 'path', word: 'urlPath', initial: now.url_path ?? '/', required: true, when: isHttp },
            {
                name: 'codes',
                word: 'expectedCodes',
                initial: now.expected_codes ?? '200',
                required: true,
                when: isHttp,
            },
            count('delay', 'checkInterval', 86400),
            count('timeout', 'checkTimeout', 86400),
            count('max_retries_down', 'checkFailures', 10),
        ],
        submit: v => {
            const body = {
                delay: v.delay,
                timeout: v.timeout,
                max_retries_down: v.max_retries_down,
                ...(isHttp(v) && { url_path: v.path, expected_codes: v.codes }),
            }
            return pool.monitor
                ? monitors.update(pool.monitor.id, body)
                : monitors.create({ ...CHECK, ...body, type: v.type, pool_id: pool.id })
        },
    }
}

const poolActions: Action<PoolRow>[] = [
    asking('@balancers.editPool', 'changeSettings', p => ({
        button: 'save',
        fields: [nameField(p.name), algorithmField(p.lb_algorithm), ...tlsFields(p)],
        submit: v => pools.update(p.id, { name: v.name, lb_algorithm: v.algorithm, ...tlsBody(v, p) }),
    })),
    asking('@balancers.check', 'healthCheck', healthCheck),
    asking(
        '@balancers.removeCheck',
        'removeHealthCheck',
        p => ({
            removes: [kindOf('healthCheck', p.monitor!.type)],
            text: t('removeHealthCheckText'),
            danger: true,
            submit: () => monitors.remove(p.monitor!.id),
        }),
        p => !!p.monitor,
    ),
    {
        id: '@balancers.deletePool',
        word: 'delete',
        sure: true,
        removes: p => p.members.map(memberName),
        run: p => pools.remove(p.id),
    },
]

const weightFields = (m?: Member): Field[] => [
    {
        name: 'weight',
        word: 'memberWeight',
        kind: 'number',
        min: 0,
        max: 256,
        required: true,
        initial: m?.weight ?? 1,
        hint: 'memberWeightHint',
    },
    { name: 'backup', word: 'backupMember', kind: 'check', initial: m?.backup },
]

function newMember(pool: PoolRow, port: number | undefined): Form {
    const choices = new Map<string, object>()
    const servers = async (): Promise<Option[]> =>
        (await namedPorts())
            .filter(isServer)
            .flatMap(p =>
                p.fixed_ips.map(f => {
                    choices.set(p.id + f.ip_address, { name: p.owner, address: f.ip_address, subnet_id: f.subnet_id })
                    return { value: p.id + f.ip_address, text: `${p.owner}, ${f.ip_address}` }
                }),
            )
            .concat({ value: OTHER, text: t('anotherAddress') })
    const other = (v: Values) => v.server === OTHER
    return {
        text: t('addMemberText', { name: nameOf(pool) }),
        fields: [
            pick('server', 'server', servers),
            { name: 'address', word: 'address', required: true, when: other },
            { name: 'subnet', word: 'subnet', kind: 'select', options: subnetOptions, when: other },
            portField('port', 'port', port),
            ...weightFields(),
        ],
        submit: v =>
            membersOf(pool.id).create({
                ...(choices.get(v.server) ?? { address: v.address.trim(), ...(v.subnet && { subnet_id: v.subnet }) }),
                protocol_port: v.port,
                weight: v.weight,
                backup: v.backup,
            }),
    }
}

const memberActions = (members: Collection<Member>): Action<Member>[] => [
    asking(
        '@balancers.editMember',
        'changeSettings',
        m => ({
            button: 'save',
            fields: weightFields(m),
            submit: v => members.update(m.id, { weight: v.weight, backup: v.backup }),
        }),
        undefined,
        memberName,
    ),
    {
        id: '@balancers.enableMember',
        word: 'turnOn',
        when: m => !m.admin_state_up,
        run: m => members.update(m.id, { admin_state_up: true }),
    },
    {
        id: '@balancers.disableMember',
        word: 'turnOff',
        when: m => m.admin_state_up,
        run: m => members.update(m.id, { admin_state_up: false }),
    },
    { id: '@balancers.removeMember', word: 'removeFromPool', sure: true, run: m => members.remove(m.id) },
]

function PoolSection({ pool, port }: { pool: PoolRow; port: number | undefined }) {
    const healthy = pool.members.filter(m => m.operating_status === 'ONLINE').length
    const check = pool.monitor
        ? t('healthyMembers', { healthy, all: pool.members.length, type: pool.monitor.type, delay: pool.monitor.delay })
        : t('noHealthCheck')
    return (
        <Section
            word="pool"
            heading={kindOf('pool', nameOf(pool))}
            about={
                <>
                    <Health of={pool} /> · {pool.protocol} · {t(ALGORITHMS[pool.lb_algorithm])} · {check}
                    {pool.tls_enabled && ` · ${t(pool.ca_tls_container_ref ? 'memberTls' : 'memberTlsUnverified')}`}
                </>
            }
            rows={pool.members}
            title={memberName}
            actions={memberActions(membersOf(pool.id))}
            empty="noPoolMembers"
            columns={[
                { word: 'poolMember', value: memberName, wide: true },
                { word: 'memberHealth', value: m => m.operating_status, show: m => <Health of={m} /> },
                { word: 'memberWeight', value: m => m.weight, minor: true },
                { word: 'backupMember', value: m => t(m.backup ? 'yes' : 'no'), minor: true },
            ]}
        >
            <Create minor action="@balancers.addMember" word="addPoolMember" form={() => newMember(pool, port)} />
            <Tools of={pool} actions={poolActions} />
        </Section>
    )
}

async function loadBalancer(id: string, signal: AbortSignal) {
    const balancer = await balancers.get(id, signal),
        of = { loadbalancer_id: id }
    const withParts = async (p: Pool): Promise<PoolRow> => ({
        ...p,
        members: await membersOf(p.id).where({}, signal),
        monitor: p.healthmonitor_id ? await monitors.get(p.healthmonitor_id, signal) : null,
    })
    const [itsListeners, itsPools, { stats }, [floating]] = await Promise.all([
        listeners.where(of, signal),
        pools.where(of, signal).then(found => Promise.all(found.map(withParts))),
        get<{ stats: BalancerStats }>('load-balancer', `/loadbalancers/${balancer.id}/stats`, signal),
        floatingIps.where({ port_id: balancer.vip_port_id }, signal),
    ])
    return {
        balancer: { ...balancer, floating: floating?.floating_ip_address },
        listeners: itsListeners,
        pools: itsPools,
        stats,
    }
}

function Balancer({ id }: { id: string }) {
    const { data, error } = useLive(
        'balancer ' + id,
        signal => loadBalancer(id, signal),
        d => pending(d.balancer),
    )
    if (!data) return <Awaited word="balancer" back={link('balancers')} error={error} />
    const { balancer: b, stats } = data
    return (
        <>
            <Head title={nameOf(b)} back={link('balancers')}>
                <Health of={b} />
                <Tools of={b} actions={balancerActions()} />
            </Head>
            <Trouble error={error ?? (b.status_reason && new Error(b.status_reason))} />
            <section class="card">
                <Facts
                    facts={[
                        ['address', <Copy text={b.vip_address} />],
                        ['floatingIp', b.floating && <Copy text={b.floating} />],
                        ['id', <Copy text={b.id} />],
                        ['host', b.host],
                        [
                            'connections',
                            t('openOfTotal', {
                                open: number(stats.active_connections),
                                total: number(stats.total_connections),
                            }),
                        ],
                        ['receivedAndSent', `${bytes(stats.bytes_in)} / ${bytes(stats.bytes_out)}`],
                    ]}
                />
            </section>
            <Section
                word="listeners"
                rows={data.listeners}
                actions={listenerActions(data.pools)}
                empty="noListeners"
                columns={[
                    { word: 'name', value: nameOf, wide: true },
                    { word: 'state', value: l => l.operating_status, show: l => <Health of={l} /> },
                    { word: 'port', value: l => `${l.protocol} ${l.protocol_port}` },
                    { word: 'pool', value: l => nameIn(data.pools, l.default_pool_id), minor: true },
                    { word: 'allowedCidrs', value: l => l.allowed_cidrs?.join(', ') || t('all'), minor: true },
                ]}
            >
                <Create
                    minor
                    action="@balancers.addListener"
                    word="addListener"
                    form={() => newListener(b.id, data.pools)}
                />
                <Create minor action="@balancers.addPool" word="addPool" form={() => newPool(b.id)} />
            </Section>
            {data.pools.map(p => (
                <PoolSection
                    key={p.id}
                    pool={p}
                    port={p.members[0]?.protocol_port ?? byId(data.listeners, p.listeners[0]?.id)?.protocol_port}
                />
            ))}
        </>
    )
}

function AllBalancers() {
    const live = useLive(
        'balancers',
        async signal => {
            const [all, floating] = await Promise.all([balancers.own(signal), floatingIps.own(signal)])
            return all.map((b): BalancerRow => ({
                ...b,
                floating: floating.find(f => f.port_id === b.vip_port_id)?.floating_ip_address,
            }))
        },
        all => all.some(pending),
    )
    return (
        <>
            <Head title={t('balancers')}>
                <Create action="@balancers.create" word="createBalancer" form={newBalancer} />
            </Head>
            <Table
                name="balancers"
                live={live}
                id={b => b.id}
                title={nameOf}
                href={b => link('balancers', b.id)}
                actions={changing(balancerActions())}
                empty="noBalancers"
                columns={[
                    { word: 'name', value: nameOf, wide: true },
                    { word: 'state', value: b => b.operating_status, show: b => <Health of={b} /> },
                    { word: 'address', value: b => b.vip_address, minor: true },
                    { word: 'floatingIp', value: b => b.floating, minor: true },
                    { word: 'listeners', value: b => b.listeners.length, right: true, minor: true },
                ]}
            />
        </>
    )
}

export function Balancers({ path: [id] }: { path: string[] }) {
    return id ? <Balancer id={id} /> : <AllBalancers />
}
