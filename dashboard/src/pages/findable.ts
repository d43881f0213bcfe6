// The lists that Search and All projects gather.
import { LIST_MAX, type Service } from '../base/api'
import { t, type Word } from '../base/words'
import { accountPath, swift } from '../objects/swift'

const BUCKETS_PAGE = 1000

export interface Thing {
    id: string
    name?: string | null
    status?: string
    created_at?: string | null
    project_id?: string
    owner?: string | null // Of an image.
    'os-extended-snapshot-attributes:project_id'?: string
    type?: string
    addresses?: Record<string, { addr: string }[]>
    bytes?: number
    cidr?: string
    network_id?: string
    floating_ip_address?: string
    vip_address?: string
}

export interface Listed {
    word: Word
    service: Service
    path: string
    key: string
    page: (thing: Thing) => string[]
    everywhere: string // The query for all projects. With none, an admin gets them all unless a project is named.
    kindOf?: (thing: Thing) => string // In the place of the word.
}

export const ownPage = (page: string) => (thing: Thing) => [page, thing.id]
export const listPage = (page: string) => () => [page]

export const listed = (
    word: Word,
    service: Service,
    path: string,
    key: string,
    page: Listed['page'],
    everywhere = '',
): Listed => ({ word, service, path, key, page, everywhere })

export const ALL_TENANTS = '?all_tenants=1'

// Servers, volumes, buckets and backups are not among these: All projects has a tab for each.
export const LISTS: Listed[] = [
    listed('image', 'image', '/images', 'images', listPage('images'), '?visibility=all'),
    listed('snapshot', 'volume', '/snapshots/detail', 'snapshots', listPage('snapshots'), ALL_TENANTS),
    listed('jobs.point', 'compute', '/recovery-points', 'recovery_points', listPage('recovery-points'), ALL_TENANTS),
    listed('search.schedule', 'compute', '/backup-schedules', 'schedules', listPage('schedules'), ALL_TENANTS),
    {
        ...listed('bin.page', 'compute', '/recycle-bin/entries', 'entries', listPage('recycle-bin'), ALL_TENANTS),
        kindOf: entry => t('search.binned', { kind: t(entry.type === 'server' ? 'server' : 'volume') }),
    },
    listed('network', 'network', '/networks', 'networks', ownPage('networks')),
    listed('subnet', 'network', '/subnets', 'subnets', subnet => ['networks', subnet.network_id!]),
    listed('router', 'network', '/routers', 'routers', ownPage('routers')),
    listed('floatingIp', 'network', '/floatingips', 'floatingips', listPage('floating')),
    listed('securityGroup', 'network', '/security-groups', 'security_groups', ownPage('security')),
    listed('balancer', 'load-balancer', '/loadbalancers', 'loadbalancers', ownPage('balancers')),
    listed('firewall', 'network', '/fwaas/firewall_groups', 'firewall_groups', listPage('firewalls')),
    listed('vpn', 'network', '/vpn/ipsec-site-connections', 'ipsec_site_connections', ownPage('vpn')),
    listed('policyGroup', 'network', '/grouppolicy/policy_target_groups', 'policy_target_groups', listPage('policy')),
]

export const ownerOf = (thing: Thing): string =>
    thing.project_id ?? thing.owner ?? thing['os-extended-snapshot-attributes:project_id'] ?? ''

export const addressesOf = (thing: Thing): string =>
    [
        ...Object.values(thing.addresses ?? {}).flatMap(all => all.map(one => one.addr)),
        thing.cidr,
        thing.floating_ip_address,
        thing.vip_address,
    ]
        .filter(Boolean)
        .join(' ')

export async function listBuckets(signal: AbortSignal, account = accountPath()): Promise<Thing[]> {
    const found: Thing[] = []
    for (;;) {
        const query = new URLSearchParams({ format: 'json', limit: `${BUCKETS_PAGE}`, marker: found.at(-1)?.id ?? '' })
        const answer = await swift('GET', `${account}?${query}`, { signal })
        const page = (await answer.json()) as { name: string; bytes: number }[]
        found.push(...page.map(({ name, bytes }) => ({ id: name, name, bytes })))
        if (page.length < BUCKETS_PAGE || found.length >= LIST_MAX) return found
    }
}
