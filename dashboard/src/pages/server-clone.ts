// A clone of a server is the restore of a snapshot point, which is deleted afterwards.
import { call } from '../api/client'
import type { Server } from '../api/compute'
import type { RecoveryPoint, Restore } from '../api/recovery'
import { explainReason } from '../base/refusal'
import { go } from '../base/route'
import { uninterrupted } from '../base/steps'
import { t } from '../base/words'
import type { Values } from '../ui/form'
import { complain, notify } from '../ui/notices'
import { restoreOptions, serverFields } from './recovery'
import { type Form, nameField, nameOf } from './resource'
import { settled } from './settled'

async function restoreFrom(pointId: string, values: Values, progress: (share: number) => void, signal: AbortSignal) {
    progress(1 / 3)
    const point = await settled<RecoveryPoint>(
        'compute',
        '/recovery-points/' + pointId,
        'recovery_point',
        'clone.slow',
        signal,
    )
    if (point.status !== 'available') throw new Error(explainReason(point.fail_reason ?? point.status))
    const begun = await call<{ restore: Restore }>('compute', 'POST', '/restores', {
        restore: { recovery_point_id: pointId, ...restoreOptions(values) },
    })
    progress(2 / 3)
    const restore = await settled<Restore>('compute', '/restores/' + begun.restore.id, 'restore', 'clone.slow')
    if (restore.status !== 'completed') throw new Error(explainReason(restore.fail_reason ?? restore.status))
    return restore
}

export const cloneForm = (server: Server): Form => ({
    text: t('clone.text'),
    fields: [nameField(nameOf(server) + '-clone'), ...serverFields],
    submit: (values, progress, signal) =>
        uninterrupted(async () => {
            const { recovery_point: point } = await call<{ recovery_point: RecoveryPoint }>(
                'compute',
                'POST',
                '/recovery-points',
                { recovery_point: { server_id: server.id, method: 'snapshot', name: t('clone.point') } },
            )
            try {
                const restore = await restoreFrom(point.id, values, progress, signal)
                notify([t('clone.done', { name: restore.name }), ...restore.notes].join(' '))
                if (!signal.aborted) go('servers', restore.server_id!)
            } catch (error) {
                if (!signal.aborted) throw error
                if (error !== signal.reason) complain(error) // The dialog that would show the error is closed.
            } finally {
                // The service refuses this while a restore still reads the point.
                await call('compute', 'DELETE', '/recovery-points/' + point.id).catch(() =>
                    notify(t('clone.pointLeft', { name: point.name }), true),
                )
            }
        }),
})
