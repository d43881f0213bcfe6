/* storage/blob/blob_segment.h - from a writer's bytes to the chunks of a segment, with parity and checksums. Memory only: nothing here waits. */
#ifndef STORAGE_BLOB_SEGMENT_H
#define STORAGE_BLOB_SEGMENT_H

#include "storage/blob/blob_private.h"

/* Where the k units of the next segment gather. All zero: empty. */
struct blob_stage {
    struct buf_part unit[POLICY_FRAGMENTS_MAX];
    uint32_t        bytes;
};

/* Takes as many of the bytes as fit the unit that is filling, and returns how many, or -ENOMEM. A whole unit that is aligned is referenced,
 * anything else is copied. The stage must not be full. */
int  blob_stage_add(struct blob_stage *stage, uint32_t unit_bytes, struct buf *buf, uint32_t offset, uint32_t size);
void blob_stage_clear(struct blob_stage *stage);

struct blob_segment {
    struct buf_part   part[POLICY_FRAGMENTS_MAX];   /* By fragment; for copies only the first. */
    uint32_t          number;                       /* In its blob. */
    uint32_t          length, chunk;                /* Bytes of the segment, of each fragment. */
    uint32_t          parts;
    bool              erasure, sync;
    uint32_t          k, m;
    const struct ec  *ec;
    uint64_t          checksum;
    uint64_t          checksums[POLICY_FRAGMENTS_MAX][CHUNK_BLOCKS_MAX];
};

/* Of all that is staged; the stage is empty afterwards. 'number' and 'sync' are the caller's to set. NULL: no memory. */
struct blob_segment *blob_segment_new(struct blob_stage *stage, const struct blob_shape *shape, const struct ec *ec);
struct blob_segment *blob_segment_free(struct blob_segment *segment);   /* Accepts NULL. */
/* Computes parity and checksums, on any thread. */
void blob_segment_encode(void *segment);

#endif
