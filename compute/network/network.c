/* compute/network/network.c - networks. Most are tunnels (VXLAN); admins make those that lead to physical ones. */
#include "compute/network/gbp/gbp.h"
#include "compute/network/starter.h"
#include "compute/network/subnet.h"
#include "compute/network/vpn/vpn.h"

enum { VNI_MAX = (1 << 24) - 1, VLAN_MAX = 4094, TRIES = 32, MTU_MIN = 68 };

/* --- What clients see, and what they may set. --- */

static const struct rest_field fields[] = {
    NEUTRON_FIELDS,
    { .name = "name", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "admin_state_up", REST_BOOL, REST_FILTER | REST_SORT },
    { .name = "status", REST_ANY, REST_FILTER },
    { .name = "mtu", REST_NUMBER, REST_FILTER | REST_SORT },
    { .name = "shared", REST_ANY, REST_FILTER },
    { .name = "router:external", REST_BOOL, REST_FILTER, .at = "external" },
    { .name = "is_default", REST_BOOL, REST_FILTER },
    { .name = "port_security_enabled", REST_BOOL, REST_FILTER, .at = "port_security" },
    { .name = "availability_zone_hints", REST_TEXTS, REST_FILTER },
    { .name = "qos_policy_id", REST_TEXT, REST_NULL | REST_FILTER },
    { .name = "dns_domain", REST_TEXT, REST_FILTER },
    { .name = "provider:network_type", REST_TEXT, REST_FILTER | REST_SORT | REST_ADMIN, .at = "type" },
    { .name = "provider:physical_network", REST_TEXT, REST_FILTER | REST_SORT | REST_ADMIN | REST_NULL, .at = "physical_network" },
    { .name = "provider:segmentation_id", REST_NUMBER, REST_FILTER | REST_SORT | REST_ADMIN, .at = "segmentation_id" },
};

#define CHANGEABLE                                                                                 \
    NEUTRON_NAMED,                                                                                 \
    { .name = "admin_state_up", REST_BOOL, 0 },                                                    \
    { .name = "mtu", REST_NUMBER, 0, 0, NEUTRON_PHYSICAL_MTU_MAX },                                \
    { .name = "shared", REST_BOOL, REST_ADMIN },                                                   \
    { .name = "router:external", REST_BOOL, REST_ADMIN, .at = "external" },                        \
    { .name = "is_default", REST_BOOL, REST_ADMIN },                                               \
    { .name = "dns_domain", REST_TEXT, REST_LOWER },                                               \
    { .name = "port_security_enabled", REST_BOOL, 0, .at = "port_security" },                      \
    { .name = "qos_policy_id", REST_UUID, REST_NULL }

