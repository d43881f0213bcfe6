/* /grouppolicy/l3_policies and /grouppolicy/l2_policies, and the routers, networks and subnets behind them. */
#include "base/record.h"
#include "compute/network/gbp/gbp.h"
#include "compute/network/router.h"
#include "compute/network/subnet.h"

#define DEFAULT_NAME "default"
#define DEFAULT_POOL "10.0.0.0/8"
enum { DEFAULT_PREFIX_LENGTH = 24, PREFIX_LENGTH_MAX = 29 /* Room for a router, DHCP and a target. */ };

/* Runs another resource's handler within this call's transaction. Takes `body`. The ID of what it created goes to
 * `ret_id`, which may be NULL. */
static int run_inline(struct rest_call *call, const struct rest_routes *table, const char *action,
                      const char *id, json_t *body, char **ret_id)
{
    const struct rest_route *route = table->routes, *own_route = call->route;
    const json_t *own_body = call->body;
    const char *own_param = call->param[0];

    while (strcmp(route->name, action) != 0)
        route++;
    call->route = route;
    call->body = body;
    call->param[0] = id;
    int rc = ret_id && !body ? -ENOMEM : route->handler(call);
    if (rc == 0 && ret_id)
        *ret_id = rest_str(
            call, json_string_value(json_object_get(json_object_get(call->answer, route->member), "id")));
    json_decref(call->answer);
    json_decref(body);
    call->answer = NULL;
    call->route = own_route;
    call->body = own_body;
    call->param[0] = own_param;
    return rc;
}

/* The body for an implicit resource of `owner`. */
static json_t *implicit_body(struct rest_call *call, const char *prefix, const ProtobufCMessage *owner)
{
    const char *name = record_text(owner, "name");

    if (strlen(prefix) + strlen(name) > REST_TEXT_MAX)
        name = record_text(owner, "id");
    return json_pack("{s:s, s:s}", "name", rest_str(call, arena_printf(call->arena, "%s%s", prefix, name)),
                     "project_id", record_text(owner, "project_id"));
}

/* NULL: the call failed. */
static void *new_implicit(struct rest_call *call, int kind, const char *quota, char *project, char *name)
{
    ProtobufCMessage *record = record_new(call->arena, neutron_kinds[kind].type);

    if (!record)
        rest_no_memory(call);
    if (!record || (quota && neutron_claim(call, project, quota, 1)))
        return NULL;
    *(char **)record_field(record, "id", NULL) = rest_new_id(call);
    *(char **)record_field(record, "project_id", NULL) = project;
    *(char **)record_field(record, "name", NULL) = name;
    *(int64_t *)record_field(record, "created_at", NULL) = rest_now_us(call);
    *(int64_t *)record_field(record, "updated_at", NULL) = rest_now_us(call);
    *(int64_t *)record_field(record, "revision", NULL) = 1;
    return record;
}

/* Passes an implicit resource on to another policy that is mapped to it, so that the last one deletes it. False: there is none. */
static bool hand_over(struct rest_call *call, int kind, const char *id, int policy_kind, const char *flag)
{
    const char *heir_id = gbp_user_of(call, kind, id);
    ProtobufCMessage *heir = heir_id ? txn_edit(call->txn, policy_kind, heir_id) : NULL;

    if (!heir)
        return false;
    *(protobuf_c_boolean *)record_field(heir, flag, NULL) = true;
    txn_set(call->txn, policy_kind, heir_id, heir);
    return true;
}

/* --- L3 policies. --- */

static void l3_defaults(void *record)
{
    Rs__GbpL3Policy *l3 = record;

    l3->ip_pool = DEFAULT_POOL;
    l3->subnet_prefix_length = DEFAULT_PREFIX_LENGTH;
}

