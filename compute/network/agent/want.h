/* compute/network/agent/want.h - what this host should have, derived from the records. Pure: no I/O, no clock, no state.
 *
 *   main      bridges, VXLAN, taps, and one end of each veth; the filters of ports      "rs-1f2e3d4c", or the machine's own namespace
 *   machine   in `dev`: the outer end of an external network's veth                      the machine's own
 *   dhcp      a network's DHCP and DNS server, and the metadata service for its guests   "rs-1f2e3d4c-dhcp-NETWORK"
 *   router    interfaces, NAT, routes, router advertisements, metadata                   "rs-1f2e3d4c-router-ROUTER"
 *   balancer  a load balancer's ports, for its HAProxy                                   "rs-1f2e3d4c-lb-LOADBALANCER"
 *   share     a share's port, for its NFS server                                         "rs-1f2e3d4c-share-SHARE"
 *
 * Names of links: "rsK-" and the first 11 characters of a record's id. K is b: bridge of a network, x: its VXLAN, m: its veth to the machine,
 * d: its DHCP server's veth, t: tap of a port, i: where it waits for its turn to send, r: veth of a router's port. Both ends of a veth between our namespaces have the same name. */
#ifndef COMPUTE_NETWORK_AGENT_WANT_H
#define COMPUTE_NETWORK_AGENT_WANT_H

#include "base/text.h"
#include "base/ip.h"
#include "compute/network/agent/agent.h"
#include "compute/network/private.h"

enum {
    WANT_NAME_MAX = 80,                     /* Of a namespace. */
    WANT_BYTES_MAX = 256 * 1024 * 1024,     /* Memory of it all. */
    WANT_TEXT_MAX = 32 * 1024 * 1024,       /* Of one ruleset or configuration. */
    WANT_VXLAN_PORT = 4789,
    WANT_ROUTE_MARK = 100,                  /* And the number of their routing table. */
    WANT_ZONES = 65535                      /* Of connection tracking: one a bridge. */
};
#define WANT_METADATA "169.254.169.254"

