/* Blobs that several objects use. docs/decisions/0012-copies-share-blobs.md has the reasons and the argument.
 *
 * A blob's chunks name one row as their owner. A copy gets the owner's blobs through a share row, which lists them and
 * has a set of holders. The copy's own row references only its token in that set. The set changes by conditional
 * write, each step may be repeated, and the row is deleted with its last holder.
 *
 * A part that copies a range references spans instead. A span is a token in the share row of a single blob, and says
 * which bytes of that blob it stands for. An object's share row may list spans: it keeps them as it keeps blobs.
 *
 * A blob is garbage when its owner does not reference it, then no share row of the owner does, and then the blob has no
 * share row of its own. So a new holder must check, after it has joined, that its source still references the blobs. */
#ifndef STORAGE_BLOB_SHARE_H
#define STORAGE_BLOB_SHARE_H

#include "storage/blob/blob.h"

enum {
    BLOB_SHARE_SHARDS = 1024,                  /* On each index ring. */
    BLOB_SHARE_BYTES_MAX = ROW_META_MAX - 4096 /* A share row takes no holder that would make it larger. */
};

struct blob_share {
    Rs__Extent **extents; /* All of one storage policy. */
    size_t count;
    struct slice layout;
};

/* The row, or the group of rows, that the blobs were written for. */
struct blob_share_owner {
    uint8_t shard[SHARD_ID_BYTES];
    uint8_t replicas; /* Of its index ring. */
    struct slice name;
};

/* Share rows are on the index ring with this many replicas. Every `ring` below is that one. */
uint8_t blob_share_replicas(const Rs__Extent *extent);

/* The name of the row that an extent of the owner's share was written for. In the arena; no data: it is full. */
struct slice blob_share_written_for(const struct blob_share_owner *owner, const Rs__Extent *extent,
                                    struct arena *arena);

/* --- Spans. --- */

static inline bool blob_is_span(const Rs__Extent *extent)
{
    return extent->blob_size > 0;
}
/* The whole blob that a span is of; it borrows from the span. -E_CORRUPT. */
int blob_of_span(const Rs__Extent *span, Rs__Extent *ret_blob);

/* --- Holders. --- */

/* Until blob_holder_done(), garbage collection keeps the token although no row references it. Must stay in place. */
struct blob_holder {
    struct blob_client *client;
    struct blob_alive alive;
    uint8_t token[BLOB_ID_BYTES];
    const uint8_t *shard;
    struct slice name;
    Rs__Extent extent; /* What the holder's row references, once it has joined. */
};
void blob_holder_init(struct blob_holder *holder, struct blob_client *client, const uint8_t *shard,
                      struct slice name);
void blob_holder_done(struct blob_holder *holder);

/* Joins the share of these blobs, which is made if there is none. -E_LIMIT: it has too many holders. */
WAITS int blob_share_join(struct row_client *rows, const struct ring *ring, struct blob_holder *holder,
                          const struct blob_share_owner *owner, const struct blob_share *share,
                          int64_t deadline, struct arena *arena);
/* Joins beside another holder, which needs no check of the owner. -ENOENT: that one has left. -E_LIMIT. */
WAITS int blob_share_join_beside(struct row_client *rows, const struct ring *ring, struct blob_holder *holder,
                                 const Rs__Extent *other, int64_t deadline, struct arena *arena);
/* Takes `size` bytes of an extent, from `offset` on, as a span. The extent is a blob of `owner`, or a span, which is
 * joined as by blob_share_join_beside(). */
WAITS int blob_share_join_span(struct row_client *rows, const struct ring *ring, struct blob_holder *holder,
                               const struct blob_share_owner *owner, const Rs__Extent *extent,
                               uint64_t offset, uint64_t size, int64_t deadline, struct arena *arena);
/* 0 also if the token had left before. */
WAITS int blob_share_leave(struct row_client *rows, const struct ring *ring, struct slice share_name,
                           struct slice token, int64_t deadline);
/* Into the arena; `ret_record` may be NULL. -ENOENT: it has no holders any more. */
WAITS int blob_share_read(struct row_client *rows, const struct ring *ring, struct slice share_name,
                          int64_t deadline, struct arena *arena, struct blob_share *ret_share,
                          Rs__BlobShare **ret_record);

/* --- For garbage collection. --- */

/* False: it is another kind of row. The owner's name points into the row's. */
bool blob_share_parse(struct slice row, struct blob_share_owner *ret_owner);
/* Where the share rows of a key are, and what their names begin with. The key is the name of the row that the blobs
 * were written for, or the ID of a blob for its own share row. */
enum { BLOB_SHARE_PREFIX_BYTES = 18 };
struct shard blob_share_range(const struct ring *ring, struct slice key,
                              uint8_t ret_prefix[BLOB_SHARE_PREFIX_BYTES]);
/* Does a share row reference this blob or span, which was written for the row `owner`? Linearizable. */
WAITS int blob_is_shared(struct row_client *rows, const struct ring *ring, struct slice owner,
                         struct slice blob, int64_t deadline, bool *ret_shared);
/* Likewise, with the shard of its first holder, or of a copy that keeps that holder. -ENOENT: it is not shared. */
WAITS int blob_share_holder(struct row_client *rows, const struct ring *ring, struct slice owner,
                            struct slice blob, int64_t deadline, uint8_t ret_shard[SHARD_ID_BYTES]);

#endif
