/* The calls of row repair: the hashes of many shards, and their accept logs. */
#ifndef STORAGE_NODE_SYNC_SERVICE_H
#define STORAGE_NODE_SYNC_SERVICE_H

#include "storage/device/device.h"

void sync_service_register(struct rpc *rpc, struct storage_service *service);

#endif
