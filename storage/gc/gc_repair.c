/* storage/gc/gc_repair.c - replicas that missed writes get them.
 *
 * Every shard's hash over its rows is compared among the replicas now and then,
 * by the first of them that knows the shard. Where hashes differ, the shard is
 * walked at all replicas side by side, by digests of its pages. In a page that differs, each row that is not the same on all
 * is repaired: its settled value goes to whoever lacks it, by the accept rule. */
#include "storage/gc/gc_private.h"

#include <assert.h>

#include "base/counter.h"
#include "base/progress.h"
#include "base/uuid.h"
#include "storage/device/mutant.h"
#include "storage/gc/gc_cut.h"
#include "storage/gc/gc_repair.h"
#include "storage/gc/gc_restore.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_walk.h"

COUNTER(repair_shards_compared, "Shards whose replicas' hashes were compared.");
COUNTER(repair_shards_differ, "Comparisons in which they differed, so that the shard was walked.");
COUNTER(repair_rows, "Rows that a walk found different and repaired.");
COUNTER(repair_rows_failed, "Rows that a walk found different and could not repair now.");

enum {
    COMPARISONS_MAX = 8,
    COMPARISON_PAUSE_MS = 5,
    RECENT_PART = 6,          /* Of the time between two passes: a younger write may still be on its way. */
    PAGES_A_SPARED_PASS = 4,
    SPARED_PASSES_MAX = 10
};

static bool is_recent(const struct gc *gc, uint64_t time)
{
    return hlc_ms(time) + gc->o.repair_ms / RECENT_PART > gc_wall_ms(gc) && !hlc_is_ahead(gc->env, time);
}

void gc_follow_ring_limit(struct gc *gc, bool (*is_limited)(void *ctx))
{
    assert(gc->count == 0);
    gc->is_ring_limited = is_limited;
}

/* The replicas whose differences are left to the mover. */
static uint32_t find_limited(const struct gc *gc, const struct row_target *target)
{
    return target->joining && gc->is_ring_limited && gc->is_ring_limited(gc->o.ctx) ? target->joining : 0;
}

/* --- Comparing. --- */

struct sums {
    uint32_t got, limited;
    uint64_t hash[ROW_REPLICAS_MAX];
    bool     known[ROW_REPLICAS_MAX];   /* It is sure to visit the shard in each pass. */
    uint64_t newest;                    /* Time of the last write. */
    uint64_t lives;                     /* Another number once a replica has restarted or was replaced. */
};

WAITS static void fetch_sums(const struct gc *gc, struct row_target *target, int64_t deadline, struct sums *sums)
{
    const struct rpc_reply *reply;
    struct rpc_fan          fan;

    *sums = (struct sums) { .limited = find_limited(gc, target) };
    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count; i++)
        row_send_stats(&fan, target, i);
    while (rpc_fan_next(&fan, deadline, &reply) == 0) {
        const Rs__ShardStatsReply *r = reply->message ? (const Rs__ShardStatsReply *)reply->message->head : NULL;
        if (reply->code || !r)
            continue;
        sums->got |= UINT32_C(1) << reply->tag;
        sums->hash[reply->tag] = r->hash;
        sums->known[reply->tag] = r->newest_time != 0 && r->hash != 0 && !gc_shard_is_dormant(gc, r->count + r->uncounted, r->newest_time);
        sums->lives += r->opened;
        sums->newest = r->newest_time > sums->newest ? r->newest_time : sums->newest;
    }
    rpc_fan_close(&fan);
}

static bool sums_differ(const struct sums *sums)
{
    uint64_t first = 0;
    bool     have = false;

    for (uint8_t i = 0; i < ROW_REPLICAS_MAX; i++) {
        if (!(sums->got & ~sums->limited & (UINT32_C(1) << i)))
            continue;
        if (have && sums->hash[i] != first)
            return true;
        first = sums->hash[i];
        have = true;
    }
    return false;
}

/* A write that is on its way makes the hashes differ too, and a walk reads the whole shard at every replica. So while
 * they change they are compared again. */
WAITS static bool keep_differing(struct gc *gc, struct row_target *target, struct sums *sums)
{
    for (int tries = 1; sums_differ(sums); tries++) {
        struct sums before = *sums;

        if (tries == COMPARISONS_MAX || __builtin_popcount(sums->got) < target->members.count ||
            task_sleep(COMPARISON_PAUSE_MS * NS_PER_MS))
            return true;
        fetch_sums(gc, target, gc_deadline(gc), sums);
        if (sums->got != before.got || memcmp(sums->hash, before.hash, sizeof before.hash) == 0)
            return true;
    }
    return false;
}

