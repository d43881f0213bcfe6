/* storage/row/row_stats.h - sums of a shard that have every acknowledged write.
 *
 * Each replica sums up its own rows, so one that has missed a write is wrong even if it has the newest write.
 * shard_stats() accepts that, and never waits for more than a quorum. */
#ifndef STORAGE_ROW_STATS_H
#define STORAGE_ROW_STATS_H

#include "storage/row/row.h"

enum {
    /* Until a shard has had no write for so long, its replicas may just be at work. */
    ROW_STATS_QUIET_MS = 500,
    /* What a request, or a round of background work, gives to repairs. Anti-entropy does the rest. */
    ROW_STATS_REPAIR_MS = 1000,
    /* After a repair that has failed, the client does not repair that place for so long. */
    ROW_STATS_PAUSE_MS = 5000,
    /* An older tombstone is not given to a replica that lacks the row. Well below the age at which it is purged. */
    ROW_STATS_TOMBSTONE_MS = 10 * 60 * 1000
};

/* The sums of a quorum that holds the same rows. Without such a quorum, the rows of a quiet shard are repaired first,
 * unless another call of this client is at that. All repairs end at 'repair_until', or halfway to the deadline.
 * '*ret_agreed' (may be NULL) is false if there is still no such quorum; the sums are then those of shard_stats(). */
WAITS int shard_stats_agreed(struct row_client *client, const struct shard *shard, int64_t repair_until,
                             int64_t deadline, struct shard_stats *ret_stats, bool *ret_agreed,
                             struct error *err);

#endif
