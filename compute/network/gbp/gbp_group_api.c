/* /grouppolicy/policy_target_groups and /grouppolicy/policy_targets. */
#include "base/record.h"
#include "base/text.h"
#include "compute/network/gbp/gbp.h"
#include "compute/network/port.h"

/* --- Groups. --- */

/* Bodies have {ID: SCOPE}, where the scope means nothing; answers have [ID], which is accepted too. */
static int read_rule_sets(struct rest_call *call, const char *member, const char *project, char ***ids,
                          size_t *count)
{
    json_t *value = json_object_get(call->body, member);
    size_t size = json_object_size(value) + json_array_size(value);
    void *at = json_object_iter(value);

    if (!value)
        return 0;
    if ((!json_is_object(value) && !json_is_array(value) && !json_is_null(value)) || size > REST_TEXTS_MAX)
        return rest_fail(call, 400, "Invalid input for %s: give an object with up to %d IDs as keys.", member,
                         REST_TEXTS_MAX);
    *ids = arena_array(call->arena, char *, size + 1);
    if (!*ids)
        return rest_no_memory(call);
    for (*count = 0; *count < size; ++*count, at = json_object_iter_next(value, at)) {
        const char *id = at ? json_object_iter_key(at) : json_string_value(json_array_get(value, *count));
        if (!id || strlen(id) >= UUID_TEXT_MAX)
            return rest_fail(call, 400, "Invalid input for %s: it holds something other than IDs.", member);
        if (!gbp_find(call, GBP_RULE_SET, id, "Policy rule set", project))
            return call->status;
        (*ids)[*count] = rest_str(call, id);
    }
    crud_unique(*ids, count);
    return 0;
}

static int group_check(struct rest_call *call, void *record, const void *old)
{
    Rs__GbpGroup *group = record;

    if (gbp_check_supported(call) || gbp_check_single(call) ||
        read_rule_sets(call, GBP_PROVIDED, group->project_id, &group->provided_policy_rule_sets,
                       &group->n_provided_policy_rule_sets) ||
        read_rule_sets(call, GBP_CONSUMED, group->project_id, &group->consumed_policy_rule_sets,
                       &group->n_consumed_policy_rule_sets))
        return call->status;
    if (old && strcmp(group->l2_policy_id, record_text(old, "l2_policy_id")) != 0)
        return rest_fail_as(call, 400, "L2PolicyUpdateOfPolicyTargetGroupNotSupported",
                            "Updating L2 policy of policy target group is not supported.");
    if (!old && neutron_claim(call, group->project_id, "security_group", 1))
        return call->status;
    int rc = old ? 0 : gbp_group_connect(call, group);
    return rc ? rc : gbp_compile(call, &group->base, false);
}

static int drop_security_group(struct rest_call *call, const char *id)
{
    rest_gate(call, id);
    if (gbp_check_unused(call, PORT, "security_groups", id, "SecurityGroupInUse"))
        return call->status;
    MIRROR_EACH_BY(r, call->mirror, SECURITY_GROUP, "rules.remote_group_id", id)
        if (!gbp_get(call, GBP_GROUP, SECURITY_GROUP_OF(r)->id))
            return rest_fail_as(call, 409, "SecurityGroupInUse",
                                "A rule of security group %s refers to this group.",
                                SECURITY_GROUP_OF(r)->id);
    neutron_grants_drop(call->txn, id);
    txn_set(call->txn, SECURITY_GROUP, id, NULL);
    return 0;
}

WAITS static int group_remove(struct rest_call *call, const void *record)
{
    const Rs__GbpGroup *group = record;

    if (mirror_count_by(call->mirror, GBP_TARGET, "policy_target_group_id", group->id))
        return rest_fail_as(call, 400, "PolicyTargetGroupInUse", "Policy Target Group %s is in use.",
                            group->id);
    if (drop_security_group(call, group->id))
        return call->status;
    int rc = gbp_group_disconnect(call, group);
    if (rc == 0)
        rc = gbp_compile(call, &group->base, true);
    return rc ? rc : gbp_commit_and_sweep(call, GBP_L2, group->l2_policy_id);
}

