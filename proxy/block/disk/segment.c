/* proxy/block/disk/segment.c - a segment's bytes in memory, and on their way to the devices. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/forward.h"
#include "base/hash.h"

COUNTER(disk_segments, "Segments that virtual disks stored.");
COUNTER(disk_segments_narrow, "Of these, segments with fewer data fragments than their policy says. Always 0: a degraded write keeps the code.");

enum { FIRST_CHUNK_BYTES = 64 * 1024, FIRST_CHUNK_GROWTH = 4 };

/* --- Bytes in chunks of DRAFT_CHUNK_BYTES, as many as were needed so far. --- */

/* The first starts small, for the many disks that write little. Whoever has a reference to the old one finds in it what he came for. */
static int first_chunk_grow(struct buf **chunk, uint32_t blocks)
{
    size_t      bytes = FIRST_CHUNK_BYTES;
    struct buf *larger;

    while (bytes < DRAFT_CHUNK_BYTES && bytes < (size_t)blocks * BLOCK_BYTES)
        bytes *= FIRST_CHUNK_GROWTH;
    if (blocks == 0 || (*chunk && (*chunk)->capacity >= bytes))
        return 0;
    larger = buf_new(bytes);
    if (!larger)
        return -ENOMEM;
    if (*chunk)
        memcpy(larger->data, (*chunk)->data, (*chunk)->capacity);
    buf_unref(*chunk);
    *chunk = larger;
    return 0;
}

int chunks_grow(struct buf **chunk, uint32_t blocks)
{
    if (first_chunk_grow(chunk, blocks))
        return -ENOMEM;
    for (uint32_t i = 1; i * DRAFT_CHUNK_BLOCKS < blocks; i++)
        if (!chunk[i] && !(chunk[i] = buf_new(DRAFT_CHUNK_BYTES)))
            return -ENOMEM;
    return 0;
}

void chunks_free(struct buf **chunk)
{
    for (uint32_t i = 0; i < DRAFT_CHUNKS; i++)
        chunk[i] = buf_unref(chunk[i]);
}

void chunks_put(struct buf *const *chunk, uint32_t offset, struct slice bytes)
{
    while (bytes.size > 0) {
        uint32_t at = offset % DRAFT_CHUNK_BYTES, room = DRAFT_CHUNK_BYTES - at;
        uint32_t n = bytes.size < room ? (uint32_t)bytes.size : room;

        memcpy(chunk[offset / DRAFT_CHUNK_BYTES]->data + at, bytes.data, n);
        bytes = slice_from(bytes, n);
        offset += n;
    }
}

void chunks_zero(struct buf *const *chunk, uint32_t from, uint32_t to)
{
    for (uint32_t at = from; at < to; at += BLOCK_BYTES - at % BLOCK_BYTES)
        memset(chunk[at / DRAFT_CHUNK_BYTES]->data + at % DRAFT_CHUNK_BYTES, 0, BLOCK_BYTES - at % BLOCK_BYTES);
}

uint32_t chunk_parts(struct buf *const *chunk, uint32_t bytes, struct buf_part ret_parts[DRAFT_CHUNKS])
{
    uint32_t count = 0;

    for (uint32_t at = 0; at < bytes; at += ret_parts[count++].size)
        ret_parts[count] = (struct buf_part) { chunk[count], 0, bytes - at < DRAFT_CHUNK_BYTES ? bytes - at : DRAFT_CHUNK_BYTES };
    return count;
}

/* --- Completing one. --- */

uint16_t segment_policy(const struct disk *disk, uint64_t segment)
{
    return table_group(&disk->table, segment / GROUP_SEGMENTS)->about.policy;
}

uint8_t segment_k(const struct disk *disk, uint64_t segment)
{
    const struct blob_directory *d = &disk->service->o.directory;
    const struct policy         *policy = d->policy(d->ctx, segment_policy(disk, segment));

    return policy ? policy->k : 1;
}

uint32_t segment_round(uint32_t blocks, uint8_t k)
{
    return (blocks + k - 1) / k * k;   /* So that no block lies on two devices. */
}

