/* Pins keep the blobs of a long read from being deleted, although no row references them any more.
 *
 * A pin is a lease in the memory of each drive that holds a fragment. A background task renews it, so that it also
 * lasts while the reader is blocked on its client. A read that ends within BLOB_PIN_AFTER_MS sends nothing: garbage
 * collection waits longer than that anyway. */
#ifndef STORAGE_BLOB_PIN_H
#define STORAGE_BLOB_PIN_H

#include <sys/queue.h>

#include "storage/blob/blob.h"

enum {
    BLOB_PIN_AFTER_MS = 1000,
    BLOB_PIN_RENEW_MS = 15000,
    BLOB_PIN_LEASE_MS = 60000,
    BLOB_PINS_MAX = 256 * 1024, /* On one drive: 16 TiB of large blobs. */
    BLOB_PIN_BUCKETS = 4096
};

/* --- The reader. Zero-initialise. --- */

struct blob_pin {
    LIST_ENTRY(blob_pin) link;
    struct blob_pinner *pinner; /* NULL: nothing is pinned. */
    Rs__Extent *const *extents;
    size_t count;
    int64_t due;
};
/* Borrows the extents. The pin must stay in place until blob_unpin(). Without memory, nothing is pinned. */
void blob_pin(struct blob_client *client, struct blob_pin *pin, Rs__Extent *const *extents, size_t count);
void blob_unpin(struct blob_pin *pin);

/* --- The drive. Zero-initialise. --- */

struct blob_leases {
    struct blob_lease **bucket;
    uint32_t count;
};
int blob_leases_renew(struct blob_leases *leases, const uint8_t blob[BLOB_ID_BYTES],
                      int64_t now); /* -E_LIMIT */
bool blob_leases_has(struct blob_leases *leases, const uint8_t blob[BLOB_ID_BYTES], int64_t now);
void blob_leases_done(struct blob_leases *leases);

#endif
