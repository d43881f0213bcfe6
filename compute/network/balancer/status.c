/* Resources as clients see them. No status is stored: each follows from the tree and its host's report. */
#include "compute/network/balancer/private.h"

/* Why the load balancer does not do what its records say; NULL: it does, or is about to. */
static const char *failure(const struct rest_call *call, const struct lb_tree *tree)
{
    if (!tree->lb->host[0] && tree->lb->leaves[0] && lb_choose_host(neutron_of(call), tree->lb, "")[0])
        return NULL;
    if (!tree->lb->host[0])
        return "No compute host can carry it: it needs a live host with the package haproxy that reaches its "
               "network.";
    if (!lb_host_works(neutron_of(call), tree->lb))
        return "Its host is down, and no other compute host can carry it.";
    return tree->report->error[0] && tree->report->failed_generation == tree->lb->generation
               ? tree->report->error
               : NULL;
}

const char *lb_provisioning(const struct rest_call *call, const struct lb_tree *tree, const void *resource)
{
    const Rs__LbNode *node = resource;
    bool applied = node->generation <= tree->report->generation;

    if ((!applied || lb_is(node->id, tree->lb->id)) && failure(call, tree))
        return "ERROR";
    if (applied)
        return "ACTIVE";
    return node->created_in > tree->report->generation ? "PENDING_CREATE" : "PENDING_UPDATE";
}

static bool is_down(const struct lb_tree *tree, const Rs__LbMember *member)
{
    return lb_listed(tree->report->down, tree->report->n_down, member->id);
}

static const char *member_status(const struct lb_tree *tree, const Rs__LbMember *member)
{
    const Rs__LbMonitor *monitor = lb_monitor(tree, member->parent_id);
    const Rs__LbPool *pool = lb_find(tree, LB_POOL, member->parent_id);

    if (!pool || !pool->admin_state_up || !tree->lb->admin_state_up)
        return "OFFLINE";
    if (!monitor)
        return "NO_MONITOR";
    if (is_down(tree, member))
        return "ERROR";
    if (member->created_in > tree->report->generation || monitor->created_in > tree->report->generation ||
        lb_listed(tree->report->unchecked, tree->report->n_unchecked, member->id))
        return "OFFLINE";
    return member->weight ? "ONLINE" : "DRAINING";
}

static const char *pool_status(const struct lb_tree *tree, const Rs__LbPool *pool)
{
    uint32_t enabled = 0, down = 0;
    bool used = false;

    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        used = used || lb_uses(tree, listener, pool->id);
    if (!used || !pool->admin_state_up)
        return "OFFLINE";
    if (tree->report->n_down == 0 || !lb_monitor(tree, pool->id))
        return "ONLINE";
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        enabled += member->admin_state_up != 0;
        down += member->admin_state_up && is_down(tree, member);
    }
    return down == 0 ? "ONLINE" : down < enabled ? "DEGRADED" : "ERROR";
}

/* Of one listener, or (NULL) of the load balancer: ERROR when all its pools in use are. */
static const char *status_by_pools(const struct lb_tree *tree, const Rs__LbListener *listener)
{
    uint32_t serving = 0, ailing = 0;

    LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL) {
        if (tree->report->n_down == 0 || (listener && !lb_uses(tree, listener, pool->id)))
            continue;
        const char *status = pool_status(tree, pool);
        serving += lb_is(status, "ONLINE") || lb_is(status, "DEGRADED");
        ailing += lb_is(status, "ERROR") || lb_is(status, "DEGRADED");
    }
    return ailing == 0 ? "ONLINE" : serving ? "DEGRADED" : "ERROR";
}

const char *lb_operating(const struct rest_call *call, const struct lb_tree *tree, int kind, const void *node)
{
    if (!LB_NODE(node)->admin_state_up)
        return "OFFLINE";
    if (failure(call, tree))
        return kind == BALANCER || kind == LB_LISTENER ? "ERROR" : "OFFLINE";
    if (kind == LB_MEMBER)
        return member_status(tree, node);
    if (!tree->lb->admin_state_up || LB_NODE(node)->created_in > tree->report->generation)
        return "OFFLINE";
    if (kind == LB_POOL)
        return pool_status(tree, node);
    if (kind == BALANCER || kind == LB_LISTENER)
        return status_by_pools(tree, kind == BALANCER ? NULL : node);
    return "ONLINE";
}