enum want_type { WANT_MAIN, WANT_MACHINE, WANT_DHCP, WANT_ROUTER, WANT_BALANCER, WANT_FILE_SHARE };
enum want_kind {
    WANT_BRIDGE, WANT_VXLAN, WANT_TAP,
    WANT_VETH,          /* Makes both ends; the other one goes to the space 'inner'. */
    WANT_END,           /* That other end, which the main space makes. */
    WANT_GIVEN,         /* An interface of the machine that an operator named: never made, never deleted. */
    WANT_WAIT,          /* What comes from a guest goes through here, for a limit only holds on a way out (ifb). */
    WANT_VLAN,          /* The frames of such an interface, named 'inner_name', with the tag 'vni'. */
    WANT_SHARE          /* All frames of one, when the bridges are in another namespace. */
};
struct want_link {
    struct want_link *next;
    char              name[NETWORK_NIC_MAX], master[NETWORK_NIC_MAX];
    enum want_kind    kind;
    bool              up;
    bool              failed;               /* Of the maker: it carries no frames. */
    bool              set_mode, multi_queue;   /* Of a tap. Without 'set_mode' it keeps its mode, which the maker writes here. */
    uint32_t          mtu, vni;
    uint8_t           mac[6];               /* Zeros: any. */
    char              inner[WANT_NAME_MAX], inner_name[NETWORK_NIC_MAX];   /* Of WANT_VETH; inner "": the machine's own namespace. */
    struct ip    local;                /* Of WANT_VXLAN. */
    uint32_t          kbps, burst;          /* Limit of what leaves by it: 1000 bits a second, and bytes at once; 0: none. */
    char              wait[NETWORK_NIC_MAX];   /* What comes in by it goes through this link first; "": through none. */
};
struct want_address {
    struct want_address *next;
    char                 link[NETWORK_NIC_MAX];
    struct ip       address;
    int                  bits;
    bool                 announce;          /* Neighbours may know it at another place. */
};
struct want_route {
    struct want_route *next;
    struct prefix      to;
    struct ip     via;
    bool               marked;              /* It is for packets with the mark WANT_ROUTE_MARK alone. */
};
struct want_nat {                           /* What is 'outer' outside is 'inner' inside. Connections that say otherwise are ended. */
    struct want_nat *next;
    struct ip   outer, inner;
    uint8_t          protocol;              /* Of a port forwarding; 0: it is the whole address. */
    uint16_t         outer_port, inner_port;
};
struct want_prefix {
    struct want_prefix *next;
    struct prefix       prefix;
};
struct want_fdb {                           /* Frames for 'mac' (zeros: for everybody) go to the host 'to', too. */
    struct want_fdb *next;
    char             link[NETWORK_NIC_MAX];
    uint8_t          mac[6];
    struct ip   to;
};
struct want_space {
    struct want_space   *next;
    char                 name[WANT_NAME_MAX];   /* "": the process's own namespace. */
    enum want_type       type;
    const char          *id;                /* Of the network or router. */
    struct want_link    *links, **last_link;
    struct want_address *addresses, **last_address;
    struct want_route   *routes, **last_route;
    struct want_fdb     *fdb, **last_fdb;
    struct want_nat     *nat;
    struct ip       source;            /* Of a router: who has no address outside has this one there. */
    bool                 snat;              /* False: only between guests. */
    struct want_prefix  *inside, *external, *tunnelled;   /* IPv4 behind a router's interfaces, on its gateway's link, and behind its VPNs. */
    struct text          rules;             /* For nft, replacing what was there in one transaction. */
    struct text          conf, hosts, options, names;   /* Of dnsmasq; conf empty: none runs here. */
    struct ip            relay;             /* Where a DNS relay listens; version 0: none does. */
    int64_t              generation;        /* Of a load balancer. */
    uint32_t             advertised;        /* IPv6 prefixes. */
    bool                 metered;           /* Its rules count under labels. */
    uint64_t             hash;              /* Of links, addresses, routes and FDB. */
    int                  rc;                /* Of the maker: 0 when it is so. */
};
/* Ports that this host makes: who waits for them, and whose status it writes. */
struct want_port {
    struct want_port  *next;
    const char        *id, *where;          /* where: its network's id, or its router's. */
    struct network_tap tap;                 /* name "": of a router. */
    bool               up;                  /* Else an admin switched it off. */
    bool               shared;              /* A DHCP port, which every host has: one host's trouble does not change its status. */
    bool               remote;              /* Its network goes on beyond this host, */
    const struct want_link *uplink, *link;  /* by this link (NULL: there is none). Its tap, or NULL. */
    bool               coming;              /* The other host says what its status is. */
    uint64_t           revision;            /* Of its router or load balancer, if it is claimed (claim.h); else 0. */
    const struct claim_key *claim_key;      /* Set with 'revision', once the cloud has its secret. */
    uint32_t           key;                 /* In CLAIM_SET while its router or load balancer is disconnected; 0: it has none. */
};

struct interest {                           /* See interest.h. */
    uint64_t *hash;
    size_t    count, capacity;
};

struct want {
    struct interest    interest;
    struct arena       arena;
    struct want_space *spaces, **last_space;   /* The main one first; NULL: nothing is wanted. */
    struct want_port  *ports, **last_port;
    struct text        tunnel_rules;        /* Of tunnels.h, for the machine's namespace if the main one is another; empty: none. */
    struct want_firewall *firewalls;        /* See firewall.h. */
    struct want_vpn   *vpns;                   /* See vpn.h. */
    uint32_t           port_count;
};
struct want_options {
    const struct mirror *mirror;
    const char          *host, *netns, *tunnel_ip, *physical, *directory;   /* As network_agent_options. */
    bool                 nat;
    bool                 fenced;      /* It is cut off: whatever fails over is not to be here. */
    struct neutron_site  site;
};
/* NULL: no memory. */
struct want *want_new(const struct want_options *options);
struct want *want_free(struct want *want);   /* Accepts NULL; returns NULL. */

