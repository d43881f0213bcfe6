// areas/storage.tsx - the pages for volumes and objects.
import type { Area, Page } from '../base/page'
import { IamPolicies } from '../objects/iam-policies'
import { Protection } from '../operator/protection'
import { Targets } from '../operator/targets'
import { AllBackups } from '../pages/all-backups'
import { Backups } from '../pages/backups'
import { Objects } from '../pages/objects'
import { RecoveryPoints, Restores } from '../pages/recovery'
import { RecycleBin } from '../pages/recycle-bin'
import { Schedules } from '../pages/schedules'
import { Snapshots, Volumes } from '../pages/volumes'

const backups: Page[] = [
    {
        path: 'recovery-points',
        word: 'recoveryPoints',
        icon: 'history',
        needs: 'compute',
        allProjects: 'backups',
        show: RecoveryPoints,
    },
    {
        path: 'all-backups',
        word: 'saved.page',
        icon: 'history',
        needs: 'compute',
        allProjects: 'backups',
        show: AllBackups,
    },
    { path: 'schedules', word: 'schedules', icon: 'history', needs: 'compute', show: Schedules },
    { path: 'restores', word: 'restores', icon: 'history', needs: 'compute', show: Restores },
    {
        path: 'backups',
        word: 'volumeBackups',
        icon: 'history',
        needs: 'volume',
        allProjects: 'volume-backups',
        show: Backups,
    },
    { path: 'protection', word: 'protect.page', icon: 'history', admin: true, show: Protection },
    { path: 'targets', word: 'targets.page', icon: 'history', admin: true, show: Targets },
]

export const storage: Area = {
    word: 'storageArea',
    pages: [
        {
            path: 'objects',
            word: 'buckets',
            icon: 'folder',
            needs: 'object-store',
            key: 'b',
            allProjects: 'buckets',
            show: Objects,
        },
        { path: 'iam', word: 'iamPolicies', icon: 'shield', needs: 'object-store', show: IamPolicies },
        {
            path: 'volumes',
            word: 'volumes',
            icon: 'volume',
            needs: 'volume',
            key: 'v',
            allProjects: 'volumes',
            show: Volumes,
        },
        { path: 'snapshots', word: 'snapshots', icon: 'snapshot', needs: 'volume', key: 'p', show: Snapshots },
        ...backups.map((page): Page => ({ ...page, tabOf: 'backups' })),
        { path: 'recycle-bin', word: 'bin.page', icon: 'history', needs: 'compute', show: RecycleBin },
    ],
}
