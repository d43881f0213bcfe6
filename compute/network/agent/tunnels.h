/* The VXLAN tunnels between hosts: their numbers, their ends, and the rules that admit only members' packets.
 *
 * A tunnel's socket is in the machine's namespace wherever its link is, so the rules are there too. They stay in the
 * kernel while the agent is away, and name the same hosts to which this one would send. */
#ifndef COMPUTE_NETWORK_AGENT_TUNNELS_H
#define COMPUTE_NETWORK_AGENT_TUNNELS_H

#include "compute/network/agent/want.h"

/* Both take the name of the main namespace. */
#define TUNNEL_TABLE "table inet %s-tunnels"
#define TUNNEL_TABLE_RESET TUNNEL_TABLE "\ndelete " TUNNEL_TABLE "\n"

/* A physical network has one only in a rehearsal. */
uint32_t tunnel_vni_of(const struct want_draft *draft, const Rs__NeutronNetwork *network);
/* May the network's largest packets be too big for its tunnel? A physical network's MTU leaves no room for one. */
bool tunnel_is_narrow(const struct want_draft *draft, const char *network_id);
/* False: the host has none, or has left the cluster. */
bool tunnel_address_of(const struct want_draft *draft, const Rs__NeutronHost *host, struct ip *ret);

/* Once all links are wanted. The chains, for a table of the family inet in the machine's namespace. */
void tunnel_put_guard(const struct want_draft *draft, struct text *out);
/* The same as a table of its own in 'tunnel_rules', if the main namespace is not the machine's. */
void tunnel_guard_machine(const struct want_draft *draft);

#endif