static void group_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpGroup *group = record;

    gbp_show_status(object,
                    txn_edit(call->txn, SUBNET, group->subnets[0]) ? NULL : "Its subnet was deleted.");
    json_object_set_new(object, "service_management", json_false());
    json_object_set_new(object, "network_service_policy_id", json_null());
    json_object_set_new(object, "application_policy_group_id", json_null());
    json_object_set_new(object, "policy_targets",
                        crud_referrers(call, GBP_TARGET, "policy_target_group_id", group->id));
}

static const struct rest_field group_fields[] = {
    CRUD_FIELDS,
    {.name = "l2_policy_id", REST_TEXT, REST_FILTER},
    {.name = "subnets", REST_TEXTS, REST_FILTER},
    {.name = GBP_PROVIDED, REST_TEXTS, REST_FILTER},
    {.name = GBP_CONSUMED, REST_TEXTS, REST_FILTER},
};
static const struct crud groups = {.kind = GBP_GROUP,
                                   .path = "grouppolicy/policy_target_groups",
                                   .collection = "policy_target_groups",
                                   .member = "policy_target_group",
                                   .noun = "Policy target group",
                                   REST_TABLE(group_fields),
                                   .check = group_check,
                                   .remove = group_remove,
                                   .decorate = group_decorate};
CRUD_BODIES(groups, 0, {.name = "l2_policy_id", REST_TEXT, REST_NULL},
            {.name = GBP_PROVIDED, REST_ANY, REST_NULL}, {.name = GBP_CONSUMED, REST_ANY, REST_NULL},
            GBP_UNSUPPORTED("shared"), GBP_UNSUPPORTED("subnets"), GBP_UNSUPPORTED("service_management"),
            GBP_UNSUPPORTED("network_service_policy_id"), GBP_UNSUPPORTED("application_policy_group_id"));
CRUD_HANDLERS(groups)

/* --- Targets. --- */

static int check_in_subnet(struct rest_call *call, const Rs__NeutronPort *port, const Rs__GbpGroup *group)
{
    for (size_t i = 0; i < port->n_fixed_ips; i++)
        if (strcmp(port->fixed_ips[i]->subnet_id, group->subnets[0]) == 0)
            return 0;
    return rest_fail_as(call, 400, "InvalidPortForPTG",
                        "The port has no address in subnet %s of policy target group %s.", group->subnets[0],
                        group->id);
}

/* NULL: the call failed. */
static Rs__NeutronPort *make_port(struct rest_call *call, const Rs__GbpTarget *target,
                                  const Rs__GbpGroup *group)
{
    const Rs__NeutronSubnet *subnet = gbp_find(call, SUBNET, group->subnets[0], "Subnet", group->project_id);
    const struct ip_want any = {.subnet_id = group->subnets[0]}, *ips = NULL;
    uint32_t count = 0;

    if (!subnet || neutron_claim(call, target->project_id, "port", 1) || port_read_ips(call, &ips, &count))
        return NULL;
    const struct port_want want = {.network_id = subnet->network_id,
                                   .project = target->project_id,
                                   .name = target->name,
                                   .device_owner = "",
                                   .ips = ips ? ips : &any,
                                   .ip_count = ips ? count : 1};
    return port_make(call, &want);
}

static Rs__NeutronPort *adopt_port(struct rest_call *call, const Rs__GbpTarget *target)
{
    if (!gbp_find(call, PORT, target->port_id, "Port", target->project_id) ||
        gbp_check_unused(call, GBP_TARGET, "port_id", target->port_id, "PortInUse"))
        return NULL;
    Rs__NeutronPort *port = rest_copy(call, mirror_get(call->mirror, PORT, target->port_id));
    if (!port)
        return NULL;
    if (rest_has(call, "fixed_ips") || strncmp(port->device_owner, "network:", strlen("network:")) == 0 ||
        txn_puts(call->txn, "port/%s", port->id)) {
        rest_fail_as(call, 400, "InvalidPortForPTG",
                     "port_id must name an ordinary port, once and without fixed_ips.");
        return NULL;
    }
    port->revision++;
    port->updated_at = rest_now_us(call);
    return port;
}

