/* proxy/block/disk/scribe.c - segments for what a disk's map is made of, filled piece by piece. */
#include "proxy/block/disk/private.h"
#include "base/counter.h"
#include "base/hash.h"

COUNTER(disk_map_segments_apart, "Segments of disk maps stored in a policy on the metadata's drive class, apart from their data.");

void scribe_done(struct scribe *w)
{
    chunks_free(w->chunk);
    w->about.number = 0;
    w->used = 0;
}

static int begin(struct scribe *w)
{
    int rc = segment_begin_map(w->disk, &w->about.number);

    if (rc)
        return rc;
    if (!w->first)
        w->first = w->about.number;
    w->room = pressure_scribe_bytes(w->disk->service);
    w->about.blocks = SEGMENT_BLOCKS;   /* Until it is known. */
    w->about.k = segment_k(w->disk, w->about.number);
    return table_add_segment(&w->disk->table, &w->about, 0, SEGMENT_MAP);
}

static uint32_t blocks_for(const struct scribe *w, uint32_t more)
{
    return segment_round((w->used + more + BLOCK_BYTES - 1) / BLOCK_BYTES, w->about.k);
}

static uint32_t units(size_t bytes)
{
    return (uint32_t)((bytes + NODE_UNIT - 1) / NODE_UNIT * NODE_UNIT);
}

/* An empty segment takes anything. */
static bool fits(const struct scribe *w, uint32_t bytes)
{
    return w->used == 0 || w->used + bytes <= w->room;
}

WAITS int scribe_store(struct scribe *w, struct error *err)
{
    int rc;

    if (w->about.number == 0)
        return 0;
    w->about.blocks = (uint16_t)blocks_for(w, 0);
    if (chunks_grow(w->chunk, w->about.blocks))
        return error_set(err, -ENOMEM, "no memory for the map of a disk");
    chunks_zero(w->chunk, w->used, w->about.blocks * BLOCK_BYTES);
    rc = segment_store_chunks(w->disk, &w->about, w->chunk, err);
    if (rc == 0)
        table_change(&w->disk->table, w->about.number)->blocks = w->about.blocks;
    bool apart = segment_policy(w->disk, w->about.number) != disk_policy_current(w->disk->service, w->disk->head.policy);
    counter_add(disk_map_segments_apart, apart && rc == 0);
    if (rc && apart) {
        map_class_note_failure(w->disk);
        rc = rc == -ENOSPC ? -E_UNAVAILABLE : rc;   /* The next try has the room of the disk's own policy. */
    }
    scribe_done(w);
    return rc;
}

WAITS int scribe_room(struct scribe *w, size_t bytes, uint32_t *ret_blocks, struct error *err)
{
    int rc = fits(w, units(bytes)) ? 0 : scribe_store(w, err);

    if (rc == 0 && w->about.number == 0)
        rc = begin(w);
    if (rc)
        return error_set(err, rc, "the map of a disk can't be written: %s", error_text(rc));
    *ret_blocks = blocks_for(w, units(bytes));
    return 0;
}

WAITS int scribe_put(struct scribe *w, struct slice bytes, struct passage *ret_at, struct error *err)
{
    uint32_t size = units(bytes.size);
    int      rc = fits(w, size) ? 0 : scribe_store(w, err);

    if (rc == 0 && w->about.number == 0)
        rc = begin(w);
    if (rc)
        return error_set(err, rc, "the map of a disk can't be written: %s", error_text(rc));
    *ret_at = (struct passage) { .segment = w->about.number, .policy = segment_policy(w->disk, w->about.number), .k = w->about.k, .offset = w->used,
                                 .size = (uint32_t)bytes.size, .checksum = XXH3_64bits(bytes.data, bytes.size) };
    group_blob(&table_group(&w->disk->table, w->about.number / GROUP_SEGMENTS)->about, w->about.number, w->about.k,
               ret_at->blob);
    if (chunks_grow(w->chunk, (w->used + size + BLOCK_BYTES - 1) / BLOCK_BYTES))
        return error_set(err, -ENOMEM, "no memory for the map of a disk");
    chunks_put(w->chunk, w->used, bytes);
    chunks_zero(w->chunk, w->used + (uint32_t)bytes.size, w->used + size);
    w->used += size;
    return 0;
}
