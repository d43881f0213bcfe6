/* compute/network/subnet_api.c - /subnets. */
#include "compute/network/gbp/gbp.h"
#include "compute/network/subnet.h"
#include "compute/network/vpn/vpn.h"

static const struct rest_field fields[] = {
    NEUTRON_FIELDS,
    { .name = "name", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "network_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "ip_version", REST_NUMBER, REST_FILTER | REST_SORT },
    { .name = "cidr", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "gateway_ip", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT },
    { .name = "enable_dhcp", REST_BOOL, REST_FILTER | REST_SORT },
    { .name = "dns_nameservers", REST_TEXTS, REST_FILTER },
    { .name = "ipv6_ra_mode", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT },
    { .name = "ipv6_address_mode", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT },
    { .name = "subnetpool_id", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT },
    { .name = "service_types", REST_TEXTS, REST_FILTER },
    { .name = "shared", REST_ANY, REST_FILTER | REST_HIDDEN },
    { .name = "router:external", REST_ANY, REST_FILTER | REST_HIDDEN },
};

#define CHANGEABLE                                                                                 \
    NEUTRON_NAMED,                                                                                 \
    { .name = "enable_dhcp", REST_BOOL, 0 },                                                       \
    { .name = "gateway_ip", REST_TEXT, REST_NULL, .at = "-" },                                     \
    { .name = "allocation_pools", REST_ANY, 0 },                                                   \
    { .name = "dns_nameservers", REST_TEXTS, REST_NULL, .at = "-" },                               \
    { .name = "host_routes", REST_ANY, 0 },                                                        \
    { .name = "service_types", REST_TEXTS, 0 }
#define MODES "slaac dhcpv6-stateful dhcpv6-stateless"

static const struct rest_field create_fields[] = {
    NEUTRON_NEW, CHANGEABLE,
    { .name = "network_id", REST_UUID, REST_REQUIRED },
    { .name = "ip_version", REST_NUMBER, REST_REQUIRED, 4, 6 },
    { .name = "cidr", REST_TEXT, REST_NULL, .at = "-" },
    { .name = "prefixlen", REST_NUMBER, REST_NULL, 0, 128 },
    { .name = "subnetpool_id", REST_TEXT, REST_NULL },
    { .name = "use_default_subnetpool", REST_BOOL, 0 },
    { .name = "ipv6_ra_mode", REST_TEXT, REST_NULL, .words = MODES },
    { .name = "ipv6_address_mode", REST_TEXT, REST_NULL, .words = MODES },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { CHANGEABLE };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

/* --- Out. --- */

static bool is_external(const struct rest_call *call, const char *network_id)
{
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, network_id);

    return network && NETWORK_OF(network)->external;
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__NeutronSubnet *subnet = (const void *)record;
    json_t                  *object = rest_show(call, fields, REST_COUNT(fields), record, false), *pools = json_array(), *routes = json_array();

    for (size_t i = 0; i < subnet->n_pools; i++)
        json_array_append_new(pools, json_pack("{s:s, s:s}", "start", subnet->pools[i]->start, "end", subnet->pools[i]->end));
    for (size_t i = 0; i < subnet->n_host_routes; i++)
        json_array_append_new(routes, json_pack("{s:s, s:s}", "destination", subnet->host_routes[i]->destination, "nexthop", subnet->host_routes[i]->nexthop));
    json_object_set_new(object, "allocation_pools", pools);
    json_object_set_new(object, "host_routes", routes);
    json_object_set_new(object, "router:external", json_boolean(is_external(call, subnet->network_id)));
    return object;
}

/* "shared" and "router:external": as its network is. */
static bool fits(struct rest_call *call, const ProtobufCMessage *record, const struct rest_field *field, struct slice value)
{
    const char *network = ((const Rs__NeutronSubnet *)(const void *)record)->network_id;
    bool        wanted;

    if (strcmp(field->name, "router:external") == 0)
        return rest_bool_parse(value, &wanted) && is_external(call, network) == wanted;
    return rest_bool_parse(value, &wanted) && neutron_granted(call->mirror, network, ACCESS_SHARED, call->project) == wanted;
}

static int list(struct rest_call *call)
{
    static const struct rest_list subnets = { .kind = SUBNET, .collection = "subnets", .path = "subnets", .fields = fields,
                                              .field_count = REST_COUNT(fields), .show = show, .fits = fits };
    return rest_select(call, &subnets);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SUBNET, call->param[0], "Subnet");
    return record ? rest_answer_one(call, "subnet", show(call, record->message)) : call->status;
}

