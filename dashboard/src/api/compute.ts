// Responses of the compute service (compute/server/api).
import type { Specs } from './common'

export interface Flavor {
    id: string
    name: string
    description: string | null
    vcpus: number
    ram: number // MiB
    disk: number // GiB
    extra_specs: Specs
    'os-flavor-access:is_public': boolean
}

export interface FlavorAccess {
    tenant_id: string
}

export interface ServerAddress {
    addr: string
    'OS-EXT-IPS:type': 'fixed' | 'floating'
}

export interface Server {
    id: string
    name: string
    status: string
    'OS-EXT-STS:task_state': string | null
    flavor: Pick<Flavor, 'vcpus' | 'ram' | 'disk'> & { original_name: string }
    addresses: Record<string, ServerAddress[]> // By the network's name.
    key_name: string | null
    image: { id: string } | '' // Empty if the server starts from a volume.
}

// One entry for each virtual CPU, disk and interface. CPU time is in nanoseconds.
export interface ServerCounters {
    cpu_details: { time: number }[]
    disk_details: { read_bytes: number; write_bytes: number }[]
    nic_details: { rx_octets: number; tx_octets: number }[]
}

export interface Hypervisor {
    id: string
    hypervisor_hostname: string
    state: 'up' | 'down'
    vcpus: number
    vcpus_used: number
    memory_mb: number
    memory_mb_used: number
    local_gb: number
    local_gb_used: number
}
