/* storage/row/row_load.h - which shards of a device are busy, and whether a cut would divide their load.
 *
 * Shards share a fixed number of slots; a slot belongs to the one that has most of its requests (Boyer and Moore, "MJRTY", 1981). Nothing is
 * durable, nothing allocates or waits; times are ns of a monotonic clock. Zero-initialised; one thread. */
#ifndef STORAGE_ROW_LOAD_H
#define STORAGE_ROW_LOAD_H

#include "storage/row/row.h"

enum {
    ROW_LOAD_SLOTS = 128,
    ROW_LOAD_WINDOW_MS = 5000,    /* Requests are counted for so long. A rate fades by a sixteenth in each: to half in a minute. */
    ROW_LOAD_TRIAL_MS = 60000,    /* A cut is tried for so long. */
    ROW_LOAD_CUT_MAX = 256        /* Bytes of it that are compared. */
};

struct row_load {
    struct row_load_slot {
        uint8_t  shard[SHARD_ID_BYTES];
        uint32_t lead;            /* Its requests less those of others; 0: the slot is free. */
        uint32_t requests, rate;  /* Since 'window_at'; a second, before it. */
        int64_t  window_at, cut_at;
        uint64_t side[2];         /* Requests since 'cut_at' for names before the cut, and from it on. */
        size_t   cut_size;        /* 0: none is tried. */
        uint8_t  cut[ROW_LOAD_CUT_MAX];
    } slot[ROW_LOAD_SLOTS];
};

void     row_load_note(struct row_load *load, const uint8_t *shard, struct slice name, int64_t now);
/* Requests a second, at their recent peak; 0 for a shard that does not stand out. */
uint32_t row_load_rate(struct row_load *load, const uint8_t *shard, int64_t now);

/* From now on requests are counted on both sides of this name, which is copied. */
void row_load_try(struct row_load *load, const uint8_t *shard, struct slice cut, int64_t now);
enum row_cut {
    ROW_CUT_NONE,      /* None is tried, or not any more. */
    ROW_CUT_USELESS,   /* So far. */
    ROW_CUT_GOOD       /* At least 'requests_s' came, a quarter or more on each side. This ends the trial. */
};
enum row_cut row_load_judge(struct row_load *load, const uint8_t *shard, uint32_t requests_s, int64_t now);

#endif
