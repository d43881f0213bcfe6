/* The handlers that all resources of a load balancer share, and their routes. */
#include "compute/network/balancer/private.h"
#include "compute/network/handover.h"
#include "proxy/rest/scan.h"

/* The resource that the route is about: the last collection in its path. */
static int kind_of(const struct rest_call *call)
{
    int kind = LB_RULE;

    while (kind > BALANCER && !strstr(call->route->path, lb_resource(kind)->collection))
        kind--;
    return kind;
}

/* Is its parent part of its path? */
static bool is_nested(int kind)
{
    return kind == LB_MEMBER || kind == LB_RULE;
}

static const Rs__LbNode *find(struct rest_call *call, int kind, const char *id)
{
    const struct mirror_record *record = rest_find(call, kind, id, lb_resource(kind)->noun);

    return record ? LB_NODE(record->message) : NULL;
}

static const Rs__LbNode *find_by_path(struct rest_call *call, int kind)
{
    const Rs__LbNode *node = find(call, kind, call->param[is_nested(kind)]);

    if (node && is_nested(kind) && !lb_is(node->parent_id, call->param[0])) {
        rest_fail(call, 404, "%s %s could not be found.", lb_resource(kind)->noun, node->id);
        return NULL;
    }
    return node;
}

/* --- Reading. --- */

/* A request that only reads loads each tree once; call->drafts has them. */
static const struct lb_tree *tree_of(struct rest_call *call, const Rs__LbNode *node)
{
    for (const struct lb_tree *tree = call->drafts; tree; tree = tree->next)
        if (lb_is(tree->lb->id, node->loadbalancer_id))
            return tree;
    const struct mirror_record *lb = mirror_get(call->mirror, BALANCER, node->loadbalancer_id);
    call->arena->limit = REST_MANY_ARENA_MAX;
    struct lb_tree *tree = lb ? lb_tree_load(call->mirror, BALANCER_OF(lb), call->arena) : NULL;
    if (!tree) {
        rest_no_memory(call);
        return NULL;
    }
    tree->next = call->drafts;
    call->drafts = tree;
    return tree;
}

static json_t *show_listed(struct rest_call *call, const ProtobufCMessage *node)
{
    const struct lb_tree *tree = tree_of(call, LB_NODE(node));

    return tree ? lb_show(call, tree, kind_of(call), node) : NULL;
}

static bool fits(struct rest_call *call, const ProtobufCMessage *node, const struct rest_field *field,
                 struct slice value)
{
    const struct lb_tree *tree = tree_of(call, LB_NODE(node));

    if (!tree)
        return false;
    if (lb_is(field->name, "provisioning_status"))
        return slice_equal(value, slice_str(lb_provisioning(call, tree, node)));
    if (lb_is(field->name, "operating_status"))
        return slice_equal(value, slice_str(lb_operating(call, tree, kind_of(call), node)));
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (lb_is(field->name, "listener_id") && slice_equal(value, slice_str(listener->id)))
            return lb_uses(tree, listener, LB_NODE(node)->id);
    return false;
}

static bool in_parent(struct rest_call *call, const ProtobufCMessage *node)
{
    return !call->param[0][0] || lb_is(LB_NODE(node)->parent_id, call->param[0]);
}

static void narrow(struct rest_call *call, struct rest_scan *scan)
{
    if (call->param[0][0])
        rest_scan_narrow(scan, "parent_id", slice_str(call->param[0]));
    else if (!call->admin)
        rest_scan_narrow(scan, "project_id", slice_str(call->project));
}

static int list(struct rest_call *call)
{
    int kind = kind_of(call);
    const struct resource *resource = lb_resource(kind);

    if (is_nested(kind) && !find(call, resource->parent, call->param[0]))
        return call->status;
    const char *path = is_nested(kind) ? arena_printf(call->arena, "lbaas/%s/%s/%s",
                                                      lb_resource(resource->parent)->collection,
                                                      call->param[0], resource->collection)
                                       : call->route->path + 1;
    const struct rest_list all = {.kind = kind,
                                  .collection = resource->collection,
                                  .path = rest_str(call, path),
                                  .fields = resource->fields,
                                  .field_count = resource->field_count,
                                  .listed = in_parent,
                                  .show = show_listed,
                                  .ignored = "sort",
                                  .order = "created_at",
                                  .fits = fits,
                                  .narrow = narrow};
    return rest_select(call, &all);
}

static int get(struct rest_call *call)
{
    int kind = kind_of(call);
    const Rs__LbNode *node = find_by_path(call, kind);

    return node ? rest_answer_one(call, lb_resource(kind)->member, show_listed(call, &node->base))
                : call->status;
}

