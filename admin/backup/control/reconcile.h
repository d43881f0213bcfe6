/* admin/backup/control/reconcile.h - after a restore, makes the records agree with the virtual disks on the drives, and
 * reports what differed (docs/formats/control-dump.md).
 *
 * Any proxy may do it, and several at once: each change is conditional, and stored together with its finding. */
#ifndef ADMIN_BACKUP_CONTROL_RECONCILE_H
#define ADMIN_BACKUP_CONTROL_RECONCILE_H

#include "cluster/cloud_private.h"
#include "cluster/control_keys.h"
#include "control/keyset.h"

#define RESTORE_STATE RESTORE_PREFIX "state"
#define RESTORE_FINDINGS RESTORE_PREFIX "finding/"
#define RESTORE_RETURNED RESTORE_PREFIX "returned/"
#define RESTORE_RESET_ADMIN RESTORE_PREFIX "reset-admin"

struct finding {
    const char *kind, *id, *name;
    const char *outcome; /* docs/operations/backup.md lists them. */
};
/* Its record, in the arena. The value is empty without memory. */
struct control_entry finding_entry(struct arena *arena, const struct finding *finding);
struct control_entry finding_entry_why(struct arena *arena, const struct finding *finding, const char *why);

/* Returns when no restore is left to reconcile, or the process stops. */
WAITS void reconcile_run(struct cloud *cloud);

/* For health: {"pending", "obstacle", "findings", "behind": [{"node", "file"}]}. NULL: the store does not answer. */
WAITS json_t *restore_status(struct cloud *cloud);
/* Admin calls: the report; forgetting it. */
WAITS int restore_report(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int restore_dismiss(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

/* disk_census.c: adds the UUIDs of all that may be virtual disks, as keys. Fails if too few drives answer to be sure. */
WAITS int disk_census(struct cloud *cloud, json_t *ids, struct error *err);
/* Likewise, but it may leave out the disks whose shards have not changed since the stamp. */
struct shard_watch;
WAITS int disk_census_changed(struct cloud *cloud, const struct shard_watch *watch, uint64_t stamp,
                              json_t *ids, struct error *err);
/* The call between nodes: a page of those on one drive. */
WAITS int disk_census_page(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                           struct error *err);

#endif
