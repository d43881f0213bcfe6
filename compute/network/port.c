/* compute/network/port.c - ports that the service itself makes and takes away; those of clients are in port_api.c. */
#include "compute/network/ipam.h"
#include "proto/group_policy.pb-c.h"

Rs__NeutronPort *port_make(struct rest_call *call, const struct port_want *want)
{
    Rs__NeutronPort *port = arena_new(call->arena, Rs__NeutronPort);

    if (port == NULL) {
        rest_no_memory(call);
        return NULL;
    }
    rs__neutron_port__init(port);
    port->id = want->id ? rest_str(call, want->id) : rest_new_id(call);
    port->network_id = rest_str(call, want->network_id);
    port->project_id = rest_str(call, want->project ? want->project : "");
    port->name = rest_str(call, want->name ? want->name : "");
    port->device_id = rest_str(call, want->device_id ? want->device_id : "");
    port->device_owner = rest_str(call, want->device_owner);
    port->admin_state_up = true;
    port->vnic_type = "normal";
    port->status = "DOWN";
    port->created_at = port->updated_at = rest_now_us(call);
    port->revision = 1;
    if (port_take_mac(call, port) || port_address(call, port, want->ips, want->ip_count))
        return NULL;
    txn_put(call->txn, &port->base, "port/%s", port->id);
    return port;
}

/* A policy target outlives its port, which goes with a server that made it. */
static void leave_targets(struct rest_call *call, const char *port_id)
{
    MIRROR_EACH_BY(r, call->mirror, GBP_TARGET, "port_id", port_id) {
        Rs__GbpTarget *target = txn_edit(call->txn, GBP_TARGET, record_text(r->message, "id"));
        if (target == NULL)
            continue;
        target->port_id = "";
        target->revision++;
        target->updated_at = rest_now_us(call);
        txn_set(call->txn, GBP_TARGET, target->id, &target->base);
    }
}

void port_drop(struct rest_call *call, const struct mirror_record *record)
{
    leave_targets(call, PORT_OF(record)->id);
    rest_pass(call, PORT_OF(record)->network_id);
    port_unlink(call, PORT_OF(record), NULL);
    port_release(call, PORT_OF(record));
    txn_replace(call->txn, record, NULL);
}

static bool has_ip(const Rs__NeutronPort *port, const char *ip)
{
    for (size_t i = 0; port && i < port->n_fixed_ips; i++)
        if (strcmp(port->fixed_ips[i]->ip, ip) == 0)
            return true;
    return false;
}

static bool leads_nowhere(const char *port_id, const char *ip, const Rs__NeutronPort *port, const Rs__NeutronPort *now)
{
    return strcmp(port_id, port->id) == 0 && !has_ip(now, ip);
}

/* How many of its ports outside still lead somewhere; they come first. */
static size_t keep_forwardings(Rs__NeutronForwarding **forwardings, size_t count, const Rs__NeutronPort *port, const Rs__NeutronPort *now)
{
    size_t kept = 0;

    for (size_t i = 0; i < count; i++)
        if (!leads_nowhere(forwardings[i]->port_id, forwardings[i]->internal_ip, port, now))
            forwardings[kept++] = forwardings[i];
    return kept;
}

static bool is_touched(const Rs__NeutronFloatingIp *floating, const Rs__NeutronPort *port, const Rs__NeutronPort *now)
{
    for (size_t i = 0; i < floating->n_forwardings; i++)
        if (leads_nowhere(floating->forwardings[i]->port_id, floating->forwardings[i]->internal_ip, port, now))
            return true;
    return leads_nowhere(floating->port_id, floating->fixed_ip, port, now);
}

static void unlink_by(struct rest_call *call, const char *field, const Rs__NeutronPort *port, const Rs__NeutronPort *now)
{
    MIRROR_EACH_BY(r, call->mirror, FLOATING_IP, field, port->id) {
        Rs__NeutronFloatingIp *floating = is_touched(FLOATING_IP_OF(r), port, now) ? rest_copy(call, r) : NULL;
        if (floating == NULL)
            continue;
        floating->n_forwardings = keep_forwardings(floating->forwardings, floating->n_forwardings, port, now);
        if (floating->n_forwardings == 0)
            floating->port_id = floating->fixed_ip = floating->router_id = "";
        neutron_save(call, r, &floating->base);
    }
}

/* A floating IP has either a port or forwardings. */
void port_unlink(struct rest_call *call, const Rs__NeutronPort *port, const Rs__NeutronPort *now)
{
    unlink_by(call, "port_id", port, now);
    unlink_by(call, "forwardings.port_id", port, now);
}

/* --- What ports have without having asked for it. --- */

static bool has_dhcp(const Rs__NeutronSubnet *subnet) { return subnet->ip_version == 4 && subnet->enable_dhcp; }

static const struct mirror_record *dhcp_port_of(struct rest_call *call, const char *network_id)
{
    return mirror_by_both(call->mirror, PORT, "network_id", network_id, "device_owner", "network:dhcp", NULL);
}

enum { HIGH_ADDRESSES_MAX = 64 };

/* The highest free address of the subnet's last pool. NULL: none is free near the pool's end. */
static const char *high_address(struct rest_call *call, const Rs__NeutronSubnet *subnet)
{
    struct ip_range pools[SUBNET_POOLS_MAX];
    uint32_t        count = subnet_pools(subnet, pools);
    char            text[IP_TEXT_MAX];

    if (count == 0)
        return NULL;
    const struct ip_range *pool = &pools[count - 1];
    for (uint32_t i = 0; i < HIGH_ADDRESSES_MAX && i <= pool->last.number - pool->first.number; i++) {
        struct ip address = { pool->last.version, pool->last.number - i };
        if (subnet_address_is_free(call, subnet, address))
            return rest_str(call, ip_text(address, text));
    }
    return NULL;
}

