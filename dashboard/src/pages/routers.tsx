// Routers, and the subnets that they join.
import { call } from '../api/client'
import type { Port, Router } from '../api/network'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { isAdmin } from '../base/session'
import { t } from '../base/words'
import { Trouble } from '../ui/notices'
import { Copy, Facts, Head, State } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { externalOptions, isInterface, ownSubnetOptions, ports, routers, usableSubnets } from './neutron'
import {
    asking,
    Awaited,
    byId,
    changing,
    Create,
    type Form,
    kindOf,
    nameField,
    nameOf,
    pick,
    renaming,
    Section,
    stateColumn,
    Tools,
} from './resource'

interface Link {
    id: string
    name: string
    cidr: string | undefined
    address: string
    status: string
}
type RouterRow = Router & { links: Link[] }

export const createRouter = (name: string, outside?: string): Promise<Router> =>
    routers.create({ name, ...(outside && { external_gateway_info: { network_id: outside } }) })
export const connect = (router: string, subnet: string): Promise<unknown> =>
    call('network', 'PUT', `/routers/${router}/add_router_interface`, { subnet_id: subnet })
const disconnect = (router: string, subnet: string) =>
    call('network', 'PUT', `/routers/${router}/remove_router_interface`, { subnet_id: subnet })
export const removeRouter = (r: Router): Promise<unknown> => routers.remove(r.id + '?cascade=true')
const outsideOf = (r: Router): string =>
    r.external_gateway_info?.external_fixed_ips?.map(f => f.ip_address).join(', ') ?? ''

const newRouter = (): Form => ({
    fields: [nameField(), { name: 'outside', word: 'outside', kind: 'select', options: externalOptions }],
    submit: v => createRouter(v.name, v.outside),
})

const routerActions: Action<RouterRow>[] = [
    asking('@routers.addSubnet', 'addSubnet', r => ({
        button: 'connect',
        fields: [pick('subnet', 'subnet', async () => (await ownSubnetOptions()).filter(o => !byId(r.links, o.value)))],
        submit: v => connect(r.id, v.subnet),
    })),
    asking('@routers.setOutside', 'setOutside', r => ({
        button: 'save',
        fields: [
            {
                name: 'outside',
                word: 'outside',
                kind: 'select',
                options: externalOptions,
                initial: r.external_gateway_info?.network_id ?? '',
            },
            {
                name: 'snat',
                word: 'snat',
                hint: 'snatHint',
                kind: 'check',
                initial: r.external_gateway_info?.enable_snat ?? true,
                when: v => isAdmin() && !!v.outside,
            },
        ],
        submit: ({ outside, snat }) =>
            routers.update(r.id, {
                external_gateway_info: outside
                    ? { network_id: outside, ...(isAdmin() && { enable_snat: snat }) }
                    : null,
            }),
    })),
    renaming('@routers.rename', (r, name) => routers.update(r.id, { name })),
    {
        id: '@routers.delete',
        word: 'delete',
        sure: true,
        removes: r => r.links.map(l => kindOf('connection', l.name)),
        run: removeRouter,
    },
]

// Each router with its 'links': one for each subnet.
async function withLinks(found: Router[], itsPorts: Port[], signal: AbortSignal): Promise<RouterRow[]> {
    const subnets = await usableSubnets(signal)
    return found.map(r => ({
        ...r,
        links: itsPorts
            .filter(p => p.device_id === r.id && isInterface(p))
            .flatMap(p =>
                p.fixed_ips.map(f => {
                    const subnet = byId(subnets, f.subnet_id)
                    return {
                        id: f.subnet_id,
                        name: subnet?.label ?? f.ip_address,
                        cidr: subnet?.cidr,
                        address: f.ip_address,
                        status: p.status,
                    }
                }),
            ),
    }))
}

function RouterPage({ id }: { id: string }) {
    const { data: r, error } = useLive(
        'router ' + id,
        async signal =>
            (await withLinks([await routers.get(id, signal)], await ports.where({ device_id: id }, signal), signal))[0],
    )
    if (!r) return <Awaited word="router" back={link('routers')} error={error} />
    return (
        <>
            <Head title={nameOf(r)} back={link('routers')}>
                <State state={r.status} />
                <Tools of={r} actions={routerActions} />
            </Head>
            <Trouble error={error} />
            <section class="card">
                <Facts
                    facts={[
                        ['id', <Copy text={r.id} />],
                        ['outside', outsideOf(r) || t('none')],
                        ['snat', t(r.external_gateway_info?.enable_snat ? 'yes' : 'no')],
                    ]}
                />
            </section>
            <Section
                word="subnets"
                rows={r.links}
                columns={[
                    { word: 'subnet', value: nameOf },
                    { word: 'address', value: l => l.address },
                    { ...stateColumn, minor: true },
                ]}
                actions={[
                    {
                        id: '@routers.disconnect',
                        word: 'disconnect',
                        sure: true,
                        keeps: 'disconnectSubnetText',
                        run: l => disconnect(r.id, l.id),
                    },
                ]}
            />
        </>
    )
}

function AllRouters() {
    const live = useLive('routers', async signal =>
        withLinks(...(await Promise.all([routers.own(signal), ports.own(signal)])), signal),
    )
    return (
        <>
            <Head title={t('routers')}>
                <Create action="@routers.create" word="createRouter" form={newRouter} />
            </Head>
            <Table
                name="routers"
                live={live}
                id={r => r.id}
                title={nameOf}
                href={r => link('routers', r.id)}
                actions={changing(routerActions)}
                empty="noRouters"
                columns={[
                    { word: 'name', value: nameOf, wide: true },
                    stateColumn,
                    { word: 'subnets', value: r => r.links.map(l => l.cidr).join(', '), minor: true },
                    { word: 'outside', value: outsideOf, minor: true },
                ]}
            />
        </>
    )
}

export function Routers({ path: [id] }: { path: string[] }) {
    return id ? <RouterPage id={id} /> : <AllRouters />
}
