/* storage/gc/gc_repair.c - replicas that missed writes get them.
 *
 * gc_compare.c finds the shards whose hashes differ. The first replica that knows such a shard compares the replicas'
 * accept logs, which name the rows that some lack (storage/row/row_sync.h). It walks the whole shard only if the logs
 * have a gap, or if a difference stays that they do not explain. */
#include "storage/gc/gc_private.h"

#include <assert.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/progress.h"
#include "base/uuid.h"
#include "storage/device/mutant.h"
#include "storage/gc/gc_repair.h"
#include "storage/row/row_pieces.h"

COUNTER(repair_shards_differ, "Comparisons in which a shard's replicas differed by more than the writes on their way.");

enum {
    COMPARISONS_MAX = 8,
    COMPARISON_PAUSE_MS = 5,
    RECENT_PART = 6,          /* Of the time between two passes: a younger write may still be on its way. */
    ROWS_A_PASS = 10000,      /* A walk is put off by a pass for so many rows, ... */
    PATIENCE_PASSES_MAX = 20, /* ... up to so many passes. */
    CURSOR_ENTRIES_MIN = 1000,   /* Shorter logs are simply compared again. */
    LAG_KEPT_PASSES = 128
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

uint32_t gc_find_limited(const struct gc *gc, const struct row_target *target)
{
    return target->joining && gc->is_ring_limited && gc->is_ring_limited(gc->o.ctx) ? target->joining : 0;
}

/* --- Comparing. --- */

struct sums {
    uint32_t got, limited;
    uint64_t hash[ROW_REPLICAS_MAX];    /* Not 0: that replica is sure to compare the shard in each pass. */
    uint64_t newest;                    /* Time of the last write. */
    uint64_t rows;
    uint64_t lives;                     /* Another number once a replica has restarted, was replaced, or is away. */
};

/* Whatever configuration the replicas have. */
WAITS static void fetch_sums(const struct gc *gc, const struct row_target *of, struct sums *sums)
{
    const struct rpc_reply *reply;
    struct row_target       target = *of;
    struct shard            any = *of->shard;
    struct rpc_fan          fan;

    any.config = (struct ballot) { 0 };
    target.shard = &any;
    target.placed = true;
    *sums = (struct sums) { .limited = gc_find_limited(gc, of) };
    rpc_fan_open(&fan, target.client->rpc, gc_deadline(gc));
    for (uint8_t i = 0; i < target.members.count; i++)
        if (gc_device_up(gc, target.device[i]) || target.device[i] == gc->device.device->id)
            row_send_stats(&fan, &target, i);
    while (rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        const Rs__ShardStatsReply *r = reply->message ? (const Rs__ShardStatsReply *)reply->message->head : NULL;
        if (reply->code || !r)
            continue;
        sums->got |= UINT32_C(1) << reply->tag;
        sums->hash[reply->tag] = r->hash;
        sums->lives += r->opened;
        sums->newest = r->newest_time > sums->newest ? r->newest_time : sums->newest;
        sums->rows = r->count + r->uncounted > sums->rows ? r->count + r->uncounted : sums->rows;
    }
    rpc_fan_close(&fan);
    sums->lives += sums->limited;
}

/* 0: the replicas are level. A shard's hash is an XOR, so a write that has reached all replicas does not change the result. */
static uint64_t difference_of(const struct sums *sums)
{
    uint32_t compared = sums->got & ~sums->limited;
    uint64_t difference = 0;

    for (uint32_t left = compared; left; left &= left - 1) {
        uint64_t apart = sums->hash[__builtin_ctz(left)] ^ sums->hash[__builtin_ctz(compared)];

        if (apart)
            difference += XXH3_64bits_withSeed(&apart, sizeof apart, (uint64_t)__builtin_ctz(left));
    }
    return difference;
}

/* A write that is on its way makes the hashes differ too. Returns whether the same difference was seen twice in a row. */
WAITS static bool await_steady_sums(const struct gc *gc, const struct row_target *target, struct sums *sums)
{
    fetch_sums(gc, target, sums);
    for (int tries = 1; difference_of(sums) && tries < COMPARISONS_MAX; tries++) {
        uint64_t before = difference_of(sums);

        if (task_sleep(COMPARISON_PAUSE_MS * NS_PER_MS))
            return false;
        fetch_sums(gc, target, sums);
        if (difference_of(sums) == before)
            return true;
    }
    return false;
}

/* --- What is remembered from pass to pass. --- */

/* NULL: too many shards lag. */
static struct gc_lag *find_lag(const struct gc *gc, struct gc_device *d, const uint8_t *id, uint64_t lives)
{
    struct gc_lag *found = NULL;
    int64_t        now = env_now(gc->env);

