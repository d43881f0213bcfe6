/* admin/api/node_calls.c - see node_calls.h. */
#include "admin/api/node_calls.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/json.h"
#include "base/loops.h"
#include "cluster/drives/drives.h"
#include "admin/api/cluster_join.h"
#include "admin/handlers.h"
#include "cluster/drives/healing.h"
#include "admin/services.h"
#include "cluster/ring_report.h"

enum { RELOAD_DELAY_MS = 200 /* Lets the answer leave first. */ };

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
    struct device *device = cloud->drives->device[planned - cloud->plan->devices];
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
    if (cloud->services->restarting)
        return error_set(err, -E_CONFLICT, "node %u is being reloaded already", cloud->plan->node_id);
    return env_spawn(cloud->env, "reload", reload_task, NULL);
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
        if (call->where == ADMIN_AT_DRIVE_IF_UP && !node_answers(cloud, device->node))
            return call->run(cloud, request, ret_answer, err);
        node = device->node;
    }
    return node_ask(cloud, node, call->path[ADMIN_RPC], OPERATOR_CALL_MS, request, ret_answer, err);
}
