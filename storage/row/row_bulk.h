/* Reads, conditional writes and purges of many rows, with one call to each replica for all of them.
 *
 * These are the rules of docs/design/row-protocol.md for the case in which nothing is in the way. They never
 * repair, retry or wait for a range that moves: what they leave undecided, the caller does row by row. That
 * also covers replicas of the previous release. */
#ifndef STORAGE_ROW_BULK_H
#define STORAGE_ROW_BULK_H

#include "storage/row/row.h"

enum {
    ROW_BULK_MAX = 256,         /* Probes or rows of one function call. */
    ROW_STEP_MAX = 128,         /* Rows that a committer gets at once: clients' writes wait behind them. */
    ROW_PROBE_ROWS = 1024,      /* Under one prefix; more leave the probe undecided. */
    ROW_BULK_BYTES = 512 * 1024 /* Of the values in one message. */
};

struct row_probe {
    struct shard shard;
    struct slice name; /* Not empty. */
    bool prefix;       /* All rows whose names begin so. */
    struct slice blob;
    /* Results. */
    bool decided;    /* A quorum agreed, so the rest is what a linearizable read or listing would show. */
    bool references; /* A live row has the blob among its extents. */
    struct ballot ballot; /* The highest accepted one; zero: there is no row. */
};
/* Only reads: it writes nothing back, so the ring may be a guess. */
WAITS void row_probe_many(struct row_client *client, struct row_probe *probes, uint32_t count,
                          int64_t deadline);

struct row_reading {
    struct slice name; /* Empty: none is read. */
    /* Results. */
    bool decided; /* As of a probe. */
    struct row_state state;
};
/* Linearizable reads. The values are in the arena. */
WAITS void row_read_many(struct row_client *client, const struct shard *shard, struct row_reading *rows,
                         uint32_t count, enum row_want want, int64_t deadline, struct arena *arena);

struct row_at {
    struct slice name; /* Not empty. */
    struct ballot ballot;
    const Rs__RowValue *value; /* Only for row_swap_many(), ... */
    bool same_data;            /* ... as in row_replace(). */
    /* Results. */
    bool sent; /* Its condition held, and the write went out. */
    bool done;
    struct ballot written; /* Of the new value. */
};
/* Gives each row its value, if the row still has that ballot (zero: if there is no row, not even a tombstone).
 * One that was sent and is not done may yet turn out written. */
WAITS void row_swap_many(struct row_client *client, const struct shard *shard, struct row_at *rows,
                         uint32_t count, int64_t deadline);
/* The same with a tombstone for each. */
WAITS void row_erase_many(struct row_client *client, const struct shard *shard, struct row_at *rows,
                          uint32_t count, int64_t deadline);
/* Purges each tombstone that all replicas of just this place hold. */
WAITS void row_purge_many(struct row_client *client, const struct shard *place, struct row_at *rows,
                          uint32_t count, int64_t deadline);

#endif
