// One list of all that the project has, to find something by its name, ID or address.
import { useEffect } from 'preact/hooks'
import { get, list } from '../api/client'
import { LIST_MAX, type Service } from '../base/api'
import { useGathered } from '../base/gathered'
import { link } from '../base/route'
import { isAdmin, session } from '../base/session'
import { t, type Word } from '../base/words'
import { accountPath, swift } from '../objects/swift'
import { Trouble } from '../ui/notices'
import { Head } from '../ui/parts'
import { Table } from '../ui/table'

const BUCKETS_PAGE = 1000

export interface Thing {
    id: string
    name?: string | null
    addresses?: Record<string, { addr: string }[]>
    bytes?: number
    cidr?: string
    network_id?: string
    floating_ip_address?: string
    vip_address?: string
}

interface Kind {
    word: Word
    service: Service
    load: (signal: AbortSignal) => Promise<Thing[]>
    href: (thing: Thing) => string
}

type Row = { key: string; name: string; kind: string; addresses: string; href: string }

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

async function keyPairs(signal: AbortSignal): Promise<Thing[]> {
    const { keypairs } = await get<{ keypairs: { keypair: { name: string } }[] }>('compute', '/os-keypairs', signal)
    return keypairs.map(({ keypair: { name } }) => ({ id: name, name }))
}

const ownPage = (page: string) => (thing: Thing) => link(page, thing.id)
const listPage = (page: string) => () => link(page)

function kinds(): Kind[] {
    const own = '?project_id=' + session.value!.project!.id
    const kind = (word: Word, service: Service, path: string, key: string, href: Kind['href']): Kind => ({
        word,
        service,
        href,
        load: signal => list<Thing>(service, path, key, signal),
    })
    const forAdmins = [
        kind('admin.users', 'identity', '/users', 'users', ownPage('users')),
        kind('admin.groups', 'identity', '/groups', 'groups', ownPage('groups')),
        kind('admin.projects', 'identity', '/projects', 'projects', ownPage('projects')),
    ]
    return [
        kind('servers', 'compute', '/servers/detail', 'servers', ownPage('servers')),
        kind('images', 'image', '/images', 'images', listPage('images')),
        { word: 'keyPairs', service: 'compute', load: keyPairs, href: listPage('keys') },
        { word: 'buckets', service: 'object-store', load: listBuckets, href: ownPage('objects') },
        kind('volumes', 'volume', '/volumes', 'volumes', ownPage('volumes')),
        kind('snapshots', 'volume', '/snapshots', 'snapshots', listPage('snapshots')),
        kind('volumeBackups', 'volume', '/backups', 'backups', listPage('backups')),
        kind('recoveryPoints', 'compute', '/recovery-points', 'recovery_points', listPage('recovery-points')),
        kind('schedules', 'compute', '/backup-schedules', 'schedules', listPage('schedules')),
        kind('networks', 'network', '/networks' + own, 'networks', ownPage('networks')),
        kind('subnets', 'network', '/subnets' + own, 'subnets', s => link('networks', s.network_id!)),
        kind('routers', 'network', '/routers' + own, 'routers', ownPage('routers')),
        kind('floatingIps', 'network', '/floatingips' + own, 'floatingips', listPage('floating')),
        kind('securityGroups', 'network', '/security-groups' + own, 'security_groups', ownPage('security')),
        kind('balancers', 'load-balancer', '/loadbalancers' + own, 'loadbalancers', ownPage('balancers')),
        kind('firewalls', 'network', '/fwaas/firewall_groups' + own, 'firewall_groups', listPage('firewalls')),
        kind('vpn', 'network', '/vpn/ipsec-site-connections' + own, 'ipsec_site_connections', ownPage('vpn')),
        kind(
            'policyGroups',
            'network',
            '/grouppolicy/policy_target_groups' + own,
            'policy_target_groups',
            listPage('policy'),
        ),
        ...(isAdmin() ? forAdmins : []),
    ]
}

export const addressesOf = (server: Thing): string[] =>
    Object.values(server.addresses ?? {}).flatMap(all => all.map(one => one.addr))

function rowOf(kind: Kind, thing: Thing): Row {
    return {
        key: `${thing.id} ${kind.word}`,
        name: thing.name || thing.floating_ip_address || thing.id,
        kind: t(kind.word),
        addresses: [...addressesOf(thing), thing.cidr, thing.floating_ip_address, thing.vip_address]
            .filter(Boolean)
            .join(' '),
        href: kind.href(thing),
    }
}

export function Search() {
    const found = useGathered(kinds(), async (kind, signal) =>
        (await kind.load(signal)).map(thing => rowOf(kind, thing)),
    )
    useEffect(() => document.querySelector<HTMLElement>('[data-find]')?.focus(), [])
    return (
        <>
            <Head title={t('search')} />
            {found.errors.map(error => (
                <Trouble key={error.message} error={error} />
            ))}
            <Table
                name="search"
                live={found}
                id={row => row.key}
                title={row => row.name}
                href={row => row.href}
                empty="nothingFound"
                columns={[
                    { word: 'name', value: row => row.name, wide: true },
                    { word: 'kind', value: row => row.kind },
                    { word: 'addresses', value: row => row.addresses, minor: true },
                ]}
            />
        </>
    )
}
