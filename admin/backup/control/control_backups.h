/* admin/backup/control/control_backups.h - automatic backups of the control store, and the recovery key that encrypts them.
 *
 * The destinations are the drives and each target with a bucket for backups. Every proxy watches the store for
 * changes. The first that claims a destination's status record makes its backup, so there is no leader to lose. */
#ifndef ADMIN_BACKUP_CONTROL_CONTROL_BACKUPS_H
#define ADMIN_BACKUP_CONTROL_CONTROL_BACKUPS_H

#include "cluster/cloud_private.h"
#include "cluster/control_keys.h"
#include "control/sealed_dump.h"

#define BACKUP_TIME_KEY                                                                                      \
    "backup-time" /* Of the last backup outside the cluster: seconds since 1970, in decimal. */

/* On a proxy. These also run what follows a restore: reconcile.h. */
int control_backups_start(struct cloud *cloud);
WAITS void control_backups_stop(struct cloud *cloud); /* Accepts a missing start. */

/* {"recovery_key": ID or null, "destinations": [{"name", "time", "error"}]}. NULL on a node that may not read them. */
WAITS json_t *control_backups_status(struct cloud *cloud);
void control_backups_metrics(struct cloud *cloud, const json_t *status, struct text *text);

/* When the last backup that the target has stored began; 0: there is none. */
WAITS int control_backup_time(struct cloud *cloud, const char *target, int64_t *ret_s);

/* On a proxy: makes a backup on the drives, unless one has that revision already. */
WAITS int control_backup_ensure(struct cloud *cloud, uint64_t revision, struct error *err);

/* Of the last change that starts a backup within minutes. 0: it is not known yet. */
uint64_t control_backups_needed_revision(const struct cloud *cloud);

/* Admin calls: that status with the backups at each destination; the same after a backup to each; the key's ID; a new key. */
WAITS int control_backups_list(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);
WAITS int control_backups_now(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
WAITS int control_backups_key(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
WAITS int control_backups_new_key(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                  struct error *err);

/* control_backup_places.c: storing and listing. A 'target' of NULL means the drives. */
struct target_client;
WAITS int control_backup_store(struct cloud *cloud, const char *target, const struct sealed_dump *about,
                               struct slice file, struct error *err);
WAITS int control_backups_at(struct cloud *cloud, const char *target, struct sealed_dumps *list,
                             struct error *err);
WAITS int control_backups_in(struct env *env, const char *drive, struct sealed_dumps *list);
WAITS int control_backups_of(struct target_client *client, struct sealed_dumps *list, struct error *err);
/* Calls between nodes: a part of a backup for this node's drives; the backups on them. */
WAITS int control_backup_receive(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                 struct error *err);
WAITS int control_backups_here(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);

#endif
