/* storage/gc/gc_walk.c - the walk over those shards of a drive that a split or merge may concern.
 *
 * A pass takes the slots (storage/row/shard_slot.h) with a shard that has changed, is busy, is too large or is in pieces.
 * The other slots take turns, so that none is left out for good. */
#include "storage/gc/gc_walk.h"

#include "base/counter.h"
#include "storage/gc/gc_cut.h"
#include "storage/gc/gc_private.h"
#include "storage/row/row_store_private.h"

COUNTER(gc_shards_examined, "Records of shards that were read in the search for splits and merges.");

enum {
    TURNS = 64,             /* Each slot has its turn in one of so many passes. */
    RECORDS_A_TICK = 16384, /* That are read, while they need no visit. */
    PAGES_A_TICK = 1024
};

struct tick {
    struct gc *gc;
    struct gc_device *d;
    struct gc_focus *focus;
    gc_visit_fn *visit;
    uint32_t records, visits;
};

static void add_slot(uint8_t *set, uint32_t slot)
{
    set[slot / 8] |= (uint8_t)(1u << slot % 8);
}

static bool has_slot(const uint8_t *set, uint32_t slot)
{
    return set[slot / 8] >> slot % 8 & 1;
}

static bool has_turn(const struct gc_focus *focus, uint32_t slot)
{
    return slot / (SHARD_SLOTS / TURNS) == focus->pass % TURNS;
}

static void begin_pass(struct gc *gc, struct row_store *store, struct gc_focus *focus)
{
    struct gc_piece_limits limits = gc->o.piece_limits(gc->o.ctx);
    bool all =
        focus->opened != store->opened || focus->commits > store->commits || limits.rows != focus->rows;

    memcpy(focus->due, focus->due_next, sizeof focus->due);
    memset(focus->due_next, 0, sizeof focus->due_next);
    for (uint32_t slot = 0; slot < SHARD_SLOTS; slot++)
        if (all || store->slot_commit[slot] > focus->commits || has_turn(focus, slot))
            add_slot(focus->due, slot);
    for (uint32_t i = 0; i < ROW_LOAD_SLOTS && limits.requests_s; i++) {
        const uint8_t *id = store->load.slot[i].shard;

        if (row_load_rate(&store->load, id, env_now(gc->env)) >= limits.requests_s)
            add_slot(focus->due, shard_slot(id));
    }
    memset(focus->next, 0, sizeof focus->next);
    focus->opened = store->opened;
    focus->commits = store->commits;
    focus->rows = limits.rows;
    focus->begun = true;
}

/* Notes the slot for the next pass if time alone can make work for the shard. A shard's record stays for its floor: a
 * deleted disk leaves nothing else, and a deleted container its configuration. */
WAITS static bool needs_visit(const struct tick *t, const uint8_t *id, const struct shard_record *record)
{
    struct shard_state state;

    if (record->hash == 0)
        return false;
    if (shard_load(t->d->device->rows, id, &state) != 0) {
        add_slot(t->focus->due_next, shard_slot(id));
        return true;
    }
    uint64_t rows = (uint64_t)record->count + (record->uncounted_1 ? record->uncounted_1 - 1 : 0);
    if ((state.config_flags & ROW_FLAG_SEALED) && record->uncounted_1 == 1 &&
        gc_shard_is_dormant(t->gc, rows, record->newest.time))
        return has_turn(t->focus, shard_slot(id));
    if (gc_piece_is_retired(t->d->device, id))
        return false;
    bool in_pieces =
        (state.config_flags & (ROW_FLAG_DIVIDED | ROW_FLAG_COPY)) && !gc_cut_left_map(t->d->device, id);
    if (in_pieces || (t->focus->rows && rows > t->focus->rows))
        add_slot(t->focus->due_next, shard_slot(id));
    return true;
}

/* Moves on to the first slot that is due. Returns the end of the due slots that follow each other there; 0: none is left. */
static uint32_t find_run(struct gc_focus *focus)
{
    uint32_t slot = shard_slot(focus->next);

    while (slot < SHARD_SLOTS && !has_slot(focus->due, slot))
        slot++;
    if (slot == SHARD_SLOTS)
        return 0;
    if (slot != shard_slot(focus->next))
        shard_slot_first_id(slot, focus->next);
    while (slot < SHARD_SLOTS && has_slot(focus->due, slot))
        slot++;
    return slot;
}

/* False: it was the last ID. */
static bool increment(uint8_t id[SHARD_ID_BYTES])
{
    for (int i = SHARD_ID_BYTES - 1; i >= 0; i--)
        if (++id[i])
            return true;
    return false;
}

/* Returns false if the next tick has to begin at 'next' again. */
WAITS static bool visit_page(struct tick *t, uint32_t end_slot, uint32_t *ret_count)
{
    const uint8_t after_all = ROW_KEY_SHARD + 1;
    struct row_key from, to;
    struct gc_entry *entries;
    struct arena arena;
    uint8_t end[SHARD_ID_BYTES];

    shard_slot_first_id(end_slot % SHARD_SLOTS, end);
    struct slice until =
        end_slot < SHARD_SLOTS ? row_key_make(&to, ROW_KEY_SHARD, end, SLICE_NONE) : slice_of(&after_all, 1);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    bool again = gc_entries(t->d->device, row_key_make(&from, ROW_KEY_SHARD, t->focus->next, SLICE_NONE),
                            until, GC_SHARDS_A_TICK, &arena, &entries, ret_count) != 0;
    for (uint32_t i = 0; !again && i < *ret_count && !t->gc->stopping; i++, t->records++) {
        const uint8_t *id = entries[i].key.data + 1;
        struct shard_record record;

        if (entries[i].key.size != 1 + SHARD_ID_BYTES)
            continue;
        counter_inc(gc_shards_examined);
        memcpy(t->focus->next, id, SHARD_ID_BYTES);
        if (shard_record_decode(entries[i].key, entries[i].value, &record) == 0 &&
            needs_visit(t, id, &record))
            again = ++t->visits > GC_SHARDS_A_TICK || t->visit(t->gc, t->d, id, record.replicas);
    }
    arena_done(&arena);
    return !again && !t->gc->stopping;
}

/* Returns whether the pass has ended. */
WAITS static bool continue_pass(struct tick *t)
{
    for (int pages = 0; pages < PAGES_A_TICK && t->records < RECORDS_A_TICK; pages++) {
        uint32_t end_slot = find_run(t->focus), count = 0;

        if (end_slot == 0)
            return true;
        if (!visit_page(t, end_slot, &count))
            return false;
        if (count == GC_SHARDS_A_TICK ? !increment(t->focus->next) : end_slot == SHARD_SLOTS)
            return true;
        if (count < GC_SHARDS_A_TICK)
            shard_slot_first_id(end_slot, t->focus->next);
    }
    return false;
}

void gc_walk_active(struct gc *gc, struct gc_device *d, int64_t rest_ns, gc_visit_fn *visit)
{
    struct gc_focus *focus = &d->focus;

    if (env_now(gc->env) < focus->at)
        return;
    if (!focus->begun)
        begin_pass(gc, d->device->rows, focus);
    if (!continue_pass(&(struct tick){.gc = gc, .d = d, .focus = focus, .visit = visit}))
        return;
    focus->begun = false;
    focus->pass++;
    focus->at = env_now(gc->env) + rest_ns;
}