/* --- A new one. --- */

/* From the body's cidr, or from a pool. */
static int choose_prefix(struct rest_call *call, Rs__NeutronSubnet *subnet, struct prefix *ret)
{
    const char   *text = rest_text(call, "cidr");
    struct prefix wanted = { .bits = -1 };

    if (text[0] && !prefix_parse(text, &wanted, NULL))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for cidr. Reason: '%.60s' is not a valid IP subnet.", text);
    if (text[0] && wanted.first.version != subnet->ip_version)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: cidr '%s' does not match the ip_version '%lld'.", text,
                            (long long)subnet->ip_version);
    if (text[0] && wanted.bits == 0)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: 0 is not allowed as CIDR prefix length.");
    if (rest_bool(call, "use_default_subnetpool", false)) {
        const Rs__NeutronSubnetPool *pool = subnet_pool_default(call, subnet->ip_version);
        if (pool == NULL || subnet->subnetpool_id[0])
            return rest_fail_as(call, 400, "BadRequest", "Bad subnets request: No default subnetpool found for IPv%lld, or another one is named.",
                                (long long)subnet->ip_version);
        subnet->subnetpool_id = rest_str(call, pool->id);
    }
    if (subnet->subnetpool_id[0])
        return subnet_pool_take(call, subnet, &wanted, (int)rest_number(call, "prefixlen", -1), ret);
    if (text[0] == '\0')
        return rest_fail_as(call, 400, "BadRequest", "Bad subnets request: a subnetpool must be specified in the absence of a cidr.");
    *ret = wanted;
    return 0;
}

static bool overlaps(const Rs__NeutronSubnet *other, struct prefix prefix)
{
    struct prefix own;
    return prefix_parse(other->cidr, &own, NULL) && prefixes_overlap(own, prefix);
}

/* Also with those that this request makes besides. */
static int check_neighbours(struct rest_call *call, const Rs__NeutronSubnet *subnet, struct prefix prefix)
{
    struct subnet_set        set;
    const Rs__NeutronSubnet *other;
    uint32_t                 at = 0, count;
    bool                     clash = false;

    subnets_of(call->mirror, subnet->network_id, &set);
    count = set.count;
    for (uint32_t i = 0; i < set.count; i++) {
        clash |= overlaps(set.subnet[i], prefix);
        if (set.subnet[i]->ip_version == subnet->ip_version && strcmp(set.subnet[i]->subnetpool_id, subnet->subnetpool_id) != 0)
            return rest_fail_as(call, 400, "NetworkSubnetPoolAffinityError", "Subnets hosted on the same network must be allocated from the same subnet pool.");
    }
    while (call->items && (other = rest_pending(call, SUBNET, &at)) != NULL) {
        bool same = strcmp(other->network_id, subnet->network_id) == 0;
        count += same;
        clash |= same && overlaps(other, prefix);
    }
    if (clash)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: Requested subnet with cidr: %s for network: %s overlaps with another subnet.",
                            subnet->cidr, subnet->network_id);
    if (count >= NEUTRON_SUBNETS_MAX)
        return rest_fail_as(call, 409, "OverQuota", "A network has at most %d subnets.", NEUTRON_SUBNETS_MAX);
    return 0;
}

