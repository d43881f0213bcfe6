/* admin/backup/recover/restore_jobs.c - begins the restore of any backup, and runs those of buckets, images and projects.
 *
 * One proxy restores images and projects. Any proxy restores a bucket, under the lock of that restore. */
#include "base/schedule/flow_usage.h"
#include "admin/backup/recover/kinds.h"
#include "admin/backup/protect/job_placement.h"
#include "admin/backup/protect/protection_private.h"
#include "base/progress.h"

enum {
    JOBS_AT_ONCE = 4,
    BUCKETS_AT_ONCE = 2048, /* Nearly all only wait, for their lock or their turn. */
    TRIES_MAX = 60,         /* In a row without progress. The agent's pauses make that about an hour. */
    TICK_MS = 1000
};

struct restore_jobs {
    struct cloud *cloud;
    struct agent *agent, *buckets;
    struct job_locks locks;
    struct periodic tick;
};

/* --- Beginning. --- */

int restore_set_destination(struct cloud *cloud, struct rest_call *call, const char *source_project,
                            bool has_job, Rs__RecoveryRestore *restore)
{
    restore->project_id = rest_has(call, "to_project")
                              ? backup_read_project(call, rest_text(call, "to_project"))
                              : rest_str(call, source_project);
    bool moves = strcmp(restore->project_id, source_project) != 0;

    if (call->status)
        return call->status;
    if (project_is_gone(cloud->services->recovery, restore->project_id))
        return rest_fail(call, 409, "There is no project %s. Name a project to restore into.",
                         restore->project_id);
    if (moves && rest_bool(call, "in_place", false))
        return rest_fail(call, 400, "A restore in place stays in the backup's project.");
    if (!has_job)
        return 0;
    if (call->who.limited) /* Rules for the compute service must not open buckets and images. */
        return rest_fail(call, 403,
                         "An application credential with access rules restores only servers and volumes.");
    if (target_last_restore(cloud->services->targets)->recovering)
        return rest_fail(call, 409, "The cloud is being recovered. Wait until that has ended.");
    restore->job = record_new(call->arena, &rs__restore_job__descriptor);
    if (restore->job == NULL)
        return rest_no_memory(call);
    restore->job->source_project = rest_str(call, source_project);
    return 0;
}

int restore_begin(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry,
                  Rs__RecoveryRestore *restore)
{
    const struct backup_kind *kind = entry->kind;
    json_t *body = (json_t *)call->body;

    for (void *at = json_object_iter(body); at; at = json_object_iter_next(body, at))
        if (!rest_is_word(kind->restore_options, slice_str(json_object_iter_key(at))) &&
            !json_is_false(json_object_iter_value(at)))
            return rest_fail(call, 400, "The restore of this %s takes no %s.", kind->name,
                             json_object_iter_key(at));
    if (kind->of_projects &&
        restore_set_destination(cloud, call, entry->project, kind->run_job != NULL, restore))
        return call->status;
    restore->point_id = rest_str(call, entry->id);
    restore->source_type = (char *)kind->name;
    restore->source_name = protection_text(call->arena, entry->source_name);
    restore->taken_at = entry->taken_at;
    int rc = kind->restore(cloud, call, entry, restore);
    return rc ? rc : restore_store(call, restore);
}

/* --- Running. --- */

static bool is_cancelled(const struct attempt *a, const char *id)
{
    const struct mirror_record *record = mirror_get(&recovery_rest(a->recovery)->mirror, RESTORE, id);

    return record && RESTORE_OF(record)->job->cancelled;
}

bool restore_job_is_interrupted(const struct attempt *a, const Rs__RecoveryRestore *restore)
{
    if (a->lock && env_now(a->services->env) >= job_lock_held_until(a->lock))
        return true;
    return !agent_works(a->agent) || is_cancelled(a, restore->id) || is_cancelled(a, restore->parent_id) ||
           project_is_gone(a->recovery, restore->project_id);
}

int restore_job_save(struct attempt *a, Rs__RecoveryRestore *restore)
{
    restore->fail_reason = "";
    progress_finish_step();
    return attempt_save(a, &restore->base);
}

