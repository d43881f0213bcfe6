/* What the network service has to know of the fencing of hosts (docs/design/fencing.md), and tells of their links. */
#ifndef COMPUTE_NETWORK_FENCE_H
#define COMPUTE_NETWORK_FENCE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct neutron;

enum host_lease_state {
    HOST_LEASE_NONE,
    HOST_LEASE_CLOSED, /* Its gate is. */
    HOST_LEASE_LATE, /* Its gate may be open, but its node has stopped, or has not reached the control store lately. */
    HOST_LEASE_RENEWED,
    /* Its room is out (ring/rooms.h), so its last word on other hosts does not count. */
    HOST_LEASE_OUT,  /* Its gate may be open. */
    HOST_LEASE_LOST, /* Its gate is closed. */
};
typedef enum host_lease_state (*host_lease_fn)(void *ctx, const char *host);

/* A host with a lease keeps its routers and load balancers without heartbeats, since its kernel still answers
 * for their addresses. A late one gets more only as a last resort. 'neutron' may be NULL, and so may 'state_of',
 * to end this. */
void neutron_watch_leases(struct neutron *neutron, host_lease_fn state_of, void *ctx);
/* The names of the physical networks to which a host has lost its link. 'neutron' may be NULL. */
json_t *neutron_links_down(struct neutron *neutron, const char *host);
/* Its links that have a carrier but pass nothing: objects with "network", an ID, and "physical_network". */
json_t *neutron_links_blocked(struct neutron *neutron, const char *host);
/* The names of the hosts that get no echo from this one, and give it none. A dead host says no such thing. */
json_t *neutron_hosts_cut_off(struct neutron *neutron, const char *host);
/* The IDs of the first routers that are placed on a host, or wait to leave it. */
json_t *neutron_routers_on(struct neutron *neutron, const char *host, size_t max);
uint32_t neutron_shares_on(struct neutron *neutron, const char *host);

#endif
