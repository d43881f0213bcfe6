/* storage/blob/blob_promise.h - which losses new data must survive before it is acknowledged.
 *
 * Pure: no I/O, clock or randomness. ring/layout.h judges what a layout does survive. */
#ifndef STORAGE_BLOB_PROMISE_H
#define STORAGE_BLOB_PROMISE_H

#include "ring/layout.h"

struct blob_promise {
    uint32_t domains[RING_DOMAINS]; /* By kind: any this many may fail together. */
};

/* For a partition of a policy that tolerates 'losses' drives: what its own drives tolerate now, and at least one domain
 * of each kind that they tolerate when all are up. So data written during an outage survives the next one.
 * While a room is out, the same holds of the drives in the other room alone. */
struct blob_promise blob_promise_of(const struct ring *ring, uint32_t partition, uint32_t losses,
                                    const struct ring_drives *drives);

/* Do the set's own drives survive the loss of a zone? A cloud of two rooms then promises that. */
bool blob_promise_covers_rooms(const struct ring *ring, const struct ring_set *set, uint32_t losses);

bool blob_promise_kept(const struct blob_promise *promise, const struct ring_layout *layout);

/* A loss that a layout must survive, and does not. */
struct blob_breach {
    enum ring_domain kind;
    uint32_t count;
    const struct ring_device *lost[RING_SET_MAX]; /* A drive of each lost domain. */
    uint32_t left;                                /* A bit for each fragment outside of them. */
};

/* Of a layout that does not keep the promise. */
struct blob_breach blob_promise_breach(const struct blob_promise *promise, const struct ring_layout *layout);
bool blob_breach_hits(const struct blob_breach *breach, const struct ring_device *drive);

#endif