static const struct rest_field create_fields[] = {
    NEUTRON_NEW, CHANGEABLE,
    { .name = "availability_zone_hints", REST_TEXTS, 0 },
    { .name = "provider:network_type", REST_TEXT, REST_ADMIN, .words = "vxlan flat vlan", .at = "type" },
    { .name = "provider:physical_network", REST_TEXT, REST_ADMIN | REST_NULL, .at = "physical_network" },
    { .name = "provider:segmentation_id", REST_NUMBER, REST_ADMIN | REST_NULL, 1, VNI_MAX, .at = "segmentation_id" },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = {
    CHANGEABLE,
    { .name = "provider:network_type", REST_TEXT, REST_ADMIN, .at = "type" },
    { .name = "provider:physical_network", REST_TEXT, REST_ADMIN | REST_NULL, .at = "physical_network" },
    { .name = "provider:segmentation_id", REST_NUMBER, REST_ADMIN | REST_NULL, .at = "segmentation_id" },
};
static const struct rest_object update_body = { REST_TABLE(update_fields) };

/* With everybody, or with the caller's project. What everybody has is in the record, which may be just changing. */
static bool is_shared(const struct rest_call *call, const Rs__NeutronNetwork *network)
{
    const struct mirror_record *r = NULL;

    while (!network->shared && (r = mirror_owned(call->mirror, RBAC, network->id, r)) != NULL)
        if (strcmp(RBAC_OF(r)->action, ACCESS_SHARED) == 0 && strcmp(RBAC_OF(r)->target_project, call->project) == 0)
            return true;
    return network->shared;
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__NeutronNetwork   *network = (const void *)record;
    const struct mirror_record *subnet = NULL;
    json_t                     *object = rest_show(call, fields, REST_COUNT(fields), record, false), *subnets = json_array();

    while ((subnet = mirror_owned(call->mirror, SUBNET, network->id, subnet)) != NULL)
        json_array_append_new(subnets, json_string(SUBNET_OF(subnet)->id));
    json_object_set_new(object, "subnets", subnets);
    json_object_set_new(object, "status", json_string("ACTIVE"));
    json_object_set_new(object, "shared", json_boolean(is_shared(call, network)));
    json_object_set_new(object, "availability_zones", json_array());
    json_object_set_new(object, "ipv4_address_scope", json_null());
    json_object_set_new(object, "ipv6_address_scope", json_null());
    if (network->segmentation_id == 0 && call->admin)
        json_object_set_new(object, "provider:segmentation_id", json_null());
    if (!network->external)
        json_object_del(object, "is_default");
    return object;
}

json_t *neutron_network_show(struct rest_call *call, const ProtobufCMessage *record) { return show(call, record); }

static bool fits(struct rest_call *call, const ProtobufCMessage *record, const struct rest_field *field, struct slice value)
{
    bool wanted;

    if (strcmp(field->name, "shared") == 0)
        return rest_bool_parse(value, &wanted) && is_shared(call, (const void *)record) == wanted;
    return slice_equal(value, SLICE("ACTIVE"));   /* Every network's status. */
}

/* --- How it is carried. --- */

static int take_tunnel(struct rest_call *call, Rs__NeutronNetwork *network)
{
    struct env *env = call->rest->env;

    if (network->physical_network[0])
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: provider:physical_network specified for VXLAN network.");
    if (network->segmentation_id) {
        if (!neutron_take(call, "", network->id, "vxlan/%lld", (long long)network->segmentation_id))
            return rest_fail_as(call, 409, "TunnelIdInUse", "Unable to create the network. The tunnel ID %lld is in use.", (long long)network->segmentation_id);
        return 0;
    }
    for (int i = 0; i < TRIES; i++) {
        network->segmentation_id = 1 + (int64_t)(env_random64(env) % VNI_MAX);
        if (neutron_take(call, "", network->id, "vxlan/%lld", (long long)network->segmentation_id))
            return 0;
    }
    return rest_fail_as(call, 503, "NoNetworkAvailable", "Unable to create the network. No tenant network is available for allocation.");
}

static int take_vlan(struct rest_call *call, const Rs__NeutronNetwork *network)
{
    const char *physical = network->physical_network;

    if (network->segmentation_id < 1 || network->segmentation_id > VLAN_MAX)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: a VLAN network needs a provider:segmentation_id from 1 to %d.", VLAN_MAX);
    if (!neutron_take(call, "", network->id, "vlan/%s/%lld", physical, (long long)network->segmentation_id))
        return rest_fail_as(call, 409, "VlanIdInUse", "Unable to create the network. The VLAN %lld on physical network %s is in use.",
                            (long long)network->segmentation_id, physical);
    return 0;
}

static int take_segment(struct rest_call *call, Rs__NeutronNetwork *network)
{
    const char *physical = network->physical_network;

    if (network->type[0] == '\0' && (physical[0] || network->segmentation_id))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: network_type required.");
    if (network->type[0] == '\0' || strcmp(network->type, "vxlan") == 0) {
        network->type = "vxlan";
        return take_tunnel(call, network);
    }
    if (physical[0] == '\0' || strchr(physical, '/'))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: physical_network required for %s provider network.", network->type);
    if (strcmp(network->type, "vlan") == 0)
        return take_vlan(call, network);
    if (network->segmentation_id)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: segmentation_id specified for flat network.");
    if (!neutron_take(call, "", network->id, "flat/%s", physical))
        return rest_fail_as(call, 409, "FlatNetworkInUse", "Unable to create the flat network. Physical network %s is in use.", physical);
    return 0;
}

static void give_segment(struct rest_call *call, const Rs__NeutronNetwork *network)
{
    if (strcmp(network->type, "flat") == 0)
        neutron_give(call, "flat/%s", network->physical_network);
    else if (strcmp(network->type, "vlan") == 0)
        neutron_give(call, "vlan/%s/%lld", network->physical_network, (long long)network->segmentation_id);
    else
        neutron_give(call, "vxlan/%lld", (long long)network->segmentation_id);
}

int64_t neutron_mtu_max(const struct neutron *n, const char *network_type)
{
    int64_t physical = n->options.physical_mtu ? n->options.physical_mtu : NEUTRON_MTU;

    if (strcmp(network_type, "vxlan") != 0)
        return physical;
    return physical - (n->options.ipv6_tunnels ? NEUTRON_VXLAN6_BYTES : NEUTRON_VXLAN_BYTES);
}

static int check_mtu(struct rest_call *call, Rs__NeutronNetwork *network)
{
    int64_t max = neutron_mtu_max(neutron_of(call), network->type);

    if (network->mtu == 0)
        network->mtu = max;
    if (network->mtu < MTU_MIN || network->mtu > max)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: Requested MTU is too big or too small: it is from %d to %lld.", MTU_MIN,
                            (long long)max);
    return 0;
}

