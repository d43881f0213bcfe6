/* compute/network/ipam.c - see ipam.h. */
#include "base/text.h"
#include "compute/network/ipam.h"
#include "compute/network/router.h"

#include <stdio.h>
#include <stdlib.h>

/* --- Subnets. --- */

static int by_age(const void *a, const void *b)
{
    const Rs__NeutronSubnet *x = *(const Rs__NeutronSubnet *const *)a, *y = *(const Rs__NeutronSubnet *const *)b;
    return x->created_at != y->created_at ? (x->created_at > y->created_at) - (x->created_at < y->created_at) : strcmp(x->id, y->id);
}

void subnets_of(const struct mirror *mirror, const char *network_id, struct subnet_set *ret)
{
    const struct mirror_record *record = NULL;

    ret->count = 0;
    while (ret->count < NEUTRON_SUBNETS_MAX && (record = mirror_owned(mirror, SUBNET, network_id, record)) != NULL)
        ret->subnet[ret->count++] = SUBNET_OF(record);
    qsort(ret->subnet, ret->count, sizeof ret->subnet[0], by_age);
}

static bool is_auto_mode(const char *mode) { return strcmp(mode, "slaac") == 0 || strcmp(mode, "dhcpv6-stateless") == 0; }
bool subnet_is_auto(const Rs__NeutronSubnet *s) { return is_auto_mode(s->ipv6_address_mode) || is_auto_mode(s->ipv6_ra_mode); }

uint32_t subnet_pools(const Rs__NeutronSubnet *subnet, struct ip_range ret[SUBNET_POOLS_MAX])
{
    uint32_t count = 0;

    for (size_t i = 0; i < subnet->n_pools && count < SUBNET_POOLS_MAX; i++)
        if (ip_parse(subnet->pools[i]->start, &ret[count].first) && ip_parse(subnet->pools[i]->end, &ret[count].last))
            count++;
    return count;
}

/* --- One address. --- */

/* A tenant's network may have the same addresses as the machines, since it never meets them. So may any of a rehearsal. */
static const Rs__NeutronNetwork *physical_network_of(struct rest_call *call, const Rs__NeutronSubnet *subnet)
{
    const struct mirror_record *record = mirror_get(call->mirror, NETWORK, subnet->network_id);

    return record && NETWORK_OF(record)->physical_network[0] && !neutron_of(call)->site.rehearsal ? NETWORK_OF(record) : NULL;
}

static bool is_of_machine(struct rest_call *call, const Rs__NeutronSubnet *subnet, struct ip address)
{
    char use[MACHINE_USE_MAX];

    return physical_network_of(call, subnet) && machine_uses_address(neutron_of(call), address, use);
}

bool subnet_address_is_free(struct rest_call *call, const Rs__NeutronSubnet *subnet, struct ip address)
{
    char text[IP_TEXT_MAX], key[MIRROR_KEY_MAX];

    return mirror_key(key, "%s/%s", subnet->network_id, ip_text(address, text)) == 0 && !mirror_get(call->mirror, CLAIM, key) &&
           !txn_puts(call->txn, "claim/%s", key) && !is_of_machine(call, subnet, address);
}

struct taker {
    struct rest_call *call;
    Rs__NeutronPort  *port, old;              /* 'old' has the addresses it had; those that it keeps are taken off. */
    struct subnet_set subnets;
    uint32_t          room;                   /* Of port->fixed_ips. */
};

static int add(struct taker *t, const Rs__NeutronSubnet *subnet, const char *ip)
{
    Rs__NeutronFixedIp *fixed = arena_new(t->call->arena, Rs__NeutronFixedIp);

    if (fixed == NULL)
        return rest_no_memory(t->call);
    if (t->port->n_fixed_ips == t->room)
        return rest_fail_as(t->call, 400, "InvalidInput", "Invalid input for operation: Exceeded maximum amount of fixed ips per port.");
    rs__neutron_fixed_ip__init(fixed);
    fixed->subnet_id = rest_str(t->call, subnet->id);
    fixed->ip = rest_str(t->call, ip);
    t->port->fixed_ips[t->port->n_fixed_ips++] = fixed;
    const struct mirror_record *record = mirror_get(t->call->mirror, SUBNET, subnet->id);
    if (record && !txn_has(t->call->txn, CONTROL_IF_MOD_REVISION, "subnet/%s", subnet->id))
        txn_require_same(t->call->txn, record);   /* It stays as it is while this is decided. */
    return 0;
}

