// The forms that send volume backups to a target, and that import them from one.
import { optionsOf } from '../admin/identity'
import { call, get } from '../api/client'
import { t } from '../base/words'
import type { Field, Option, Values } from '../ui/form'
import { notify } from '../ui/notices'
import { type Form, pick } from './resource'

const CLUSTER_ZONE = 'nova'

interface CatalogPage {
    backups: { id: string; project_id: string; error: string | null }[]
    next?: string
}

const asOption = ({ name }: { name: string }): Option => ({ value: name, text: name })

async function placeOptions(): Promise<Option[]> {
    const answer = await get<{ backup_targets: { name: string }[] }>('volume', '/backup-targets')
    return [{ value: CLUSTER_ZONE, text: t('backupInCluster') }, ...answer.backup_targets.map(asOption)]
}

// Its value is the backup's availability zone.
export const placeField = (): Field => pick('place', 'backupPlace', placeOptions, CLUSTER_ZONE)

async function targetOptions(): Promise<Option[]> {
    const answer = await get<{ targets: { name: string; bucket: string }[] }>('cluster', '/targets')
    return answer.targets.filter(target => target.bucket).map(asOption)
}

async function importAll({ target, key, project, takeOver }: Values, signal: AbortSignal): Promise<void> {
    const found: CatalogPage['backups'] = []
    let marker: string | undefined
    do {
        const request = { target, recovery_key: key, project, take_over: takeOver, marker }
        const page: CatalogPage = await call('cluster', 'POST', '/volume-backups/import', request)
        found.push(...page.backups)
        marker = page.next
    } while (marker && !signal.aborted)
    // A backup that the cloud already has, perhaps from an earlier attempt, stays in its project.
    const failed = found.filter(backup => backup.error || (project && backup.project_id !== project))
    const count = found.length - failed.length
    if (failed.length)
        throw new Error(
            t('backupsNotImported', {
                count,
                failed: failed.length,
                why: failed[0].error ?? t('saved.inOtherProject'),
            }),
        )
    notify(t('backupsImported', { count }))
}

export const importForm = (): Form => ({
    button: 'backupImportIt',
    fields: [
        pick('target', 'backupTarget', targetOptions),
        { name: 'key', word: 'backupRecoveryKey', kind: 'password', required: true, hint: 'backupRecoveryKeyHint' },
        { name: 'project', word: 'project', kind: 'select', options: optionsOf('project'), hint: 'backupProjectHint' },
        { name: 'takeOver', word: 'backupTakeOver', kind: 'check', hint: 'backupTakeOverHint' },
    ],
    submit: (values, _progress, signal) => importAll(values, signal),
})
