/* proxy/block/api/backup_agents.c - which proxy does which job on a backup, and when.
 *
 * One proxy, the *leader*, chooses each sealed backup's parent and deletes backups.
 * So a deletion knows every backup that is being made, and a series has one deletion at a time.
 * Any proxy may move the data of a backup or restore. A job's lock keeps the record's next job from overlapping it. */
#include "base/progress.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/disk/usage.h"

enum {
    LED_AT_ONCE = 32,
    DELETION_WAIT_S = 5, /* For its lock. Then it frees its worker, which new backups need for their plans. */
    SHARED_AT_ONCE = 2048, /* Nearly all only wait, for their lock or their turn. */
    COUNTS_AT_ONCE = 8
};

enum duty { DUTY_NONE, DUTY_LEAD, DUTY_LEAD_SEALED, DUTY_SAVE, DUTY_RESTORE };

static enum duty duty_of(const struct mirror_record *record)
{
    if (record == NULL)
        return DUTY_NONE;
    const Rs__CinderBackup *b = BACKUP_OF(record);
    Rs__CinderBackupJob job = backup_job_of(b);
    if (job == RS__CINDER_BACKUP_JOB__BACKUP_NOTHING)
        return DUTY_NONE;
    if (job == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE)
        return DUTY_RESTORE;
    if (job == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY ||
        (job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE && (!b->sealed || b->prefix[0])))
        return DUTY_SAVE;
    return b->job ? DUTY_LEAD : DUTY_LEAD_SEALED;
}

static struct agent *leader_of(const struct cinder *cinder, const Rs__CinderBackup *b)
{
    return b->job ? cinder->backups : cinder->sealed_backups;
}

bool cinder_leads_backups(const struct cinder *cinder)
{
    return agent_works(cinder->sealed_backups);
}

/* A target's limit holds in each process, so only one may use that target. */
static bool may_run_anywhere(const struct backup_job *j)
{
    const Rs__Target *target = target_find(j->cinder->targets, j->b->target);
    Rs__CinderBackupJob job = backup_job_of(j->b);

    if (job != RS__CINDER_BACKUP_JOB__BACKUP_CREATE && job != RS__CINDER_BACKUP_JOB__BACKUP_RESTORE)
        return false;
    if (j->b->target[0] && (target == NULL || target->bytes_per_s))
        return false;
    return j->lock != NULL;
}

/* Retries stay on the leader, which thus counts them all and can name the job as stalled. */
static bool may_run_here(void *job)
{
    const struct backup_job *j = job;
    const struct mirror_record *record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);
    bool is_retried = duty_of(record) != DUTY_NONE && BACKUP_OF(record)->failing_since;

    return agent_works(j->agent) || (may_run_anywhere(j) && !is_retried);
}

static bool has_waited_enough(const struct backup_job *j)
{
    return j->lock->kind == DUTY_LEAD_SEALED && env_now(j->cinder->options.env) > j->wait_until;
}

static bool is_wanted(void *job)
{
    const struct backup_job *j = job;
    const struct mirror_record *record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);

    return (int)duty_of(record) == j->lock->kind && BACKUP_OF(record)->job == j->b->job &&
           BACKUP_OF(record)->work == j->b->work && !has_waited_enough(j);
}

void backup_job_fence(const struct backup_job *j, struct txn *txn)
{
    if (j->lock)
        job_lock_fence(j->lock, txn);
    if (!may_run_anywhere(j))
        agent_fence(j->agent, txn);
}

WAITS static int run_locked(struct backup_job *j, enum duty duty, uint32_t tries, struct error *err)
{
    struct job_lock lock = {&j->cinder->backup_locks, j->b->id, (int)duty, is_wanted, may_run_here, .ctx = j};

    j->lock = &lock;
    j->wait_until = env_now(j->cinder->options.env) + DELETION_WAIT_S * NS_PER_S;
    int rc = job_lock_take(&lock);
    if (rc == -E_GONE && has_waited_enough(j))
        rc = -EAGAIN;
    if (rc == 0) {
        /* An earlier holder may have made progress. */
        const Rs__CinderBackup *b =
            record_copy(j->arena, mirror_find(&j->cinder->rest.mirror, BACKUP, j->key)->message);

        j->b = b ? b : j->b;
        rc = b ? backup_job_run(j, tries, err) : -ENOMEM;
        job_lock_release(&lock);
    }
    j->lock = NULL;
    return rc == -E_GONE ? 0 : rc;
}

