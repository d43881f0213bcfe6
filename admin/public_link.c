/* admin/public_link.c - see public_link.h. */
#include "admin/public_link.h"

#include <net/if.h>
#include <stdlib.h>

#include "admin/arp_probe.h"
#include "admin/cloud_host.h"
#include "cluster/public_vote.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/neutron.h"

enum { HOST_BITS = 32, LOOPBACK_NET = 127, MULTICAST_NET = 224 };

int public_link_check(const char *address, const Rs__ClusterSettings *settings, struct error *err)
{
    struct neutron_options external = {0};
    struct ip ip = {0};
    uint32_t net = ip_parse(address, &ip) && ip.version == 4 ? (uint32_t)(ip.number >> 24) : 0;

    if (net == 0 || net == LOOPBACK_NET || net >= MULTICAST_NET)
        return error_set(err, -E_SYNTAX,
                         "the public address must be a unicast IPv4 address such as 192.0.2.10, not '%.60s'",
                         address);
    int rc = host_parse_external(settings, &external, err);
    if (rc || !external.external || !prefix_has(external.subnet, ip))
        return rc;
    if (!settings->external_range[0] || ip_equal(ip, external.gateway) ||
        (ip.number >= external.pool_first.number && ip.number <= external.pool_last.number))
        return error_set(err, -E_CONFLICT, "%s is the external network's gateway or in its --external-range",
                         address);
    return 0;
}

struct machine_addresses {
    struct netlink *netlink;
    struct netlink_address *all;
    uint32_t count;
    struct ip wanted;
};

static int read_addresses(struct machine_addresses *m, const char *address, struct error *err)
{
    *m = (struct machine_addresses){0};
    int rc = ip_parse(address, &m->wanted) ? netlink_open(&m->netlink) : -E_SYNTAX;
    if (rc == 0)
        rc = netlink_addresses(m->netlink, &m->all, &m->count);
    return rc ? error_set(err, rc, "cannot list this machine's addresses: %s", error_text(rc)) : 0;
}

static void free_addresses(struct machine_addresses *m)
{
    free(m->all);
    netlink_close(m->netlink);
}

static bool is_neighbour(const struct netlink_address *own, struct ip ip)
{
    uint32_t hosts = UINT32_MAX >> own->bits, host = (uint32_t)ip.number & hosts;

    return (own->address.number | hosts) == (ip.number | hosts) && host != 0 && host != hosts;
}

static int find_link(const struct machine_addresses *m, struct netlink_link *ret, struct error *err)
{
    char name[IF_NAMESIZE], text[IP_TEXT_MAX];
    bool found = false;

    ip_text(m->wanted, text);
    for (uint32_t i = 0; i < m->count; i++) {
        const struct netlink_address *own = &m->all[i];

        if (own->address.version != 4 || own->bits == HOST_BITS)
            continue;
        if (ip_equal(own->address, m->wanted))
            return error_set(err, -E_CONFLICT, "%s is this machine's own address; choose an unused one",
                             text);
        if (!found && is_neighbour(own, m->wanted) && if_indextoname((unsigned)own->link, name))
            found = netlink_link_get(m->netlink, name, ret) == 0 && ret->up && ret->carrier;
    }
    return found ? 0
                 : error_set(err, -E_CONFLICT,
                             "%s is not a host address in the subnet of a working interface of this machine",
                             text);
}

int public_link_usable(const char *address, struct error *err)
{
    struct machine_addresses m;
    struct netlink_link link;
    int rc = read_addresses(&m, address, err);

    if (rc == 0)
        rc = find_link(&m, &link, err);
    free_addresses(&m);
    return rc;
}

static int find_user(const struct machine_addresses *m, const struct netlink_link *link)
{
    for (uint32_t i = 0; i < m->count; i++)
        if (ip_equal(m->all[i].address, m->wanted))
            return -EADDRINUSE;
    return arp_probe(link, &(struct arp_search){.first = m->wanted, .last = m->wanted}, &(struct ip){0});
}

int public_link_unused(const char *address, struct error *err)
{
    struct machine_addresses m;
    struct netlink_link link = {0};
    int rc = read_addresses(&m, address, err);

    if (rc == 0)
        rc = find_link(&m, &link, err);
    int found = rc ? 0 : find_user(&m, &link);
    free_addresses(&m);
    if (found == -EADDRINUSE)
        return error_set(err, -E_CONFLICT, "%s is in use; choose an unused address", address);
    return found ? error_set(err, found, "cannot probe for %s: %s", address, error_text(found)) : rc;
}

/* The lifetime starts when the kernel gets it. If this thread stood still until then, it is set again. */
static int set_lifetime(struct env *env, struct netlink *netlink, const struct netlink_address *address,
                        int64_t stamp)
{
    for (uint32_t given = 0;;) {
        uint32_t allowed = public_vote_lifetime_s(stamp, env_now(env));

        if (allowed == 0) {
            (void)netlink_address(netlink, address, false);
            return -ETIMEDOUT;
        }
        if (allowed == given)
            return 0;
        int rc = netlink_address_lease(netlink, address, allowed);
        if (rc)
            return rc;
        given = allowed;
    }
}

int public_link_hold(struct env *env, const char *address, int64_t stamp, bool announce, struct error *err)
{
    struct machine_addresses m;
    struct netlink_link link = {0};
    int rc = read_addresses(&m, address, err);

    if (rc == 0)
        rc = find_link(&m, &link, err);
    if (rc == 0) {
        rc = set_lifetime(env, m.netlink, &(struct netlink_address){link.index, HOST_BITS, m.wanted}, stamp);
        if (rc)
            error_set(err, rc, "cannot add %s to %s: %s", address, link.name, error_text(rc));
    }
    if (rc == 0 && announce)
        (void)netlink_announce(&link, m.wanted); /* It is repeated. */
    free_addresses(&m);
    return rc;
}

int public_link_drop(const char *address)
{
    struct machine_addresses m;
    int rc = read_addresses(&m, address, NULL);

    for (uint32_t i = 0; rc == 0 && i < m.count; i++)
        if (m.all[i].bits == HOST_BITS && ip_equal(m.all[i].address, m.wanted))
            rc = netlink_address(m.netlink, &m.all[i], false);
    free_addresses(&m);
    return rc;
}
