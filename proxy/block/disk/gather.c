/* proxy/block/disk/gather.c - see gather.h. A *page* is 4 KiB of a segment's blob, named like a block's place. */
#include "proxy/block/disk/gather.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/forward.h"

COUNTER(disk_blocks_gathered,
        "Scattered blocks of virtual disks that backups and copies read in the order of their segments.");

enum {
    RANGE_LEAVES_MAX = 4096,   /* 16 GiB, whose map stays in the cache until the range is read. */
    RANGE_LEAVES_STARVED = 16, /* Without memory, the next try comes after so many. */
    SHORT_RUN_BLOCKS = 64,     /* Longer runs cost few seeks as they are. */
    SPAN_RUNS_MIN = 3,         /* One read must replace so many, ... */
    SPAN_TIMES_MAX = 16,       /* ... and be no more than so many times what is wanted of it. */
    COMPACT_GAIN_PART = 8      /* A full list goes on if it had this fraction of duplicates. */
};

struct disk_gather {
    struct disk_gather *next;
    uint64_t first, end; /* Blocks of the disk. */
    uint32_t refs;
    uint32_t count, capacity; /* Pages; the memory of 'capacity' is borrowed from the read cache. */
    uint64_t *page;           /* Ascending, once the gather is filled. */
    uint8_t *data;
};

/* --- Which pages. --- */

