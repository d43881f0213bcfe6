/* compute/network/nic_view.c - a server's port as its "addresses", its metadata and its network_data.json need it. */
#include "compute/network/name_servers.h"
#include "compute/network/private.h"

static const char *copy(struct arena *arena, const char *text, bool *ok)
{
    char *own = arena_str(arena, slice_str(text));
    *ok &= own != NULL;
    return own;
}

/* Texts ended by NULL. */
static const char **copy_all(struct arena *arena, char *const *texts, size_t count, bool *ok)
{
    const char **all = arena_array(arena, const char *, count + 1);

    *ok &= all != NULL;
    for (size_t i = 0; all && i < count; i++)
        all[i] = copy(arena, texts[i], ok);
    return all;
}

static const char *floating_of(const struct mirror *mirror, const Rs__NeutronPort *port, const char *ip)
{
    const struct mirror_record *r = NULL;

    while ((r = mirror_by(mirror, FLOATING_IP, "port_id", port->id, r)) != NULL)
        if (strcmp(FLOATING_IP_OF(r)->fixed_ip, ip) == 0)
            return FLOATING_IP_OF(r)->address;
    return NULL;
}

static void view_address(const struct mirror *mirror, const Rs__NeutronPort *port, const Rs__NeutronFixedIp *fixed, struct arena *arena,
                         struct neutron_address *a, bool *ok)
{
    const struct mirror_record *record = mirror_get(mirror, SUBNET, fixed->subnet_id);
    const Rs__NeutronSubnet    *subnet = record ? SUBNET_OF(record) : NULL;
    const char                 *floating = floating_of(mirror, port, fixed->ip);

    a->ip = copy(arena, fixed->ip, ok);
    a->version = strchr(fixed->ip, ':') ? 6 : 4;
    a->floating = floating ? copy(arena, floating, ok) : NULL;
    a->subnet_id = copy(arena, fixed->subnet_id, ok);
    a->cidr = copy(arena, subnet ? subnet->cidr : "", ok);
    a->gateway = copy(arena, subnet ? subnet->gateway_ip : "", ok);
    a->dhcp = subnet && subnet->enable_dhcp;
    a->v6_mode = copy(arena, subnet ? subnet->ipv6_address_mode : "", ok);
    const Rs__NeutronSubnet *servers = subnet ? name_servers_of(mirror, subnet) : NULL;
    a->dns = copy_all(arena, servers ? servers->dns_nameservers : NULL, servers ? servers->n_dns_nameservers : 0, ok);
    size_t       count = subnet ? subnet->n_host_routes : 0;
    const char **routes = arena_array(arena, const char *, 2 * count + 1);
    *ok &= routes != NULL;
    for (size_t i = 0; routes && i < count; i++) {
        routes[2 * i] = copy(arena, subnet->host_routes[i]->destination, ok);
        routes[2 * i + 1] = copy(arena, subnet->host_routes[i]->nexthop, ok);
    }
    a->routes = routes;
}

static const char **view_groups(const struct mirror *mirror, const Rs__NeutronPort *port, struct arena *arena, bool *ok)
{
    const char **names = arena_array(arena, const char *, port->n_security_groups + 1);
    size_t       count = 0;

    *ok &= names != NULL;
    for (size_t i = 0; names && i < port->n_security_groups; i++) {
        const struct mirror_record *group = mirror_get(mirror, SECURITY_GROUP, port->security_groups[i]);
        if (group)
            names[count++] = copy(arena, SECURITY_GROUP_OF(group)->name, ok);
    }
    return names;
}

int neutron_nic_get(struct neutron *n, const char *port_id, struct arena *arena, struct neutron_nic *ret)
{
    const struct mirror        *mirror = &n->rest.mirror;
    const struct mirror_record *record = mirror_get(mirror, PORT, port_id), *network;
    const Rs__NeutronPort      *port = record ? PORT_OF(record) : NULL;
    bool                        ok = true;

    if (port == NULL || (network = mirror_get(mirror, NETWORK, port->network_id)) == NULL)
        return -ENOENT;
    struct neutron_nic nic = {
        .port_id = copy(arena, port->id, &ok), .network_id = copy(arena, port->network_id, &ok), .network = copy(arena, NETWORK_OF(network)->name, &ok),
        .project = copy(arena, port->project_id, &ok), .mac = copy(arena, port->mac, &ok), .status = copy(arena, port->status, &ok),
        .server_id = copy(arena, port->device_id, &ok), .dns_domain = copy(arena, NETWORK_OF(network)->dns_domain, &ok), .mtu = NETWORK_OF(network)->mtu,
        .groups = view_groups(mirror, port, arena, &ok), .address = arena_array(arena, struct neutron_address, port->n_fixed_ips + 1),
        .addresses = (uint32_t)port->n_fixed_ips,
    };
    ok &= nic.address != NULL;
    for (uint32_t i = 0; ok && i < nic.addresses; i++)
        view_address(mirror, port, port->fixed_ips[i], arena, &nic.address[i], &ok);
    if (!ok)
        return -ENOMEM;
    *ret = nic;
    return 0;
}
