/* proxy/backup/target/hazard.h - finds out whether a target's bucket deletes backups, or moves them out of reach. */
#ifndef PROXY_BACKUP_TARGET_HAZARD_H
#define PROXY_BACKUP_TARGET_HAZARD_H

#include "proxy/backup/target/client.h"

/* Reads the bucket's lifecycle rules, and samples its listings. -E_CONFLICT: '*err' names the hazard and its remedy.
 * Any other error leaves the question open. */
WAITS int target_find_hazard(struct target_client *client, int64_t deadline, struct error *err);
/* Keeps the result of target_find_hazard() in the target's state, for health. On the control loop. */
WAITS int target_record_hazard(struct targets *targets, const char *name, int rc, const struct error *found);

#endif
