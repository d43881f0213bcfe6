/* cluster/admin/node_calls.c - see node_calls.h. */
#include "cluster/admin/node_calls.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json.h"
#include "base/loops.h"
#include "cluster/drives/drives.h"
#include "cluster/admin/cluster_join.h"
#include "cluster/admin/handlers.h"
#include "cluster/drives/healing.h"
#include "cluster/admin/operator.h"
#include "cluster/ring_report.h"
#include "proto/cluster.pb-c.h"

enum { TRAFFIC_MS = 3000, RELOAD_DELAY_MS = 200 /* Lets the answer leave first. */ };

/* --- At the node --- */

static const struct cloud_device *named_drive(const struct cloud *cloud, const json_t *request,
                                              struct error *err)
{
    json_int_t id = json_integer_value(json_object_get(request, "device"));
    const struct cloud_device *device = id < RING_NONE ? cloud_find_device(cloud, (uint16_t)id) : NULL;

    if (device && !device->left)
        return device;
    error_set(err, -ENOENT, "there is no drive %lld", id);
    return NULL;
}

/* Over the network, a mistyped path must not turn a directory in use into a drive. */
int node_add_drive(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *paths[MEMBER_DRIVES_MAX];
    json_t *path = json_object_get(request, "path");

    if (!path)
        return cluster_add_drive(cloud, request, ret_answer, err);
    if (json_object_get(request, "paths"))
        return error_set(err, -E_SYNTAX, "give 'paths' or 'path', not both");
    json_t *call = json_pack("{s:[O], s:O*, s:O*}", "paths", path, "weight",
                             json_object_get(request, "weight"), "class", json_object_get(request, "class"));
    int rc = call ? member_drives(json_object_get(call, "paths"), paths, err) : -ENOMEM;
    if (rc == 0 && cloud->plan->stored && !cloud_is_device(cloud->env, paths[0]))
        rc = replace_check_empty(cloud, paths[0], err);
    if (rc == 0)
        rc = cluster_add_drive(cloud, call, ret_answer, err);
    json_decref(call);
    return rc;
}

static bool is_listed_up(void *up, uint16_t id)
{
    return ((const bool *)up)[id];
}

/* Asks every drive now: another one may have been marked as failed a moment ago. */
WAITS static int check_partitions(struct cloud *cloud, uint16_t id, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    bool *up = calloc(UINT16_MAX + 1, sizeof *up);
    struct ring_drives drives = {.ctx = up, .up = is_listed_up};
    int rc = 0;

    if (!up)
        return error_set(err, -ENOMEM, "no memory");
    for (uint32_t i = 0; i < plan->device_count; i++) {
        const struct cloud_device *d = &plan->devices[i];

        up[d->id] = cloud->directory.device_up(cloud->directory.ctx, d->id) && cloud_device_ask(cloud, d);
    }
    for (uint32_t i = 0; rc == 0 && i < plan->policy_count; i++) {
        up[id] = true;
        uint32_t before = policy_tolerance(cloud, &plan->policies[i], &drives).unavailable;
        up[id] = false;
        if (policy_tolerance(cloud, &plan->policies[i], &drives).unavailable > before)
            rc = error_set(err, -E_CONFLICT,
                           "without drive %u, data of policy %s could not be read; drain it instead", id,
                           plan->policies[i].name);
    }
    free(up);
    return rc;
}

