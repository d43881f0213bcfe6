/* proxy/object_job/run.c - runs the jobs of each bucket one after another, on whichever proxy gets the lock.
 *
 *     CHECKING --- all objects pass ---> RUNNING --- all are changed ---> DONE
 *         '--- one does not ---> REFUSED     '--- one was left ---> STOPPED
 *
 * No position is stored. What is done has left the listing, so a resumed job lists from the start. */
#include <stdlib.h>

#include "base/progress.h"
#include "base/task_each.h"
#include "identity/resume.h"
#include "proxy/object/bucket_flow.h"
#include "proxy/object_job/private.h"

enum {
    JOBS_AT_ONCE = 2048, /* Nearly all only wait, for their lock or their turn. */
    DELETIONS_AT_ONCE = 16,
    RENAMES_AT_ONCE = 8,
    SAVE_MS = 1000,
    NOT_EMPTY_TRIES_MAX = 4 /* An expired object or an upload that is being completed is soon gone. */
};

/* --- The record. --- */

static const struct mirror_record *find_record(const struct job_run *run)
{
    return mirror_get(&run->jobs->mirror, JOB_KIND, run->job->id);
}

/* -ECANCELED: the job was cancelled. */
WAITS static int save_job(struct job_run *run)
{
    const struct mirror_record *record = find_record(run);
    struct arena arena;
    struct txn txn;

    if (record == NULL)
        return -ECANCELED;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &run->jobs->mirror, &arena);
    job_lock_fence(&run->lock, &txn);
    txn_replace(&txn, record, &run->job->base);
    int rc = txn_commit(&txn);
    arena_done(&arena);
    run->saved_at = env_now(run->jobs->mirror.env);
    return rc;
}

static char *copy_reason(struct job_run *run)
{
    char *reason = arena_str(run->arena, slice_str(run->err->text));

    return reason ? reason : "out of memory";
}

/* The caller's roles as they are now. */
static int resume_caller(struct job_run *run)
{
    const Rs__ObjectJobCaller *caller = run->job->caller;
    const struct identity_origin origin = {.user_id = caller->user_id,
                                           .project_id = run->job->project_id,
                                           .via_id = caller->via_id,
                                           .via = (enum identity_via)caller->via,
                                           .issued_us = caller->issued_us};
    struct identity_context who;

    if (identity_resume(run->jobs->s3->identity, &origin, &who))
        return error_set(run->err, S3_ACCESS_DENIED,
                         "The user who began this has lost access to the project.");
    run->who = who;
    return 0;
}

/* --- Objects. --- */

struct page_work {
    struct job_run *run;
    const struct version_page *page;
    bool current; /* Which versions are visited. */
    int rc;
    struct error err;
};

WAITS static int work_on_object(struct job_step *step, const struct version_item *item)
{
    Rs__ObjectJob *job = step->run->job;

    if (job->state == JOB_STATE(RUNNING))
        return job_renames(job) ? job_rename(step, item) : job_delete_version(step, item);
    job->total++;
    if (item->meta->modified_us > job->newest_us)
        job->newest_us = item->meta->modified_us;
    return job_renames(job) ? job_check_rename(step, item) : job_check_deletion(step, item);
}

/* No further attempt would end these errors, and the bucket's later jobs would wait for ever. */
static int refuse_if_lasting(struct job_step *step, const struct version_item *item, int rc)
{
    if (rc != -E_CORRUPT && rc != -E_LIMIT && rc != -E_FORBIDDEN && rc != -ENOTSUP)
        return rc;
    const struct error why = step->call.err;
    return job_refuse(step, "\"%.*s\": %s.", SLICE_ARG(item->name),
                      why.code == rc ? why.text : error_text(rc));
}

/* An obstacle after the check ends a deletion, which could not be undone. A rename leaves that object and goes on. */
WAITS static int visit_object(struct job_run *run, const struct version_item *item)
{
    struct job_step step;

    if (task_yield() || find_record(run) == NULL ||
        env_now(run->jobs->mirror.env) >= job_lock_held_until(&run->lock))
        return -ECANCELED;
    int rc = resume_caller(run);
    if (rc)
        return rc;
    job_step_begin(&step, run);
    rc = job_step_end(&step, refuse_if_lasting(&step, item, work_on_object(&step, item)));
    if (run->job->state != JOB_STATE(RUNNING) || rc < 0 || (rc && !job_renames(run->job)))
        return rc;
    if (rc && run->obstacle == NULL)
        run->obstacle = copy_reason(run);
    if (rc == 0) {
        run->job->done++;
        progress_finish_step();
    }
    return 0;
}

WAITS static void visit_item(void *arg, uint32_t at)
{
    struct page_work *work = arg;
    const struct version_item *item = &work->page->items[at];

    if (work->rc || item->current != work->current || !job_covers(work->run->job, item))
        return;
    int rc = visit_object(work->run, item);
    if (rc && work->rc == 0) {
        work->rc = rc;
        work->err = *work->run->err;
    }
}