/* --- Calls. --- */

static int list(struct rest_call *call)
{
    static const struct rest_list networks = { .kind = NETWORK, .collection = "networks", .path = "networks", .fields = fields,
                                               .field_count = REST_COUNT(fields), .show = show, .fits = fits };
    return rest_select(call, &networks);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, NETWORK, call->param[0], "Network");
    return record ? rest_answer_one(call, "network", show(call, record->message)) : call->status;
}

static int create(struct rest_call *call)
{
    Rs__NeutronNetwork network = RS__NEUTRON_NETWORK__INIT;

    network.admin_state_up = network.port_security = true;
    if (neutron_new(call, &network.base, "network") || take_segment(call, &network) || check_mtu(call, &network) ||
        neutron_use_qos(call, "", network.qos_policy_id))
        return call->status;
    if (json_object_get(call->body, "qos_policy_id") == NULL)
        network.qos_policy_id = rest_str(call, neutron_default_qos(call->mirror, network.project_id));
    starter_yield_name(call, network.name);
    txn_put(call->txn, &network.base, "network/%s", network.id);
    neutron_grant_all(call->txn, "network", network.id, network.project_id, ACCESS_SHARED, network.shared);
    neutron_grant_all(call->txn, "network", network.id, network.project_id, ACCESS_EXTERNAL, network.external);
    return rest_answer_one(call, "network", show(call, &network.base));
}

static bool others_use(struct rest_call *call, const Rs__NeutronNetwork *network)
{
    for (const struct mirror_record *port = mirror_owned(call->mirror, PORT, network->id, NULL); port; port = mirror_owned(call->mirror, PORT, network->id, port))
        if (strcmp(PORT_OF(port)->project_id, network->project_id) != 0 && PORT_OF(port)->project_id[0])
            return true;
    return false;
}

static int check_gateways(struct rest_call *call, const Rs__NeutronNetwork *network)
{
    const struct mirror_record *port = NULL;

    rest_gate(call, network->id);
    while ((port = mirror_owned(call->mirror, PORT, network->id, port)) != NULL)
        if (strcmp(PORT_OF(port)->device_owner, "network:router_gateway") == 0 || strcmp(PORT_OF(port)->device_owner, "network:floatingip") == 0)
            return rest_fail_as(call, 409, "ExternalNetworkInUse",
                                "External network %s cannot be updated to be made non-external, since it has existing gateway ports.", network->id);
    return 0;
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronNetwork         *network = neutron_change(call, NETWORK, call->param[0], "Network", &record);

    if (network == NULL)
        return call->status;
    rest_fill(call, call->route->body, &network->base);
    if (strcmp(network->type, NETWORK_OF(record)->type) != 0 || network->segmentation_id != NETWORK_OF(record)->segmentation_id ||
        strcmp(network->physical_network, NETWORK_OF(record)->physical_network) != 0)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: the provider attributes of a network cannot be changed.");
    if ((network->mtu != NETWORK_OF(record)->mtu && check_mtu(call, network)) ||
        neutron_use_qos(call, NETWORK_OF(record)->qos_policy_id, network->qos_policy_id))
        return call->status;
    if (NETWORK_OF(record)->shared && !network->shared) {
        rest_gate(call, network->id);
        if (others_use(call, network))
            return rest_fail_as(call, 409, "InvalidSharedSetting",
                                "Unable to reconfigure sharing settings for network %s. Multiple tenants are using it.", network->name);
    }
    if (network->shared != NETWORK_OF(record)->shared)
        neutron_grant_all(call->txn, "network", network->id, network->project_id, ACCESS_SHARED, network->shared);
    if (NETWORK_OF(record)->external && !network->external && check_gateways(call, network))
        return call->status;
    if (network->external != NETWORK_OF(record)->external)
        neutron_grant_all(call->txn, "network", network->id, network->project_id, ACCESS_EXTERNAL, network->external);
    neutron_save(call, record, &network->base);
    json_t *shown = show(call, &network->base);
    if (network->shared != NETWORK_OF(record)->shared)   /* Its policy changes only now. */
        json_object_set_new(shown, "shared", json_boolean(network->shared));
    return rest_answer_one(call, "network", shown);
}

