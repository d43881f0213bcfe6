// Responses of the load balancer service (compute/network/balancer).
import type { Resource } from './network'

export interface BalancerPart extends Resource {
    name: string
    admin_state_up: boolean
    provisioning_status: string
    operating_status: string
}

export interface LoadBalancer extends BalancerPart {
    vip_address: string
    vip_port_id: string
    vip_subnet_id: string
    listeners: { id: string }[]
    status_reason?: string // Only after a failure.
    host?: string // Only for admins.
}

export interface Listener extends BalancerPart {
    protocol: string
    protocol_port: number
    default_pool_id: string | null
    default_tls_container_ref: string | null
    allowed_cidrs: string[] | null
}

export interface Pool extends BalancerPart {
    protocol: string
    lb_algorithm: string
    tls_enabled: boolean
    ca_tls_container_ref: string | null
    healthmonitor_id: string | null
    listeners: { id: string }[]
}
export interface Member extends BalancerPart {
    address: string
    protocol_port: number
    weight: number
    backup: boolean
}

export interface HealthMonitor extends BalancerPart {
    type: string
    delay: number
    timeout: number
    max_retries: number
    max_retries_down: number
    url_path: string | null
    expected_codes: string | null
}

export interface BalancerStats {
    active_connections: number
    total_connections: number
    bytes_in: number
    bytes_out: number
}
