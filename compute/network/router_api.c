/* compute/network/router_api.c - /routers: their gateway, their interfaces, which are ports, and extra routes. */
#include "compute/network/crud.h"
#include "compute/network/gbp/gbp.h"
#include "compute/network/handover.h"
#include "compute/network/host.h"
#include "compute/network/router.h"
#include "compute/network/vpn/vpn.h"

/* --- What clients see. --- */

static const struct rest_field fields[] = {
    NEUTRON_FIELDS,
    { .name = "name", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "admin_state_up", REST_BOOL, REST_FILTER | REST_SORT },
    { .name = "status", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "availability_zone_hints", REST_TEXTS, REST_FILTER },
    { .name = "ha", REST_BOOL, REST_ADMIN | REST_FILTER_ADMIN },
};

static json_t *gateway_info(const Rs__NeutronRouter *router, const Rs__NeutronPort *port)
{
    json_t *ips = json_array();

    for (size_t i = 0; i < port->n_fixed_ips; i++)
        json_array_append_new(ips, json_pack("{s:s, s:s}", "subnet_id", port->fixed_ips[i]->subnet_id, "ip_address", port->fixed_ips[i]->ip));
    return json_pack("{s:s, s:b, s:o}", "network_id", port->network_id, "enable_snat", router->enable_snat, "external_fixed_ips", ips);
}

static json_t *show(struct rest_call *call, const Rs__NeutronRouter *router, const Rs__NeutronPort *gateway)
{
    const struct mirror_record *host = mirror_get(call->mirror, NETWORK_HOST, router->host);
    json_t                     *object = rest_show(call, fields, REST_COUNT(fields), &router->base, false), *routes = json_array(), *zones = json_array();

    for (size_t i = 0; i < router->n_routes; i++)
        json_array_append_new(routes, json_pack("{s:s, s:s}", "destination", router->routes[i]->destination, "nexthop", router->routes[i]->nexthop));
    if (host)
        json_array_append_new(zones, json_string(NETWORK_HOST_OF(host)->zone));
    json_object_set_new(object, "routes", routes);
    json_object_set_new(object, "availability_zones", zones);
    json_object_set_new(object, "external_gateway_info", gateway ? gateway_info(router, gateway) : json_null());
    return object;
}

json_t *neutron_router_show(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__NeutronRouter    *router = (const void *)record;
    const struct mirror_record *port = router->gateway_port_id[0] ? mirror_get(call->mirror, PORT, router->gateway_port_id) : NULL;

    return show(call, router, port ? PORT_OF(port) : NULL);
}

/* --- Routers. --- */

static int list(struct rest_call *call)
{
    static const struct rest_list routers = { .kind = ROUTER, .collection = "routers", .path = "routers", .fields = fields,
                                              .field_count = REST_COUNT(fields), .show = neutron_router_show };
    return rest_select(call, &routers);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, ROUTER, call->param[0], "Router");
    return record ? rest_answer_one(call, "router", neutron_router_show(call, record->message)) : call->status;
}

static int check_kind(struct rest_call *call)
{
    if (rest_bool(call, "distributed", false))
        return rest_fail_as(call, 501, "HTTPNotImplemented", "Routers are on one host: there are no distributed ones.");
    return 0;
}

