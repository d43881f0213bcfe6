/* compute/network/subnet.c - see subnet.h. */
#include "compute/network/subnet.h"

#include <stdlib.h>

static int invalid(struct rest_call *call, const char *what, const char *value, const char *why)
{
    return rest_fail_as(call, 400, "InvalidInput", "Invalid input for %s. Reason: '%.60s' %s.", what, value ? value : "", why);
}

/* --- The gateway. --- */

static bool is_edge(struct prefix prefix, struct ip address)
{
    int all = prefix.first.version == 4 ? 32 : 128;

    if (prefix.bits >= all - 1)
        return false;
    return ip_equal(address, prefix.first) || (all == 32 && ip_equal(address, prefix_last(prefix)));
}

/* Absent: the first address. Null: none. */
static int read_gateway(struct rest_call *call, Rs__NeutronSubnet *subnet, struct prefix prefix, bool fresh)
{
    const json_t *value = json_object_get(call->body, "gateway_ip");
    const char   *text = json_string_value(value);
    char          shown[IP_TEXT_MAX];
    struct ip     gateway = prefix.first;

    if (value == NULL && !fresh)
        return 0;
    if (value && (text == NULL || text[0] == '\0')) {
        subnet->gateway_ip = "";
        return 0;
    }
    if (value == NULL)
        gateway.number += prefix.first.number != prefix_last(prefix).number;
    else if (!ip_parse(text, &gateway) || gateway.version != prefix.first.version)
        return invalid(call, "gateway_ip", text, "is not a valid IP address of the subnet's version");
    if (gateway.version == 4 && is_edge(prefix, gateway))   /* In IPv6 the first address is the routers' anycast address. */
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: Gateway is not valid on subnet.");
    subnet->gateway_ip = rest_str(call, ip_text(gateway, shown));
    return 0;
}

/* --- Pools. --- */

uint32_t prefix_hosts(struct prefix prefix, struct ip gateway, struct ip_range ret[2])
{
    struct ip_range all = { prefix.first, prefix_last(prefix) };
    int             width = prefix.first.version == 4 ? 32 : 128;
    uint32_t        count = 0;

    if (prefix.bits < width - 1) {
        all.first.number++;
        all.last.number -= width == 32;
    }
    if (!prefix_has(prefix, gateway) || gateway.number < all.first.number || gateway.number > all.last.number) {
        ret[0] = all;
        return 1;
    }
    if (gateway.number > all.first.number)
        ret[count++] = (struct ip_range) { all.first, { gateway.version, gateway.number - 1 } };
    if (gateway.number < all.last.number)
        ret[count++] = (struct ip_range) { { gateway.version, gateway.number + 1 }, all.last };
    return count;
}

static int by_first(const void *a, const void *b)
{
    const struct ip_range *x = a, *y = b;
    return (x->first.number > y->first.number) - (x->first.number < y->first.number);
}

static int set_pools(struct rest_call *call, Rs__NeutronSubnet *subnet, const struct ip_range *ranges, uint32_t count)
{
    Rs__NeutronRange **pools = arena_array(call->arena, Rs__NeutronRange *, count + 1), *pool = arena_array(call->arena, Rs__NeutronRange, count + 1);
    char               text[IP_TEXT_MAX];

    if (pools == NULL || pool == NULL)
        return rest_no_memory(call);
    for (uint32_t i = 0; i < count; i++) {
        rs__neutron_range__init(pools[i] = &pool[i]);
        pool[i].start = rest_str(call, ip_text(ranges[i].first, text));
        pool[i].end = rest_str(call, ip_text(ranges[i].last, text));
    }
    subnet->pools = pools;
    subnet->n_pools = count;
    return 0;
}

