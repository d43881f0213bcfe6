// operator/verdict.tsx - the cluster's health, above every page of an administrator.
import { useState } from 'preact/hooks'
import { get } from '../api/client'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { t, type Word } from '../base/words'
import { type Health, type Level, machineName, useStatus } from './cluster'
import './operator.css'

const levels: Record<Level, [Word, string]> = {
    OK: ['ops.healthy', 'good'],
    WARN: ['ops.warning', 'warn'],
    ERROR: ['ops.error', 'bad'],
}

const DRIVES = ['drives', 'ops.drives'] as const,
    MACHINES = ['machines', 'ops.machines'] as const,
    REPAIR = ['repair', 'ops.repairPage'] as const,
    PROTECTION = ['protection', 'protect.page'] as const,
    TARGETS = ['targets', 'targets.page'] as const

// The server words causes and fixes in English. This adds a title in the user's language, and the page that has the remedy.
// A third word replaces a fix that names a command for what that page does.
const checks: Record<string, [Word, (readonly [string, Word])?, Word?]> = {
    starting: ['ops.check.starting', MACHINES],
    control_store_down: ['ops.check.controlStoreDown', MACHINES],
    probe_failing: ['ops.check.probeFailing', MACHINES],
    requests_failing: ['ops.check.requestsFailing', MACHINES],
    data_unavailable: ['ops.check.dataUnavailable', DRIVES],
    data_endangered: ['ops.check.dataEndangered', DRIVES],
    data_degraded: ['ops.check.dataDegraded', REPAIR],
    node_down: ['ops.check.nodeDown', MACHINES],
    drive_down: ['ops.check.driveDown', DRIVES],
    drive_errors: ['ops.check.driveErrors', DRIVES],
    drive_failing: ['ops.check.driveFailing', DRIVES],
    drive_worn: ['ops.check.driveWorn', DRIVES],
    drive_unwatched: ['ops.check.driveUnwatched', DRIVES],
    large_packets_dropped: ['ops.check.largePacketsDropped', MACHINES],
    action_needed: ['ops.check.actionNeeded', MACHINES],
    drive_full: ['ops.check.driveFull', DRIVES],
    drive_nearly_full: ['ops.check.driveNearlyFull', DRIVES],
    bin_evicted: ['ops.check.binEvicted', DRIVES],
    drives_filling: ['ops.check.drivesFilling', DRIVES],
    outage_capacity: ['ops.check.outageCapacity', DRIVES],
    dispersion: ['ops.check.dispersion'],
    repair_paused: ['ops.check.repairPaused', REPAIR],
    repair_stalled: ['ops.check.repairStalled', REPAIR],
    job_stalled: ['ops.check.jobStalled'],
    class_too_small: ['ops.check.classTooSmall', DRIVES],
    rebuild_held_back: ['ops.check.rebuildHeldBack', DRIVES],
    maintenance: ['ops.check.maintenance', MACHINES],
    single_control_node: ['ops.check.singleControlNode', MACHINES],
    single_copy: ['ops.check.singleCopy'],
    zone_needed: ['ops.check.zoneNeeded', MACHINES],
    zone_capacity: ['ops.check.zoneCapacity', DRIVES],
    room_out: ['ops.check.roomOut', MACHINES],
    single_proxy: ['ops.check.singleProxy', MACHINES],
    clock_skew: ['ops.check.clockSkew'],
    clock_leap: ['ops.check.clockLeap'],
    mixed_versions: ['ops.check.mixedVersions', MACHINES],
    certificate_expiry: ['ops.check.certificateExpiry'],
    acme_failing: ['ops.check.acmeFailing'],
    public_address_down: ['ops.check.publicAddressDown'],
    etcd_member_down: ['ops.check.etcdMemberDown'],
    etcd_quota: ['ops.check.etcdQuota'],
    scrub_overdue: ['ops.check.scrubOverdue'],
    backup_overdue: ['ops.check.backupOverdue'],
    recovery_key_missing: ['ops.check.recoveryKeyMissing', PROTECTION, 'protect.keyFix'],
    control_backup_failing: ['ops.check.controlBackupFailing'],
    restore_report: ['ops.check.restoreReport'],
    rings_behind: ['ops.check.ringsBehind'],
    gc_backlog_growing: ['ops.check.gcBacklogGrowing'],
    directory_down: ['ops.check.directoryDown'],
    directory_shrank: ['ops.check.directoryShrank'],
    backup_damaged: ['ops.check.backupDamaged'],
    backup_unverified: ['ops.check.backupUnverified'],
    backup_unlocked: ['ops.check.backupUnlocked'],
    target_not_owned: ['ops.check.targetNotOwned'],
    target_unsafe: ['ops.check.targetUnsafe', TARGETS],
    backups_unknown: ['ops.check.backupsUnknown'],
    backups_behind: ['ops.check.backupsBehind', PROTECTION],
    restore_blocked: ['ops.check.restoreBlocked'],
    backups_erased: ['ops.check.backupsErased'],
    schedule_failed: ['ops.check.scheduleFailed'],
    schedule_late: ['ops.check.scheduleLate'],
    unprotected: ['ops.check.unprotected', PROTECTION, 'protect.gapFix'],
    alerts_failing: ['ops.check.alertsFailing', ['alerts', 'alerts.page']],
    policy_file: ['ops.check.policyFile'],
    policy_keys: ['ops.check.policyKeys'],
    replicas_uncompared: ['ops.check.replicasUncompared'],
    replication_behind: ['ops.check.replicationBehind'],
    webhook_behind: ['ops.check.webhookBehind'],
    orphaned_resources: ['ops.check.orphanedResources'],
    webhook_full: ['ops.check.webhookFull'],
    servers_stranded: ['ops.check.serversStranded', MACHINES],
    servers_crashed: ['ops.check.serversCrashed', MACHINES],
    servers_unreachable: ['ops.check.serversUnreachable', MACHINES],
    hypervisor_down: ['ops.check.hypervisorDown', MACHINES],
    pci_unusable: ['ops.check.pciUnusable', MACHINES],
    link_down: ['ops.check.linkDown', MACHINES],
    shares_unserved: ['ops.check.sharesUnserved', MACHINES],
    address_conflict: ['ops.check.addressConflict', MACHINES],
    data_directory_full: ['ops.check.dataDirectoryFull', MACHINES],
    failover_capacity: ['ops.check.failoverCapacity', MACHINES],
}
export const checkNames = Object.keys(checks)
export const titleOf = (name: string): string => (checks[name] ? t(checks[name][0]) : name)