WAITS static int visit_page(struct job_run *run, struct container *bucket, const struct version_page *page)
{
    struct env *env = run->jobs->mirror.env;
    struct page_work work = {.run = run, .page = page};

    (void)bucket;
    for (uint32_t i = 0; i < page->count && work.rc == 0; i++) {
        const struct version_item *item = &page->items[i];

        if (job_covers(run->job, item) &&
            (looks_like_segment(run->bucket->name, item->name) ||
             (item->meta->manifest && !job_renames(run->job) && job_destroys(run, item))))
            work.rc = segment_uses_find(run);
    }
    if (work.rc)
        return work.rc;
    /* Current versions come last, or each deletion would bring back a version that is to go as well. */
    for (int pass = 0; pass < 2; pass++) {
        work.current = pass == 1;
        task_each(env->sched, "object.job", page->count,
                  job_renames(run->job) ? RENAMES_AT_ONCE : DELETIONS_AT_ONCE, visit_item, &work);
    }
    if (task_cancelled())
        return -ECANCELED;
    if (work.rc) {
        *run->err = work.err;
        return work.rc;
    }
    run->job->reason = "";
    return env_now(env) - run->saved_at >= SAVE_MS * NS_PER_MS ? save_job(run) : 0;
}

WAITS static int walk_objects(struct job_run *run)
{
    return job_walk(run, run->bucket, slice_str(run->job->name), job_has_one_object(run->job), visit_page);
}

/* --- Phases. --- */

WAITS static int run_step(struct job_run *run, WAITS int (*work)(struct job_step *step))
{
    struct job_step step;
    int rc = resume_caller(run);

    if (rc)
        return rc;
    job_step_begin(&step, run);
    return job_step_end(&step, work(&step));
}

WAITS static int check_all(struct job_run *run)
{
    Rs__ObjectJob *job = run->job;

    job->total = 0;
    job->newest_us = job->created_us;
    int rc = run_step(run, job_check_bucket);
    if (rc == 0)
        rc = walk_objects(run);
    if (rc == 0 && run->uses.known && !bucket_holds_segments(run->bucket->name)) {
        job->total = 0; /* The pages before the first manifest were checked without knowing the segments. */
        run->bytes = 0;
        rc = walk_objects(run);
    }
    if (rc == 0)
        rc = run_step(run, job_renames(job) ? job_check_room : job_check_archive);
    if (rc)
        return rc;
    if (job_renames(job) && job->total == 0)
        return error_set(run->err, S3_NO_SUCH_KEY, "\"%s\" does not exist.", job->name);
    job->state = JOB_STATE(RUNNING);
    rc = save_job(run);
    if (rc)
        job->state = JOB_STATE(CHECKING);
    return rc;
}

WAITS static int change_all(struct job_run *run, uint32_t tries)
{
    int rc = walk_objects(run);

    if (rc == 0 && run->obstacle)
        return error_set(run->err, S3_OPERATION_ABORTED, "%s", run->obstacle);
    if (rc || run->job->action != JOB_ACTION(DELETE_BUCKET))
        return rc;
    rc = run_step(run, job_delete_bucket);
    if (rc == -E_CONFLICT && tries >= NOT_EMPTY_TRIES_MAX)
        return error_set(run->err, S3_BUCKET_NOT_EMPTY,
                         "Objects were written meanwhile. They and the bucket stay.");
    return rc;
}

WAITS static int advance_job(struct job_run *run, uint32_t tries)
{
    const Rs__ObjectJob *job = run->job;
    struct env *env = run->jobs->mirror.env;
    struct slice account = slice_str(arena_printf(run->arena, "AUTH_%s", job->project_id));
    int rc = account.data ? container_open(run->jobs->s3->objects, account, slice_str(job->bucket), true,
                                           env_now(env) + S3_TIMEOUT_MS * NS_PER_MS, &run->bucket, run->err)
                          : -ENOMEM;

    if (rc == -ENOENT ||
        (rc == 0 && !slice_equal(slice_of(run->bucket->shard.id, SHARD_ID_BYTES), pb_slice(job->bucket_id))))
        return job_renames(job) ? error_set(run->err, S3_NO_SUCH_BUCKET, "The bucket was deleted.") : 0;
    if (rc)
        return rc;
    task_set_bucket(env, account, run->bucket->name);
    if (job->state == JOB_STATE(CHECKING))
        rc = check_all(run);
    return rc ? rc : change_all(run, tries);
}

