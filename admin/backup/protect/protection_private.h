/* admin/backup/protect/protection_private.h - what the files of protection and of recovery share. */
#ifndef ADMIN_BACKUP_PROTECT_PROTECTION_PRIVATE_H
#define ADMIN_BACKUP_PROTECT_PROTECTION_PRIVATE_H

#include <assert.h>

#include "admin/backup/protect/protection.h"
#include "admin/services.h"
#include "compute/backup/protection.h"
#include "control/agent.h"
#include "control/job_lock.h"
#include "control/mirror.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/image.pb-c.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/state.h"
#include "control/recheck.h"
#include "storage/row/shard_watch.h"

#define PROTECTION_PREFIX "protect/"
#define CLOUD_PLAN "cloud"
#define PLAN_OF(record) MIRROR_MESSAGE(record, Rs__ProtectionPlan)
#define PROTECTED_ACCOUNT_OF(record) MIRROR_MESSAGE(record, Rs__ProtectedAccount)
#define PROTECTED_BUCKET_OF(record) MIRROR_MESSAGE(record, Rs__ProtectedBucket)
#define PROTECTED_IMAGE_OF(record) MIRROR_MESSAGE(record, Rs__ProtectedImage)
#define PROTECTION_SECOND_US INT64_C(1000000)

enum protection_kind {
    PLAN,
    PROTECTED_ACCOUNT,
    PROTECTED_BUCKET,
    PROTECTED_IMAGE,
    ERASURE,
    PROTECTION_KINDS
};
enum {
    JOB_PLANS,
    JOB_IMAGES,
    JOB_SCAN,
    JOB_BRING_BACK,
    JOB_PROGRESS,
    JOB_FILLS,
    JOB_SERIES,
    JOB_HANDOVER,
    PROTECTION_JOBS
};
enum { PROTECTION_STEP_MS = 30000, PROTECTION_ARENA = 64 * 1024 * 1024 };

struct protection {
    struct cloud *cloud;
    struct mirror mirror;
    struct agent *agent;        /* The leading one. Who has its lock does all work but the jobs of series. */
    struct agent *series_agent; /* This and the next three are protection_jobs.c's. */
    struct job_locks job_locks;
    uint32_t jobs_running;
    bool led_jobs;
    struct task_group tasks;
    struct periodic job[PROTECTION_JOBS];  /* protection_stop() ends them. */
    int64_t plans_request, images_request; /* The last 'protect now' that each of the two jobs has served. */
    int64_t image_checks_at, scan_at;      /* By env_now(). */
    int64_t status_fills_at;               /* Likewise: no status looks for filled disks before this time. */
    struct recheck plans_recheck, images_recheck;
    struct mirror_listener listener;
    struct event plans_changed;
    json_t *merged;   /* Keys: the series whose copies in the catalog this process has merged. */
    json_t *catalogs; /* By target: when this process last listed the catalog, in Unix microseconds. */
    struct shard_watch *watch; /* This and the next three are protection_quiet.c's. */
    json_t *listed;            /* By project: the watch's stamp from before its accounts were listed. */
    json_t *quiet;             /* By series: the stamp from before a read that found nothing to do. */
    uint64_t scan_basis;       /* Hash of what both rest on, beside the records. */

    /* Of a recovery, on the proxy that does its work. */
    struct {
        uint64_t bytes;
        const char *kind;
        struct error obstacle;
        bool working;
        uint32_t adopting_s;
    } progress;
};

/* The backup, sweep or deletion of one series. The lock has the series' name. */
struct series_job {
    struct protection *pr;
    struct job_lock lock;
};

static inline int64_t protection_now_us(struct protection *pr)
{
    return env_wall(pr->cloud->env) / NS_PER_US;
}

static inline int64_t protection_deadline(struct protection *pr)
{
    return env_now(pr->cloud->env) + PROTECTION_STEP_MS * NS_PER_MS;
}

/* NULL: no plan covers the project. Borrowed until the next wait. */
const Rs__ProtectionPlan *protection_plan(struct protection *pr, const char *project);
struct protection_plans protection_plans(struct protection *pr);
uint64_t protection_place(struct protection *pr, const char *target); /* For ProtectionPlan. Never 0. */
bool protection_is_paused(struct protection *pr); /* During a recovery, and in a rehearsal. */
bool protection_leads(void *protection); /* This proxy has the leading agent's lock, and may work now. */
WAITS void protection_find_filled(struct protection *pr, int64_t until); /* See recovery_find_filled(). */
int protection_log_failure(const char *work, int rc); /* Returns 'rc'. A lost lock is no failure. */
typedef bool protection_editor(struct protection *pr, void *record, const void *arg, struct arena *arena);
/* Stores what 'edit' makes of a copy of the record, or of an empty one, while this proxy has the lock. 'edit' may be
 * called several times, and returns false to delete the record. Nothing is written if nothing changes. */
WAITS int protection_edit(struct protection *pr, enum protection_kind kind, const char *id,
                          protection_editor *edit, const void *arg);
