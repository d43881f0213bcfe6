/* What the files of this folder share. */
#ifndef COMPUTE_BACKUP_PRIVATE_H
#define COMPUTE_BACKUP_PRIVATE_H

#include <assert.h>
#include <stdio.h>

#include "base/log.h"
#include "compute/backup/calendar.h"
#include "compute/backup/restore.h"
#include "compute/network/saved/saved_networking.h"
#include "compute/server/server.h"
#include "proto/recovery.pb-c.h"

#define STAGE(name) RS__RECOVERY_STAGE__RECOVERY_##name
#define IN_PLACE(name) RS__IN_PLACE_STEP__IN_PLACE_##name
#define SCHEDULE_RULES(s)                                                                                    \
    {                                                                                                        \
        (s)->keep_last, (s)->keep_hourly, (s)->keep_daily, (s)->keep_weekly, (s)->keep_monthly,              \
            (s)->keep_yearly                                                                                 \
    }
#define FIRMWARE_KEY "nova-firmware/%s"

enum {
    /* Of one project. */
    SCHEDULES_MAX = 1000,
    POINTS_MAX = 10000,
    PROTECTED_POINTS_MAX = 2 * POINTS_MAX, /* Above the limit of extra runs. */
    RESTORES_MAX = 100,

    /* Agents look at unfinished records this often, so their 'tries' count seconds, whatever the wall clock does. */
    TICK_MS = 1000,
    BUSY_TRIES_MAX =
        3600, /* At a server or volume that does something else, or at a store that does not answer. */
    STEP_MS = 60 * 1000,
    DOCUMENT_VERSION = 1
};

struct recovery {
    struct rest rest;
    struct nova *nova;
    const struct targets *targets;
    struct agent *schedules, *points, *restores, *in_place;
    struct task_group tasks;
    struct file_session *file_sessions;
    struct mirror_listener backups; /* Of the volume service. */
    struct event orphans;           /* Set when a backup has come that belongs to no point here. */
    struct mirror_listener servers; /* Of the server service, whose hosts' records change all the time. */
    uint64_t server_changes;
    json_t *
        unfilled; /* By schedule: the last comparison that found its disks closed and not filled (filling.c). */
};

static inline struct recovery *recovery_of(const struct rest_call *call)
{
    return call->ctx;
}

static inline bool text_is(const char *text, const char *word)
{
    return strcmp(text, word) == 0;
}

static inline int64_t recovery_now_us(const struct recovery *recovery)
{
    return env_wall(recovery->rest.env) / NS_PER_US;
}

/* --- Schedules (schedule_api.c, schedule_work.c). --- */

extern const struct rest_routes recovery_schedule_routes;
static inline struct calendar schedule_calendar(const Rs__RecoverySchedule *s)
{
    return (struct calendar){s->interval_s, s->offset_s};
}
enum schedule_state { SCHEDULE_OK, SCHEDULE_DISABLED, SCHEDULE_FAILED, SCHEDULE_LATE };
/* The present name of its server or volume, borrowed from a mirror. NULL: that was deleted. */
const char *schedule_source_name(const struct recovery *recovery, const Rs__RecoverySchedule *s);
/* '*ret_why' is borrowed from the mirror. */
enum schedule_state schedule_state(const struct recovery *recovery, const Rs__RecoverySchedule *s,
                                   const char **ret_why);
/* Puts the next run's point into 'txn' and notes it in 's', which the caller puts. -E_LIMIT: POINTS_MAX. */
int schedule_begin_run(struct recovery *recovery, struct txn *txn, Rs__RecoverySchedule *s,
                       Rs__RecoveryPoint **ret_point);
bool schedule_wants(void *recovery, const struct mirror_record *record);
WAITS int schedule_work(void *recovery, const char *key, uint32_t tries, struct arena *arena,
                        struct error *err);

/* --- Points (point_api.c, point_work.c). --- */

extern const struct rest_routes recovery_point_routes, recovery_file_routes;
#define SOURCE_FIELDS                                                                                        \
    {.name = "server_id", REST_UUID, REST_NULL}, {.name = "volume_id", REST_UUID, REST_NULL},                \
        {.name = "share_id", REST_UUID, REST_NULL},                                                          \
        {.name = "method", REST_TEXT, .words = "snapshot backup"},                                           \
    {                                                                                                        \
        .name = "target", REST_TEXT, REST_NULL                                                               \
    }
