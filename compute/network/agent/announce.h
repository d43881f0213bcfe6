/* RARP frames for this host's ports on physical networks. They tell the switches where a port is, and carry the
 * claims of claim.h. */
#ifndef COMPUTE_NETWORK_AGENT_ANNOUNCE_H
#define COMPUTE_NETWORK_AGENT_ANNOUNCE_H

#include "compute/network/agent/want.h"

/* For all ports, after a bond has changed its link. False: it could not. */
WAITS bool network_announce_ports(void *agent);
/* For the ports whose revision is above 'after'. 'want' may be freed while this waits. */
WAITS void announce_claims(struct env *env, const char *netns, const struct want *want, uint64_t after);
/* The same on a worker. */
void announce_claims_now(const char *netns, const struct want *want, uint64_t after);

#endif