static json_t *add_status(const struct rest_call *call, const struct lb_tree *tree, int kind,
                          const void *node, json_t *object)
{
    json_object_set_new(object, "provisioning_status", json_string(lb_provisioning(call, tree, node)));
    json_object_set_new(object, "operating_status", json_string(lb_operating(call, tree, kind, node)));
    if (kind == BALANCER && failure(call, tree))
        json_object_set_new(object, "status_reason", json_string(failure(call, tree)));
    return object;
}

json_t *lb_show(const struct rest_call *call, const struct lb_tree *tree, int kind, const void *node)
{
    const struct resource *resource = lb_resource(kind);
    json_t *object = rest_show(call, resource->fields, resource->field_count, node, false);

    if (resource->show)
        resource->show(tree, node, object);
    return add_status(call, tree, kind, node, object);
}

json_t *lb_one_id(const char *id)
{
    return json_pack("[{s:s}]", "id", id);
}

json_t *lb_ids(const struct lb_tree *tree, int kind, const char *parent_id)
{
    json_t *array = json_array();

    LB_EACH(Rs__LbNode, node, tree, kind, parent_id)
        json_array_append_new(array, json_pack("{s:s}", "id", node->id));
    return array;
}

/* --- The status tree. --- */

static json_t *branch(const struct rest_call *call, const struct lb_tree *tree, int kind, const void *node)
{
    return add_status(call, tree, kind, node,
                      json_pack("{s:s, s:s}", "id", LB_NODE(node)->id, "name", LB_NODE(node)->name));
}

static json_t *pool_branch(const struct rest_call *call, const struct lb_tree *tree, const Rs__LbPool *pool)
{
    json_t *object = branch(call, tree, LB_POOL, pool), *members = json_array();

    LB_EACH(Rs__LbMonitor, monitor, tree, LB_MONITOR, pool->id) {
        json_t *leaf = branch(call, tree, LB_MONITOR, monitor);
        json_object_set_new(leaf, "type", json_string(monitor->type));
        json_object_set_new(object, "health_monitor", leaf);
    }
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        json_t *leaf = branch(call, tree, LB_MEMBER, member);
        json_object_set_new(leaf, "address", json_string(member->address));
        json_object_set_new(leaf, "protocol_port", json_integer(member->protocol_port));
        json_array_append_new(members, leaf);
    }
    json_object_set_new(object, "members", members);
    return object;
}

json_t *lb_status_tree(const struct rest_call *call, const struct lb_tree *tree)
{
    json_t *root = branch(call, tree, BALANCER, tree->lb), *listeners = json_array();

    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL) {
        json_t *object = branch(call, tree, LB_LISTENER, listener), *pools = json_array();
        LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL)
            if (lb_uses(tree, listener, pool->id))
                json_array_append_new(pools, pool_branch(call, tree, pool));
        json_object_set_new(object, "pools", pools);
        json_array_append_new(listeners, object);
    }
    json_object_set_new(root, "listeners", listeners);
    return json_pack("{s:o}", "loadbalancer", root);
}

json_t *lb_show_stats(const struct lb_tree *tree, const char *listener_id)
{
    json_int_t active = 0, total = 0, in = 0, out = 0, errors = 0;

    for (size_t i = 0; i < tree->report->n_stats; i++) {
        const Rs__LbStats *stats = tree->report->stats[i];
        if (listener_id && !lb_is(stats->listener_id, listener_id))
            continue;
        active += stats->active_connections;
        total += stats->total_connections;
        in += stats->bytes_in;
        out += stats->bytes_out;
        errors += stats->request_errors;
    }
    return json_pack("{s:I, s:I, s:I, s:I, s:I}", "active_connections", active, "total_connections", total,
                     "bytes_in", in, "bytes_out", out, "request_errors", errors);
}
