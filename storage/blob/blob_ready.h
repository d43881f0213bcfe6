/* storage/blob/blob_ready.h - bytes that a blob reader can give without waiting. */
#ifndef STORAGE_BLOB_READY_H
#define STORAGE_BLOB_READY_H

#include "storage/blob/blob.h"

/* As blob_read(), for the rest of the segment that blob_read() has begun to give. False: no rest is left. */
bool blob_read_ready(struct blob_reader *reader, struct buf_part *ret_part);

#endif