/* One that the port has already: by its text, or (NULL) any of the subnet that no machine has taken since. */
static bool keep(struct taker *t, const Rs__NeutronSubnet *subnet, const char *ip)
{
    for (size_t i = 0; i < t->old.n_fixed_ips; i++) {
        Rs__NeutronFixedIp *fixed = t->old.fixed_ips[i];
        if (strcmp(fixed->subnet_id, subnet->id) != 0 || (ip && strcmp(fixed->ip, ip) != 0))
            continue;
        struct ip address;
        if (!ip && ip_parse(fixed->ip, &address) && is_of_machine(t->call, subnet, address))
            continue;
        t->old.fixed_ips[i] = t->old.fixed_ips[--t->old.n_fixed_ips];
        add(t, subnet, fixed->ip);
        return true;
    }
    return false;
}

/* The gateway of a physical network is a machine out there, unless the network's owner puts a router or an appliance in its place. */
static bool is_foreign_gateway(const struct taker *t, const Rs__NeutronSubnet *subnet, const char *ip)
{
    const Rs__NeutronNetwork *network = strcmp(ip, subnet->gateway_ip) == 0 ? physical_network_of(t->call, subnet) : NULL;

    if (!network || strcmp(t->port->device_owner, ROUTER_INTERFACE) == 0)
        return false;
    return network->external || strcmp(t->port->project_id, network->project_id) != 0;
}

/* Every address that a port gets passes here. */
static bool take(struct taker *t, const Rs__NeutronSubnet *subnet, struct ip address, char text[IP_TEXT_MAX])
{
    ip_text(address, text);
    return subnet_address_is_free(t->call, subnet, address) && !is_foreign_gateway(t, subnet, text) &&
           neutron_take(t->call, subnet->id, t->port->id, "%s/%s", subnet->network_id, text);
}

static bool take_nth(struct taker *t, const Rs__NeutronSubnet *subnet, const struct ip_range *pools, uint64_t n, char text[IP_TEXT_MAX])
{
    for (;; pools++) {
        unsigned __int128 left = pools->last.number - pools->first.number;
        if (n <= left)
            return take(t, subnet, (struct ip) { pools->first.version, pools->first.number + n }, text);
        n -= (uint64_t)left + 1;
    }
}

/* Some free address of the pools. Low ones first, but not the very next, so that requests at the same time rarely want the same one; only when
 * luck finds none is everything looked through. */
static bool take_any(struct taker *t, const Rs__NeutronSubnet *subnet, char text[IP_TEXT_MAX])
{
    static const struct { uint64_t window, tries; } rounds[] = { { 16, 8 }, { 256, 16 }, { 65536, 32 }, { UINT64_MAX, 32 } };
    struct ip_range pools[SUBNET_POOLS_MAX];
    uint32_t        count = subnet_pools(subnet, pools);
    uint64_t        total = 0, most = (uint64_t)1 << 40;
    struct env     *env = t->call->rest->env;

    for (uint32_t i = 0; i < count; i++) {
        unsigned __int128 size = pools[i].last.number - pools[i].first.number;
        total = size >= most - total ? most : total + (uint64_t)size + 1;
    }
    for (uint32_t r = 0; total && r < REST_COUNT(rounds); r++) {
        uint64_t window = rounds[r].window < total ? rounds[r].window : total;
        for (uint64_t i = 0; i < rounds[r].tries; i++)
            if (take_nth(t, subnet, pools, env_random64(env) % window, text))
                return true;
    }
    /* There are no more records than this, so that a free one is found if there is any. */
    for (uint64_t i = 0; i < total && i <= MIRROR_RECORDS_MAX; i++)
        if (take_nth(t, subnet, pools, i, text))
            return true;
    return false;
}