/* Reads and authorizes SOURCE_FIELDS into the point's source, method, target and owner. */
int point_read_source(struct rest_call *call, Rs__RecoveryPoint *point);
/* Fails with 403 unless the caller may make what this method makes of this type of source. */
int point_authorize(struct rest_call *call, const char *source_type, const char *method);
/* Gives it an ID and queues it. -E_LIMIT: POINTS_MAX. */
int point_queue(struct recovery *recovery, struct txn *txn, Rs__RecoveryPoint *point);
/* Starts the deletion. -EBUSY: it is being restored, or its keep-until date has not passed. */
int point_delete(struct txn *txn, const struct mirror_record *record);
int point_erase(struct txn *txn, const struct mirror_record *record); /* The same whatever its date. */
/* 'use' ends the refusal "only an available one can be ...". NULL: the call has failed. */
const struct mirror_record *point_find_available(struct rest_call *call, const char *id, const char *use);
/* A part of an available point is damaged or gone. 'why' may be NULL. */
bool point_is_damaged(const struct recovery *recovery, const Rs__RecoveryPoint *point, struct error *why);
/* A part_guard, whose context is the service. */
int point_guard_part(void *recovery, struct rest_call *call, const char *noun, const char *id);
bool point_wants(void *recovery, const struct mirror_record *record);
WAITS int point_work(void *recovery, const char *key, uint32_t tries, struct arena *arena, struct error *err);

/* point_dates.c */
int64_t schedule_keep_span_us(const Rs__RecoverySchedule *s); /* Of a new protected point. */
bool point_is_kept(struct env *env, const Rs__RecoveryPoint *point);
WAITS int point_date_backups(struct recovery *recovery,
                             const Rs__RecoveryPoint *point); /* 'point' is a copy. */

/* capture.c. The first names the parts; -EAGAIN: the source is busy. The second takes their disks' snapshots at one
 * instant and stores the document. The third lets the server go on, also after another process has died. */
WAITS int capture_plan(struct attempt *a, Rs__RecoveryPoint *point);
WAITS int capture_take(struct attempt *a, Rs__RecoveryPoint *point);
WAITS int capture_release(struct attempt *a, const Rs__RecoveryPoint *point);
/* Stores a server's task state. 'ret_server', which may be NULL, gets the new record. */
WAITS int capture_set_task(struct attempt *a, const struct mirror_record *record, char *task,
                           Rs__NovaServer **ret_server);

/* part.c: a part as the volume or image service has it. */
enum part_state { PART_MISSING, PART_MAKING, PART_GOOD, PART_FAILED, PART_DELETING, PART_UNDELETED };
/* 'why' may be NULL; it gets the reason of a failure or a retry, or "". */
enum part_state part_state(const struct recovery *recovery, const Rs__RecoveryPoint *point,
                           const Rs__RecoveryPart *part, struct error *why);
/* Waits until this proxy knows the part as the control store has it: another one may have just made it. */
WAITS int part_refresh(struct attempt *a, const Rs__RecoveryPart *part);
size_t point_count_parts(const struct recovery *recovery, const Rs__RecoveryPoint *point,
                         enum part_state state);
/* The ID under which its disk is to be snapshotted. */
WAITS int point_part_prepare(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part,
                             const Rs__NovaServer *server, struct disk_id *ret_snapshot);
WAITS int point_part_begin(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part,
                           const Rs__RecoveryDocument *document);
/* 0 when it is gone. -EAGAIN: it is going. */
WAITS int point_part_drop(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part);
/* 0 when the volume has its data. -EAGAIN: that is going on. */
WAITS int point_part_restore(struct attempt *a, const Rs__RecoveryPart *part, struct cinder_volume_want *want,
                             bool lazy);

/* document.c. Loads raise the arena's limit as they need. */
WAITS int document_store(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__NovaServer *server,
                         const Rs__NovaFirmware *firmware);
WAITS int document_load(struct recovery *recovery, const Rs__RecoveryPoint *point, struct arena *arena,
                        Rs__RecoveryDocument **ret_document, struct error *err);
WAITS int document_of_backup(struct recovery *recovery, const char *backup_id, struct arena *arena,
                             Rs__RecoveryDocument **ret_document, struct error *err);
/* -E_CORRUPT, -E_TOO_NEW. */
int document_unpack(struct arena *arena, struct slice bytes, Rs__RecoveryDocument **ret_document,
                    struct error *err);
