// The quotas that the pages show, by each service's names for them.
import type { Word } from './words'

export const QUOTA_WORDS = {
    compute: {
        instances: 'servers',
        cores: 'cpus',
        ram: 'admin.ramMib',
        key_pairs: 'keyPairs',
        server_groups: 'admin.serverGroups',
    },
    share: { shares: 'shares.page', snapshots: 'snapshots', gigabytes: 'shares.gib' },
    volume: {
        volumes: 'volumes',
        snapshots: 'snapshots',
        gigabytes: 'admin.volumeGib',
        backups: 'admin.backups',
        backup_gigabytes: 'admin.backupGib',
    },
    network: {
        network: 'networks',
        subnet: 'subnets',
        port: 'ports',
        router: 'routers',
        floatingip: 'floatingIps',
        security_group: 'securityGroups',
        security_group_rule: 'admin.securityRules',
    },
    'load-balancer': {
        load_balancer: 'admin.balancers',
        listener: 'admin.listeners',
        pool: 'admin.pools',
        member: 'admin.members',
    },
    'object-store': { gib: 'admin.objectGib' },
    image: { image_count_total: 'images', image_size_total: 'admin.imageMib' },
} satisfies Record<string, Record<string, Word>>
