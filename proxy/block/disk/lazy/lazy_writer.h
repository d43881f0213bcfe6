/* proxy/block/disk/lazy/lazy_writer.h - what an open disk does about its missing blocks (lazy.h). */
#ifndef PROXY_BLOCK_DISK_LAZY_LAZY_WRITER_H
#define PROXY_BLOCK_DISK_LAZY_LAZY_WRITER_H

#include "proxy/block/disk/lazy/lazy.h"
#include "proxy/block/disk/private.h"

enum { LAZY_WRITE_BYTES = 1024 * 1024 }; /* Of one DiskFill. */

static inline bool lazy_covers(const struct lazy *lazy, uint64_t block)
{
    return block >= lazy->first && block < lazy->end;
}
/* How many of the blocks are on the same side of the pending range's borders as the first. */
uint64_t lazy_clip(const struct lazy *lazy, uint64_t first, uint64_t count);
int lazy_refuse(struct error *err); /* -EBUSY. */

/* Waits until none of the blocks is missing. The caller holds no span. */
WAITS int lazy_fetch(struct disk *disk, uint64_t first, uint64_t end, struct error *err);
/* Carries out a filler's request. Its payload is as stored. */
WAITS int lazy_run(struct disk *disk, const struct rpc_message *request, struct error *err);
/* The same on a client's writer. -ENOENT: no client has the disk open here. */
WAITS int lazy_answer(struct disk_service *s, const struct disk_id *id, const struct rpc_message *request,
                      struct error *err);

#endif
