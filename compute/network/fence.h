/* What the network service has to know of the fencing of hosts (docs/design/fencing.md). */
#ifndef COMPUTE_NETWORK_FENCE_H
#define COMPUTE_NETWORK_FENCE_H

#include <stdbool.h>

struct neutron;

/* A host whose gate is open keeps its routers and load balancers without heartbeats, since its kernel still answers
 * for their addresses. 'neutron' may be NULL, and so may 'is_open', to end this. */
void neutron_watch_gates(struct neutron *neutron, bool (*is_open)(void *ctx, const char *host), void *ctx);

#endif
