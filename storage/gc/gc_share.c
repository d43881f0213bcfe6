/* What garbage collection does about shared blobs (storage/blob/blob_share.h). */
#include "base/counter.h"
#include "base/record.h"
#include "storage/blob/blob_share.h"
#include "storage/gc/gc_private.h"

COUNTER(gc_holders_left, "Copies that were removed from the holders of their blobs after they were deleted.");
COUNTER(gc_holders_orphaned, "Holders of shared blobs that were removed because their copy was never made.");

/* A reference, since other tasks that ask about a blob let go of the round's rings. NULL: not known now. */
static struct ring *share_ring(struct gc *gc, const Rs__Extent *extent)
{
    static const uint8_t any[SHARD_ID_BYTES];
    uint8_t replicas = blob_share_replicas(extent);
    struct shard shard;

    return gc_shard(gc, any, replicas, &shard) ? ring_ref(gc->ring[replicas]) : NULL;
}

WAITS int gc_blob_shared(struct gc *gc, struct slice owner, const Rs__Extent *extent, bool *ret_shared)
{
    struct ring *ring = share_ring(gc, extent);

    if (!ring)
        return -EAGAIN;
    int rc = blob_is_shared(gc->o.rows, ring, owner, pb_slice(extent->blob), gc_deadline(gc), ret_shared);
    ring_unref(ring);
    return rc;
}

WAITS int gc_holder_leaves(struct gc *gc, const Rs__Extent *holder)
{
    struct ring *ring = share_ring(gc, holder);

    if (!ring)
        return -EAGAIN;
    int rc =
        blob_share_leave(gc->o.rows, ring, pb_slice(holder->share), pb_slice(holder->blob), gc_deadline(gc));
    ring_unref(ring);
    counter_add(gc_holders_left, rc == 0);
    return rc;
}

WAITS static int sweep_holder(struct gc *gc, const struct ring *ring, struct slice name,
                              const Rs__Extent *like, const Rs__BlobHolder *holder)
{
    struct blob_owner row = {
        .name = pb_slice(holder->name),
        .kind = {.k = (uint8_t)like->k, .m = (uint8_t)like->m, .erasure = like->erasure}};

    if (holder->token.len != BLOB_ID_BYTES || holder->shard.len != SHARD_ID_BYTES || holder->name.len == 0)
        return -E_CORRUPT;
    memcpy(row.shard, holder->shard.data, SHARD_ID_BYTES);
    if (!gc_is_orphan(gc, holder->token.data, &row))
        return 0;
    int rc = blob_share_leave(gc->o.rows, ring, name, pb_slice(holder->token), gc_deadline(gc));
    counter_add(gc_holders_orphaned, rc == 0);
    return rc;
}

WAITS int gc_sweep_holders(struct gc *gc, const struct shard *shard, struct slice name)
{
    struct ring *ring = ring_ref((struct ring *)(uintptr_t)shard->ring);
    Rs__BlobShare *record = NULL;
    struct blob_share share;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = blob_share_read(gc->o.rows, ring, name, gc_deadline(gc), &arena, &share, &record);
    gc->orphan_batch++; /* Writers are asked anew, after the holders were read. */
    for (size_t i = 0; rc == 0 && share.count && i < record->n_holders && !gc->stopping; i++)
        rc = sweep_holder(gc, ring, name, share.extents[0], record->holders[i]);
    arena_done(&arena);
    ring_unref(ring);
    return rc == -ENOENT ? 0 : rc;
}
