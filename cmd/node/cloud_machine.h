/* cmd/node/cloud_machine.h - tells the network service of this machine's addresses, and of the cluster's members. */
#ifndef CMD_NODE_CLOUD_MACHINE_H
#define CMD_NODE_CLOUD_MACHINE_H

#include "cluster/cloud_private.h"

/* On every node, before its services. Stores the machine's addresses, and then keeps their record current. */
WAITS int cloud_machine_start(struct cloud *cloud, struct error *err);
/* Once the network service has started, and before it is used. */
WAITS int cloud_machine_set_site(struct cloud *cloud, struct error *err);

#endif
