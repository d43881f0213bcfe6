/* admin/backup/protect/protection.c - see protection.h: the records, and the tasks that follow the plans. */
#include <xxhash.h>

#include "base/schedule/flow.h"
#include "base/log.h"
#include "admin/backup/protect/protection_private.h"
#include "base/utf8.h"
#include "control/index.h"
#include "proxy/kms/project.h"

enum {
    TICK_MS = 1000,
    FOLLOW_S = 5,         /* Between looks at servers, volumes and images, which are in memory. */
    IMAGE_RETRY_S = 20,   /* After a failed check of an image's backup, at least. */
    SCAN_S = 60,          /* Between looks at the buckets, at least. */
    SCAN_SHARE = 5,       /* The pause after a look is also this many times as long as the look. */
    AHEAD_S = 300,        /* A request that is further in the future is from before the clock was set back. */
    FILLS_MS = 10 * 1000, /* Between looks for new disks that were filled, at least. */
    FILLS_SHARE = 50,     /* As SCAN_SHARE. */
    FILLS_PAUSE_MS_MAX = 300 * 1000,
};

static const struct mirror_kind kinds[PROTECTION_KINDS] = {
    [PLAN] = {"plan/", &rs__protection_plan__descriptor, NULL, NULL},
    [PROTECTED_ACCOUNT] = {"account/", &rs__protected_account__descriptor, NULL, NULL},
    [PROTECTED_BUCKET] = {"bucket/", &rs__protected_bucket__descriptor, NULL, NULL},
    [PROTECTED_IMAGE] = {"image/", &rs__protected_image__descriptor, NULL, NULL},
    [ERASURE] = {"erasure/", &rs__protection_erasure__descriptor, NULL, NULL},
};

/* --- Records. --- */

const Rs__ProtectionPlan *protection_plan(struct protection *pr, const char *project)
{
    const struct mirror_record *record = mirror_get(&pr->mirror, PLAN, project);

    if (record == NULL)
        record = mirror_get(&pr->mirror, PLAN, CLOUD_PLAN);
    return record && PLAN_OF(record)->target[0] ? PLAN_OF(record) : NULL;
}

static const Rs__ProtectionPlan *plan_of(void *protection, const char *project)
{
    return protection_plan(protection, project);
}

struct protection_plans protection_plans(struct protection *pr)
{
    return (struct protection_plans){plan_of, pr};
}

uint64_t protection_place(struct protection *pr, const char *target)
{
    const Rs__Target *t = target_find(pr->cloud->services->targets, target);

    if (t == NULL)
        return 1;
    uint64_t hash = XXH3_64bits(t->endpoint, strlen(t->endpoint));
    hash = XXH3_64bits_withSeed(t->bucket, strlen(t->bucket), hash);
    return XXH3_64bits_withSeed(t->prefix, strlen(t->prefix), hash) | 2;
}

bool protection_is_paused(struct protection *pr)
{
    const Rs__TargetRestore *restore = target_last_restore(pr->cloud->services->targets);

    return restore->recovering || restore->rehearsal;
}

struct change {
    const struct series_job *job; /* NULL: the leader makes it. */
    enum protection_kind kind;
    const char *id;
    protection_editor *edit; /* NULL: the record goes. */
    const void *arg;
};

static void require_same_plan(struct protection *pr, const char *id, struct txn *txn)
{
    const struct mirror_record *record = mirror_get(&pr->mirror, PLAN, id);

    if (record)
        txn_require_same(txn, record);
    else
        txn_require(txn, CONTROL_IF_MISSING, 0, "%s%s", kinds[PLAN].prefix, id);
}

/* A scan leaves a bucket that is being backed up as it is. The job alone then sees a new request, so its
 * commit must not rest on an older plan. */
static void fence_job(const struct series_job *job, const Rs__ProtectedBucket *b, struct txn *txn)
{
    job_lock_fence(&job->lock, txn);
    require_same_plan(job->pr, b->project_id, txn);
    require_same_plan(job->pr, CLOUD_PLAN, txn);
}

WAITS static int try_change(struct protection *pr, const struct change *c, struct arena *arena)
{
    const struct mirror_record *old = mirror_get(&pr->mirror, c->kind, c->id);
    ProtobufCMessage *record =
        old ? record_copy(arena, old->message) : record_new(arena, kinds[c->kind].type);
    struct txn txn;

    if (record == NULL)
        return -ENOMEM;
    bool stays = c->edit && c->edit(pr, record, c->arg, arena);
    if (stays ? old && slice_equal(record_pack(arena, record), record_pack(arena, old->message))
              : old == NULL)
        return 0;
    txn_begin(&txn, &pr->mirror, arena);
    if (c->job)
        fence_job(c->job, (const Rs__ProtectedBucket *)record, &txn);
    else
        agent_fence(pr->agent, &txn);
    txn_set(&txn, c->kind, c->id, stays ? record : NULL);
    return txn_commit(&txn);
}

