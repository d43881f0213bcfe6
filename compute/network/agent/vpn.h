/* The agent's part for VPNs. Rounds load the filter rules (vpn_rules.c). A task of its own (vpn.c) turns the
 * records into tunnels and has a worker keep each router's strongSwan in line with them (charon.c). */
#ifndef COMPUTE_NETWORK_AGENT_VPN_H
#define COMPUTE_NETWORK_AGENT_VPN_H

#include "compute/network/agent/want.h"
#include "compute/network/vpn/vpn.h"

#define VPN_TUN "ipsec0" /* The device of strongSwan's user-space ESP. */

struct want_vpn { /* A connection whose rules are in a round. Those of one router are adjacent. */
    struct want_vpn *next;
    char id[UUID_TEXT_MAX];
    int64_t revision;
    const struct want_space *space;
};
void want_vpns(struct want_draft *draft, struct want_space *space, const Rs__NeutronRouter *router);

WAITS void network_vpn_run(void *agent);                 /* A task. */
WAITS void network_vpn_end(struct network_agent *agent); /* After that task. */

#endif
