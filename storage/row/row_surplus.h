/* The rows that a replica holds beyond the end of its piece, so that the piece's sums can leave them out.
 *
 * The source of a split holds such rows until it has forgotten them, and the target of a merge until the range is its
 * own. Tallies are in memory only. The committer counts the rows in steps, and keeps what it has counted up to date. */
#ifndef STORAGE_ROW_SURPLUS_H
#define STORAGE_ROW_SURPLUS_H

#include "storage/row/row_record.h"

enum {
    ROW_TALLIES_MAX = 32,    /* Of a drive. A further one replaces the one that was used longest ago. */
    ROW_TALLY_ROWS = 2048,   /* Of one step. Clients' writes wait behind it. */
    ROW_TALLY_WAIT_MS = 1000 /* A request for sums counts so long, and then goes by what was counted. */
};

struct row_batch;
struct row_store;

/* Counts the shard's rows from the name 'end' on, at least up to 'upto' (size 0: all). */
WAITS int row_surplus_count(struct row_store *store, const uint8_t *shard, struct slice end,
                            struct slice upto);
/* Takes what was counted out of the record. Returns false only if there is certainly no row from 'end' on. */
bool row_surplus_omit(struct row_store *store, const uint8_t *shard, struct slice end,
                      struct shard_record *io_record);

/* For the committer: the next step of a count, and a batch that has just been written. */
WAITS int row_surplus_step(struct row_store *store, const uint8_t *shard, struct slice end);
void row_surplus_follow(const struct row_batch *batch);

#endif
