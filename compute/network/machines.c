/* compute/network/machines.c - see machines.h. */
#include "compute/network/machines.h"

#include <stdio.h>

#include "compute/network/private.h"

void neutron_set_site(struct neutron *neutron, const struct neutron_site *site)
{
    neutron->site = *site;
}

static bool has_left(const struct neutron_site *site, uint32_t node)
{
    return site->has_left && site->has_left(site->ctx, node);
}

/* A machine may join under the name of one that left. Release 0.5 writes no record of its machine. */
bool machine_has_left(const struct neutron_site *site, const struct mirror *mirror, const char *host)
{
    uint32_t named = site->node_named ? site->node_named(site->ctx, host) : 0;
    bool known = named != 0;

    if (named && !has_left(site, named))
        return false;
    MIRROR_EACH_BY(r, mirror, MACHINE, "host", host) {
        if (!has_left(site, MACHINE_OF(r)->node))
            return false;
        known = true;
    }
    return known;
}

static uint32_t find_node(const struct neutron *neutron, struct ip address, const char *text)
{
    const struct neutron_site *site = &neutron->site;

    MIRROR_EACH_BY(r, &neutron->rest.mirror, MACHINE, "addresses", text)
        if (!has_left(site, MACHINE_OF(r)->node))
            return MACHINE_OF(r)->node;
    return site->node_at ? site->node_at(site->ctx, address) : 0;
}

/* A node that has not started yet, or runs 0.5, is known by its RPC and tunnel addresses alone. */
bool machine_uses_address(const struct neutron *neutron, struct ip address, char ret[MACHINE_USE_MAX])
{
    const struct mirror *mirror = &neutron->rest.mirror;
    char text[IP_TEXT_MAX];

    ip_text(address, text);
    if (neutron->site.public_address && strcmp(neutron->site.public_address, text) == 0) {
        snprintf(ret, MACHINE_USE_MAX, "the cluster's public address");
        return true;
    }
    uint32_t node = find_node(neutron, address, text);
    if (node) {
        snprintf(ret, MACHINE_USE_MAX, "an address of node %u", node);
        return true;
    }
    MIRROR_EACH_BY(r, mirror, NETWORK_HOST, "tunnel_ip", text)
        if (!machine_has_left(&neutron->site, mirror, NETWORK_HOST_OF(r)->name)) {
            snprintf(ret, MACHINE_USE_MAX, "the tunnel address of host %.64s", NETWORK_HOST_OF(r)->name);
            return true;
        }
    return false;
}

/* --- Addresses that ports had first. --- */

static const Rs__NeutronClaim *find_claim(const struct mirror *mirror, const Rs__NeutronNetwork *network,
                                          struct ip address)
{
    char key[MIRROR_KEY_MAX], text[IP_TEXT_MAX];

    if (mirror_key(key, "%s/%s", network->id, ip_text(address, text)) != 0)
        return NULL;
    const struct mirror_record *claim = mirror_get(mirror, CLAIM, key);
    return claim ? CLAIM_OF(claim) : NULL;
}

static const char *const physical_types[] = {"flat", "vlan"};

const char *neutron_port_at(const struct neutron *neutron, struct ip address)
{
    const struct mirror *mirror = &neutron->rest.mirror;

    for (size_t i = 0; i < REST_COUNT(physical_types); i++)
        MIRROR_EACH_BY(r, mirror, NETWORK, "type", physical_types[i]) {
            const Rs__NeutronClaim *claim = find_claim(mirror, NETWORK_OF(r), address);
            if (claim)
                return claim->holder;
        }
    return NULL;
}

static json_t *describe_conflict(const struct mirror *mirror, const Rs__NeutronPort *port,
                                 const Rs__NeutronFixedIp *fixed, const char *use)
{
    const struct mirror_record *router = mirror_get(mirror, ROUTER, port->device_id);
    json_t *others = json_array();

    for (size_t i = 0; i < port->n_fixed_ips; i++)
        if (port->fixed_ips[i] != fixed)
            json_array_append_new(others, json_string(port->fixed_ips[i]->ip));
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:b}", "address", fixed->ip, "use",
                     use, "port", port->id, "project", port->project_id, "network", port->network_id,
                     "subnet", fixed->subnet_id, "owner", port->device_owner, "device", port->device_id,
                     "balancer", port->balancer_id, "others", others, "no_snat",
                     router && !ROUTER_OF(router)->enable_snat);
}

static void add_conflicts(const struct neutron *neutron, const char *network_id, json_t *conflicts)
{
    char use[MACHINE_USE_MAX];
    struct ip address;

    MIRROR_EACH_BY(r, &neutron->rest.mirror, PORT, "network_id", network_id) {
        const Rs__NeutronPort *port = PORT_OF(r);

        for (size_t i = 0; i < port->n_fixed_ips && json_array_size(conflicts) < MACHINE_CONFLICTS_MAX; i++)
            if (ip_parse(port->fixed_ips[i]->ip, &address) && machine_uses_address(neutron, address, use))
                json_array_append_new(
                    conflicts, describe_conflict(&neutron->rest.mirror, port, port->fixed_ips[i], use));
    }
}

json_t *neutron_address_conflicts(const struct neutron *neutron)
{
    json_t *conflicts = json_array();

    for (size_t i = 0; !neutron->site.rehearsal && i < REST_COUNT(physical_types); i++)
        MIRROR_EACH_BY(r, &neutron->rest.mirror, NETWORK, "type", physical_types[i])
            add_conflicts(neutron, NETWORK_OF(r)->id, conflicts);
    return conflicts;
}
