/* cluster/drives/layout.h - the records that lead to the data: rings, nodes, drives and policies.
 *
 * Drives keep a copy of them (cloud_copy.c). They never go back: epochs only rise, the records of members are never
 * deleted, members never return, and the list of policies and the cluster's version only grow. So of two copies one
 * can tell the newer without a clock. */
#ifndef CLUSTER_DRIVES_LAYOUT_H
#define CLUSTER_DRIVES_LAYOUT_H

#include "cluster/cloud_private.h"
#include "cluster/control_keys.h"
#include "control/keyset.h"

#define LAYOUT_RESTORE_STATE LAYOUT_RESTORED "state"
#define LAYOUT_RESTORE_WRITING "writing"     /* Its value until the restore has written everything. */
#define LAYOUT_EXTERNAL_NAME "etcd-external" /* In the data directory of a node that uses an external etcd. */

enum { LAYOUT_BYTES_MAX = 512 * 1024 * 1024 };

/* Does the copy have anything that must have come after the base? */
bool layout_ahead(const struct keyset *base, const struct keyset *copy);
/* Takes into the base whatever is newer in the copy. Other settings of the layout go by the time of the two. */
void layout_merge(struct keyset *base, const struct keyset *copy);
/* Adds the paths of the drives that the set knows, as keys. 'node' 0: those of all nodes. */
void layout_drives(const struct keyset *set, uint32_t node, json_t *paths);
/* The copy in a drive or data directory, with the newer index rings beside it, into an empty set. -ENOENT, and errors
 * as keyset_load(). */
WAITS int layout_load(struct env *env, const char *directory, struct keyset *ret, struct error *err);

/* layout_store.c */
/* A dump of the store's layout. -EAGAIN: a ring changed meanwhile. */
WAITS int layout_read(struct cloud *cloud, struct text *text, uint64_t *ret_digest);
/* Brings the store up to the copy in 'directory', if it is behind. -E_FORBIDDEN: this node's roles do not allow it. */
WAITS int layout_raise(struct cloud *cloud, const char *directory, const struct keyset *copy);
/* After a restore, holds a control node until a majority of them have raised the store to their copies. */
WAITS int layout_await(struct cloud *cloud, struct error *err);

#endif
