/* compute/network/agent/agent.h - makes the networks of this host: what the records of the network service say, as bridges, VXLAN, taps,
 * namespaces, nftables, dnsmasq.
 *
 * Nothing is made before a record needs it on this host, so that a cloud without servers and routers touches nothing. All names begin with
 * "rs"; what is there at the start is taken over, not made anew, and what no record wants goes. */
#ifndef COMPUTE_NETWORK_AGENT_AGENT_H
#define COMPUTE_NETWORK_AGENT_AGENT_H

#include "compute/network/neutron.h"

enum { NETWORK_NIC_MAX = 16 };

struct network_agent;
struct network_agent_options {
    struct env     *env;
    struct neutron *neutron;
    const char     *host;              /* Its name: binding:host_id. */
    const char     *directory;         /* For configurations and leases of its programs. */
    /* A namespace for bridges, taps and guests' hypervisor, made here and named so ("rs-1f2e3d4c"): the machine's own network then sees one veth for each
     * external network and nothing else. NULL: the namespace of the process. */
    const char     *netns;
    const char     *tunnel_ip;         /* Of VXLAN; NULL: there are no other hosts. */
    const char     *physical;          /* "public=eth1 storage=eth2"; with 'netns' and none: "public" leads to the machine. */
    bool            nat;               /* Where "public" leads to the machine, that forwards for guests: nat.h. */
    bool            keep;              /* At the end everything goes on without the agent (a node); else it is taken down (dev). */
    /* A guest asks for http://169.254.169.254: the port that it asks from. */
    WAITS void    (*metadata)(void *ctx, const char *port_id, struct http_request *rq);
    void           *ctx;
};
/* -E_FORBIDDEN: not root; -ENOENT: a program is missing: then this host can have no networks, and 'err' says why. */
WAITS int  network_agent_start(const struct network_agent_options *options, struct network_agent **ret_agent, struct error *err);
/* Before an orderly stop: has no further router or load balancer placed here, and makes those that were. Accepts NULL. */
WAITS void network_agent_leave(struct network_agent *agent);
/* When nobody waits in one of the calls below any more. Accepts NULL; returns NULL. */
WAITS struct network_agent *network_agent_stop(struct network_agent *agent);

/* Waits until a port that is bound to this host has its tap, with filters in place and its addresses known to DHCP, and tells the tap's name. */
struct network_tap {
    char    name[NETWORK_NIC_MAX];
    char    mac[18];
    int64_t mtu;
};
WAITS int network_agent_tap(struct network_agent *agent, const char *port_id, int64_t deadline, struct network_tap *ret, struct error *err);
/* The same, for a guest that is about to open it. A tap of the other mode is replaced: the kernel fixes the mode at creation. */
WAITS int network_agent_guest_tap(struct network_agent *agent, const char *port_id, bool multi_queue, int64_t deadline, struct network_tap *ret, struct error *err);
/* The path of the namespace of a share, whose port network_agent_tap() has awaited. -ENOENT: it is no longer here. */
enum { NETWORK_SPACE_PATH_MAX = 128 };
int network_agent_share_space(const struct network_agent *agent, const char *share_id, char ret_path[NETWORK_SPACE_PATH_MAX]);
/* Lines for /metrics: what routers of this host counted under metering labels, up to ten seconds ago. */
struct text;
void network_agent_metrics(const struct network_agent *agent, struct text *text);
/* The namespace where taps are, as a path for setns(); NULL: the process's own. Makes it when there is none yet. */
WAITS int network_agent_namespace(struct network_agent *agent, const char **ret_path, struct error *err);

#endif