    for (struct gc_lag *lag = d->lag; lag < d->lag + GC_LAGGING_SHARDS; lag++) {
        if (lag->until <= now) {
            found = lag;
        } else if (memcmp(lag->id, id, SHARD_ID_BYTES) == 0) {
            if (lag->lives == lives)
                return lag;
            found = lag;
            break;
        }
    }
    if (found) {
        *found = (struct gc_lag) { .lives = lives };
        memcpy(found->id, id, SHARD_ID_BYTES);
    }
    return found;
}

static void keep_lag(const struct gc *gc, struct gc_lag *lag)
{
    bool worth = lag->cursor.entries >= CURSOR_ENTRIES_MIN || lag->sightings || lag->rest;

    lag->until = worth ? env_now(gc->env) + NS_PER_MS * LAG_KEPT_PASSES * (gc->o.repair_ms + GC_TICK_MS) : 0;
}

/* --- Repairing. --- */

struct visit {
    struct gc      *gc;
    struct row_sync sync;
    struct sums     sums;
    struct gc_lag  *lag;
    uint32_t        patience;   /* In passes. */
    bool            differed;
};

/* The configuration row is in neither logs nor walks. Under another ballot it is another configuration: one that is just being changed
 * keeps its own. */
WAITS static void repair_config(const struct visit *v)
{
    struct row_target   target = v->sync.target;
    const struct shard *shard = target.shard;

    target.placed = true;
    if (!shard->piece || memcmp(shard->id, shard->root, SHARD_ID_BYTES) == 0) {
        row_repair(&target, gc_wall_ms(v->gc) - v->gc->o.repair_ms, gc_deadline(v->gc));
        return;
    }
    for (uint8_t i = 0; i < target.members.count; i++)   /* A piece has what its root has. */
        if (v->sums.got >> i & 1)
            row_repair_config(&target, i, gc_deadline(v->gc));
}

/* Logs grow while a replica is away. Once they are longer than the shard, a walk is the cheaper way. */
WAITS static int compare_logs(struct visit *v)
{
    struct row_sync_cursor start = { 0 };
    uint64_t               kept = 0;
    int                    rc = row_sync_logs(&v->sync, row_sync_is_complete(&v->sync) ? &start : &v->lag->cursor, &kept);

    if (rc || kept <= v->gc->log_entries_min || kept <= v->sums.rows)
        return rc;
    v->lag->cursor = (struct row_sync_cursor) { 0 };
    v->sync.gap = true;
    return row_sync_abandon_logs(&v->sync);
}

/* Has a difference that the logs do not explain stayed for long enough? A purge or a move that is half done ends by itself. */
static bool is_stuck(struct visit *v)
{
    const Rs__ShardPieces *map = v->sync.map;
    struct gc_lag         *lag = v->lag;
    uint64_t               difference = difference_of(&v->sums);

    lag->sightings = difference == lag->difference ? lag->sightings + 1 : 1;
    lag->difference = difference;
    if (v->sync.left || (map && pieces_moving(map)))
        return false;
    return lag->sightings > v->patience + is_recent(v->gc, v->sums.newest);
}

WAITS static int walk_if_needed(struct visit *v)
{
    bool           has_logs = row_sync_has_logs(v->gc->o.rows), steady = await_steady_sums(v->gc, &v->sync.target, &v->sums);
    bool           closes = v->sync.gap && row_sync_is_complete(&v->sync);
    struct gc_lag *lag = v->lag;

    if ((v->sums.got & ~v->sums.limited) != v->sync.present)
        return 0;
    if (difference_of(&v->sums) == 0) {
        lag->sightings = lag->rest = 0;
        return closes ? row_sync_close_gap(&v->sync) : 0;
    }
    v->differed = v->differed || steady;
    bool stuck = steady && is_stuck(v), rested = lag->rest == 0;
    lag->rest -= !rested;
    if (!stuck && !(rested && (closes || !has_logs)))
        return 0;
    lag->sightings = 0;
    lag->rest = v->patience;
    int rc = row_sync_walk(&v->sync);
    return rc == 0 && closes && v->sync.left == 0 ? row_sync_close_gap(&v->sync) : rc;
}

WAITS static int run_visit(struct visit *v)
{
    bool differs = difference_of(&v->sums) != 0;
    int  rc = 0;

    if (differs)
        repair_config(v);
    if (row_sync_has_logs(v->gc->o.rows))
        rc = compare_logs(v);
    if (rc == 0 && (differs || v->sync.gap))
        rc = walk_if_needed(v);
    counter_add(repair_shards_differ, differs && (rc || v->differed || v->sync.repaired || v->sync.left));
    return rc ? rc : v->sync.failure;
}

/* Without a cursor, the logs that wait for an absent replica are read from their beginning. Writes on their way are no reason for that. */
WAITS static bool is_worth_rereading(const struct visit *v)
{
    struct sums sums;

    if (row_sync_is_complete(&v->sync))
        return true;
    return difference_of(&v->sums) && await_steady_sums(v->gc, &v->sync.target, &sums);
}

/* Returns why the replicas still differ although all of them answer. */
WAITS static int repair_shard(struct gc *gc, struct gc_device *d, const struct shard *shard, const struct row_division *division, bool turn)
{
    struct visit      v = { .gc = gc };
    struct gc_lag     unkept = { .until = 0 };
    struct row_target target;
    uint8_t           slot = gc_slot(shard, d->device->id);

    if (slot == ROW_REPLICAS_MAX || row_target_init(&target, gc->o.rows, shard, SLICE_NONE, NULL))
        return 0;
    target.placed = division != NULL;   /* This replica may not have heard yet that there are pieces. */
    fetch_sums(gc, &target, &v.sums);
    row_sync_init(&v.sync, &target, v.sums.got, v.sums.got & ~v.sums.limited);
    if (v.sync.present == 0)   /* A lone replica has nothing to compare, but a log to bound. */
        return 0;
    /* The first that knows the shard does it. */
    for (uint8_t i = 0; i < slot && !(turn && difference_of(&v.sums) == 0); i++)
        if (v.sums.hash[i])
            return 0;
    v.sync.map = division ? division->map : NULL;
    v.sync.recent_ms = gc->o.repair_ms / RECENT_PART;
    v.sync.purge_age_ms = gc->o.purge_age_ms;
    v.sync.lift_before_ms = mutant(MUTANT_REPAIR_TIMID) ? 0 : UINT64_MAX;
    v.sync.trims = true;
    v.lag = find_lag(gc, d, shard->id, v.sums.lives);
    if (!v.lag && !turn && !is_worth_rereading(&v))
        return 0;
    if (v.lag)
        v.patience = v.sums.rows / ROWS_A_PASS < PATIENCE_PASSES_MAX ? (uint32_t)(v.sums.rows / ROWS_A_PASS) : PATIENCE_PASSES_MAX;
    else
        v.lag = &unkept;
    int rc = run_visit(&v);
    keep_lag(gc, v.lag);
    return __builtin_popcount(v.sync.present | (v.sums.limited & v.sums.got)) == target.members.count ? rc : 0;
}

WAITS static int sync_shard(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas, bool turn)
{
    struct row_division *division;
    struct shard         shard;

    if (gc_place(gc, d, id, replicas, true, &shard, &division))
        return 0;
    int rc = repair_shard(gc, d, &shard, division, turn);
    row_division_unref(division);
    return rc;
}

/* Health hears of one failing shard of a drive at a time, since it can watch only so many jobs. */
WAITS void gc_repair_shard(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas, bool turn)
{
    uint32_t retry_s = 2 * (gc->o.repair_ms / 1000) + PROGRESS_STALLED_S;
    char     text[UUID_TEXT_MAX];

    uuid_text(id, text);
    progress_begin(gc->env, "row-sync", "index %s on drive %u", text, d->device->id);
    int  rc = sync_shard(gc, d, id, replicas, turn);
    bool reported = env_now(gc->env) >= d->failing_until || memcmp(d->failing, id, SHARD_ID_BYTES) == 0;
    if (reported) {
        memcpy(d->failing, id, SHARD_ID_BYTES);
        d->failing_until = rc ? env_now(gc->env) + retry_s * NS_PER_S : 0;
    }
    progress_end(reported ? rc : 0, NULL, retry_s);
}