export function Mark({ kind, children }: { kind: string; children: string }) {
    return <span class={`state ${kind}`}>{children}</span>
}

// One entry for each check, with all its causes.
export function Findings({ health }: { health: Health }) {
    const names = [...new Set(health.checks.map(check => check.name))],
        status = useStatus().data
    const placeOf = (node?: number) => (node && status ? `“${machineName(status, node)}”: ` : '')
    if (!names.length) return <p>{t('ops.allChecksPass')}</p>
    return (
        <ul class="findings">
            {names.map(name => {
                const found = health.checks.filter(check => check.name === name),
                    [, page, fix] = checks[name] ?? []
                return (
                    <li key={name}>
                        <b>
                            <Mark kind={levels[found[0].status][1]}>{titleOf(name)}</Mark>
                        </b>
                        {page && <a href={link(page[0])}>{t(page[1])}</a>}
                        {found.map((check, i) => (
                            <div key={i}>
                                <div>
                                    {placeOf(check.node)}
                                    <span lang="en">{check.cause}</span>
                                </div>
                                {!fix && check.fix !== found[i + 1]?.fix && (
                                    <small>
                                        {t('ops.fix')} <span lang="en">{check.fix}</span>
                                    </small>
                                )}
                            </div>
                        ))}
                        {fix && (
                            <div>
                                <small>
                                    {t('ops.fix')} {t(fix)}
                                </small>
                            </div>
                        )}
                        {health.unlisted?.[name] && <div>+{health.unlisted[name]}</div>}
                    </li>
                )
            })}
        </ul>
    )
}

export function Verdict() {
    const { data: health, error } = useLive<Health>('cluster verdict', signal => get('cluster', '/verdict', signal))
    const [open, setOpen] = useState(false)
    if (error)
        return (
            <div class="verdict warn">
                <Mark kind="warn">{t('ops.healthUnknown')}</Mark> {error.message}
            </div>
        )
    if (!health) return <div class="verdict">{t('loading')}</div>
    const [word, kind] = levels[health.status]
    return (
        <details class={`verdict ${kind}`} open={open} onToggle={event => setOpen(event.currentTarget.open)}>
            <summary data-action="@verdict.open">
                <span role="status">
                    <b>
                        <Mark kind={kind}>{t(word)}</Mark>
                    </b>{' '}
                    {[...new Set(health.checks.map(check => titleOf(check.name)))].join(' · ')}
                </span>
            </summary>
            {open && <Findings health={health} />}
        </details>
    )
}
