/* compute/network/rbac_api.c - /rbac-policies: owners let other projects use their things. Asked by grant.c. */
#include "base/text.h"
#include "compute/network/private.h"

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "tenant_id", REST_TEXT, REST_FILTER | REST_SORT, .at = "project_id" },
    { .name = "project_id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "object_type", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "object_id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "action", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "target_tenant", REST_TEXT, REST_FILTER | REST_SORT, .at = "target_project" },
};

static const struct type {
    const char *name;
    int         kind;
    const char *noun;
} types[] = {
    { "network", NETWORK, "Network" }, { "security_group", SECURITY_GROUP, "Security group" }, { "address_group", ADDRESS_GROUP, "Address group" },
    { "address_scope", ADDRESS_SCOPE, "Address scope" }, { "subnetpool", SUBNET_POOL, "Subnet pool" }, { "qos_policy", QOS_POLICY, "Qos policy" },
};

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    return rest_show(call, fields, REST_COUNT(fields), record, false);
}

/* Keys begin with the thing's id, so that its policies go with it. */
static int each(struct rest_call *call, int (*take)(void *arg, const ProtobufCMessage *message), void *arg)
{
    for (const struct mirror_record *r = call->mirror->first[RBAC]; r; r = r->after)
        if (rest_sees(call, r) && take(arg, r->message))
            return call->status;
    return 0;
}

static int list(struct rest_call *call)
{
    static const struct rest_list policies = { .each = each, .type = &rs__neutron_rbac__descriptor, .collection = "rbac_policies", .path = "rbac-policies", .fields = fields,
                                               .field_count = REST_COUNT(fields), .show = show };
    return rest_select(call, &policies);
}

static const struct mirror_record *find(struct rest_call *call, const char *id)
{
    MIRROR_EACH_BY(r, call->mirror, RBAC, "id", id)
        if (rest_sees(call, r))
            return r;
    rest_fail_as(call, 404, "RbacPolicyNotFound", "RBAC policy with id %.100s not found", id);
    return NULL;
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = find(call, call->param[0]);
    return record ? rest_answer_one(call, "rbac_policy", show(call, record->message)) : call->status;
}

/* --- What projects have by a policy. --- */

/* Were the policy not there, or for 'target' only: would this project lose what it has? */
struct loss {
    struct rest_call      *call;
    const Rs__NeutronRbac *policy;
    const char            *owner;            /* Of the thing: needs none. */
    const char            *target;           /* NULL: the policy goes. */
};

static bool loses(const struct loss *loss, const char *project)
{
    const struct mirror_record *r = NULL;
    const Rs__NeutronRbac      *p = loss->policy;

    if (project[0] == '\0' || strcmp(project, loss->owner) == 0 || (strcmp(p->target_project, "*") != 0 && strcmp(p->target_project, project) != 0))
        return false;
    if (loss->target && (strcmp(loss->target, "*") == 0 || strcmp(loss->target, project) == 0))
        return false;
    while ((r = mirror_owned(loss->call->mirror, RBAC, p->object_id, r)) != NULL)
        if (RBAC_OF(r) != p && strcmp(RBAC_OF(r)->action, p->action) == 0 &&
            (strcmp(RBAC_OF(r)->target_project, "*") == 0 || strcmp(RBAC_OF(r)->target_project, project) == 0))
            return false;
    return true;
}

static bool group_uses(const Rs__NeutronSecurityGroup *group, const char *id)
{
    for (size_t i = 0; i < group->n_rules; i++)
        if (strcmp(group->rules[i]->remote_group_id, id) == 0 || strcmp(group->rules[i]->remote_address_group_id, id) == 0)
            return true;
    return false;
}

/* Does this record use the thing, in the way that the policy allows? */
static bool uses(const Rs__NeutronRbac *policy, const struct mirror_record *r)
{
    const char *id = policy->object_id;
    bool        external = strcmp(policy->action, ACCESS_EXTERNAL) == 0;

    if (strcmp(record_text(r->message, "qos_policy_id"), id) == 0)
        return true;
    switch (r->kind) {
    case PORT: return (!external && strcmp(PORT_OF(r)->network_id, id) == 0) || texts_have(PORT_OF(r)->security_groups, PORT_OF(r)->n_security_groups, id);
    case SUBNET: return !external && (strcmp(SUBNET_OF(r)->network_id, id) == 0 || strcmp(SUBNET_OF(r)->subnetpool_id, id) == 0);
    case ROUTER: return external && strcmp(ROUTER_OF(r)->gateway_network_id, id) == 0;
    case FLOATING_IP: return external && strcmp(FLOATING_IP_OF(r)->network_id, id) == 0;
    case SECURITY_GROUP: return group_uses(SECURITY_GROUP_OF(r), id);
    case SUBNET_POOL: return strcmp(SUBNET_POOL_OF(r)->address_scope_id, id) == 0;
    default: return false;
    }
}