/* --- Between the files that put it together. --- */
struct want_net {
    const Rs__NeutronNetwork  *network;
    const Rs__NeutronPort    **ports;       /* All of it, sorted by id, on whatever host. */
    uint32_t                   port_count;
    const Rs__NeutronSubnet  **subnets;
    uint32_t                   subnet_count;
    bool                       here, guests;   /* Ports, and taps, on this host. */
    uint32_t                   zone, mtu;
    bool                       remote;      /* As in want_port. */
    const struct want_link    *uplink;
    const Rs__NeutronPort     *diverted_to; /* Of dns.h, like the next two. */
    struct dns_name           *names;
    struct dns_tally         **tallies;
    char                       bridge[NETWORK_NIC_MAX];
    char                       machine[NETWORK_NIC_MAX];   /* Outer end of the veth to the machine; "": none. */
};
struct want_draft {
    const struct want_options *options;
    struct want               *want;
    struct arena              *arena;
    struct want_space         *main, *outer;   /* outer: the machine's, or NULL. */
    struct want_net           *nets;        /* Those with a port on this host, sorted by id. */
    uint32_t                   net_count;
    const Rs__NeutronPort    **ports;       /* Of those networks, sorted by network and id. */
    uint32_t                   port_count;
    struct dns_account        *dns_accounts;   /* Of dns.h, like the next. */
    size_t                     dns_bytes;
    struct ip                  resolver;    /* The DNS relay of nat.h; version 0: none. */
    bool                       failed;      /* No memory. */
};
/* Is something that the records put on 'host' to run here? 'ha': it fails over, so not while this host is fenced. */
bool want_carries(const struct want_draft *draft, const char *host, bool ha);
bool want_is_router_port(const Rs__NeutronPort *port);
/* The host whose agent makes the port; "": nobody's. */
const char *want_port_host(const struct want_draft *draft, const Rs__NeutronPort *port);
bool        want_port_here(const struct want_draft *draft, const Rs__NeutronPort *port);
struct want_net  *want_net_of(const struct want_draft *draft, const char *network_id);
const Rs__NeutronSubnet *want_subnet_of(const struct want_draft *draft, const char *subnet_id);
void              want_name(char out[NETWORK_NIC_MAX], char kind, const char *id);
struct want_space *want_space_add(struct want_draft *draft, enum want_type type, const char *id);
struct want_link  *want_link_add(struct want_draft *draft, struct want_space *space, enum want_kind kind, const char *name);
/* A veth from the bridge of 'net' into 'space'; the link there. */
struct want_link  *want_veth_add(struct want_draft *draft, struct want_net *net, struct want_space *space, const char *name);
void want_address_add(struct want_draft *draft, struct want_space *space, const char *link, struct ip address, int bits, bool announce);
struct want_route *want_route_add(struct want_draft *draft, struct want_space *space, struct prefix to, struct ip via);
void want_made(struct want_draft *draft, const struct want_net *net, const Rs__NeutronPort *port, const struct want_link *tap);   /* Its status is ours to tell. */
bool want_mac(const char *text, uint8_t ret[6]);
void want_text(struct text *text, const char *format, ...) PRINTF_LIKE(2, 3);

/* filter.c: who may send what from, and to, the taps of this host. */
void want_filters(struct want_draft *draft);
/* limit.c: how much a port may send and get. */
void want_limits(struct want_draft *draft, const struct want_net *net, const Rs__NeutronPort *port, struct want_link *tap);
void want_dscp(struct want_draft *draft);   /* A chain of the bridge table. */
/* meter.c: counters of a router. */
void want_meters(struct want_draft *draft, struct want_space *space, const Rs__NeutronRouter *router, const char *gateway);
/* balancer_want.c */
void want_balancers(struct want_draft *draft);
void want_shares(struct want_draft *draft);
/* router.c */
void want_routers(struct want_draft *draft);
void want_prefix_add(struct want_draft *draft, struct want_prefix **list, struct prefix prefix);
bool want_prefix_has(const struct want_prefix *list, struct ip address);
/* dhcp.c: the DHCP and DNS server of a network; and router advertisements and DHCPv6 by a router's link. */
void want_dhcp(struct want_draft *draft, struct want_net *net);
void want_forward_dns(struct want_draft *draft, struct want_space *dhcp);
void want_advertise(struct want_draft *draft, struct want_space *space, const Rs__NeutronPort *port, const char *link, uint32_t mtu);

#endif
