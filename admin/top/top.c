/* admin/top/top.c - a proxy asks every node for its sample, and makes the report. */
#include "admin/top/top.h"

#include "admin/node_ask.h"
#include "admin/proxy_call.h"
#include "admin/top/rows.h"
#include "cluster/cloud_private.h"
#include "proto/cluster.pb-c.h"

enum {
    NODES_AT_ONCE = 64,
    NODE_MS = 3000,
    PROXY_MS = 2 * NODE_MS + 1000,
    PROXIES_MS = 2 * PROXY_MS /* No further proxy is asked after this. */
};

struct gathering {
    struct cloud *cloud;
    struct top_sample *sample;
    json_t *nodes; /* Their rows. */
    uint32_t next; /* The place of the next node to ask. */
    bool complete;
};

WAITS static void ask_node(struct gathering *gathering, uint32_t node, json_t *row)
{
    json_t *request = json_object(), *message = NULL;
    int rc = node_ask(gathering->cloud, node, "top-sample", NODE_MS, request, &message, &(struct error){0});

    json_decref(request);
    if (rc) {
        gathering->complete = false;
        json_object_set_new(row, "state", json_string("no answer"));
        return;
    }
    struct flow_class_usage classes[FLOW_CLASSES] = {0};
    top_add_message_classes(classes, message);
    json_object_set_new(row, "state", json_string("counted"));
    json_object_update_new(row, top_describe_classes(classes));
    top_sample_add_message(gathering->sample, message);
    json_decref(message);
}

WAITS static void ask_nodes(void *arg)
{
    struct gathering *gathering = arg;
    const struct cloud_plan *plan = gathering->cloud->plan;

    while (gathering->next < plan->node_count) {
        const struct cloud_node *node = &plan->nodes[gathering->next++];
        if (cluster_left(plan, node->id))
            continue;
        json_t *row = json_pack("{s:I, s:s?}", "id", (json_int_t)node->id, "name",
                                node->record ? node->record->host : NULL);
        if (json_array_append_new(gathering->nodes, row) == 0)
            ask_node(gathering, node->id, row);
        else
            gathering->sample->failed = true;
    }
}

static json_t *describe_cluster(const struct gathering *gathering, bool with_tenants)
{
    struct top_sample *sample = gathering->sample;
    json_t *report = json_pack("{s:i, s:b, s:O}", "seconds", FLOW_WINDOW_S, "complete", gathering->complete,
                               "nodes", gathering->nodes);
    bool failed =
        sample->failed || json_object_update_new(report, top_describe_classes(sample->classes)) != 0;

    top_sample_rank(sample, TOP_ROWS_MAX);
    for (enum top_list list = 0; list < TOP_LISTS; list++)
        if (with_tenants || list == TOP_JOBS)
            failed |= json_object_set_new(report, top_list_name(list),
                                          top_describe_list(gathering->cloud, sample, list)) != 0;
    if (with_tenants)
        failed |=
            json_object_set_new(report, "sharding", top_describe_sharding(gathering->cloud, sample)) != 0;
    if (!failed)
        return report;
    json_decref(report);
    return NULL;
}

WAITS static int make_report(struct cloud *cloud, bool with_tenants, json_t **ret_report, struct error *err)
{
    int rc = proxy_call_check(cloud, err);

    if (rc)
        return rc;
    struct gathering gathering = {.cloud = cloud, .sample = top_sample_new(), .complete = true};
    if (!gathering.sample)
        return error_set(err, -ENOMEM, "no memory");
    gathering.nodes = json_array();
    uint32_t count = cloud->plan->node_count;
    env_parallel(cloud->env, "top.ask", count < NODES_AT_ONCE ? count : NODES_AT_ONCE, ask_nodes, &gathering);
    rc = proxy_call_check(cloud, err); /* The services may have stopped meanwhile. */
    if (rc == 0) {
        *ret_report = describe_cluster(&gathering, with_tenants);
        rc = *ret_report ? 0 : error_set(err, -ENOMEM, "no memory");
    }
    json_decref(gathering.nodes);
    top_sample_free(gathering.sample);
    return rc;
}

WAITS static int ask_proxies(struct cloud *cloud, json_t **ret_report, struct error *err)
{
    int64_t deadline = env_now(cloud->env) + PROXIES_MS * NS_PER_MS;

    for (uint32_t i = 0; i < cloud->plan->node_count && env_now(cloud->env) < deadline; i++) {
        uint32_t node = cloud->plan->nodes[i].id;
        if (!node_answers(cloud, node) || !(cloud_node_view(cloud, node)->roles & NODE_PROXY))
            continue;
        if (node_ask_top(cloud, node, PROXY_MS, ret_report, &(struct error){0}) == 0)
            return 0;
    }
    return error_set(err, -E_UNAVAILABLE, "no proxy answers; see 'ringstack health'");
}

int top_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    (void)request;
    return cloud->plan->proxy ? make_report(cloud, true, ret_answer, err)
                              : ask_proxies(cloud, ret_answer, err);
}

int top_call_for_node(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return make_report(cloud, json_is_true(json_object_get(request, "tenants")), ret_answer, err);
}
