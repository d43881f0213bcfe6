/* admin/arp_probe.h - finds IPv4 addresses that other machines on a link use. Blocks: for workers and commands.
 *
 * The probes are those of RFC 5227, which change no neighbour's cache. */
#ifndef ADMIN_ARP_PROBE_H
#define ADMIN_ARP_PROBE_H

#include "compute/network/agent/netlink.h"

enum { ARP_PROBE_ADDRESSES_MAX = 4096 };

struct arp_search {
    struct ip first, last;
    const struct netlink_address *own; /* Of this machine, which may have a second interface on the link. */
    uint32_t own_count;
    struct ip expected; /* Its answer does not count. Version 0: none. */
};
/* -EADDRINUSE: '*ret_used' has answered. -E_LIMIT: too many addresses. */
int arp_probe(const struct netlink_link *link, const struct arp_search *search, struct ip *ret_used);

#endif
