/* See buckets.h. */
#include "admin/projects/buckets.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/json.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "base/task_each.h"
#include "admin/call.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "proxy/s3/lifecycle_work.h"

COUNTER(s3_abandoned_uploads_aborted,
        "Multipart uploads that were aborted for being older than s3-abort-uploads.");

enum { PAGE = 500, STEP_MS = 20000, STALE_TRIES = 3, BUCKETS_AT_ONCE = 8, PAGE_ARENA_MAX = 32 * 1024 * 1024 };

/* --- Walking --- */

typedef WAITS int (*upload_fn)(void *arg, struct container *container, const struct upload_item *item);

static void add_project(void *projects, const struct identity_project *p)
{
    json_array_append_new(projects, json_pack("{s:s, s:s, s:s}", "project_id", p->id, "project", p->name,
                                              "domain", p->domain_name));
}

static struct slice account_of(const json_t *project, char name[ACCOUNT_NAME_MAX])
{
    snprintf(name, ACCOUNT_NAME_MAX, "AUTH_%s", json_text_of(project, "project_id"));
    return slice_str(name);
}

int buckets_each_of(struct cloud *cloud, const json_t *project, bucket_fn visit, void *arg, struct error *err)
{
    char account[ACCOUNT_NAME_MAX], after[CONTAINER_NAME_MAX];
    struct row_range range = {.limit = PAGE};
    struct arena arena;
    int rc = 0;

    arena_init(&arena, PAGE_ARENA_MAX);
    for (bool more = true; more && rc == 0; arena_reset(&arena)) {
        struct container_item *items;
        uint32_t count = 0;
        rc = account_list(cloud->services->objects, account_of(project, account), &range,
                          cloud_deadline(cloud, STEP_MS), &arena, &items, &count, &more, err);
        for (uint32_t i = 0; rc == 0 && i < count; i++) {
            assert(items[i].name.size <= sizeof after);
            rc = visit(arg, project, &items[i]);
            memcpy(after, items[i].name.data, items[i].name.size);
            range.after = slice_of(after, items[i].name.size);
        }
        more = more && count > 0;
    }
    arena_done(&arena);
    return rc;
}

static json_t *all_projects(struct cloud *cloud)
{
    json_t *projects = json_array();

    identity_each_project(cloud->services->identity, add_project, projects);
    return projects;
}

struct naming {
    bucket_name_fn visit;
    void *arg;
    int code;
};

WAITS static int name_bucket(void *arg, const json_t *project, const struct container_item *item)
{
    struct naming *naming = arg;
    char account[ACCOUNT_NAME_MAX];

    naming->code = naming->visit(naming->arg, account_of(project, account), item->name);
    return naming->code;
}

int buckets_each(struct cloud *cloud, bucket_name_fn visit, void *arg)
{
    struct naming naming = {visit, arg, 0};
    json_t *projects = all_projects(cloud);
    int rc = 0;

    for (size_t i = 0; i < json_array_size(projects) && naming.code == 0 && !task_cancelled(); i++) {
        int listed = buckets_each_of(cloud, json_array_get(projects, i), name_bucket, &naming, NULL);
        rc = rc ? rc : listed;
    }
    json_decref(projects);
    return rc;
}

/* `visit` ends the walk with any code; 1 is no error. */
WAITS static int each_upload(struct cloud *cloud, struct container *container, upload_fn visit, void *arg,
                             struct error *err)
{
    uint8_t name[OBJECT_NAME_MAX], id[UPLOAD_ID_BYTES];
    struct slice after = SLICE_NONE;
    struct arena arena;
    int rc = 0;

    arena_init(&arena, PAGE_ARENA_MAX);
    for (bool more = true; more && rc == 0; arena_reset(&arena)) {
        struct upload_item *items;
        uint32_t count = 0;
        rc =
            upload_list(cloud->services->objects, container, after, after.size ? id : NULL, SLICE_NONE,
                        SLICE_NONE, PAGE, cloud_deadline(cloud, STEP_MS), &arena, &items, &count, &more, err);
        for (uint32_t i = 0; rc == 0 && i < count; i++) {
            rc = visit(arg, container, &items[i]);
            memcpy(name, items[i].name.data, items[i].name.size);
            memcpy(id, items[i].id, sizeof id);
            after = slice_of(name, items[i].name.size);
        }
        more = more && count > 0;
    }
    arena_done(&arena);
    return rc == 1 ? 0 : rc;
}

/* --- The report --- */

struct report {
    struct cloud *cloud;
    int64_t deadline;
    json_t *buckets[2 * BUCKETS_REPORTED_MAX];
    size_t count, omitted, next;
    int code;
};

static int larger_first(const void *a, const void *b)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    json_int_t more =
        json_integer_value(json_object_get(y, "bytes")) - json_integer_value(json_object_get(x, "bytes"));

    if (more)
        return more > 0 ? 1 : -1;
    int order = strcmp(json_text_of(x, "project_id"), json_text_of(y, "project_id"));
    return order ? order : strcmp(json_text_of(x, "name"), json_text_of(y, "name"));
}

