/* Where a replica has loose rows: tombstones and delete markers that are not on their shelf (row_heads.h).
 *
 * Most are shelved by their writer's notice (row_notice.h). These hints lead background work to the others: copies,
 * lost notices, and the rows of earlier releases. A hint that is lost comes back with the next listing, and
 * each start is followed by one survey of the tombstones. */
#ifndef STORAGE_ROW_LOOSE_H
#define STORAGE_ROW_LOOSE_H

#include "storage/row/row_record.h"

enum {
    ROW_LOOSE_HINTS = 64,
    ROW_LOOSE_PREFIX = 128, /* Bytes of a name that a hint keeps. */
    ROW_LOOSE_MIN = 16,     /* Fewer rows are not worth a sweep, ... */
    ROW_LOOSE_SPARSEST =
        256, /* ... nor, unless a listing met them, fewer than one in so many of the shard's. */
    ROW_LOOSE_IMPATIENT = 4096 /* So many are swept although the shard is still being written. */
};

struct row_loose_hint {
    uint8_t shard[SHARD_ID_BYTES];
    uint64_t rows;    /* 0: a free slot. */
    uint64_t worth;   /* The rows from which it is. */
    bool listed;      /* A listing met them. Otherwise commits left them. */
    bool onward;      /* More of them may follow 'last'. */
    uint8_t failures; /* Of the sweeps so far, ... */
    int64_t retry_at; /* ... after which the next one waits until then. */
    int64_t changed_at;
    uint8_t first[ROW_LOOSE_PREFIX],
        last[ROW_LOOSE_PREFIX]; /* Their names begin with these or lie between. */
    uint8_t first_size, last_size;
};

struct row_loose {
    struct row_loose_hint hint[ROW_LOOSE_HINTS];
    struct row_key survey; /* Where it goes on in the index of tombstones. Size 0: at the start. */
    bool surveyed;
};

/* A commit has left a loose row, in a shard of so many live rows. */
void row_loose_add(struct row_loose *loose, const uint8_t *shard, struct slice name, uint64_t shard_rows,
                   int64_t now);
/* A commit has shelved, replaced or dropped one. */
void row_loose_remove(struct row_loose *loose, const uint8_t *shard);
/* A listing has passed so many, from the name 'first' to 'last'. 'onward': it stopped there because of them. */
void row_loose_met(struct row_loose *loose, const uint8_t *shard, struct slice first, struct slice last,
                   uint64_t rows, bool onward);
/* A sweep has left the names from 'first' to 'last' of this hint for later. */
void row_loose_put_back(struct row_loose *loose, const struct row_loose_hint *hint, struct slice first,
                        struct slice last);
/* Takes out the largest hint that is due. Commits must have left its shard alone since 'quiet_since'. */
bool row_loose_take(struct row_loose *loose, int64_t now, int64_t quiet_since,
                    struct row_loose_hint *ret_hint);

#endif
