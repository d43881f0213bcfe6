/* Shelves the loose rows that a drive's hints lead to (storage/row/row_loose.h). A value is chosen if a quorum
 * reports its ballot. Each replica does this for itself, and needs no more than a quorum. */
#include "storage/gc/gc_shelve.h"

#include <assert.h>

#include "storage/row/row_bulk.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_store_private.h"

enum {
    LOOKED_MAX = 8192,         /* Rows in one hop to a worker. */
    RETRIES_MAX = 10,          /* Of a hint: 17 minutes in all. */
    QUIET_MS = GC_TICK_MS / 2, /* By then the writers' own notices have come. */
    SWEEP_MS = 4 * GC_TICK_MS  /* Then the other hints and the purge have their turn. */
};

/* Filled on a worker thread. */
struct sweep {
    struct arena arena;
    struct row_key next; /* Size 0: the end. */
    struct row_at row[ROW_STEP_MAX];
    uint32_t count, looked;
};

static bool gather_loose(void *arg, struct slice key, struct slice value)
{
    struct sweep *s = arg;
    struct row_head head;

    if (key.size <= 1 + SHARD_ID_BYTES || key.size > 1 + SHARD_ID_BYTES + ROW_NAME_MAX)
        return true;
    if (s->count == ROW_STEP_MAX || s->looked++ == LOOKED_MAX) {
        row_key_on(&s->next, ROW_SHELF_NONE, key);
        return false;
    }
    struct slice name = slice_from(key, 1 + SHARD_ID_BYTES);
    if (row_head_decode(key, value, &head) || row_shelf_of(name, &head) == ROW_SHELF_NONE)
        return true;
    s->row[s->count] = (struct row_at){.name = arena_dup(&s->arena, name), .ballot = head.accepted};
    s->count += s->row[s->count].name.data != NULL;
    return true;
}

/* -E_UNAVAILABLE: no quorum agreed on any of the rows. */
WAITS static int shelve_chosen(struct gc *gc, const struct shard *place, struct sweep *s)
{
    struct row_probe *probes = arena_array(&s->arena, struct row_probe, s->count);
    struct row_op *ops = arena_array(&s->arena, struct row_op, s->count);
    struct row_store *store = gc->device.device->rows;
    uint32_t chosen = 0, decided = 0;

    if (!probes || !ops)
        return -ENOMEM;
    for (uint32_t i = 0; i < s->count; i++)
        probes[i] = (struct row_probe){.shard = *place, .name = s->row[i].name};
    row_probe_many(gc->o.rows, probes, s->count, gc_deadline(gc));
    for (uint32_t i = 0; i < s->count; i++) {
        decided += probes[i].decided;
        if (probes[i].decided && ballot_compare(probes[i].ballot, s->row[i].ballot) == 0)
            ops[chosen++] = (struct row_op){.kind = ROW_OP_SHELVE,
                                            .shard = place->id,
                                            .name = s->row[i].name,
                                            .ballot = s->row[i].ballot};
    }
    if (decided == 0)
        return -E_UNAVAILABLE;
    return row_store_submit_all(store, ops, chosen);
}

/* Moves the cursor behind what it has dealt with. Returns how many loose rows that had. */
WAITS static int sweep_some(struct gc *gc, const struct shard *place, struct row_key *cursor,
                            struct slice end)
{
    struct sweep s = {.count = 0};

    arena_init(&s.arena, ARENA_LIMIT_DEFAULT);
    int rc =
        kv_scan(gc->device.device->kv, slice_of(cursor->bytes, cursor->size), end, false, gather_loose, &s);
    if (rc == 0 && s.count)
        rc = shelve_chosen(gc, place, &s);
    arena_done(&s.arena);
    if (rc)
        return rc;
    *cursor = s.next;
    return (int)s.count;
}

/* -ENOENT: the shard has left the drive. */
WAITS static int find_place(struct gc *gc, const uint8_t *shard, struct shard *ret_place)
{
    struct row_division *division;
    struct shard_record record;
    int rc = gc_shard_record(gc->device.device, shard, &record);

    if (rc)
        return rc;
    rc = gc_place(gc, &gc->device, shard, record.replicas, false, ret_place, &division);
    row_division_unref(division);
    return rc ? -E_UNAVAILABLE : 0;
}

/* Each failure doubles the wait. After the last one, only a listing gives the hint again. */
static void retry_later(struct gc *gc, struct row_loose_hint *hint, struct slice first, struct slice last)
{
    if (hint->failures == RETRIES_MAX)
        return;
    hint->retry_at = env_now(gc->env) + ((int64_t)GC_TICK_MS << hint->failures++) * NS_PER_MS;
    row_loose_put_back(&gc->device.device->rows->loose, hint, first, last);
}

