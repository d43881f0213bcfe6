/* storage/repair/scrub.h - reads everything that devices hold of rows and blobs within a set time, so that rot is found while there is something left to
 * heal it from.
 *
 * Each device is read in the order of its index, which is about that of the disk, evenly over the period. What can't be read or fails its
 * checksum is quarantined by the store (storage/blob/blob_quarantine.c) and written anew by the mending (storage/repair/mend.h). A damaged row is
 * restored from its replicas (storage/row/row_damage.h). Where a device has got to is kept in its index, so that a restart costs little.
 *
 * All on the thread of env->sched. */
#ifndef STORAGE_SCRUB_H
#define STORAGE_SCRUB_H

#include "storage/device/device.h"

enum {
    SCRUB_PERIOD_S = 30 * 24 * 3600,
    SCRUB_BYTES_PER_S_MIN = 1024 * 1024,   /* A small device is done early, and rests. */
    SCRUB_DEVICES_MAX = 256,
    SCRUB_BATCH = 256,                     /* Chunks between two notes of where it is. */
    SCRUB_TICK_MS = 1000
};

struct scrub;

struct scrub_options {
    struct env *env;
    uint32_t    period_s;      /* 0: the default. */
    uint64_t    bytes_per_s;   /* Never more than this, for each device, though it take longer; 0: no limit. */
    bool        manual;        /* No tasks: scrub_run() is called by hand (tests). */
};

int  scrub_new(const struct scrub_options *options, struct scrub **ret_scrub);
/* Borrowed; skipped while out of service. -E_LIMIT, or why its task can't start. */
int  scrub_add(struct scrub *scrub, struct device *device);
WAITS struct scrub *scrub_free(struct scrub *scrub);   /* Before the devices are closed. Accepts NULL. */
WAITS void scrub_run(struct scrub *scrub);             /* Reads everything, at once. */

void scrub_pause(struct scrub *scrub, bool pause);
void scrub_start(struct scrub *scrub);                 /* Every device begins anew, now, and uses what clients leave idle. */
void scrub_limit(struct scrub *scrub, uint64_t bytes_per_s);

struct scrub_status {
    uint16_t device;
    bool     reading;            /* False: done for this period. */
    uint64_t bytes_read, bytes_left;   /* Of this round; the rest is an estimate. */
    int64_t  seconds_left;       /* Of this round; while it rests, until the next one. */
    int64_t  round_began_s;      /* Since 1970; 0: never. */
    uint32_t chunks_quarantined; /* Since the process started, by whoever read them. */
};
bool     scrub_paused(const struct scrub *scrub);
/* Of the i-th device; false: there are no more. */
bool     scrub_status(const struct scrub *scrub, uint32_t i, struct scrub_status *ret_status);

#endif
