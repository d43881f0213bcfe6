/* compute/network/floating_api.c - /floatingips: addresses outside that lead to ports inside. Each has a port of its own there that keeps the address. */
#include "compute/network/floating.h"

/* --- What clients see. --- */

static const struct rest_field fields[] = {
    NEUTRON_FIELDS,
    { .name = "floating_network_id", REST_TEXT, REST_FILTER | REST_SORT, .at = "network_id" },
    { .name = "floating_ip_address", REST_TEXT, REST_FILTER | REST_SORT, .at = "address" },
    { .name = "fixed_ip_address", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT, .at = "fixed_ip" },
    { .name = "port_id", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT }, { .name = "router_id", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT },
    { .name = "status", REST_ANY, REST_FILTER }, { .name = "dns_name", REST_TEXT, REST_FILTER }, { .name = "dns_domain", REST_TEXT, REST_FILTER },
};

/* It works when its router's port outside does: the router's host says so, if it has one. */
static const char *status_of(struct rest_call *call, const Rs__NeutronFloatingIp *floating)
{
    const struct mirror_record *router = floating->router_id[0] ? mirror_get(call->mirror, ROUTER, floating->router_id) : NULL;
    const struct mirror_record *port = router ? mirror_get(call->mirror, PORT, ROUTER_OF(router)->gateway_port_id) : NULL;

    return port && ROUTER_OF(router)->host[0] && ROUTER_OF(router)->admin_state_up && strcmp(PORT_OF(port)->status, "ACTIVE") == 0 ? "ACTIVE" : "DOWN";
}

static json_t *details_of(struct rest_call *call, const char *port_id)
{
    const struct mirror_record *record = port_id[0] ? mirror_get(call->mirror, PORT, port_id) : NULL;
    const Rs__NeutronPort      *port = record ? PORT_OF(record) : NULL;

    if (port == NULL)
        return json_null();
    return json_pack("{s:s, s:s, s:s, s:b, s:s, s:s, s:s}", "name", port->name, "network_id", port->network_id, "mac_address", port->mac, "admin_state_up",
                     port->admin_state_up, "status", port->status, "device_id", port->device_id, "device_owner", port->device_owner);
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__NeutronFloatingIp *floating = (const void *)record;
    json_t                      *object = rest_show(call, fields, REST_COUNT(fields), record, false), *forwardings = json_array();

    for (size_t i = 0; i < floating->n_forwardings; i++)
        json_array_append_new(forwardings, forwarding_show(call, floating->forwardings[i], true));
    json_object_set_new(object, "status", json_string(status_of(call, floating)));
    json_object_set_new(object, "port_details", details_of(call, floating->port_id));
    json_object_set_new(object, "port_forwardings", forwardings);
    return object;
}

/* Only the status is no field of the record. */
static bool fits(struct rest_call *call, const ProtobufCMessage *record, const struct rest_field *field, struct slice value)
{
    (void)field;
    return slice_equal(value, slice_str(status_of(call, (const void *)record)));
}

static int list(struct rest_call *call)
{
    static const struct rest_list floating = { .kind = FLOATING_IP, .collection = "floatingips", .path = "floatingips", .fields = fields,
                                               .field_count = REST_COUNT(fields), .show = show, .fits = fits };
    return rest_select(call, &floating);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, FLOATING_IP, call->param[0], "Floating IP");
    return record ? rest_answer_one(call, "floatingip", show(call, record->message)) : call->status;
}

/* --- Where it leads to. --- */

#define fail(call, ...) rest_fail_as(call, 400, "BadRequest", "Bad floatingip request: " __VA_ARGS__)

/* The port's address of this text, or its only IPv4 address; NULL: the call failed. */
static const Rs__NeutronFixedIp *choose_ip(struct rest_call *call, const Rs__NeutronPort *port, const char *ip)
{
    const Rs__NeutronFixedIp *found = NULL;
    uint32_t                  count = 0;
    struct ip                 address;

    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        if (!ip_parse(port->fixed_ips[i]->ip, &address) || address.version != 4 || (ip[0] && strcmp(port->fixed_ips[i]->ip, ip) != 0))
            continue;
        found = port->fixed_ips[i];
        count++;
    }
    if (count == 1)
        return found;
    if (ip[0])
        fail(call, "Port %s does not have fixed ip %.64s.", port->id, ip);
    else if (count == 0)
        fail(call, "Cannot add floating IP to port %s that has no fixed IPv4 addresses.", port->id);
    else
        fail(call, "Port %s has multiple fixed IPv4 addresses. Must provide a specific IPv4 address when assigning a floating IP.", port->id);
    return NULL;
}