static int stats(struct rest_call *call)
{
    int kind = kind_of(call);
    const Rs__LbNode *node = find_by_path(call, kind);
    const struct lb_tree *tree = node ? tree_of(call, node) : NULL;

    return tree ? rest_answer_one(call, "stats", lb_show_stats(tree, kind == BALANCER ? NULL : node->id))
                : call->status;
}

static int statuses(struct rest_call *call)
{
    const Rs__LbNode *node = find_by_path(call, BALANCER);
    const struct lb_tree *tree = node ? tree_of(call, node) : NULL;

    return tree ? rest_answer_one(call, "statuses", lb_status_tree(call, tree)) : call->status;
}

/* --- Changing. --- */

/* The answer to a creation has what was created with it in full, not only by ID. */
static json_t *show_new(const struct lb_draft *draft, int kind, const Rs__LbNode *node)
{
    json_t *object = lb_show(draft->call, draft->tree, kind, node);

    for (int child = kind + 1; child <= LB_RULE; child++) {
        const struct resource *resource = lb_resource(child);
        if (resource->parent != kind)
            continue;
        json_t *array = json_array();
        LB_EACH(Rs__LbNode, part, draft->tree, child, node->id)
            json_array_append_new(array, show_new(draft, child, part));
        if (child != LB_MONITOR)
            json_object_set(object, resource->collection, array);
        else if (json_array_size(array))
            json_object_set(object, resource->member, json_array_get(array, 0));
        json_decref(array);
    }
    return object;
}

WAITS static int create_balancer(struct rest_call *call)
{
    const char *project = rest_text(call, rest_has(call, "project_id") ? "project_id" : "tenant_id");

    if (!project[0])
        project = call->project;
    if (!call->admin && !lb_is(project, call->project))
        return rest_fail(call, 403, "Only an admin creates a load balancer for another project.");
    if (!lb_made_of(project, "-_"))
        return lb_invalid(call, "Missing project ID in request where one is required.");
    struct lb_draft *draft = lb_fetch_certificates(call) ? NULL : lb_draft_new(call, project);
    if (!draft || lb_draft_fill(draft, BALANCER, draft->lb, NULL, call->body) || lb_draft_commit(draft))
        return call->status;
    return rest_answer_one(call, "loadbalancer", show_new(draft, BALANCER, LB_NODE(draft->lb)));
}

static const Rs__LbNode *find_parent(struct rest_call *call, int kind)
{
    int parent = lb_resource(kind)->parent;

    if (is_nested(kind))
        return find(call, parent, call->param[0]);
    const char *member = parent == BALANCER  ? "loadbalancer_id"
                         : parent == LB_POOL ? "pool_id"
                                             : "listener_id";
    if (rest_has(call, member))
        return find(call, parent, rest_text(call, member));
    if (kind != LB_POOL || !rest_has(call, "listener_id")) {
        lb_invalid(call, "%s is required.", kind == LB_POOL ? "loadbalancer_id or listener_id" : member);
        return NULL;
    }
    const Rs__LbNode *listener = find(call, LB_LISTENER, rest_text(call, "listener_id"));
    return listener ? find(call, BALANCER, listener->loadbalancer_id) : NULL;
}

WAITS static int create(struct rest_call *call)
{
    int kind = kind_of(call);
    const Rs__LbNode *parent = lb_fetch_certificates(call) ? NULL : find_parent(call, kind);
    struct lb_draft *draft = parent ? lb_draft_open(call, parent->loadbalancer_id) : NULL;
    const Rs__LbNode *node = draft ? lb_draft_add(draft, kind, parent->id, call->body) : NULL;

    if (!node || lb_draft_commit(draft))
        return call->status;
    return rest_answer_one(call, lb_resource(kind)->member, show_new(draft, kind, node));
}

/* Opens a draft, and finds in it what the path names. */
static const Rs__LbNode *open_path(struct rest_call *call, int kind, struct lb_draft **ret_draft)
{
    const Rs__LbNode *node = find_by_path(call, kind);

    *ret_draft = node ? lb_draft_open(call, node->loadbalancer_id) : NULL;
    return *ret_draft ? lb_draft_find(*ret_draft, kind, node->id) : NULL;
}

WAITS static int update(struct rest_call *call)
{
    int kind = kind_of(call);
    struct lb_draft *draft = NULL;
    const Rs__LbNode *node = lb_fetch_certificates(call) ? NULL : open_path(call, kind, &draft);

    if (!node || !(node = lb_draft_update(draft, kind, node, call->body)) || lb_draft_commit(draft))
        return call->status;
    return rest_answer_one(call, lb_resource(kind)->member, lb_show(call, draft->tree, kind, node));
}

