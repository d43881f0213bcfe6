/* proxy/block/disk/needs.h - which blobs hold acknowledged data of a disk or of its snapshots. Its rows also name
 * some that were never completed. */
#ifndef PROXY_BLOCK_DISK_NEEDS_H
#define PROXY_BLOCK_DISK_NEEDS_H

#include "proxy/block/disk/disk.h"

struct disk_question {
    struct disk_id disk;
    const uint8_t *blobs; /* Ids, one after the other. */
    uint32_t count;
    bool copies; /* It is about the copies that forwarding rows name for these segments. */
    bool fresh;  /* Else the answer may be some seconds old. */
    /* Results. */
    uint8_t *needed; /* 1 or 0 for each. */
    bool unreadable; /* The disk or a snapshot can't be opened, so it may need others, too. */
};

/* Disturbs no writer. -EAGAIN: the disk changes too fast. */
WAITS int disk_needs(struct disk_service *s, struct disk_question *question, int64_t deadline);

#endif