/* Contracts know their peers by address, so a project's pools must not overlap. */
static int check_pool(struct rest_call *call, Rs__GbpL3Policy *l3)
{
    struct prefix pool, other;
    char text[PREFIX_TEXT_MAX];

    if (!prefix_parse(l3->ip_pool, &pool, NULL) || pool.first.version != 4)
        return rest_fail_as(call, 400, "InvalidIpPoolVersion", "ip_pool '%.64s' is not one IPv4 CIDR.",
                            l3->ip_pool);
    if (pool.bits == 0 || pool.bits > l3->subnet_prefix_length)
        return rest_fail_as(call, 400, "SubnetPrefixLengthExceedsIpPool",
                            "IP pool %s cannot be divided into subnets of /%d.", l3->ip_pool,
                            (int)l3->subnet_prefix_length);
    l3->ip_pool = rest_str(call, prefix_text(pool, text));
    MIRROR_EACH_BY(r, call->mirror, GBP_L3, "project_id", l3->project_id) {
        const Rs__GbpL3Policy *peer = (const void *)r->message;
        if (strcmp(peer->id, l3->id) == 0)
            continue;
        if (strcmp(l3->name, DEFAULT_NAME) == 0 && strcmp(peer->name, DEFAULT_NAME) == 0)
            return rest_fail_as(call, 400, "DefaultL3PolicyAlreadyExists",
                                "The project has a default L3 policy already.");
        if (prefix_parse(peer->ip_pool, &other, NULL) && prefixes_overlap(pool, other))
            return rest_fail_as(call, 400, "OverlappingIPPoolsInSameTenantNotAllowed",
                                "IP pool %s overlaps with %s of L3 policy %s.", l3->ip_pool, peer->ip_pool,
                                peer->id);
    }
    return 0;
}

static int give_router(struct rest_call *call, Rs__GbpL3Policy *l3)
{
    if (l3->n_routers > 1)
        return rest_fail_as(call, 400, "L3PolicyMultipleRoutersNotSupported",
                            "L3 policy does not support multiple routers.");
    if (l3->n_routers == 1)
        return gbp_find(call, ROUTER, l3->routers[0], "Router", l3->project_id) ? 0 : call->status;
    l3->routers = arena_array(call->arena, char *, 1);
    if (!l3->routers)
        return -ENOMEM;
    l3->n_routers = 1;
    l3->owns_router = true;
    return run_inline(call, &neutron_router_routes, "create_router", "",
                      implicit_body(call, "l3p_", &l3->base), l3->routers);
}

static int l3_check(struct rest_call *call, void *record, const void *old)
{
    if (gbp_check_supported(call) || gbp_check_single(call))
        return call->status;
    if (rest_number(call, "ip_version", 4) != 4)
        return rest_fail(call, 501, "Group-based policy supports only ip_version 4.");
    if (check_pool(call, record))
        return call->status;
    return old ? 0 : give_router(call, record);
}

static int l3_remove(struct rest_call *call, const void *record)
{
    const Rs__GbpL3Policy *l3 = record;

    if (gbp_check_unused(call, GBP_L2, "l3_policy_id", l3->id, "L3PolicyInUse"))
        return call->status;
    if (!l3->owns_router || !gbp_get(call, ROUTER, l3->routers[0]) ||
        hand_over(call, ROUTER, l3->routers[0], GBP_L3, "owns_router"))
        return 0;
    return run_inline(call, &neutron_router_routes, "delete_router", l3->routers[0], NULL, NULL);
}

static void l3_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpL3Policy *l3 = record;
    bool routed = txn_edit(call->txn, ROUTER, l3->routers[0]) != NULL;

    gbp_show_status(object, routed ? NULL : "Its router was deleted.");
    json_object_set_new(object, "ip_version", json_integer(4));
    json_object_set_new(object, "external_segments", json_object());
    json_object_set_new(object, "l2_policies", crud_referrers(call, GBP_L2, "l3_policy_id", l3->id));
}

static const struct rest_field l3_fields[] = {
    CRUD_FIELDS,
    {.name = "ip_pool", REST_TEXT, REST_FILTER},
    {.name = "subnet_prefix_length", REST_NUMBER, REST_FILTER},
    {.name = "routers", REST_TEXTS, REST_FILTER},
};
static const struct crud l3s = {.kind = GBP_L3,
                                .path = "grouppolicy/l3_policies",
                                .collection = "l3_policies",
                                .member = "l3_policy",
                                .noun = "L3 policy",
                                REST_TABLE(l3_fields),
                                .defaults = l3_defaults,
                                .check = l3_check,
                                .remove = l3_remove,
                                .decorate = l3_decorate};
