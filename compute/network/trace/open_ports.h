/* Which TCP and UDP ports of a network port anybody outside the cloud reaches. The tracer decides that. */
#ifndef COMPUTE_NETWORK_TRACE_OPEN_PORTS_H
#define COMPUTE_NETWORK_TRACE_OPEN_PORTS_H

#include "compute/network/neutron.h"
#include "proto/network.pb-c.h"

enum { OPEN_PORTS_RANGES_MAX = 1024 }; /* Of port numbers, that the rules on one port's way tell apart. */

/* 'ranges' is as "tcp 22, udp 5000-5010". */
typedef void (*open_ports_fn)(void *arg, const Rs__NeutronPort *port, const char *address,
                              const char *ranges);

/* Calls 'found' for each outside address that leads to open ports. The network service's own ports have none.
 * -E_LIMIT: more than OPEN_PORTS_RANGES_MAX. */
int open_ports_find(struct neutron *neutron, const Rs__NeutronPort *port, open_ports_fn found, void *arg);
/* Does this prefix hold the world? */
bool open_to_world(const char *prefix);

#endif
