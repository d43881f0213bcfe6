/* compute/network/agent/netlink.h - links, addresses, routes and tracked connections of the calling thread's network namespace.
 *
 * For workers: every call blocks on the kernel, briefly. Errors are negative errno. */
#ifndef COMPUTE_NETWORK_AGENT_NETLINK_H
#define COMPUTE_NETWORK_AGENT_NETLINK_H

#include "compute/network/agent/want.h"

struct netlink;
int             netlink_open(struct netlink **ret);   /* In the namespace where the thread is now; it stays there. */
struct netlink *netlink_close(struct netlink *n);     /* Accepts NULL; returns NULL. */
uint32_t        netlink_changes(struct netlink *n);   /* Commands that succeeded since the last call. */

enum { NETLINK_NOTE_MAX = 256 };
struct netlink_link {
    char     name[NETWORK_NIC_MAX];
    int      index, master;           /* master 0: none. */
    uint32_t mtu;
    uint8_t  mac[6];
    bool     up, carrier, multi_queue;
    bool     bridge, shaped;          /* shaped: it has the queue of netlink_limit(). */
    uint32_t active;                  /* Of a bond: the index of the one link that it uses; 0: none, or several. */
    uint32_t vni;                     /* Of a VXLAN, */
    struct ip local;                  /* and its tunnel address. */
    char     note[NETLINK_NOTE_MAX];  /* What somebody wrote to it ("alias"). */
};
struct netlink_address {
    int       link, bits;
    struct ip address;
};
struct netlink_route {                /* With a gateway. */
    struct prefix to;
    struct ip     via;
    bool          marked;             /* Of the table WANT_ROUTE_MARK, not the main one. */
};
struct netlink_fdb {
    int       link;
    uint8_t   mac[6];
    struct ip to;
};
/* All of them, in an array for the caller to free(). */
int netlink_links(struct netlink *n, struct netlink_link **ret, uint32_t *ret_count);
int netlink_addresses(struct netlink *n, struct netlink_address **ret, uint32_t *ret_count);
int netlink_routes(struct netlink *n, struct netlink_route **ret, uint32_t *ret_count);
int netlink_fdb(struct netlink *n, struct netlink_fdb **ret, uint32_t *ret_count);   /* Of VXLAN devices. */

/* One link. -ENODEV. */
int netlink_link_get(struct netlink *n, const char *name, struct netlink_link *ret);

/* Makes a link of a kind that is made so (no tap), down and alone. 'space_fd': the namespace of a veth's other end; of the others
 * themselves, when it is not this one (-1). */
int netlink_link_make(struct netlink *n, const struct want_link *want, int space_fd);
int netlink_link_drop(struct netlink *n, int index);
/* Sets what differs: MTU, MAC, master, up or down. Links of bridges get no address of their own. */
int netlink_link_set(struct netlink *n, const struct netlink_link *is, const struct want_link *want, int master);
int netlink_link_up(struct netlink *n, int index);
int netlink_link_note(struct netlink *n, int index, const char *note);   /* -E_LIMIT. */

/* What leaves by a link is at most 'kbps' (1000 bits a second) and 'burst' bytes at once; 0: no limit any more. */
int netlink_limit(struct netlink *n, int link, uint32_t kbps, uint32_t burst);
/* What comes in by a link goes through 'wait' first; 0: it comes in at once. */
int netlink_divert(struct netlink *n, int link, int wait);

int netlink_address(struct netlink *n, const struct netlink_address *address, bool add);
/* Adds or renews an address that the kernel removes after so many seconds. */
int netlink_address_lease(struct netlink *n, const struct netlink_address *address, uint32_t seconds);
int netlink_route(struct netlink *n, const struct netlink_route *route, bool add);
/* Packets of this IP version with the mark WANT_ROUTE_MARK try the table of that number first. */
int netlink_mark_rule(struct netlink *n, int version);
/* Adds the route to the subnet of an address, as the kernel does with the address. */
int netlink_subnet_route(struct netlink *n, const struct netlink_address *address);
int netlink_fdb_entry(struct netlink *n, const struct netlink_fdb *entry, bool add);

/* A tracked connection, as its first packet was and as its replies are. */
struct netlink_flow {
    uint16_t  zone;
    uint8_t   protocol;
    struct ip from, to, reply_from, reply_to;
    uint16_t  port, reply_port;       /* Of 'to' and 'reply_from'; 0: the protocol has none. */
};
/* Ends the connections that 'ends' says so of; their next packet is a new one. */
int netlink_flows_end(bool (*ends)(void *ctx, const struct netlink_flow *flow), void *ctx, uint32_t *ret_count);

/* Tells the neighbours where an IPv4 address is now. */
int netlink_announce(const struct netlink_link *link, struct ip address);
/* A tap that stays when nobody has it open. 0 also when it is there. */
int netlink_tap_make(const char *name);
int netlink_tap_make_multi_queue(const char *name);

#endif