/* 'now': a subnet that this call is changing; NULL: none. */
static int need_dhcp(struct rest_call *call, const char *network_id, const Rs__NeutronSubnet *now, bool high)
{
    struct subnet_set set;
    struct ip_want    wants[NEUTRON_SUBNETS_MAX];
    uint32_t          count = 0;

    subnets_of(call->mirror, network_id, &set);
    for (uint32_t i = 0; i < set.count; i++)
        if (has_dhcp(now && strcmp(now->id, set.subnet[i]->id) == 0 ? now : set.subnet[i]))
            wants[count++] = (struct ip_want) { .subnet_id = set.subnet[i]->id, .ip = high ? high_address(call, set.subnet[i]) : NULL };
    if (count == 0 || dhcp_port_of(call, network_id))
        return 0;
    /* Its id follows from the network's: of two requests that need it at the same time, one finds it the second time. */
    char *name = rest_str(call, arena_printf(call->arena, "dhcp-%s", network_id)), id[UUID_TEXT_MAX];
    neutron_id_from(name, id);
    if (txn_puts(call->txn, "port/%s", id))
        return 0;
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "port/%s", id);
    struct port_want want = { .id = id, .network_id = network_id, .device_id = name, .device_owner = "network:dhcp", .ips = wants, .ip_count = count };
    return port_make(call, &want) ? 0 : call->status;
}

int port_need_dhcp(struct rest_call *call, const char *network_id) { return need_dhcp(call, network_id, NULL, false); }
int port_need_high_dhcp(struct rest_call *call, const char *network_id) { return need_dhcp(call, network_id, NULL, true); }

static void count_bound(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__NeutronPort *port = (const Rs__NeutronPort *)record;

    mirror_add(adder, port->host[0] != '\0', "%s", port->network_id);
}

bool port_any_bound(const struct mirror *mirror, const char *network_id)
{
    static const struct mirror_counter bound = { PORT, count_bound };

    return mirror_sum(mirror, &bound, "%s", network_id) > 0;
}

bool port_is_in(const Rs__NeutronPort *port, const Rs__NeutronSubnet *subnet)
{
    for (size_t i = 0; i < port->n_fixed_ips; i++)
        if (strcmp(port->fixed_ips[i]->subnet_id, subnet->id) == 0)
            return true;
    return false;
}

/* A port may join several subnets in one request. */
static int join(struct rest_call *call, const struct mirror_record *record, const Rs__NeutronSubnet *subnet)
{
    bool             again = txn_puts(call->txn, "%s", record->key);
    Rs__NeutronPort *port = txn_edit(call->txn, PORT, PORT_OF(record)->id);

    if (port == NULL)
        return rest_no_memory(call);
    if (port_join(call, port, subnet))
        return call->status;
    if (again)
        txn_set(call->txn, PORT, port->id, &port->base);
    else
        neutron_save(call, record, &port->base);
    return 0;
}

int port_follow_subnet(struct rest_call *call, const Rs__NeutronSubnet *subnet)
{
    const struct mirror_record *r = NULL;
    bool                        own = subnet_is_auto(subnet);

    if (!own && !has_dhcp(subnet))
        return 0;
    rest_gate(call, subnet->network_id);   /* Who makes a port meanwhile does not know the subnet. */
    if (!own && dhcp_port_of(call, subnet->network_id) == NULL)
        return port_any_bound(call->mirror, subnet->network_id) ? need_dhcp(call, subnet->network_id, subnet, false) : 0;
    while ((r = mirror_owned(call->mirror, PORT, subnet->network_id, r)) != NULL) {
        if (own ? port_is_router(PORT_OF(r)) || port_is_dhcp(PORT_OF(r)) : !port_is_dhcp(PORT_OF(r)))
            continue;
        if (port_is_in(PORT_OF(r), subnet))
            continue;
        if (join(call, r, subnet))
            return call->status;
    }
    return 0;
}

static int leave(struct rest_call *call, const struct mirror_record *record, const char *subnet_id)
{
    Rs__NeutronPort *port = rest_copy(call, record);
    size_t           kept = 0;

    if (port == NULL)
        return call->status;
    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        if (strcmp(port->fixed_ips[i]->subnet_id, subnet_id) != 0)
            port->fixed_ips[kept++] = port->fixed_ips[i];
        else
            neutron_give(call, "%s/%s", port->network_id, port->fixed_ips[i]->ip);
    }
    port->n_fixed_ips = kept;
    port_unlink(call, PORT_OF(record), port);
    neutron_save(call, record, &port->base);
    return 0;
}

int port_leave_subnet(struct rest_call *call, const Rs__NeutronSubnet *subnet)
{
    const struct mirror_record *claim = NULL;

    while ((claim = mirror_owned(call->mirror, CLAIM, subnet->id, claim)) != NULL) {
        const struct mirror_record *port = mirror_get(call->mirror, PORT, CLAIM_OF(claim)->holder);
        if (port == NULL || txn_puts(call->txn, "%s", port->key) || txn_edit(call->txn, PORT, PORT_OF(port)->id) == NULL)
            continue;   /* This request changes or deletes it already. */
        if (!port_is_dhcp(PORT_OF(port)) && (!subnet_is_auto(subnet) || port_is_router(PORT_OF(port))))
            return rest_fail_as(call, 409, "SubnetInUse",
                                "Unable to complete operation on subnet %s: One or more ports have an IP allocation from this subnet.", subnet->id);
        if (leave(call, port, subnet->id))
            return call->status;
    }
    return 0;
}
