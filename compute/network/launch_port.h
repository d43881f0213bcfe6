/* The ports that the dashboard's launch page makes for a server. They are deleted with that server. */
#ifndef COMPUTE_NETWORK_LAUNCH_PORT_H
#define COMPUTE_NETWORK_LAUNCH_PORT_H

#include "compute/network/neutron.h"

/* Deletes the server's ports of that kind, with their policy targets, in one transaction. */
WAITS int launch_ports_delete(struct neutron *neutron, const char *server_id, struct error *err);

#endif