WAITS static int end_job(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore, int result)
{
    const struct backup_kind *kind = backup_kind_named(restore->source_type);

    if (result == 0 && restore->job->missing_count)
        result = error_set(a->err, -E_CORRUPT, "Everything was restored except what 'missing' names.");
    restore->fail_reason = result ? attempt_reason(a, result) : "";
    int rc = result && kind && kind->undo_job ? kind->undo_job(cloud, a, restore) : 0;
    if (rc)
        return rc;
    restore->status = result ? "error" : "completed";
    restore->job->n_pending = 0;
    rc = attempt_save(a, &restore->base);
    if (rc == 0)
        restore_count_end(restore);
    return rc;
}

/* Stored once, because each change of the record ends the agent's pause. The failed attempt's counts are dropped. */
WAITS static void store_obstacle(struct attempt *a, int rc)
{
    Rs__RecoveryRestore *restore = attempt_open(a);

    if (restore == NULL || restore->fail_reason[0] || !restore_is_running(restore))
        return;
    restore->fail_reason = attempt_reason(a, rc);
    (void)attempt_save(a, &restore->base);
}

WAITS static int advance_job(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore)
{
    const struct backup_kind *kind = backup_kind_named(restore->source_type);

    if (is_cancelled(a, restore->id) || is_cancelled(a, restore->parent_id))
        return error_set(a->err, -EINVAL, "The restore was cancelled. What it had restored stays.");
    if (project_is_gone(a->recovery, restore->project_id))
        return error_set(a->err, -ENOENT, "The project was deleted.");
    return kind ? kind->run_job(cloud, a, restore) : project_restore_run(cloud, a, restore);
}

/* 'lock' is NULL for a job of the leader. */
WAITS static int attempt_job(struct restore_jobs *jobs, const struct job_lock *lock, const char *key,
                             uint32_t tries, struct arena *arena, struct error *err)
{
    struct attempt a = {.recovery = jobs->cloud->services->recovery,
                        .agent = lock ? jobs->buckets : jobs->agent,
                        .lock = lock,
                        .kind = RESTORE,
                        .key = key,
                        .tries = tries,
                        .arena = arena,
                        .err = err};

    arena->limit = PROTECTION_ARENA;
    Rs__RecoveryRestore *restore = attempt_open(&a);
    if (restore == NULL || !restore_is_running(restore))
        return 0;
    if (!jobs->cloud->ready)
        return -EAGAIN;
    task_set_job(FLOW_JOB_RESTORE, FLOW_BULK);
    task_set_flow(flow_for_project(jobs->cloud->env, task_flow(), slice_str(restore->project_id)));
    progress_begin(jobs->cloud->env, "restore", "%s %.64s (restore %s)", restore->source_type,
                   restore->source_name, restore->id);
    uint64_t revision = a.revision;
    int rc = advance_job(jobs->cloud, &a, restore);
    if (task_cancelled())
        return -ECANCELED;
    if (rc == 0 || rc == -EDQUOT || rc == -ENODEV || !attempt_may_pass(rc))
        return end_job(jobs->cloud, &a, restore, rc);
    if (a.revision != revision) /* After progress, the tries count anew. */
        return 0;
    if (rc == -EAGAIN || rc == -E_CONDITION || rc == -E_STALE)
        return -EAGAIN;
    /* The tries of a project's restore count the seconds that its parts take. */
    if (tries >= TRIES_MAX && restore->job->n_pending == 0)
        return end_job(jobs->cloud, &a, restore, rc);
    store_obstacle(&a, rc);
    return rc;
}

static bool is_of_bucket(const struct mirror_record *record)
{
    return strcmp(RESTORE_OF(record)->source_type, backup_kind_bucket.name) == 0;
}

static bool has_running_job(const struct mirror_record *record)
{
    return record && RESTORE_OF(record)->job && restore_is_running(RESTORE_OF(record));
}

static bool wants_job(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return has_running_job(record) && !is_of_bucket(record);
}

WAITS static int make_job(void *jobs, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    return attempt_job(jobs, NULL, key, tries, arena, err);
}

