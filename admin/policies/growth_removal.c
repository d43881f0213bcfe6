/* admin/policies/growth_removal.c - a storage policy is emptied and removed.
 *
 * It first gets a successor, which takes every later write, so no creation can race with the removal. One proxy
 * then moves what the drives still hold; a second one would only repeat work. The policy keeps its place in the
 * list and its ring, which garbage collection needs: the removal itself deletes nothing. */
#include "admin/policies/growth.h"

#include <assert.h>
#include <stdio.h>

#include "base/schedule/flow.h"
#include "base/json.h"
#include "base/log_event.h"
#include "admin/json_record.h"
#include "admin/services.h"
#include "admin/settings.h"
#include "admin/policy_use.h"
#include "admin/proxy_call.h"
#include "base/progress.h"
#include "cluster/members/cluster_members.h"
#include "proxy/block/disk/relocate.h"
#include "storage/device/policy.h"

#define PROGRESS_KEY "policy-removal/%s"

enum {
    KEY_BYTES = sizeof PROGRESS_KEY + POLICY_NAME_MAX,
    WORD_BYTES = 2 * POLICY_NAME_MAX + 1,
    LOOK_MS = 20,
    FOLLOW_MS = 5000,
    CHECK_MS = 15000,
    SAVE_MS = 2000,
    REST_MS = 1000,
    REST_TIMES = 4,
    REST_MS_MAX = 600000,
    LOOK_BYTES = 256 * 1024, /* What a page, and a look at a blob, count towards the limit. */
    CLEAN_PASSES = 2         /* One can miss a blob that repair moves, or a snapshot that is being made. */
};

/* --- The cluster's settings. --- */

WAITS static int store_word(struct cloud *cloud, const char *word, struct arena *arena, struct error *err)
{
    struct stored_settings settings;
    int rc = stored_settings_load(cloud, arena, &settings, err);

    if (rc)
        return rc;
    settings.record->policies = arena_printf(arena, "%s %s", settings.record->policies, word);
    return stored_settings_save(cloud, &settings, arena, err);
}

/* 'to' NULL: it is empty. */
WAITS static int store_step(struct cloud *cloud, const struct policy *policy, const struct policy *to,
                            struct error *err)
{
    int64_t deadline = env_now(cloud->env) + FOLLOW_MS * NS_PER_MS;
    char word[WORD_BYTES];
    struct arena arena;

    if (to)
        snprintf(word, sizeof word, "%s%c%s", policy->name, POLICY_MOVES_TO, to->name);
    else
        snprintf(word, sizeof word, "%c%s", POLICY_REMOVED, policy->name);
    arena_init(&arena, MEMBERS_ARENA);
    int rc = store_word(cloud, word, &arena, err);
    arena_done(&arena);
    while (rc == 0 && (to ? !policy->successor : !policy->removed) && env_now(cloud->env) < deadline)
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    return rc;
}

/* --- Progress. It is only shown; nothing is decided by it. --- */

struct removal {
    struct cloud *cloud;
    const struct policy *policy;
    json_t *stored;
    int64_t saved_at;
    json_int_t disks_left, moved_bytes;
    bool counted;          /* All drives were searched for 'disks_left'. */
    struct error obstacle; /* Of the last pass. */
};

static struct slice progress_key(const struct policy *policy, char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, PROGRESS_KEY, policy->name);
    return slice_str(key);
}

WAITS static struct removal load(struct cloud *cloud, const struct policy *policy)
{
    struct removal r = {.cloud = cloud, .policy = policy};
    char key[KEY_BYTES];

    (void)json_record_get(cloud->control, progress_key(policy, key), &r.stored, NULL);
    r.disks_left = json_number_of(r.stored, "disks_left");
    r.counted = json_is_true(json_object_get(r.stored, "counted"));
    r.moved_bytes = json_number_of(r.stored, "moved_bytes");
    snprintf(r.obstacle.text, sizeof r.obstacle.text, "%s", json_text_of(r.stored, "obstacle"));
    return r;
}

static json_t *progress_json(const struct removal *r)
{
    return json_pack("{s:s, s:s, s:I, s:b, s:I, s:o?}", "policy", r->policy->name, "to",
                     policy_current(r->policy)->name, "disks_left", r->disks_left, "counted", r->counted,
                     "moved_bytes", r->moved_bytes, "obstacle", json_string(r->obstacle.text));
}

WAITS static void save(struct removal *r)
{
    json_t *now = progress_json(r);
    char key[KEY_BYTES];

    if (!json_equal(now, r->stored) && !r->cloud->stopping)
        (void)json_record_put(r->cloud->control, progress_key(r->policy, key), now, NULL);
    json_decref(r->stored);
    r->stored = now;
    r->saved_at = env_now(r->cloud->env);
}

json_t *growth_removals(struct cloud *cloud)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        const struct policy *policy = &cloud->plan->policies[i];

        if (!policy->successor || policy->removed)
            continue;
        struct removal r = load(cloud, policy);
        json_array_append_new(list, progress_json(&r));
        json_decref(r.stored);
    }
    return list;
}

