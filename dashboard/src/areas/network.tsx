// areas/network.tsx - the pages for networks and their services.
import type { Area } from '../base/page'
import { Balancers } from '../pages/balancers'
import { Firewalls } from '../pages/firewalls'
import { FloatingIps } from '../pages/floating'
import { Networks } from '../pages/networks'
import { PolicyGroups } from '../pages/policy-groups'
import { Routers } from '../pages/routers'
import { SecurityGroups } from '../pages/security'
import { Trace } from '../pages/trace'
import { Vpn } from '../pages/vpn'

export const network: Area = {
    word: 'network',
    pages: [
        { path: 'networks', word: 'networks', icon: 'network', needs: 'network', key: 'n', show: Networks },
        { path: 'routers', word: 'routers', icon: 'router', needs: 'network', key: 'r', show: Routers },
        { path: 'floating', word: 'floatingIps', icon: 'floating', needs: 'network', key: 'f', show: FloatingIps },
        { path: 'security', word: 'securityGroups', icon: 'shield', needs: 'network', key: 'y', show: SecurityGroups },
        { path: 'balancers', word: 'balancers', icon: 'balancer', needs: 'load-balancer', show: Balancers },
        { path: 'firewalls', word: 'firewalls', icon: 'wall', needs: 'network', show: Firewalls },
        { path: 'vpn', word: 'vpn', icon: 'lock', needs: 'network', show: Vpn },
        { path: 'policy', word: 'policyGroups', icon: 'graph', needs: 'network', show: PolicyGroups },
        { path: 'trace', word: 'packetTrace', icon: 'trace', needs: 'network', key: 't', show: Trace },
    ],
}
