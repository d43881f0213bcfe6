/* proxy/block/disk/usage.h - the space that virtual disks take, and cleaning those that nobody has open. */
#ifndef PROXY_BLOCK_DISK_USAGE_H
#define PROXY_BLOCK_DISK_USAGE_H

#include "proxy/block/disk/disk.h"

/* Bytes of the disk's own segments, before copies or parity, as of the cleaner's last scan. What snapshots
 * that were deleted since may have freed counts as reclaimable. */
struct disk_usage {
    uint64_t needed_bytes;      /* What the disk, a snapshot or a clone can read. */
    uint64_t snapshot_bytes;    /* Of these, what the disk itself cannot. */
    uint64_t reclaimable_bytes; /* What nobody can. */
    uint64_t changed_bytes;     /* Written or discarded since that scan. */
    uint16_t policy;
    uint64_t epoch;
    uint32_t owner; /* The node that opened it, unless it has closed it. */
    bool due;       /* disk_maintain() has work, unless the owner still has the disk. */
    bool urgent;    /* Its drives are nearly full. */
    bool closed;    /* Nobody can write to it without changing its rows first. */
};

/* Also of a deleted disk that stays for its clones. */
WAITS int disk_usage(struct disk_service *s, const struct disk_id *id, int64_t deadline,
                     struct disk_usage *ret_usage, struct error *err);

/* A disk's head as it was read. The usage follows from that and from the room on the drives, so recurring work need not
 * read a disk again before its shard has changed. */
struct disk_sample;
WAITS int disk_sample_read(struct disk_service *s, const struct disk_id *id, int64_t deadline,
                           struct disk_sample **ret_sample);
struct disk_usage disk_sample_usage(struct disk_service *s, const struct disk_sample *sample);
struct disk_sample *disk_sample_free(struct disk_sample *sample); /* Accepts NULL; returns NULL. */

struct disk_count {
    struct disk_id disk;
    const struct disk_id *snapshot; /* NULL: the disk as it is now, with all acknowledged writes. */
    const struct disk_id *since;    /* Only what may have been written after this snapshot; NULL: all. */
    uint64_t enough_bytes;          /* The count may end here. */
};
/* Counts the bytes that hold data, by the disk's map. The disk's writer is not disturbed. -ENOENT: no such disk or snapshot. */
WAITS int disk_count_data(struct disk_service *s, const struct disk_count *count, int64_t deadline,
                          uint64_t *ret_bytes, struct error *err);

/* Recovers, cleans and defragments a disk that no process has open and that is still in that epoch. Whoever opens,
 * reverts or deletes the disk meanwhile takes it over. After 'until' it stops as soon as it has made progress.
 * The scans of a round that has begun put that stop off. -EBUSY: the disk is in use. -EAGAIN: work is left. */
WAITS int disk_maintain(struct disk_service *s, const struct disk_id *id, uint64_t epoch, int64_t until,
                        struct error *err);

/* Data that may be given up should leave a margin free on each drive: a tenth of the drive. On a small drive the margin
 * is 4 GiB, but at most a quarter. */
struct disk_shortage {
    uint64_t
        bytes; /* To delete in the policy, before copies or parity, so that each of its drives has the margin. */
    bool urgent; /* A drive has less than half of its margin. */
    bool near;   /* A drive has less than one and a half times its margin. */
    bool low;    /* A drive has so little room that fast writers can fill it within seconds. */
};
/* Only drives that are up and have told their free space count. */
struct disk_shortage disk_measure_shortage(struct disk_service *s, uint16_t index);

/* A policy as a whole lacks room if its drives together have less than their margins, or if too few drives for one
 * blob have theirs. */
struct disk_lack {
    uint64_t bytes; /* To delete, before copies or parity. 0: it has room, or a drive is silent. */
    bool urgent;    /* One of its drives has less than half of its margin, */
    bool critical;  /* and so have all of them together. */
};
struct disk_lack disk_measure_lack(struct disk_service *s, uint16_t index);

#endif
