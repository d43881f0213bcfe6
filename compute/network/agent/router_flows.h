/* Which tracked connections of a router a change of its NAT ends. The kernel consults the rules only for a
 * connection's first packet. Pure. */
#ifndef COMPUTE_NETWORK_AGENT_ROUTER_FLOWS_H
#define COMPUTE_NETWORK_AGENT_ROUTER_FLOWS_H

#include "compute/network/agent/netlink.h"

/* Would the rules translate it otherwise now? 'space' is the router's struct want_space. */
bool router_flow_is_stale(void *space, const struct netlink_flow *flow);

#endif