static int read_pools(struct rest_call *call, Rs__NeutronSubnet *subnet, struct prefix prefix, bool fresh)
{
    const json_t   *array = json_object_get(call->body, "allocation_pools");
    struct ip_range range[SUBNET_POOLS_MAX];
    struct ip       gateway = { 0 };
    uint32_t        count = (uint32_t)json_array_size(array);

    if (array == NULL || json_is_null(array)) {
        ip_parse(subnet->gateway_ip, &gateway);
        return fresh ? set_pools(call, subnet, range, prefix_hosts(prefix, gateway, range)) : 0;
    }
    if (!json_is_array(array) || json_array_size(array) > SUBNET_POOLS_MAX)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for allocation_pools. Reason: it is a list of up to %d ranges.", SUBNET_POOLS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        const json_t *pool = json_array_get(array, i);
        const char   *start = json_string_value(json_object_get(pool, "start")), *end = json_string_value(json_object_get(pool, "end"));
        if (start == NULL || end == NULL || json_object_size(pool) != 2 || !ip_parse(start, &range[i].first) || !ip_parse(end, &range[i].last))
            return invalid(call, "allocation_pools", start, "is not the start of a range with a start and an end");
        if (range[i].first.version != range[i].last.version || range[i].first.number > range[i].last.number)
            return rest_fail_as(call, 400, "InvalidAllocationPool", "The allocation pool %.50s-%.50s is not valid.", start, end);
        if (!prefix_has(prefix, range[i].first) || !prefix_has(prefix, range[i].last) || is_edge(prefix, range[i].first) || is_edge(prefix, range[i].last))
            return rest_fail_as(call, 400, "OutOfBoundsAllocationPool", "The allocation pool %s-%s spans beyond the subnet cidr %s.", start, end, subnet->cidr);
    }
    qsort(range, count, sizeof range[0], by_first);
    for (uint32_t i = 1; i < count; i++)
        if (range[i].first.number <= range[i - 1].last.number)
            return rest_fail_as(call, 409, "OverlappingAllocationPools", "Found overlapping allocation pools for subnet %s.", subnet->cidr);
    return set_pools(call, subnet, range, count);
}

static int check_gateway(struct rest_call *call, const Rs__NeutronSubnet *subnet)
{
    struct ip_range range[SUBNET_POOLS_MAX];
    uint32_t        count = subnet_pools(subnet, range);
    struct ip       gateway;

    if (!ip_parse(subnet->gateway_ip, &gateway))
        return 0;
    for (uint32_t i = 0; i < count; i++)
        if (gateway.number >= range[i].first.number && gateway.number <= range[i].last.number)
            return rest_fail_as(call, 409, "GatewayConflictWithAllocationPools", "Gateway ip %s conflicts with allocation pool %s-%s.", subnet->gateway_ip,
                                subnet->pools[i]->start, subnet->pools[i]->end);
    return 0;
}

/* --- Name servers and routes. --- */

static int read_dns(struct rest_call *call, Rs__NeutronSubnet *subnet)
{
    const json_t *array = json_object_get(call->body, "dns_nameservers");
    size_t        count = json_array_size(array);
    char        **texts = arena_array(call->arena, char *, count + 1), shown[IP_TEXT_MAX];
    struct ip     address;

    if (array == NULL)
        return 0;
    if (texts == NULL)
        return rest_no_memory(call);
    if (count > SUBNET_DNS_MAX)
        return rest_fail_as(call, 400, "DNSNameServersExhausted", "Unable to complete operation for %s. The number of DNS nameservers exceeds the limit %d.",
                            subnet->id, SUBNET_DNS_MAX);
    for (size_t i = 0; i < count; i++) {
        const char *text = json_string_value(json_array_get(array, i));
        if (text == NULL || !ip_parse(text, &address))
            return invalid(call, "dns_nameservers", text, "is not a valid nameserver");
        texts[i] = rest_str(call, ip_text(address, shown));
        for (size_t k = 0; k < i; k++)
            if (strcmp(texts[k], texts[i]) == 0)
                return invalid(call, "dns_nameservers", text, "is a duplicate nameserver");
    }
    subnet->dns_nameservers = texts;
    subnet->n_dns_nameservers = count;
    return 0;
}

