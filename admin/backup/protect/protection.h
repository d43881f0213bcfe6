/* admin/backup/protect/protection.h - keeps a backup at a target of everything that a plan covers.
 *
 * Servers and volumes get schedules (compute/backup/protection.h), images get volume backups, and buckets get snapshots
 * (proxy/backup/bucket). The lists of all those are records, so a backup of the control store leads to everything.
 * One proxy at a time follows the plans, all back up buckets, and any can tell the status. On the control loop. */
#ifndef ADMIN_BACKUP_PROTECT_PROTECTION_H
#define ADMIN_BACKUP_PROTECT_PROTECTION_H

#include "cluster/cloud_private.h"

WAITS int protection_start(struct cloud *cloud, struct error *err);
WAITS void protection_stop(struct cloud *cloud); /* Accepts a missing start. */

/* Grows with each change of a record that protection, schedules and backups are judged by. Only on a ready proxy. */
uint64_t protection_generation(const struct cloud *cloud);

/* For health: [{"subject_kind", "subject_id", "cause", "fix", "awaits_first_backup"}]. NULL on a node that is no proxy. */
json_t *protection_troubles(struct cloud *cloud);
/* Adds the buckets whose backups are damaged or unverified to a list of cinder_backup_troubles(). */
void protection_add_backup_troubles(struct cloud *cloud, json_t *troubles);
/* Adds the recent uses of `ringstack protect erase` to that list. */
void protection_add_erasures(struct cloud *cloud, json_t *troubles);
/* Before each round of a project's removal. 0: the project has a last backup, or is not protected. -EAGAIN: that backup
 * is being made. -E_CONFLICT, with a sentence: it has failed. A project that was enabled may have been written to, and gets
 * another backup. */
WAITS int protection_back_up_last(struct cloud *cloud, const char *project, bool was_enabled,
                                  struct error *err);
bool protection_is_in_use(struct cloud *cloud); /* There is a plan, or a protected backup. */
/* What this cloud could no longer restore without the target: its volume backups, and the backups of its buckets. */
uint64_t protection_count_backups(struct cloud *cloud, const char *target);
/* The sizes of the newest backups of a project's buckets at the target. */
int64_t protection_bucket_bytes(struct cloud *cloud, const char *project, const char *target);

/* Admin calls: the status; storing a plan; removing or emptying one; asking for a backup of everything. */
WAITS int protection_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                 struct error *err);
WAITS int protection_call_start(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);
WAITS int protection_call_stop(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);
WAITS int protection_call_now(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
/* Admin calls, only by the node's socket: the protected backups that a request names; erasing those. */
WAITS int protection_call_erasable(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                   struct error *err);
WAITS int protection_call_erase(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);
/* Between nodes: which targets for backups answer this proxy. */
WAITS int protection_call_reach(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);

#endif
