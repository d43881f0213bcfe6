/* proxy/block/disk/read.c - reading a disk: look up, fetch, verify. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/lazy/lazy_writer.h"
#include "proxy/block/disk/shared/shared_io.h"

COUNTER(disk_reads, "Reads of virtual disks.");
COUNTER(disk_read_bytes, "Bytes read from virtual disks.");
COUNTER(disk_cache_misses, "Blocks of virtual disks that reads and read-ahead fetched from drives.");
COUNTER(disk_cache_waits, "Times that a read waited for blocks that another read was fetching.");

/* Who makes larger reads does not come back soon. Of those, only what other clones may read too is kept. */
enum { KEEP_BLOCKS = 32 };

/* What becomes of a piece. */
struct slot {
    uint32_t      part;              /* Of the answer. */
    bool          keep;              /* It goes into the cache, ... */
    struct flight flight;            /* ... and others may wait for that. */
};

/* Up to WINDOW_BLOCKS blocks being read. */
struct window {
    struct disk     *disk;
    enum keep        keep;
    uint32_t         count;
    uint64_t         place[WINDOW_BLOCKS];
    uint32_t         sum[WINDOW_BLOCKS];
    struct buf_part *parts;          /* The answer, as it grows. */
    uint32_t         part_count;
    struct piece    *piece;          /* To be fetched, ... */
    struct slot     *slot;           /* ... and one of these for each. */
    uint32_t         pieces;
};

/* How many blocks from 'i' on lie together. */
static uint32_t run_of(const struct window *w, uint32_t i)
{
    uint32_t n = 1;
    bool     stored = place_stored(w->place[i]);

    while (i + n < w->count && (stored ? w->place[i + n] == w->place[i] + n && place_block(w->place[i + n]) != 0
                                       : !place_stored(w->place[i + n])))
        n++;
    return n;
}

static uint32_t from_memory(struct window *w, const struct buf_part *part)
{
    w->parts[w->part_count] = *part;
    buf_ref(w->parts[w->part_count++].buf);
    return part->size / BLOCK_BYTES;
}

/* From the cache, or later from a device. */
static int from_segment(struct window *w, uint32_t i, uint32_t n, uint32_t *ret_done, struct error *err)
{
    struct block_cache *cache = w->disk->service->first->cache;
    struct piece *p = &w->piece[w->pieces];
    int           rc = piece_at(w->disk, w->place[i], n, w->sum + i, p, err);

    if (rc)
        return rc;
    *ret_done = block_cache_get(cache, p->blob.id, p->block, n, p->sums, &w->parts[w->part_count]);
    if (*ret_done == 0) {
        bool inherited = place_segment(w->place[i]) / GROUP_SEGMENTS < w->disk->head.own_group;

        piece_cut(p, block_cache_lacks(cache, p->blob.id, p->block, n));
        *ret_done = p->blocks;
        w->parts[w->part_count] = (struct buf_part) { 0 };
        w->slot[w->pieces++] = (struct slot) { .part = w->part_count, .keep = w->keep != KEEP_INHERITED || inherited };
    }
    w->part_count++;
    return 0;
}

/* The loop of another read that is fetching some of the window's blocks, or NULL. They are in '*ret_piece'. */
static struct env *window_flight(const struct window *w, struct piece *ret_piece)
{
    struct flights *flights = &w->disk->service->first->flights;
    struct env     *loop = NULL;

    for (uint32_t i = 0, n; i < w->count && flights->count > 0 && !loop; i += n) {
        n = run_of(w, i);
        if (!place_stored(w->place[i]) || piece_at(w->disk, w->place[i], n, w->sum + i, ret_piece, NULL) != 0)
            continue;
        ret_piece->blocks = n;
        loop = flight_find(flights, ret_piece->blob.id, ret_piece->block, n);
    }
    return loop;
}

/* Finds the places of the blocks, once no other read is fetching any of them or that has taken too long. */
WAITS static int window_look(struct window *w, uint64_t first, struct error *err)
{
    struct disk_service *s = w->disk->service;
    int64_t              deadline = 0;
    bool                 late = false;

    for (;;) {
        struct piece p;
        int          rc = map_look(w->disk, first, w->count, w->place, w->sum, err);
        struct env  *loop = rc || late ? NULL : window_flight(w, &p);

        if (!loop)
            return rc;
        if (!deadline)
            deadline = env_now(s->env) + s->flight_wait_ms * NS_PER_MS;
        counter_inc(disk_cache_waits);
        rc = flight_wait(&s->first->flights, loop, p.blob.id, p.block, p.blocks, deadline);
        late = rc == -ETIMEDOUT || env_now(s->env) >= deadline;
        if (rc && rc != -ETIMEDOUT)
            return error_set(err, rc, "the disk can't be read: %s", error_text(rc));
    }
}

/* The pieces from the devices, into the answer and the cache. */
WAITS static int window_fetch(struct window *w, struct error *err)
{
    struct disk_service *s = w->disk->service;
    int                  rc;

    for (uint32_t i = 0; i < w->pieces; i++) {
        const struct piece *p = &w->piece[i];

        counter_add(disk_cache_misses, p->blocks);
        if (w->slot[i].keep)
            flight_begin(&s->first->flights, &w->slot[i].flight, s->env, p->blob.id, p->block, p->blocks);
    }
    rc = pieces_fetch(w->disk, w->piece, w->pieces, err);
    for (uint32_t i = 0; i < w->pieces; i++) {
        const struct piece *p = &w->piece[i];

        if (rc == 0)
            w->parts[w->slot[i].part] = p->part;
        if (!w->slot[i].keep)
            continue;
        if (rc == 0)
            block_cache_put(s->first->cache, p->blob.id, p->block, p->blocks, p->part.buf->data + p->part.offset, w->keep == KEEP_AHEAD);
        flight_end(&s->first->flights, &w->slot[i].flight);
    }
    return rc;
}

