// Responses of the network service (compute/network).

export interface Resource {
    id: string
    project_id: string
}
export interface NamedResource extends Resource {
    name: string
    description: string
}

export interface Network extends NamedResource {
    status: string
    shared: boolean
    'router:external': boolean
    subnets: string[]
    mtu: number
    'provider:network_type'?: string // Only for admins.
}
export interface Subnet extends NamedResource {
    network_id: string
    cidr: string
    gateway_ip: string | null
    enable_dhcp: boolean
    dns_nameservers: string[]
}

export interface FixedIp {
    subnet_id: string
    ip_address: string
}

export interface Port extends NamedResource {
    network_id: string
    status: string
    mac_address: string
    device_id: string // Empty if it has none, as is device_owner.
    device_owner: string
    fixed_ips: FixedIp[]
    port_security_enabled: boolean
    security_groups: string[]
}

export interface Router extends NamedResource {
    status: string
    external_gateway_info: { network_id: string; enable_snat: boolean; external_fixed_ips: FixedIp[] } | null
}
export interface FloatingIp extends Resource {
    floating_ip_address: string
    port_id: string | null
    status: string
}
export interface SecurityGroup extends NamedResource {
    security_group_rules: SecurityGroupRule[]
}
export interface SecurityGroupRule extends Resource {
    security_group_id: string
    direction: 'ingress' | 'egress'
    ethertype: 'IPv4' | 'IPv6'
    protocol: string | null
    port_range_min: number | null
    port_range_max: number | null
    remote_group_id: string | null
}

export interface Agent {
    agent_type: string
    host: string
    alive: boolean
    heartbeat_timestamp: string | null
}

// -1 is no limit.
export interface QuotaDetail {
    limit: number
    used: number
}

export type Verdict = 'pass' | 'drop' | 'reject' | 'unknown'
export interface TraceStep {
    stage: string
    verdict: Verdict
    reason: string
    resources: Record<string, string>
    names?: Record<string, string> // Of those resources that have one.
    cause?: 'no_route'
    security_groups?: { id: string; name: string }[] // Those that were checked, if none allows the packet.
    nearest_rule?: { id: string; security_group_id: string; differs: 'port' | 'protocol' | 'remote' | 'ethertype' }
}
export interface NetworkTrace {
    source_ip: string
    destination_ip: string
    verdict: Verdict
    steps: TraceStep[]
}
