/* compute/network/router.c - see router.h. */
#include "compute/network/router.h"

#include "compute/network/vpn/vpn.h"

const struct mirror_record *router_port(const struct mirror *mirror, const char *router_id, const struct mirror_record *port)
{
    while ((port = mirror_by(mirror, PORT, "device_id", router_id, port)) != NULL)
        if (port_is_router(PORT_OF(port)))
            return port;
    return NULL;
}

const Rs__NeutronSubnet *neutron_subnet(struct rest_call *call, const char *id)
{
    const struct mirror_record *record = mirror_get(call->mirror, SUBNET, id);
    return record ? SUBNET_OF(record) : NULL;
}

struct router_links *router_links(struct rest_call *call, const char *router_id)
{
    struct router_links *links = arena_new(call->arena, struct router_links);

    if (links == NULL) {
        rest_no_memory(call);
        return NULL;
    }
    for (const struct mirror_record *r = NULL; (r = router_port(call->mirror, router_id, r)) != NULL;) {
        const Rs__NeutronPort *port = PORT_OF(r);
        for (size_t i = 0; i < port->n_fixed_ips; i++) {
            const Rs__NeutronSubnet *subnet = neutron_subnet(call, port->fixed_ips[i]->subnet_id);
            struct route_link       *link = &links->link[links->count];
            if (subnet == NULL || !prefix_parse(subnet->cidr, &link->subnet, NULL) || !ip_parse(port->fixed_ips[i]->ip, &link->own))
                continue;
            if (links->count == ROUTER_LINKS_MAX - 1) {
                rest_fail_as(call, 400, "BadRequest", "A router has at most %d addresses.", ROUTER_LINKS_MAX - 1);
                return NULL;
            }
            link->subnet_id = subnet->id;
            link->gateway = strcmp(port->device_owner, ROUTER_GATEWAY) == 0;
            links->count++;
        }
    }
    return links;
}

/* --- What needs the router. --- */

static bool is_in(struct prefix prefix, const char *ip)
{
    struct ip address;
    return ip_parse(ip, &address) && prefix_has(prefix, address);
}

static bool needs(const Rs__NeutronFloatingIp *floating, const struct prefix *subnet)
{
    if (subnet == NULL || (floating->port_id[0] && is_in(*subnet, floating->fixed_ip)))
        return true;
    for (size_t i = 0; i < floating->n_forwardings; i++)
        if (is_in(*subnet, floating->forwardings[i]->internal_ip))
            return true;
    return false;
}

int router_check_free(struct rest_call *call, const Rs__NeutronRouter *router, const Rs__NeutronSubnet *subnet)
{
    struct prefix prefix;

    if (subnet && !prefix_parse(subnet->cidr, &prefix, NULL))
        return 0;
    rest_gate(call, router->id);
    if (vpn_check_router_free(call, router->id, subnet ? subnet->id : NULL))
        return call->status;
    MIRROR_EACH_BY(r, call->mirror, FLOATING_IP, "router_id", router->id) {
        if (!needs(FLOATING_IP_OF(r), subnet ? &prefix : NULL))
            continue;
        if (subnet)
            return rest_fail_as(call, 409, "RouterInterfaceInUseByFloatingIP", "Router interface for subnet %s on router %s cannot be deleted, as it is "
                                "required by one or more floating IPs.", subnet->id, router->id);
        return rest_fail_as(call, 409, "RouterExternalGatewayInUseByFloatingIp", "Gateway cannot be updated for router %s, since a gateway to external "
                            "network %s is required by one or more floating IPs.", router->id, router->gateway_network_id);
    }
    for (size_t i = 0; subnet && i < router->n_routes; i++)
        if (is_in(prefix, router->routes[i]->nexthop))
            return rest_fail_as(call, 409, "RouterInterfaceInUseByRoute", "Router interface for subnet %s on router %s cannot be deleted, as it is required "
                                "by one or more routes.", subnet->id, router->id);
    return 0;
}

/* --- Outside. --- */

int router_check_outside(struct rest_call *call, const char *network_id)
{
    const struct mirror_record *record = rest_find(call, NETWORK, network_id, "Network");

    if (record == NULL)
        return call->status;
    if (!NETWORK_OF(record)->external)
        return rest_fail_as(call, 400, "BadRequest", "Bad router request: Network %s is not an external network.", network_id);
    if (!neutron_owns(call, record) && !neutron_granted(call->mirror, network_id, ACCESS_EXTERNAL, call->project))
        return rest_fail_as(call, 404, "NetworkNotFound", "Network %s could not be found.", network_id);
    return 0;
}

