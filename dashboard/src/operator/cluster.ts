// operator/cluster.ts - the answers of the cluster API (docs/api/cluster.md), and what follows from them.
import { call, get } from '../api/client'
import { type Live, useLive } from '../base/live'
import { language, t, type Word } from '../base/words'

export type Level = 'OK' | 'WARN' | 'ERROR'
export interface Health {
    status: Level
    checks: { name: string; status: Level; cause: string; fix: string; subject_id?: string; node?: number }[]
    unlisted?: Record<string, number>
}
export interface Tolerance {
    drives: number
    hosts: number
    zones: number
    regions: number
}
export interface Capacity {
    raw_bytes: number
    unusable_raw_bytes: number
    data_bytes: number
    free_data_bytes: number
}
export interface Policy {
    name: string
    default: boolean
    tolerates: Tolerance
    tolerates_now: Tolerance
    verified: boolean
    unreadable: boolean
    unavailable_partitions: number
    capacity: Capacity | null
}
export interface Machine {
    id: number
    name: string
    address: string | null
    roles: string[]
    up: boolean
    ready: boolean
    started: string | null
    version: string
}

export interface Disk {
    device: string
    model: string
    serial: string
    attached: boolean // Else the device name may be another disk's now.
}

export interface Drive {
    id: number
    node: number
    path: string
    state: 'in service' | 'out of service'
    why: string
    size_bytes: number
    used_bytes: number
    blob_bytes: number
    file_system: string | null
    class?: string
    disks?: Disk[]
}

export interface RingClass {
    name: string
    class: string
    metadata: boolean
    percent_on_class?: number // Missing where the class makes no difference.
}

export interface Status {
    nodes: Machine[]
    devices: Drive[]
    policies: Policy[]
    joinable: boolean
    public_address?: { address: string; node: number | null } | null
    drive_classes?: { rings: RingClass[] }
    rebuild?: { maintenance: number[] }
    health?: { checks: { name: string; subject_id?: string }[] }
}

export interface RingDrive {
    id: number
    weight: number
    wanted_weight?: number | null // null: it is to leave the ring.
    partitions: number
    joining: number
    out?: boolean
    other_class?: boolean
    progress?: { done: boolean; items_done: number; items_left: number }
}

export interface Ring {
    name: string
    moving: number
    moves_later?: number
    seconds_left?: number
    stuck?: string
    draft: boolean
    devices: RingDrive[]
}
export interface Rings {
    paused: boolean
    bytes_s: number
    rings: Ring[]
}

export const change = <T>(path: string, body: object = {}): Promise<T> => call('cluster', 'POST', path, body)
export const isMoving = (ring: Ring): boolean => ring.moving > 0 || (!ring.draft && !!ring.moves_later)
export const isUp = (drive: Drive): boolean => drive.state === 'in service'

export const getStatus = (signal?: AbortSignal): Promise<Status> => get('cluster', '/status', signal)
export const getRings = (signal?: AbortSignal): Promise<Rings> => get('cluster', '/rings', signal)
export const useStatus = (): Live<Status> =>
    useLive('cluster status', getStatus, status => !status.nodes.every(n => n.ready) || !status.devices.every(isUp))
export const useRings = (): Live<Rings> => useLive('cluster rings', getRings, ({ rings }) => rings.some(isMoving))

// Two nodes may have been given one host name.
export function machineName(status: Status | undefined, id: number): string {
    const name = status?.nodes.find(n => n.id === id)?.name
    if (!name) return t('ops.nodeNumber', { id })
    return status.nodes.some(n => n.name === name && n.id !== id) ? `${name} (${id})` : name
}

export function driveName(status: Status, id: number): string {
    const drive = status.devices.find(d => d.id === id)
    return drive ? `${machineName(status, drive.node)}:${drive.path}` : t('ops.driveNumber', { id })
}

export const sharesSpace = (status: Status, drive: Drive): boolean =>
    !!drive.file_system && status.devices.some(d => d.id !== drive.id && d.file_system === drive.file_system)

// A drive's place in all rings together.
export interface Share {
    held: number
    joining: number
    weight: number
    out: boolean
}

export function shareOf(rings: Ring[], id: number): Share {
    const places = rings.flatMap(ring => ring.devices.filter(d => d.id === id))
    return {
        held: places.reduce((sum, d) => sum + d.partitions, 0),
        joining: places.reduce((sum, d) => sum + d.joining, 0),
        weight: Math.max(0, ...places.map(d => (d.wanted_weight === undefined ? d.weight : (d.wanted_weight ?? 0)))),
        out: places.some(d => d.out),
    }
}

// Drives don't say which ring their data belongs to, so this is an average over all rings.
export function bytesPerReplica(status: Status, rings: Ring[]): number {
    const up = status.devices.filter(isUp)
    const stored = up.reduce((sum, d) => sum + (sharesSpace(status, d) ? d.blob_bytes : d.used_bytes), 0)
    const replicas = up.reduce((sum, d) => sum + shareOf(rings, d.id).held, 0)
    return replicas ? stored / replicas : 0
}

export function toleranceText(tolerance: Tolerance): string {
    const kinds: [number, Word, Word][] = [
        [tolerance.drives, 'ops.oneDrive', 'ops.someDrives'],
        [tolerance.hosts, 'ops.oneMachine', 'ops.someMachines'],
        [tolerance.zones, 'ops.oneZone', 'ops.someZones'],
        [tolerance.regions, 'ops.oneRegion', 'ops.someRegions'],
    ]
    const losses = kinds
        .filter(([count]) => count > 0)
        .map(([count, one, some]) => (count === 1 ? t(one) : t(some, { count })))
    return losses.length
        ? new Intl.ListFormat(language.value, { type: 'disjunction' }).format(losses)
        : t('ops.noFailure')
}

export function durationText(seconds: number): string {
    const units: [string, number][] = [
        ['day', 86400],
        ['hour', 3600],
        ['minute', 60],
    ]
    const [unit, size] = units.find(([, size]) => seconds >= 2 * size) ?? ['second', 1]
    return new Intl.NumberFormat(language.value, { style: 'unit', unit, unitDisplay: 'long' }).format(
        Math.max(1, Math.round(seconds / size)),
    )
}

export function timeLeft(seconds: number | undefined): string {
    if (seconds === undefined || seconds < 0) return t('ops.timeUnknown')
    return t('ops.timeLeft', { time: durationText(seconds) })
}
