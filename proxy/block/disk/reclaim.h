/* proxy/block/disk/reclaim.h - frees a disk from a process that died while it had the disk open. */
#ifndef PROXY_BLOCK_DISK_RECLAIM_H
#define PROXY_BLOCK_DISK_RECLAIM_H

#include "proxy/block/disk/disk.h"

/* Management calls fail for as long as a disk's writer does not answer, because it may be serving a guest. This fences
 * such a writer, and leaves one that answers alone. Only for a disk that nobody is entitled to use. */
WAITS int disk_reclaim(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err);
/* disk_delete(), after disk_reclaim(). */
WAITS int disk_discard(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err);
/* disk_discard() that frees the space at once, without the grace period of garbage collection. */
WAITS int disk_purge(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err);
/* -EBUSY: the disk is open somewhere. -ENOENT. */
WAITS int disk_check_closed(struct disk_service *s, const struct disk_id *id, int64_t deadline,
                            struct error *err);

#endif