static bool has_lock(struct protection *pr, const struct change *c)
{
    return c->job ? env_now(pr->cloud->env) < job_lock_held_until(&c->job->lock) : agent_works(pr->agent);
}

WAITS static int store_change(struct protection *pr, const struct change *c)
{
    struct arena arena;
    int rc = -E_CONDITION;

    arena_init(&arena, PROTECTION_ARENA);
    for (int i = 0; rc == -E_CONDITION && i < TXN_TRIES_MAX && has_lock(pr, c); i++) {
        arena_reset(&arena);
        rc = try_change(pr, c, &arena);
    }
    arena_done(&arena);
    return rc;
}

int protection_edit(struct protection *pr, enum protection_kind kind, const char *id, protection_editor *edit,
                    const void *arg)
{
    return store_change(pr, &(struct change){NULL, kind, id, edit, arg});
}

int series_job_edit(const struct series_job *job, protection_editor *edit, const void *arg)
{
    return store_change(job->pr, &(struct change){job, PROTECTED_BUCKET, job->lock.name, edit, arg});
}

int protection_delete(struct protection *pr, enum protection_kind kind, const char *id)
{
    return protection_edit(pr, kind, id, NULL, NULL);
}

json_t *protection_ids(const struct mirror *mirror, const char *prefix)
{
    json_t *ids = json_array();

    for (const struct mirror_record *r = mirror->first[mirror_kind_of(mirror, prefix)]; r && ids;
         r = r->after) {
        if (json_array_append_new(ids, json_string(r->key + strlen(prefix))) != 0) {
            json_decref(ids);
            ids = NULL;
        }
    }
    return ids;
}

struct slice protection_account(struct arena *arena, const char *project, bool service)
{
    return slice_str(arena_printf(arena, "%s%s", service ? "SERVICE_" : "AUTH_", project));
}

const char *protection_bucket_name(struct arena *arena, const Rs__ProtectedBucket *b)
{
    const char *name =
        arena_printf(arena, "%s%.*s", b->service ? "SERVICE/" : "", SLICE_ARG(pb_slice(b->name)));

    return protection_text(arena, slice_str(name));
}

char *protection_text(struct arena *arena, struct slice text)
{
    char *copy = arena_str(arena, text);

    if (!copy)
        return "";
    utf8_repair(copy);
    return copy;
}

/* --- Tasks. --- */

bool protection_leads(void *protection)
{
    struct protection *pr = protection;

    return pr->cloud->ready && agent_works(pr->agent) && !protection_is_paused(pr);
}

uint64_t protection_generation(const struct cloud *cloud)
{
    return cloud->services->protection->mirror.generation + recovery_generation(cloud->services->recovery);
}

static int64_t last_request(struct protection *pr)
{
    int64_t last = 0;

    for (const struct mirror_record *r = pr->mirror.first[PLAN]; r; r = r->after)
        last = PLAN_OF(r)->requested_at > last ? PLAN_OF(r)->requested_at : last;
    return last;
}

int protection_log_failure(const char *work, int rc)
{
    if (rc && rc != -E_CONDITION && rc != -ECANCELED)
        log_warn("protection.failed", "at=%s error=%s", work, error_name(rc));
    return rc;
}

static bool set_place(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectionPlan *plan = record;
    uint64_t place = protection_place(pr, plan->target);

    (void)arg, (void)arena;
    if (plan->target[0] && plan->place && plan->place != place)
        plan->requested_at = plan->moved_at = protection_now_us(pr);
    plan->place = place;
    return plan->id[0];
}

/* A target that was removed, or leads to another place now, may have none of the backups that the records know. */
WAITS static int follow_targets(struct protection *pr)
{
    json_t *plans = protection_ids(&pr->mirror, "plan/");
    int rc = plans ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < json_array_size(plans); i++) {
        const char *id = json_string_value(json_array_get(plans, i));
        const Rs__ProtectionPlan *plan = protection_plan(pr, id);

        if (plan && plan->place != protection_place(pr, plan->target))
            rc = protection_edit(pr, PLAN, id, set_place, NULL);
    }
    json_decref(plans);
    return rc;
}

WAITS static int follow_plans(void *arg)
{
    struct protection *pr = arg;

    if (!protection_leads(pr) ||
        (pr->job[JOB_PLANS].runs % FOLLOW_S && pr->plans_request == last_request(pr)))
        return 0;
    if (!recheck_is_due(&pr->plans_recheck, pr->cloud->env, protection_generation(pr->cloud)))
        return 0;
    bool failed = protection_log_failure("targets", follow_targets(pr));
    pr->plans_request = last_request(pr);
    failed |= 0 != protection_log_failure("dates", recovery_follow_dates(pr->cloud->services->recovery));
    failed |= 0 != protection_log_failure("schedules", recovery_follow_plans(pr->cloud->services->recovery,
                                                                             protection_plans(pr)));
    if (failed)
        pr->plans_recheck = (struct recheck){0};
    return 0;
}

