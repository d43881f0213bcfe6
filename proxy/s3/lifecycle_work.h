/* proxy/s3/lifecycle_work.h - the task that does what lifecycle rules say.
 *
 * Every process with the proxy role runs one. Each LIFECYCLE_PASSES-th of a day it goes through the index of buckets
 * that have rules (lifecycle_index.h); a bucket is one worker's at a time, by a lease. In a bucket it goes through
 * all versions and uploads and removes what is due, or moves its bytes to another storage class. Nothing is kept between passes: whatever was interrupted is
 * found again by the next one, and every removal names the very version, or is conditional on what was judged.
 * What object lock holds stays. */
#ifndef PROXY_S3_LIFECYCLE_WORK_H
#define PROXY_S3_LIFECYCLE_WORK_H

#include "proxy/object/object.h"
#include "proxy/s3/lifecycle.h"

enum {
    LIFECYCLE_PASSES = 24,               /* A day. */
    LIFECYCLE_PASS_S_MIN = 1,
    LIFECYCLE_WIDTH = 8,                 /* Names at once, of those whose removals can't be done in bulk. */
    LIFECYCLE_CALM_MS = 30 * 60 * 1000,  /* A pass that has taken longer is falling behind: it becomes bulk work, ... */
    LIFECYCLE_HURRIED_WIDTH = 64,        /* ... and takes so many names at once. */
    LIFECYCLE_FAILURES_MAX = 64,         /* Removals of one page that may fail before the bucket waits for the next pass, if none succeeds. */
    LIFECYCLE_MOVES_MS = 10 * 60 * 1000, /* After that a bucket's moves wait for the next pass, which begins at once: others get their turn. */
    LIFECYCLE_PAGE_ITEMS = 500
};

struct lifecycle_options {
    struct object_service *objects;
    uint32_t               day_s;        /* Length of a "day"; 0: LIFECYCLE_DAY_S. Tests shorten it. */
    uint32_t               moves_ms;     /* 0: LIFECYCLE_MOVES_MS. The same. */
};
/* Spawns the task into the env's group; it ends when that is cancelled. -ENOMEM, -E_OVERLOAD. */
int lifecycle_start(const struct lifecycle_options *options, struct error *err);

/* One pass over the buckets of the index, now; 1: some have more to move. For tests and the simulator. 'holder' is unique to the caller. */
WAITS int lifecycle_pass(const struct lifecycle_options *options, uint64_t holder, struct error *err);

#endif