CRUD_BODIES(l3s, 3, {.name = "ip_version", REST_NUMBER, 0}, {.name = "ip_pool", REST_TEXT, 0},
            {.name = "routers", REST_TEXTS, REST_NULL},
            {.name = "subnet_prefix_length", REST_NUMBER, 0, 2, PREFIX_LENGTH_MAX}, GBP_UNSUPPORTED("shared"),
            GBP_UNSUPPORTED("external_segments"), GBP_UNSUPPORTED("address_scope_v4_id"),
            GBP_UNSUPPORTED("address_scope_v6_id"), GBP_UNSUPPORTED("subnetpools_v4"),
            GBP_UNSUPPORTED("subnetpools_v6"));
CRUD_HANDLERS(l3s)

/* --- L2 policies. --- */

static int use_default_l3(struct rest_call *call, Rs__GbpL2Policy *l2)
{
    const struct mirror_record *found =
        mirror_by_both(call->mirror, GBP_L3, "project_id", l2->project_id, "name", DEFAULT_NAME, NULL);

    if (found) {
        l2->l3_policy_id = rest_str(call, record_text(found->message, "id"));
        return 0;
    }
    Rs__GbpL3Policy *l3 = new_implicit(call, GBP_L3, l3s.member, l2->project_id, DEFAULT_NAME);
    if (!l3)
        return call->status;
    l3_defaults(l3);
    l3->implicit = true;
    if (check_pool(call, l3))
        return call->status;
    int rc = give_router(call, l3);
    if (rc)
        return rc;
    txn_set(call->txn, GBP_L3, l3->id, &l3->base);
    l2->l3_policy_id = l3->id;
    return 0;
}

static int complete_l2(struct rest_call *call, Rs__GbpL2Policy *l2)
{
    if (l2->l3_policy_id[0] && !gbp_find(call, GBP_L3, l2->l3_policy_id, l3s.noun, l2->project_id))
        return call->status;
    int rc = l2->l3_policy_id[0] ? 0 : use_default_l3(call, l2);
    if (rc)
        return rc;
    if (l2->network_id[0])
        return gbp_find(call, NETWORK, l2->network_id, "Network", l2->project_id) ? 0 : call->status;
    l2->owns_network = true;
    return run_inline(call, &neutron_network_routes, "create_network", "",
                      implicit_body(call, "l2p_", &l2->base), &l2->network_id);
}

static int l2_check(struct rest_call *call, void *record, const void *old)
{
    Rs__GbpL2Policy *l2 = record;

    if (gbp_check_supported(call) || gbp_check_single(call))
        return call->status;
    if (!rest_bool(call, "inject_default_route", true))
        return rest_fail_as(call, 400, "UnsettingInjectDefaultRouteOfL2PolicyNotSupported",
                            "Unsetting inject_default_route of an L2 policy is not supported.");
    if (old && strcmp(l2->l3_policy_id, record_text(old, "l3_policy_id")) != 0)
        return rest_fail_as(call, 400, "L3PolicyUpdateOfL2PolicyNotSupported",
                            "Updating L3 policy of L2 policy is not supported.");
    return old ? 0 : complete_l2(call, l2);
}

WAITS static int l2_remove(struct rest_call *call, const void *record)
{
    const Rs__GbpL2Policy *l2 = record;

    if (gbp_check_unused(call, GBP_GROUP, "l2_policy_id", l2->id, "L2PolicyInUse"))
        return call->status;
    if (l2->owns_network && gbp_get(call, NETWORK, l2->network_id) &&
        !hand_over(call, NETWORK, l2->network_id, GBP_L2, "owns_network")) {
        int rc = run_inline(call, &neutron_network_routes, "delete_network", l2->network_id, NULL, NULL);
        if (rc)
            return rc;
    }
    return gbp_commit_and_sweep(call, GBP_L3, l2->l3_policy_id);
}

static void l2_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpL2Policy *l2 = record;

    gbp_show_status(object, txn_edit(call->txn, NETWORK, l2->network_id) ? NULL : "Its network was deleted.");
    json_object_set_new(object, "inject_default_route", json_true());
    json_object_set_new(object, "policy_target_groups",
                        crud_referrers(call, GBP_GROUP, "l2_policy_id", l2->id));
}

