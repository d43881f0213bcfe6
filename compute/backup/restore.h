/* compute/backup/restore.h - the records of points and restores, for the table of all kinds of backups above this folder.
 *
 * A call is one of the recovery service, or of an API that has borrowed its records. On the control loop. */
#ifndef COMPUTE_BACKUP_RESTORE_H
#define COMPUTE_BACKUP_RESTORE_H

#include "compute/backup/recovery.h"
#include "control/agent.h"
#include "control/job_lock.h"
#include "proto/recovery.pb-c.h"

enum recovery_kind { SCHEDULE = REST_KINDS, POINT, RESTORE, RECOVERY_KINDS };

#define SCHEDULE_OF(record) MIRROR_MESSAGE(record, Rs__RecoverySchedule)
#define POINT_OF(record) MIRROR_MESSAGE(record, Rs__RecoveryPoint)
#define RESTORE_OF(record) MIRROR_MESSAGE(record, Rs__RecoveryRestore)

/* --- One attempt of an agent at a record (attempt.c). --- */

struct attempt {
    struct recovery *recovery;
    const struct nova_options *services;
    struct agent *agent;
    const struct job_lock *lock; /* Of a job that any proxy may run; otherwise NULL. */
    int kind;
    const char *key;
    const char *trace; /* A request ID, made of the record's. */
    uint32_t tries;
    struct arena *arena;
    struct error *err;
    uint64_t revision; /* Of the record that the copy follows. */
};
/* Fills in the rest of 'a'. Returns a copy of the record to change; NULL: it is gone, or there is no memory. */
void *attempt_open(struct attempt *a);
/* A transaction that holds only while the agent has its lock and the record is as it was. NULL: no memory. */
struct txn *attempt_txn(struct attempt *a);
/* Writes the copy in 'txn', or alone if that is NULL. A NULL copy deletes the record. -E_CONDITION: it was changed. */
WAITS int attempt_commit(struct attempt *a, struct txn *txn, ProtobufCMessage *copy);
int64_t attempt_deadline(const struct attempt *a);
char *attempt_new_id(struct attempt *a); /* NULL: no memory. */
/* The same for an attempt that commits many times: the attempt's arena does not grow. */
WAITS int attempt_save(struct attempt *a, ProtobufCMessage *copy);
/* a->err as text that JSON can hold, never empty or NULL. */
char *attempt_reason(struct attempt *a, int rc);
bool attempt_may_pass(int rc);
int attempt_result(const struct attempt *a, int rc); /* For the agent. */
bool project_is_gone(const struct recovery *recovery, const char *project);

/* --- Points and restores. --- */

json_t *point_json(struct rest_call *call, const ProtobufCMessage *point);
/* The stored status, or "incomplete" for an available point that has lost a part. */
const char *point_status(const struct recovery *recovery, const Rs__RecoveryPoint *point);
/* Also for the ID of any other backup, and for one that the restore of a project has yet to reach. */
bool point_is_being_restored(const struct mirror *mirror, const char *point_id);
/* 0: a user may delete the point now. */
int point_check_deletion(const struct mirror *mirror, const Rs__RecoveryPoint *point, struct error *why);
void restore_count_end(const Rs__RecoveryRestore *restore); /* In the metrics and the log. */

void restore_init(struct rest_call *call, Rs__RecoveryRestore *restore);
/* Authorizes and plans the restore of restore->point_id into restore->project_id. */
WAITS int restore_plan_point(struct rest_call *call, Rs__RecoveryRestore *restore);
/* Brings back the security groups and routers that the point has saved. Failures count as missing in restore->job. */
WAITS void restore_project_networking(struct rest_call *call, const char *point_id,
                                      Rs__RecoveryRestore *restore);
/* Refuses what restore_store() would refuse, for a plan that is about to make networks, groups or flavors. */
int restore_check_room(struct rest_call *call, const char *project);
int restore_store(struct rest_call *call, const Rs__RecoveryRestore *restore); /* And answers with it. */
static inline bool restore_is_running(const Rs__RecoveryRestore *restore)
{
    return strcmp(restore->status, "restoring") == 0;
}
/* A note that the restore has already is dropped. The last one of a full list says that there are more. */
void restore_add_note(struct arena *arena, Rs__RecoveryRestore *restore, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Counts a thing that a job cannot restore, and names the first ones. */
void restore_add_missing(struct arena *arena, Rs__RestoreJob *job, const char *format, ...) PRINTF_LIKE(3, 4);

#endif
