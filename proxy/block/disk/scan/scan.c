/* proxy/block/disk/scan/scan.c - what a disk has stored, by its rows; see scan.h. */
#include "proxy/block/disk/scan/scan.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"

COUNTER(disk_scans, "Scans of virtual disks for the blocks that are still needed.");

enum { PAGE_ROWS = 64, ARENA_BYTES = 16 * 1024 * 1024, NUMBER_PREFIX_BYTES = 3 + 8 };

/* The first group at or behind the key. */
static uint32_t position_of(const struct scan *scan, const struct bundle_key *key)
{
    uint32_t low = 0, high = scan->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (memcmp(&scan->group[middle]->key, key, sizeof *key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct scan_group *scan_find(const struct scan *scan, const struct bundle_key *key)
{
    uint32_t at = position_of(scan, key);

    return at < scan->count && memcmp(&scan->group[at]->key, key, sizeof *key) == 0 ? scan->group[at] : NULL;
}

struct scan_group *scan_find_group(const struct scan *scan, const struct group *group)
{
    if (!group)
        return NULL;
    struct bundle_key key = bundle_key_of(group->about.number * GROUP_SEGMENTS, group->about.blob);
    return scan_find(scan, &key);
}

bool scan_is_interrupted(const struct scan *scan)
{
    return scan->disk->stopping || scan->disk->failed || scan->disk->service->stopping ||
           scan->disk->clean_lock.waiting;
}

static struct scan_group *group_add(struct scan *scan, const struct bundle_key *key)
{
    struct scan_group *g = scan_find(scan, key);
    uint32_t at = position_of(scan, key);

    if (g)
        return g;
    if (scan->count == scan->capacity) {
        uint32_t capacity = 2 * scan->capacity + 16;
        struct scan_group **larger = realloc(scan->group, capacity * sizeof *larger);

        if (!larger)
            return NULL;
        scan->group = larger;
        scan->capacity = capacity;
    }
    g = calloc(1, sizeof *g);
    if (!g)
        return NULL;
    g->key = *key;
    memmove(scan->group + at + 1, scan->group + at, (scan->count++ - at) * sizeof *scan->group);
    scan->group[at] = g;
    return g;
}

static void group_free(struct scan_group *g)
{
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++)
        free(g->segment[slot].needed);
    free(g->bundles);
    free(g);
}

void scan_done(struct scan *scan)
{
    for (uint32_t i = 0; i < scan->count; i++)
        group_free(scan->group[i]);
    free(scan->group);
    free(scan->reach.leaves);
    *scan = (struct scan){0};
}

uint32_t scan_needed(const struct scan_segment *segment)
{
    return segment->needed ? bits_below(segment->needed, segment->blocks) : 0;
}

/* --- Rows. Each function adds the memory that the row's group will take to '*io_bytes'. --- */

static int take_group_row(struct scan *scan, const struct row_entry *row, uint64_t *io_bytes)
{
    struct group_about about;
    uint64_t named = group_row_segments(row->value, &about);

    if (!named)
        return 0;
    struct bundle_key key = bundle_key_of(about.number * GROUP_SEGMENTS, about.blob);
    struct scan_group *g = group_add(scan, &key);
    if (!g)
        return -ENOMEM;
    g->about = about;
    g->named = named;

    const struct group *known = table_group(&scan->disk->table, about.number);
    *io_bytes += sizeof *g;
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++)
        if (named >> slot & 1)
            *io_bytes += (known ? group_segment(known, slot).blocks : SEGMENT_BLOCKS) / 8;
    return 0;
}

static int take_bundle_row(struct scan *scan, const struct row_entry *row, uint64_t *io_bytes)
{
    struct bundle_key key;

    if (row->name.size != sizeof key.name)
        return -E_CORRUPT;
    memcpy(key.name, row->name.data, sizeof key.name);
    struct scan_group *g = group_add(scan, &key);
    if (!g)
        return -ENOMEM;
    int rc = bundles_decode(row->value, &g->bundles);
    if (rc == 0)
        *io_bytes += sizeof *g + 2 * (uint64_t)g->bundles->bytes;
    return rc;
}

/* Takes the rows from scan->first_group up to scan->next_group, which it lowers when memory runs out. */
WAITS static int list(struct scan *scan, struct slice prefix,
                      int (*take)(struct scan *scan, const struct row_entry *row, uint64_t *io_bytes),
                      struct error *err)
{
    struct disk_service *s = scan->disk->service;
    uint8_t from[NUMBER_PREFIX_BYTES], after[BUNDLE_ROW_BYTES];
    struct row_range range = {
        .prefix = prefix, .from = slice_of(from, sizeof from), .uncounted = true, .limit = PAGE_ROWS};
    struct row_page page = {.more = true};
    struct arena arena;
    uint64_t bytes = 0;
    int rc = 0;

    memcpy(from, prefix.data, prefix.size);
    put_u64be(from + prefix.size, scan->first_group);
    arena_init(&arena, ARENA_BYTES);
    while (rc == 0 && page.more) {
        if (scan->disk->stopping) {
            rc = -ECANCELED;
            break;
        }
        arena_reset(&arena);
        rc = row_list(s->o.rows, &scan->disk->shard, &range, env_now(s->env) + CALL_MS * NS_PER_MS, &arena,
                      &page, err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            struct slice name = page.entries[i].name;

            if (name.size < sizeof from || name.size > sizeof after) {
                rc = error_set(err, -E_CORRUPT, "a row of the disk has an impossible name");
                break;
            }
            uint64_t number = get_u64be(name.data + prefix.size);
            if (scan->next_group && number >= scan->next_group) {
                page.more = false;
                break;
            }
            rc = take(scan, &page.entries[i], &bytes);
            if (bytes > s->o.limits.scan_bytes / 2)
                scan->next_group = number + 1;
            memcpy(after, name.data, name.size);
            range.after = slice_of(after, name.size);
            range.from = SLICE_NONE;
        }
    }
    arena_done(&arena);
    return rc;
}

/* --- Which segments are complete. --- */

/* 'own' is the group in the disk's table, or NULL. */
static bool is_complete(const struct disk *disk, const struct scan_group *g, const struct group *own,
                        uint32_t slot)
{
    struct segment s = group_segment(own, slot);
    uint64_t number = g->about.number * GROUP_SEGMENTS + slot;

    /* While the journals disagree, the next writer may find other batches than this one did. */
    if (disk->journals.must_renew)
        return s.state == SEGMENT_SETTLED && g->about.epoch < disk->head.epoch;
    if (g->about.epoch < disk->head.epoch)
        return true;
    if (s.state == SEGMENT_NONE || draft_find(disk, number))
        return false;
    if (s.state == SEGMENT_SETTLED || (own && own->failed >> slot & 1))
        return true;
    /* A checkpoint or a move may be under way, or may have an unknown outcome. */
    return s.leaf != SEGMENT_MAP && number != disk->moving_segment;
}

static void judge_group(const struct scan *scan, struct scan_group *g)
{
    const struct disk *disk = scan->disk;
    uint64_t number = bundle_key_group(&g->key);
    struct group *own = table_group(&disk->table, number);

    if (own &&
        memcmp(bundle_key_of(number * GROUP_SEGMENTS, own->about.blob).name, g->key.name, sizeof g->key) != 0)
        own = NULL;
    if (own && g->bundles)
        own->bundled = true;
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        struct segment s = group_segment(own, slot);
        bool bundled = g->bundles && g->bundles->entry[slot].kept, named = g->named >> slot & 1;

        g->segment[slot] = (struct scan_segment){.blocks = s.blocks,
                                                 .packed = s.packed,
                                                 .live = s.live,
                                                 .k = s.k,
                                                 .leaf = s.state == SEGMENT_NONE ? SEGMENT_INDEXED : s.leaf};
        g->in_tree |= (uint64_t)(s.live > 0) << slot;
        if (scan->kind == SCAN_LEFTOVERS && (bundled || s.state != SEGMENT_NONE))
            continue;
        if (bundled || (named && is_complete(disk, g, own, slot)))
            g->complete |= UINT64_C(1) << slot;
    }
}