static int read_routes(struct rest_call *call, Rs__NeutronSubnet *subnet)
{
    const json_t        *array = json_object_get(call->body, "host_routes");
    size_t               count = json_array_size(array);
    Rs__NeutronRoute   **routes = arena_array(call->arena, Rs__NeutronRoute *, count + 1), *route = arena_array(call->arena, Rs__NeutronRoute, count + 1);
    char                 shown[PREFIX_TEXT_MAX];
    struct prefix        to;
    struct ip            by;
    bool                 clean;

    if (array == NULL)
        return 0;
    if (routes == NULL || route == NULL)
        return rest_no_memory(call);
    if (!json_is_array(array) && !json_is_null(array))
        return invalid(call, "host_routes", json_string_value(array), "is not a list of routes");
    if (count > SUBNET_ROUTES_MAX)
        return rest_fail_as(call, 400, "HostRoutesExhausted", "Unable to complete operation for %s. The number of host routes exceeds the limit %d.",
                            subnet->id, SUBNET_ROUTES_MAX);
    for (size_t i = 0; i < count; i++) {
        const json_t *entry = json_array_get(array, i);
        const char   *destination = json_string_value(json_object_get(entry, "destination")), *nexthop = json_string_value(json_object_get(entry, "nexthop"));
        if (destination == NULL || !prefix_parse(destination, &to, &clean) || !clean)
            return invalid(call, "host_routes", destination, "is not a valid IP subnet");
        if (nexthop == NULL || !ip_parse(nexthop, &by) || json_object_size(entry) != 2)
            return invalid(call, "host_routes", nexthop, "is not a valid next hop");
        rs__neutron_route__init(routes[i] = &route[i]);
        route[i].destination = rest_str(call, prefix_text(to, shown));
        route[i].nexthop = rest_str(call, ip_text(by, shown));
    }
    subnet->host_routes = routes;
    subnet->n_host_routes = count;
    return 0;
}

int subnet_read(struct rest_call *call, Rs__NeutronSubnet *subnet, struct prefix prefix, bool fresh)
{
    if (read_gateway(call, subnet, prefix, fresh) || read_pools(call, subnet, prefix, fresh) || check_gateway(call, subnet))
        return call->status;
    return read_dns(call, subnet) ? call->status : read_routes(call, subnet);
}

/* --- Modes. --- */

int subnet_check_modes(struct rest_call *call, const Rs__NeutronSubnet *subnet, struct prefix prefix)
{
    const char *ra = subnet->ipv6_ra_mode, *address = subnet->ipv6_address_mode, *why = NULL;
    bool        any = ra[0] || address[0];

    if (subnet->ip_version == 4) {
        if (any)
            why = "ipv6_ra_mode and ipv6_address_mode are only valid when ip_version is 6";
        else if (subnet->enable_dhcp && prefix.bits > 30)
            why = "Subnet has a prefix length that is incompatible with DHCP service enabled";
        else if (subnet->enable_dhcp && (prefix.first.number >> 28 == 0xe || prefix.first.number >> 24 == 127))
            why = "Multicast and loopback IP subnets are not supported if enable_dhcp is True";
    } else {
        if (any && !subnet->enable_dhcp)
            why = "ipv6_ra_mode or ipv6_address_mode cannot be set when enable_dhcp is set to False";
        else if (ra[0] && address[0] && strcmp(ra, address) != 0)
            why = "ipv6_ra_mode and ipv6_address_mode are not the same. They must have the same value when both are set";
        else if (subnet_is_auto(subnet) && prefix.bits != 64)
            why = "IPv6 address mode with EUI-64 addresses requires the prefix to be /64";
    }
    return why ? rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: %s.", why) : 0;
}