static int create(struct rest_call *call)
{
    Rs__NeutronSubnet           subnet = RS__NEUTRON_SUBNET__INIT;
    const struct mirror_record *network = rest_find(call, NETWORK, rest_text(call, "network_id"), "Network");
    struct prefix               prefix;
    char                        text[PREFIX_TEXT_MAX];

    if (network == NULL)
        return call->status;
    if (!neutron_owns(call, network))
        return rest_fail(call, 403, "Only the owner of a network makes subnets there.");
    subnet.enable_dhcp = true;
    if (neutron_new(call, &subnet.base, "subnet"))
        return call->status;
    if (subnet.ip_version == 5)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for ip_version. Reason: '5' is not in [4, 6].");
    if (choose_prefix(call, &subnet, &prefix))
        return call->status;
    subnet.cidr = rest_str(call, prefix_text(prefix, text));
    if (subnet_check_modes(call, &subnet, prefix) || check_neighbours(call, &subnet, prefix) || subnet_read(call, &subnet, prefix, true))
        return call->status;
    neutron_bump(call, NETWORK, subnet.network_id);   /* Of two requests that change a network's subnets, one is judged again. */
    txn_put(call->txn, &subnet.base, "subnet/%s", subnet.id);
    return port_follow_subnet(call, &subnet) ? call->status : rest_answer_one(call, "subnet", show(call, &subnet.base));
}

/* --- Changes. --- */

/* A router has the old gateway's address: then it stays. */
static int check_old_gateway(struct rest_call *call, const Rs__NeutronSubnet *old, const Rs__NeutronSubnet *now)
{
    const struct mirror_record *claim, *port;

    if (old->gateway_ip[0] == '\0' || strcmp(old->gateway_ip, now->gateway_ip) == 0)
        return 0;
    claim = mirror_find(call->mirror, CLAIM, rest_str(call, arena_printf(call->arena, "claim/%s/%s", old->network_id, old->gateway_ip)));
    port = claim ? mirror_get(call->mirror, PORT, CLAIM_OF(claim)->holder) : NULL;
    if (port == NULL || !port_is_router(PORT_OF(port)))
        return 0;
    return rest_fail_as(call, 409, "GatewayIpInUse", "Current gateway ip %s already in use by port %s. Unable to update.", old->gateway_ip, PORT_OF(port)->id);
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronSubnet          *subnet = neutron_change(call, SUBNET, call->param[0], "Subnet", &record);
    struct prefix               prefix;

    if (subnet == NULL)
        return call->status;
    if (!prefix_parse(subnet->cidr, &prefix, NULL))
        return -E_CORRUPT;
    rest_fill(call, call->route->body, &subnet->base);
    if (subnet_check_modes(call, subnet, prefix) || subnet_read(call, subnet, prefix, false) || check_old_gateway(call, SUBNET_OF(record), subnet))
        return call->status;
    if (subnet->enable_dhcp && !SUBNET_OF(record)->enable_dhcp && port_follow_subnet(call, subnet))
        return call->status;
    neutron_save(call, record, &subnet->base);
    return rest_answer_one(call, "subnet", show(call, &subnet->base));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronSubnet          *subnet = neutron_change(call, SUBNET, call->param[0], "Subnet", &record);

    if (subnet == NULL)
        return call->status;
    rest_gate(call, subnet->network_id);   /* Whoever took an address meanwhile has passed it. */
    if (vpn_check_subnet_free(call, subnet->id) || gbp_check_free(call, SUBNET, subnet->id, subnet->project_id) || port_leave_subnet(call, subnet))
        return call->status;
    neutron_bump(call, NETWORK, subnet->network_id);
    txn_replace(call->txn, record, NULL);
    return 0;
}

static const struct rest_route routes[] = {
    { "get_subnet", "GET", "/subnets", POLICY_READER, list, .status = 200 },
    { "create_subnet", "POST", "/subnets", POLICY_MEMBER, create, 201, "subnet", &create_body, 0, 0 },
    { "get_subnet", "GET", "/subnets/{id}", POLICY_READER, get, .status = 200 },
    { "update_subnet", "PUT", "/subnets/{id}", POLICY_MEMBER, update, 200, "subnet", &update_body, 0, 0 },
    { "delete_subnet", "DELETE", "/subnets/{id}", POLICY_MEMBER, delete, .status = 204 },
};
const struct rest_routes neutron_subnet_routes = { routes, REST_COUNT(routes) };