static int target_check(struct rest_call *call, void *record, const void *old)
{
    Rs__GbpTarget *target = record;

    if (gbp_check_supported(call))
        return call->status;
    if (old && strcmp(target->policy_target_group_id, record_text(old, "policy_target_group_id")) != 0)
        return rest_fail_as(call, 400, "PolicyTargetGroupUpdateOfPolicyTargetNotSupported",
                            "Updating policy target group of policy target is not supported.");
    if (old)
        return 0;
    if (!target->policy_target_group_id[0])
        return rest_fail_as(call, 400, "PolicyTargetRequiresPolicyTargetGroup",
                            "A policy target needs a policy_target_group_id.");
    const Rs__GbpGroup *group =
        gbp_find(call, GBP_GROUP, target->policy_target_group_id, groups.noun, target->project_id);
    if (!group)
        return call->status;
    target->owns_port = !target->port_id[0];
    Rs__NeutronPort *port = target->owns_port ? make_port(call, target, group) : adopt_port(call, target);
    if (!port || check_in_subnet(call, port, group))
        return call->status;
    /* Its other groups go: "default" would let targets of different groups reach each other. */
    port->port_security = true;
    port->security_groups = &target->policy_target_group_id;
    port->n_security_groups = 1;
    txn_set(call->txn, PORT, port->id, &port->base);
    target->port_id = port->id;
    return 0;
}

static int target_remove(struct rest_call *call, const void *record)
{
    const Rs__GbpTarget *target = record;
    const struct mirror_record *old = mirror_get(call->mirror, PORT, target->port_id);

    if (!old)
        return 0;
    /* Even keeping the port would change who reaches the load balancer, by taking its security group. */
    if (PORT_OF(old)->balancer_id[0])
        return rest_fail_as(call, 409, "ServicePortInUse", "Load balancer %s uses the policy target's port.",
                            PORT_OF(old)->balancer_id);
    if (target->owns_port && !port_is_router(PORT_OF(old))) {
        port_drop(call, old);
        return call->status;
    }
    Rs__NeutronPort *port = rest_copy(call, old);
    if (!port)
        return call->status;
    size_t at = texts_find(port->security_groups, port->n_security_groups, target->policy_target_group_id);
    if (at < port->n_security_groups)
        port->security_groups[at] = port->security_groups[--port->n_security_groups];
    neutron_save(call, old, &port->base);
    return 0;
}

static void target_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpTarget *target = record;
    const Rs__NeutronPort *port = txn_edit(call->txn, PORT, target->port_id);
    const char *trouble = port ? NULL : "Its port was deleted.";
    json_t *ips = json_array();

    if (port && texts_find(port->security_groups, port->n_security_groups, target->policy_target_group_id) ==
                    port->n_security_groups)
        trouble = "Its port no longer has the group's security group.";
    for (size_t i = 0; port && i < port->n_fixed_ips; i++)
        json_array_append_new(ips, json_pack("{s:s, s:s}", "subnet_id", port->fixed_ips[i]->subnet_id,
                                             "ip_address", port->fixed_ips[i]->ip));
    gbp_show_status(object, trouble);
    if (!target->port_id[0])
        json_object_set_new(object, "port_id", json_null());
    json_object_set_new(object, "cluster_id", json_string(""));
    json_object_set_new(object, "fixed_ips", ips);
}

static const struct rest_field target_fields[] = {
    CRUD_FIELDS,
    {.name = "policy_target_group_id", REST_TEXT, REST_FILTER},
    {.name = "port_id", REST_TEXT, REST_FILTER},
};
static const struct crud targets = {.kind = GBP_TARGET,
                                    .path = "grouppolicy/policy_targets",
                                    .collection = "policy_targets",
                                    .member = "policy_target",
                                    .noun = "Policy target",
                                    REST_TABLE(target_fields),
                                    .check = target_check,
                                    .remove = target_remove,
                                    .decorate = target_decorate};
CRUD_BODIES(targets, 2, {.name = "port_id", REST_TEXT, REST_NULL}, {.name = "fixed_ips", REST_ANY, REST_NULL},
            {.name = "policy_target_group_id", REST_TEXT, REST_NULL}, GBP_UNSUPPORTED("cluster_id"));
CRUD_HANDLERS(targets)

static const struct rest_route routes[] = {
    CRUD_ROUTES(groups, "/grouppolicy/policy_target_groups", "policy_target_group"),
    CRUD_ROUTES(targets, "/grouppolicy/policy_targets", "policy_target"),
};
const struct rest_routes gbp_group_routes = {routes, REST_COUNT(routes)};
