/* compute/network/agent/uplink.h - links from the agent's own namespace to the machine's interfaces.
 *
 * They are created in the machine's namespace and moved, so that tunnels use the machine's routes. A flat
 * network takes over a plain interface (macvlan), and is plugged into a bridge by a veth "rse-...".
 * For workers. */
#ifndef COMPUTE_NETWORK_AGENT_UPLINK_H
#define COMPUTE_NETWORK_AGENT_UPLINK_H

#include "compute/network/agent/want.h"

/* Creates the link in 'netns' if 'create' is set, and puts the machine's side of it in order. */
int uplink_sync(const char *netns, const struct want_link *want, bool create);

#endif
