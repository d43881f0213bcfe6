/* proxy/block/disk/flights.h - blocks on their way from the drives into the cache, for all disks.
 *
 * A reader that needs one of them waits for it, so that concurrent misses make one read. It must have no
 * flight of its own while it waits: then readers cannot wait for each other in a circle.
 * All loops share them. Two that miss in the same instant both read. */
#ifndef PROXY_BLOCK_FLIGHTS_H
#define PROXY_BLOCK_FLIGHTS_H

#include <sys/queue.h>

#include "base/loops.h"
#include "storage/blob/blob.h"

enum { FLIGHT_BUCKETS = 1024 };

/* The reader's memory, from flight_begin() to flight_end(). */
struct flight {
    LIST_ENTRY(flight) link;
    const uint8_t *blob; /* Its ID, borrowed. */
    uint32_t block, blocks;
    struct env *env; /* Its reader's loop, which owns 'ended'. */
    bool of_job;     /* A job may get only a small share of the drives, so a client does not wait for it. */
    struct waitq ended;
};

/* Zeroed to begin with. */
struct flights {
    pthread_mutex_t lock; /* A leaf. */
    LIST_HEAD(, flight) bucket[FLIGHT_BUCKETS];
    _Atomic uint32_t count;
};

void flight_begin(struct flights *flights, struct flight *flight, struct env *env,
                  const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t blocks);
/* Wakes those that wait, whether or not the blocks came. */
void flight_end(struct flights *flights, struct flight *flight);
/* The loop of a flight that has any of these blocks, or NULL. */
struct env *flight_find(struct flights *flights, const uint8_t blob[BLOB_ID_BYTES], uint32_t block,
                        uint32_t blocks);
/* Until such a flight of that loop has ended. -ETIMEDOUT, -ECANCELED. */
WAITS int flight_wait(struct flights *flights, struct env *env, const uint8_t blob[BLOB_ID_BYTES],
                      uint32_t block, uint32_t blocks, int64_t deadline);

#endif