int segment_fit(const struct disk *disk, struct buf **chunk, struct passage *p)
{
    uint32_t used = p->offset + p->size + INDEX_TAIL_BYTES, blocks;
    uint8_t  tail[INDEX_TAIL_BYTES];

    p->k = segment_k(disk, p->segment);
    blocks = segment_round((used + BLOCK_BYTES - 1) / BLOCK_BYTES, p->k);
    if (blocks > SEGMENT_BLOCKS || chunks_grow(chunk, blocks))
        return -ENOMEM;
    p->blocks = (uint16_t)blocks;
    group_blob(&table_group(&disk->table, p->segment / GROUP_SEGMENTS)->about, p->segment, p->k, p->blob);
    chunks_zero(chunk, used - INDEX_TAIL_BYTES, blocks * BLOCK_BYTES);
    index_tail(tail, p);
    chunks_put(chunk, blocks * BLOCK_BYTES - INDEX_TAIL_BYTES, slice_of(tail, sizeof tail));
    return 0;
}

int segment_close(const struct disk *disk, uint64_t number, struct buf **chunk, uint32_t bytes, struct slice index,
                  struct passage *ret_index)
{
    struct passage p = { .segment = number, .policy = segment_policy(disk, number), .offset = bytes, .size = (uint32_t)index.size,
                         .checksum = XXH3_64bits(index.data, index.size) };
    int            rc = chunks_grow(chunk, (p.offset + p.size + BLOCK_BYTES - 1) / BLOCK_BYTES);

    if (rc == 0) {
        chunks_put(chunk, p.offset, index);
        rc = segment_fit(disk, chunk, &p);
    }
    if (rc == 0)
        *ret_index = p;
    return rc;
}

/* --- Storing it. --- */

WAITS int segment_store(struct disk *disk, const struct segment_about *about, const struct buf_part *parts, uint32_t count,
                        struct error *err)
{
    struct disk_service *s = disk->service;
    const struct group  *group = table_group(&disk->table, about->number / GROUP_SEGMENTS);
    const struct policy *known = s->o.directory.policy(s->o.directory.ctx, group->about.policy);
    struct policy        policy;
    struct blob_writer  *writer = NULL;
    uint8_t              row[GROUP_ROW_BYTES], id[BLOB_ID_BYTES];
    Rs__Extent         **extents;
    struct arena         arena;
    size_t               extent_count;
    int                  rc = segment_named(disk, about->number);

    if (rc || !known)
        return error_set(err, rc ? rc : -E_UNAVAILABLE, "the disk's storage policy is not known, or its segments can't be named");
    disk->stored_in |= UINT64_C(1) << disk_policy_current(s, known->index);
    if (known->successor) {   /* It was begun before the removal of its policy. */
        struct blob_ref segment = { .size = about->blocks * BLOCK_BYTES, .policy = known->index };

        group_blob(&group->about, about->number, about->k, segment.id);
        return forward_store(s, &disk->shard, &segment, NULL, parts, count, err);
    }
    policy = *known;
    policy.k = about->k;
    counter_add(disk_segments_narrow, policy.k < known->k);
    group_blob(&group->about, about->number, about->k, id);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = blob_writer_new(s->o.blobs, &policy, &disk->shard, group_row(&group->about, row), TASK_FOREVER, &writer, err);
    if (rc == 0)
        blob_writer_id(writer, id);
    if (rc == 0 && about->once)
        blob_writer_once(writer);
    if (rc == 0 && about->use_reserve)
        blob_writer_use_reserve(writer);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = blob_write(writer, parts[i].buf, parts[i].offset, parts[i].size, err);
    if (rc == 0)
        rc = blob_writer_finish(writer, &arena, &extents, &extent_count, err);
    blob_writer_free(writer);
    arena_done(&arena);
    if (rc)
        return rc;
    counter_inc(disk_segments);
    wear_charge(disk, about->blocks);
    return 0;
}

WAITS int segment_store_chunks(struct disk *disk, const struct segment_about *about, struct buf *const *chunk, struct error *err)
{
    struct buf_part parts[DRAFT_CHUNKS];

    return segment_store(disk, about, parts, chunk_parts(chunk, about->blocks * BLOCK_BYTES, parts), err);
}
