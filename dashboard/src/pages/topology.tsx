// pages/topology.tsx - draws networks as columns, and what is connected to them as rows between.
import type { Json } from '../base/api'
import { link } from '../base/route'
import { t } from '../base/words'
import { nameOf } from './resource'

const COLUMN = 224, ROW = 46, TOP = 62, BOX = 130, BOX_HIGH = 34, LEFT = 30
const DEVICES_MAX = 300   // More is no picture any more; the lists have all.

interface Device { id: string, name: string, kind: 'router' | 'server', href: string, links: { network: string, address: string }[] }

// Routers first: they join the columns.
export function devicesOf(routers: Json[], servers: Json[], ports: Json[]): Device[] {
    const links = new Map<string, Device['links']>()
    // A gateway's port belongs to no project, so only its router tells of it.
    const gateways = routers.filter(r => r.external_gateway_info).map(({ id, external_gateway_info: g }) => ({ device_id: id, network_id: g.network_id, fixed_ips: g.external_fixed_ips ?? [] }))
    for (const port of [...gateways, ...ports]) {
        const of = links.get(port.device_id) ?? [], address = port.fixed_ips.map((f: Json) => f.ip_address).join(', ')
        const same = of.find(l => l.network === port.network_id)
        if (same) same.address += ', ' + address
        else of.push({ network: port.network_id, address })
        links.set(port.device_id, of)
    }
    return [
        ...routers.map((r): Device => ({ id: r.id, name: nameOf(r), kind: 'router', href: link('routers', r.id), links: links.get(r.id) ?? [] })),
        ...servers.map((s): Device => ({ id: s.id, name: nameOf(s), kind: 'server', href: link('servers', s.id), links: links.get(s.id) ?? [] })),
    ]
}

export const cut = (text: string, size: number): string => text.length > size ? text.slice(0, size - 1) + '…' : text

// A device takes the gaps from its first column to its last; those that do not meet share a row.
export function place(devices: Device[], column: (network: string) => number): { device: Device, first: number, row: number }[] {
    const free: number[][] = []   // By column: rows that are taken.
    return devices.map(device => {
        const at = device.links.map(l => column(l.network)).filter(c => c >= 0)
        const first = at.length ? Math.min(...at) : 0, last = Math.max(first, ...at.map(c => c - 1))
        let row = 0
        const gaps = Array.from({ length: last - first + 1 }, (_, i) => free[first + i] ??= [])
        while (gaps.some(gap => gap[row])) row++
        for (const gap of gaps) gap[row] = 1
        return { device, first, row }
    })
}

function byNetwork(things: Json[]): Map<string, Json[]> {
    const groups = new Map<string, Json[]>()
    for (const thing of things) {
        const group = groups.get(thing.network_id) ?? []
        group.push(thing)
        groups.set(thing.network_id, group)
    }
    return groups
}

export function Topology({ networks, subnets, routers, servers, ports }: Record<'networks' | 'subnets' | 'routers' | 'servers' | 'ports', Json[]>) {
    const portsOf = byNetwork(ports), subnetsOf = byNetwork(subnets)
    // The outside is at the left; then the networks that are used most.
    const weight = (n: Json) => (n['router:external'] ? 1e6 : 0) + (portsOf.get(n.id)?.length ?? 0)
    const columns = [...networks].sort((a, b) => weight(b) - weight(a))
    const number = new Map(columns.map((n, i) => [n.id as string, i]))
    const column = (network: string) => number.get(network) ?? -1, x = (index: number) => LEFT + index * COLUMN
    const all = devicesOf(routers, servers, ports), placed = place(all.slice(0, DEVICES_MAX), column)
    const height = TOP + Math.max(2, ...placed.map(p => p.row + 1)) * ROW + 10, width = x(columns.length) + 20
    return <div class="topology card">
        <svg width={width} height={height} role="group" aria-label={t('topologyOf', { networks: columns.length, devices: all.length })}>
            {columns.map((n, i) => <a key={n.id} href={link('networks', n.id)}>
                <g class={`net n${i % 6}`}><rect x={x(i) - 4} y={TOP - 14} width={8} height={height - TOP + 8} rx={4} />
                    <text x={x(i) - 4} y={16}>{cut(nameOf(n), 26)}</text>
                    <text class="small" x={x(i) - 4} y={33}>{cut((subnetsOf.get(n.id) ?? []).map(s => s.cidr).join(', '), 32)}</text></g></a>)}
            {placed.map(({ device: d, first, row }) => {
                const y = TOP + row * ROW + ROW / 2 - 6, box = x(first) + 28, middle = box + BOX / 2
                const links = d.links.filter(l => column(l.network) >= 0), near = links.find(l => column(l.network) === first)
                return <g key={d.id} class={d.kind}>
                    {links.map(l => <g key={l.network + l.address}>
                        <line x1={x(column(l.network)) + (l === near ? 4 : -4)} x2={l === near ? box : box + BOX} y1={y} y2={y} />
                        {l !== near && <text class="small" x={x(column(l.network)) - 8} y={y - 4} text-anchor="end">{cut(l.address, 12)}</text>}</g>)}
                    <a href={d.href}><title>{`${d.name} ${d.links.map(l => l.address).join(', ')}`}</title>
                        <rect x={box} y={y - BOX_HIGH / 2} width={BOX} height={BOX_HIGH} rx={d.kind === 'router' ? 17 : 5} />
                        <text x={middle} y={near ? y - 1 : y + 4} text-anchor="middle">{cut(d.name, 16)}</text>
                        {near && <text class="small" x={middle} y={y + 12} text-anchor="middle">{cut(near.address, 20)}</text>}</a>
                </g>
            })}
        </svg>
        {all.length > placed.length && <p class="empty">{t('moreDevices', { count: all.length - placed.length })}</p>}
    </div>
}