/* For records from before release 0.6: no groups and no routers, as of that time. NULL: no memory. */
Rs__RecoveryNetworking *document_empty_networking(struct arena *arena, char *project, int64_t saved_at);
void document_drop(struct txn *txn, const char *point_id); /* The copy in the control store. */

/* adopt.c: a task that makes points of imported backups, and the listener that wakes it. */
WAITS void adopt_run(void *recovery);
void adopt_notice(void *recovery, const char *key);

/* --- Restores (restore_api.c, restore_map.c, restore_routers.c, restore_work.c). --- */

extern const struct rest_routes recovery_restore_routes;
/* Each chooses, or makes with the caller's roles, what the server gets in this cloud. They fail the call. */
WAITS int restore_map_flavor(struct rest_call *call, const Rs__RecoveryDocument *document,
                             Rs__RecoveryRestore *restore);
/* The restore of one server makes no routers, and changes no network that can take its ports. */
enum restore_scope { RESTORE_SERVER, RESTORE_BIN_ENTRY, RESTORE_PROJECT };
WAITS int restore_map_ports(struct rest_call *call, const Rs__RecoveryDocument *document,
                            Rs__RecoveryRestore *restore, enum restore_scope scope);
/* Its steps. */
WAITS int restore_map_groups(struct rest_call *call, const Rs__RecoveryDocument *document,
                             Rs__RecoveryRestore *restore, enum restore_scope scope);
WAITS int restore_find_network(struct rest_call *call, const Rs__RecoveryDocument *document,
                               const Rs__RecoveryPort *port, Rs__RecoveryRestore *restore,
                               enum restore_scope scope, const char **ret_id);
WAITS void restore_map_routers(struct rest_call *call, const Rs__RecoveryDocument *document,
                               Rs__RecoveryRestore *restore, enum restore_scope scope);
/* Does the request name a network for the port? */
bool restore_network_is_chosen(const struct rest_call *call, const Rs__RecoveryPort *port);
/* Has a restore made this network in place of the port's? */
bool restore_made_network(const struct network_view *view, const Rs__RecoveryPort *port);
/* Takes 'body'. '*ret_id' is the ID of what was made. */
WAITS int restore_post(struct rest *service, struct rest_call *call, const char *path, json_t *body,
                       const char **ret_id);
json_t *restore_routes_json(Rs__NeutronRoute *const *routes, size_t count);
/* Was the saved server's guest running? */
bool server_was_running(const Rs__NovaServer *server);
/* Would the server service take it? -E_LIMIT: quota. -EINVAL: flavor and image properties do not go together. */
WAITS int restore_check_server(struct recovery *recovery, const Rs__RecoveryDocument *document,
                               const Rs__RecoveryRestore *restore, struct error *err);
bool restore_wants(void *recovery, const struct mirror_record *record);
WAITS int restore_work(void *recovery, const char *key, uint32_t tries, struct arena *arena,
                       struct error *err);

/* --- Restores in place (in_place_plan.c, in_place_hold.c, in_place_work.c). --- */

/* Chooses the disks to overwrite, or fails the call. */
WAITS int in_place_plan(struct rest_call *call, const Rs__RecoveryPoint *point, Rs__RecoveryRestore *restore);
bool in_place_overwrites(const Rs__RecoveryRestore *restore, const char *disk_id);
/* Are the servers that have the disks stopped, and is nothing else attached? -EAGAIN: one is busy. -EINVAL. */
int in_place_check_users(const struct recovery *recovery, const Rs__RecoveryRestore *restore,
                         const char *holder, struct arena *arena, struct error *err);
/* Keeps everybody else from the disks that still exist. Fails as in_place_check_users(). */
WAITS int in_place_hold(struct attempt *a, const Rs__RecoveryRestore *restore);
bool in_place_is_held(const struct attempt *a, const Rs__RecoveryRestore *restore);
/* Has a guest or another client begun to use one of the disks, after an admin reset a hold? */
bool in_place_is_in_use(const struct attempt *a, const Rs__RecoveryRestore *restore);
WAITS int in_place_release(struct attempt *a, const Rs__RecoveryRestore *restore);
bool in_place_wants(void *recovery, const struct mirror_record *record);
WAITS int in_place_work(void *recovery, const char *key, uint32_t tries, struct arena *arena,
                        struct error *err);

#endif
