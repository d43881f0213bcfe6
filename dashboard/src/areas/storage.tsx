// areas/storage.tsx - the pages for volumes and objects.
import type { Area } from '../base/page'
import { Backups } from '../pages/backups'
import { Objects } from '../pages/objects'
import { RecoveryPoints, Restores } from '../pages/recovery'
import { Schedules } from '../pages/schedules'
import { Snapshots, Volumes } from '../pages/volumes'

export const storage: Area = {
    word: 'storageArea',
    pages: [
        { path: 'objects', word: 'objects', icon: 'folder', needs: 'object-store', key: 'b', show: Objects },
        { path: 'volumes', word: 'volumes', icon: 'volume', needs: 'volume', key: 'v', show: Volumes },
        { path: 'snapshots', word: 'snapshots', icon: 'snapshot', needs: 'volume', key: 'p', show: Snapshots },
        { path: 'backups', word: 'backups', icon: 'history', needs: 'volume', show: Backups },
        { path: 'recovery-points', word: 'recoveryPoints', icon: 'shield', needs: 'compute', show: RecoveryPoints },
        { path: 'schedules', word: 'schedules', icon: 'restart', needs: 'compute', show: Schedules },
        { path: 'restores', word: 'restores', icon: 'play', needs: 'compute', show: Restores },
    ],
}