/* Lets the table forget the segments that earlier writers have freed. */
static void note_unneeded(const struct scan *scan)
{
    const struct disk *disk = scan->disk;
    uint64_t end = scan->next_group ? scan->next_group : UINT64_MAX;

    for (uint32_t i = 0; i < disk->table.count; i++) {
        struct group *own = disk->table.group[i];
        uint64_t number = own->about.number;

        if (number < scan->first_group || number < disk->head.own_group || number >= end ||
            own->about.epoch == disk->head.epoch)
            continue;
        const struct scan_group *g = scan_find_group(scan, own);
        own->unneeded = g ? ~(g->named | g->complete) : UINT64_MAX;
    }
}

int scan_run(struct scan *scan, struct error *err)
{
    const struct disk *disk = scan->disk;

    assert(disk->clean_lock.available == 0);
    /* A bundle row is written before the group's row drops the names, so this order misses no segment. */
    int rc = list(scan, SLICE("\0bs"), take_group_row, err);
    if (rc == 0)
        rc = list(scan, BUNDLE_ROW_PREFIX, take_bundle_row, err);
    if (rc)
        return rc == -E_FENCED ? -E_UNAVAILABLE : rc;
    while (scan->next_group && scan->count > 0 &&
           bundle_key_group(&scan->group[scan->count - 1]->key) >= scan->next_group)
        group_free(scan->group[--scan->count]);
    for (uint32_t i = 0; i < scan->count; i++)
        judge_group(scan, scan->group[i]);
    if (scan->kind == SCAN_GARBAGE) {
        counter_inc(disk_scans);
        note_unneeded(scan);
    }
    rc = scan_plan(scan, err);
    if (rc == 0)
        rc = scan_mark(scan, err);
    if (rc == 0)
        scan_keep_indexes(scan);
    return rc;
}
