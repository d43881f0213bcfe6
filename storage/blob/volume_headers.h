/* storage/blob/volume_headers.h - reads a run of records, and keeps their headers. */
#ifndef STORAGE_BLOB_VOLUME_HEADERS_H
#define STORAGE_BLOB_VOLUME_HEADERS_H

#include "storage/blob/volume.h"

/* As volume_read_run(), but the records keep their owners' names. Returns the buffer of those names, or NULL. */
WAITS struct buf *volume_read_run_with_headers(struct volume *volume, struct volume_chunk *chunks,
                                               uint32_t count);

#endif
