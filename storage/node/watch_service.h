/* storage/node/watch_service.h - the drives' side of storage/row/shard_watch.h. */
#ifndef STORAGE_NODE_WATCH_SERVICE_H
#define STORAGE_NODE_WATCH_SERVICE_H

#include "storage/device/device.h"

void watch_service_register(struct rpc *rpc, struct storage_service *service);

#endif