/* The rings don't know of blobs that were written while a drive was away, so repair is asked too. */
WAITS static int check_dispensable(struct cloud *cloud, uint16_t id, struct error *err)
{
    json_t *repair = NULL;
    json_int_t endangered = 0;
    int rc = healing_status(cloud, NULL, &repair, err);

    if (rc)
        return rc;
    const json_t *nodes = json_object_get(repair, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        endangered += json_integer_value(json_object_get(json_array_get(nodes, i), "blobs_endangered"));
    json_decref(repair);
    rc = check_partitions(cloud, id, err);
    if (rc == 0 && endangered)
        return error_set(err, -E_CONFLICT, "%lld blobs have no redundancy left; wait for repair", endangered);
    return rc;
}

int node_fail_drive(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const struct cloud_device *planned = named_drive(cloud, request, err);
    struct task_visit visit;

    (void)ret_answer;
    if (!planned)
        return -ENOENT;
    uint16_t id = planned->id;
    struct device *device = cloud->device[planned - cloud->plan->devices];
    if (planned->node != cloud->plan->node_id)
        return error_set(err, -E_CONFLICT, "drive %u belongs to node %u; run the command there", id,
                         planned->node);
    if (!device || device->state != DEVICE_IN_SERVICE)
        return error_set(err, -E_CONFLICT, "drive %u is not in service", id);
    int rc = check_dispensable(cloud, id, err);
    if (rc)
        return rc;
    task_visit(&visit, device->env);
    device_fail(device, -E_DEVICE, "an operator marked it as failed");
    task_visit_end(&visit);
    return 0;
}

/* The drives of `ringstack dev` are directories that it made itself, so there is no mount that could be missing. */
int node_replace_drive(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    const struct cloud_device *d =
        cloud_find_device(cloud, (uint16_t)json_integer_value(json_object_get(request, "device")));
    bool dev = !plan->stored && !cloud_node_address(plan, plan->node_id) && plan->cluster_id == 0;
    int rc = dev && d ? env_mkdir(cloud->env, d->path) : 0;

    if (rc)
        return error_set(err, rc, "cannot create %s: %s", d->path, error_text(rc));
    return healing_replace(cloud, request, ret_answer, err);
}

WAITS static void reload_task(void *arg)
{
    (void)arg;
    if (task_sleep(RELOAD_DELAY_MS * NS_PER_MS) == 0)
        kill(getpid(), SIGUSR2);
}

int node_reload(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    (void)request;
    (void)ret_answer;
    if (cloud->restarting)
        return error_set(err, -E_CONFLICT, "node %u is being reloaded already", cloud->plan->node_id);
    return env_spawn(cloud->env, "reload", reload_task, NULL);
}

WAITS static int run_here(struct cloud *cloud, const char *name, json_t *request, json_t **ret_answer,
                          struct error *err)
{
    const struct admin_call *call = admin_find(admin_calls, ADMIN_RPC, SLICE_NONE, slice_str(name));

    if (!cloud->ready || cloud->stopping)
        return error_set(err, -E_UNAVAILABLE, "node %u is starting or stopping", cloud->plan->node_id);
    if (!call)
        return error_set(err, -ENOSYS, "no such call");
    int rc = admin_check(call, ADMIN_RPC, request, err);
    return rc ? rc : call->run(cloud, request, ret_answer, err);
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
        rc = run_here(ctx, ((const Rs__NodeCall *)request->message->head)->name, json, &answer, err);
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
}

static bool answers(const struct cloud *cloud, uint32_t node)
{
    for (uint32_t i = 0; i < cloud->plan->node_count; i++)
        if (cloud->plan->nodes[i].id == node)
            return node == cloud->plan->node_id || cloud->view[i].up;
    return false;
}

int node_ask(struct cloud *cloud, json_int_t node, const char *name, int64_t timeout_ms, json_t *request,
             json_t **ret_answer, struct error *err)
{
    if (node == cloud->plan->node_id)
        return run_here(cloud, name, request, ret_answer, err);
    if (node > UINT32_MAX || !cluster_is_member(cloud->plan, (uint32_t)node))
        return error_set(err, -ENOENT, "there is no node %lld", node);
    if (!answers(cloud, (uint32_t)node))
        return error_set(err, -E_UNAVAILABLE, "node %lld does not answer", node);

    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    int rc = message ? put_call(message, name, request) : -ENOMEM;
    if (rc == 0)
        rc = rpc_call(cloud->rpc, (uint32_t)node, METHOD_NODE_CALL, 1, message,
                      env_now(cloud->env) + timeout_ms * NS_PER_MS, &reply, err);
    if (rc == 0)
        rc = take_json(reply, ret_answer, err);
    rpc_message_unref(reply);
    rpc_message_unref(message);
    /* An older node's guard does not know the method either. */
    if (rc == -ENOSYS || rc == -E_FORBIDDEN)
        return error_set(err, -E_CONFLICT,
                         "node %lld does not take this call; upgrade it, or run the command there", node);
    return rc;
}

/* --- At the proxy --- */

int node_call(struct cloud *cloud, const struct admin_call *call, json_t *request, json_t **ret_answer,
              struct error *err)
{
    json_int_t node = json_integer_value(json_object_get(request, "node"));

    if (call->where != ADMIN_AT_NODE) {
        const struct cloud_device *device = named_drive(cloud, request, err);
        if (!device)
            return -ENOENT;
        if (call->where == ADMIN_AT_DRIVE_IF_UP && !answers(cloud, device->node))
            return call->run(cloud, request, ret_answer, err);
        node = device->node;
    }
    return node_ask(cloud, node, call->path[ADMIN_RPC], OPERATOR_CALL_MS, request, ret_answer, err);
}

int node_ask_traffic(struct cloud *cloud, uint32_t node, json_t *request, json_t **ret_answer,
                     struct error *err)
{
    return node_ask(cloud, node, "traffic", TRAFFIC_MS, request, ret_answer, err);
}