/* --- The worker. --- */

/* A second at a time, since the limit may change. */
WAITS static int take_time(struct removal *r, uint64_t bytes)
{
    int rc = 0;

    while (bytes > 0 && rc == 0 && !r->cloud->stopping) {
        uint64_t limit = growth_bytes_s(r->cloud), part = bytes < limit ? bytes : limit;

        if (env_now(r->cloud->env) >= r->saved_at + SAVE_MS * NS_PER_MS)
            save(r);
        rc = progress_sleep(limit ? (int64_t)(part * NS_PER_S / limit) : NS_PER_S);
        bytes -= part;
    }
    return r->cloud->stopping ? -ECANCELED : rc;
}

WAITS static int pace_page(void *ctx, uint32_t blobs)
{
    return take_time(ctx, ((uint64_t)blobs + 1) * LOOK_BYTES);
}

WAITS static int count_segment(void *ctx, uint64_t bytes, uint64_t cost)
{
    struct removal *r = ctx;

    r->moved_bytes += (json_int_t)bytes;
    progress_add_bytes(cost);
    if (bytes)
        progress_finish_step();
    return take_time(r, cost);
}

WAITS static int move_disks(struct removal *r, json_t *disks, struct error *err)
{
    struct disk_relocation how = {.from = r->policy, .visited = count_segment, .ctx = r};
    int failure = 0;

    r->disks_left = (json_int_t)json_object_size(disks);
    for (void *at = json_object_iter(disks); at && failure != -ENOSPC;
         at = json_object_iter_next(disks, at)) {
        struct disk_id id = disk_id_of(json_object_iter_key(at));

        if (r->cloud->stopping || !r->cloud->services->disks)
            return error_set(err, -ECANCELED, "this node serves no volumes now");
        progress_begin(r->cloud->env, "policy change", "disk %s", json_object_iter_key(at));
        int rc = disk_relocate(r->cloud->services->disks, &id, &how, NULL);
        progress_end(rc, NULL, 2 * REST_MS_MAX / 1000);
        if (rc)
            failure = error_set(err, rc, "virtual disk %s: %s", json_object_iter_key(at), error_text(rc));
        r->disks_left -= rc == 0;
    }
    return failure;
}

/* These include buckets of deleted projects, and those of other policies whose objects have this one as their class. */
WAITS static void visit_buckets(struct cloud *cloud, json_t *buckets, bool migrate, struct error *err)
{
    int worst = -EBUSY;

    for (void *at = json_object_iter(buckets); at && !cloud->stopping;
         at = json_object_iter_next(buckets, at)) {
        uint8_t id[SHARD_ID_BYTES];
        struct error why = {0};

        if (!uuid_parse(slice_str(json_object_iter_key(at)), id))
            continue;
        int rc = growth_bucket_in_way(cloud, id, migrate, &why);
        if (worst == -EBUSY)
            worst = error_set(err, rc, "%s", why.text);
    }
}

/* Returns whether it saw everything, and nothing was left. What can move does, whatever else is in the way. */
WAITS static bool run_pass(struct removal *r)
{
    struct cloud *cloud = r->cloud;
    struct policy_use use = {
        .page_done = pace_page, .ctx = r, .disks = json_object(), .buckets = json_object()};
    uint64_t epoch = ring_epoch(cloud->rings->object[r->policy->index]);
    json_int_t moved_before = r->moved_bytes;
    struct error why = {0};
    bool clean = growth_migrate_all(cloud, r->policy, policy_current(r->policy), &why) == 0;

    if (!cloud->stopping && policy_use_drain(cloud, r->policy, &why) == 0) {
        r->counted = policy_use_find(cloud, r->policy, &use, &why) == 0;
        clean = clean && r->counted;
        visit_buckets(cloud, use.buckets, true, clean ? &why : NULL);
        clean = move_disks(r, use.disks, &why) == 0 && clean && !use.objects;
    } else {
        clean = false;
    }
    json_decref(use.disks);
    json_decref(use.buckets);
    if (cloud->stopping)
        return false;
    const struct ring *ring = cloud->rings->object[r->policy->index];
    if (clean && (ring_moving(ring) || ring_epoch(ring) != epoch)) {
        error_set(&why, -EBUSY, "its ring is moving");
        clean = false;
    }
    r->obstacle = clean ? (struct error){0} : why;
    save(r);
    return clean && r->moved_bytes == moved_before;
}

WAITS static void work_on(struct cloud *cloud, const struct policy *policy)
{
    struct removal r = load(cloud, policy);
    char key[KEY_BYTES];
    int clean = 0;

    assert(policy->successor && !policy->is_default);
    while (clean < CLEAN_PASSES && run_pass(&r) && task_sleep(REST_MS * NS_PER_MS) == 0 && !cloud->stopping)
        clean++;
    if (clean == CLEAN_PASSES && store_step(cloud, policy, NULL, &r.obstacle) == 0) {
        log_event_with(LOG_EVENT(LOG_INFO, "cloud.policy_removed", .kind = "policy", .id = policy->name),
                       "disk_bytes=%lld", (long long)r.moved_bytes);
        (void)control_delete(cloud->control, progress_key(policy, key), NULL);
    } else {
        save(&r);
    }
    json_decref(r.stored);
}

