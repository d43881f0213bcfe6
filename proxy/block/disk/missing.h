/* proxy/block/disk/missing.h - lets a client wait for a lazy disk's source (lazy.h) before it commits memory to a request.
 *
 * No block becomes missing again, so a request that lacks nothing never waits for the source. On the disk's loop. */
#ifndef PROXY_BLOCK_DISK_MISSING_H
#define PROXY_BLOCK_DISK_MISSING_H

#include "proxy/block/disk/disk.h"

struct disk_access {
    uint64_t offset, size;
    bool writes; /* Then only blocks that it covers in part are needed. */
};

/* True also if the map cannot be read. */
WAITS bool disk_lacks_blocks(struct disk *disk, const struct disk_access *access);
/* Waits for as long as the source is away. */
WAITS int disk_fetch_blocks(struct disk *disk, const struct disk_access *access, struct error *err);

#endif