/* Images have their own task, so that a target that does not answer holds up no plan. */
WAITS static int follow_images(void *arg)
{
    struct protection *pr = arg;
    struct env *env = pr->cloud->env;
    bool requested = pr->images_request != last_request(pr), failed = false;

    task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);
    if (!protection_leads(pr) || (pr->job[JOB_IMAGES].runs % FOLLOW_S && !requested))
        return 0;
    if (!recheck_is_due(&pr->images_recheck, env, protection_generation(pr->cloud)))
        return 0;
    pr->images_request = last_request(pr);
    int rc = protection_log_failure(
        "images", protection_follow_images(pr, requested || env_now(env) >= pr->image_checks_at, &failed));
    if (failed)
        pr->image_checks_at = env_now(env) + IMAGE_RETRY_S * NS_PER_S;
    if (rc || env_now(env) < pr->image_checks_at)
        pr->images_recheck = (struct recheck){0};
    return 0;
}

void protection_find_filled(struct protection *pr, int64_t until)
{
    if (pr->mirror.first[PLAN] == NULL)
        return;
    protection_poll_shards(pr);
    recovery_find_filled(pr->cloud->services->recovery, protection_plans(pr), pr->watch, until);
}

/* This search has its own task, so that a disk that cannot be read holds up no plan. */
WAITS static int find_filled(void *arg)
{
    struct protection *pr = arg;
    int64_t began = env_now(pr->cloud->env);

    task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);
    if (protection_leads(pr))
        protection_find_filled(pr, TASK_FOREVER);
    int64_t pause_ms = (env_now(pr->cloud->env) - began) / NS_PER_MS * FILLS_SHARE;
    return FILLS_MS + (int)(pause_ms < FILLS_PAUSE_MS_MAX ? pause_ms : FILLS_PAUSE_MS_MAX);
}

static bool set_scanned(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectionPlan *plan = record;
    int64_t now_us = protection_now_us(pr);

    (void)arena;
    if (plan->requested_at <= *(const int64_t *)arg)
        plan->scanned_at = plan->requested_at;
    if (plan->requested_at > now_us + AHEAD_S * PROTECTION_SECOND_US)
        plan->requested_at = plan->scanned_at = now_us;
    if (plan->moved_at > plan->requested_at)
        plan->moved_at = plan->requested_at;
    return plan->id[0];
}

static bool owes_scan(struct protection *pr)
{
    for (const struct mirror_record *r = pr->mirror.first[PLAN]; r; r = r->after)
        if (PLAN_OF(r)->scanned_at != PLAN_OF(r)->requested_at)
            return true;
    return false;
}

WAITS static int scan(struct protection *pr)
{
    int64_t request = last_request(pr);
    json_t *plans = protection_ids(&pr->mirror, "plan/");
    int rc = plans ? protection_scan_buckets(pr) : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < json_array_size(plans); i++)
        rc = protection_edit(pr, PLAN, json_string_value(json_array_get(plans, i)), set_scanned, &request);
    json_decref(plans);
    return rc;
}

static void wake_scan(void *ctx, const char *key)
{
    struct protection *pr = ctx;

    protection_note_record(pr, key);
    if (key == NULL || slice_starts(slice_str(key), slice_str(kinds[PLAN].prefix)))
        event_set(&pr->plans_changed);
}

static bool is_unused(struct protection *pr)
{
    return pr->mirror.count == 0 && !target_rolled_back_at(pr->cloud->services->targets);
}

static bool is_scan_due(struct protection *pr)
{
    return !is_unused(pr) && (env_now(pr->cloud->env) >= pr->scan_at || owes_scan(pr));
}

/* The scan has its own task, so that thousands of buckets hold up no plan. */
WAITS static int scan_buckets(void *arg)
{
    struct protection *pr = arg;
    struct env *env = pr->cloud->env;

    event_clear(&pr->plans_changed);
    if (protection_leads(pr) && !is_scan_due(pr)) /* An operator's request then waits for no tick. */
        (void)event_wait(&pr->plans_changed, is_unused(pr) ? env_now(env) + SCAN_S * NS_PER_S : pr->scan_at);
    if (task_cancelled() || !protection_leads(pr))
        return 0;
    if (is_unused(pr) || is_scan_due(pr))
        protection_log_failure("keys", protection_destroy_keys(pr));
    if (!is_scan_due(pr))
        return 0;
    int64_t began = env_now(env);
    task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);
    protection_merge_catalogs(pr, owes_scan(pr));
    protection_log_failure("buckets", pr->mirror.count ? scan(pr) : 0);
    agent_look(pr->series_agent);
    pr->scan_at = env_now(env) + SCAN_S * NS_PER_S + (env_now(env) - began) * SCAN_SHARE;
    return 0;
}

