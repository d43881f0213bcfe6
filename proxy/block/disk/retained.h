/* proxy/block/disk/retained.h - how many blocks the deletion of a snapshot may free, known without a scan.
 *
 * A scan charges each block that the disk itself does not need to the newest snapshot that needs it. Deleting any set
 * of snapshots frees at most their charges, besides what the disk has changed since. The counts only say when to scan. */
#ifndef PROXY_BLOCK_DISK_RETAINED_H
#define PROXY_BLOCK_DISK_RETAINED_H

#include "proxy/block/disk/private.h"

/* In place of a charge. A scan that ran during the deletion must not charge the snapshot again. */
#define RETAINED_RELEASED UINT64_MAX

struct retained_charge {
    struct disk_id snapshot;
    uint64_t blocks;
    bool whole; /* The snapshot was not deleted when a scan met it. */
};

/* The charges of one round's scans. */
struct retained {
    struct retained_charge *charge; /* To free(). */
    uint32_t count;
};

int retained_add(struct retained *retained, const struct retained_charge *charge); /* -ENOMEM. */
WAITS int retained_store(struct disk *disk, struct retained *retained, struct error *err);

/* The snapshot with that index in the head is deleted, and stays in the head or is about to leave it. */
void retained_release(struct head *head, uint32_t index);
void retained_remove(struct head *head, uint32_t index);

/* Of usage->snapshot, what may be garbage by now. */
uint64_t retained_count_released(const struct head *head, const struct head_usage *usage);

#endif
