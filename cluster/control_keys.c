/* cluster/control_keys.c - see control_keys.h. A row that gives a role access also needs a line in
 * tests/admin/access_keys_test.c. */
#include "cluster/control_keys.h"

#include <assert.h>

#include "cluster/cloud.h"
#include "cluster/cluster.h"
#include "cluster/drive_classes.h"
#include "control/large_txn.h"
#include "control/large_value.h"

enum { DATA_ROLES = NODE_STORAGE | NODE_PROXY };

#define OF_PROXIES .readers = NODE_PROXY, .writers = NODE_PROXY
#define MEMBERS_READ .readers = NODE_MEMBER
#define HOSTS_READ .readers = NODE_PROXY | NODE_COMPUTE, .writers = NODE_PROXY
#define HOSTS_SEE .viewers = NODE_COMPUTE
#define OWNED(roles, name) .owners = (roles), .check = KEY_CHECK_##name

/* clang-format off */
const struct control_key control_keys[] = {
    /* Users, keys and the records of the services. */
    {"", 0, OF_PROXIES},
    {"key-use/", .traits = KEY_VOLATILE},
    {"usage/", .traits = KEY_VOLATILE},

    /* Membership. Of join tokens it has only hashes. */
    {"cluster/", KEY_ON_DRIVES | KEY_OF_MACHINES | KEY_OF_LAYOUT, MEMBERS_READ},
    {"cluster/credentials", 0, MEMBERS_READ, .writers = NODE_PROXY},
    {"cluster/large-changes", 0, MEMBERS_READ, OWNED(NODE_MEMBER, FLAG)},
    {"cluster/plain-http", 0, MEMBERS_READ, .writers = NODE_PROXY},
    {"cluster/settings", 0, MEMBERS_READ, .writers = NODE_PROXY},
    {"upgraded/", .traits = KEY_OF_MACHINES}, /* Only nodes of 0.5 use this and "cluster/large-changes". */
    {"cluster/node/", 0, MEMBERS_READ, OWNED(NODE_MEMBER, NODE_LEAVES)},
    {"cluster/device/", 0, MEMBERS_READ, OWNED(NODE_MEMBER, DRIVE)},
    {"device/", KEY_ON_DRIVES | KEY_OF_MACHINES | KEY_OF_LAYOUT, MEMBERS_READ,
     OWNED(NODE_STORAGE, DRIVE_IN_KEY)},

    /* Where data is, and how it is repaired. */
    {"ring", KEY_OF_LAYOUT, MEMBERS_READ, .writers = DATA_ROLES},
    {"ring/", .traits = KEY_ON_DRIVES | KEY_OF_MACHINES},
    {"ring-", .traits = KEY_OF_MACHINES},
    {LARGE_VALUE_PIECES "ring/", .traits = KEY_ON_DRIVES},
    {DRIVE_CLASSES_KEY, .traits = KEY_ON_DRIVES},
    {"ring-builder/", .traits = KEY_ON_DRIVES},
    {LARGE_VALUE_PIECES "ring-builder/", .traits = KEY_ON_DRIVES},
    {"ring-out/", .traits = KEY_ON_DRIVES},
    {"ring-progress/", KEY_VOLATILE, MEMBERS_READ, OWNED(NODE_STORAGE, DRIVE_IN_KEY)},
    {"healing", KEY_OF_MACHINES | KEY_OF_LAYOUT, MEMBERS_READ, .writers = DATA_ROLES},
    {"recover/", KEY_OF_MACHINES | KEY_OF_LAYOUT, MEMBERS_READ, .writers = DATA_ROLES},
    {"bucket-migrations", .traits = KEY_OF_MACHINES},
    {"policy-removal/", .traits = KEY_OF_MACHINES | KEY_OF_LAYOUT},
    {"cloud/s3-bucket/", .traits = KEY_OF_MACHINES},

    /* Backups of the control store, and restores. */
    {"backup-", .traits = KEY_VOLATILE},
    {"backup-time", KEY_OF_MACHINES, MEMBERS_READ, .writers = NODE_PROXY},
    {BACKUP_STATUS_PREFIX, .traits = KEY_TRANSIENT},
    {"cluster/backup", .traits = KEY_VOLATILE},
    {"target/usage/", .traits = KEY_VOLATILE},
    {"target/restore/last", 0, HOSTS_READ}, /* It tells of a rehearsal. */
    {RESTORE_PREFIX, .traits = KEY_TRANSIENT},
    {LAYOUT_RESTORED, .traits = KEY_TRANSIENT},
    {LAYOUT_BEHIND, .traits = KEY_TRANSIENT},

    /* A restored store must not begin an old deletion again. */
    {"object-jobs/", .traits = KEY_VOLATILE | KEY_TRANSIENT},
    {"project-removals/", .traits = KEY_VOLATILE | KEY_TRANSIENT},

    /* The nodes' files do not go back with a restore, so an old replacement must not go on. */
    {"secrets-replacement", KEY_TRANSIENT, MEMBERS_READ},
    {"secrets-replacement/", 0, MEMBERS_READ, OWNED(NODE_MEMBER, NODE_IN_KEY)},

    /* The name leads to the public address of these machines. */
    {"acme/", .traits = KEY_OF_MACHINES},

    /* Health. */
    {"probe/", .traits = KEY_VOLATILE | KEY_TRANSIENT},
    {"drive-report/", KEY_VOLATILE | KEY_OF_MACHINES | KEY_OF_LAYOUT, MEMBERS_READ,
     OWNED(NODE_STORAGE, DRIVE_IN_KEY)},
    {"alerts/sent", .traits = KEY_VOLATILE | KEY_OF_MACHINES},
    {"activity/keep-days", 0, MEMBERS_READ, .writers = NODE_PROXY},
    {"activity/sent/", .traits = KEY_VOLATILE | KEY_OF_MACHINES},

    /* Compute hosts: their own servers, and all networks. */
    {"nova/", 0, OF_PROXIES, HOSTS_SEE},
    {"nova/" LARGE_TXN_LOCK, 0, HOSTS_READ},
    {"nova/server/", 0, OF_PROXIES, HOSTS_SEE, OWNED(NODE_COMPUTE, SERVER)},
    {"nova/action/", 0, HOSTS_READ, OWNED(NODE_COMPUTE, SERVER_PART)},
    {"nova/migration/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, SERVER_PART)},
    {"nova/host/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, HOST)},
    {"nova/lease/", KEY_OF_MACHINES | KEY_VOLATILE, HOSTS_READ, OWNED(NODE_COMPUTE, LEASE)},
    {"nova/provider/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, PROVIDER)},
    {"nova/consumer/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, CONSUMER)},
    {"nova/console/", .traits = KEY_OF_MACHINES},
    {"nova/aggregate/", 0, HOSTS_READ},
    {"nova/group/", 0, HOSTS_READ},
    {"nova-firmware/", 0, OF_PROXIES, HOSTS_SEE, OWNED(NODE_COMPUTE, FIRMWARE)},
    {"cinder/", 0, OF_PROXIES, HOSTS_SEE},
    {"cinder/" LARGE_TXN_LOCK, 0, HOSTS_READ},
    {"cinder/volume/", 0, OF_PROXIES, HOSTS_SEE, .check = KEY_CHECK_VOLUME},
    {"neutron/", 0, HOSTS_READ},
    {"neutron/claim/secret", .traits = KEY_TRANSIENT}, /* Revisions may repeat after a restore. */
    {"neutron/firewall-report/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, HOST_IN_KEY)},
    {"neutron/host/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, HOST_IN_KEY)},
    {"neutron/machine/", KEY_OF_MACHINES | KEY_VOLATILE, MEMBERS_READ, .writers = NODE_PROXY,
     OWNED(NODE_MEMBER, NODE_IN_KEY)},
    {"neutron/port/", 0, HOSTS_READ, OWNED(NODE_COMPUTE, PORT)},
    {"neutron/vpn-report/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, HOST_IN_KEY)},
    {"neutron/lb-report/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, BALANCER)},
    {"neutron/share-report/", KEY_OF_MACHINES, HOSTS_READ, OWNED(NODE_COMPUTE, SHARE)},
    {0},
};
/* clang-format on */

static_assert(sizeof control_keys / sizeof control_keys[0] <= CONTROL_KEYS_MAX, "raise CONTROL_KEYS_MAX");

const struct control_key *control_key_access(struct slice key)
{
    const struct control_key *best = &control_keys[0];

    assert(best->readers && !*best->prefix);
    for (const struct control_key *row = control_keys; row->prefix; row++)
        if (row->readers && slice_starts(key, slice_str(row->prefix)) &&
            strlen(row->prefix) > strlen(best->prefix))
            best = row;
    return best;
}

bool control_key_is(struct slice key, enum key_trait trait)
{
    for (const struct control_key *row = control_keys; row->prefix; row++)
        if ((row->traits & trait) && slice_starts(key, slice_str(row->prefix)))
            return true;
    return false;
}

void control_key_prefixes(enum key_trait trait, const char *ret_prefixes[CONTROL_KEYS_MAX])
{
    for (const struct control_key *row = control_keys; row->prefix; row++)
        if (row->traits & trait)
            *ret_prefixes++ = row->prefix;
    *ret_prefixes = NULL;
}

bool control_key_may_write_members(const struct cloud_plan *plan)
{
    return plan->control || !plan->stored || (plan->etcd.members && !plan->etcd_own);
}
