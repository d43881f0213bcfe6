// operator/preview.tsx - a change of the rings: what it moves, and making it.
import { bytes, number } from '../base/format'
import { undoable } from '../base/steps'
import { t } from '../base/words'
import {
    bytesPerReplica,
    type Capacity,
    change,
    driveName,
    getRings,
    getStatus,
    shareOf,
    type Status,
    type Tolerance,
    toleranceText,
} from './cluster'

const DRIVES_SHOWN = 8

export interface RingChange {
    action: 'add' | 'remove' | 'set-weight'
    devices: number[]
    weight?: number
}

interface RingPreview {
    name: string
    moves: number
    slots: number
    devices: { id: number; before: number; after: number }[]
    tolerates_before: Tolerance
    tolerates: Tolerance
    capacity?: Capacity | null
    warning?: string
}

const percent = (share: number): string => `${number(share * 100, 1)}%`
const sum = (values: number[]): number => values.reduce((all, value) => all + value, 0)

function Shares({ status, rings }: { status: Status; rings: RingPreview[] }) {
    const places = rings.flatMap(ring => ring.devices),
        slots = sum(rings.map(ring => ring.slots))
    const drives = [...new Set(places.map(d => d.id))]
        .map(id => ({
            id,
            before: sum(places.filter(d => d.id === id).map(d => d.before)),
            after: sum(places.filter(d => d.id === id).map(d => d.after)),
        }))
        .filter(d => d.before !== d.after)
        .sort((a, b) => Math.abs(b.after - b.before) - Math.abs(a.after - a.before))
    if (!drives.length) return null
    return (
        <table>
            <thead>
                <tr>
                    <th>{t('ops.drive')}</th>
                    <th class="right">{t('ops.shareOfData')}</th>
                </tr>
            </thead>
            <tbody>
                {drives.slice(0, DRIVES_SHOWN).map(d => (
                    <tr key={d.id}>
                        <td>{driveName(status, d.id)}</td>
                        <td class="right">
                            {percent(d.before / slots)} → {percent(d.after / slots)}
                        </td>
                    </tr>
                ))}
                {drives.length > DRIVES_SHOWN && (
                    <tr>
                        <td colSpan={2}>{t('andMore', { count: drives.length - DRIVES_SHOWN })}</td>
                    </tr>
                )}
            </tbody>
        </table>
    )
}

function warningsOf(ring: RingPreview): string[] {
    const kinds = Object.keys(ring.tolerates) as (keyof Tolerance)[]
    const weaker = kinds.some(kind => ring.tolerates[kind] < ring.tolerates_before[kind])
    const text = t('ops.weaker', {
        ring: ring.name,
        after: toleranceText(ring.tolerates),
        before: toleranceText(ring.tolerates_before),
    })
    return [...(weaker ? [text] : []), ...(ring.warning ? [ring.warning] : [])]
}

export async function previewOf(request: RingChange) {
    const [preview, status, now] = await Promise.all([
        change<{ rings: RingPreview[]; staged: boolean }>('/rings/preview', request),
        getStatus(),
        getRings(),
    ])
    const rings = preview.rings
    const moves = sum(rings.map(ring => ring.moves)),
        slots = sum(rings.map(ring => ring.slots))
    const warnings = [
        ...new Set(rings.flatMap(warningsOf)),
        ...(preview.staged ? [t('ops.stagedToo')] : []),
        ...(now.paused ? [t('ops.pausedToo')] : []),
    ]
    if (status.policies.some(policy => policy.unavailable_partitions)) warnings.unshift(t('ops.unavailableNow'))
    return (
        <div class="preview">
            <p>
                <b>
                    {t('ops.moves', {
                        share: percent(moves / slots),
                        count: number(moves),
                        size: bytes(moves * bytesPerReplica(status, now.rings)),
                    })}
                </b>
            </p>
            {warnings.map(text => (
                <p key={text} class="caution">
                    {text}
                </p>
            ))}
            <Shares status={status} rings={rings} />
            <table>
                <thead>
                    <tr>
                        <th>{t('storagePolicy')}</th>
                        <th class="right">{t('ops.capacity')}</th>
                    </tr>
                </thead>
                <tbody>
                    {status.policies.map(policy => (
                        <tr key={policy.name}>
                            <td>{policy.name}</td>
                            <td class="right">
                                {bytes(policy.capacity?.data_bytes)} →{' '}
                                {bytes(rings.find(ring => ring.name === 'object-' + policy.name)?.capacity?.data_bytes)}
                            </td>
                        </tr>
                    ))}
                </tbody>
            </table>
        </div>
    )
}

// The new drive gets what the old one had, or would have had if it was rebuilt elsewhere meanwhile.
export async function replacementPreview(id: number) {
    const [status, { rings }] = await Promise.all([getStatus(), getRings()])
    const shares = status.devices.map(d => shareOf(rings, d.id)),
        own = shareOf(rings, id)
    const slots = sum(shares.map(share => share.held))
    const moves = own.out ? Math.round((slots * own.weight) / sum(shares.map(share => share.weight))) : own.held
    return (
        <div class="preview">
            <p>
                <b>
                    {t('ops.moves', {
                        share: percent(moves / slots),
                        count: number(moves),
                        size: bytes(moves * bytesPerReplica(status, rings)),
                    })}
                </b>
            </p>
            {rings.some(ring => ring.draft) && <p class="caution">{t('ops.stagedDelay')}</p>}
        </div>
    )
}

// A change that stayed staged would be applied with the next one. Somebody else's staged changes are never discarded.
export async function applyChange(request: RingChange) {
    const staged = (await getRings()).rings.some(ring => ring.draft)
    await undoable(async step => {
        await step(
            () => change('/rings/change', request),
            async () => staged || change('/rings/discard'),
        )
        await change('/rings/apply')
    })
}
