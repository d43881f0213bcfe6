/* See way_out.h. */
#include "compute/network/way_out.h"

#include "base/text.h"
#include "compute/network/gateway_report.h"
#include "compute/network/router.h"

static const Rs__NeutronHost *host_named(const struct mirror *mirror, const char *name)
{
    const struct mirror_record *record = mirror_get(mirror, NETWORK_HOST, name);

    return record ? NETWORK_HOST_OF(record) : NULL;
}

static const char *lost_link(const struct mirror *mirror, const char *host_name, const char *network_id)
{
    const struct mirror_record *network = mirror_get(mirror, NETWORK, network_id);
    const Rs__NeutronHost *host = host_named(mirror, host_name);

    if (!network || !host)
        return NULL;
    const char *physical = NETWORK_OF(network)->physical_network;
    if (gateway_is_blocked(mirror, host, network_id))
        return physical;
    return texts_have(host->links_down, host->n_links_down, physical) ? physical : NULL;
}

size_t neutron_ways_out(struct neutron *neutron, const char *network_id, const char *host,
                        struct way_out out[WAYS_OUT_MAX])
{
    const struct mirror *mirror = &neutron->rest.mirror;
    const struct mirror_record *network = mirror_get(mirror, NETWORK, network_id), *port = NULL;
    size_t count = 0;

    if (network && NETWORK_OF(network)->physical_network[0])
        out[count++] = (struct way_out){.host = host, .lost_link = lost_link(mirror, host, network_id)};
    while (count < WAYS_OUT_MAX) {
        port = mirror_by_both(mirror, PORT, "network_id", network_id, "device_owner", ROUTER_INTERFACE, port);
        if (!port)
            break;
        const struct mirror_record *record = mirror_get(mirror, ROUTER, PORT_OF(port)->device_id);
        const Rs__NeutronRouter *router = record ? ROUTER_OF(record) : NULL;
        if (router && router->admin_state_up && !router->parked && router->gateway_network_id[0])
            out[count++] = (struct way_out){router->id, router->host,
                                            lost_link(mirror, router->host, router->gateway_network_id)};
    }
    return count;
}

static bool accuses(const struct mirror *mirror, const char *witness, const char *other)
{
    const Rs__NeutronHost *host = host_named(mirror, witness);

    return host && texts_have(host->unreachable, host->n_unreachable, other);
}

bool neutron_hosts_are_apart(struct neutron *neutron, const char *a, const char *b)
{
    return accuses(&neutron->rest.mirror, a, b) || accuses(&neutron->rest.mirror, b, a);
}