/* What is left after a failure or SWEEP_MS becomes a new hint. */
WAITS static void sweep_hint(struct gc *gc, struct row_loose_hint *hint)
{
    struct slice last = slice_of(hint->last, hint->last_size);
    int64_t until = env_now(gc->env) + SWEEP_MS * NS_PER_MS;
    struct row_key cursor, after, after_shard;
    struct shard place;

    row_key_make(&cursor, ROW_KEY_HEAD, hint->shard, slice_of(hint->first, hint->first_size));
    struct slice end = row_key_after(&after, row_key_make(&after, ROW_KEY_HEAD, hint->shard, last));
    struct slice shard_end =
        row_key_after(&after_shard, row_key_make(&after_shard, ROW_KEY_HEAD, hint->shard, SLICE_NONE));
    int rc = find_place(gc, hint->shard, &place);
    if (rc == -ENOENT)
        return;
    while (rc >= 0 && !gc->stopping && env_now(gc->env) < until) {
        rc = sweep_some(gc, &place, &cursor, hint->onward ? shard_end : end);
        if (rc < 0)
            break;
        hint->failures = 0;
        /* Behind the hint's names, a sweep goes on only while it pays. */
        if (cursor.size == 0 ||
            (rc < ROW_LOOSE_MIN && slice_compare(slice_of(cursor.bytes, cursor.size), end) >= 0))
            return;
    }
    struct slice first = slice_from(slice_of(cursor.bytes, cursor.size), 1 + SHARD_ID_BYTES);
    if (slice_compare(first, last) > 0 && !slice_starts(first, last))
        last = first;
    hint->rows = ROW_LOOSE_MIN;
    if (rc < 0)
        retry_later(gc, hint, first, last);
    else
        row_loose_put_back(&gc->device.device->rows->loose, hint, first, last);
}

/* The items are of one shard, in the order of their names. */
WAITS static void shelve_items(struct gc *gc, struct gc_item *items, uint32_t count)
{
    struct sweep s = {.count = count};
    struct shard place;

    assert(count <= ROW_STEP_MAX);
    for (uint32_t i = 0; i < count; i++)
        s.row[i] = (struct row_at){.name = items[i].name, .ballot = items[i].ballot};
    arena_init(&s.arena, ARENA_LIMIT_DEFAULT);
    int rc = find_place(gc, items->shard, &place);
    if (rc == 0)
        rc = shelve_chosen(gc, &place, &s);
    arena_done(&s.arena);
    if (rc == 0 || rc == -ENOENT)
        return;
    struct row_loose_hint hint = {.rows = count};
    memcpy(hint.shard, items->shard, SHARD_ID_BYTES);
    retry_later(gc, &hint, items[0].name, items[count - 1].name);
}

WAITS static bool is_loose(struct kv *kv, const struct gc_item *item, struct arena *arena)
{
    struct row_key key;
    struct row_head head;
    struct slice value;

    if (item->name.size > ROW_NAME_MAX)
        return false;
    struct slice k = row_key_make(&key, ROW_KEY_HEAD, item->shard, item->name);
    return kv_get(kv, k, arena, &value) == 0 && row_head_decode(k, value, &head) == 0 &&
           row_shelf_of(item->name, &head) != ROW_SHELF_NONE;
}

/* Hints are in memory only, so the tombstones from before a start have none. Returns whether the survey goes on. */
WAITS static bool survey_tombstones(struct gc *gc, struct row_loose *loose)
{
    const uint8_t end = ROW_KEY_TOMB + 1;
    struct gc_item items[ROW_STEP_MAX];
    struct gc_entry *entries;
    struct arena arena;
    uint32_t count = 0, found = 0;

    if (loose->surveyed)
        return false;
    if (loose->survey.size == 0)
        loose->survey.bytes[loose->survey.size++] = ROW_KEY_TOMB;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = gc_entries(gc->device.device, slice_of(loose->survey.bytes, loose->survey.size),
                        slice_of(&end, 1), ROW_STEP_MAX, &arena, &entries, &count);
    for (uint32_t i = 0; i < count; i++)
        found += gc_item_decode(GC_PURGE, entries[i].key, entries[i].value, &items[found]) &&
                 is_loose(gc->device.device->kv, &items[found], &arena);
    if (found)
        gc_by_shard(gc, items, found, shelve_items);
    if (count > 1) { /* The next step begins with the last entry again. */
        struct slice key = entries[count - 1].key;

        loose->survey.size = key.size < ROW_KEY_MAX ? key.size : ROW_KEY_MAX;
        memcpy(loose->survey.bytes, key.data, loose->survey.size);
    } else {
        loose->surveyed = rc == 0;
    }
    arena_done(&arena);
    return rc == 0 && !loose->surveyed;
}

WAITS bool gc_shelve(struct gc *gc)
{
    struct row_store *store = gc->device.device->rows;
    struct row_loose_hint hint;

    if (!store || !row_store_may_shelve(store) || !row_store_enter(store))
        return false;
    int64_t now = env_now(gc->env), quiet_since = now - (gc->o.manual ? 0 : QUIET_MS * NS_PER_MS);
    bool more = row_loose_take(&store->loose, now, quiet_since, &hint);
    if (more)
        sweep_hint(gc, &hint);
    else
        more = survey_tombstones(gc, &store->loose);
    row_store_leave(store);
    return more;
}