static int check_only(struct rest_call *call, const Rs__NeutronFloatingIp *floating, const Rs__NeutronPort *port, const char *ip)
{
    MIRROR_EACH_BY(r, call->mirror, FLOATING_IP, "port_id", port->id) {
        const Rs__NeutronFloatingIp *other = FLOATING_IP_OF(r);
        if (strcmp(other->id, floating->id) != 0 && strcmp(other->port_id, port->id) == 0 && strcmp(other->fixed_ip, ip) == 0 &&
            strcmp(other->network_id, floating->network_id) == 0)
            return rest_fail_as(call, 409, "FloatingIPPortAlreadyAssociated", "Cannot associate floating IP %s (%s) with port %s using fixed IP %s, as that "
                                "fixed IP already has a floating IP on external network %s.", floating->address, floating->id, port->id, ip, floating->network_id);
    }
    return 0;
}

int floating_find_end(struct rest_call *call, const Rs__NeutronFloatingIp *floating, const char *port_id, const char *ip, struct floating_end *ret)
{
    const struct mirror_record *record = rest_find(call, PORT, port_id, "Port"), *router;
    const Rs__NeutronPort      *port = record ? PORT_OF(record) : NULL;

    if (port == NULL)
        return call->status;
    if (!call->admin && strcmp(port->project_id, floating->project_id) != 0)
        return fail(call, "Port %s is associated with a different project than Floating IP %s and therefore cannot be bound.", port->id, floating->id);
    const Rs__NeutronFixedIp *fixed = choose_ip(call, port, ip);
    if (fixed == NULL || check_only(call, floating, port, fixed->ip))
        return call->status;
    router = router_between(call, port, fixed->subnet_id, floating->network_id);
    if (router == NULL)
        return rest_fail_as(call, 404, "ExternalGatewayForFloatingIPNotFound", "External network %s is not reachable from subnet %s.  Therefore, cannot "
                            "associate Port %s with a Floating IP.", floating->network_id, fixed->subnet_id, port->id);
    rest_pass(call, ROUTER_OF(router)->id);
    txn_require_same(call->txn, router);
    neutron_bump(call, PORT, port->id);
    *ret = (struct floating_end) { .port = port, .ip = rest_str(call, fixed->ip), .router_id = rest_str(call, ROUTER_OF(router)->id) };
    return call->status;
}

static bool has_forwardings(struct rest_call *call, const char *port_id)
{
    return mirror_count_by(call->mirror, FLOATING_IP, "forwardings.port_id", port_id) > 0;
}

/* By the body's port_id and fixed_ip_address. */
static int associate(struct rest_call *call, Rs__NeutronFloatingIp *floating)
{
    const char         *port_id = rest_text(call, "port_id"), *ip = rest_text(call, "fixed_ip_address");
    struct floating_end end = { .ip = "", .router_id = "" };

    if (port_id[0] == '\0' && ip[0])
        return fail(call, "fixed_ip_address cannot be specified without a port_id");
    if (port_id[0] && floating->n_forwardings)
        return rest_fail_as(call, 409, "FipInUseByPortForwarding", "Floating IP %s in use by Port Forwarding resources.", floating->id);
    if (port_id[0] && has_forwardings(call, port_id))
        return rest_fail_as(call, 409, "PortHasPortForwarding", "Cannot associate floating IP %s with port %s: it has a port forwarding.", floating->id, port_id);
    if (port_id[0] && floating_find_end(call, floating, port_id, ip, &end))
        return call->status;
    floating->port_id = end.port ? rest_str(call, end.port->id) : "";
    floating->fixed_ip = (char *)(uintptr_t)end.ip;
    if (floating->n_forwardings == 0)
        floating->router_id = (char *)(uintptr_t)end.router_id;
    return 0;
}

/* --- Changes. --- */

static bool has_v4(struct rest_call *call, const char *network_id)
{
    struct subnet_set subnets;
    uint32_t          i = 0;

    subnets_of(call->mirror, network_id, &subnets);
    while (i < subnets.count && subnets.subnet[i]->ip_version != 4)
        i++;
    return i < subnets.count;
}

static int create(struct rest_call *call)
{
    Rs__NeutronFloatingIp  floating = RS__NEUTRON_FLOATING_IP__INIT;
    const char            *subnet = rest_text(call, "subnet_id"), *ip = rest_text(call, "floating_ip_address");
    const struct ip_want   want = { .subnet_id = subnet, .ip = ip, .version = 4 };

    if (neutron_new(call, &floating.base, "floatingip") || router_check_outside(call, floating.network_id))
        return call->status;
    if (ip[0] && !rest_may(call, "create_floatingip:floating_ip_address", POLICY_ADMIN))
        return rest_fail_as(call, 403, "PolicyNotAuthorized", "Only an admin may choose floating_ip_address.");
    if (!has_v4(call, floating.network_id) || strchr(ip, ':'))
        return fail(call, "Network %s does not contain any IPv4 subnet", floating.network_id);
    const struct port_want port = { .network_id = floating.network_id, .device_id = floating.id, .device_owner = ROUTER_FLOATING, .ips = &want, .ip_count = 1 };
    const Rs__NeutronPort *own = port_make(call, &port);
    if (own == NULL)
        return call->status;
    floating.own_port_id = own->id;
    floating.address = own->fixed_ips[0]->ip;
    if (strchr(floating.address, ':'))
        return fail(call, "Subnet %s is none of IPv4", subnet);
    if (associate(call, &floating))
        return call->status;
    txn_put(call->txn, &floating.base, "floatingip/%s", floating.id);
    return rest_answer_one(call, "floatingip", show(call, &floating.base));
}