static int create(struct rest_call *call)
{
    Rs__NeutronRouter      router = RS__NEUTRON_ROUTER__INIT;
    const Rs__NeutronPort *gateway = NULL;

    router.admin_state_up = router.enable_snat = router.ha = true;
    router.status = "ACTIVE";
    if (check_kind(call) || neutron_new(call, &router.base, "router") ||
        router_set_gateway(call, &router, json_object_get(call->body, "external_gateway_info"), &gateway))
        return call->status;
    router.host = rest_str(call, handover_hold(call->txn, host_for_router(neutron_of(call), &router)));
    txn_put(call->txn, &router.base, "router/%s", router.id);
    return rest_answer_one(call, "router", show(call, &router, gateway));
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record, *port;
    Rs__NeutronRouter          *router = neutron_change(call, ROUTER, call->param[0], "Router", &record);
    const json_t               *info = json_object_get(call->body, "external_gateway_info"), *routes = json_object_get(call->body, "routes");

    if (router == NULL || check_kind(call))
        return call->status;
    port = router->gateway_port_id[0] ? mirror_get(call->mirror, PORT, router->gateway_port_id) : NULL;
    const Rs__NeutronPort *gateway = port ? PORT_OF(port) : NULL;
    rest_fill(call, call->route->body, &router->base);
    if (routes) {
        int rc = router_read_routes(call, routes, &router->routes, &router->n_routes);
        if (rc)
            return rc;
        if (router_check_routes(call, router))
            return call->status;
    }
    if (info && router_set_gateway(call, router, info, &gateway))
        return call->status;
    neutron_save(call, record, &router->base);
    return rest_answer_one(call, "router", show(call, router, gateway));
}

static int drop_interface(struct rest_call *call, const Rs__NeutronRouter *router, const struct mirror_record *port)
{
    for (size_t i = 0; i < PORT_OF(port)->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = neutron_subnet(call, PORT_OF(port)->fixed_ips[i]->subnet_id);
        if (subnet && router_check_free(call, router, subnet))
            return call->status;
    }
    port_drop(call, port);
    return call->status;
}

static int remove_router(struct rest_call *call, bool with_interfaces)
{
    const struct mirror_record *record, *port = NULL;
    Rs__NeutronRouter          *router = neutron_change(call, ROUTER, call->param[0], "Router", &record);

    if (router == NULL)
        return call->status;
    router->n_routes = 0;
    while ((port = router_port(call->mirror, router->id, port)) != NULL) {
        if (strcmp(PORT_OF(port)->device_owner, ROUTER_GATEWAY) == 0)
            continue;
        if (!with_interfaces || strcmp(PORT_OF(port)->device_owner, ROUTER_INTERFACE) != 0)
            return rest_fail_as(call, 409, "RouterInUse", "Router %s still has ports", router->id);
        if (drop_interface(call, router, port))
            return call->status;
    }
    if (gbp_check_free(call, ROUTER, router->id, router->project_id))
        return call->status;
    const Rs__NeutronPort *gateway;
    if (router_set_gateway(call, router, NULL, &gateway))
        return call->status;
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* With ?cascade=true the interfaces go in the same transaction. Group-based policy also runs this handler, for its own requests. */
static int delete(struct rest_call *call)
{
    bool cascade = call->rq && slice_starts(call->rq->path, SLICE("/v2.0/routers/")) && crud_cascades(call, "remove_router_interface");

    return call->status ? call->status : remove_router(call, cascade);
}

/* --- Interfaces. --- */

static int answer_interface(struct rest_call *call, const Rs__NeutronRouter *router, const Rs__NeutronPort *port, const char *subnet_id)
{
    json_t *subnets = json_array();

    for (size_t i = 0; i < port->n_fixed_ips; i++)
        if (subnet_id[0] == '\0' || strcmp(port->fixed_ips[i]->subnet_id, subnet_id) == 0)
            json_array_append_new(subnets, json_string(port->fixed_ips[i]->subnet_id));
    const char *first = json_string_value(json_array_get(subnets, 0));
    return rest_answer(call, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:o}", "id", router->id, "tenant_id", router->project_id, "project_id", router->project_id,
                                       "network_id", port->network_id, "port_id", port->id, "subnet_id", first ? first : "", "subnet_ids", subnets));
}

static int fail_router(struct rest_call *call, const char *why)
{
    return rest_fail_as(call, 400, "BadRequest", "Bad router request: %s", why);
}

static int check_subnet(struct rest_call *call, const struct router_links *links, const Rs__NeutronSubnet *subnet)
{
    struct prefix prefix;
    char          wrong[ROUTE_TEXT_MAX];

    if (subnet && prefix_parse(subnet->cidr, &prefix, NULL) && route_check_subnet(links->link, links->count, subnet->id, prefix, wrong))
        return fail_router(call, wrong);
    return 0;
}