/* --- What is wanted. --- */

/* Subnets may be for some kinds of ports only; those for this kind come before those for all. */
static bool serves(const Rs__NeutronSubnet *subnet, const char *owner)
{
    return texts_have(subnet->service_types, subnet->n_service_types, owner);
}

static bool is_usable(const struct taker *t, const Rs__NeutronSubnet *subnet, int version)
{
    bool special = false;

    if ((version && subnet->ip_version != version) || (subnet_is_auto(subnet) && !port_is_router(t->port)))
        return false;
    for (uint32_t i = 0; i < t->subnets.count; i++)
        special |= t->subnets.subnet[i]->ip_version == subnet->ip_version && serves(t->subnets.subnet[i], t->port->device_owner);
    return special ? serves(subnet, t->port->device_owner) : subnet->n_service_types == 0;
}

/* From any subnet of the version; 'must': there has to be one. */
static int take_version(struct taker *t, int version, bool must)
{
    char text[IP_TEXT_MAX];
    bool full = false;

    for (uint32_t i = 0; i < t->subnets.count; i++)
        if (is_usable(t, t->subnets.subnet[i], version) && keep(t, t->subnets.subnet[i], NULL))
            return t->call->status;
    for (uint32_t i = 0; i < t->subnets.count; i++) {
        const Rs__NeutronSubnet *subnet = t->subnets.subnet[i];
        if (!is_usable(t, subnet, version))
            continue;
        if (take_any(t, subnet, text))
            return add(t, subnet, text);
        full = true;
    }
    if (!full && !must)
        return 0;
    return rest_fail_as(t->call, 409, "IpAddressGenerationFailure", "No more IP addresses available on network %s.", t->port->network_id);
}

static int take_auto(struct taker *t, const Rs__NeutronSubnet *subnet)
{
    struct prefix prefix;
    struct ip     address;
    char          text[IP_TEXT_MAX];

    if (!prefix_parse(subnet->cidr, &prefix, NULL) || !ip_of_mac(prefix, t->port->mac, &address))
        return 0;
    if (keep(t, subnet, ip_text(address, text)))
        return t->call->status;
    if (!take(t, subnet, address, text))
        return rest_fail_as(t->call, 409, "IpAddressAlreadyAllocated", "IP address %s already allocated in subnet %s", text, subnet->id);
    return add(t, subnet, text);
}

static const Rs__NeutronSubnet *find_subnet(const struct taker *t, const char *id)
{
    for (uint32_t i = 0; i < t->subnets.count; i++)
        if (strcmp(t->subnets.subnet[i]->id, id) == 0)
            return t->subnets.subnet[i];
    return NULL;
}

static const Rs__NeutronSubnet *subnet_with(const struct taker *t, struct ip address)
{
    struct prefix prefix;

    for (uint32_t i = 0; i < t->subnets.count; i++)
        if (prefix_parse(t->subnets.subnet[i]->cidr, &prefix, NULL) && prefix_has(prefix, address))
            return t->subnets.subnet[i];
    return NULL;
}

static bool is_host(const Rs__NeutronSubnet *subnet, struct ip address)
{
    struct prefix prefix;

    if (!prefix_parse(subnet->cidr, &prefix, NULL) || !prefix_has(prefix, address))
        return false;
    if (prefix.first.version == 6)
        return prefix.bits >= 127 || address.number != prefix.first.number;
    return prefix.bits >= 31 || (address.number != prefix.first.number && address.number != prefix_last(prefix).number);
}

