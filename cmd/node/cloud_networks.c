/* cmd/node/cloud_networks.c - the network service of a proxy; on other compute hosts only its records. */
#include <arpa/inet.h>
#include <ifaddrs.h>

#include "admin/cloud_host.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_machine.h"

/* --- A new cloud's external subnet. --- */

static bool is_taken(struct prefix prefix)
{
    struct ifaddrs *all = NULL;
    bool            taken = false;

    if (getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
        if (!a->ifa_addr || !a->ifa_netmask || a->ifa_addr->sa_family != AF_INET)
            continue;
        uint32_t      address = ntohl(((const struct sockaddr_in *)(const void *)a->ifa_addr)->sin_addr.s_addr);
        uint32_t      mask = ntohl(((const struct sockaddr_in *)(const void *)a->ifa_netmask)->sin_addr.s_addr);
        struct prefix own = { .first = { 4, address & mask }, .bits = __builtin_popcount(mask) };
        taken |= prefixes_overlap(own, prefix);
    }
    freeifaddrs(all);
    return taken;
}

/* The machine will have an address in it. Clouds on one machine differ in their ports, so the ports choose; with the known ones it is 172.24.4.0/24.
 * What an interface has already is passed over. */
static struct prefix external_subnet(const struct cloud_plan *plan)
{
    enum { FIRST = 0xac100000, COUNT = 4096, KNOWN = 2052, PORTS = 16 };   /* /24s of 172.16.0.0/12; services are in less than 16 ports. */
    struct prefix prefix = { .first.version = 4, .bits = 24 };
    uint32_t      number = plan->port_base ? plan->port_base / PORTS : KNOWN;

    for (uint32_t tries = 0; tries < COUNT; tries++) {
        prefix.first.number = FIRST + ((number + tries) % COUNT << 8);
        if (!is_taken(prefix))
            break;
    }
    return prefix;
}

/* On a worker, for the node's address may be a name. */
static void find_tunnel_address(void *arg)
{
    struct cloud *cloud = arg;
    const char   *node = cloud_node_address(cloud->plan, cloud->plan->node_id), *given = cloud->plan->tunnel_ip;
    bool          alone = !cloud->plan->stored && cloud->plan->node_count < 2;
    struct ip     address;

    if (given ? ip_parse(given, &address) || host_resolve(given, &address) : !alone && host_resolve(node, &address))
        ip_text(address, cloud->process->tunnel_ip);
}

static int apply_settings(const struct cloud *cloud, struct neutron_options *options, struct error *err)
{
    options->ipv6_tunnels = strchr(cloud->process->tunnel_ip, ':') != NULL;
    options->physical_mtu = (uint32_t)cloud->plan->physical_mtu;
    if (!cloud->members->settings)
        return 0;
    if (options->physical_mtu == 0)
        options->physical_mtu = cloud->members->settings->physical_mtu;
    if (cloud->members->settings->external_interface[0])   /* No invented subnet on a real network. */
        options->external = false;
    return host_parse_external(cloud->members->settings, options, err);
}

int cloud_networks_start(struct cloud *cloud, struct error *err)
{
    struct neutron_options options = { .env = cloud->env, .control = cloud->control, .identity = cloud->services->identity, .keys = cloud->services->object_keys,
                                       .starter = cloud->plan->private_network, .external = cloud->plan->node_count <= 1, .subnet = external_subnet(cloud->plan) };
    int rc = env_work(cloud->env, WORK_IO, find_tunnel_address, cloud);

    if (rc == 0)
        rc = apply_settings(cloud, &options, err);
    if (!cloud->plan->proxy)
        options = (struct neutron_options) { .env = cloud->env, .control = cloud->control, .records_only = true };
    if (rc == 0)
        rc = neutron_start(&options, &cloud->services->neutron, err);
    if (rc == 0)
        rc = cloud_machine_set_site(cloud, err);
    return rc || !cloud->plan->proxy ? rc : cloud_listen(cloud, RANK_NETWORK, neutron_handle, cloud->services->neutron, err);
}
