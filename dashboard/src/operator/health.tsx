// operator/health.tsx - the verdict in full, and what each storage policy holds and survives.
import { get } from '../api/client'
import { bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { t } from '../base/words'
import { Trouble } from '../ui/notices'
import { Facts, Head } from '../ui/parts'
import {
    type Health,
    isUp,
    type Policy,
    type RingClass,
    sharesSpace,
    type Status,
    toleranceText,
    useRings,
    useStatus,
} from './cluster'
import { Movement, useRepair } from './repair'
import { Findings, Mark } from './verdict'

// "ssd", or "ssd (60%)" while a part is on other drives.
function classText(status: Status, wanted: (ring: RingClass) => boolean): string {
    const rings = status.drive_classes?.rings.filter(ring => wanted(ring) && ring.percent_on_class !== undefined) ?? []
    const percent = Math.min(...rings.map(ring => ring.percent_on_class ?? 0))
    const name = rings[0]?.class ?? ''
    return percent < 100 ? `${name} (${percent}%)` : name
}

function PolicyCard({ policy, status }: { policy: Policy; status: Status }) {
    const { capacity } = policy,
        now = toleranceText(policy.tolerates_now),
        usually = toleranceText(policy.tolerates)
    const share = capacity ? 1 - capacity.free_data_bytes / capacity.data_bytes : 0
    return (
        <section class="card" data-policy={policy.name}>
            <h2>
                {policy.name} {policy.default && <small>{t('ops.default')}</small>}
            </h2>
            {capacity ? (
                <>
                    <p class="big">
                        {bytes(capacity.free_data_bytes)} <small>{t('ops.stillFits')}</small>
                    </p>
                    <progress class={share > 0.85 ? 'full' : ''} value={share} max={1} aria-label={t('used')} />
                </>
            ) : (
                <p>{t('ops.capacityUnknown')}</p>
            )}
            <Facts
                facts={[
                    [
                        'ops.capacity',
                        capacity &&
                            t('ops.ofRaw', { data: bytes(capacity.data_bytes), raw: bytes(capacity.raw_bytes) }),
                    ],
                    [
                        'ops.unusable',
                        capacity && capacity.unusable_raw_bytes > capacity.raw_bytes / 100
                            ? bytes(capacity.unusable_raw_bytes)
                            : '',
                    ],
                    ['ops.driveClass', classText(status, ring => ring.name === `object-${policy.name}`)],
                    ['ops.metadataClass', classText(status, ring => ring.metadata)],
                    ['ops.tolerates', policy.verified ? usually : t('ops.repairing')],
                    [
                        'ops.toleratesNow',
                        policy.unreadable ? (
                            <Mark kind="bad">{t('ops.check.dataUnavailable')}</Mark>
                        ) : now === usually || !policy.verified ? (
                            ''
                        ) : (
                            <Mark kind="warn">{now}</Mark>
                        ),
                    ],
                ]}
            />
        </section>
    )
}

export function PolicyCards({ status }: { status: Status }) {
    return (
        <>
            <h2>{t('storagePolicies')}</h2>
            <p class="note">
                {t('ops.capacityNote')} {status.devices.some(d => sharesSpace(status, d)) && t('ops.sharedNote')}
            </p>
            <div class="cards policies">
                {status.policies.map(policy => (
                    <PolicyCard key={policy.name} policy={policy} status={status} />
                ))}
            </div>
        </>
    )
}

export function ClusterHealth() {
    const health = useLive<Health>('cluster health', signal => get('cluster', '/health', signal))
    const { data: status, error } = useStatus(),
        rings = useRings(),
        repair = useRepair().data
    const count = (some: unknown[], all: unknown[]) =>
        t('usedOf', { used: number(some.length), limit: number(all.length) })
    return (
        <div class="scroll">
            <Head title={t('ops.health')} />
            <Trouble error={error ?? health.error} />
            {health.data && (
                <section class="card spaced">
                    <h2>{t('ops.checks')}</h2>
                    <Findings health={health.data} />
                </section>
            )}
            {status && (
                <>
                    <div class="cards">
                        <section class="card">
                            <h2>
                                <a href={link('machines')}>{t('ops.machines')}</a>
                            </h2>
                            <p class="big">
                                {count(
                                    status.nodes.filter(n => n.up),
                                    status.nodes,
                                )}{' '}
                                <small>{t('inService')}</small>
                            </p>
                        </section>
                        <section class="card">
                            <h2>
                                <a href={link('drives')}>{t('ops.drives')}</a>
                            </h2>
                            <p class="big">
                                {count(status.devices.filter(isUp), status.devices)} <small>{t('inService')}</small>
                            </p>
                        </section>
                        <section class="card">
                            <h2>
                                <a href={link('repair')}>{t('ops.rebalance')}</a>
                            </h2>
                            {rings.data && (
                                <Movement rings={rings.data.rings} paused={rings.data.paused} repair={repair} />
                            )}
                        </section>
                    </div>
                    <PolicyCards status={status} />
                </>
            )}
        </div>
    )
}