/* --- Busy shards. Their hashes may never be equal, and each walk reads all rows at every replica. --- */

/* A replica that is away or has restarted, or a pause in the writes, ends it. */
static bool is_spared(const struct gc *gc, struct gc_device *d, const struct row_target *target, const struct sums *sums)
{
    for (struct gc_spared *s = d->spared; s < d->spared + GC_SPARED_SHARDS; s++) {
        if (s->passes == 0 || memcmp(s->id, target->shard->id, SHARD_ID_BYTES) != 0)
            continue;
        bool busy = __builtin_popcount(sums->got) == target->members.count && sums->lives == s->lives &&
                    is_recent(gc, sums->newest);
        s->passes = busy ? s->passes - 1 : 0;
        return busy;
    }
    return false;
}

/* Takes the slot that would be free first. */
static void spare(struct gc_device *d, const struct shard *shard, const struct sums *sums, uint32_t pages)
{
    uint32_t          passes = pages / PAGES_A_SPARED_PASS;
    struct gc_spared *slot = d->spared;

    for (struct gc_spared *s = d->spared; s < d->spared + GC_SPARED_SHARDS; s++)
        slot = s->passes < slot->passes ? s : slot;
    if (passes <= slot->passes)
        return;
    memcpy(slot->id, shard->id, SHARD_ID_BYTES);
    slot->lives = sums->lives;
    slot->passes = passes < SPARED_PASSES_MAX ? passes : SPARED_PASSES_MAX;
}

/* --- Walking. --- */

/* A read asks only the nearest majority. If a failed write left the row on a minority, that majority may know nothing to repair. */
static void ask_first(struct row_target *target, uint8_t replica)
{
    uint8_t *at = memchr(target->order, replica, target->members.count);

    assert(at);
    memmove(target->order + 1, target->order, (size_t)(at - target->order));
    target->order[0] = replica;
}

/* Do all replicas but the limited ones agree on the present row? 'members' have the row. */
static bool is_left_to_mover(const struct gc *gc, const struct row_walk *w, uint32_t members)
{
    uint32_t limited = find_limited(gc, w->target), others = w->got & ~limited;

    if (limited == 0 || (members & others) != others)
        return false;
    for (uint32_t left = others; left; left &= left - 1) {
        const struct row_range_entry *first = &w->entry[__builtin_ctz(others)], *entry = &w->entry[__builtin_ctz(left)];

        if (ballot_compare(entry->ballot, first->ballot) != 0 || !row_digest_equal(entry->digest, first->digest))
            return false;
    }
    return true;
}

/* Clears '*io_clean' if the replicas differ by more than a write on its way. */
WAITS static int walk_page(struct gc *gc, struct row_walk *w, const struct row_division *division, bool *io_clean, int *io_failure)
{
    uint32_t     members;
    struct slice name = SLICE_NONE;
    int          rc = row_walk_differing_page(w, gc_deadline(gc));

    if (rc == 0 && __builtin_popcount(w->got) < 2)
        rc = -E_UNAVAILABLE;
    if (__builtin_popcount(w->got) < w->target->members.count)
        *io_clean = false;
    while (rc == 0 && !gc->stopping) {
        rc = row_walk_next(w, &members, &name);
        if (rc || members == 0)
            break;
        if (division && !pieces_own(division->map, w->target->shard->id, name))
            continue;   /* Each replica forgets it when it hears of that. */
        if (row_walk_differs(w, gc_wall_ms(gc), gc->o.repair_ms / RECENT_PART, INT64_MAX))
            *io_clean = false;
        if (row_walk_differs(w, gc_wall_ms(gc), gc->o.repair_ms, gc->o.purge_age_ms) && !is_left_to_mover(gc, w, members)) {
            struct row_target target = *w->target;
            target.name = name;
            target.placed = division != NULL;   /* This replica may not have heard yet that there are pieces. */
            if (!(members >> target.order[0] & 1))
                ask_first(&target, (uint8_t)__builtin_ctz(members));
            int failure = row_repair(&target, mutant(MUTANT_REPAIR_TIMID) ? 0 : UINT64_MAX, gc_deadline(gc));
            if (failure == 0) {
                counter_inc(repair_rows);
                progress_finish_step();
            } else {
                counter_inc(repair_rows_failed);
                progress_add_bytes(1);
                *io_failure = failure;
            }
        }
    }
    return rc;
}

