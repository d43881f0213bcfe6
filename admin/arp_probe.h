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
    struct ip *known; /* Their answers do not count. An address that answers is added while there is room. */
    uint32_t known_count, known_max;
};
/* -EADDRINUSE: '*ret_used' has answered, and 'known' is full. -E_LIMIT: too many addresses. */
int arp_probe(const struct netlink_link *link, struct arp_search *search, struct ip *ret_used);

#endif