static int check_loss(struct rest_call *call, const Rs__NeutronRbac *policy, const struct mirror_record *object, const char *target)
{
    static const int  kinds[] = { PORT, SUBNET, ROUTER, FLOATING_IP, SECURITY_GROUP, SUBNET_POOL, NETWORK };
    const struct loss loss = { call, policy, object ? record_text(object->message, "project_id") : "", target };

    rest_gate(call, policy->object_id);   /* Who begins to use it passes, too. */
    for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++)
        for (const struct mirror_record *r = call->mirror->first[kinds[k]]; r; r = r->after)
            if (uses(policy, r) && loses(&loss, record_text(r->message, "project_id")))
                return rest_fail_as(call, 409, "RbacPolicyInUse", "RBAC policy on object %s cannot be removed because other objects depend on it.",
                                    policy->object_id);
    return 0;
}

/* --- Networks say themselves whether they are shared and external. --- */

static bool any_external(struct rest_call *call, const char *network, const Rs__NeutronRbac *without)
{
    const struct mirror_record *r = NULL;

    while ((r = mirror_owned(call->mirror, RBAC, network, r)) != NULL)
        if (RBAC_OF(r) != without && strcmp(RBAC_OF(r)->action, ACCESS_EXTERNAL) == 0)
            return true;
    return false;
}

/* 'old' goes (or NULL), 'fresh' comes (or NULL). */
static void tell_network(struct rest_call *call, const struct mirror_record *record, const Rs__NeutronRbac *old, const Rs__NeutronRbac *fresh)
{
    Rs__NeutronNetwork *network = record && record->kind == NETWORK ? rest_copy(call, record) : NULL;
    const char         *action = old ? old->action : fresh->action;

    if (network == NULL)
        return;
    if (strcmp(action, ACCESS_EXTERNAL) == 0)
        network->external = fresh || any_external(call, network->id, old);
    else if (fresh && strcmp(fresh->target_project, "*") == 0)
        network->shared = true;
    else if (old && strcmp(old->target_project, "*") == 0)
        network->shared = false;
    neutron_save(call, record, &network->base);
}

/* --- Changes. --- */

static int check_target(struct rest_call *call, const Rs__NeutronRbac *policy, const Rs__NeutronRbac *without)
{
    const struct mirror_record *r = NULL;

    if (strcmp(policy->target_project, "*") == 0 && !rest_may(call, "create_rbac_policy:target_tenant", POLICY_ADMIN))
        return rest_fail_as(call, 403, "PolicyNotAuthorized", "Only an admin may let everybody use something.");
    while ((r = mirror_owned(call->mirror, RBAC, policy->object_id, r)) != NULL)
        if (RBAC_OF(r) != without && strcmp(RBAC_OF(r)->action, policy->action) == 0 && strcmp(RBAC_OF(r)->target_project, policy->target_project) == 0)
            return rest_fail_as(call, 409, "DuplicatePolicyError", "An RBAC policy already exists with those values.");
    return 0;
}

/* Who gets a subnet pool must have its address scope, too. */
static int check_scope(struct rest_call *call, const ProtobufCMessage *object, const char *target)
{
    const char                 *id = record_text(object, "address_scope_id");
    const struct mirror_record *scope = id[0] ? mirror_get(call->mirror, ADDRESS_SCOPE, id) : NULL;

    if (scope == NULL || strcmp(ADDRESS_SCOPE_OF(scope)->project_id, target) == 0 || neutron_granted(call->mirror, id, ACCESS_SHARED, target))
        return 0;
    return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: the address scope of the subnet pool is not shared with project %s.", target);
}

