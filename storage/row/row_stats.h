/* storage/row/row_stats.h - sums of a shard that have every acknowledged write.
 *
 * Each replica sums up its own rows, so one that has missed a write is wrong even if it has the newest write.
 * shard_stats() accepts that, and never waits for more than a quorum. */
#ifndef STORAGE_ROW_STATS_H
#define STORAGE_ROW_STATS_H

#include "storage/row/row.h"

enum {
    ROW_STATS_QUIET_MS =
        500, /* Until a shard has had no write for so long, its replicas may just be at work. */
    ROW_STATS_REPAIR_MS = 1000 /* What one call spends on rows that differ. Anti-entropy does the rest. */
};

/* The sums of a quorum that holds the same rows. Without such a quorum, the rows of a quiet shard are repaired first.
 * '*ret_agreed' (may be NULL) is false if there is still none; the sums are then those of shard_stats(). */
WAITS int shard_stats_agreed(struct row_client *client, const struct shard *shard, int64_t deadline,
                             struct shard_stats *ret_stats, bool *ret_agreed, struct error *err);

#endif
