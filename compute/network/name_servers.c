/* compute/network/name_servers.c - see name_servers.h. */
#include "compute/network/name_servers.h"

#include "compute/network/router.h"

const Rs__NeutronPort *name_servers_gateway(const struct mirror *mirror, const Rs__NeutronSubnet *subnet)
{
    const struct mirror_record *r = NULL;

    /* IPv6 is not translated, so a private prefix might not reach the servers. */
    if (subnet->n_dns_nameservers || subnet->ip_version != 4)
        return NULL;
    while ((r = mirror_by_both(mirror, PORT, "network_id", subnet->network_id, "device_owner",
                               ROUTER_INTERFACE, r))) {
        const Rs__NeutronPort *port = PORT_OF(r);

        if (!port->n_fixed_ips || strcmp(port->fixed_ips[0]->ip, subnet->gateway_ip) != 0)
            continue;
        r = mirror_by_both(mirror, PORT, "device_id", port->device_id, "device_owner", ROUTER_GATEWAY, NULL);
        return r ? PORT_OF(r) : NULL;
    }
    return NULL;
}

const Rs__NeutronSubnet *name_servers_of(const struct mirror *mirror, const Rs__NeutronSubnet *subnet)
{
    const Rs__NeutronPort *gateway = name_servers_gateway(mirror, subnet);

    for (size_t i = 0; gateway && i < gateway->n_fixed_ips; i++) {
        const struct mirror_record *record = mirror_get(mirror, SUBNET, gateway->fixed_ips[i]->subnet_id);
        const Rs__NeutronSubnet *external = record ? SUBNET_OF(record) : NULL;

        if (external && external->ip_version == 4 && external->n_dns_nameservers &&
            !strchr(external->dns_nameservers[0], ':'))
            return external;
    }
    return subnet;
}
