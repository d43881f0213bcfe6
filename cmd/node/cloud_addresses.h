/* cmd/node/cloud_addresses.h - at boot, a node may start before the machine has its addresses. */
#ifndef CMD_NODE_CLOUD_ADDRESSES_H
#define CMD_NODE_CLOUD_ADDRESSES_H

#include "cluster/cloud.h"

/* Waits for each address that the node listens on. Call it before cloud_run(). */
void cloud_await_addresses(const struct cloud_plan *plan);

#endif