/* Every block of the window from where it is: zeros, a draft, the cache, a device. */
WAITS static int window_read(struct window *w, struct error *err)
{
    struct disk *disk = w->disk;
    int          rc = 0;

    w->pieces = 0;
    for (uint32_t i = 0, done = 0; i < w->count && rc == 0; i += done) {
        uint32_t      n = run_of(w, i);
        struct draft *draft = place_stored(w->place[i]) ? draft_find(disk, place_segment(w->place[i])) : NULL;

        if (!place_stored(w->place[i])) {
            struct buf *zeros = disk->service->zeros;

            done = from_memory(w, &(struct buf_part) { zeros, 0, n * BLOCK_BYTES });
        } else if (draft) {
            struct buf_part part = draft_part(draft, place_block(w->place[i]), n);

            done = from_memory(w, &part);
        } else {
            rc = from_segment(w, i, n, &done, err);
        }
    }
    return rc == 0 && w->pieces ? window_fetch(w, err) : rc;
}

/* Bytes before 'offset' and behind its end that were read only because blocks are whole. */
static void cut(struct buf_part *parts, uint32_t count, uint32_t before, uint32_t behind)
{
    parts[0].offset += before;
    parts[0].size -= before;
    parts[count - 1].size -= behind;
}

WAITS int blocks_read(struct disk *disk, uint64_t first, uint32_t count, enum keep keep, struct arena *arena,
                      struct buf_part **ret_parts, uint32_t *ret_count, struct error *err)
{
    uint32_t      most = count < WINDOW_BLOCKS ? count : WINDOW_BLOCKS;
    struct window w = { .disk = disk, .keep = keep, .parts = arena_array(arena, struct buf_part, count),
                        .piece = arena_array(arena, struct piece, most), .slot = arena_array(arena, struct slot, most) };
    uint32_t      phase = reader_enter(disk);
    int           rc = w.parts && w.piece && w.slot ? 0 : error_set(err, -ENOMEM, "no memory for a read");

    while (count > 0 && rc == 0) {
        w.count = count < WINDOW_BLOCKS ? count : WINDOW_BLOCKS;
        rc = window_look(&w, first, err);
        if (rc == 0)
            rc = window_read(&w, err);
        first += w.count;
        count -= w.count;
    }
    reader_leave(disk, phase);
    if (rc) {
        for (uint32_t i = 0; i < w.part_count; i++)
            buf_unref(w.parts[i].buf);
        return rc;
    }
    *ret_parts = w.parts;
    *ret_count = w.part_count;
    return 0;
}

int disk_range_check(const struct disk *disk, uint64_t offset, uint64_t size, struct error *err)
{
    if (disk->failed)
        return error_set(err, disk->failed, "the disk is not usable any more: %s", error_text(disk->failed));
    if ((offset | size) % DISK_SECTOR || size == 0)
        return error_set(err, -EINVAL, "offset and size are not multiples of %d bytes", DISK_SECTOR);
    if (offset > disk->head.view.size || size > disk->head.view.size - offset)
        return error_set(err, -EINVAL, "the range reaches past the end of the disk");
    return 0;
}

WAITS static int read_stored_here(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena, struct buf_part **ret_parts,
                                  uint32_t *ret_count, struct error *err)
{
    uint64_t first = offset / BLOCK_BYTES, end = (offset + size + BLOCK_BYTES - 1) / BLOCK_BYTES;
    int      rc = disk_range_check(disk, offset, size, err);

    if (rc == 0 && size > DISK_REQUEST_MAX)
        rc = error_set(err, -E_LIMIT, "more than %d bytes in one read", DISK_REQUEST_MAX);
    if (rc == 0 && disk->share)
        return shared_read(disk, offset, size, arena, ret_parts, ret_count, err);
    if (rc == 0)
        rc = lazy_fetch(disk, first, end, err);
    if (rc == 0)
        rc = credit_take(&disk->inflight, 1, TASK_FOREVER);
    if (rc)
        return rc;
    ahead_look(disk, first, (uint32_t)(end - first));
    rc = blocks_read(disk, first, (uint32_t)(end - first), end - first <= KEEP_BLOCKS ? KEEP : KEEP_INHERITED, arena, ret_parts, ret_count, err);
    credit_give(&disk->inflight, 1);
    if (rc)
        return rc;
    cut(*ret_parts, *ret_count, (uint32_t)(offset - first * BLOCK_BYTES), (uint32_t)(end * BLOCK_BYTES - offset - size));
    counter_inc(disk_reads);
    counter_add(disk_read_bytes, size);
    return 0;
}

struct read_request {
    uint64_t          offset;
    uint32_t          size;
    struct arena     *arena;
    struct buf_part **ret_parts;
    uint32_t         *ret_count;
};

WAITS static int read_view(struct disk *view, void *ctx, struct error *err)
{
    const struct read_request *r = ctx;

    return read_stored_here(view, r->offset, r->size, r->arena, r->ret_parts, r->ret_count, err);
}

WAITS int disk_read_stored(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena, struct buf_part **ret_parts,
                           uint32_t *ret_count, struct error *err)
{
    struct task_visit visit;

    task_visit(&visit, disk->service->env);
    int rc = follow_run(disk, read_view, &(struct read_request) { offset, size, arena, ret_parts, ret_count }, err);
    task_visit_end(&visit);
    return rc;
}
