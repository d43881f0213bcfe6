/* proxy/block/disk/pinned.h - the overwritten blocks that a snapshot keeps, and giving them up. */
#ifndef PROXY_BLOCK_DISK_PINNED_H
#define PROXY_BLOCK_DISK_PINNED_H

#include "proxy/block/disk/disk.h"

/* From now on the snapshot keeps only its map. It still serves as 'since' and for disk_count_data(), but reading
 * its blocks may fail. disk_snapshot_delete() deletes the rest. -ENOENT: no such disk or snapshot. */
WAITS int disk_snapshot_drop_data(struct disk_service *s, const struct disk_id *id,
                                  const struct disk_id *snapshot, int64_t deadline, struct error *err);

enum { DISK_PINNED_BYTES_MIN = 1024 * 1024 }; /* Less is not worth giving up. */

struct disk_pinned {
    struct disk_id disk, snapshot;
    const struct disk_id *expendable; /* Snapshots, of any disks, that can drop their data too. */
    size_t expendable_count;
    uint64_t enough_bytes; /* The count may end here. */
};
/* Counts the bytes of the snapshot that neither the disk nor a snapshot that has to stay can read.
 * The count also ends when it exceeds the room that is left by then. */
WAITS int disk_count_pinned(struct disk_service *s, const struct disk_pinned *count, uint64_t *ret_bytes);

#define DISK_ROOM_UNKNOWN (UINT64_C(1) << 50)
/* Bytes that the policy takes until its fullest drive is full. */
uint64_t disk_measure_room(struct disk_service *s, uint16_t policy);
/* Space is about to be freed. For a while, this process's writers wait longer before they fail with ENOSPC. */
void disk_expect_room(struct disk_service *s);

#endif
