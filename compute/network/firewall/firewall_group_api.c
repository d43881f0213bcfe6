/* /fwaas/firewall_groups. A group's status is not stored: it follows from what the hosts of its routers report. */
#include "base/record.h"
#include "base/text.h"
#include "compute/network/crud.h"
#include "compute/network/firewall/firewall.h"
#include "compute/network/host.h"
#include "compute/network/router.h"

#define DEFAULT_NAME "default"

/* --- Status. --- */

/* From good to bad; the worst port decides. */
enum state { STATE_ACTIVE, STATE_PENDING_CREATE, STATE_PENDING_UPDATE, STATE_DOWN, STATE_ERROR };

struct status {
    enum state state;
    const char *reason;
};

static const Rs__FirewallPortReport *report_of(const struct mirror *mirror, const char *host,
                                               const char *port_id)
{
    const struct mirror_record *report = mirror_get(mirror, FIREWALL_REPORT, host);

    for (size_t i = 0; report && i < FIREWALL_REPORT_OF(report)->n_ports; i++)
        if (strcmp(FIREWALL_REPORT_OF(report)->ports[i]->port_id, port_id) == 0)
            return FIREWALL_REPORT_OF(report)->ports[i];
    return NULL;
}

static struct status port_status(struct rest_call *call, const Rs__FirewallGroup *group, uint64_t digest,
                                 const Rs__NeutronPort *port)
{
    const struct mirror_record *router = mirror_get(call->mirror, ROUTER, port->device_id);

    if (!router || !ROUTER_OF(router)->admin_state_up)
        return (struct status){STATE_DOWN, "A router is administratively down."};
    const struct mirror_record *record = mirror_get(call->mirror, NETWORK_HOST, ROUTER_OF(router)->host);
    const Rs__NeutronHost *host = record ? NETWORK_HOST_OF(record) : NULL;
    if (!host || !host_alive(host, rest_now_us(call)) || host_unreachable(call->mirror, host))
        return (struct status){STATE_DOWN, "A router has no live host."};

    const Rs__FirewallPortReport *report = report_of(call->mirror, host->name, port->id);
    if (!report || report->digest != digest)
        return (struct status){!report && group->revision == 1 ? STATE_PENDING_CREATE : STATE_PENDING_UPDATE,
                               NULL};
    if (report->error[0])
        return (struct status){STATE_ERROR, report->error};
    return (struct status){STATE_ACTIVE, NULL};
}

static void group_decorate(struct rest_call *call, const void *record, json_t *object)
{
    static const char *const names[] = {"ACTIVE", "PENDING_CREATE", "PENDING_UPDATE", "DOWN", "ERROR"};
    const Rs__FirewallGroup *group = record;
    uint64_t digest = group->n_ports ? firewall_digest(call->mirror, group) : 0;
    struct status worst = {STATE_ACTIVE, NULL};
    json_t *ports = json_array();

    for (size_t i = 0; i < group->n_ports; i++) {
        const struct mirror_record *port = mirror_get(call->mirror, PORT, group->ports[i]);
        if (!port)
            continue;
        json_array_append_new(ports, json_string(group->ports[i]));
        struct status status = port_status(call, group, digest, PORT_OF(port));
        if (status.state > worst.state)
            worst = status;
    }
    if (worst.state == STATE_ACTIVE && !group->admin_state_up)
        worst = (struct status){STATE_DOWN, "The group is administratively down and drops all traffic."};
    bool inactive = json_array_size(ports) == 0 || !firewall_filters(group);
    json_object_set_new(object, "ports", ports);
    json_object_set_new(object, "status", json_string(inactive ? "INACTIVE" : names[worst.state]));
    json_object_set_new(object, "status_reason",
                        !inactive && worst.reason ? json_string(worst.reason) : json_null());
}

/* --- Every project's default group. --- */

/* A record whose ID follows from its project and name, so that two requests make the same one. */
static void *new_default(struct rest_call *call, int kind, const char *name)
{
    ProtobufCMessage *record = record_new(call->arena, neutron_kinds[kind].type);
    char id[UUID_TEXT_MAX];

    if (!record)
        return NULL;
    neutron_id_from(rest_str(call, arena_printf(call->arena, "firewall/%s/%s", call->project, name)), id);
    *(char **)record_field(record, "id", NULL) = rest_str(call, id);
    *(char **)record_field(record, "project_id", NULL) = rest_str(call, call->project);
    *(char **)record_field(record, "name", NULL) = rest_str(call, name);
    *(int64_t *)record_field(record, "created_at", NULL) = rest_now_us(call);
    *(int64_t *)record_field(record, "updated_at", NULL) = rest_now_us(call);
    *(int64_t *)record_field(record, "revision", NULL) = 1;
    return record;
}

