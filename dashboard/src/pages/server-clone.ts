// A clone of a server is the restore of a snapshot point, which is deleted afterwards.
import { call, get } from '../api/client'
import type { Server } from '../api/compute'
import type { RecoveryPoint, Restore } from '../api/recovery'
import { go } from '../base/route'
import { isTransient, uninterrupted } from '../base/steps'
import { t } from '../base/words'
import type { Values } from '../ui/form'
import { complain, notify } from '../ui/notices'
import { restoreOptions, serverFields } from './recovery'
import { type Form, nameField, nameOf } from './resource'

const POLL_MS = 500
const WAIT_MAX_MS = 60 * 60 * 1000

export async function settled<T extends { status: string }>(
    path: string,
    key: string,
    busy: string,
    signal?: AbortSignal,
): Promise<T> {
    const deadline = Date.now() + WAIT_MAX_MS
    while (Date.now() < deadline) {
        const answer = await get<Record<string, T>>('compute', path, signal).catch(error => {
            if (!isTransient(error)) throw error
        })
        signal?.throwIfAborted()
        if (answer && answer[key].status !== busy) return answer[key]
        await new Promise(resolve => setTimeout(resolve, POLL_MS))
    }
    throw new Error(t('clone.slow'))
}

async function restoreFrom(pointId: string, values: Values, progress: (share: number) => void, signal: AbortSignal) {
    progress(1 / 3)
    const point = await settled<RecoveryPoint>('/recovery-points/' + pointId, 'recovery_point', 'creating', signal)
    if (point.status !== 'available') throw new Error(point.fail_reason ?? point.status)
    const begun = await call<{ restore: Restore }>('compute', 'POST', '/restores', {
        restore: { recovery_point_id: pointId, ...restoreOptions(values) },
    })
    progress(2 / 3)
    const restore = await settled<Restore>('/restores/' + begun.restore.id, 'restore', 'restoring')
    if (restore.status !== 'completed') throw new Error(restore.fail_reason ?? restore.status)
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
