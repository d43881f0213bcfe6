/* storage/row/row_move.h - a device follows the index rings: adopts each epoch, fills
 * itself with what it takes over, gives up what others hold now.
 *
 *   a ring in which the device joins partitions
 *     -> adopted (what was left there from an earlier time goes first)
 *     -> every shard is copied from a majority of the old replicas   (row_fill.c)
 *     -> reported whole; the ring is settled when all have (control/steward.h)
 *   a settled ring without it in a partition
 *     -> each shard there goes once all who hold it now were seen to have its rows
 *
 * Both can be killed at any moment: the work begins anew and passes over what is done.
 * docs/design/row-protocol.md ("Moving"). */
#ifndef STORAGE_ROW_MOVE_H
#define STORAGE_ROW_MOVE_H

#include "storage/device/device.h"
#include "storage/row/row_rings.h"

enum {
    ROW_MOVE_RETRY_MS = 1000,             /* After a device could not be asked. */
    ROW_MOVE_REPORT_MS = 2000,            /* Between two reports of progress. */
    ROW_MOVE_CHUNK = 32,                  /* Rows copied at once. */
    ROW_MOVE_CALL_MS = 10000
};
#define ROW_MOVE_UNLIMITED (UINT64_C(1) << 50)   /* The rate that commands of every release show as no limit. */

struct row_progress {
    uint64_t epoch;
    bool     done;                 /* All that the device takes over under this epoch is here, and durable. */
    uint64_t shards, rows, bytes;  /* Looked at, copied, and their bytes. */
    uint64_t rows_left;            /* An estimate: ids of shards are spread evenly, and walked in order. */
    uint64_t ms;                   /* Since it began. */
};

struct row_mover_options {
    struct device     *device;     /* With device->rings; borrowed. */
    struct row_client *rows;       /* That follows the same rings; borrowed. */
    void              *ctx;
    /* Tells the steward; called again until it returns 0 when progress->done. */
    WAITS int (*report)(void *ctx, uint16_t device, uint32_t replicas, const struct row_progress *progress);
    /* How many bytes may be copied to the device a second? 0: none, until that changes; adopting goes on. NULL: any number. */
    uint64_t (*limit)(void *ctx);
    /* Has an operator declared the device lost for good? A partition that has no majority without such devices is copied from all its
     * other old members. NULL: none is. */
    bool (*lost)(void *ctx, uint16_t device);
};

struct row_mover;
int row_mover_new(const struct row_mover_options *options, struct row_mover **ret_mover);
/* Ends its tasks, before the device is closed. Accepts NULL. */
WAITS struct row_mover *row_mover_free(struct row_mover *mover);

#endif
