// areas/operator.tsx - the pages for those who run the machines.
import type { Area } from '../base/page'
import { Charts } from '../operator/charts'
import { Drives } from '../operator/drives'
import { ClusterHealth } from '../operator/health'
import { Machines } from '../operator/machines'
import { RepairPage } from '../operator/repair'
import { Top } from '../operator/top'
import { Usage } from '../operator/usage'

export const operator: Area = {
    word: 'cluster',
    folded: true,
    pages: [
        { path: 'cluster', word: 'ops.health', icon: 'heart', admin: true, key: 'c', show: ClusterHealth },
        { path: 'machines', word: 'ops.machines', icon: 'server', admin: true, key: 'm', show: Machines },
        { path: 'drives', word: 'ops.drives', icon: 'drive', admin: true, key: 'd', show: Drives },
        { path: 'repair', word: 'ops.repairPage', icon: 'restart', admin: true, show: RepairPage },
        { path: 'top', word: 'ops.top', icon: 'graph', admin: true, show: Top },
        { path: 'charts', word: 'ops.charts', icon: 'chart', admin: true, show: Charts },
        { path: 'usage', word: 'ops.usage', icon: 'cluster', admin: true, show: Usage },
    ],
}
