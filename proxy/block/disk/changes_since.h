/* proxy/block/disk/changes_since.h - tells new contents from blocks that may only have moved. */
#ifndef PROXY_BLOCK_DISK_CHANGES_SINCE_H
#define PROXY_BLOCK_DISK_CHANGES_SINCE_H

#include "proxy/block/disk/disk.h"

enum { DISK_SAME_SUM = 128 }; /* Beside DISK_DIRTY: the checksum is as it was, as after a defragmentation. */

/* As disk_extents(), with that flag. */
WAITS int disk_changes_since(struct disk *disk, const struct disk_id *since, uint64_t offset, uint64_t size,
                             struct disk_extent *ret_extents, uint32_t max, uint32_t *ret_count,
                             struct error *err);

#endif
