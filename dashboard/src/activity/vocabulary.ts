// What the names of actions mean. Most are a verb and a noun of words/activity.en.json, such as "volume:delete".
import type { Word } from '../base/words'

type Within<Group extends string, W = Word> = W extends `${Group}.${infer Name}` ? Name : never
export type Verb = Within<'did'>
export type Noun = Within<'the'>

export const PREFIXES = /^(os_compute_api:(os-)?|os_load-balancer_api:|identity:|cluster:|project:|compute_+)/

export const verbSynonyms = new Map<string, Verb>(
    Object.entries({
        post: 'create',
        put: 'update',
        set: 'update',
        modify: 'update',
        change: 'update',
        terminate: 'delete',
        check: 'test',
        reload: 'reboot',
    } as const),
)

export const nounSynonyms = new Map<string, Noun>(
    Object.entries({
        servers: 'server',
        instance: 'server',
        keypairs: 'key_pair',
        targets: 'target',
        drives: 'drive',
        nodes: 'node',
        flavor_manage: 'flavor',
        quota_sets: 'quota',
        volume_backups: 'backup',
        extraroutes: 'routes',
        bucket_lifecycle_configuration: 'bucket_lifecycle',
        bucket_notification_configuration: 'bucket_notifications',
    } as const),
)

// By an action's name without its prefix, or by the step of a server's job.
export const irregular = new Map<string, [Verb, Noun]>(
    Object.entries({
        'remote-consoles': ['console', 'server'],
        do_build_and_run_instance: ['create', 'server'],
        'servers:create_image': ['snapshot', 'server'],
        'create-backup': ['backup', 'server'],
        'servers:confirm_resize': ['confirm', 'resize'],
        'servers:revert_resize': ['revert', 'resize'],
        finish_revert_resize: ['revert', 'resize'],
        finish_resize: ['resize', 'server'],
        live_migration: ['migrate', 'server'],
        'migrate-server:migrate': ['migrate', 'server'],
        'migrate-server:migrate_live': ['migrate', 'server'],
        'servers:migrations:delete': ['cancel', 'migration'],
        evacuate: ['evacuate', 'server'],
        rescue: ['rescue', 'server'],
        unrescue: ['unrescue', 'server'],
        'lock-server:lock': ['lock', 'server'],
        'lock-server:unlock': ['unlock', 'server'],
        'pause-server:pause': ['pause', 'server'],
        'pause-server:unpause': ['resume', 'server'],
        unpause_instance: ['resume', 'server'],
        'suspend-server:suspend': ['suspend', 'server'],
        'suspend-server:resume': ['resume', 'server'],
        'shelve:shelve': ['shelve', 'server'],
        'shelve:shelve_offload': ['shelve', 'server'],
        shelve_offload_instance: ['shelve', 'server'],
        'shelve:unshelve': ['unshelve', 'server'],
        'deferred-delete:force': ['delete', 'server'],
        'deferred-delete:restore': ['restore', 'server'],
        'admin-actions:reset_state': ['reset', 'server'],
        'volumes-attachments:create': ['attach', 'server_volume'],
        'volumes-attachments:delete': ['detach', 'server_volume'],
        attach_volume: ['attach', 'server_volume'],
        detach_volume: ['detach', 'server_volume'],
        extend_volume: ['extend', 'server_volume'],
        'attach-interfaces:create': ['attach', 'interface'],
        'attach-interfaces:delete': ['detach', 'interface'],
        'security-groups:add': ['update', 'server_security'],
        'security-groups:remove': ['update', 'server_security'],
        'server-tags:update_all': ['update', 'server_tags'],
        'server-tags:delete_all': ['delete', 'server_tags'],
        'server-metadata:update_all': ['update', 'server_metadata'],
        'volume:force_delete': ['delete', 'volume'],
        'volume:reset_status': ['reset', 'volume'],
        'volume:revert_to_snapshot': ['revert', 'volume'],
        'volume:upload_image': ['snapshot', 'volume'],
        'snapshot:force_delete': ['delete', 'snapshot'],
        'snapshot:reset_status': ['reset', 'snapshot'],
        'backup:force_delete': ['delete', 'backup'],
        'backup:reset_status': ['reset', 'backup'],
        'restore:create': ['start', 'restore'],
        'container.put': ['create', 'bucket'],
        'container.post': ['update', 'bucket'],
        'container.delete': ['delete', 'bucket'],
        'account.post': ['update', 'account'],
        add_user_to_group: ['add', 'group_member'],
        remove_user_from_group: ['remove', 'group_member'],
        ec2_create_credential: ['create', 's3_key'],
        ec2_delete_credential: ['delete', 's3_key'],
        'protection/now': ['run', 'protection'],
        'drives/fail': ['fail', 'drive'],
        'fail-drive': ['fail', 'drive'],
        'rings/pace': ['update', 'pace'],
        'hosts/drain': ['update', 'drain'],
        maintenance: ['update', 'maintenance'],
        'rebuild/maintenance': ['update', 'maintenance'],
        rebuild: ['update', 'rebuild'],
        repair: ['update', 'repair'],
        'public-address': ['update', 'public_address'],
        'recovery-key': ['create', 'recovery_key'],
        'control-backups': ['backup', 'control_store'],
        'hosts/auto-restart': ['update', 'auto_restart'],
        'users/hand-over': ['update', 'user_keys'],
        'recycle_bin:update_settings': ['update', 'recycle_bin'],
        insert_rule: ['update', 'firewall_policy_rules'],
        remove_rule: ['update', 'firewall_policy_rules'],
        'flavor-access:add_tenant_access': ['update', 'flavor_access'],
        'flavor-access:remove_tenant_access': ['update', 'flavor_access'],
        'image:add_tag': ['add', 'image_tag'],
        'image:delete_tag': ['delete', 'image_tag'],
        'type:add_access': ['update', 'type'],
        'type:remove_access': ['update', 'type'],
        'type:create_extra_specs': ['update', 'type'],
        'type:delete_extra_specs': ['update', 'type'],
        'type:create_encryption': ['update', 'type'],
        'type:delete_encryption': ['update', 'type'],
        'volume:set_bootable': ['update', 'volume'],
        'volume:update_metadata': ['update', 'volume'],
        'volume:update_readonly_flag': ['update', 'volume'],
        'join-token': ['create', 'token'],
    } satisfies Record<string, [Verb, Noun]>),
)

// The verbs of the commands that take "on", for true and for false.
export const switches = new Map<string, [Verb, Verb]>([
    ['hosts/drain', ['start', 'stop']],
    ['maintenance', ['enable', 'disable']],
    ['rebuild/maintenance', ['enable', 'disable']],
])

// The option of a command that names what the command acts on.
export const namingOptions = new Map<string, string>(
    Object.entries({ drain: 'host', drive: 'device', node: 'node' } satisfies Partial<Record<Noun, string>>),
)

// With the style of each.
export const results: Record<string, [Word, string] | undefined> = {
    ok: ['activity.ok', 'good'],
    cleared: ['activity.cleared', 'good'],
    accepted: ['activity.accepted', 'still'],
    refused: ['activity.refused', 'bad'],
    failed: ['activity.failed', 'bad'],
    warning: ['activity.warning', 'warn'],
    error: ['activity.error', 'bad'],
}
