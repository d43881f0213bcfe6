/* Ports of deleted or backed up servers: a copy before the port goes, and the same port again afterwards. */
#ifndef COMPUTE_NETWORK_SAVED_SAVED_PORT_H
#define COMPUTE_NETWORK_SAVED_SAVED_PORT_H

#include "compute/network/neutron.h"
#include "proto/bin.pb-c.h"

/* Copies the port, its floating IPs and its policy target into 'saved'. -ENOENT: the port is gone, or is not that server's. */
int saved_port_fill(struct neutron *neutron, const char *port_id, const char *server_id, struct arena *arena,
                    Rs__BinPort *saved);

struct saved_port_want {
    const Rs__NeutronPort *saved;
    const Rs__RecoveryPort *planned; /* Has the network and the security groups that the port gets. */
    const char *id, *project;
    const char *server_id;    /* NULL: the port has no device yet. */
    const Rs__BinPort *entry; /* NULL: the port does not come from the recycle bin. */
};
/* Makes the port, which keeps each address that is free. A port that exists and has no device only loses what has
 * opened it since. -E_LIMIT, -E_CONFLICT: quota, or no address is left. */
WAITS int saved_port_create(struct neutron *neutron, const struct saved_port_want *want, struct error *err);
/* Makes a released floating IP again, with its ID, if its address is free. 0: the project has it, and does not use it. */
WAITS int saved_floating_ip_regain(struct neutron *neutron, const Rs__NeutronFloatingIp *saved,
                                   const char *project, bool may_create);
/* Makes the restored port the policy target of want->entry again. -E_CONFLICT: the port is no longer in that group. */
WAITS int saved_target_regain(struct neutron *neutron, const struct saved_port_want *want);

#endif