static int create(struct rest_call *call)
{
    Rs__NeutronRbac             policy = RS__NEUTRON_RBAC__INIT;
    const struct mirror_record *object = NULL;
    const struct type          *type = types;

    if (neutron_new(call, &policy.base, "rbac_policy"))
        return call->status;
    while (strcmp(type->name, policy.object_type) != 0)
        type++;   /* It is one of them, says the body's table. */
    if (strcmp(policy.action, ACCESS_EXTERNAL) == 0 && type->kind != NETWORK)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: Invalid action '%s' for object type '%s'.", policy.action, type->name);
    object = rest_find(call, type->kind, policy.object_id, type->noun);
    if (object == NULL)
        return call->status;
    if (!neutron_owns(call, object))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: Only admins can manipulate policies on objects they do not own.");
    if (check_target(call, &policy, NULL) || (type->kind == SUBNET_POOL && check_scope(call, object->message, policy.target_project)))
        return call->status;
    rest_gate(call, policy.object_id);   /* Two of the same do not come at once, and the thing stays. */
    tell_network(call, object, NULL, &policy);
    txn_put(call->txn, &policy.base, "rbac/%s/%s", policy.object_id, policy.id);
    return rest_answer_one(call, "rbac_policy", show(call, &policy.base));
}

static const struct mirror_record *object_of(struct rest_call *call, const Rs__NeutronRbac *policy)
{
    const struct type *type = types;

    while (strcmp(type->name, policy->object_type) != 0)
        if (++type == types + REST_COUNT(types))
            return NULL;
    return mirror_get(call->mirror, type->kind, policy->object_id);
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record = find(call, call->param[0]);
    Rs__NeutronRbac            *policy = record ? rest_copy(call, record) : NULL;

    if (policy == NULL)
        return call->status;
    rest_fill(call, call->route->body, &policy->base);
    const struct mirror_record *object = object_of(call, policy);
    if (check_target(call, policy, RBAC_OF(record)) || check_loss(call, RBAC_OF(record), object, policy->target_project))
        return call->status;
    if (object && object->kind == SUBNET_POOL && check_scope(call, object->message, policy->target_project))
        return call->status;
    tell_network(call, object, RBAC_OF(record), policy);
    neutron_save(call, record, &policy->base);
    return rest_answer_one(call, "rbac_policy", show(call, &policy->base));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record = find(call, call->param[0]);

    if (record == NULL)
        return call->status;
    const Rs__NeutronRbac      *policy = RBAC_OF(record);
    const struct mirror_record *object = object_of(call, policy);
    if (object && object->kind == NETWORK && NETWORK_OF(object)->is_default && strcmp(policy->action, ACCESS_EXTERNAL) == 0 &&
        strcmp(policy->target_project, "*") == 0)
        return rest_fail_as(call, 409, "RbacPolicyInUse", "RBAC policy on object %s cannot be removed: it is the default external network.", policy->object_id);
    if (check_loss(call, policy, object, NULL))
        return call->status;
    tell_network(call, object, policy, NULL);
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Routes. --- */

static const struct rest_field create_fields[] = {
    NEUTRON_NEW, { .name = "object_type", REST_TEXT, REST_REQUIRED, .words = "network security_group address_group address_scope subnetpool qos_policy" },
    { .name = "object_id", REST_TEXT, REST_REQUIRED, 1, 36 }, { .name = "action", REST_TEXT, REST_REQUIRED, .words = ACCESS_SHARED " " ACCESS_EXTERNAL },
    { .name = "target_tenant", REST_TEXT, REST_REQUIRED, 1, 255, .at = "target_project" },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { { .name = "target_tenant", REST_TEXT, REST_REQUIRED, 1, 255, .at = "target_project" } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static const struct rest_route routes[] = {
    { "get_rbac_policy", "GET", "/rbac-policies", POLICY_READER, list, .status = 200 },
    { "create_rbac_policy", "POST", "/rbac-policies", POLICY_MEMBER, create, 201, "rbac_policy", &create_body, 0, 0 },
    { "get_rbac_policy", "GET", "/rbac-policies/{id}", POLICY_READER, get, .status = 200 },
    { "update_rbac_policy", "PUT", "/rbac-policies/{id}", POLICY_MEMBER, update, 200, "rbac_policy", &update_body, 0, 0 },
    { "delete_rbac_policy", "DELETE", "/rbac-policies/{id}", POLICY_MEMBER, delete, .status = 204 },
};
const struct rest_routes neutron_rbac_routes = { routes, REST_COUNT(routes) };