static int by_number(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static void sort_pages(struct disk_gather *g)
{
    uint32_t kept = 0;

    qsort(g->page, g->count, sizeof *g->page, by_number);
    for (uint32_t i = 0; i < g->count; i++)
        if (kept == 0 || g->page[kept - 1] != g->page[i])
            g->page[kept++] = g->page[i];
    g->count = kept;
}

/* Compressed blocks share frames, so their pages come several times. -E_LIMIT: the gather is full. */
static int add_pages(struct disk_gather *g, uint64_t first, uint32_t count)
{
    if (g->count + count > g->capacity) {
        sort_pages(g);
        if (g->count + count > g->capacity - g->capacity / COMPACT_GAIN_PART)
            return -E_LIMIT;
    }
    for (uint32_t i = 0; i < count; i++)
        g->page[g->count++] = first + i;
    return 0;
}

WAITS static int add_run(struct disk *disk, struct disk_gather *g, uint64_t place, uint32_t blocks)
{
    struct piece piece;
    struct node *head;
    uint32_t from, to;
    int rc = piece_at(disk, place, blocks, NULL, &piece, NULL);

    if (rc)
        return rc;
    if (!piece.packed)
        return add_pages(g, place, blocks);
    rc = nodes_get_frames(disk, &piece.blob, piece.packed, &head, NULL);
    if (rc)
        return rc;
    frames_range(slice_of(head->data, head->size), piece.block, blocks, &from, &to);
    nodes_put(disk->service->nodes, head);
    if (from >= to || to > piece.blob.size)
        return -E_CORRUPT;
    return add_pages(g, place_make(place_segment(place), from / BLOCK_BYTES),
                     (to - 1) / BLOCK_BYTES - from / BLOCK_BYTES + 1);
}

static bool is_wanted(const struct disk *disk, segment_test wanted, uint64_t place)
{
    if (!place_stored(place) || draft_find(disk, place_segment(place)))
        return false;
    return !wanted || wanted(disk, place_segment(place));
}

WAITS static int add_window(struct disk *disk, struct disk *before, segment_test wanted,
                            struct disk_gather *g)
{
    uint64_t places[WINDOW_BLOCKS], old[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];
    int rc = map_look(disk, g->end, WINDOW_BLOCKS, places, sums, NULL);

    if (rc == 0 && before)
        rc = map_look(before, g->end, WINDOW_BLOCKS, old, sums, NULL);
    for (uint32_t i = 0, run; i < WINDOW_BLOCKS && rc == 0; i += run) {
        run = 1;
        if (!is_wanted(disk, wanted, places[i]) || (before && places[i] == old[i]))
            continue;
        while (i + run < WINDOW_BLOCKS && places[i + run] == places[i] + run &&
               place_block(places[i + run]) != 0)
            run++;
        if (run < SHORT_RUN_BLOCKS)
            rc = add_run(disk, g, places[i], run);
    }
    return rc;
}

static bool is_interrupted(const struct disk *disk, const struct gather_filter *filter)
{
    if (filter->until && env_now(disk->service->env) >= filter->until)
        return true;
    return disk->failed || disk->stopping || disk->service->stopping || task_cancelled();
}

/* Extends the range up to 'limit', or until the gather is full. The reads themselves report any error. */
WAITS static void list_pages(struct disk *disk, const struct gather_filter *filter, uint64_t limit,
                             struct disk_gather *g)
{
    struct disk *before = NULL;
    int rc = 0;

    if (filter->since && before_open(disk, filter->since, &before, NULL) != 0)
        before = NULL; /* Without the snapshot, everything is read. */
    while (g->end < limit && rc == 0 && !is_interrupted(disk, filter)) {
        uint64_t skip = before ? 0 : map_hole(&disk->map, g->end);

        if (before)
            rc = before_same(disk, before, g->end, &skip, NULL);
        if (rc == 0 && skip == 0)
            rc = add_window(disk, before, filter->wanted, g);
        g->end += skip ? skip : WINDOW_BLOCKS;
    }
    if (g->end > limit || rc != -E_LIMIT)
        g->end = limit;
    disk_close(before);
    sort_pages(g);
}

/* --- Reading them. --- */

/* Pages that one read covers. */
struct read_span {
    struct blob_ref blob;
    uint32_t count, runs;
    bool compressed;                     /* One run may serve many scattered blocks. */
    uint32_t offset[DRAFT_CHUNK_BLOCKS]; /* In the blob; ascending. */
};

/* The span that begins with g->page[first]. It has no pages if that one cannot be located. */
WAITS static void find_span(struct disk *disk, const struct disk_gather *g, uint32_t first,
                            struct read_span *ret)
{
    uint64_t number = place_segment(g->page[first]);
    struct blob_ref segment, blob;

    ret->count = ret->runs = 0;
    if (table_blob(&disk->table, &disk->service->o.directory, number, &segment) != 0)
        return;
    ret->compressed = table_segment(&disk->table, number).packed != 0;
    for (uint32_t i = first; i < g->count && place_segment(g->page[i]) == number; i++) {
        uint32_t offset = place_block(g->page[i]) * BLOCK_BYTES;
        uint32_t last = ret->count ? ret->offset[ret->count - 1] : 0;

        if (segment_locate(disk, &segment, i == first ? LOCATE_RECENT : LOCATE_CACHED, BLOCK_BYTES, &offset,
                           &blob, NULL) != 0 ||
            (uint64_t)offset + BLOCK_BYTES > blob.size)
            return;
        if (i == first)
            ret->blob = blob;
        else if (memcmp(blob.id, ret->blob.id, BLOB_ID_BYTES) != 0 || offset <= last ||
                 offset / DRAFT_CHUNK_BYTES != last / DRAFT_CHUNK_BYTES)
            return;
        assert(ret->count < DRAFT_CHUNK_BLOCKS);
        ret->runs += i == first || offset != last + BLOCK_BYTES;
        ret->offset[ret->count++] = offset;
    }
}

static uint32_t span_bytes(const struct read_span *span)
{
    return span->offset[span->count - 1] + BLOCK_BYTES - span->offset[0];
}

static bool is_worth_reading(const struct read_span *span)
{
    if (span->count == 0)
        return false;
    if (span->runs < SPAN_RUNS_MIN && span->count < SHORT_RUN_BLOCKS && !span->compressed)
        return false;
    return span_bytes(span) <= SPAN_TIMES_MAX * span->count * BLOCK_BYTES;
}

/* Keeps the pages that it has read. A failed read ends the pass, since the next may be as slow to fail. */
WAITS static void read_pages(struct disk *disk, const struct gather_filter *filter, struct disk_gather *g)
{
    struct buf *buf = g->count ? buf_new(DRAFT_CHUNK_BYTES) : NULL;
    struct read_span span;
    uint32_t kept = 0;

    g->data = buf ? malloc((size_t)g->count * BLOCK_BYTES) : NULL;
    for (uint32_t at = 0; g->data && at < g->count && !is_interrupted(disk, filter);
         at += span.count ? span.count : 1) {
        find_span(disk, g, at, &span);
        if (!is_worth_reading(&span))
            continue;
        if (bytes_read_once(disk->service, &span.blob, span.offset[0], span_bytes(&span), buf,
                            disk_call_deadline(disk->service), NULL) != 0)
            break;
        for (uint32_t i = 0; i < span.count; i++, kept++) {
            g->page[kept] = g->page[at + i];
            memcpy(g->data + (size_t)kept * BLOCK_BYTES, buf->data + (span.offset[i] - span.offset[0]),
                   BLOCK_BYTES);
        }
    }
    buf_unref(buf);
    g->count = kept;
    counter_add(disk_blocks_gathered, kept);
}

/* --- The gathers of a disk. --- */

/* Gives back the memory of all pages above 'count'. */
static void shrink(struct disk *disk, struct disk_gather *g, uint32_t count)
{
    assert(count <= g->capacity);
    pressure_return_cache(disk->service, (uint64_t)(g->capacity - count) * BLOCK_BYTES);
    g->capacity = count;
}

WAITS static struct disk_gather *gather_new(struct disk *disk, const struct gather_filter *filter,
                                            uint64_t first, uint64_t limit)
{
    struct disk_gather *g = calloc(1, sizeof *g);

    if (!g)
        return NULL;
    uint32_t capacity = (uint32_t)(pressure_borrow_cache(disk->service) / BLOCK_BYTES);
    *g = (struct disk_gather){.first = first, .end = first, .refs = 1, .capacity = capacity};
    g->page = capacity ? malloc(capacity * sizeof *g->page) : NULL;
    if (g->page) {
        list_pages(disk, filter, limit, g);
        shrink(disk, g, g->count);
        pressure_tables(disk->service); /* The cache makes way only for what is needed. */
        read_pages(disk, filter, g);
    } else {
        uint64_t next_try = first + (uint64_t)RANGE_LEAVES_STARVED * NODE_SPOTS;

        g->end = next_try < limit ? next_try : limit;
    }
    shrink(disk, g, g->count);
    g->next = disk->gathers;
    disk->gathers = g;
    return g;
}

bool gather_has(const struct disk_gather *g, uint64_t block)
{
    return g && block >= g->first && block < g->end;
}

struct disk_gather *gather_at(struct disk *disk, const struct gather_filter *filter, uint64_t block)
{
    uint64_t first = block / WINDOW_BLOCKS * WINDOW_BLOCKS, leaves = map_leaves(disk->head.view.size);
    uint64_t last_leaf = first / NODE_SPOTS + RANGE_LEAVES_MAX;
    uint64_t limit = (last_leaf < leaves ? last_leaf : leaves) * NODE_SPOTS;
    struct disk_gather *g;

    if (block >= limit || credit_take(&disk->gather_lock, 1, TASK_FOREVER) != 0)
        return NULL;
    for (g = disk->gathers; g && !gather_has(g, block); g = g->next)
        if (g->first > block && g->first < limit)
            limit = g->first;
    if (g)
        g->refs++;
    else
        g = gather_new(disk, filter, first, limit);
    credit_give(&disk->gather_lock, 1);
    return g;
}

struct disk_gather *gather_unref(struct disk *disk, struct disk_gather *g)
{
    struct disk_gather **at = &disk->gathers;

    if (!g || --g->refs > 0)
        return NULL;
    while (*at != g)
        at = &(*at)->next;
    *at = g->next;
    shrink(disk, g, 0);
    pressure_tables(disk->service);
    free(g->page);
    free(g->data);
    free(g);
    return NULL;
}

/* --- Fetching from them. --- */

static bool take_from(const struct disk_gather *g, struct blob_fetch *fetch)
{
    uint32_t skip = fetch->offset % BLOCK_BYTES, more = (skip + fetch->size - 1) / BLOCK_BYTES;
    uint64_t first = place_make(fetch->blob.segment, fetch->offset / BLOCK_BYTES);
    const uint64_t *found = g->count ? bsearch(&first, g->page, g->count, sizeof first, by_number) : NULL;

    if (!found || (size_t)(found - g->page) + more >= g->count || found[more] != first + more)
        return false;
    struct buf *buf = buf_new(fetch->size);
    if (!buf)
        return false;
    memcpy(buf->data, g->data + (size_t)(found - g->page) * BLOCK_BYTES + skip, fetch->size);
    fetch->part = (struct buf_part){buf, 0, fetch->size};
    fetch->code = 0;
    return true;
}

void gather_fetch(struct disk *disk, struct blob_fetch *fetch, uint32_t count, int64_t deadline)
{
    struct blob_fetch *missed = disk->gathers ? malloc(count * sizeof *missed) : NULL;
    uint32_t misses = 0;

    if (!missed) {
        forward_fetch(disk, fetch, count, deadline);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct disk_gather *g = disk->gathers;

        fetch[i].part = (struct buf_part){0};
        while (g && !take_from(g, &fetch[i]))
            g = g->next;
        if (!g)
            missed[misses++] = fetch[i];
    }
    if (misses)
        forward_fetch(disk, missed, misses, deadline);
    for (uint32_t i = 0, next = 0; i < count; i++)
        if (!fetch[i].part.buf)
            fetch[i] = missed[next++];
    free(missed);
}

/* --- For the users of a disk. --- */

void disk_gather(struct disk *disk, const struct disk_id *since, uint64_t offset,
                 struct disk_gather **io_gather)
{
    uint64_t block = offset / BLOCK_BYTES;
    struct task_visit visit;

    if (gather_has(*io_gather, block))
        return;
    task_visit(&visit, disk->service->env);
    *io_gather = gather_unref(disk, *io_gather);
    if (!disk->share)
        *io_gather = gather_at(disk, &(struct gather_filter){.since = since}, block);
    task_visit_end(&visit);
}

void disk_gather_end(struct disk *disk, struct disk_gather **io_gather)
{
    struct task_visit visit;

    if (!*io_gather)
        return;
    task_visit(&visit, disk->service->env);
    *io_gather = gather_unref(disk, *io_gather);
    task_visit_end(&visit);
}
