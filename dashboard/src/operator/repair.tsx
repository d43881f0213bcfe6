// operator/repair.tsx - data on its way: the rebalance of rings and the repair of blobs, with progress and time left.
import { get } from '../api/client'
import { bytes, number } from '../base/format'
import { type Live, useLive } from '../base/live'
import { t, type Word } from '../base/words'
import { ask } from '../ui/dialog'
import { List } from '../ui/list'
import { perform, Trouble } from '../ui/notices'
import { Button, Head } from '../ui/parts'
import {
    change,
    driveName,
    isMoving,
    machineName,
    type Ring,
    type RingDrive,
    type Rings,
    type Status,
    timeLeft,
    useRings,
    useStatus,
} from './cluster'
import { Mark } from './verdict'

const MIB = 1024 ** 2
const UNLIMITED = 2 ** 50 // The rate of a rebalance without a limit.

interface NodeRepair {
    node: number
    error?: string
    walking: boolean
    repair_paused: boolean
    fragments_looked: number
    fragments_left: number
    blobs_queued: number
    blobs_degraded: number
    blobs_endangered: number
    blobs_lost: number
    bytes_written: number
    seconds_left: number
}

interface Repair {
    limit_per_drive: boolean
    repair: { paused: boolean; bytes_per_s: number }
    nodes: NodeRepair[]
}

function Progress({ done, left, seconds }: { done: number; left: number; seconds?: number }) {
    const share = done + left ? done / (done + left) : 0
    return (
        <div class="fill">
            <progress value={share} max={1} aria-label={t('progress')} />
            {number(Math.min(99, Math.floor(share * 100)))}%
            {seconds !== undefined && <small>{timeLeft(seconds)}</small>}
        </div>
    )
}

const isRepairing = (node: NodeRepair): boolean => node.walking || node.blobs_queued > 0
const sum = (values: number[]): number => values.reduce((all, value) => all + value, 0)

export const useRepair = (): Live<Repair> =>
    useLive(
        'cluster repair',
        signal => get('cluster', '/repair', signal),
        ({ nodes }) => nodes.some(isRepairing),
    )

// Of the current round. A drive's part counts by the partitions that it receives. Repair moves the data of object rings, so its progress is theirs.
export function Movement({ rings, paused: held, repair }: { rings: Ring[]; paused: boolean; repair?: Repair }) {
    const moving = rings.filter(isMoving)
    if (!moving.length) return <Mark kind="good">{t('ops.balanced')}</Mark>
    const ofObjects = (ring: Ring) => ring.name.startsWith('object-') && ring.moving > 0
    const working = moving.some(ofObjects) ? (repair?.nodes.filter(isRepairing) ?? []) : []
    const looked = sum(working.map(n => n.fragments_looked)),
        left = sum(working.map(n => n.fragments_left + n.blobs_queued))
    const repaired = left ? looked / (looked + left) : 1
    const shareOf = ({ progress: p }: RingDrive) =>
        p?.done ? 1 : p?.items_done ? p.items_done / (p.items_done + p.items_left) : 0
    const total = sum(moving.flatMap(ring => ring.devices).map(d => d.joining))
    const done = sum(
        moving.flatMap(ring => ring.devices.map(d => d.joining * Math.min(shareOf(d), ofObjects(ring) ? repaired : 1))),
    )
    const times = [
        ...moving.map(ring => ring.seconds_left ?? -1),
        ...working.map(n => n.seconds_left),
        ...(moving.some(ofObjects) && !working.length ? [-1] : []),
    ]
    const later = sum(moving.map(ring => ring.moves_later ?? 0)),
        paused = held || (moving.some(ofObjects) && !!repair?.repair.paused)
    return (
        <div class="movement">
            <Mark kind={paused ? 'warn' : 'busy'}>{t(paused ? 'ops.paused' : 'ops.moving')}</Mark>
            <Progress
                done={done}
                left={total - done}
                seconds={paused ? undefined : times.some(s => s < 0) ? -1 : Math.max(...times)}
            />
            {later > 0 && <small>{t('ops.laterRounds', { count: number(later) })}</small>}
        </div>
    )
}

