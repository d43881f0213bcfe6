/* admin/projects/project_buckets.c - see project_buckets.h. */
#include "admin/projects/project_buckets.h"

#include <stdio.h>
#include <time.h>

#include "admin/services.h"
#include "base/progress.h"
#include "proxy/object/bucket_flow.h"
#include "proxy/object/replication.h"
#include "proxy/object/version_bulk.h"
#include "proxy/object/version_id.h"

enum { PAGE = 200, PAGE_BYTES = 16 * 1024 * 1024, DELETES_AT_ONCE = 16, CALL_MS = 15000 };

struct walk {
    struct cloud *cloud;
    char account[sizeof "SERVICE_" + IDENTITY_ID_MAX];
    WAITS int (*visit)(struct walk *walk, const struct container_item *bucket);
    void *ctx;
    struct error *err;
};

WAITS static int each_in_account(struct walk *walk, const char *prefix, const char *project)
{
    uint8_t last[CONTAINER_NAME_MAX];
    struct row_range range = {.limit = PAGE};
    struct arena arena;
    int rc = 0;

    snprintf(walk->account, sizeof walk->account, "%s%s", prefix, project);
    arena_init(&arena, PAGE_BYTES);
    for (bool more = true; more && rc == 0; arena_reset(&arena)) {
        struct container_item *items;
        uint32_t count = 0;

        rc = account_list(walk->cloud->services->objects, slice_str(walk->account), &range,
                          cloud_deadline(walk->cloud, CALL_MS), &arena, &items, &count, &more, walk->err);
        for (uint32_t i = 0; rc == 0 && i < count; i++) {
            assert(items[i].name.size <= sizeof last);
            range.after = slice_of(memcpy(last, items[i].name.data, items[i].name.size), items[i].name.size);
            rc = walk->visit(walk, &items[i]);
        }
        more = more && count > 0;
    }
    arena_done(&arena);
    return rc;
}

WAITS static int each_bucket(struct walk *walk, const char *project)
{
    int rc = each_in_account(walk, "AUTH_", project);

    return rc != 0 ? rc : each_in_account(walk, "SERVICE_", project);
}

/* --- Listing. --- */

struct tally {
    json_t *names, *locked;
    uint64_t buckets, locked_buckets, objects;
};

WAITS static int count_bucket(struct walk *walk, const struct container_item *item)
{
    struct tally *tally = walk->ctx;
    struct container *bucket;
    int rc = container_open(walk->cloud->services->objects, slice_str(walk->account), item->name, false,
                            cloud_deadline(walk->cloud, CALL_MS), &bucket, walk->err);

    if (rc != 0)
        return rc == -ENOENT ? 0 : rc;
    if (bucket->config->lock && tally->locked_buckets++ < PROJECT_NAMES_SHOWN)
        json_array_append_new(tally->locked, json_stringn((const char *)item->name.data, item->name.size));
    if (!bucket->config->lock && tally->buckets++ < PROJECT_NAMES_SHOWN)
        json_array_append_new(tally->names, json_stringn((const char *)item->name.data, item->name.size));
    tally->objects += item->count;
    container_unref(bucket);
    return 0;
}

static void add_kind(json_t *owned, const char *kind, uint64_t count, json_t *names)
{
    if (count)
        json_array_append_new(
            owned, json_pack("{s:s, s:I, s:O}", "kind", kind, "count", (json_int_t)count, "names", names));
    json_decref(names);
}

int project_buckets_list(struct cloud *cloud, const char *project, json_t *owned, struct error *err)
{
    struct tally tally = {.names = json_array(), .locked = json_array()};
    struct walk walk = {.cloud = cloud, .visit = count_bucket, .ctx = &tally, .err = err};
    int rc = each_bucket(&walk, project);

    add_kind(owned, "bucket", tally.buckets, tally.names);
    add_kind(owned, "bucket with Object Lock", tally.locked_buckets, tally.locked);
    add_kind(owned, "object", tally.objects, json_array());
    return rc;
}

/* --- Deleting. --- */

struct emptying {
    struct project_round *round;
    struct container *bucket;
    struct version_page page;
    bool only_counts;
    uint64_t held, retained, until_us;
    int rc;
};

static bool is_locked(struct emptying *e, const Rs__ObjectMeta *meta)
{
    uint64_t now_us = (uint64_t)(env_wall(e->round->cloud->env) / NS_PER_US);
    bool retained = meta->lock_mode != LOCK_NONE && meta->retain_until_us > now_us;

    e->held += meta->legal_hold != 0;
    e->retained += retained;
    if (retained && meta->retain_until_us > e->until_us)
        e->until_us = meta->retain_until_us;
    return retained || meta->legal_hold;
}

WAITS static int delete_versions(struct emptying *e, struct arena *arena, struct error *err)
{
    struct version_deletion *items = arena_array(arena, struct version_deletion, e->page.count);
    struct version_deletions all = {.items = arena_array(arena, struct version_deletion *, e->page.count),
                                    .width = DELETES_AT_ONCE,
                                    .step_ms = CALL_MS};

    if (!items || !all.items)
        return -ENOMEM;
    for (uint32_t i = 0; i < e->page.count; i++) {
        const struct version_item *item = &e->page.items[i];

        if (is_locked(e, item->meta) || e->only_counts)
            continue;
        items[i] = (struct version_deletion){item->name, replica_ref(item->meta), .listed = item};
        all.items[all.count++] = &items[i];
    }
    int rc = object_delete_versions(e->round->cloud->services->objects, e->bucket, &all, err);
    for (uint32_t i = 0; i < e->page.count; i++) {
        e->round->removed += items[i].ended && items[i].rc == 0;
        if (rc == 0 && items[i].rc != -ENOENT)
            rc = items[i].rc;
    }
    return rc;
}