static void keep_largest(struct report *report, size_t count)
{
    qsort(report->buckets, report->count, sizeof(json_t *), larger_first);
    for (; report->count > count; report->omitted++)
        json_decref(report->buckets[--report->count]);
}

static int in_time(const struct report *report)
{
    return env_now(report->cloud->env) < report->deadline ? 0 : -ETIMEDOUT;
}

WAITS static int add_bucket(void *arg, const json_t *project, const struct container_item *item)
{
    struct report *report = arg;
    json_t *bucket = json_pack("{s:s%, s:I, s:I}", "name", item->name.data, item->name.size, "objects",
                               (json_int_t)item->count, "bytes", (json_int_t)item->bytes);

    if (json_object_update_new(bucket, json_deep_copy(project)) != 0) {
        json_decref(bucket);
        return -ENOMEM;
    }
    report->buckets[report->count++] = bucket;
    if (report->count == (size_t)2 * BUCKETS_REPORTED_MAX)
        keep_largest(report, BUCKETS_REPORTED_MAX);
    return in_time(report);
}

struct uploads {
    uint64_t count, oldest_us;
};

WAITS static int count_upload(void *arg, struct container *container, const struct upload_item *item)
{
    struct uploads *uploads = arg;

    (void)container;
    if (item->upload->started_us < uploads->oldest_us)
        uploads->oldest_us = item->upload->started_us;
    return ++uploads->count == BUCKET_UPLOADS_COUNTED_MAX;
}

static void set_number(json_t *bucket, const char *name, uint64_t value)
{
    if (value != UINT64_MAX)
        json_object_set_new(bucket, name, json_integer((json_int_t)value));
}

WAITS static int add_details(struct cloud *cloud, json_t *bucket)
{
    uint64_t now_us = (uint64_t)(env_wall(cloud->env) / NS_PER_US);
    struct uploads uploads = {.oldest_us = now_us};
    struct container *container;
    char account[ACCOUNT_NAME_MAX];
    int rc = container_open(cloud->services->objects, account_of(bucket, account),
                            slice_str(json_text_of(bucket, "name")), true, cloud_deadline(cloud, STEP_MS),
                            &container, NULL);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    rc = each_upload(cloud, container, count_upload, &uploads, NULL);
    if (rc == 0) {
        set_number(bucket, "quota_bytes", container->quota_bytes);
        set_number(bucket, "quota_objects", container->quota_count);
        set_number(bucket, "uploads", uploads.count);
        set_number(bucket, "oldest_upload_s", (now_us - uploads.oldest_us) / 1000000);
    }
    container_unref(container);
    return rc;
}

WAITS static void add_all_details(void *arg)
{
    struct report *report = arg;

    while (report->code == 0 && report->next < report->count) {
        json_t *bucket = report->buckets[report->next++];
        int rc = -E_STALE;
        for (int tries = 0; rc == -E_STALE && tries < STALE_TRIES; tries++)
            rc = add_details(report->cloud, bucket);
        if (report->code == 0)
            report->code = rc ? rc : in_time(report);
    }
}

int buckets_report(struct cloud *cloud, int64_t deadline, json_t **ret_report, struct error *err)
{
    struct report *report = calloc(1, sizeof *report);

    if (!report)
        return error_set(err, -ENOMEM, "no memory");
    json_t *projects = all_projects(cloud), *list = json_array();
    report->cloud = cloud;
    report->deadline = deadline;
    for (size_t i = 0; report->code == 0 && i < json_array_size(projects); i++)
        report->code = buckets_each_of(cloud, json_array_get(projects, i), add_bucket, report, NULL);
    json_decref(projects);
    keep_largest(report, BUCKETS_REPORTED_MAX);
    env_parallel(cloud->env, "buckets", BUCKETS_AT_ONCE, add_all_details, report);
    for (size_t i = 0; i < report->count; i++)
        json_array_append_new(list, report->buckets[i]);
    json_t *answer = json_pack("{s:o, s:I}", "buckets", list, "omitted", (json_int_t)report->omitted);
    int rc = answer ? report->code : -ENOMEM;
    free(report);
    if (rc) {
        json_decref(answer);
        return error_set(err, rc, "cannot count the buckets: %s; see 'ringstack health'", error_text(rc));
    }
    *ret_report = answer;
    return 0;
}

/* --- The list --- */

enum { LISTED_MAX = 20000, LIST_MS = OPERATOR_CALL_MS - 2 * STEP_MS, LIST_FULL = 1 };

struct list {
    struct cloud *cloud;
    int64_t deadline;
    json_t *projects, *buckets, *failed;
    bool cut, no_memory;
};

WAITS static int list_bucket(void *arg, const json_t *project, const struct container_item *item)
{
    struct list *list = arg;

    if (json_array_size(list->buckets) == LISTED_MAX)
        return LIST_FULL;
    json_t *bucket = json_pack("{s:s, s:s%, s:I}", "project_id", json_text_of(project, "project_id"), "name",
                               item->name.data, item->name.size, "bytes", (json_int_t)item->bytes);
    if (json_array_append_new(list->buckets, bucket) != 0)
        return -ENOMEM;
    return env_now(list->cloud->env) < list->deadline ? 0 : -ETIMEDOUT;
}