/* An empty change means: it leads nowhere. It could change nothing else once. */
static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronFloatingIp      *floating = neutron_change(call, FLOATING_IP, call->param[0], "Floating IP", &record);

    if (floating == NULL)
        return call->status;
    rest_fill(call, call->route->body, &floating->base);
    if ((json_object_get(call->body, "port_id") || json_object_get(call->body, "fixed_ip_address") || json_object_size(call->body) == 0) &&
        associate(call, floating))
        return call->status;
    neutron_save(call, record, &floating->base);
    return rest_answer_one(call, "floatingip", show(call, &floating->base));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronFloatingIp      *floating = neutron_change(call, FLOATING_IP, call->param[0], "Floating IP", &record);
    const struct mirror_record *own = floating ? mirror_get(call->mirror, PORT, floating->own_port_id) : NULL;

    if (floating == NULL)
        return call->status;
    if (floating->n_forwardings)
        return rest_fail_as(call, 409, "FipInUseByPortForwarding", "Floating IP %s in use by Port Forwarding resources.", floating->id);
    if (own)
        port_drop(call, own);
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Where they come from. --- */

static int pools(struct rest_call *call)
{
    json_t *array = json_array();

    for (const struct mirror_record *r = call->mirror->first[SUBNET]; r; r = r->after) {
        const Rs__NeutronSubnet    *subnet = SUBNET_OF(r);
        const struct mirror_record *network = mirror_get(call->mirror, NETWORK, subnet->network_id);
        if (network == NULL || !NETWORK_OF(network)->external || !rest_sees(call, network) || subnet->ip_version != 4)
            continue;
        json_array_append_new(array, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "network_id", subnet->network_id, "subnet_id", subnet->id, "subnet_name",
                                               subnet->name, "cidr", subnet->cidr, "tenant_id", subnet->project_id, "project_id", subnet->project_id));
    }
    return rest_answer_one(call, "floatingip_pools", array);
}

/* --- Routes. --- */

static const struct rest_field create_fields[] = {
    NEUTRON_NEW, { .name = "floating_network_id", REST_TEXT, REST_REQUIRED, 1, 36, .at = "network_id" }, { .name = "subnet_id", REST_UUID, REST_NULL, .at = "-" },
    { .name = "floating_ip_address", REST_TEXT, REST_NULL, .at = "-" }, { .name = "port_id", REST_UUID, REST_NULL, .at = "-" },
    { .name = "fixed_ip_address", REST_TEXT, REST_NULL, .at = "-" }, { .name = "description", REST_TEXT, REST_NULL },
    { .name = "dns_name", REST_TEXT, REST_LOWER, 0, 63 }, { .name = "dns_domain", REST_TEXT, REST_LOWER },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = {
    { .name = "port_id", REST_UUID, REST_NULL, .at = "-" }, { .name = "fixed_ip_address", REST_TEXT, REST_NULL, .at = "-" },
    { .name = "description", REST_TEXT, REST_NULL },
};
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static const struct rest_route routes[] = {
    { "get_floatingip", "GET", "/floatingips", POLICY_READER, list, .status = 200 },
    { "create_floatingip", "POST", "/floatingips", POLICY_MEMBER, create, 201, "floatingip", &create_body, 0, 0 },
    { "get_floatingip", "GET", "/floatingips/{id}", POLICY_READER, get, .status = 200 },
    { "update_floatingip", "PUT", "/floatingips/{id}", POLICY_MEMBER, update, 200, "floatingip", &update_body, 0, 0 },
    { "delete_floatingip", "DELETE", "/floatingips/{id}", POLICY_MEMBER, delete, .status = 204 },
    { "get_floatingip_pool", "GET", "/floatingip_pools", POLICY_READER, pools, .status = 200 },
    { "get_floatingip_pool", "GET", "/floatingip-pools", POLICY_READER, pools, .status = 200 },   /* Clients disagree. */
};
const struct rest_routes neutron_floating_routes = { routes, REST_COUNT(routes) };
