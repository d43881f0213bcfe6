/* admin/node_ask.c - see node_ask.h. */
#include "admin/node_ask.h"

#include <stdlib.h>
#include <string.h>

#include "base/change.h"
#include "base/json.h"
#include "admin/services.h"
#include "cluster/members/access.h"
#include "proto/cluster.pb-c.h"

enum { NODES_AT_ONCE = 32 };

WAITS static int run_here(struct cloud *cloud, const char *name, bool passed_on, json_t *request,
                          json_t **ret_answer, struct error *err)
{
    const struct admin_call *call =
        admin_find(cloud->services->calls, ADMIN_RPC, SLICE_NONE, slice_str(name));

    if (!(cloud->ready || (call && call->early)) || cloud->stopping)
        return error_set(err, -E_UNAVAILABLE, "node %u is starting or stopping", cloud->plan->node_id);
    if (!call)
        return error_set(err, -ENOSYS, "no such call");
    int rc = admin_check(call, ADMIN_RPC, request, err);
    if (rc)
        return rc;
    if (passed_on && cloud->services->run_passed_on && strcmp(call->method, "POST") == 0)
        return cloud->services->run_passed_on(cloud, call, request, ret_answer, err);
    return call->run(cloud, request, ret_answer, err);
}

/* --- Between nodes --- */

static int put_call(struct rpc_message *message, const char *name, const json_t *json)
{
    Rs__NodeCall *call = arena_new(&message->arena, Rs__NodeCall);
    char *text = json ? json_dumps(json, JSON_COMPACT) : strdup("{}");

    if (call && text) {
        rs__node_call__init(call);
        call->name = arena_str(&message->arena, slice_str(name));
        call->json = arena_str(&message->arena, slice_str(text));
        message->head = call->name && call->json ? &call->base : NULL;
    }
    free(text);
    return message->head ? 0 : -ENOMEM;
}

static int take_json(const struct rpc_message *message, json_t **ret_json, struct error *err)
{
    if (!message || !message->head)
        return error_set(err, -E_SYNTAX, "an empty message");
    return json_parse(slice_str(((const Rs__NodeCall *)message->head)->json), RPC_HEAD_MAX, ret_json, err);
}

WAITS static int handle_call(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                             struct error *err)
{
    json_t *json = NULL, *answer = NULL;
    int rc = take_json(request->message, &json, err);

    if (rc == 0)
        rc = run_here(ctx, ((const Rs__NodeCall *)request->message->head)->name, true, json, &answer, err);
    if (rc == 0)
        rc = put_call(reply, "", answer);
    json_decref(json);
    json_decref(answer);
    return rc;
}

/* Ignores the message, so that the caller chooses neither the call nor what it shows. */
WAITS static int handle_top(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                            struct error *err)
{
    json_t *json = json_pack("{s:b}", "tenants", (request->roles & TOP_TENANT_ROLES) != 0), *answer = NULL;
    int rc = json ? run_here(ctx, "top", true, json, &answer, err) : -ENOMEM;

    if (rc == 0)
        rc = put_call(reply, "", answer);
    json_decref(json);
    json_decref(answer);
    return rc;
}

void node_calls_init(struct cloud *cloud, struct rpc *rpc)
{
    rpc_register(rpc, METHOD_NODE_CALL, "node-call", &rs__node_call__descriptor, &rs__node_call__descriptor,
                 handle_call, cloud);
    rpc_register(rpc, METHOD_TOP, "top", &rs__node_call__descriptor, &rs__node_call__descriptor, handle_top,
                 cloud);
}

bool node_answers(const struct cloud *cloud, uint32_t node)
{
    const struct node_view *view = cloud_node_view(cloud, node);

    return view && (node == cloud->plan->node_id || view->up);
}

static void take_changes(json_t *answer)
{
    const json_t *report = json_object_get(answer, NODE_ASK_CHANGES);
    struct change_watcher *watcher = change_watcher();

    if (report && watcher)
        watcher->adopt(watcher, report);
    json_object_del(answer, NODE_ASK_CHANGES);
}

WAITS static int call_node(struct cloud *cloud, json_int_t node, uint16_t method, const char *name,
                           int64_t timeout_ms, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    int rc = message ? put_call(message, name, request) : -ENOMEM;
    if (rc == 0)
        rc = rpc_call(cloud->rpc, (uint32_t)node, method, 1, message,
                      env_now(cloud->env) + timeout_ms * NS_PER_MS, &reply, err);
    if (rc == 0)
        rc = take_json(reply, ret_answer, err);
    if (rc == 0)
        take_changes(*ret_answer);
    rpc_message_unref(reply);
    rpc_message_unref(message);
    if (rc == -ENOSYS || rc == -E_FORBIDDEN)
        return error_set(err, -E_CONFLICT,
                         "node %lld does not take this call; upgrade it, or run the command there", node);
    return rc;
}

int node_ask(struct cloud *cloud, json_int_t node, const char *name, int64_t timeout_ms, json_t *request,
             json_t **ret_answer, struct error *err)
{
    if (node == cloud->plan->node_id)
        return run_here(cloud, name, false, request, ret_answer, err);
    if (node > UINT32_MAX || !cluster_is_member(cloud->plan, (uint32_t)node))
        return error_set(err, -ENOENT, "there is no node %lld", node);
    if (!node_answers(cloud, (uint32_t)node))
        return error_set(err, -E_UNAVAILABLE, "node %lld does not answer", node);
    return call_node(cloud, node, METHOD_NODE_CALL, name, timeout_ms, request, ret_answer, err);
}

int node_ask_top(struct cloud *cloud, uint32_t proxy, int64_t timeout_ms, json_t **ret_answer,
                 struct error *err)
{
    return call_node(cloud, proxy, METHOD_TOP, "top", timeout_ms, NULL, ret_answer, err);
}

struct round {
    struct cloud *cloud;
    const char *name;
    int64_t timeout_ms;
    json_t *request, *silent;
    void (*take)(void *ctx, uint32_t node, const json_t *answer);
    void *ctx;
    uint32_t next; /* Place of the next node to ask. */
};

WAITS static void ask_next_nodes(void *arg)
{
    struct round *r = arg;
    const struct cloud_plan *plan = r->cloud->plan;

    while (r->next < plan->node_count) {
        uint32_t node = plan->nodes[r->next++].id;
        struct error err = {0};
        json_t *answer = NULL;

        if (cluster_left(plan, node))
            continue;
        if (node_ask(r->cloud, node, r->name, r->timeout_ms, r->request, &answer, &err) == 0)
            r->take(r->ctx, node, answer);
        else
            json_array_append_new(r->silent, json_integer(node));
        json_decref(answer);
    }
}

json_t *node_ask_all(struct cloud *cloud, const char *name, int64_t timeout_ms, json_t *request,
                     void (*take)(void *ctx, uint32_t node, const json_t *answer), void *ctx)
{
    struct round r = {cloud, name, timeout_ms, request, json_array(), take, ctx, 0};

    env_parallel(cloud->env, "node.ask", NODES_AT_ONCE, ask_next_nodes, &r);
    return r.silent;
}