const struct mirror_record *router_between(struct rest_call *call, const Rs__NeutronPort *port, const char *subnet_id, const char *outside)
{
    const struct mirror_record *r = NULL, *router, *found = NULL;
    const Rs__NeutronSubnet    *subnet = neutron_subnet(call, subnet_id);

    while (subnet && (r = mirror_by_both(call->mirror, PORT, "network_id", port->network_id, "device_owner", ROUTER_INTERFACE, r)) != NULL) {
        const Rs__NeutronPort *by = PORT_OF(r);
        if (strcmp(by->device_owner, ROUTER_INTERFACE) != 0 || (router = mirror_get(call->mirror, ROUTER, by->device_id)) == NULL ||
            strcmp(ROUTER_OF(router)->gateway_network_id, outside) != 0)
            continue;
        for (size_t i = 0; i < by->n_fixed_ips; i++)
            if (strcmp(by->fixed_ips[i]->subnet_id, subnet_id) == 0 && (found == NULL || strcmp(by->fixed_ips[i]->ip, subnet->gateway_ip) == 0))
                found = router;   /* Of several, that which guests send to. */
    }
    return found;
}

/* What external_fixed_ips asks for. */
static int read_wants(struct rest_call *call, const json_t *array, struct ip_want wants[PORT_IPS_MAX], uint32_t *ret_count)
{
    size_t count = json_array_size(array);

    if (array && !json_is_null(array) && (!json_is_array(array) || count > PORT_IPS_MAX))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for external_fixed_ips: up to %d addresses.", PORT_IPS_MAX);
    for (size_t i = 0; i < count; i++) {
        const json_t *one = json_array_get(array, i);
        const char   *subnet = json_string_value(json_object_get(one, "subnet_id")), *ip = json_string_value(json_object_get(one, "ip_address"));
        if (subnet == NULL && ip == NULL)
            return rest_fail_as(call, 400, "InvalidInput", "Invalid input for external_fixed_ips: subnet_id or ip_address is missing.");
        wants[i] = (struct ip_want) { .subnet_id = subnet, .ip = ip };
    }
    *ret_count = (uint32_t)count;
    return 0;
}

static int drop_gateway(struct rest_call *call, Rs__NeutronRouter *router, const struct mirror_record *port)
{
    if (port == NULL)
        return 0;
    if (router_check_free(call, router, NULL))
        return call->status;
    for (size_t i = 0; i < PORT_OF(port)->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = neutron_subnet(call, PORT_OF(port)->fixed_ips[i]->subnet_id);
        if (subnet && router_check_free(call, router, subnet))   /* Its routes. */
            return call->status;
    }
    port_drop(call, port);
    router->gateway_port_id = router->gateway_network_id = "";
    return call->status;
}

static int make_gateway(struct rest_call *call, Rs__NeutronRouter *router, const char *network_id, const struct ip_want *wants, uint32_t count,
                        const Rs__NeutronPort **ret_port)
{
    const struct port_want port = { .network_id = network_id, .device_id = router->id, .device_owner = ROUTER_GATEWAY, .ips = count ? wants : NULL,
                                    .ip_count = count };
    struct router_links   *links = router_links(call, router->id);
    char                   wrong[ROUTE_TEXT_MAX];
    struct prefix          prefix;

    *ret_port = links ? port_make(call, &port) : NULL;
    if (*ret_port == NULL)
        return call->status;
    for (size_t i = 0; i < (*ret_port)->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = neutron_subnet(call, (*ret_port)->fixed_ips[i]->subnet_id);
        for (uint32_t k = 0; subnet && k < links->count; k++)
            if (strcmp(links->link[k].subnet_id, subnet->id) == 0 && !links->link[k].gateway && prefix_parse(subnet->cidr, &prefix, NULL) &&
                route_check_subnet(&links->link[k], 1, subnet->id, prefix, wrong))
                return rest_fail_as(call, 400, "BadRequest", "Bad router request: %s", wrong);
    }
    router->gateway_network_id = rest_str(call, network_id);
    router->gateway_port_id = (*ret_port)->id;
    return 0;
}

/* Another address of the same network. */
static int move_gateway(struct rest_call *call, const struct mirror_record *record, const struct ip_want *wants, uint32_t count,
                        const Rs__NeutronPort **ret_port)
{
    Rs__NeutronPort *port = rest_copy(call, record);

    if (port == NULL || port_address(call, port, wants, count))
        return call->status;
    neutron_save(call, record, &port->base);
    *ret_port = port;
    return 0;
}

