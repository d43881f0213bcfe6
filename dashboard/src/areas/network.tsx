// areas/network.tsx - the pages for networks and their services.
import type { Area } from '../base/page'
import { FloatingIps } from '../pages/floating'
import { Networks, Routers } from '../pages/networks'
import { SecurityGroups } from '../pages/security'

export const network: Area = {
    word: 'network',
    pages: [
        { path: 'networks', word: 'networks', icon: 'network', needs: 'network', key: 'n', show: Networks },
        { path: 'routers', word: 'routers', icon: 'router', needs: 'network', key: 'r', show: Routers },
        { path: 'floating', word: 'floatingIps', icon: 'floating', needs: 'network', key: 'f', show: FloatingIps },
        { path: 'security', word: 'securityGroups', icon: 'shield', needs: 'network', key: 'y', show: SecurityGroups },
    ],
}