static const struct rest_field l2_fields[] = {
    CRUD_FIELDS,
    {.name = "l3_policy_id", REST_TEXT, REST_FILTER},
    {.name = "network_id", REST_TEXT, REST_FILTER},
};
static const struct crud l2s = {.kind = GBP_L2,
                                .path = "grouppolicy/l2_policies",
                                .collection = "l2_policies",
                                .member = "l2_policy",
                                .noun = "L2 policy",
                                REST_TABLE(l2_fields),
                                .check = l2_check,
                                .remove = l2_remove,
                                .decorate = l2_decorate};
CRUD_BODIES(l2s, 1, {.name = "network_id", REST_TEXT, REST_NULL},
            {.name = "l3_policy_id", REST_TEXT, REST_NULL}, {.name = "inject_default_route", REST_BOOL, 0},
            GBP_UNSUPPORTED("shared"));
CRUD_HANDLERS(l2s)

int gbp_commit_and_sweep(struct rest_call *call, int kind, const char *id)
{
    int rc = txn_commit(call->txn);

    txn_begin(call->txn, call->mirror, call->arena);
    const ProtobufCMessage *parent = rc == 0 ? gbp_get(call, kind, id) : NULL;
    if (!parent || !*(const protobuf_c_boolean *)record_field(parent, "implicit", NULL))
        return rc;
    /* One that is still in use refuses, and stays as an ordinary policy. */
    const char *path = arena_printf(call->arena, "/%s/%s", kind == GBP_L2 ? l2s.path : l3s.path, id);
    rest_ask(call->rest, call, "DELETE", path, NULL, NULL);
    call->status = 0;
    return 0;
}

/* --- A group's subnet. --- */

/* Free in the pool: neither on the router nor on the network yet. */
static int choose_prefix(struct rest_call *call, const Rs__GbpL3Policy *l3, const char *network_id,
                         struct prefix *ret)
{
    const struct router_links *links = router_links(call, l3->routers[0]);
    uint32_t subnets = mirror_count_by(call->mirror, SUBNET, "network_id", network_id), count = 0;
    struct prefix pool, *used = arena_array(call->arena, struct prefix, ROUTER_LINKS_MAX + subnets);

    if (!links)
        return call->status;
    if (!used)
        return -ENOMEM;
    for (uint32_t i = 0; i < links->count; i++)
        if (links->link[i].subnet.first.version == 4)
            used[count++] = links->link[i].subnet;
    MIRROR_EACH_BY(r, call->mirror, SUBNET, "network_id", network_id)
        count += SUBNET_OF(r)->ip_version == 4 && prefix_parse(SUBNET_OF(r)->cidr, &used[count], NULL);
    if (subnets >= NEUTRON_SUBNETS_MAX || links->count >= ROUTER_LINKS_MAX - 1 ||
        !prefix_parse(l3->ip_pool, &pool, NULL) ||
        !prefixes_free(&pool, 1, used, count, (int)l3->subnet_prefix_length, ret))
        return rest_fail_as(call, 409, "NoSubnetAvailable",
                            "No subnet is available from the pool of L3 policy %s.", l3->id);
    return 0;
}

/* port_make() needs the subnet in the mirror, and this one is not committed yet. */
static int add_interface(struct rest_call *call, const Rs__NeutronSubnet *subnet, char *router_id)
{
    Rs__NeutronPort *port = new_implicit(call, PORT, NULL, subnet->project_id, "");
    Rs__NeutronFixedIp ip = RS__NEUTRON_FIXED_IP__INIT, *ips[] = {&ip};

    if (!port)
        return call->status;
    ip.subnet_id = subnet->id;
    ip.ip = subnet->gateway_ip;
    port->network_id = subnet->network_id;
    port->device_id = router_id;
    port->device_owner = ROUTER_INTERFACE;
    port->admin_state_up = true;
    port->vnic_type = "normal";
    port->status = "DOWN";
    if (port_take_mac(call, port))
        return call->status;
    if (!neutron_take(call, subnet->id, port->id, "%s/%s", subnet->network_id, ip.ip))
        return rest_fail_as(call, 409, "IpAddressInUse", "The address %s is in use.", ip.ip);
    Rs__NeutronPort addressed = *port;
    addressed.fixed_ips = ips;
    addressed.n_fixed_ips = 1;
    txn_set(call->txn, PORT, port->id, &addressed.base);
    return 0;
}

