// pages/floating.tsx - addresses from outside that lead to servers and load balancers.
import type { Json } from '../base/api'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { t } from '../base/words'
import type { Field, Option } from '../ui/form'
import { Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { externalOptions, floatingIps, isServer, labelled, namedPorts, waysOut } from './neutron'
import { asking, byId, changing, Create, type Form, pick, stateColumn } from './resource'

export const createFloating = (network: string, port?: string): Promise<Json> => floatingIps.create({ floating_network_id: network, ...port && { port_id: port } })

async function reachable(network: string): Promise<Option[]> {
    const [all, wayOut] = await Promise.all([namedPorts(), waysOut()])
    return labelled(all.filter(p => !p.device_owner.startsWith('network:') && p.fixed_ips.some(f => wayOut(f.subnet_id).networks.includes(network))))
}
const port: Field = { name: 'port', word: 'leadsTo', kind: 'select', hint: 'floating.needsRouter', follows: 'network', options: v => reachable(v.network) }
const title = (f: Json): string => f.floating_ip_address

const actions: Action<Json>[] = [
    asking('@floating.connect', 'connect', f => ({
        fields: [{ ...port, required: true, options: () => reachable(f.floating_network_id) }], submit: v => floatingIps.update(f.id, { port_id: v.port }),
    }), f => !f.port_id, title),
    { id: '@floating.disconnect', word: 'disconnect', when: f => f.port_id, sure: true, keeps: 'disconnectAddressText', run: f => floatingIps.update(f.id, { port_id: null }) },
    { id: '@floating.release', word: 'release', sure: true, run: f => floatingIps.remove(f.id) },
]
const newAddress = (): Form => ({ button: 'getAddress', fields: [pick('network', 'outside', externalOptions), port], submit: v => createFloating(v.network, v.port) })

export function FloatingIps() {
    const live = useLive('floating', async signal => {
        const [addresses, ports] = await Promise.all([floatingIps.own(signal), namedPorts(signal)])
        return addresses.map((f): Json => ({ ...f, port: byId(ports, f.port_id) }))
    })
    const target = (f: Json): string => f.port?.label ?? f.fixed_ip_address
    return <>
        <Head title={t('floatingIps')}><Create action="@floating.create" word="getAddress" form={newAddress} /></Head>
        <Table name="floating" live={live} id={f => f.id} title={title} actions={changing(actions)} empty="noFloatingIps" columns={[
            { word: 'address', value: title }, { ...stateColumn, minor: true },
            { word: 'leadsTo', value: target, wide: true, show: f => f.port && isServer(f.port) ? <a href={link('servers', f.port.device_id)}>{target(f)}</a> : target(f) },
        ]} />
    </>
}