WAITS static int empty_bucket(struct emptying *e, struct error *err)
{
    struct cloud *cloud = e->round->cloud;
    uint8_t last[OBJECT_NAME_MAX];
    struct version_range range = {.limit = PAGE};
    struct arena arena;
    uint64_t before = e->round->removed;

    arena_init(&arena, PAGE_BYTES);
    do {
        arena_reset(&arena);
        e->rc = object_list_versions(cloud->services->objects, e->bucket, &range,
                                     cloud_deadline(cloud, CALL_MS), &arena, &e->page, err);
        if (e->rc != 0 || e->page.count == 0)
            break;
        e->rc = delete_versions(e, &arena, err);
        const struct version_item *item = &e->page.items[e->page.count - 1];
        assert(item->name.size <= sizeof last);
        range.after = slice_of(memcpy(last, item->name.data, item->name.size), item->name.size);
        range.after_version = version_position(item->meta);
        range.after_version_given = true;
        /* Locked versions are passed over in every round, which must not keep it from those behind them. */
    } while (e->rc == 0 && e->page.more && !cloud->stopping &&
             (e->round->removed == before || !project_round_over(e->round)));
    arena_done(&arena);
    return e->rc;
}

static void name_locks(const struct emptying *e)
{
    time_t until_s = (time_t)(e->until_us / 1000000);
    char until[32] = "";
    struct tm tm;

    if (gmtime_r(&until_s, &tm))
        strftime(until, sizeof until, "%Y-%m-%d %H:%M UTC", &tm);
    if (e->retained)
        project_obstacle(e->round, "bucket %.*s: Object Lock retains %ju versions, the last until %s",
                         SLICE_ARG(e->bucket->name), (uintmax_t)e->retained, until);
    if (e->held)
        project_obstacle(e->round, "bucket %.*s: Object Lock has a legal hold on %ju versions",
                         SLICE_ARG(e->bucket->name), (uintmax_t)e->held);
}

WAITS static int check_bucket(struct walk *walk, const struct container_item *item)
{
    struct emptying e = {.round = walk->ctx, .only_counts = true};
    int rc = container_open(walk->cloud->services->objects, slice_str(walk->account), item->name, true,
                            cloud_deadline(walk->cloud, CALL_MS), &e.bucket, walk->err);

    if (rc != 0)
        return rc == -ENOENT ? 0 : rc;
    rc = e.bucket->config->lock ? empty_bucket(&e, walk->err) : 0;
    name_locks(&e);
    container_unref(e.bucket);
    return walk->cloud->stopping ? -ECANCELED : rc; /* Then the listing may have ended early. */
}

int project_buckets_check(struct project_round *round, struct error *err)
{
    struct walk walk = {.cloud = round->cloud, .visit = check_bucket, .ctx = round, .err = err};

    return each_bucket(&walk, round->project);
}

struct deleting {
    struct project_round *round;
    bool left;
};

WAITS static int delete_bucket(struct walk *walk, const struct container_item *item)
{
    struct deleting *deleting = walk->ctx;
    struct object_service *objects = walk->cloud->services->objects;
    struct emptying e = {.round = deleting->round};
    struct slice account = slice_str(walk->account);

    if (project_round_over(e.round))
        return -ETIMEDOUT;
    struct flow former = task_set_bucket(walk->cloud->env, account, item->name);
    task_set_job(FLOW_JOB_GARBAGE_COLLECTION, FLOW_BULK);
    int rc = container_open(objects, account, item->name, true, cloud_deadline(walk->cloud, CALL_MS),
                            &e.bucket, walk->err);
    if (rc == 0)
        rc = empty_bucket(&e, walk->err);
    if (e.held || e.retained)
        name_locks(&e);
    else if (rc == 0)
        rc = container_delete(objects, account, item->name, cloud_deadline(walk->cloud, CALL_MS), walk->err);
    if (rc == 0 && !e.held && !e.retained)
        progress_finish_step();
    container_unref(e.bucket);
    task_set_flow(former);
    deleting->left |= e.held || e.retained || (rc != 0 && rc != -ENOENT);
    if (rc != 0 && rc != -ENOENT) {
        project_obstacle(e.round, "bucket %.*s: %s", SLICE_ARG(item->name),
                         rc == -E_CONFLICT ? "it is not empty yet" : error_text(rc));
        error_set(&e.round->fault, -EIO, "bucket %.*s: %s", SLICE_ARG(item->name), error_text(rc));
        e.round->unfinished = true;
    }
    return 0;
}

bool project_buckets_delete(struct project_round *round)
{
    struct deleting deleting = {round, false};
    struct error err = {0};
    struct walk walk = {.cloud = round->cloud, .visit = delete_bucket, .ctx = &deleting, .err = &err};
    int rc = each_bucket(&walk, round->project);

    if (rc != 0 && !project_round_over(round))
        project_obstacle(round, "its buckets cannot be listed: %s", error_text(rc));
    if (rc != 0 && !round->fault.code)
        error_set(&round->fault, -EIO, "its buckets cannot be listed: %s", error_text(rc));
    round->unfinished |= rc != 0;
    return deleting.left || rc != 0;
}