static int add_subnet(struct rest_call *call, Rs__GbpGroup *group, const Rs__GbpL2Policy *l2,
                      const Rs__GbpL3Policy *l3)
{
    struct prefix prefix = {0};
    char text[PREFIX_TEXT_MAX];
    int rc = choose_prefix(call, l3, l2->network_id, &prefix);

    if (rc)
        return rc;
    Rs__NeutronSubnet *subnet = new_implicit(call, SUBNET, "subnet", group->project_id, group->name);
    group->subnets = arena_array(call->arena, char *, 1);
    if (!subnet || !group->subnets)
        return call->status ? call->status : -ENOMEM;
    subnet->network_id = l2->network_id;
    subnet->ip_version = 4;
    subnet->enable_dhcp = true;
    subnet->cidr = rest_str(call, prefix_text(prefix, text));
    if (subnet_read(call, subnet, prefix,
                    true)) /* A group's body has none of its members, so it gets the defaults. */
        return call->status;
    group->subnets[group->n_subnets++] = subnet->id;
    txn_set(call->txn, SUBNET, subnet->id, &subnet->base);
    neutron_bump(call, NETWORK, l2->network_id);
    neutron_bump(call, ROUTER, l3->routers[0]);
    if (port_follow_subnet(call, subnet))
        return call->status;
    return add_interface(call, subnet, l3->routers[0]);
}

int gbp_group_connect(struct rest_call *call, Rs__GbpGroup *group)
{
    if (group->l2_policy_id[0] && !gbp_find(call, GBP_L2, group->l2_policy_id, l2s.noun, group->project_id))
        return call->status;
    if (!group->l2_policy_id[0]) {
        Rs__GbpL2Policy *implicit = new_implicit(call, GBP_L2, l2s.member, group->project_id, group->name);
        if (!implicit)
            return call->status;
        implicit->implicit = true;
        int rc = complete_l2(call, implicit);
        if (rc)
            return rc;
        txn_set(call->txn, GBP_L2, implicit->id, &implicit->base);
        group->l2_policy_id = implicit->id;
    }
    const Rs__GbpL2Policy *l2 = txn_edit(call->txn, GBP_L2, group->l2_policy_id);
    const Rs__GbpL3Policy *l3 = l2 ? txn_edit(call->txn, GBP_L3, l2->l3_policy_id) : NULL;
    if (!l3 || !txn_edit(call->txn, NETWORK, l2->network_id) || !txn_edit(call->txn, ROUTER, l3->routers[0]))
        return rest_fail(call, 409, "The network or the router of L2 policy %s was deleted.",
                         group->l2_policy_id);
    return add_subnet(call, group, l2, l3);
}

int gbp_group_disconnect(struct rest_call *call, const Rs__GbpGroup *group)
{
    const Rs__NeutronSubnet *subnet = gbp_get(call, SUBNET, group->subnets[0]);

    if (!subnet)
        return 0;
    MIRROR_EACH_BY(port, call->mirror, PORT, "fixed_ips.subnet_id", subnet->id) {
        const Rs__NeutronRouter *router = gbp_get(call, ROUTER, PORT_OF(port)->device_id);
        if (!router || strcmp(PORT_OF(port)->device_owner, ROUTER_INTERFACE) != 0 ||
            PORT_OF(port)->n_fixed_ips != 1)
            continue;
        if (router_check_free(call, router, subnet))
            return call->status;
        port_drop(call, port);
        neutron_bump(call, ROUTER, router->id);
    }
    return run_inline(call, &neutron_subnet_routes, "delete_subnet", subnet->id, NULL, NULL);
}

static const struct rest_route routes[] = {
    CRUD_ROUTES(l3s, "/grouppolicy/l3_policies", "l3_policy"),
    CRUD_ROUTES(l2s, "/grouppolicy/l2_policies", "l2_policy"),
};
const struct rest_routes gbp_network_routes = {routes, REST_COUNT(routes)};
