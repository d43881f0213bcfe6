/* Shelves the loose rows that a drive's hints lead to (storage/row/row_loose.h). A value is chosen if a quorum
 * reports its ballot. Each replica does this for itself, and needs no more than a quorum. */
#include "storage/gc/gc_shelve.h"

#include "storage/row/row_bulk.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_store_private.h"

enum {
    LOOKED_MAX = 8192,         /* Rows in one hop to a worker. */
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

/* Moves the cursor behind what it has dealt with. */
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
    *cursor = s.next;
    return rc;
}

/* What is left after SWEEP_MS becomes a new hint. After a failure, the next listing gives the hint again. */
WAITS static void sweep_hint(struct gc *gc, const struct row_loose_hint *hint)
{
    struct slice last = slice_of(hint->last, hint->last_size);
    int64_t until = env_now(gc->env) + SWEEP_MS * NS_PER_MS;
    struct row_division *division;
    struct shard_record record;
    struct row_key cursor, after;
    struct shard place;

    if (gc_shard_record(gc->device.device, hint->shard, &record) ||
        gc_place(gc, &gc->device, hint->shard, record.replicas, false, &place, &division))
        return;
    row_division_unref(division);
    row_key_make(&cursor, ROW_KEY_HEAD, hint->shard, slice_of(hint->first, hint->first_size));
    struct slice end = row_key_after(&after, row_key_make(&after, ROW_KEY_HEAD, hint->shard, last));
    while (cursor.size && env_now(gc->env) < until)
        if (gc->stopping || sweep_some(gc, &place, &cursor, end))
            return;
    if (cursor.size == 0)
        return;
    row_loose_met(&gc->device.device->rows->loose, hint->shard,
                  slice_from(slice_of(cursor.bytes, cursor.size), 1 + SHARD_ID_BYTES), last, ROW_LOOSE_MIN);
}

WAITS bool gc_shelve(struct gc *gc)
{
    struct row_store *store = gc->device.device->rows;
    struct row_loose_hint hint;

    if (!store || !row_store_may_shelve(store) || !row_store_enter(store))
        return false;
    int64_t quiet_since = env_now(gc->env) - (gc->o.manual ? 0 : QUIET_MS * NS_PER_MS);
    bool found = row_loose_take(&store->loose, quiet_since, &hint);
    if (found)
        sweep_hint(gc, &hint);
    row_store_leave(store);
    return found;
}