static bool flag(const struct rest_call *call, const char *name)
{
    bool set = false;

    return rest_bool_parse(http_query(call->rq, name), &set) && set;
}

static int delete (struct rest_call *call)
{
    int kind = kind_of(call);
    struct lb_draft *draft;
    const Rs__LbNode *node = open_path(call, kind, &draft);

    if (!node)
        return call->status;
    if (kind != BALANCER)
        return lb_draft_remove(draft, kind, node) ? call->status : lb_draft_commit(draft);
    if (!flag(call, "cascade") &&
        lb_count(draft->tree, LB_LISTENER, NULL) + lb_count(draft->tree, LB_POOL, NULL))
        return lb_invalid(call,
                          "Cannot delete Load Balancer %s with children; delete them first, or use cascade.",
                          node->id);
    return lb_draft_remove(draft, kind, node);
}

static int replace_members(struct rest_call *call)
{
    struct lb_draft *draft;
    const Rs__LbNode *pool = open_path(call, LB_POOL, &draft);

    if (!pool || lb_replace_members(draft, pool->id, flag(call, "additive_only")))
        return call->status;
    return lb_draft_commit(draft);
}

/* Moves it to another host, if there is one. */
static int failover(struct rest_call *call)
{
    struct lb_draft *draft = lb_draft_open(call, call->param[0]);

    if (!draft)
        return call->status;
    const char *host = lb_choose_host(neutron_of(call), draft->lb, draft->lb->host);
    if (host[0])
        draft->lb->host = rest_str(call, handover_hold(call->txn, host));
    return lb_draft_commit(draft);
}

static const struct rest_field batch_fields[] = {{.name = "members", REST_ANY, REST_REQUIRED}};
static const struct rest_object batch = {REST_TABLE(batch_fields)};

#define RESOURCE(action, path, member, resource, creator)                                                    \
    {LB_ACTION(action ":get_all"), "GET", path, POLICY_READER, list, .status = 200},                         \
        {LB_ACTION(action ":post"), "POST", path, POLICY_MEMBER, creator, 201, member,                       \
         &(resource).create,        0,      0},                                                              \
        {LB_ACTION(action ":get_one"), "GET", path "/{id}", POLICY_READER, get, .status = 200},              \
        {LB_ACTION(action ":put"),                                                                           \
         "PUT",                                                                                              \
         path "/{id}",                                                                                       \
         POLICY_MEMBER,                                                                                      \
         update,                                                                                             \
         200,                                                                                                \
         member,                                                                                             \
         &(resource).update,                                                                                 \
         0,                                                                                                  \
         0},                                                                                                 \
    {                                                                                                        \
        LB_ACTION(action ":delete"), "DELETE", path "/{id}", POLICY_MEMBER, delete, .status = 204            \
    }

static const struct rest_route routes[] = {
    RESOURCE("loadbalancer", "/lbaas/loadbalancers", "loadbalancer", lb_balancers, create_balancer),
    RESOURCE("listener", "/lbaas/listeners", "listener", lb_listeners, create),
    RESOURCE("pool", "/lbaas/pools", "pool", lb_pools, create),
    RESOURCE("member", "/lbaas/pools/{pool}/members", "member", lb_members, create),
    RESOURCE("healthmonitor", "/lbaas/healthmonitors", "healthmonitor", lb_monitors, create),
    RESOURCE("l7policy", "/lbaas/l7policies", "l7policy", lb_policies, create),
    RESOURCE("l7rule", "/lbaas/l7policies/{policy}/rules", "rule", lb_rules, create),
    {LB_ACTION("member:put"), "PUT", "/lbaas/pools/{pool}/members", POLICY_MEMBER, replace_members, 202,
     .body = &batch},
    {LB_ACTION("loadbalancer:get_stats"), "GET", "/lbaas/loadbalancers/{id}/stats", POLICY_READER, stats,
     .status = 200},
    {LB_ACTION("listener:get_stats"), "GET", "/lbaas/listeners/{id}/stats", POLICY_READER, stats,
     .status = 200},
    {LB_ACTION("loadbalancer:get_status"), "GET", "/lbaas/loadbalancers/{id}/status", POLICY_READER, statuses,
     .status = 200},
    {LB_ACTION("loadbalancer:get_status"), "GET", "/lbaas/loadbalancers/{id}/statuses", POLICY_READER,
     statuses, .status = 200},
    {LB_ACTION("loadbalancer:put_failover"), "PUT", "/lbaas/loadbalancers/{id}/failover", POLICY_ADMIN,
     failover, .status = 202},
};
const struct rest_routes lb_routes = {routes, REST_COUNT(routes)};
