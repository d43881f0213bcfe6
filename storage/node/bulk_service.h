/* The calls of proto/bulk.proto, as a drive serves them. */
#ifndef STORAGE_BULK_SERVICE_H
#define STORAGE_BULK_SERVICE_H

#include "proto/bulk.pb-c.h"
#include "storage/device/device.h"

void bulk_service_register(struct rpc *rpc, struct storage_service *service);

bool bulk_place_valid(const Rs__RowPlace *place);
/* The drive's rows, if it has room for bulk work and serves the place's epoch. The caller owes a row_store_leave(). */
WAITS int bulk_enter_place(struct storage_service *service, uint32_t id, const Rs__RowPlace *place,
                           int64_t deadline, struct row_store **ret_store);

#endif
