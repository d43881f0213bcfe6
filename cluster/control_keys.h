/* cluster/control_keys.h - the one table of the control store's prefixes: who may read and write each, and how
 * drives, backups and restores treat it. A new prefix that no row names belongs to the proxies and is backed up. */
#ifndef CLUSTER_CONTROL_KEYS_H
#define CLUSTER_CONTROL_KEYS_H

#include "base/slice.h"

#define BACKUP_STATUS_PREFIX "backup-status/"
#define ALERT_SETTINGS_KEY "alerts/settings"
#define RESTORE_PREFIX "restore/"
/* From a restore until the control nodes have compared their copies with the store. */
#define LAYOUT_RESTORED "ring-restore/"
/* Before the ID of a node that has a newer copy than the store, and may not correct it. The value is the file. */
#define LAYOUT_BEHIND "ring-behind/"

/* Every member has this beside its roles. */
enum { NODE_MEMBER = 1 << 16 };

/* A key has the traits of every row whose prefix it begins with. */
enum key_trait {
    KEY_ON_DRIVES = 1,   /* Every drive keeps a copy. */
    KEY_VOLATILE = 2,    /* A change starts no backup. */
    KEY_OF_MACHINES = 4, /* Describes one cluster's machines and drives: an import into another drops it. */
    KEY_TRANSIENT = 8,   /* Every restore drops it. */
    KEY_OF_LAYOUT = 16   /* A running cluster keeps its own while it takes in a lost cloud's records. */
};

/* Which records a role with limited rights sees or changes. admin/access_keys.c has the checks. */
enum key_check {
    KEY_CHECK_NONE,
    KEY_CHECK_FLAG,
    KEY_CHECK_NODE_LEAVES,
    KEY_CHECK_NODE_IN_KEY,
    KEY_CHECK_DRIVE,
    KEY_CHECK_DRIVE_IN_KEY,
    KEY_CHECK_HOST_IN_KEY,
    KEY_CHECK_HOST,
    KEY_CHECK_LEASE,
    KEY_CHECK_SERVER,
    KEY_CHECK_SERVER_PART,
    KEY_CHECK_FIRMWARE,
    KEY_CHECK_PROVIDER,
    KEY_CHECK_CONSUMER,
    KEY_CHECK_VOLUME,
    KEY_CHECK_PORT,
    KEY_CHECK_BALANCER,
    KEY_CHECK_SHARE,
    KEY_CHECKS
};

struct control_key {
    const char *prefix;
    uint32_t traits;
    /* Roles. A row without readers leaves access to the row of a shorter prefix. */
    uint32_t readers, writers;
    uint32_t viewers; /* These see the keys, and of the values what 'check' shows them. */
    uint32_t owners;  /* These make the changes that 'check' allows. */
    enum key_check check;
};

enum { CONTROL_KEYS_MAX = 96 };

/* Ends with a row whose prefix is NULL. */
extern const struct control_key control_keys[];

/* The row with readers that has the longest prefix of the key. There always is one. */
const struct control_key *control_key_access(struct slice key);
bool control_key_is(struct slice key, enum key_trait trait);
/* The prefixes of the rows with this trait, and then NULL. */
void control_key_prefixes(enum key_trait trait, const char *ret_prefixes[CONTROL_KEYS_MAX]);

struct cloud_plan;
/* Can this node write every key below "cluster/"? Roles limit that only in a cluster with its own store. */
bool control_key_may_write_members(const struct cloud_plan *plan);

#endif