/* A project that cannot be listed leaves the others whole. */
WAITS static void list_project(void *arg, uint32_t at)
{
    struct list *list = arg;
    const json_t *project = json_array_get(list->projects, at);
    int rc = -ETIMEDOUT;

    if (list->cut)
        return;
    if (env_now(list->cloud->env) < list->deadline)
        rc = buckets_each_of(list->cloud, project, list_bucket, list, NULL);
    list->cut |= rc == LIST_FULL;
    if (rc >= 0)
        return;
    json_t *failure =
        json_pack("{s:s, s:s}", "project_id", json_text_of(project, "project_id"), "error", error_text(rc));
    list->no_memory |= json_array_append_new(list->failed, failure) != 0;
}

int buckets_call_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_check(cloud, err);

    (void)request;
    if (rc)
        return rc;
    struct list list = {.cloud = cloud,
                        .deadline = cloud_deadline(cloud, LIST_MS),
                        .projects = all_projects(cloud),
                        .buckets = json_array(),
                        .failed = json_array()};
    task_each(cloud->env->sched, "buckets.list", (uint32_t)json_array_size(list.projects), BUCKETS_AT_ONCE,
              list_project, &list);
    json_t *answer =
        json_pack("{s:o, s:b, s:o}", "buckets", list.buckets, "cut", list.cut, "failed", list.failed);
    rc = answer && list.projects && !list.no_memory ? 0 : -ENOMEM;
    json_decref(list.projects);
    if (rc == 0 && task_cancelled())
        rc = -ECANCELED;
    if (rc) {
        json_decref(answer);
        return error_set(err, rc, "cannot list the buckets: %s", error_text(rc));
    }
    *ret_answer = answer;
    return 0;
}

/* --- Abandoned uploads --- */

static uint64_t day_s(const struct cloud *cloud)
{
    return cloud->plan->s3_day_s ? cloud->plan->s3_day_s : LIFECYCLE_DAY_S;
}

WAITS static int abort_if_old(void *arg, struct container *container, const struct upload_item *item)
{
    struct cloud *cloud = arg;
    uint64_t due_us = item->upload->started_us + cloud->plan->s3_abort_days * day_s(cloud) * 1000000;

    if ((uint64_t)(env_wall_certain(cloud->env) / NS_PER_US) < due_us)
        return 0;
    int rc = upload_abort(cloud->services->objects, container, item->name, item->id,
                          cloud_deadline(cloud, STEP_MS), NULL);
    if (rc == 0)
        counter_inc(s3_abandoned_uploads_aborted);
    return rc == -ENOENT ? 0 : rc;
}

/* One bucket's trouble does not keep the others waiting: the next pass tries it again. */
WAITS static int expire_in_bucket(void *arg, const json_t *project, const struct container_item *item)
{
    struct cloud *cloud = arg;
    struct container *container = NULL;
    char account[ACCOUNT_NAME_MAX];
    int rc = container_open(cloud->services->objects, account_of(project, account), item->name, true,
                            cloud_deadline(cloud, STEP_MS), &container, NULL);

    if (rc == 0)
        rc = each_upload(cloud, container, abort_if_old, cloud, NULL);
    container_unref(container);
    if (rc && rc != -ENOENT && rc != -E_STALE && rc != -ECANCELED)
        log_warn("uploads.not_expired", "account=%s bucket=\"%.*s\" code=%s", account, SLICE_ARG(item->name),
                 error_name(rc));
    return task_yield();
}

WAITS static int expire_uploads(void *arg)
{
    struct cloud *cloud = arg;
    json_t *projects = all_projects(cloud);

    task_set_job(FLOW_JOB_LIFECYCLE, FLOW_BACKGROUND);
    for (size_t i = 0; i < json_array_size(projects) && !task_cancelled(); i++) {
        const json_t *project = json_array_get(projects, i);
        int rc = buckets_each_of(cloud, project, expire_in_bucket, cloud, NULL);
        if (rc && rc != -ECANCELED)
            log_warn("uploads.not_expired", "project=%s code=%s", json_text_of(project, "project_id"),
                     error_name(rc));
    }
    json_decref(projects);
    return 0;
}

int buckets_expire_uploads(struct cloud *cloud, struct error *err)
{
    int32_t pause_s = (int32_t)(day_s(cloud) / LIFECYCLE_PASSES);

    if (!cloud->plan->s3_abort_days)
        return 0;
    int rc = cloud_every(cloud, "s3.abort_uploads", expire_uploads,
                         (pause_s ? pause_s : LIFECYCLE_PASS_S_MIN) * 1000, 0);
    return rc ? error_set(err, rc, "the task that aborts old uploads cannot start: %s", error_text(rc)) : 0;
}
