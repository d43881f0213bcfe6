/* Ports of servers in the recycle bin: a copy before the port goes, and the same port again afterwards. */
#ifndef COMPUTE_NETWORK_SAVED_PORT_H
#define COMPUTE_NETWORK_SAVED_PORT_H

#include "compute/network/neutron.h"
#include "proto/bin.pb-c.h"

/* Copies the port and its floating IPs into 'saved'. -ENOENT: the port is gone, or is not that server's. */
int saved_port_fill(struct neutron *neutron, const char *port_id, const char *server_id, struct arena *arena,
                    Rs__BinPort *saved);

struct saved_port_want {
    const Rs__BinPort *saved;
    const char *id, *project, *network_id;
};
/* Makes the port without a device, unless it exists. It keeps each address that is free, and each security group that
 * exists by ID or by name. -E_LIMIT, -E_CONFLICT: quota, or no address is left. */
WAITS int saved_port_create(struct neutron *neutron, const struct saved_port_want *want, struct error *err);
/* Is the floating IP the project's, and unused? */
bool saved_port_may_associate(struct neutron *neutron, const char *floating_ip_id, const char *project);

#endif
