// areas/storage.tsx - the pages for volumes and objects.
import { IamGroups, IamUsers } from '../access/holders'
import { AccessKeys } from '../access/keys'
import { IamPolicies } from '../access/policies'
import { AccessTest } from '../access/test'
import type { Area, Page } from '../base/page'
import { Protection } from '../operator/protection'
import { Targets } from '../operator/targets'
import { AllBackups } from '../pages/all-backups'
import { Backups } from '../pages/backups'
import { Objects } from '../pages/objects'
import { RecoveryPoints, Restores } from '../pages/recovery'
import { RecycleBin } from '../pages/recycle-bin'
import { Schedules } from '../pages/schedules'
import { Shares } from '../pages/shares'
import { Snapshots, Volumes } from '../pages/volumes'

const access: Pick<Page, 'path' | 'word' | 'show'>[] = [
    { path: 'iam-keys', word: 'account.s3Keys', show: AccessKeys },
    { path: 'iam-users', word: 'access.users', show: IamUsers },
    { path: 'iam-groups', word: 'access.groups', show: IamGroups },
    { path: 'iam', word: 'iamPolicies', show: IamPolicies },
    { path: 'iam-test', word: 'access.test', show: AccessTest },
]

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
        ...access.map((page): Page => ({ ...page, icon: 'key', needs: 'object-store', tabOf: 'access.area' })),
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
        { path: 'shares', word: 'shares.page', icon: 'folder', needs: 'share', show: Shares },
        ...backups.map((page): Page => ({ ...page, tabOf: 'backups' })),
        { path: 'recycle-bin', word: 'bin.page', icon: 'history', needs: 'compute', show: RecycleBin },
    ],
}
