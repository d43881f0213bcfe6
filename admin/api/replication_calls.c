/* admin/api/replication_calls.c - see replication_calls.h. */
#include "admin/api/replication_calls.h"

#include <stdio.h>

#include "base/json.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "proxy/replication/replicator.h"
#include "proxy/s3/s3.h"

enum { PAGE = 1000, STEP_MS = 20000, PAGE_ARENA = 64 * 1024 * 1024 };

WAITS static int open_bucket(struct cloud *cloud, const json_t *request, struct container **ret,
                             struct error *err)
{
    const char *bucket = json_text_of(request, "bucket"), *project = NULL;
    char account[ACCOUNT_NAME_MAX];
    int rc = proxy_call_begin(cloud, err);

    if (rc == 0)
        rc = proxy_call_project(cloud, json_text_of(request, "project"), &project, err);
    if (rc)
        return rc;
    snprintf(account, sizeof account, "AUTH_%s", project);
    rc = container_open(cloud->services->objects, slice_str(account), slice_str(bucket), true,
                        cloud_deadline(cloud, STEP_MS), ret, err);
    return rc == -ENOENT ? error_set(err, rc, "the project has no bucket '%.100s'", bucket) : rc;
}

int replication_call_resync(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err)
{
    struct container *container = NULL;
    int rc = open_bucket(cloud, request, &container, err);

    (void)ret_answer;
    if (rc == 0)
        rc = replication_resync(cloud->services->s3->replicator, container, err);
    container_unref(container);
    return rc;
}

static int add_failures(json_t *list, const Rs__ReplicationRules *rules, const struct version_item *item)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];
    char text[VERSION_TEXT_MAX + 1];

    for (uint32_t i = replication_destinations(rules, NULL, destinations); i--;) {
        const Rs__ReplicaState *state = replica_state(item->meta, destinations[i]);
        if (!state || !state->failed)
            continue;
        struct slice version = version_text(item->meta, text);
        json_t *failure = json_pack("{s:s%, s:s%, s:s, s:s, s:b}", "key", (const char *)item->name.data,
                                    item->name.size, "version_id", (const char *)version.data, version.size,
                                    "target", destinations[i]->target, "bucket", destinations[i]->bucket,
                                    "retried", state->owed != 0);
        if (json_array_append_new(list, failure) != 0)
            return -ENOMEM;
    }
    return 0;
}

WAITS static int list_failed(struct cloud *cloud, struct container *container, const json_t *request,
                             struct arena *arena, json_t *answer, struct error *err)
{
    struct version_range range = {.after = slice_str(json_text_of(request, "marker")), .limit = PAGE};
    struct slice after_version = slice_str(json_text_of(request, "version_marker"));
    const Rs__ReplicationRules *rules = replication_rules(container, arena);
    char text[VERSION_TEXT_MAX + 1];
    struct version_page page;

    if (!rules || !answer)
        return -ENOMEM;
    if (rules->n_rules == 0)
        return error_set(err, -ENOENT, "the bucket has no replication rule");
    range.after_version_given = after_version.size > 0;
    if (after_version.size && version_parse(after_version, &range.after_version) != 0)
        return error_set(err, -E_SYNTAX, "'version_marker' is not a version ID");
    int rc = object_list_versions(cloud->services->objects, container, &range, cloud_deadline(cloud, STEP_MS),
                                  arena, &page, err);
    for (uint32_t i = 0; rc == 0 && i < page.count; i++)
        rc = add_failures(json_object_get(answer, "failed"), rules, &page.items[i]);
    if (rc || !page.more || page.count == 0)
        return rc;
    const struct version_item *last = &page.items[page.count - 1];
    struct slice version = version_text(last->meta, text);
    json_t *next = json_pack("{s:s%, s:s%}", "marker", (const char *)last->name.data, last->name.size,
                             "version_marker", (const char *)version.data, version.size);
    return json_object_set_new(answer, "next", next) ? -ENOMEM : 0;
}

int replication_call_failed(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err)
{
    struct container *container = NULL;
    struct arena arena;
    int rc = open_bucket(cloud, request, &container, err);

    if (rc)
        return rc;
    json_t *answer = json_pack("{s:[]}", "failed");
    arena_init(&arena, PAGE_ARENA);
    rc = list_failed(cloud, container, request, &arena, answer, err);
    arena_done(&arena);
    container_unref(container);
    if (rc)
        json_decref(answer);
    else
        *ret_answer = answer;
    return rc;
}