/* Passes repeat while something is in the way, so the pause between them grows with their length. */
WAITS static int remove_policies(void *arg)
{
    struct cloud *cloud = arg;
    int64_t began = env_now(cloud->env);

    task_set_job(FLOW_JOB_POLICY_CHANGE, FLOW_BACKGROUND);
    for (uint32_t i = 0; i < cloud->plan->policy_count && cloud->ready && !cloud->stopping; i++) {
        const struct policy *policy = &cloud->plan->policies[i];

        if (policy->successor && !policy->removed && cluster_first_proxy(cloud) == cloud->plan->node_id)
            work_on(cloud, policy);
    }
    int64_t rest_ms = (env_now(cloud->env) - began) / NS_PER_MS * REST_TIMES;
    return REST_MS + (int)(rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX);
}

int growth_start_removals(struct cloud *cloud)
{
    struct periodic *job = &cloud->services->policy_removals;

    if (periodic_running(job) || !cloud->plan->proxy || cloud->stopping)
        return 0;
    return cloud_job(cloud, job, "removals", remove_policies, cloud, REST_MS, RUN_UNTIL_STOP);
}

/* --- The call. --- */

struct check {
    struct env *env;
    int64_t deadline;
    struct policy_use use;
};

WAITS static int stop_at_first(void *ctx, uint32_t blobs)
{
    const struct check *check = ctx;

    (void)blobs;
    if (check->use.objects || json_object_size(check->use.disks))
        return -EBUSY;
    return env_now(check->env) < check->deadline ? 0 : -ETIMEDOUT;
}

WAITS static int check_unused(struct cloud *cloud, const struct policy *policy, struct error *err)
{
    const char *kind,
        *id = cloud->services->cinder ? cinder_policy_user(cloud->services->cinder, policy, &kind) : NULL;
    struct check check = {.env = cloud->env, .deadline = env_now(cloud->env) + CHECK_MS * NS_PER_MS};

    if (id)
        return error_set(err, -EBUSY, "%s %s uses it", kind, id);
    int rc = growth_migrate_all(cloud, policy, NULL, err);
    if (rc)
        return rc;
    check.use = (struct policy_use){
        .page_done = stop_at_first, .ctx = &check, .disks = json_object(), .buckets = json_object()};
    rc = policy_use_find(cloud, policy, &check.use, err);
    if (check.use.objects)
        visit_buckets(cloud, check.use.buckets, false, err);
    else if (json_object_size(check.use.disks))
        error_set(err, rc,
                  "virtual disk %s, of a volume, image, server or recycle bin entry, has blobs in it",
                  json_object_iter_key(json_object_iter(check.use.disks)));
    json_decref(check.use.disks);
    json_decref(check.use.buckets);
    return rc;
}

static int check_cluster(const struct cloud *cloud, const struct policy *policy, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    if (!plan->stored)
        return error_set(err, -E_CONFLICT, "this cluster has a static configuration, whose policies stay");
    if (policy->is_default)
        return error_set(err, -E_CONFLICT, "%s is the default; run 'ringstack cluster set-default' first",
                         policy->name);
    for (uint32_t i = 0; i < plan->class_count; i++)
        if (plan->classes[i].policy == policy)
            return error_set(err, -E_CONFLICT, "storage class %s uses %s", plan->classes[i].name,
                             policy->name);
    return proxy_call_check(cloud, err);
}

static bool is_under_way(const struct cloud_plan *plan, const json_t *request)
{
    const char *from = json_string_value(json_object_get(request, "policy"));
    const char *to = json_string_value(json_object_get(request, "to"));

    for (const struct policy *p = plan->policies; from && p < plan->policies + plan->policy_count; p++)
        if (p->successor && !p->removed && strcmp(p->name, from) == 0)
            return !to || strcmp(p->successor->name, to) == 0;
    return false;
}

int growth_remove_policy(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    if (is_under_way(cloud->plan, request))
        return 0;
    const struct policy *to, *policy = growth_policy(cloud, request, "policy", err);
    struct error why = {0};
    int rc = policy ? check_cluster(cloud, policy, err) : -ENOENT;

    (void)ret_answer;
    if (rc)
        return rc;
    if (json_object_get(request, "to")) {
        to = growth_policy(cloud, request, "to", err);
        if (to && !policy_is_for_maps(policy) && policy_check_takes_data(to, err))
            return -EINVAL;
        rc = to ? growth_check_metadata(cloud, policy, to, err) : -ENOENT;
    } else {
        to = object_service_policy(cloud->services->objects, SLICE_NONE);
        if (check_unused(cloud, policy, &why))
            rc = error_set(err, -E_CONFLICT, "%s stays: %s; --move-to POLICY empties it first", policy->name,
                           why.text);
    }
    return rc ? rc : store_step(cloud, policy, to, err);
}
