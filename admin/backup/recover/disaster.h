/* admin/backup/recover/disaster.h - `cluster recover`: a new cluster becomes the cloud that a target has the backups of.
 *
 *   records: all services stop, and the backup's records replace this cluster's      disaster_import.c
 *   backups: the command, which has the recovery key, imports the volume backups
 *   data:    one proxy brings back each thing that has a "wanted" record              disaster_work.c
 *   done:    the findings of the restore say what did not return
 *
 * The state is in the control store (docs/formats/protection.md), so any process may die at any step. */
#ifndef ADMIN_BACKUP_RECOVER_DISASTER_H
#define ADMIN_BACKUP_RECOVER_DISASTER_H

#include "admin/backup/control/reconcile.h"

#define DISASTER_FILE "recovery-records" /* In the data directory of the proxy that imports them: a dump. */
#define DISASTER_STATE RESTORE_PREFIX "recovery"
#define DISASTER_PROGRESS RESTORE_PREFIX "progress"
#define DISASTER_WANTED                                                                                      \
    RESTORE_PREFIX "wanted/" /* KIND/ID follow. The value is the record as the backup had it. */
#define DISASTER_DISKS RESTORE_PREFIX "disk/"
#define DISASTER_VERSIONS                                                                                    \
    "earlier-versions"                 /* A kind that is wanted. The value is the last key that is done. */
#define DISASTER_LOST "recovery-lost/" /* KIND/ID follow. These outlive the report. */
#define DISASTER_SERVER_FAULT "The server is being recovered from its backup."
#define NOT_RETURNED "not-returned"

/* For the table of kinds. Each list ends with a NULL 'kind'. */
struct returning;
struct disaster_step {
    const char *kind; /* Of the "wanted" records that it works on. */
    WAITS int (*run)(struct returning *r);
    bool prepares; /* The thing is still wanted afterwards. */
};
extern const struct disaster_step disaster_bucket_steps[], disaster_image_steps[], disaster_volume_steps[],
    disaster_share_steps[], disaster_server_steps[];

/* Before a node starts its services: waits while the records are replaced, and restarts the node when that begins. */
WAITS int disaster_hold(struct cloud *cloud, struct error *err);
bool disaster_is_importing(const struct cloud *cloud);

/* After protection_start(). Its task ends with protection_stop(). */
int disaster_start(struct cloud *cloud);

/* Admin calls: the state; whether this node has stopped its services; the start of the three phases. */
WAITS int disaster_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);
int disaster_call_held(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int disaster_call_import(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);
WAITS int disaster_call_take_over(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                  struct error *err);
WAITS int disaster_call_data(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);

/* disaster_room.c: would the data fit? "needs" is a list of objects, each with bytes by the name of a storage policy. */
WAITS int disaster_call_room(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);

/* disaster_import.c: what the import waits for; "" if this node does not know. */
const char *disaster_import_obstacle(const struct cloud *cloud);
/* This node is to import DISASTER_FILE, which a command that gave up has deleted. */
bool disaster_lacks_records(const struct cloud *cloud);

#endif
