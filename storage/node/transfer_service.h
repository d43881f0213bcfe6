/* The calls of proto/row_transfer.proto, as a drive serves them. */
#ifndef STORAGE_TRANSFER_SERVICE_H
#define STORAGE_TRANSFER_SERVICE_H

#include "storage/device/device.h"

void transfer_service_register(struct rpc *rpc, struct storage_service *service);

#endif