int router_set_gateway(struct rest_call *call, Rs__NeutronRouter *router, const json_t *info, const Rs__NeutronPort **ret_port)
{
    const json_t               *snat = json_object_get(info, "enable_snat"), *ips = json_object_get(info, "external_fixed_ips");
    const char                 *network_id = json_string_value(json_object_get(info, "network_id"));
    const struct mirror_record *old = router->gateway_port_id[0] ? mirror_get(call->mirror, PORT, router->gateway_port_id) : NULL;
    struct ip_want              wants[PORT_IPS_MAX];
    uint32_t                    count = 0;
    bool                        yes = true;

    *ret_port = NULL;
    if (network_id == NULL) {
        if (json_object_size(info) > 0 && !json_object_get(info, "network_id"))
            return rest_fail_as(call, 400, "InvalidInput", "Invalid input for external_gateway_info: network_id is missing.");
        router->enable_snat = true;
        return drop_gateway(call, router, old);
    }
    if (((snat && !json_is_null(snat)) || json_array_size(ips)) && !rest_may(call, "update_router:external_gateway_info:enable_snat", POLICY_ADMIN))
        return rest_fail_as(call, 403, "PolicyNotAuthorized", "Only an admin may set enable_snat and external_fixed_ips.");
    if (router_check_outside(call, network_id) || read_wants(call, ips, wants, &count))
        return call->status;
    if (json_is_string(snat))
        rest_bool_parse(slice_str(json_string_value(snat)), &yes);
    else if (json_is_boolean(snat))
        yes = json_is_true(snat);
    router->enable_snat = yes;
    if (old && strcmp(router->gateway_network_id, network_id) == 0) {
        *ret_port = PORT_OF(old);
        return count ? move_gateway(call, old, wants, count, ret_port) : 0;
    }
    return drop_gateway(call, router, old) ? call->status : make_gateway(call, router, network_id, wants, count, ret_port);
}

/* --- Extra routes. --- */

static int fail_routes(struct rest_call *call, const char *why)
{
    return rest_fail_as(call, 400, "InvalidRoutes", "%s", why);
}

int router_read_routes(struct rest_call *call, const json_t *array, Rs__NeutronRoute ***ret, size_t *ret_count)
{
    size_t             size = json_array_size(array), count = 0;
    Rs__NeutronRoute **routes = arena_array(call->arena, Rs__NeutronRoute *, size + 1);

    if (array && !json_is_null(array) && !json_is_array(array))
        return fail_routes(call, "Invalid input for routes: it is not a list.");
    if (size > ROUTER_ROUTES_MAX)
        return rest_fail_as(call, 400, "RoutesExhausted", "The number of routes exceeds the maximum %d.", ROUTER_ROUTES_MAX);
    for (size_t i = 0; routes && i < size; i++) {
        const char       *to = json_string_value(json_object_get(json_array_get(array, i), "destination"));
        const char       *by = json_string_value(json_object_get(json_array_get(array, i), "nexthop"));
        Rs__NeutronRoute *route = arena_new(call->arena, Rs__NeutronRoute);
        char              text[PREFIX_TEXT_MAX], hop[IP_TEXT_MAX];
        struct prefix     prefix;
        struct ip         ip;
        size_t            k = 0;
        if (route == NULL)
            return -ENOMEM;
        if (to == NULL || by == NULL || !prefix_parse(to, &prefix, NULL) || !ip_parse(by, &ip))
            return fail_routes(call, "Invalid input for routes: each has a destination and a nexthop.");
        rs__neutron_route__init(route);
        route->destination = rest_str(call, prefix_text(prefix, text));
        route->nexthop = rest_str(call, ip_text(ip, hop));
        while (k < count && (strcmp(routes[k]->destination, route->destination) != 0 || strcmp(routes[k]->nexthop, route->nexthop) != 0))
            k++;
        if (k == count)
            routes[count++] = route;
    }
    *ret = routes;
    *ret_count = count;
    return routes ? 0 : -ENOMEM;
}

int router_check_routes(struct rest_call *call, const Rs__NeutronRouter *router)
{
    struct router_links *links = router_links(call, router->id);
    char                 wrong[ROUTE_TEXT_MAX];

    if (links == NULL)
        return call->status;
    if (router->n_routes > ROUTER_ROUTES_MAX)
        return rest_fail_as(call, 400, "RoutesExhausted", "Unable to complete operation for %s. The number of routes exceeds the maximum %d.", router->id,
                            ROUTER_ROUTES_MAX);
    for (size_t i = 0; i < router->n_routes; i++)
        if (route_check(links->link, links->count, router->routes[i]->destination, router->routes[i]->nexthop, wrong))
            return fail_routes(call, wrong);
    return 0;
}
