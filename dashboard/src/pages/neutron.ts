// The core collections of the network service, and choices made from them.
import type { PolicyTarget, PolicyTargetGroup } from '../api/group-policy'
import type { FloatingIp, Network, Port, Router, SecurityGroup, SecurityGroupRule, Subnet } from '../api/network'
import { has, isAdmin } from '../base/session'
import type { Word } from '../base/words'
import type { Option } from '../ui/form'
import { byId, Collection, mine, named, nameIn, nameOf } from './resource'
import { listServers } from './nova'

export type LabelledSubnet = Subnet & { label: string }
export type NamedPort = Port & { owner: string; label: string }

export const networks = new Collection<Network>('networks', 'network')
export const subnets = new Collection<Subnet>('subnets', 'subnet')
export const routers = new Collection<Router>('routers', 'router')
export const ports = new Collection<Port>('ports', 'port')
export const floatingIps = new Collection<FloatingIp>('floatingips', 'floatingip')
export const securityGroups = new Collection<SecurityGroup>('security-groups', 'security_group')
export const securityRules = new Collection<SecurityGroupRule>('security-group-rules', 'security_group_rule')
export const policyGroups = new Collection<PolicyTargetGroup>('grouppolicy/policy_target_groups', 'policy_target_group')
export const policyTargets = new Collection<PolicyTarget>('grouppolicy/policy_targets', 'policy_target')

export const addressesOf = (port: Port): string[] => port.fixed_ips.map(f => f.ip_address)
export const isInterface = (port: Port): boolean => port.device_owner.includes('interface')
export const isServer = (port: Port): boolean => port.device_owner.startsWith('compute:')
export const externalNetworks = (): Promise<Network[]> => networks.where({ 'router:external': 'true' })
export const externalOptions = async (): Promise<Option[]> => named(await externalNetworks())

// The project's subnets and those of shared networks, each with a 'label'.
export async function usableSubnets(signal?: AbortSignal): Promise<LabelledSubnet[]> {
    const [nets, all] = await Promise.all([networks.usable(signal), subnets.where({}, signal)])
    const usable = nets.filter(n => !n['router:external'] || n.shared)
    return all
        .filter(s => byId(usable, s.network_id))
        .map(s => ({ ...s, label: `${nameIn(nets, s.network_id)}, ${s.cidr}` }))
}

// Where the ports of a subnet can get floating IPs, or else why they cannot.
export interface WayOut {
    networks: string[]
    note?: Word
}

export async function waysOut(): Promise<(subnetId: string) => WayOut> {
    const [outside, allSubnets, allRouters, interfaces] = await Promise.all([
        externalNetworks(),
        subnets.where({}),
        routers.where({}),
        ports.where({ device_owner: 'network:router_interface' }),
    ])
    const none = (note: Word): WayOut => ({ networks: [], note })
    return id => {
        const subnet = byId(allSubnets, id)
        const its = interfaces
            .filter(p => p.fixed_ips.some(f => f.subnet_id === id))
            .map(p => byId(allRouters, p.device_id))
        const gateways = its.flatMap(router => router?.external_gateway_info?.network_id ?? [])
        if (!outside.length) return none('floating.noOutside')
        if (byId(outside, subnet?.network_id)) return none('floating.isOutside')
        if (subnet?.cidr.includes(':')) return none('floating.onlyIpv4')
        if (gateways.length) return { networks: gateways }
        // The routers of other projects are hidden.
        if (its.includes(undefined) || !subnet || !(mine(subnet) || isAdmin()))
            return { networks: outside.map(n => n.id), note: 'floating.unsure' }
        return none(its.length ? 'floating.noGateway' : 'floating.noRouter')
    }
}

export const labelled = (things: { id: string; label: string }[]): Option[] =>
    things.map(x => ({ value: x.id, text: x.label }))
export const subnetOptions = async (): Promise<Option[]> => labelled(await usableSubnets())
export const ownSubnetOptions = async (): Promise<Option[]> => labelled((await usableSubnets()).filter(mine))

// The project's ports, each with the name of its server or router as 'owner', and a 'label'.
export async function namedPorts(signal?: AbortSignal): Promise<NamedPort[]> {
    const [all, own, servers] = await Promise.all([
        ports.own(signal),
        routers.own(signal),
        has('compute') ? listServers(signal) : [],
    ])
    const devices = new Map([...own, ...servers].map(d => [d.id, d]))
    return all.map(p => {
        const owner = nameOf(devices.get(p.device_id) ?? p)
        return { ...p, owner, label: `${owner}, ${addressesOf(p).join(', ')}` }
    })
}