/* A port that is there becomes the router's. */
static const Rs__NeutronPort *add_port(struct rest_call *call, const Rs__NeutronRouter *router, const struct router_links *links, const char *id)
{
    const struct mirror_record *record;
    Rs__NeutronPort            *port = neutron_change(call, PORT, id, "Port", &record);
    uint32_t                    v4 = 0;

    if (port == NULL)
        return NULL;
    if (port->device_id[0])
        rest_fail_as(call, 409, "PortInUse", "Unable to complete operation on port %s for network %s. Port already has an attached device %s.", port->id,
                     port->network_id, port->device_id);
    else if (port->n_fixed_ips == 0)
        fail_router(call, "Router port must have at least one fixed IP");
    for (size_t i = 0; i < port->n_fixed_ips && call->status == 0; i++) {
        const Rs__NeutronSubnet *subnet = neutron_subnet(call, port->fixed_ips[i]->subnet_id);
        v4 += subnet && subnet->ip_version == 4;
        check_subnet(call, links, subnet);
    }
    if (v4 > 1 && call->status == 0)
        fail_router(call, "Cannot have multiple IPv4 subnets on router port");
    port->device_id = router->id;
    port->device_owner = ROUTER_INTERFACE;
    neutron_save(call, record, &port->base);
    return call->status ? NULL : port;
}

/* IPv6 subnets of a network are all on one port. */
static const struct mirror_record *port_for_v6(struct rest_call *call, const char *router_id, const char *network_id)
{
    const struct mirror_record *r = NULL;

    while ((r = router_port(call->mirror, router_id, r)) != NULL)
        if (strcmp(PORT_OF(r)->network_id, network_id) == 0 && strcmp(PORT_OF(r)->device_owner, ROUTER_INTERFACE) == 0 && PORT_OF(r)->n_fixed_ips &&
            strchr(PORT_OF(r)->fixed_ips[0]->ip, ':'))
            return r;
    return NULL;
}

/* The port with the addresses that it has, but those in 'without' (NULL: all), and one more (or NULL). */
static const Rs__NeutronPort *change_port(struct rest_call *call, const struct mirror_record *record, const char *without, const struct ip_want *more)
{
    Rs__NeutronPort *port = rest_copy(call, record);
    struct ip_want   wants[PORT_IPS_MAX + 1];
    uint32_t         count = 0;

    for (size_t i = 0; port && i < port->n_fixed_ips && count < PORT_IPS_MAX; i++)
        if (without == NULL || strcmp(port->fixed_ips[i]->subnet_id, without) != 0)
            wants[count++] = (struct ip_want) { .subnet_id = port->fixed_ips[i]->subnet_id, .ip = port->fixed_ips[i]->ip };
    if (more)
        wants[count++] = *more;
    if (port == NULL || port_address(call, port, wants, count))
        return NULL;
    neutron_save(call, record, &port->base);
    return port;
}

static const Rs__NeutronPort *add_subnet(struct rest_call *call, const Rs__NeutronRouter *router, const struct router_links *links, const char *id)
{
    const struct mirror_record *record = rest_find(call, SUBNET, id, "Subnet");
    const Rs__NeutronSubnet    *subnet = record ? SUBNET_OF(record) : NULL;

    if (subnet == NULL || check_subnet(call, links, subnet))
        return NULL;
    if (!neutron_owns(call, record)) {
        fail_router(call, "Cannot add interface to router because the subnet is not owned by project making the request");
        return NULL;
    }
    if (subnet->gateway_ip[0] == '\0') {
        fail_router(call, "Subnet for router interface must have a gateway IP");
        return NULL;
    }
    const struct ip_want        ip = { .subnet_id = subnet->id, .ip = subnet->gateway_ip };
    const struct port_want      want = { .network_id = subnet->network_id, .project = router->project_id, .device_id = router->id,
                                         .device_owner = ROUTER_INTERFACE, .ips = &ip, .ip_count = 1 };
    const struct mirror_record *same = subnet->ip_version == 6 ? port_for_v6(call, router->id, subnet->network_id) : NULL;
    return same ? change_port(call, same, NULL, &ip) : port_make(call, &want);
}

