/* compute/network/machines.h - the cluster's own machines: which addresses they use, and which have left. */
#ifndef COMPUTE_NETWORK_MACHINES_H
#define COMPUTE_NETWORK_MACHINES_H

#include <jansson.h>

#include "base/ip.h"

#define MACHINE_PREFIX "neutron/machine/"

enum { MACHINE_ADDRESSES_MAX = 1024, MACHINE_CONFLICTS_MAX = 100 };

struct mirror;
struct neutron;

/* What only the cluster knows. Zeros: nothing. The functions are set together, and must not wait. */
struct neutron_site {
    bool rehearsal;             /* No network leads out of the cloud. */
    const char *public_address; /* Borrowed, and may change; NULL or "": none. */
    void *ctx;
    bool (*has_left)(void *ctx, uint32_t node);          /* False for a node that is not known. */
    uint32_t (*node_at)(void *ctx, struct ip address);   /* The member with that RPC address; 0: none. */
    uint32_t (*node_named)(void *ctx, const char *host); /* A member, else one that left; 0: none. */
};
/* Before the first request, and before the host's agent starts. */
void neutron_set_site(struct neutron *neutron, const struct neutron_site *site);

/* Only on positive evidence: a host of which nothing is known counts as a member. */
bool machine_has_left(const struct neutron_site *site, const struct mirror *mirror, const char *host);

enum { MACHINE_USE_MAX = 128 };
/* Does the cluster itself use the address? 'ret' then says how, as in "an address of node 2". */
bool machine_uses_address(const struct neutron *neutron, struct ip address, char ret[MACHINE_USE_MAX]);

/* The ID of a port that has the address on a physical network; NULL: none. Borrowed until the next wait. */
const char *neutron_port_at(const struct neutron *neutron, struct ip address);
/* The ports on physical networks that have an address of the cluster's, as an array of {"address", "use", "port",
 * "project", "network", "subnet", "owner", "device", "balancer", "others", "no_snat"}. "others" are the port's
 * other addresses. */
json_t *neutron_address_conflicts(const struct neutron *neutron);

#endif