/* The floating IP that the port keeps the address of, when it leads nowhere; else NULL. */
static const struct mirror_record *idle_floating(struct rest_call *call, const Rs__NeutronPort *port)
{
    const struct mirror_record *r = strcmp(port->device_owner, "network:floatingip") == 0 ? mirror_get(call->mirror, FLOATING_IP, port->device_id) : NULL;
    return r && FLOATING_IP_OF(r)->port_id[0] == '\0' && FLOATING_IP_OF(r)->n_forwardings == 0 ? r : NULL;
}

/* The service's own ports go along, and floating IPs that lead nowhere; others keep the network. */
static int drop_ports(struct rest_call *call, const Rs__NeutronNetwork *network)
{
    const struct mirror_record *port = NULL, *floating;

    while ((port = mirror_owned(call->mirror, PORT, network->id, port)) != NULL)
        if (!port_is_dhcp(PORT_OF(port)) && idle_floating(call, PORT_OF(port)) == NULL)
            return rest_fail_as(call, 409, "NetworkInUse",
                                "Unable to complete operation on network %s. There are one or more ports still in use on the network.", network->id);
    while ((port = mirror_owned(call->mirror, PORT, network->id, port)) != NULL) {
        floating = idle_floating(call, PORT_OF(port));
        if (floating)
            txn_replace(call->txn, floating, NULL);
        txn_replace(call->txn, port, NULL);
    }
    return 0;
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record, *subnet = NULL;
    Rs__NeutronNetwork         *network = neutron_change(call, NETWORK, call->param[0], "Network", &record);

    if (network == NULL || drop_ports(call, network) || gbp_check_free(call, NETWORK, network->id, network->project_id))
        return call->status;
    txn_set(call->txn, REST_GATE, network->id, NULL);   /* As rest_gate(), and it goes. */
    txn_drop(call->txn, CONTROL_DELETE_PREFIX, "claim/%s/", network->id);
    while ((subnet = mirror_owned(call->mirror, SUBNET, network->id, subnet)) != NULL) {
        if (vpn_check_subnet_free(call, SUBNET_OF(subnet)->id))
            return call->status;
        txn_replace(call->txn, subnet, NULL);
    }
    neutron_grants_drop(call->txn, network->id);
    give_segment(call, network);
    txn_replace(call->txn, record, NULL);
    return 0;
}

static const struct rest_route routes[] = {
    { "get_network", "GET", "/networks", POLICY_READER, list, .status = 200 },
    { "create_network", "POST", "/networks", POLICY_MEMBER, create, 201, "network", &create_body, 0, 0 },
    { "get_network", "GET", "/networks/{id}", POLICY_READER, get, .status = 200 },
    { "update_network", "PUT", "/networks/{id}", POLICY_MEMBER, update, 200, "network", &update_body, 0, 0 },
    { "delete_network", "DELETE", "/networks/{id}", POLICY_MEMBER, delete, .status = 204 },
};
const struct rest_routes neutron_network_routes = { routes, REST_COUNT(routes) };

/* --- A new cloud's. --- */

