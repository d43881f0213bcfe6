/* Makes the replicas of one shard or piece hold the same rows.
 *
 * row_sync_logs() finds the differences in the replicas' accept logs, and reads no other rows. row_sync_walk() reads
 * all rows, and is for what the logs do not tell. Both hand what they find to row_sync_rows(). Neither looks at the
 * configuration row. */
#ifndef STORAGE_ROW_SYNC_H
#define STORAGE_ROW_SYNC_H

#include "storage/row/row_accept_log.h"
#include "storage/row/row_client_private.h"

enum {
    ROW_SYNC_BATCH = 128, /* Rows that are copied together. Clients' writes wait behind them. */
    ROW_SYNC_WIDTH = 64,  /* Rows that are settled one by one at a time. */
    ROW_SYNC_CALL_MS = 10000
};

struct row_sync {
    struct row_target target;   /* Without the devices that are away. */
    uint32_t present;           /* Bits: the replicas that are compared. */
    const Rs__ShardPieces *map; /* NULL: the shard is whole. */
    uint64_t recent_ms;         /* A younger write may still be on its way. */
    uint64_t purge_age_ms;      /* An older tombstone that some lack is left to the purge. */
    uint64_t lift_before_ms;    /* As in row_repair(). */
    int64_t until;
    bool trims; /* What all replicas have leaves their logs. */
    /* Results. */
    uint64_t repaired;
    uint64_t left; /* Rows that failed, or that a move keeps out of reach. */
    int failure;   /* Of the last row that failed. */
    bool gap;      /* The logs do not tell all. */
};

/* Compares the replicas in 'present', and sends nothing to those that are not in 'answering'. */
void row_sync_init(struct row_sync *sync, const struct row_target *target, uint32_t answering,
                   uint32_t present);
static inline bool row_sync_is_complete(const struct row_sync *sync)
{
    return __builtin_popcount(sync->present) == sync->target.members.count;
}
/* Nodes of release 0.5 keep no accept logs, and refuse the calls for them. */
void row_sync_follow_version(struct row_client *client, bool (*is_upgraded)(void *ctx), void *ctx);
bool row_sync_has_logs(const struct row_client *client);

/* How far the logs were compared without being trimmed. Zero: from their beginning. */
struct row_sync_cursor {
    uint64_t slot;
    uint64_t entries; /* In the longest log, before that slot. */
};
/* Goes on behind rows that fail. '*ret_kept' is the number of entries that stay in the longest log. */
WAITS int row_sync_logs(struct row_sync *sync, struct row_sync_cursor *io_cursor, uint64_t *ret_kept);
/* For a caller that has little time and no cursor. Goes back from the last write, until the replicas are level. */
WAITS int row_sync_logs_backwards(struct row_sync *sync, struct ballot newest);
/* Replaces the logs by a gap, except for their recent entries. */
WAITS int row_sync_abandon_logs(struct row_sync *sync);
/* After a walk that left nothing. */
WAITS int row_sync_close_gap(struct row_sync *sync);

WAITS int row_sync_walk(struct row_sync *sync);

/* --- For the two ways of finding differences. --- */

struct row_lack {
    struct slice name;
    struct ballot ballot;
    uint32_t holders; /* Bits: who has accepted that ballot. */
};
struct row_lacks {
    struct row_lack row[ROW_SYNC_BATCH];
    uint32_t count;
};
/* Borrows the name, and calls row_sync_rows() when the batch is full. */
WAITS void row_sync_add(struct row_sync *sync, struct row_lacks *lacks, struct row_lack lack);
/* Gives each row to the replicas that lack it, and empties the batch. */
WAITS void row_sync_rows(struct row_sync *sync, struct row_lacks *lacks);
int64_t row_sync_deadline(const struct row_sync *sync);
uint64_t row_sync_now_ms(const struct row_sync *sync);
/* -ETIMEDOUT, -ECANCELED, or a failure that every further row would meet too. */
int row_sync_check(const struct row_sync *sync);

#endif
