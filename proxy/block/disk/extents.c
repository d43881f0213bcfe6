/* proxy/block/disk/extents.c - what is allocated, and who wants to hear of changes. */
#include <stdlib.h>

#include "proxy/block/disk/disk.h"
#include "proxy/block/disk/lazy/lazy_writer.h"
#include "proxy/block/disk/shared/shared_io.h"

struct extents {
    struct disk_extent *extent;
    uint32_t            count, max;
};

/* False: no room for one more. */
static bool add(struct extents *e, uint32_t flags, uint64_t blocks)
{
    if (e->count && e->extent[e->count - 1].flags == flags) {
        e->extent[e->count - 1].size += blocks * BLOCK_BYTES;
        return true;
    }
    if (e->count == e->max)
        return false;
    e->extent[e->count++] = (struct disk_extent) { blocks * BLOCK_BYTES, flags };
    return true;
}

static uint32_t flags_of(uint64_t place)
{
    return place == PLACE_HOLE ? DISK_HOLE | DISK_ZERO : place == PLACE_ZERO ? DISK_ZERO : 0;
}

/* The states of some blocks; with 'before' compared with what they were then. */
WAITS static int look(struct disk *disk, struct disk *before, uint64_t at, uint32_t count, uint32_t *flags, struct error *err)
{
    uint64_t places[WINDOW_BLOCKS], old[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS], old_sums[WINDOW_BLOCKS];
    const struct lazy lazy = disk->head.lazy;   /* A hole that the look finds may be filled and settled before it ends. */
    int      rc = map_look(disk, at, count, places, sums, err);

    if (rc == 0 && before)
        rc = map_look(before, at, count, old, old_sums, err);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        bool same = before && (places[i] == old[i] || (!place_stored(places[i]) && !place_stored(old[i])));

        flags[i] = same ? 0 : flags_of(places[i]) | (before ? DISK_DIRTY : 0);
        if (before && !same && place_stored(places[i]) && place_stored(old[i]) && sums[i] == old_sums[i])
            flags[i] |= DISK_SAME_SUM;
        if (places[i] == PLACE_HOLE && lazy_covers(&lazy, at + i))
            flags[i] = 0;
    }
    return rc;
}

WAITS static int extents_here(struct disk *disk, const struct disk_id *since, uint64_t offset, uint64_t size, struct disk_extent *ret_extents,
                              uint32_t max, uint32_t *ret_count, uint32_t hidden_flags, struct error *err)
{
    struct extents e = { ret_extents, 0, max };
    uint64_t       first = offset / BLOCK_BYTES, end = (offset + size + BLOCK_BYTES - 1) / BLOCK_BYTES, at = first, covered;
    uint32_t       flags[WINDOW_BLOCKS];
    int            rc = disk_range_check(disk, offset, size, err);
    struct disk   *before = NULL;
    bool           room = max > 0;

    if (rc == 0 && disk->share)
        return shared_extents(disk, since, offset, size, ret_extents, max, ret_count, err);
    if (rc == 0 && since)
        rc = before_open(disk, since, &before, err);
    while (rc == 0 && room && at < end) {
        uint64_t n = since ? 0 : map_hole(&disk->map, at);

        if (since)
            rc = before_same(disk, before, at, &n, err);
        if (n > end - at)
            n = end - at;
        if (n) {
            n = lazy_clip(&disk->head.lazy, at, n);
            room = add(&e, since || lazy_covers(&disk->head.lazy, at) ? 0 : DISK_HOLE | DISK_ZERO, n);
            at += room ? n : 0;
            continue;
        }
        n = end - at < WINDOW_BLOCKS ? end - at : WINDOW_BLOCKS;
        if (rc == 0)
            rc = look(disk, before, at, (uint32_t)n, flags, err);
        for (uint32_t i = 0; rc == 0 && room && i < n; i++) {
            room = add(&e, flags[i] & ~hidden_flags, 1);
            at += room;
        }
    }
    if (before) {
        if (rc && disk->before == before)
            before_forget(disk);   /* It may be gone: the next call finds out. */
        disk_close(before);
    }
    if (rc)
        return rc;
    covered = (at < end ? at * BLOCK_BYTES : offset + size) - offset;
    if (e.count) {   /* The range may begin and end within a block. */
        ret_extents[0].size -= offset - first * BLOCK_BYTES;
        for (uint32_t i = 0; i + 1 < e.count; i++)
            covered -= ret_extents[i].size;
        ret_extents[e.count - 1].size = covered;
    }
    *ret_count = e.count;
    return 0;
}

struct extents_request {
    const struct disk_id *since;
    uint64_t              offset, size;
    struct disk_extent   *ret_extents;
    uint32_t              max, *ret_count, hidden_flags;
};

WAITS static int extents_of_view(struct disk *view, void *ctx, struct error *err)
{
    const struct extents_request *r = ctx;

    return extents_here(view, r->since, r->offset, r->size, r->ret_extents, r->max, r->ret_count, r->hidden_flags, err);
}

WAITS static int ask_extents(struct disk *disk, struct extents_request *request, struct error *err)
{
    struct task_visit visit;

    task_visit(&visit, disk->service->env);
    int rc = follow_run(disk, extents_of_view, request, err);
    task_visit_end(&visit);
    return rc;
}

WAITS int disk_extents(struct disk *disk, const struct disk_id *since, uint64_t offset, uint64_t size, struct disk_extent *ret_extents,
                       uint32_t max, uint32_t *ret_count, struct error *err)
{
    return ask_extents(disk, &(struct extents_request) { since, offset, size, ret_extents, max, ret_count, DISK_SAME_SUM }, err);
}

WAITS int disk_changes_since(struct disk *disk, const struct disk_id *since, uint64_t offset, uint64_t size, struct disk_extent *ret_extents,
                             uint32_t max, uint32_t *ret_count, struct error *err)
{
    return ask_extents(disk, &(struct extents_request) { since, offset, size, ret_extents, max, ret_count, 0 }, err);
}

void disk_watch(struct disk *disk, void (*changed)(void *ctx, int rc), void *ctx)
{
    struct disk_watch **at = &disk->watches, *w;

    while (*at && (*at)->ctx != ctx)
        at = &(*at)->next;
    w = *at;
    if (w && !changed) {
        *at = w->next;
        free(w);
    } else if (w) {
        w->changed = changed;
    } else if (changed && (w = malloc(sizeof *w)) != NULL) {
        *w = (struct disk_watch) { disk->watches, changed, ctx };
        disk->watches = w;
    }
}
