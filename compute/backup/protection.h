/* compute/backup/protection.h - what the operator's protection and recovery of a cloud need of schedules and points.
 *
 * Protection gives each server, and each volume that no server has, an ordinary schedule with the ID of its source.
 * On the control loop. Results are borrowed until the next wait. */
#ifndef COMPUTE_BACKUP_PROTECTION_H
#define COMPUTE_BACKUP_PROTECTION_H

#include "compute/backup/recovery.h"
#include "proto/protection.pb-c.h"
#include "proto/recovery.pb-c.h"

enum { PROTECTION_KEEP_DELETED_DAYS = 30 /* The backups of what was deleted stay so long. */ };
#define PROTECTION_DAY_US (INT64_C(86400) * 1000000)

/* The plan that covers the project; NULL: none does. */
struct protection_plans {
    const Rs__ProtectionPlan *(*of)(void *ctx, const char *project);
    void *ctx;
};

/* May the backups of what was deleted at 'gone_at' go? A restore of the records begins the wait anew, since what they
 * call deleted may have had newer backups. */
bool protection_has_expired(const struct targets *targets, int64_t gone_at, struct env *env);

/* Makes the schedules agree with the plans, and begins the runs that are owed. */
WAITS int recovery_follow_plans(struct recovery *recovery, struct protection_plans plans);

/* Gives protected points the keep-until dates that they lack, extends those of deleted sources, and passes the dates on
 * to their backups. Deletes the points that nobody wants when their dates have passed. */
WAITS int recovery_follow_dates(struct recovery *recovery);
/* Starts the deletion of a point whatever its date. Only for `ringstack protect erase`. -EBUSY: it is being restored. */
WAITS int recovery_erase_point(struct recovery *recovery, const char *id);

/* Notes which new or empty sources were filled after their newest point. Begins with no further source after 'until'.
 * Any proxy may call it. It passes over the closed disks that have not changed, by a watch that was just polled. */
struct shard_watch;
WAITS void recovery_find_filled(struct recovery *recovery, struct protection_plans plans,
                                const struct shard_watch *watch, int64_t until);

struct protected_item {
    const char *kind, *id, *name, *project;
    int64_t saved_at; /* The time of its newest whole backup at the plan's target; 0: it has none. */
    bool working;     /* A backup is being made, or is about to be. */
    const char *failure;
};
typedef void (*protection_visit)(void *ctx, const struct protected_item *item);
/* Each server, and each volume that no server has, that holds data. */
void recovery_each_source(struct recovery *recovery, struct protection_plans plans, protection_visit visit,
                          void *ctx);

/* --- After the loss of a cloud. --- */

bool recovery_is_adopting(
    const struct recovery *recovery); /* Imported backups have yet to get their points. */
bool recovery_point_is_whole(const struct recovery *recovery, const char *point_id);
bool recovery_point_is_outgrown(const struct recovery *recovery, const char *point_id);
/* Gives the server the UEFI variables and TPM state of the point, if that has any. */
WAITS int recovery_put_firmware(struct recovery *recovery, const char *point_id, const char *server_id,
                                struct error *err);
/* Takes the points of this source, or with this disk or backup, out of their schedules. They then stay until somebody
 * deletes them, like points that were made by hand. */
WAITS int recovery_keep_points(struct recovery *recovery, const char *id);
/* Deletes the records of the points that have none of their parts. */
WAITS int recovery_forget_empty_points(struct recovery *recovery);

#endif