/* Returns its ID; NULL without memory. */
static char *put_default_policy(struct rest_call *call, const char *name, char *action)
{
    Rs__FirewallPolicy *policy = new_default(call, FIREWALL_POLICY, name);
    char **ids = arena_array(call->arena, char *, 2);

    if (!policy || !ids)
        return NULL;
    if (mirror_get(call->mirror, FIREWALL_POLICY, policy->id))
        return policy->id;
    for (int version = 4; version <= 6; version += 2) {
        Rs__FirewallRule *rule = new_default(
            call, FIREWALL_RULE, rest_str(call, arena_printf(call->arena, "%s ipv%d", name, version)));
        if (!rule)
            return NULL;
        rule->enabled = true;
        rule->action = action;
        rule->ip_version = version;
        if (!mirror_get(call->mirror, FIREWALL_RULE, rule->id))
            txn_set(call->txn, FIREWALL_RULE, rule->id, &rule->base);
        ids[policy->n_firewall_rules++] = rule->id;
    }
    policy->firewall_rules = ids;
    txn_set(call->txn, FIREWALL_POLICY, policy->id, &policy->base);
    return policy->id;
}

WAITS static int ensure_default(struct rest_call *call)
{
    Rs__FirewallGroup *group = new_default(call, FIREWALL_GROUP, DEFAULT_NAME);

    if (!group)
        return -ENOMEM;
    if (!call->project[0] || mirror_get(call->mirror, FIREWALL_GROUP, group->id))
        return 0;
    rest_gate(call, FIREWALL_GATE);
    group->description = "Default firewall group";
    group->admin_state_up = true;
    group->ingress_firewall_policy_id = put_default_policy(call, "default ingress", "deny");
    group->egress_firewall_policy_id = put_default_policy(call, "default egress", "allow");
    if (!group->ingress_firewall_policy_id || !group->egress_firewall_policy_id)
        return -ENOMEM;
    txn_set(call->txn, FIREWALL_GROUP, group->id, &group->base);
    int rc = txn_commit(call->txn);
    txn_begin(call->txn, call->mirror, call->arena);
    return rc;
}

/* --- Changes. --- */

static int check_name(struct rest_call *call, const Rs__FirewallGroup *group, const Rs__FirewallGroup *old)
{
    bool is_default = strcmp(group->name, DEFAULT_NAME) == 0;

    if (is_default == (old && strcmp(old->name, DEFAULT_NAME) == 0))
        return 0;
    if (is_default)
        return rest_fail_as(call, 409, "FirewallDefaultParameterExists",
                            "The name 'default' is reserved for the project's default firewall group.");
    return rest_fail_as(call, 409, "FirewallDefaultObjectUpdateRestricted",
                        "The default firewall group cannot be renamed.");
}

static int check_policy(struct rest_call *call, const Rs__FirewallGroup *group, const char *id)
{
    const struct mirror_record *policy =
        id[0] ? rest_find(call, FIREWALL_POLICY, id, "Firewall policy") : NULL;

    if (policy && !FIREWALL_POLICY_OF(policy)->shared &&
        strcmp(FIREWALL_POLICY_OF(policy)->project_id, group->project_id) != 0)
        return rest_fail_as(call, 409, "FirewallPolicyConflict",
                            "Firewall policy %s is not shared and belongs to another project.", id);
    return call->status;
}

static bool is_taken(struct rest_call *call, const char *port_id)
{
    const Rs__FirewallGroup *pending;

    for (uint32_t at = 0; call->items && (pending = rest_pending(call, FIREWALL_GROUP, &at)) != NULL;)
        if (texts_find(pending->ports, pending->n_ports, port_id) < pending->n_ports)
            return true;
    return mirror_count_by(call->mirror, FIREWALL_GROUP, "ports", port_id) > 0;
}

