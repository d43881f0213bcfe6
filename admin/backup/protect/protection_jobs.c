/* admin/backup/protect/protection_jobs.c - which proxy backs up, sweeps or deletes a bucket's series, and when.
 *
 * Every proxy has an agent for that, and a series has a lock (control/job_lock.h). Thousands of series can be due at
 * once, so a job asks for its lock only when it has a worker, and gives the worker back if another proxy has the lock. */
#include "admin/backup/protect/job_placement.h"
#include "admin/backup/protect/protection_private.h"
#include "proxy/block/api/backups.h"

enum {
    JOBS_AT_ONCE = 2, /* Of a proxy. Each takes up to 64 MiB beside its transfers. */
    TICK_MS = 1000,
    LOOK_TICKS = 4 /* Between looks at the series whose lock another proxy had. */
};

static bool belongs_here(struct protection *pr, const Rs__ProtectedBucket *b)
{
    return bucket_job_may_run_here(pr->cloud, b->target, b->failure[0] != '\0');
}

/* A proxy that is still starting would only fail the job. */
static bool wants(void *ctx, const struct mirror_record *record)
{
    struct protection *pr = ctx;

    return pr->cloud->ready && protection_bucket_is_due(pr, PROTECTED_BUCKET_OF(record)) &&
           belongs_here(pr, PROTECTED_BUCKET_OF(record));
}

static const struct mirror_record *find_record(const struct series_job *job)
{
    return mirror_get(&job->pr->mirror, PROTECTED_BUCKET, job->lock.name);
}

static bool is_wanted(void *ctx)
{
    const struct series_job *job = ctx;
    const struct mirror_record *record = find_record(job);

    return record && protection_bucket_is_due(job->pr, PROTECTED_BUCKET_OF(record));
}

static bool may_run_here(void *ctx)
{
    const struct series_job *job = ctx;
    const struct mirror_record *record = find_record(job);

    return record == NULL || belongs_here(job->pr, PROTECTED_BUCKET_OF(record));
}

bool series_job_others_wait(const struct series_job *job)
{
    struct protection *pr = job->pr;
    uint32_t wanted = 0;

    if (pr->jobs_running < JOBS_AT_ONCE)
        return false;
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after)
        wanted += wants(pr, r);
    return wanted > JOBS_AT_ONCE;
}

WAITS static int make(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct protection *pr = ctx;
    const char *series = key + strlen(pr->mirror.kinds[PROTECTED_BUCKET].prefix);
    struct series_job job = {pr, {&pr->job_locks, series, 0, is_wanted, may_run_here, .ctx = &job}};

    (void)tries;
    int rc = job_lock_try(&job.lock);
    if (rc)
        return rc == -E_GONE ? 0 : rc;
    pr->jobs_running++;
    assert(pr->jobs_running <= JOBS_AT_ONCE);
    rc = protection_bucket_work(&job, arena, err);
    pr->jobs_running--;
    job_lock_release(&job.lock);
    return rc;
}

static void count_wanting(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__ProtectedBucket *b = (const Rs__ProtectedBucket *)record;

    mirror_add(adder, b->erased || b->wanted_at, "wanting");
}

/* False: protection_bucket_is_due() holds for none. */
static bool may_any_be_due(const struct protection *pr)
{
    static const struct mirror_counter counter = {PROTECTED_BUCKET, count_wanting};

    return mirror_sum(&pr->mirror, &counter, "wanting") > 0;
}

/* No record changes when a proxy dies or the leader moves. Deletions and failed jobs keep the agent's pause. */
WAITS static int recheck_jobs(void *arg)
{
    struct protection *pr = arg;
    bool leads = cinder_leads_backups(pr->cloud->services->cinder);
    bool begins_to_lead = leads && !pr->led_jobs;

    if (!pr->cloud->ready)
        return 0;
    pr->led_jobs = leads;
    if ((!begins_to_lead && pr->job[JOB_SERIES].runs % LOOK_TICKS) || !may_any_be_due(pr))
        return 0;
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (begins_to_lead || !(b->failure[0] || b->gone_at))
            agent_look_at(pr->series_agent, r->key);
    }
    return 0;
}

int protection_jobs_start(struct protection *pr)
{
    const struct agent_options options = {.ctx = pr,
                                          .mirror = &pr->mirror,
                                          .name = "bucket-backups",
                                          .kind = PROTECTED_BUCKET,
                                          .at_once = JOBS_AT_ONCE,
                                          .wants = wants,
                                          .make = make};

    pr->job_locks.mirror = &pr->mirror;
    int rc = agent_start(&options, &pr->series_agent);
    return rc ? rc
              : cloud_job(pr->cloud, &pr->job[JOB_SERIES], "protection.series", recheck_jobs, pr, TICK_MS, 0);
}
