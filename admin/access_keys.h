/* admin/access_keys.h - the checks behind the rules of cluster/control_keys.c. */
#ifndef ADMIN_ACCESS_KEYS_H
#define ADMIN_ACCESS_KEYS_H

#include "cluster/members/access.h"
#include "control/guard.h"

/* One put or delete of a transaction, or one record that is read. */
struct key_change {
    const struct cloud *cloud;
    struct control *control;
    const Rs__ClusterNode *node; /* That asks. */
    const struct guarded_txn *txn;
    struct slice id;            /* The key behind the rule's prefix. */
    struct slice before, after; /* 'data' NULL: there is no record. */
    struct arena *arena;
    int *failure; /* Set when the store could not be asked. */
};

/* Does the record stay as it is but for this text or boolean field? */
bool key_only_changes(const struct key_change *change, const ProtobufCMessageDescriptor *type,
                      const char *field);
/* Another record, as the store has it now; NULL: there is none. */
WAITS const void *key_lookup(const struct key_change *change, const ProtobufCMessageDescriptor *type,
                             const char *prefix, struct slice id);

/* access_hosts.c: what belongs to a compute host. */
WAITS struct slice host_sees_server(const struct key_change *read);
WAITS struct slice host_sees_firmware(const struct key_change *read);
WAITS struct slice host_sees_volume(const struct key_change *read);
WAITS bool host_owns_name(const struct key_change *change);   /* The key ends with the host's name. */
WAITS bool host_owns_record(const struct key_change *change); /* "nova/host/NAME" */
WAITS bool host_owns_lease(const struct key_change *change);
WAITS bool host_owns_server(const struct key_change *change);
WAITS bool host_owns_server_part(const struct key_change *change); /* The key begins with a server's id. */
WAITS bool host_owns_provider(const struct key_change *change);
WAITS bool host_owns_consumer(const struct key_change *change);
WAITS bool host_reports_port(const struct key_change *change);
WAITS bool host_carries_balancer(const struct key_change *change);
WAITS bool host_serves_share(const struct key_change *change);

/* For the control store that this node serves. -ENOMEM. */
int access_guard_store(struct cloud *cloud, struct control *control);

#endif