WAITS static void follow_records(void *arg)
{
    mirror_follow(arg);
}

/* The leading agent has no jobs. It only holds the lock under which the tasks above work. */
static bool wants_nothing(void *ctx, const struct mirror_record *record)
{
    (void)ctx, (void)record;
    return false;
}

static void count_bucket(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__ProtectedBucket *b = (const Rs__ProtectedBucket *)record;

    if (b->n_snapshots)
        mirror_add(adder, (int64_t)b->snapshots[0]->bytes, "%s %s", b->project_id, b->target);
}

int64_t protection_bucket_bytes(struct cloud *cloud, const char *project, const char *target)
{
    static const struct mirror_counter buckets = {PROTECTED_BUCKET, count_bucket};
    struct protection *pr = cloud->services->protection;

    return pr ? mirror_sum(&pr->mirror, &buckets, "%s %s", project, target) : 0;
}

int protection_start(struct cloud *cloud, struct error *err)
{
    struct protection *pr = cloud_alloc(cloud, sizeof *pr);

    if (pr == NULL)
        return error_set(err, -ENOMEM, "no memory");
    const struct agent_options options = {.ctx = pr,
                                          .mirror = &pr->mirror,
                                          .name = "buckets",
                                          .kind = PROTECTED_BUCKET,
                                          .alone = true,
                                          .may_resign = true,
                                          .wants = wants_nothing};
    struct sched *sched = cloud->env->sched;
    int rc = mirror_init(&pr->mirror, cloud->env, cloud->control, PROTECTION_PREFIX, kinds, PROTECTION_KINDS);

    if (rc)
        return error_set(err, rc, "no memory");
    pr->cloud = cloud;
    pr->merged = json_object();
    pr->catalogs = json_object();
    pr->listed = json_object();
    pr->quiet = json_object();
    pr->watch = shard_watch_new(cloud->rows);
    cloud->services->protection = pr;
    task_group_init(&pr->tasks, sched);
    kms_set_backups(cloud->services->kms, protection_has_bucket_backups, pr);
    pr->listener = (struct mirror_listener){.changed = wake_scan, .ctx = pr};
    mirror_listen(&pr->mirror, &pr->listener);
    rc = mirror_load(&pr->mirror);
    if (rc == 0)
        rc = task_spawn(sched, &pr->tasks, "protection.records", follow_records, &pr->mirror);
    if (rc == 0)
        rc = agent_start(&options, &pr->agent);
    if (rc == 0)
        rc = protection_jobs_start(pr);
    if (rc == 0)
        rc = protection_handover_start(pr);
    if (rc == 0)
        rc = cloud_job(cloud, &pr->job[JOB_PLANS], "protection.plans", follow_plans, pr, TICK_MS, 0);
    if (rc == 0)
        rc = cloud_job(cloud, &pr->job[JOB_IMAGES], "protection.images", follow_images, pr, TICK_MS, 0);
    if (rc == 0)
        rc = cloud_job(cloud, &pr->job[JOB_FILLS], "protection.fills", find_filled, pr, FILLS_MS, 0);
    if (rc == 0)
        rc = cloud_job(cloud, &pr->job[JOB_SCAN], "protection.buckets", scan_buckets, pr, TICK_MS, 0);
    if (rc == 0)
        rc = task_spawn(sched, &pr->tasks, "protection.verify", protection_verify_run, pr);
    return rc ? error_set(err, rc, "the protection of projects cannot start: %s", error_text(rc)) : 0;
}

void protection_stop(struct cloud *cloud)
{
    struct protection *pr = cloud->services->protection;
    if (pr == NULL)
        return;
    for (int i = 0; i < PROTECTION_JOBS; i++)
        periodic_cancel(&pr->job[i]);
    task_group_close(&pr->tasks);
    for (int i = 0; i < PROTECTION_JOBS; i++)
        periodic_stop(&pr->job[i]);
    pr->series_agent = agent_stop(pr->series_agent);
    pr->agent = agent_stop(pr->agent);
    kms_set_backups(cloud->services->kms, NULL, NULL);
    json_decref(pr->merged);
    json_decref(pr->catalogs);
    mirror_unlisten(&pr->mirror, &pr->listener);
    json_decref(pr->listed);
    json_decref(pr->quiet);
    shard_watch_free(pr->watch);
    pr->watch = NULL;
    mirror_done(&pr->mirror);
    cloud->services->protection = NULL;
}