static int take_exactly(struct taker *t, const Rs__NeutronSubnet *subnet, const char *wanted)
{
    struct rest_call *call = t->call;
    struct ip         address;
    char              text[IP_TEXT_MAX];

    if (!ip_parse(wanted, &address))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: '%.50s' is not a valid IP address.", wanted);
    if (subnet == NULL && (subnet = subnet_with(t, address)) == NULL)
        return rest_fail_as(call, 400, "InvalidIpForNetwork", "IP address %s is not a valid IP for any of the subnets on the specified network.", wanted);
    if (!is_host(subnet, address))
        return rest_fail_as(call, 400, "InvalidIpForSubnet", "IP address %s is not a valid IP for the specified subnet.", wanted);
    ip_text(address, text);
    if (keep(t, subnet, text))
        return call->status;
    if (subnet_is_auto(subnet) && !port_is_router(t->port)) {
        struct prefix prefix;
        struct ip     own;
        prefix_parse(subnet->cidr, &prefix, NULL);
        if (!ip_of_mac(prefix, t->port->mac, &own) || !ip_equal(own, address))
            return rest_fail_as(call, 400, "AllocationOnAutoAddressSubnet",
                                "IPv6 address %s can not be directly assigned to a port on subnet %s as the subnet is configured for automatic addresses",
                                text, subnet->id);
    }
    if (!take(t, subnet, address, text))
        return rest_fail_as(call, 409, "IpAddressAlreadyAllocated", "IP address %s already allocated in subnet %s", text, subnet->id);
    return add(t, subnet, text);
}

static int take_want(struct taker *t, const struct ip_want *want)
{
    const char              *id = want->subnet_id ? want->subnet_id : "", *ip = want->ip ? want->ip : "";
    const Rs__NeutronSubnet *subnet = id[0] ? find_subnet(t, id) : NULL;
    char                     text[IP_TEXT_MAX];

    if (id[0] && subnet == NULL)
        return rest_fail_as(t->call, 400, "InvalidInput", "Invalid input for operation: Failed to create port on network %s, because fixed_ips included "
                            "invalid subnet %.64s.", t->port->network_id, id);
    if (ip[0])
        return take_exactly(t, subnet, ip);
    if (subnet == NULL)
        return take_version(t, want->version, true);
    if (subnet_is_auto(subnet) && !port_is_router(t->port))
        return take_auto(t, subnet);
    if (keep(t, subnet, NULL))
        return t->call->status;
    if (!take_any(t, subnet, text))
        return rest_fail_as(t->call, 409, "IpAddressGenerationFailure", "No more IP addresses available on network %s.", t->port->network_id);
    return add(t, subnet, text);
}

/* --- Ports. --- */

bool port_is_router(const Rs__NeutronPort *port)
{
    return strncmp(port->device_owner, "network:router", strlen("network:router")) == 0;
}

bool port_is_dhcp(const Rs__NeutronPort *port)
{
    return strcmp(port->device_owner, "network:dhcp") == 0;
}

static int take_all(struct taker *t, const struct ip_want *wants, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)   /* First what is named, lest chance takes it. */
        if (wants[i].ip && wants[i].ip[0] && take_want(t, &wants[i]))
            return t->call->status;
    for (uint32_t i = 0; i < count; i++)
        if (!(wants[i].ip && wants[i].ip[0]) && take_want(t, &wants[i]))
            return t->call->status;
    if (wants == NULL && (take_version(t, 4, false) || take_version(t, 6, false)))
        return t->call->status;
    for (uint32_t i = 0; i < t->subnets.count && !port_is_router(t->port) && !port_is_dhcp(t->port); i++)
        if (subnet_is_auto(t->subnets.subnet[i]) && !port_is_in(t->port, t->subnets.subnet[i]) && take_auto(t, t->subnets.subnet[i]))
            return t->call->status;
    return 0;
}