function askLimit(title: Word, hint: Word, now: number | undefined, set: (bytesPerSecond: number) => Promise<unknown>) {
    ask({
        title: t(title),
        button: 'save',
        fields: [
            {
                name: 'limit',
                word: 'ops.mibPerSecond',
                hint,
                kind: 'number',
                min: 1,
                initial: now && now < UNLIMITED ? Math.ceil(now / MIB) : undefined,
            },
        ],
        submit: ({ limit }) => set((limit ?? 0) * MIB),
    })
}

function Staged({ rings, status }: { rings: Ring[]; status: Status }) {
    const drafts = rings.filter(ring => ring.draft)
    const edits = drafts
        .flatMap(ring => ring.devices)
        .filter(d => d.wanted_weight !== undefined && !d.other_class)
        .map(
            d =>
                `${driveName(status, d.id)}: ${t('ops.weight')} ${number(d.weight, 1)} → ${number(d.wanted_weight ?? 0, 1)}`,
        )
    const names = edits.length ? [...new Set(edits)] : drafts.map(ring => ring.name)
    const text = t('ops.firstRound', { count: number(drafts.reduce((sum, ring) => sum + (ring.moves_later ?? 0), 0)) })
    if (!drafts.length) return null
    return (
        <section class="card spaced">
            <div class="bar">
                <span>{t('ops.staged')}</span>
                <div class="tools">
                    <Button
                        action="@rings.discard"
                        word="ops.discard"
                        onClick={() =>
                            ask({
                                title: t('ops.discard'),
                                removes: names,
                                button: 'ops.discard',
                                danger: true,
                                submit: () => change('/rings/discard'),
                            })
                        }
                    />
                    <Button
                        action="@rings.apply"
                        word="ops.apply"
                        onClick={() =>
                            ask({
                                title: t('ops.apply'),
                                affects: names,
                                text,
                                button: 'ops.apply',
                                submit: () => change('/rings/apply'),
                            })
                        }
                    />
                </div>
            </div>
        </section>
    )
}

function Rebalance({ state, repair }: { state: Rings | undefined; repair: Repair | undefined }) {
    const pace = (body: object) => change('/rings/pace', body)
    return (
        <List
            word="ops.rebalance"
            rows={state?.rings}
            id={ring => ring.name}
            title={ring => ring.name}
            columns={[
                { word: 'ops.ring', value: ring => ring.name },
                {
                    word: 'progress',
                    value: ring => ring.moving,
                    wide: true,
                    show: ring =>
                        ring.stuck ? (
                            <Mark kind="bad">{ring.stuck}</Mark>
                        ) : (
                            <Movement rings={[ring]} paused={state!.paused} repair={repair} />
                        ),
                },
                { word: 'ops.replicasMoving', value: ring => number(ring.moving), right: true, minor: true },
            ]}
        >
            {state && (
                <>
                    <small>
                        {state.bytes_s < UNLIMITED
                            ? t('ops.limitPerDrive', { size: bytes(state.bytes_s) })
                            : t('ops.noLimit')}
                    </small>
                    <Button
                        action="@rings.limit"
                        word="ops.setLimit"
                        onClick={() =>
                            askLimit('ops.rebalanceLimit', 'ops.rebalanceLimitHint', state.bytes_s, limit =>
                                pace({ bytes_s: limit }),
                            )
                        }
                    />
                    {state.paused ? (
                        <Button
                            action="@rings.resume"
                            word="resume"
                            onClick={() => perform(() => pace({ paused: false }))}
                        />
                    ) : (
                        <Button
                            action="@rings.pause"
                            word="pause"
                            onClick={() => perform(() => pace({ paused: true }))}
                        />
                    )}
                </>
            )}
        </List>
    )
}