WAITS static int record_outcome(struct job_run *run, int result)
{
    Rs__ObjectJob *job = run->job;
    const struct mirror_record *record = find_record(run);

    if (record == NULL || task_cancelled())
        return -ECANCELED;
    bool is_passing = result == -E_STALE || result == -E_CONDITION;
    job->reason = result && !is_passing ? copy_reason(run) : "";
    if (result < 0) { /* Only news is stored, because each change of the record ends the agent's pause. */
        const Rs__ObjectJob *saved = JOB_OF(record);
        if (saved->state == job->state && (saved->done != job->done || (job->reason[0] && !saved->reason[0])))
            (void)save_job(run);
        return result;
    }
    if (result == 0 && run->keeps_segments)
        job->reason =
            "Segments of large files stay, because not all large files of this project can be read.";
    if (result == 0)
        job->done = job->total; /* A crash loses the count of its last second. */
    if (result == 0)
        job->state = JOB_STATE(DONE);
    else
        job->state = job->state == JOB_STATE(CHECKING) ? JOB_STATE(REFUSED) : JOB_STATE(STOPPED);
    return save_job(run);
}

/* --- The agent. --- */

static bool wants_job(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return record && !job_has_ended(JOB_OF(record));
}

static bool is_wanted(void *run)
{
    return wants_job(NULL, find_record(run));
}

/* An earlier job of the bucket would undo what this one has checked. */
static bool has_turn(void *ctx)
{
    const struct job_run *run = ctx;
    const struct mirror_record *own = find_record(run), *other = NULL;

    if (own == NULL)
        return false;
    while ((other = mirror_owned(&run->jobs->mirror, JOB_KIND, run->job->project_id, other)) != NULL)
        if (other->create_revision < own->create_revision && !job_has_ended(JOB_OF(other)) &&
            strcmp(JOB_OF(other)->bucket, run->job->bucket) == 0)
            return false;
    return true;
}

static int read_job(struct job_run *run, const char *key)
{
    const struct mirror_record *record = mirror_find(&run->jobs->mirror, JOB_KIND, key);
    Rs__ObjectJob *job = record ? record_copy(run->arena, record->message) : NULL;

    if (job == NULL)
        return record ? -ENOMEM : -E_GONE;
    run->job = job;
    return 0;
}

WAITS static int attempt_job(struct job_run *run, uint32_t tries)
{
    struct env *env = run->jobs->mirror.env;

    run->saved_at = env_now(env);
    progress_begin(env, "object job", "bucket %.64s (job %s)", run->job->bucket, run->job->id);
    int rc = record_outcome(run, advance_job(run, tries));
    progress_end(rc, run->err, PROGRESS_RETRY_S);
    segment_uses_done(&run->uses);
    container_unref(run->bucket);
    return rc;
}

WAITS static int make_job(void *jobs, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct job_run *run = arena_new(arena, struct job_run);

    if (run == NULL)
        return -ENOMEM;
    *run = (struct job_run){.jobs = jobs, .arena = arena, .err = err};
    int rc = read_job(run, key);
    if (rc == 0) {
        run->lock = (struct job_lock){&run->jobs->locks, run->job->id, 0, is_wanted, has_turn, .ctx = run};
        rc = job_lock_take(&run->lock);
    }
    if (rc)
        return rc == -E_GONE ? 0 : rc;
    rc = read_job(run, key); /* An earlier holder may have advanced the job. */
    if (rc == 0)
        rc = attempt_job(run, tries);
    job_lock_release(&run->lock);
    return find_record(run) ? rc : 0;
}

WAITS static void follow_records(void *mirror)
{
    mirror_follow(mirror);
}

int object_jobs_start(struct s3 *s3, struct control *control, struct object_jobs **ret_jobs)
{
    static const struct mirror_kind kind = {"record/", &rs__object_job__descriptor, "project_id", NULL};
    struct env *env = object_service_env(s3->objects);
    struct object_jobs *jobs = calloc(1, sizeof *jobs);

    if (jobs == NULL || mirror_init(&jobs->mirror, env, control, "object-jobs/", &kind, 1)) {
        free(jobs);
        return -ENOMEM;
    }
    *ret_jobs = jobs;
    jobs->s3 = s3;
    jobs->locks.mirror = &jobs->mirror;
    task_group_init(&jobs->tasks, env->sched);
    const struct agent_options options = {.mirror = &jobs->mirror,
                                          .name = "object-jobs",
                                          .kind = JOB_KIND,
                                          .at_once = JOBS_AT_ONCE,
                                          .wants = wants_job,
                                          .make = make_job,
                                          .ctx = jobs};
    int rc = mirror_load(&jobs->mirror);
    if (rc == 0)
        rc = task_spawn(env->sched, &jobs->tasks, "object-jobs", follow_records, &jobs->mirror);
    return rc ? rc : agent_start(&options, &jobs->agent);
}

struct object_jobs *object_jobs_stop(struct object_jobs *jobs)
{
    if (jobs == NULL)
        return NULL;
    agent_stop(jobs->agent);
    task_group_close(&jobs->tasks);
    mirror_done(&jobs->mirror);
    free(jobs);
    return NULL;
}
