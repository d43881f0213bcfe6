// areas/admin.tsx - the pages that say who may use the cloud, and how much of it.
import { Exposure } from '../admin/exposure'
import { Flavors } from '../admin/flavors'
import { Groups } from '../admin/groups'
import { ImageProperties } from '../admin/image-properties'
import { Projects } from '../admin/projects'
import { Quotas } from '../admin/quotas'
import { Roles } from '../admin/roles'
import { Users } from '../admin/users'
import { VolumeTypes } from '../admin/volume-types'
import type { Area } from '../base/page'

export const admin: Area = {
    word: 'admin.area',
    folded: true,
    pages: [
        { path: 'users', word: 'admin.users', icon: 'user', admin: true, key: 'u', show: Users },
        { path: 'groups', word: 'admin.groups', icon: 'users', admin: true, show: Groups },
        { path: 'projects', word: 'admin.projects', icon: 'folder', admin: true, key: 'j', show: Projects },
        { path: 'roles', word: 'admin.roles', icon: 'shield', admin: true, show: Roles },
        { path: 'exposure', word: 'exposure.title', icon: 'shield', admin: true, show: Exposure },
        { path: 'quotas', word: 'admin.quotas', icon: 'sliders', admin: true, key: 'q', show: Quotas },
        { path: 'flavors', word: 'admin.flavors', icon: 'server', admin: true, needs: 'compute', show: Flavors },
        {
            path: 'volume-types',
            word: 'admin.volumeTypes',
            icon: 'volume',
            admin: true,
            needs: 'volume',
            show: VolumeTypes,
        },
        {
            path: 'image-properties',
            word: 'admin.imageProperties',
            icon: 'tag',
            admin: true,
            needs: 'image',
            show: ImageProperties,
        },
    ],
}