function RepairState({ node }: { node: NodeRepair }) {
    if (node.error) return <Mark kind="bad">{t('ops.noAnswer')}</Mark>
    if (node.blobs_lost) return <Mark kind="bad">{t('ops.check.dataUnavailable')}</Mark>
    if (node.repair_paused) return <Mark kind="warn">{t('ops.paused')}</Mark>
    if (!isRepairing(node))
        return node.blobs_degraded ? (
            <Mark kind="warn">{t('ops.waitsForDrive')}</Mark>
        ) : (
            <Mark kind="good">{t('ops.nothingToRepair')}</Mark>
        )
    return (
        <div class="movement">
            <Mark kind="busy">{t('ops.repairing')}</Mark>
            <Progress
                done={node.fragments_looked}
                left={node.fragments_left + node.blobs_queued}
                seconds={node.seconds_left}
            />
        </div>
    )
}

function Mending({ status, live: { data, error } }: { status: Status | undefined; live: Live<Repair> }) {
    const set = (body: object) => change('/repair', { what: 'repair', ...body })
    const count = (value: number | undefined) => (value === undefined ? '' : number(value))
    const limit = data?.repair.bytes_per_s ?? 0,
        own = data && !data.limit_per_drive && limit > 0 ? limit : undefined
    return (
        <>
            <Trouble error={error} />
            <List
                word="ops.repair"
                rows={data?.nodes.toSorted((a, b) => a.node - b.node)}
                id={n => String(n.node)}
                title={n => machineName(status, n.node)}
                columns={[
                    { word: 'ops.machine', value: n => machineName(status, n.node) },
                    { word: 'progress', value: n => n.fragments_left, show: n => <RepairState node={n} />, wide: true },
                    { word: 'ops.queued', value: n => count(n.blobs_queued), right: true, minor: true },
                    { word: 'ops.degraded', value: n => count(n.blobs_degraded), right: true },
                    { word: 'ops.endangered', value: n => count(n.blobs_endangered), right: true, minor: true },
                    { word: 'ops.unreadable', value: n => count(n.blobs_lost), right: true, minor: true },
                    { word: 'ops.written', value: n => bytes(n.bytes_written), right: true, minor: true },
                ]}
            >
                {data && (
                    <>
                        <small>
                            {limit < 0
                                ? t('ops.noLimit')
                                : t(own ? 'ops.limitPerMachine' : 'ops.limitPerDrive', { size: bytes(limit) })}
                        </small>
                        <Button
                            action="@repair.limit"
                            word="ops.setLimit"
                            onClick={() =>
                                askLimit('ops.repairLimit', 'ops.repairLimitHint', own, next =>
                                    set({ bytes_per_s: next }),
                                )
                            }
                        />
                        <Button
                            action="@repair.scan"
                            word="ops.scanNow"
                            onClick={() => perform(() => set({ start: true }), t('ops.scanBegun'))}
                        />
                        {data.repair.paused ? (
                            <Button
                                action="@repair.resume"
                                word="resume"
                                onClick={() => perform(() => set({ paused: false }))}
                            />
                        ) : (
                            <Button
                                action="@repair.pause"
                                word="pause"
                                onClick={() => perform(() => set({ paused: true }))}
                            />
                        )}
                    </>
                )}
            </List>
        </>
    )
}

export function RepairPage() {
    const status = useStatus().data,
        rings = useRings(),
        repair = useRepair()
    return (
        <div class="scroll">
            <Head title={t('ops.repairPage')} />
            <p class="note">{t('ops.repairNote')}</p>
            <Trouble error={rings.error} />
            {rings.data && status && <Staged rings={rings.data.rings} status={status} />}
            <Rebalance state={rings.data} repair={repair.data} />
            <Mending status={status} live={repair} />
        </div>
    )
}