static int interface_add(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronRouter          *router = neutron_change(call, ROUTER, call->param[0], "Router", &record);
    const char                 *port_id = rest_text(call, "port_id"), *subnet_id = rest_text(call, "subnet_id");
    struct router_links        *links = router ? router_links(call, router->id) : NULL;

    if (links == NULL)
        return call->status;
    if (port_id[0] && subnet_id[0])
        return fail_router(call, "Cannot specify both subnet-id and port-id");
    if (port_id[0] == '\0' && subnet_id[0] == '\0')
        return fail_router(call, "Either subnet_id or port_id must be specified");
    const Rs__NeutronPort *port = port_id[0] ? add_port(call, router, links, port_id) : add_subnet(call, router, links, subnet_id);
    if (port == NULL || vpn_check_interface(call, router->id, port))
        return call->status;
    neutron_save(call, record, &router->base);
    return answer_interface(call, router, port, subnet_id);
}

static bool is_on(const Rs__NeutronPort *port, const char *subnet_id)
{
    for (size_t i = 0; i < port->n_fixed_ips; i++)
        if (strcmp(port->fixed_ips[i]->subnet_id, subnet_id) == 0)
            return true;
    return false;
}

/* The interface that the body names. */
static const struct mirror_record *find_interface(struct rest_call *call, const char *router_id, const char *port_id, const char *subnet_id)
{
    const struct mirror_record *r = NULL;

    while ((r = router_port(call->mirror, router_id, r)) != NULL) {
        if (strcmp(PORT_OF(r)->device_owner, ROUTER_INTERFACE) != 0 || (port_id[0] && strcmp(PORT_OF(r)->id, port_id) != 0))
            continue;
        if (subnet_id[0] == '\0' || is_on(PORT_OF(r), subnet_id))
            return r;
        if (port_id[0]) {
            rest_fail_as(call, 409, "SubnetMismatchForPort", "Subnet on port %s does not match the requested subnet %s.", port_id, subnet_id);
            return NULL;
        }
    }
    if (port_id[0])
        rest_fail_as(call, 404, "RouterInterfaceNotFound", "Router %s does not have an interface with id %s", router_id, port_id);
    else
        rest_fail_as(call, 404, "RouterInterfaceNotFoundForSubnet", "Router %s has no interface on subnet %s", router_id, subnet_id);
    return NULL;
}

static int interface_remove(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronRouter          *router = neutron_change(call, ROUTER, call->param[0], "Router", &record);
    const char                 *port_id = rest_text(call, "port_id"), *subnet_id = rest_text(call, "subnet_id");

    if (router == NULL)
        return call->status;
    if (port_id[0] == '\0' && subnet_id[0] == '\0')
        return fail_router(call, "Either subnet_id or port_id must be specified");
    const struct mirror_record *port = find_interface(call, router->id, port_id, subnet_id);
    bool                        rest = false;   /* Of its subnets. */
    if (port == NULL)
        return call->status;
    for (size_t i = 0; i < PORT_OF(port)->n_fixed_ips; i++) {
        const char              *id = PORT_OF(port)->fixed_ips[i]->subnet_id;
        const Rs__NeutronSubnet *subnet = neutron_subnet(call, id);
        if (port_id[0] == '\0' && strcmp(id, subnet_id) != 0)
            rest = true;
        else if (subnet && router_check_free(call, router, subnet))
            return call->status;
    }
    if (rest)
        change_port(call, port, subnet_id, NULL);
    else
        port_drop(call, port);
    neutron_save(call, record, &router->base);
    return call->status ? call->status : answer_interface(call, router, PORT_OF(port), subnet_id);
}

/* --- Extra routes, some at a time. --- */

static size_t find_route(Rs__NeutronRoute *const *routes, size_t count, const Rs__NeutronRoute *route)
{
    size_t i = 0;

    while (i < count && (strcmp(routes[i]->destination, route->destination) != 0 || strcmp(routes[i]->nexthop, route->nexthop) != 0))
        i++;
    return i;
}