/* Returns its pages if only writes on their way differed, else 0. */
WAITS static uint32_t walk_shard(struct gc *gc, struct row_target *target, const struct row_division *division, struct arena *arena,
                                 int *io_failure)
{
    struct row_walk *w = arena_new(arena, struct row_walk);
    bool             more = w != NULL, clean = more;
    uint32_t         pages = 0;

    if (w)
        row_walk_init(w, target);
    while (more) {
        int rc = walk_page(gc, w, division, &clean, io_failure);
        *io_failure = rc ? rc : *io_failure;
        progress_add_bytes(rc == 0);
        clean = clean && rc == 0;
        pages++;
        more = row_walk_end(w) && rc == 0 && !gc->stopping && task_yield() == 0;
    }
    return clean ? pages : 0;
}

/* Returns why the replicas still differ although all of them answer. */
WAITS static int repair_shard(struct gc *gc, struct gc_device *d, const struct shard *shard, const struct row_division *division, struct arena *arena)
{
    struct row_target config, target;
    struct shard      any = *shard;
    struct sums       sums;
    uint8_t           slot = gc_slot(shard, d->device->id);

    if (slot == ROW_REPLICAS_MAX || row_target_init(&target, gc->o.rows, shard, SLICE_NONE, NULL))
        return 0;
    any.config = (struct ballot) { 0 };
    target.shard = &any;   /* Whatever configuration they have. */
    fetch_sums(gc, &target, gc_deadline(gc), &sums);
    /* The first that knows the shard does it. */
    for (uint8_t i = 0; i < slot; i++)
        if ((sums.got & (UINT32_C(1) << i)) && sums.known[i])
            return 0;
    counter_inc(repair_shards_compared);
    if (is_spared(gc, d, &target, &sums) || !keep_differing(gc, &target, &sums))
        return 0;
    target.shard = shard;
    counter_inc(repair_shards_differ);
    config = target;
    /* The configuration row is not in walks. Under another ballot it is another configuration: one that is just being changed
     * keeps its own. */
    if (!shard->piece || memcmp(shard->id, shard->root, SHARD_ID_BYTES) == 0)
        row_repair(&config, gc_wall_ms(gc) - gc->o.repair_ms, gc_deadline(gc));
    else
        for (uint8_t i = 0; i < target.members.count; i++)   /* A piece has what its root has. */
            row_repair_config(&target, i, gc_deadline(gc));
    int failure = 0;
    spare(d, shard, &sums, walk_shard(gc, &target, division, arena, &failure));
    return __builtin_popcount(sums.got) == target.members.count ? failure : 0;
}

/* A bucket that was once backed up has a range map. Nobody need read that map while the replicas agree. */
WAITS static bool is_whole_and_level(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas)
{
    struct row_target target;
    struct shard      shard;
    struct sums       sums;

    if (!gc_cut_left_map(d->device, id) || !gc_shard(gc, id, replicas, &shard) ||
        row_target_init(&target, gc->o.rows, &shard, SLICE_NONE, NULL))
        return false;
    fetch_sums(gc, &target, gc_deadline(gc), &sums);
    return !sums_differ(&sums);
}

WAITS static int sync_shard(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas)
{
    struct row_division *division;
    struct shard         shard;
    struct arena         arena;

    if (is_whole_and_level(gc, d, id, replicas) || gc_place(gc, d, id, replicas, true, &shard, &division))
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = repair_shard(gc, d, &shard, division, &arena);
    arena_done(&arena);
    row_division_unref(division);
    return rc;
}

/* Health hears of one failing shard of a drive at a time, since it can watch only so many jobs. */
WAITS static bool visit(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas)
{
    uint32_t retry_s = 2 * (gc->o.repair_ms / 1000) + PROGRESS_STALLED_S;
    char     text[UUID_TEXT_MAX];

    uuid_text(id, text);
    progress_begin(gc->env, "row-sync", "index %s on drive %u", text, d->device->id);
    int  rc = sync_shard(gc, d, id, replicas);
    bool reported = env_now(gc->env) >= d->failing_until || memcmp(d->failing, id, SHARD_ID_BYTES) == 0;
    if (reported) {
        memcpy(d->failing, id, SHARD_ID_BYTES);
        d->failing_until = rc ? env_now(gc->env) + retry_s * NS_PER_S : 0;
    }
    progress_end(reported ? rc : 0, NULL, retry_s);
    return false;
}

WAITS void gc_repair(struct gc *gc, struct gc_device *d)
{
    gc_restore(gc, d);
    gc_walk_shards(gc, d, &d->repair, gc->o.repair_ms * NS_PER_MS, visit);
}