static bool wants(void *ctx, const struct mirror_record *record)
{
    const struct backup_duty *duty = ctx;

    return (int)duty_of(record) == duty->kind && !lazy_job_waits(duty->cinder, record);
}

WAITS static int make(void *ctx, const char *key, uint32_t tries, struct arena *unused, struct error *err)
{
    struct cinder *cinder = ((struct backup_duty *)ctx)->cinder;
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, BACKUP, key);
    enum duty duty = duty_of(record);
    struct arena arena; /* The agent's has no room for a volume with all its metadata, several times. */
    int rc = -ENOMEM;

    (void)unused;
    if (!wants(ctx, record))
        return 0;
    arena_init(&arena, BACKUP_JOB_ARENA);
    struct backup_job j = {.cinder = cinder,
                           .agent = leader_of(cinder, BACKUP_OF(record)),
                           .key = key,
                           .b = record_copy(&arena, record->message),
                           .arena = &arena};
    /* Choosing the parent is a record's first job, so no other can be running. */
    if (j.b && duty == DUTY_LEAD_SEALED && j.b->work == RS__CINDER_BACKUP_JOB__BACKUP_CREATE)
        rc = backup_job_run(&j, tries, err);
    else if (j.b)
        rc = run_locked(&j, duty, tries, err);
    if (rc == 0 && j.agent == cinder->sealed_backups) /* Also if another proxy has done the job. */
        backup_sealed_wake(&j);
    arena_done(&arena);
    return rc;
}

/* --- Turns. --- */

/* A backup whose changes cannot be counted passes for a large one. */
WAITS static uint64_t count_changes(struct backup_job *j, const struct backup_request *r)
{
    const struct disk_count count = {r->disk, &r->snapshot, r->since, TURN_LARGE_BYTES};
    uint64_t bytes = 0;

    if (progress_await_turn(&j->cinder->backup_counts))
        return TURN_LARGE_BYTES;
    int rc = disk_count_data(j->cinder->options.disks, &count, backup_job_soon(j), &bytes, NULL);
    credit_give(&j->cinder->backup_counts, 1);
    return rc ? TURN_LARGE_BYTES : bytes;
}

int backup_await_saving(struct backup_job *j, const struct backup_request *r, struct target_turn *ret_turn)
{
    int rc = target_turn_take(ret_turn, j->cinder->targets, j->b->target, count_changes(j, r));

    return rc ? rc : backup_job_moved(j, &(struct backup_progress){0}); /* The wait may have been long. */
}

int backup_await_reading(struct cinder *cinder, const Rs__CinderBackup *b, const struct backup_info *info,
                         struct target_turn *ret_turn)
{
    uint64_t bytes = info->chain == 1 ? info->stored_bytes : info->size;

    return target_turn_take(ret_turn, cinder->targets, b->target, b->sealed ? info->needed_bytes : bytes);
}

/* --- Starting. --- */

static int start_agent(struct cinder *cinder, enum duty duty, const char *name, struct agent **ret_agent)
{
    bool leads = duty == DUTY_LEAD || duty == DUTY_LEAD_SEALED;
    const struct agent_options options = {.mirror = &cinder->rest.mirror,
                                          .name = name,
                                          .kind = BACKUP,
                                          .alone = leads,
                                          .may_resign = duty == DUTY_LEAD_SEALED,
                                          .at_once = leads ? LED_AT_ONCE : SHARED_AT_ONCE,
                                          .wants = wants,
                                          .make = make,
                                          .ctx = &cinder->backup_duties[duty - DUTY_LEAD]};

    cinder->backup_duties[duty - DUTY_LEAD] = (struct backup_duty){cinder, (int)duty};
    return agent_start(&options, ret_agent);
}

int backup_agents_start(struct cinder *cinder)
{
    cinder->backup_locks.mirror = &cinder->rest.mirror;
    credit_init(&cinder->backup_counts, COUNTS_AT_ONCE, TASKS_MAX);
    int rc = start_agent(cinder, DUTY_LEAD, "backups", &cinder->backups);
    if (rc == 0)
        rc = start_agent(cinder, DUTY_LEAD_SEALED, "sealed-backups", &cinder->sealed_backups);
    if (rc == 0)
        rc = start_agent(cinder, DUTY_SAVE, "backup-saves", &cinder->backup_saves);
    return rc ? rc : start_agent(cinder, DUTY_RESTORE, "backup-restores", &cinder->backup_restores);
}
