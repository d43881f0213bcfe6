// Backups of volumes, which are kept as objects, and their restoration.
import { call, list } from '../api/client'
import type { Backup, Volume } from '../api/volume'
import { ago } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { isAdmin } from '../base/session'
import { t } from '../base/words'
import type { Field, Values } from '../ui/form'
import { Head } from '../ui/parts'
import { type Action, type Column, Table } from '../ui/table'
import { importForm, placeField } from './backup-targets'
import { gib, inTransition, listVolumes, volumeOptions } from './cinder'
import { withBeneath } from './narrow'
import { askingLater, freeName, outcomeColumn } from './recovery'
import { asking, byId, changing, Create, type Form, nameField, nameIn, nameOf, pick } from './resource'

type BackupRow = Backup & { volumes: Volume[]; volume: Volume | undefined }

const listBackups = (signal?: AbortSignal): Promise<Backup[]> => list('volume', '/backups/detail', 'backups', signal)
const usable = (v: Volume): boolean => v.status === 'available' || v.status === 'in-use'

export function backupForm(volume?: Volume): Form {
    const fields: Field[] = [
        nameField(`${volume ? nameOf(volume) : 'backup'}-${new Date().toISOString().slice(0, 10)}`),
        placeField(),
        { name: 'incremental', word: 'incrementalBackup', kind: 'check', hint: 'incrementalBackupHint' },
    ]
    return {
        button: 'backUp',
        fields: volume ? fields : [pick('volume', 'volume', () => volumeOptions(usable)), ...fields],
        submit: v =>
            call('volume', 'POST', '/backups', {
                backup: {
                    volume_id: volume?.id ?? v.volume,
                    name: v.name,
                    incremental: v.incremental,
                    force: true,
                    availability_zone: v.place,
                },
            }),
    }
}

const restore = (backup: Backup, body: Values) =>
    call('volume', 'POST', `/backups/${backup.id}/restore`, { restore: body })
const ready = (b: Backup): boolean => b.status === 'available'

const actions: Action<BackupRow>[] = [
    askingLater<BackupRow>(
        '@backups.restore',
        'restoreAsNew',
        async b => ({
            button: 'restoreIt',
            fields: [nameField(await freeName('volume', nameOf(b)))],
            submit: v => restore(b, { name: v.name }),
        }),
        ready,
        nameOf,
    ),
    asking(
        '@backups.restoreOver',
        'restoreOver',
        b => ({
            button: 'restoreIt',
            danger: true,
            fields: [
                {
                    ...pick(
                        'volume',
                        'volume',
                        () => volumeOptions(v => v.status === 'available' && v.size >= b.size),
                        b.volume_id,
                    ),
                    hint: 'restoreOverHint',
                },
            ],
            body: v =>
                v.volume && (
                    <>
                        <p>{t('willRemove')}</p>
                        <ul class="names">
                            <li>{t('contentsOf', { name: nameIn(b.volumes, v.volume) })}</li>
                        </ul>
                    </>
                ),
            submit: v => restore(b, { volume_id: v.volume }),
        }),
        ready,
    ),
    {
        id: '@backups.verify',
        word: 'backupVerify',
        when: b => (ready(b) || b.status === 'error') && !b['ringstack:verifying'],
        run: b => call('volume', 'POST', `/backups/${b.id}/action`, { 'ringstack-verify': {} }),
    },
    {
        id: '@backups.delete',
        word: 'delete',
        sure: true,
        when: b => !b.has_dependent_backups,
        run: b => call('volume', 'DELETE', '/backups/' + b.id),
    },
]

function verified(b: Backup) {
    if (b['ringstack:verifying']) return t('backupVerifying')
    return b['ringstack:verified_at'] ? ago(b['ringstack:verified_at']) : ''
}

const kindColumn: Column<BackupRow> = {
    word: 'kind',
    value: b => t(b.is_incremental ? 'incrementalBackup' : 'fullBackup'),
    minor: true,
}
const placeColumn: Column<BackupRow> = {
    word: 'backupPlace',
    value: b => b['ringstack:target'] ?? t('backupInCluster'),
    minor: true,
}
const timeColumn: Column<BackupRow> = {
    word: 'created',
    value: b => b.created_at,
    show: b => ago(b.created_at),
    minor: true,
}

export function Backups() {
    const live = useLive(
        'backups',
        async signal => {
            const [backups, volumes] = await Promise.all([listBackups(signal), listVolumes(signal)])
            return backups.map((b): BackupRow => ({ ...b, volumes, volume: byId(volumes, b.volume_id) }))
        },
        backups => inTransition(backups) || backups.some(b => b['ringstack:verifying']),
    )
    return (
        <>
            <Head title={t('volumeBackups')}>
                {isAdmin() && <Create action="@backups.import" word="backupImport" form={importForm} minor />}
                <Create action="@backups.create" word="backUpVolume" form={backupForm} />
            </Head>
            <Table
                name="backups"
                live={live}
                id={b => b.id}
                title={nameOf}
                actions={changing(actions)}
                empty="noBackups"
                columns={[
                    withBeneath<BackupRow>(
                        { word: 'name', value: nameOf, wide: true },
                        kindColumn,
                        placeColumn,
                        timeColumn,
                    ),
                    outcomeColumn,
                    {
                        word: 'volume',
                        value: b => nameIn(b.volumes, b.volume_id),
                        minor: true,
                        show: b =>
                            b.volume ? (
                                <a href={link('volumes', b.volume_id)}>{nameOf(b.volume)}</a>
                            ) : (
                                t(b['ringstack:own_disk'] ? 'backupOfOwnDisk' : 'deletedThing')
                            ),
                    },
                    { word: 'size', value: b => b.size, show: b => gib(b.size), right: true, minor: true },
                    kindColumn,
                    placeColumn,
                    {
                        word: 'backupVerified',
                        value: b => b['ringstack:verified_at'] ?? '',
                        show: verified,
                        minor: true,
                    },
                    timeColumn,
                ]}
            />
        </>
    )
}