/* Where subnets come from for who does not care: everybody's. */
static void put_first_pool(struct txn *txn, int64_t now_us)
{
    Rs__NeutronSubnetPool pool = RS__NEUTRON_SUBNET_POOL__INIT;
    char                  id[UUID_TEXT_MAX], *prefixes[] = { "10.192.0.0/12" };

    uuid_new(txn->mirror->env, id);
    pool.id = id;
    pool.name = "default";
    pool.prefixes = prefixes;
    pool.n_prefixes = 1;
    pool.ip_version = 4;
    pool.min_prefixlen = 16;
    pool.default_prefixlen = 24;
    pool.max_prefixlen = 32;
    pool.default_quota = -1;
    pool.is_default = pool.shared = true;
    pool.created_at = pool.updated_at = now_us;
    pool.revision = 1;
    neutron_grant_all(txn, "subnetpool", id, "", ACCESS_SHARED, true);
    txn_put(txn, &pool.base, "subnetpool/%s", id);
}

int neutron_first_network(struct neutron *n, struct error *err)
{
    struct env        *env = n->options.env;
    Rs__NeutronNetwork network = RS__NEUTRON_NETWORK__INIT;
    Rs__NeutronSubnet  subnet = RS__NEUTRON_SUBNET__INIT;
    Rs__NeutronRange   pool[] = { RS__NEUTRON_RANGE__INIT, RS__NEUTRON_RANGE__INIT }, *pools[] = { &pool[0], &pool[1] };
    Rs__NeutronClaim   claim = RS__NEUTRON_CLAIM__INIT;
    char               network_id[UUID_TEXT_MAX], subnet_id[UUID_TEXT_MAX], cidr[PREFIX_TEXT_MAX], text[5][IP_TEXT_MAX];
    struct prefix      prefix = n->options.subnet;
    struct arena       arena;

    if (mirror_get(&n->rest.mirror, CLAIM, "first"))
        return 0;   /* What became of it since is its owners' affair. */
    uuid_new(env, network_id);
    uuid_new(env, subnet_id);
    network.id = network_id;
    network.name = "public";
    network.type = "flat";
    network.physical_network = "public";
    network.mtu = n->options.external_mtu ? n->options.external_mtu : neutron_mtu_max(n, network.type);
    network.admin_state_up = network.external = network.is_default = network.port_security = true;
    subnet.id = subnet_id;
    subnet.network_id = network_id;
    subnet.name = "public-subnet";
    subnet.ip_version = 4;
    if (prefix.first.version == 0)
        prefix_parse("172.24.4.0/24", &prefix, NULL);
    subnet.cidr = prefix_text(prefix, cidr);
    struct ip       gateway = n->options.gateway.version ? n->options.gateway : (struct ip) { 4, prefix.first.number + 1 };
    struct ip_range ranges[2] = { { n->options.pool_first, n->options.pool_last } };
    subnet.gateway_ip = ip_text(gateway, text[0]);
    subnet.pools = pools;
    subnet.n_pools = ranges[0].first.version ? 1 : prefix_hosts(prefix, gateway, ranges);
    for (size_t i = 0; i < subnet.n_pools; i++) {
        pool[i].start = ip_text(ranges[i].first, text[1 + 2 * i]);
        pool[i].end = ip_text(ranges[i].last, text[2 + 2 * i]);
    }
    network.created_at = network.updated_at = subnet.created_at = subnet.updated_at = env_wall(env) / NS_PER_US;
    network.revision = subnet.revision = 1;
    claim.holder = network_id;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    int         rc = txn ? 0 : -ENOMEM;
    if (txn) {
        txn_begin(txn, &n->rest.mirror, &arena);
        txn_require(txn, CONTROL_IF_MISSING, 0, "claim/first");
        txn_put(txn, &claim.base, "claim/first");
        txn_put(txn, &claim.base, "claim/flat/public");
        txn_put(txn, &network.base, "network/%s", network_id);
        neutron_grant_all(txn, "network", network_id, "", ACCESS_EXTERNAL, true);
        txn_put(txn, &subnet.base, "subnet/%s", subnet_id);
        put_first_pool(txn, network.created_at);
        if (n->options.starter)
            starter_put_network(n, txn, network.created_at);
        rc = txn_commit(txn);
    }
    arena_done(&arena);
    return rc == 0 || rc == -E_CONDITION ? 0 : error_set(err, rc, "the external network cannot be made: %s", error_text(rc));
}
