/* proxy/block/disk/relocate.h - segments leave a storage policy that is being removed.
 *
 * Snapshots and clones name segments in maps that never change. So a segment is copied whole, and a forwarding
 * row in its owner's shard names the copy. What was shared stays shared, and no disk is opened or fenced. */
#ifndef PROXY_BLOCK_DISK_RELOCATE_H
#define PROXY_BLOCK_DISK_RELOCATE_H

#include "proxy/block/disk/disk.h"

/* Afterwards each segment that this process has stored in the policy is committed, or never will be. The policy
 * has a successor. -EAGAIN: a disk is being opened or closed. */
WAITS int disk_service_drain(struct disk_service *s, const struct policy *policy);

struct disk_relocation {
    const struct policy *from; /* Every process must know that it has a successor. */
    /* After each segment, moved or not. 'cost' is in bytes, for a rate limit. A failure ends the call. */
    WAITS int (*visited)(void *ctx, uint64_t moved_bytes, uint64_t cost);
    void *ctx;
};
/* Moves the disk's own segments that it or a snapshot needs, also of a disk that stays only for its clones. May be
 * cut short, and run by several processes at once. Stops at the first -ENOSPC. */
WAITS int disk_relocate(struct disk_service *s, const struct disk_id *id, const struct disk_relocation *how,
                        struct error *err);

#endif