/* --- Buckets. --- */

struct shared_job {
    struct restore_jobs *jobs;
    const char *key, *target;
};

static const struct mirror_record *find_shared(const struct shared_job *job)
{
    return mirror_find(job->jobs->locks.mirror, RESTORE, job->key);
}

static bool is_wanted(void *job)
{
    return has_running_job(find_shared(job));
}

static bool may_run_here(void *ctx)
{
    const struct shared_job *job = ctx;
    const struct mirror_record *record = find_shared(job);

    return !has_running_job(record) ||
           bucket_job_may_run_here(job->jobs->cloud, job->target, RESTORE_OF(record)->fail_reason[0] != '\0');
}

static bool wants_bucket(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return has_running_job(record) && is_of_bucket(record);
}

WAITS static int make_bucket(void *ctx, const char *key, uint32_t tries, struct arena *arena,
                             struct error *err)
{
    struct shared_job job = {ctx, key, ""};
    struct backup_entry entry;

    if (!is_wanted(&job))
        return 0;
    if (!job.jobs->cloud->ready)
        return -EAGAIN;
    arena->limit = PROTECTION_ARENA;
    const Rs__RecoveryRestore *restore = record_copy(arena, find_shared(&job)->message);
    if (restore == NULL)
        return -ENOMEM;
    /* Without its backup, the restore goes to the leader, which ends it. */
    if (backup_find(job.jobs->cloud, restore->job->source_project, restore->point_id, &entry) == 0)
        job.target = protection_text(arena, slice_str(entry.target));
    struct job_lock lock = {&job.jobs->locks, restore->id, 0, is_wanted, may_run_here, .ctx = &job};
    int rc = job_lock_take(&lock);
    if (rc)
        return rc == -E_GONE ? 0 : rc;
    rc = attempt_job(job.jobs, &lock, key, tries, arena, err);
    job_lock_release(&lock);
    return rc;
}

/* --- Starting. --- */

/* The restore of a project waits for other records than its own. */
WAITS static int wake_projects(void *arg)
{
    struct restore_jobs *jobs = arg;

    MIRROR_EACH_BY(r, &recovery_rest(jobs->cloud->services->recovery)->mirror, RESTORE, "status", "restoring")
        if (RESTORE_OF(r)->job && RESTORE_OF(r)->job->n_pending && !RESTORE_OF(r)->fail_reason[0])
            agent_look_at(jobs->agent, r->key);
    return 0;
}

int restore_jobs_start(struct cloud *cloud, struct restore_jobs **ret)
{
    struct restore_jobs *jobs = *ret = cloud_alloc(cloud, sizeof *jobs);
    const struct agent_options options = {.mirror = &recovery_rest(cloud->services->recovery)->mirror,
                                          .name = "restore-jobs",
                                          .kind = RESTORE,
                                          .alone = true,
                                          .may_resign = true,
                                          .at_once = JOBS_AT_ONCE,
                                          .wants = wants_job,
                                          .make = make_job,
                                          .ctx = jobs};
    const struct agent_options buckets = {.mirror = options.mirror,
                                          .name = "bucket-restores",
                                          .kind = RESTORE,
                                          .at_once = BUCKETS_AT_ONCE,
                                          .wants = wants_bucket,
                                          .make = make_bucket,
                                          .ctx = jobs};

    if (jobs == NULL)
        return -ENOMEM;
    jobs->cloud = cloud;
    jobs->locks.mirror = options.mirror;
    int rc = agent_start(&options, &jobs->agent);
    if (rc == 0)
        rc = agent_start(&buckets, &jobs->buckets);
    return rc ? rc : cloud_job(cloud, &jobs->tick, "restores.projects", wake_projects, jobs, TICK_MS, 0);
}

struct restore_jobs *restore_jobs_stop(struct restore_jobs *jobs)
{
    if (jobs) {
        periodic_stop(&jobs->tick);
        jobs->buckets = agent_stop(jobs->buckets);
        jobs->agent = agent_stop(jobs->agent);
    }
    return NULL;
}