/* The same for the job's record, while the job has its lock. A NULL 'edit' deletes the record. */
WAITS int series_job_edit(const struct series_job *job, protection_editor *edit, const void *arg);
WAITS int protection_delete(struct protection *pr, enum protection_kind kind, const char *id);
/* The IDs of the records with this prefix, as a list that outlives waits. NULL: no memory. */
json_t *protection_ids(const struct mirror *mirror, const char *prefix);
/* The project's Swift account AUTH_ID, or with 'service' SERVICE_ID. Empty without memory. */
struct slice protection_account(struct arena *arena, const char *project, bool service);
/* For people. Never NULL. */
const char *protection_bucket_name(struct arena *arena, const Rs__ProtectedBucket *b);
/* For JSON and for records: the same if it is UTF-8, else without its other bytes. Never NULL. */
char *protection_text(struct arena *arena, struct slice text);

/* protection_buckets.c */
bool protection_project_is_deleted(struct protection *pr, const char *project);
WAITS int protection_scan_buckets(struct protection *pr);
bool protection_bucket_is_due(struct protection *pr, const Rs__ProtectedBucket *b);
WAITS int protection_bucket_work(struct series_job *job, struct arena *arena, struct error *err);
void protection_each_bucket(struct protection *pr, protection_visit visit, void *ctx);

/* protection_quiet.c */
struct recovery_sealer;
WAITS void protection_poll_shards(struct protection *pr);
void protection_note_record(struct protection *pr, const char *key); /* As a mirror's listener is told. */
void protection_note_sealer(struct protection *pr, const struct recovery_sealer *sealer); /* Before a scan. */
/* True: each container of the project has its record, and the accounts' settings are as they were read. */
bool protection_project_is_listed(struct protection *pr, const char *project, struct arena *arena);
void protection_note_listing(struct protection *pr, const char *project); /* Before it begins. */
void protection_forget_listing(struct protection *pr, const char *project);
/* True: neither the record nor the container has changed since protection_note_quiet(). */
bool protection_bucket_is_quiet(struct protection *pr, const Rs__ProtectedBucket *b);
void protection_note_quiet(struct protection *pr, const char *series, uint64_t stamp);

/* protection_jobs.c */
int protection_jobs_start(struct protection *pr);
bool series_job_others_wait(const struct series_job *job); /* For a worker of this proxy. */

/* handover.c */
int protection_handover_start(struct protection *pr);

/* protection_catalog.c. Both do nothing unless the control store was restored. */
/* Adds the later snapshots of 'newer', a copy from the catalog, that records of this revision can read. UINT64_MAX: all. */
int protection_take_newer(Rs__ProtectedBucket *b, const Rs__ProtectedBucket *newer, uint64_t records_revision,
                          struct arena *arena);
WAITS int protection_merge_series(struct series_job *job, const char *target, struct error *err);
WAITS void protection_merge_catalogs(struct protection *pr, bool requested); /* By `protect now`. */

/* protection_dates.c */
bool protection_snapshot_is_being_restored(struct protection *pr, const Rs__BucketSnapshotRef *ref);
void protection_name_snapshot(const Rs__BucketSnapshotRef *ref,
                              char ret[UUID_TEXT_MAX]); /* Its ID in lists. */
/* Gives the snapshots the keep-until dates that they lack, and extends those of a deleted bucket. */
void protection_date_snapshots(struct protection *pr, Rs__ProtectedBucket *b);
/* Makes 'ref' the newest snapshot. Those that no date and no rule keeps leave the list. */
int protection_add_snapshot(struct protection *pr, Rs__ProtectedBucket *b, Rs__BucketSnapshotRef *ref,
                            struct arena *arena, struct error *err);
bool protection_has_bucket_backups(void *protection, const char *project); /* For kms_set_backups(). */
/* Destroys the deleted KMS keys that no kept snapshot needs. */
WAITS int protection_destroy_keys(struct protection *pr);

/* protection_readable.c. For each snapshot, in the arena: why a restore would leave an object unreadable, or "". */
WAITS int protection_find_unreadable(struct protection *pr, const Rs__ProtectedBucket *b, struct arena *arena,
                                     const char ***ret_causes, struct error *err);

/* protection_pace.c */
json_t *protection_describe_targets(struct protection *pr); /* For the status. */
void protection_add_pace_troubles(struct protection *pr, json_t *troubles);

/* protection_verify.c */
WAITS void protection_verify_run(void *protection); /* A task that verifies what is due. */
/* Gives 'b', the record as a backup has left its copy, what verifications have stored meanwhile. False: they found
 * damage of which that backup did not know. */
bool protection_keep_findings(struct protection *pr, Rs__ProtectedBucket *b,
                              const Rs__ProtectedBucket *stored);

/* protection_images.c */
/* With 'checks', it also makes the checks of their backups that are due. '*ret_failed': one of those has failed. */
WAITS int protection_follow_images(struct protection *pr, bool checks, bool *ret_failed);
void protection_each_image(struct protection *pr, protection_visit visit, void *ctx);
/* The group of an image's backups. */
#define IMAGE_GROUP_MAX (sizeof "image " + UUID_TEXT_MAX)
const char *protection_image_group(const char *image_id, char ret[IMAGE_GROUP_MAX]);
const char *protection_image_of(
    const Rs__CinderBackup *backup); /* The image's ID; NULL: it is of no image. */
bool protection_has_point(struct protection *pr, const Rs__CinderBackup *backup);

#endif
