// operator/services.tsx - what the compute, volume and network services say of their hosts.
import { get } from '../api/client'
import type { ServiceStatus } from '../api/common'
import type { Hypervisor } from '../api/compute'
import type { Agent } from '../api/network'
import { ago, bytes } from '../base/format'
import { useLive } from '../base/live'
import { has } from '../base/session'
import { t } from '../base/words'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import { Meter, State } from '../ui/parts'
import { AutoRestart, HostServers, useHosts } from './hosts'

const MIB = 1024 ** 2,
    GIB = 1024 ** 3

export function Hypervisors() {
    const live = useLive('hypervisors', async signal =>
        has('compute')
            ? (await get<{ hypervisors: Hypervisor[] }>('compute', '/os-hypervisors/detail', signal)).hypervisors
            : [],
    )
    const { data: report, error } = useHosts()
    if (!live.data?.length) return <Trouble error={live.error} />
    return (
        <section>
            <h2>{t('ops.computeHosts')}</h2>
            <Trouble error={live.error ?? error} />
            {report && <AutoRestart on={report.auto_restart} />}
            <div class="cards">
                {live.data.map(host => (
                    <section key={host.id} class="card">
                        <h2>
                            {host.hypervisor_hostname} <State state={host.state} />
                        </h2>
                        {host.vcpus !== undefined && (
                            <>
                                <Meter word="cpus" used={host.vcpus_used} limit={host.vcpus} />
                                <Meter
                                    word="memory"
                                    used={host.memory_mb_used * MIB}
                                    limit={host.memory_mb * MIB}
                                    show={bytes}
                                />
                                <Meter
                                    word="localSpace"
                                    used={host.local_gb_used * GIB}
                                    limit={host.local_gb * GIB}
                                    show={bytes}
                                />
                            </>
                        )}
                        <HostServers host={report?.hosts.find(h => h.name === host.hypervisor_hostname)} />
                    </section>
                ))}
            </div>
        </section>
    )
}

// Each service lists its parts in its own way.
const sources = [
    { service: 'compute', path: '/os-services', key: 'services', name: 'binary' },
    { service: 'volume', path: '/os-services', key: 'services', name: 'binary' },
    { service: 'network', path: '/agents', key: 'agents', name: 'agent_type' },
] as const

type Listed = Partial<ServiceStatus & Agent> & { host: string }

interface ServiceRow {
    name: string
    host: string
    state: 'up' | 'down'
    seen?: string | null
}

async function listServices(signal: AbortSignal): Promise<ServiceRow[]> {
    const lists = await Promise.all(
        sources
            .filter(source => has(source.service))
            .map(async ({ service, path, key, name }) =>
                (await get<Record<string, Listed[]>>(service, path, signal))[key].map(s => ({
                    name: s[name]!,
                    host: s.host,
                    state: s.state ?? (s.alive ? 'up' : 'down'),
                    seen: s.updated_at ?? s.heartbeat_timestamp,
                })),
            ),
    )
    return lists.flat()
}

export function Services() {
    const live = useLive('services', listServices)
    return (
        <>
            <Trouble error={live.error} />
            <List
                word="services"
                rows={live.data}
                id={s => s.name + s.host}
                title={s => s.name}
                columns={[
                    { word: 'name', value: s => s.name },
                    { word: 'host', value: s => s.host },
                    { word: 'state', value: s => s.state, show: s => <State state={s.state} /> },
                    { word: 'lastSeen', value: s => ago(s.seen), minor: true },
                ]}
            />
        </>
    )
}
