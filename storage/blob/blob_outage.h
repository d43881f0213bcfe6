/* storage/blob/blob_outage.h - the space that blobs take while drives are out.
 *
 * A blob from before the outage has only some of its fragments on the drives in service. A new blob has all of them
 * there, and perhaps second copies (blob_degraded.c). Rewriting data therefore fills those drives. */
#ifndef STORAGE_BLOB_OUTAGE_H
#define STORAGE_BLOB_OUTAGE_H

#include "storage/blob/blob.h"

enum { BLOB_COUNT_MAX = 512 };

/* Fragments and second copies of a typical blob that is written now. */
uint32_t blob_estimate_fragments(const struct blob_client *client, const struct ring *ring,
                                 const struct policy *policy);

/* Adds to 'io_bytes', by drive ID, what the drives hold of 'bytes' that are written without the host of 'away'.
 * 'away' NULL: with all hosts. -E_UNAVAILABLE: the policy takes no writes then. -ENOMEM. */
int blob_estimate_load(const struct ring *ring, const struct policy *policy, const struct ring_device *away,
                       double bytes, double *io_bytes);

struct blob_count {
    uint8_t id[BLOB_ID_BYTES];
    uint32_t size;      /* Bytes. */
    uint32_t fragments; /* The answer, with second copies. */
};
/* Asks every drive in service about up to BLOB_COUNT_MAX different blobs. A silent drive counts as holding nothing. */
WAITS void blob_count_fragments(struct blob_client *client, const struct policy *policy,
                                struct blob_count *blobs, uint32_t count, int64_t deadline);

#endif