int port_address(struct rest_call *call, Rs__NeutronPort *port, const struct ip_want *wants, uint32_t count)
{
    struct taker taker = { 0 }, *t = &taker;

    if (count > PORT_IPS_MAX && !port_is_dhcp(port))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for operation: Exceeded maximum amount of fixed ips per port.");
    t->call = call;
    t->port = port;
    t->old = *port;
    subnets_of(call->mirror, port->network_id, &t->subnets);
    t->room = PORT_IPS_MAX + t->subnets.count;
    port->n_fixed_ips = 0;
    port->fixed_ips = arena_array(call->arena, Rs__NeutronFixedIp *, t->room);
    if (port->fixed_ips == NULL)
        return rest_no_memory(call);
    if (!txn_has(call->txn, CONTROL_IF_EXISTS, "network/%s", port->network_id))
        txn_require(call->txn, CONTROL_IF_EXISTS, 0, "network/%s", port->network_id);
    rest_pass(call, port->network_id);
    if (take_all(t, wants, count))
        return call->status;
    for (size_t i = 0; i < t->old.n_fixed_ips; i++)
        neutron_give(call, "%s/%s", port->network_id, t->old.fixed_ips[i]->ip);
    return call->status;
}

static bool take_last(struct taker *t, const Rs__NeutronSubnet *subnet, char text[IP_TEXT_MAX])
{
    struct ip_range pools[SUBNET_POOLS_MAX];
    uint32_t        count = subnet_pools(subnet, pools);

    if (count == 0)
        return false;
    pools[0].first = pools[0].last = pools[count - 1].last;
    return take_nth(t, subnet, pools, 0, text);
}

int port_join(struct rest_call *call, Rs__NeutronPort *port, const Rs__NeutronSubnet *subnet)
{
    struct taker taker = { 0 }, *t = &taker;
    char         text[IP_TEXT_MAX];

    t->call = call;
    t->port = port;
    t->room = (uint32_t)port->n_fixed_ips + 1;
    Rs__NeutronFixedIp **more = arena_array(call->arena, Rs__NeutronFixedIp *, t->room);
    if (more == NULL)
        return rest_no_memory(call);
    if (port->n_fixed_ips)
        memcpy(more, port->fixed_ips, port->n_fixed_ips * sizeof *more);
    port->fixed_ips = more;
    if (subnet_is_auto(subnet) && !port_is_router(port))
        return take_auto(t, subnet);
    /* A DHCP port without an address has outlived its subnets. Restored ports may want their low addresses back. */
    bool outlived = port_is_dhcp(port) && port->n_fixed_ips == 0;
    if (!(outlived && take_last(t, subnet, text)) && !take_any(t, subnet, text))
        return rest_fail_as(call, 409, "IpAddressGenerationFailure", "No more IP addresses available on network %s.", port->network_id);
    return add(t, subnet, text);
}

void port_release(struct rest_call *call, const Rs__NeutronPort *port)
{
    for (size_t i = 0; i < port->n_fixed_ips; i++)
        neutron_give(call, "%s/%s", port->network_id, port->fixed_ips[i]->ip);
    neutron_give(call, "%s/%s", port->network_id, port->mac);
}

int port_take_mac(struct rest_call *call, Rs__NeutronPort *port)
{
    char mac[18];

    if (port->mac[0]) {
        if (!neutron_take(call, "", port->id, "%s/%s", port->network_id, port->mac))
            return rest_fail_as(call, 409, "MacAddressInUse", "Unable to complete operation for network %s. The mac address %s is in use.",
                                port->network_id, port->mac);
        return 0;
    }
    for (int try = 0; try < 16; try++) {
        uint32_t n = (uint32_t)env_random64(call->rest->env);
        snprintf(mac, sizeof mac, "fa:16:3e:%02x:%02x:%02x", n >> 16 & 0xff, n >> 8 & 0xff, n & 0xff);
        if (neutron_take(call, "", port->id, "%s/%s", port->network_id, mac)) {
            port->mac = rest_str(call, mac);
            return 0;
        }
    }
    return rest_fail_as(call, 503, "NetworkMacAddressGenerationFailure", "Unable to generate unique mac on network %s.", port->network_id);
}
