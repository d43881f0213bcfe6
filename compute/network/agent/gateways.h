/* Finds links that have a carrier but pass nothing. Each host probes the gateway of every physical network that has
 * a router or load balancer, and reports in its heartbeat what is amiss. See docs/design/blocked-links.md. */
#ifndef COMPUTE_NETWORK_AGENT_GATEWAYS_H
#define COMPUTE_NETWORK_AGENT_GATEWAYS_H

#include "compute/network/agent/want.h"

enum { GATEWAYS_MAX = 64 }; /* Further networks are not probed. */

/* A task that follows the records, and opens and closes the sockets. */
WAITS void network_gateways_run(void *agent);
/* Every 250 ms: reads the answers, judges, and sends the probes that are due. */
void network_gateways_tick(struct network_agent *agent);
/* Writes the reports into a heartbeat. Without memory they are left out. */
void network_gateways_put(const struct network_agent *agent, struct arena *arena, Rs__NeutronHost *host);
bool network_gateways_are_reported(const struct network_agent *agent, const Rs__NeutronHost *own);
/* Is a router or load balancer here whose link is blocked? */
bool network_gateways_hold_up(const struct network_agent *agent);

#endif