static int change_routes(struct rest_call *call, bool add)
{
    const struct mirror_record *record;
    Rs__NeutronRouter          *router = neutron_change(call, ROUTER, call->param[0], "Router", &record);
    Rs__NeutronRoute          **said, **all;
    size_t                      count, n = 0;

    if (router == NULL)
        return call->status;
    int rc = router_read_routes(call, json_object_get(call->body, "routes"), &said, &count);
    if (rc)
        return rc;
    all = arena_array(call->arena, Rs__NeutronRoute *, router->n_routes + count + 1);
    if (all == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < router->n_routes; i++)
        if (add || find_route(said, count, router->routes[i]) == count)
            all[n++] = router->routes[i];
    for (size_t i = 0; add && i < count; i++)
        if (find_route(all, n, said[i]) == n)
            all[n++] = said[i];
    router->routes = all;
    router->n_routes = n;
    if (add && router_check_routes(call, router))
        return call->status;
    neutron_save(call, record, &router->base);
    return rest_answer_one(call, "router", neutron_router_show(call, &router->base));
}

static int routes_add(struct rest_call *call) { return change_routes(call, true); }
static int routes_remove(struct rest_call *call) { return change_routes(call, false); }

/* --- Routes of the API. --- */

static const struct rest_field gateway_fields[] = {
    { .name = "network_id", REST_TEXT, REST_NULL }, { .name = "enable_snat", REST_BOOL, REST_NULL }, { .name = "external_fixed_ips", REST_ANY, REST_NULL },
};
static const struct rest_object gateway_object = { REST_TABLE(gateway_fields) };
#define CHANGEABLE                                                                                 \
    NEUTRON_NAMED, { .name = "admin_state_up", REST_BOOL, 0 },                                     \
    { .name = "external_gateway_info", REST_OBJECT, REST_NULL, .object = &gateway_object },        \
    { .name = "distributed", REST_BOOL, REST_ADMIN, .at = "-" }, { .name = "ha", REST_BOOL, REST_ADMIN }
static const struct rest_field  create_fields[] = { NEUTRON_NEW, CHANGEABLE, { .name = "availability_zone_hints", REST_TEXTS, 0 } };
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { CHANGEABLE, { .name = "routes", REST_ANY, REST_NULL, .at = "-" } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };
static const struct rest_field  interface_fields[] = { { .name = "subnet_id", REST_UUID, REST_NULL }, { .name = "port_id", REST_UUID, REST_NULL } };
static const struct rest_object interface_body = { REST_TABLE(interface_fields) };
static const struct rest_field  routes_fields[] = { { .name = "routes", REST_ANY, REST_REQUIRED } };
static const struct rest_object routes_body = { REST_TABLE(routes_fields) };

static const struct rest_route routes[] = {
    { "get_router", "GET", "/routers", POLICY_READER, list, .status = 200 },
    { "create_router", "POST", "/routers", POLICY_MEMBER, create, 201, "router", &create_body, 0, 0 },
    { "get_router", "GET", "/routers/{id}", POLICY_READER, get, .status = 200 },
    { "update_router", "PUT", "/routers/{id}", POLICY_MEMBER, update, 200, "router", &update_body, 0, 0 },
    { "delete_router", "DELETE", "/routers/{id}", POLICY_MEMBER, delete, .status = 204 },
    { "add_router_interface", "PUT", "/routers/{id}/add_router_interface", POLICY_MEMBER, interface_add, 200, NULL, &interface_body, 0, 0 },
    { "remove_router_interface", "PUT", "/routers/{id}/remove_router_interface", POLICY_MEMBER, interface_remove, 200, NULL, &interface_body, 0, 0 },
    { "add_extraroutes", "PUT", "/routers/{id}/add_extraroutes", POLICY_MEMBER, routes_add, 200, "router", &routes_body, 0, 0 },
    { "remove_extraroutes", "PUT", "/routers/{id}/remove_extraroutes", POLICY_MEMBER, routes_remove, 200, "router", &routes_body, 0, 0 },
};
const struct rest_routes neutron_router_routes = { routes, REST_COUNT(routes) };