static int check_new_port(struct rest_call *call, const Rs__FirewallGroup *group, const char *id)
{
    const struct mirror_record *record = rest_find(call, PORT, id, "Port");

    if (!record)
        return call->status;
    /* The router's project counts: a network's owner also sees the ports that others' routers have on it. */
    const struct mirror_record *router = mirror_get(call->mirror, ROUTER, PORT_OF(record)->device_id);
    if (!router || strcmp(PORT_OF(record)->device_owner, ROUTER_INTERFACE) != 0)
        return rest_fail_as(
            call, 409, "FirewallGroupPortInvalid",
            "Port %s is not a router interface. Use security groups for the ports of servers.", id);
    if (!call->admin && strcmp(ROUTER_OF(router)->project_id, group->project_id) != 0)
        return rest_fail_as(call, 409, "FirewallGroupPortInvalidProject",
                            "Port %s belongs to another project's router.", id);
    if (is_taken(call, id))
        return rest_fail_as(call, 409, "FirewallGroupPortInUse",
                            "Port %s is already associated with a firewall group.", id);
    return 0;
}

static int check_ports(struct rest_call *call, Rs__FirewallGroup *group, const Rs__FirewallGroup *old)
{
    size_t kept = 0;

    crud_unique(group->ports, &group->n_ports);
    for (size_t i = 0; i < group->n_ports; i++) {
        bool had = old && texts_find(old->ports, old->n_ports, group->ports[i]) < old->n_ports;
        if (!had && check_new_port(call, group, group->ports[i]))
            return call->status;
        if (mirror_get(call->mirror, PORT, group->ports[i]))
            group->ports[kept++] = group->ports[i];
    }
    group->n_ports = kept;
    return 0;
}

static int group_check(struct rest_call *call, void *record, const void *old)
{
    Rs__FirewallGroup *group = record;

    if (check_name(call, group, old) || check_policy(call, group, group->ingress_firewall_policy_id) ||
        check_policy(call, group, group->egress_firewall_policy_id))
        return call->status;
    return check_ports(call, group, old);
}

static int group_remove(struct rest_call *call, const void *record)
{
    const Rs__FirewallGroup *group = record;

    if (!call->admin && strcmp(group->name, DEFAULT_NAME) == 0)
        return rest_fail_as(call, 409, "FirewallGroupCannotRemoveDefault",
                            "Deleting default firewall group not allowed.");
    if (crud_cascades(call, "update_firewall_group") || call->status)
        return call->status;
    for (size_t i = 0; i < group->n_ports; i++)
        if (mirror_get(call->mirror, PORT, group->ports[i]))
            return rest_fail_as(call, 409, "FirewallGroupInUse", "Firewall group %s still has ports.",
                                group->id);
    return 0;
}

static void group_defaults(void *record)
{
    ((Rs__FirewallGroup *)record)->admin_state_up = true;
}

static const struct rest_field group_fields[] = {
    CRUD_FIELDS,
    {.name = "shared", REST_BOOL, REST_FILTER},
    {.name = "admin_state_up", REST_BOOL, REST_FILTER},
    {.name = "ingress_firewall_policy_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "egress_firewall_policy_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "ports", REST_TEXTS, REST_FILTER},
};
static const struct crud groups = {.kind = FIREWALL_GROUP,
                                   .path = "fwaas/firewall_groups",
                                   .collection = "firewall_groups",
                                   .member = "firewall_group",
                                   .noun = "Firewall group",
                                   .gate = FIREWALL_GATE,
                                   REST_TABLE(group_fields),
                                   .defaults = group_defaults,
                                   .check = group_check,
                                   .remove = group_remove,
                                   .decorate = group_decorate};
CRUD_BODIES(groups, 0, {.name = "shared", REST_BOOL, REST_ADMIN}, {.name = "admin_state_up", REST_BOOL, 0},
            {.name = "ingress_firewall_policy_id", REST_TEXT, REST_NULL},
            {.name = "egress_firewall_policy_id", REST_TEXT, REST_NULL},
            {.name = "ports", REST_TEXTS, REST_NULL | REST_LONG});
CRUD_HANDLER(groups, get)
CRUD_HANDLER(groups, create)
CRUD_HANDLER(groups, update)
CRUD_HANDLER(groups, delete)

WAITS static int groups_list(struct rest_call *call)
{
    int rc = ensure_default(call);

    return rc ? rc : crud_list(call, &groups);
}

static const struct rest_route routes[] = {CRUD_ROUTES(groups, "/fwaas/firewall_groups", "firewall_group")};
const struct rest_routes firewall_group_routes = {routes, REST_COUNT(routes)};
