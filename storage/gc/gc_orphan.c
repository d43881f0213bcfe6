/* storage/gc/gc_orphan.c - blobs that no row names, and none ever will.
 *
 * An upload that dies between its blobs and its row leaves blobs that nobody
 * names; a deletion that a crash undid (they are not journaled) leaves a part of
 * one. Each device's index is walked. Of every blob that is old enough:
 *
 *   its writer is gone   the blob's id tells the node that made it; that node says
 *                        which blobs still have a writer (blob.h: blob_floor()).
 *                        Its answer counts after a settle time, when the last
 *                        messages of the writers that had ended have arrived too,
 *                        if the same life of the node still answers: a later one
 *                        could have made blobs with times that are below.
 *   no row names it      the row is in the chunk's header. A linearizable read
 *                        proves nothing: a single replica may hold a write of
 *                        unknown outcome that a later read settles. So every
 *                        replica is asked, twice, with the rows that may inherit
 *                        the blob in between: when nothing moved between the two
 *                        rounds and nobody names the blob, there was a moment at
 *                        which nobody did, and no writer to change that.
 *   no copy shares it    asked last (storage/blob/blob_share.h).
 *
 * Then the device forgets its part of the blob; the others find theirs in their own
 * walks. Whatever can't be proved now (a node is away, something moved) stays until
 * the next walk. On a large device most walks begin at the first such blob: nearly all
 * orphans are young, and ids are in the order of time. */
#include "storage/gc/gc_private.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/log.h"
#include "storage/blob/blob_lifetime.h"
#include "storage/blob/blob_store.h"
#include "storage/device/mutant.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_pieces.h"

COUNTER(gc_orphans_deleted, "Blobs, on one device, deleted because no row names them and none can any more.");
COUNTER(gc_orphans_named, "Blobs looked at by the walk for orphans that a row names.");
COUNTER(gc_orphans_unsure, "Blobs that no row seemed to name, kept because it could not be proved now.");
COUNTER(gc_orphans_ownerless, "Blobs of early versions, kept because the chunk at hand does not tell their row.");

enum { RANGE_LIMIT = 1000, WALK_ALL_REST = 9 /* After a walk over all blobs, so many times as long as it took. */ };

enum { SETTLE_MARGIN_PART = 8, REPEATS_SOUGHT = 64 };   /* Of reported blobs. */

enum verdict { KEEP, UNSURE, ORPHAN };

/* --- Is its writer gone? --- */

static bool older_than(const struct gc *gc, const uint8_t *id, uint64_t age_ms)
{
    return hlc_ms(blob_id_time(id)) < gc_due_before(gc, age_ms);
}

static struct gc_writer *writer_of(struct gc *gc, uint32_t node)
{
    for (uint32_t i = 0; i < GC_WRITERS_MAX; i++) {
        struct gc_writer *w = &gc->writer[(node + i) % GC_WRITERS_MAX];

        if (w->node == 0)
            w->node = node;
        if (w->node == node)
            return w;
    }
    return NULL;
}

/* After the blobs of this batch were listed: an answer of the same life as 'settled' proves that those of them
 * below settled.before are not from a later life. */
WAITS static void ask_writer(struct gc *gc, struct gc_writer *w)
{
    struct blob_floor now;

    w->batch = gc->orphan_batch;
    w->answers = blob_floor(gc->o.blobs, w->node, gc_deadline(gc), &now, NULL) == 0;
    if (!w->answers)
        return;
    if (now.life != w->newer.life) {
        w->settled = (struct blob_floor) { .life = now.life };   /* Nothing is below it. */
        w->newer = now;
        w->newer_at = env_now(gc->env);
    } else if (env_now(gc->env) >= w->newer_at + gc->o.orphan_settle_ms * NS_PER_MS) {
        w->settled = w->newer;
        w->newer = now;
        w->newer_at = env_now(gc->env);
    }
}

/* KEEP: until the next walk, at least. UNSURE: worth a walk as soon as the node's answer has settled. */
WAITS static enum verdict writer_verdict(struct gc *gc, const uint8_t *id, uint64_t age_ms)
{
    struct gc_writer *w;

    if (mutant(MUTANT_ORPHAN_EARLY))
        return ORPHAN;
    if (!older_than(gc, id, age_ms) || blob_id_node(id) == 0)
        return KEEP;
    w = writer_of(gc, blob_id_node(id));
    if (!w)
        return KEEP;
    if (w->batch != gc->orphan_batch)
        ask_writer(gc, w);
    if (!w->answers)
        return older_than(gc, id, BLOB_WRITER_GONE_S * UINT64_C(1000)) ? ORPHAN : KEEP;
    if (blob_id_time(id) < w->settled.before)
        return ORPHAN;
    return blob_id_time(id) < w->newer.before ? UNSURE : KEEP;
}

/* --- Does any row name it? --- */

struct search {
    struct gc    *gc;
    struct slice  blob;
    struct slice  name;
    struct arena *arena;
    uint64_t      state;    /* Hash of what the replicas hold: equal in two rounds when nothing moved. */
    bool          named;
    bool          latest;   /* Of the row itself only the newest value counts: ... */
    struct ballot newest;   /* ... this one so far, ... */
    bool          newest_names;
    struct row_state config;   /* As the replicas have it that have any: those of a wrong ring mostly don't. */
    bool          divided, differ;   /* One of them has pieces; not all have the same. */
};

static void search_saw(struct search *s, uint64_t replica, struct slice name, struct ballot ballot)
{
    uint64_t sum[4] = { replica, ballot.time, ballot.node, XXH3_64bits(name.data, name.size) };

    s->state += XXH3_64bits(sum, sizeof sum);   /* Replicas answer in any order. */
}

/* What one replica holds. */
static int saw_reply(struct search *s, const struct row_target *target, const struct rpc_reply *reply)
{
    const Rs__RowReadReply *r = reply->message ? (const Rs__RowReadReply *)reply->message->head : NULL;
    struct row_state        state;
    int                     rc = reply->code;

    if (rc == 0 && (!r || !row_reply_verified(r, ROW_META)))
        rc = -E_CORRUPT;
    if (rc == 0)
        rc = row_state_of(r, ROW_META, s->arena, &state);
    if (rc)
        return rc;
    search_saw(s, reply->tag & 0xff, target->name, state.ballot);
    if (!s->latest) {
        s->named = s->named || (state.exists && gc_names(state.value, s->blob));
    } else if (target->name.size && ballot_compare(state.ballot, s->newest) > 0) {
        s->newest = state.ballot;
        s->newest_names = state.exists && gc_names(state.value, s->blob);
    }
    if (target->name.size == 0 && state.exists) {
        s->divided = s->divided || state.value->pieces;
        s->differ = s->differ || (s->config.exists && ballot_compare(state.ballot, s->config.ballot) != 0);
        s->config = state;
    }
    return 0;
}

/* The row itself, at every replica. One that names the blob is enough, though others be away. */
WAITS static int ask_replicas(struct search *s, struct row_target *target)
{
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    uint32_t                asked = 0;
    int                     rc = 0;

    rpc_fan_open(&fan, target->client->rpc, gc_deadline(s->gc));
    for (uint8_t i = 0; i < target->members.count; i++)
        asked += row_send_read(&fan, target, i, ROW_META);
    if (asked < target->members.count)
        rc = -E_UNAVAILABLE;
    while (!s->named && asked-- > 0) {
        int one = rpc_fan_next(&fan, fan.deadline, &reply);

        if (one) {
            rc = one;
            break;
        }
        one = saw_reply(s, target, reply);
        rc = rc ? rc : one;
    }
    rpc_fan_close(&fan);
    s->named = s->named || s->newest_names;
    return rc;
}

/* One page of the heirs' rows at one replica. '*io_from' moves behind it; empty: that was the last. */
WAITS static int ask_heirs(struct search *s, struct row_target *target, uint8_t replica, struct slice to,
                           struct slice *io_from)
{
    struct rpc_message        *message = rpc_message_new(), *reply = NULL;
    Rs__RowRangeRequest       *q = row_range_request(message, target, replica);
    const Rs__RowRangeReply   *r;
    struct row_range_entry     e;
    struct slice               bytes, next = SLICE_NONE;
    size_t                     at = 0;
    int                        rc = q ? 0 : -ENOMEM;

    if (rc == 0) {
        q->from = row_copy_bin(message, *io_from);
        q->to = row_copy_bin(message, to);
        q->limit = RANGE_LIMIT;
        q->meta = true;
        q->uncounted = true;   /* Heirs are hidden rows; without their values nothing could be ruled out. */
        rc = rpc_call(target->client->rpc, target->node[replica], METHOD_ROW_RANGE, target->epoch, message,
                      gc_deadline(s->gc), &reply, NULL);
    }
    r = rc == 0 && reply ? (const Rs__RowRangeReply *)reply->head : NULL;
    if (rc == 0 && (!r || reply->parts_count > 1))
        rc = -E_UNAVAILABLE;
    bytes = rc == 0 && reply->parts_count ? buf_part_slice(&reply->parts[0]) : SLICE_NONE;
    while (rc == 0 && at < bytes.size) {
        const Rs__RowValue *value = NULL;

        rc = row_range_entry_decode(bytes, &at, &e);
        if (rc || (e.flags & ROW_FLAG_TOMBSTONE))
            continue;
        search_saw(s, replica, e.name, e.ballot);
        if (e.meta.size)
            value = row_unpack(&rs__row_value__descriptor, e.meta, s->arena);
        /* What can't be seen may name it. */
        s->named = s->named || !value || gc_names(value, s->blob);
    }
    if (rc == 0 && r->more) {
        uint8_t *after = arena_alloc(s->arena, r->upto.len + 1);

        rc = after ? 0 : -ENOMEM;
        if (rc == 0) {
            memcpy(after, r->upto.data, r->upto.len);
            after[r->upto.len] = 0;
            next = slice_of(after, r->upto.len + 1);
        }
    }
    *io_from = next;
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

WAITS static int search_heirs_at(struct search *s, const struct shard *place, struct slice prefix, struct slice to)
{
    struct row_target target;
    int               rc = row_target_init(&target, s->gc->o.rows, place, SLICE_NONE, NULL);

    if (rc)
        return rc;
    for (uint8_t i = 0; i < target.members.count && !s->named; i++) {
        struct slice from = prefix;
        int          one = target.device[i] == RING_NONE ? -E_UNAVAILABLE : 0;

        while (one == 0 && from.size && !s->named && !s->gc->stopping)
            one = ask_heirs(s, &target, i, to, &from);
        rc = rc ? rc : one;
    }
    return rc;
}

/* In every piece that has some of their range by this map; NULL: in the shard itself. -EAGAIN: they are on their way. */
WAITS static int search_heirs(struct search *s, const struct shard *shard, const Rs__ShardPieces *map, uint64_t cut)
{
    uint8_t        *bytes = arena_alloc(s->arena, ROW_NAME_MAX);
    struct row_key *after = arena_new(s->arena, struct row_key);
    struct shard    place = *shard;
    struct slice    prefix, to;
    int             rc = 0;

    if (!bytes || !after)
        return -ENOMEM;
    prefix = slice_of(bytes, s->gc->o.heirs(s->gc->o.ctx, s->name, bytes));
    if (prefix.size == 0)
        return 0;
    if (cut)
        prefix = row_kept_name(bytes, cut, prefix);
    to = row_key_after(after, prefix);
    if (!map || mutant(MUTANT_HEIRS_IN_ROOT))
        return search_heirs_at(s, shard, prefix, to);
    if (pieces_in_transit(map, prefix) || (pieces_moving(map) && slice_starts(pb_slice(map->moving_from), prefix)))
        rc = -EAGAIN;
    for (uint32_t i = pieces_find(map, prefix); i < map->n_pieces && slice_compare(pb_slice(map->pieces[i]->from), to) < 0; i++) {
        memcpy(place.id, map->pieces[i]->id.data, SHARD_ID_BYTES);
        int one = search_heirs_at(s, &place, prefix, to);
        rc = rc ? rc : one;
    }
    return rc;
}

/* The row, at every replica of the piece that has it by this map; NULL: of the shard itself. */
WAITS static int ask_piece(struct search *s, const struct shard *shard, const Rs__ShardPieces *map)
{
    struct shard      place = *shard;
    struct row_target target;
    int               rc;

    if (map)
        memcpy(place.id, map->pieces[pieces_find(map, s->name)]->id.data, SHARD_ID_BYTES);
    rc = row_target_init(&target, s->gc->o.rows, &place, s->name, NULL);
    return rc ? rc : ask_replicas(s, &target);
}

/* What a cut keeps of the row and of its heirs. */
WAITS static int search_kept(struct search *s, const struct shard *shard, const Rs__ShardPieces *map)
{
    uint8_t       bytes[ROW_NAME_MAX];
    uint64_t      cut = row_cut_of(map);
    struct search kept = { .gc = s->gc, .blob = s->blob, .arena = s->arena };

    if (cut == 0 || !row_cut_covers(s->name))
        return 0;
    kept.name = row_kept_name(bytes, cut, s->name);
    int rc = pieces_in_transit(map, kept.name) ? -EAGAIN : ask_piece(&kept, shard, map);
    s->named = kept.named;
    return rc || s->named || !s->gc->o.heirs ? rc : search_heirs(s, shard, map, cut);
}

/* Where the shard's rows are. -EAGAIN: its replicas differ on that, or the row is on its way. */
WAITS static int ask_map(struct search *s, struct row_target *root, const Rs__ShardPieces **ret_map)
{
    const Rs__ShardPieces *map;
    int                    rc;

    s->config = (struct row_state) { 0 };
    s->divided = s->differ = false;
    rc = ask_replicas(s, root);
    map = s->config.exists ? s->config.value->pieces : NULL;
    if (rc == 0 && s->divided && (s->differ || !pieces_valid(map) || pieces_in_transit(map, s->name)))
        rc = -EAGAIN;
    if (rc == 0)
        *ret_map = map;
    return rc;
}

/* Nearly every blob is named by its own row, where that was seen last. The first replica that says so ends the search. */
WAITS static int search_likely(struct search *s, const struct shard *shard)
{
    struct row_division *known = NULL;
    int                  rc = row_division_get(s->gc->o.rows, shard, &known);

    rc = rc ? rc : ask_piece(s, shard, known ? known->map : NULL);
    row_division_unref(known);
    return rc;
}

/* Every replica that the shard would have on this ring: its configuration first, which tells where a name is, and last, in case that
 * changed. */
WAITS static int search_ring(struct search *s, const struct shard *shard)
{
    const Rs__ShardPieces *map = NULL;
    struct row_target      root;
    uint64_t               before;
    int                    rc = row_target_init(&root, s->gc->o.rows, shard, SLICE_NONE, NULL);

    if (rc)
        return rc;
    rc = search_likely(s, shard);
    if (s->named)
        return 0;
    s->state = 0;
    rc = rc ? rc : ask_map(s, &root, &map);
    rc = rc ? rc : ask_piece(s, shard, map);
    before = s->state;
    if (!s->named && s->gc->o.heirs) {
        int heirs = search_heirs(s, shard, map, 0);
        rc = rc ? rc : heirs;
    }
    if (!s->named) {
        int kept = search_kept(s, shard, map);
        rc = rc ? rc : kept;
    }
    s->state = 0;
    if (rc == 0 && !s->named)
        rc = ask_piece(s, shard, map);
    if (rc == 0 && !s->named)
        rc = ask_replicas(s, &root);
    if (rc == 0 && !s->named && s->state != before)
        rc = -EAGAIN;   /* It was written meanwhile. */
    return rc;
}

/* The shard's rows are on one of the index rings; which, the chunk does not tell: an object may be stored by another policy
 * than its container's. So all are asked, the likely one first. Only asked: a linearizable read may write what it read to
 * the replicas, and on a wrong ring those have no business with it. */
WAITS static enum verdict row_verdict(struct search *s, const struct blob_owner *owner)
{
    const struct policy policy = { .k = owner->kind.k, .m = owner->kind.m, .erasure = owner->kind.erasure };
    uint32_t            likely = policy_row_replicas(&policy);
    struct shard        shard;
    bool                unsure = !gc_shard(s->gc, owner->shard, likely, &shard);

    for (uint32_t i = 0; i <= ROW_REPLICAS_MAX; i++) {
        uint32_t replicas = i ? i : likely;

        if ((i && i == likely) || !gc_shard(s->gc, owner->shard, replicas, &shard))
            continue;
        struct ring *held = ring_ref(s->gc->ring[replicas]);   /* Another task that asks may let go of it meanwhile. */
        unsure = search_ring(s, &shard) || unsure;
        ring_unref(held);
        if (s->named)
            return KEEP;
    }
    if (mutant(MUTANT_SHARE_ORPHANED))
        return unsure ? UNSURE : ORPHAN;
    Rs__Extent extent = { .blob = pb_data(s->blob), .k = policy.k, .m = policy.m, .erasure = policy.erasure };
    unsure = gc_blob_shared(s->gc, owner->name, &extent, &s->named) || unsure;
    if (s->named)
        return KEEP;
    return unsure && !mutant(MUTANT_ORPHAN_PARTIAL) ? UNSURE : ORPHAN;
}

WAITS bool gc_is_orphan(struct gc *gc, const uint8_t *id, const struct blob_owner *owner)
{
    struct search s = { .gc = gc, .blob = slice_of(id, BLOB_ID_BYTES), .name = owner->name };
    struct arena  arena;
    bool          orphan;

    if (!mutant(MUTANT_SHARE_SWEEP_EARLY) && writer_verdict(gc, id, gc->o.orphan_age_ms) != ORPHAN)
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    s.arena = &arena;
    orphan = row_verdict(&s, owner) == ORPHAN;
    arena_done(&arena);
    return orphan;
}

WAITS static int blob_named(struct gc *gc, const uint8_t *blob, const struct blob_owner *owner, bool latest, bool *ret_named)
{
    struct search s = { .gc = gc, .blob = slice_of(blob, BLOB_ID_BYTES), .name = owner->name, .latest = latest };
    struct arena  arena;
    enum verdict  verdict = KEEP;

    if (owner->name.size > 0) {   /* Else nobody can tell, and it stays. */
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        s.arena = &arena;
        gc_forget_rings(gc);
        verdict = row_verdict(&s, owner);
        arena_done(&arena);
    }
    if (verdict == UNSURE)
        return -EAGAIN;
    *ret_named = verdict == KEEP;
    return 0;
}

static void report(struct gc *worker, const uint8_t *id, uint32_t tries)
{
    struct gc_device *d = &worker->device;

    if (!d->reported)
        d->reported = calloc(GC_REPORTED_MAX, sizeof *d->reported);
    if (!d->reported || d->reported_count == GC_REPORTED_MAX || tries == GC_REPORTED_TRIES)
        return;
    for (uint32_t back = 1; back <= REPEATS_SOUGHT && back <= d->reported_count; back++)   /* Repair asks twice. */
        if (memcmp(d->reported[(d->reported_first + d->reported_count - back) % GC_REPORTED_MAX].id, id, BLOB_ID_BYTES) == 0)
            return;
    int64_t             settle_ns = worker->o.orphan_settle_ms * NS_PER_MS;
    struct gc_reported *entry = &d->reported[(d->reported_first + d->reported_count++) % GC_REPORTED_MAX];
    *entry = (struct gc_reported) { .at = env_now(worker->env) + settle_ns + settle_ns / SETTLE_MARGIN_PART, .tries = tries };
    memcpy(entry->id, id, BLOB_ID_BYTES);
}

WAITS int gc_blob_named(struct gc *gc, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named)
{
    if (!gc->o.churns || !gc->o.churns(owner->name))
        return blob_named(gc, blob, owner, false, ret_named);
    int newest = blob_named(gc, blob, owner, true, ret_named);
    if (newest == 0 && *ret_named)
        return 0;
    int rc = blob_named(gc, blob, owner, false, ret_named);
    if (rc)
        return rc;
    if (*ret_named && newest)
        return 0;
    for (uint32_t i = 0; i < gc->count; i++) {
        if (gc->worker[i]->job != GC_ORPHANS)
            continue;
        blob_store_expect_garbage(gc->worker[i]->device.device->blobs, gc_garbage_wait(gc), gc_garbage_wait(gc));
        if (!*ret_named)
            report(gc->worker[i], blob, 0);
    }
    return *ret_named ? -EBUSY : 0;   /* Repair would copy back what the other devices have deleted. */
}

WAITS int gc_blob_current(struct gc *gc, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named)
{
    return blob_named(gc, blob, owner, true, ret_named);
}

/* --- One blob, and the walk. --- */

static void doom(struct gc *gc, struct gc_device *d, const uint8_t *id)
{
    uint32_t at = (d->doomed_first + d->doomed_count++) % GC_DOOMED_MAX;

    assert(d->doomed_count <= GC_DOOMED_MAX);
    memcpy(d->doomed[at].id, id, BLOB_ID_BYTES);
    d->doomed[at].at = env_now(gc->env) + (gc->o.grace_ms < GC_DOOMED_MS ? gc->o.grace_ms : GC_DOOMED_MS) * NS_PER_MS;
}

/* Returns whether more are due. */
WAITS static bool delete_doomed(struct gc *gc, struct gc_device *d)
{
    uint8_t  ids[BLOB_DELETE_MAX][BLOB_ID_BYTES], pinned[BLOB_DELETE_MAX];
    uint32_t count = 0, found = 0;

    for (; d->doomed_count && count < BLOB_DELETE_MAX && d->doomed[d->doomed_first].at <= env_now(gc->env); d->doomed_count--) {
        memcpy(ids[count++], d->doomed[d->doomed_first].id, BLOB_ID_BYTES);
        d->doomed_first = (d->doomed_first + 1) % GC_DOOMED_MAX;
    }
    if (count && blob_store_delete_many(d->device->blobs, &ids[0][0], count, pinned, &found) == 0) {
        counter_add(gc_orphans_deleted, found);
        d->orphans += found;
    }
    if (d->orphans && d->doomed_count == 0 && env_now(gc->env) < d->orphan_at) {
        log_info("gc.orphans", "device=%u blobs_deleted=%u", d->device->id, d->orphans);
        d->orphans = 0;
    }
    return count == BLOB_DELETE_MAX;
}

/* The blobs of one step whose writers are gone. */
struct suspects {
    struct gc   *gc;
    struct arena arena;
    uint32_t     count;
    struct suspect {
        const uint8_t    *id;
        struct blob_owner owner;   /* Without a name: there is nothing to ask. */
        bool              decided;
    } of[GC_ORPHAN_BATCH];
};

WAITS static void read_owner(void *arg, uint32_t at)
{
    struct suspects *all = arg;
    struct suspect  *one = &all->of[at];
    int              rc = blob_store_owner(all->gc->device.device->blobs, one->id, &all->arena, &one->owner);

    if (rc)
        one->owner.name = SLICE_NONE;
    else if (one->owner.name.size == 0)
        counter_inc(gc_orphans_ownerless);
    one->decided = rc == -ENOENT || (rc == 0 && one->owner.name.size == 0);
}

/* Nearly every blob is named by its own row. That is asked of all at once, and can only keep a blob. */
WAITS static void acquit(struct suspects *all)
{
    struct row_probe probes[GC_ORPHAN_BATCH];
    struct suspect  *asked[GC_ORPHAN_BATCH];
    uint32_t         count = 0;

    for (struct suspect *one = all->of; one < all->of + all->count; one++) {
        const struct policy policy = { .k = one->owner.kind.k, .m = one->owner.kind.m, .erasure = one->owner.kind.erasure };

        probes[count] = (struct row_probe) { .name = one->owner.name, .blob = slice_of(one->id, BLOB_ID_BYTES) };
        if (one->owner.name.size && gc_shard(all->gc, one->owner.shard, policy_row_replicas(&policy), &probes[count].shard))
            asked[count++] = one;
    }
    row_probe_many(all->gc->o.rows, probes, count, gc_deadline(all->gc));
    for (uint32_t i = 0; i < count; i++) {
        asked[i]->decided = probes[i].decided && probes[i].references;
        counter_add(gc_orphans_named, asked[i]->decided);
    }
}

WAITS static void judge(void *arg, uint32_t at)
{
    struct suspects *all = arg;
    struct suspect  *one = &all->of[at];
    struct search    s = { .gc = all->gc, .blob = slice_of(one->id, BLOB_ID_BYTES), .name = one->owner.name };
    struct arena     arena;

    if (one->decided || one->owner.name.size == 0)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    s.arena = &arena;
    enum verdict verdict = row_verdict(&s, &one->owner);
    arena_done(&arena);
    if (verdict == KEEP)
        counter_inc(gc_orphans_named);
    else if (verdict == UNSURE)
        counter_inc(gc_orphans_unsure);
    else
        doom(all->gc, &all->gc->device, one->id);
    one->decided = verdict != UNSURE;
}

static void id_after(uint8_t id[BLOB_ID_BYTES])
{
    for (int i = BLOB_ID_BYTES - 1; i >= 0 && ++id[i] == 0; i--)
        ;
}

/* A walk over a large device takes longer than a process lives. */
#define CURSOR_KEY SLICE("Bo")

WAITS static void load_cursor(struct gc_device *d)
{
    struct arena arena;
    struct slice value;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    if (kv_get(d->device->kv, CURSOR_KEY, &arena, &value) == 0 && value.size == BLOB_ID_BYTES)
        memcpy(d->orphan_next, value.data, BLOB_ID_BYTES);
    arena_done(&arena);
    d->orphan_loaded = true;
}

WAITS static void save_cursor(struct gc_device *d)
{
    struct kv_batch *batch = kv_batch_new();

    if (batch && kv_batch_put(batch, CURSOR_KEY, slice_of(d->orphan_next, BLOB_ID_BYTES)) == 0)
        kv_write(d->device->kv, batch);   /* Lost, it costs asking about some again. */
    kv_batch_free(batch);
}

static void end_walk(const struct gc *gc, struct gc_device *d, int64_t now)
{
    if (!d->orphan_undecided)
        memcpy(d->orphan_open, d->orphan_next, BLOB_ID_BYTES);
    if (!d->orphan_partial)
        d->orphan_all_at = now + (int64_t)d->orphan_batches * WALK_ALL_REST * GC_TICK_MS * NS_PER_MS;
    d->orphan_at = now + (d->orphan_again ? gc->o.orphan_settle_ms : gc->o.orphan_pass_ms) * NS_PER_MS;
    d->orphan_partial = d->orphan_at < d->orphan_all_at;
    if (d->orphan_partial)
        memcpy(d->orphan_next, d->orphan_open, BLOB_ID_BYTES);
    else
        memset(d->orphan_next, 0, BLOB_ID_BYTES);
    d->orphan_batches = 0;
    d->orphan_again = d->orphan_undecided = false;
}

static void note_undecided(struct gc_device *d, const uint8_t *id)
{
    if (!d->orphan_undecided || memcmp(id, d->orphan_open, BLOB_ID_BYTES) < 0)
        memcpy(d->orphan_open, id, BLOB_ID_BYTES);
    d->orphan_undecided = true;
}

WAITS static void judge_suspects(struct suspects *all)
{
    arena_init(&all->arena, ARENA_LIMIT_DEFAULT);
    gc_each(all->gc, all->count, GC_WIDTH / 4, read_owner, all);
    acquit(all);
    gc_each(all->gc, all->count, GC_WIDTH, judge, all);
    arena_done(&all->arena);
}

/* The proof is the same as in a walk, but the blob need not be old. Returns whether more are due. */
WAITS static bool judge_reported(struct gc *gc, struct gc_device *d)
{
    struct gc_reported due[GC_ORPHAN_BATCH];
    struct suspects    all = { .gc = gc };
    uint32_t           count = 0;

    if (d->reported_count == 0)
        return false;
    if (env_now(gc->env) >= d->reported_ask_at) {   /* So that the writer's answer has settled when their turn comes. */
        gc->orphan_batch++;
        (void)writer_verdict(gc, d->reported[(d->reported_first + d->reported_count - 1) % GC_REPORTED_MAX].id, 0);
        d->reported_ask_at = env_now(gc->env) + gc->o.orphan_settle_ms * NS_PER_MS / SETTLE_MARGIN_PART;
    }
    for (; d->reported_count && count < GC_ORPHAN_BATCH && d->reported[d->reported_first].at <= env_now(gc->env); d->reported_count--) {
        due[count++] = d->reported[d->reported_first];
        d->reported_first = (d->reported_first + 1) % GC_REPORTED_MAX;
    }
    gc->orphan_batch++;   /* The writers are asked after the blobs were chosen. */
    uint32_t tries[GC_ORPHAN_BATCH];
    for (uint32_t i = 0; i < count && !gc->stopping; i++) {
        if (writer_verdict(gc, due[i].id, 0) != ORPHAN) {
            report(gc, due[i].id, due[i].tries + 1);
            continue;
        }
        tries[all.count] = due[i].tries;
        all.of[all.count++].id = due[i].id;
    }
    if (all.count)
        judge_suspects(&all);
    for (uint32_t i = 0; i < all.count; i++)
        if (!all.of[i].decided)
            report(gc, all.of[i].id, tries[i] + 1);
    return count == GC_ORPHAN_BATCH;
}

WAITS static void judge_all(struct gc *gc, struct gc_device *d, uint8_t (*ids)[BLOB_ID_BYTES], uint32_t count)
{
    struct suspects all = { .gc = gc };

    gc->orphan_batch++;
    for (uint32_t i = 0; i < count && !gc->stopping; i++) {
        enum verdict verdict = writer_verdict(gc, ids[i], gc->o.orphan_age_ms);

        d->orphan_again = d->orphan_again || verdict == UNSURE;
        if (verdict == ORPHAN)
            all.of[all.count++].id = ids[i];
        else
            note_undecided(d, ids[i]);
    }
    judge_suspects(&all);
    for (uint32_t i = 0; i < all.count; i++)
        if (!all.of[i].decided)
            note_undecided(d, all.of[i].id);
}

WAITS bool gc_orphans(struct gc *gc, struct gc_device *d)
{
    uint8_t  ids[GC_ORPHAN_BATCH][BLOB_ID_BYTES];
    uint32_t count = 0;
    int64_t  now = env_now(gc->env);

    if (delete_doomed(gc, d))
        return true;
    if (!gc->o.blobs || d->doomed_count + 2 * GC_ORPHAN_BATCH > GC_DOOMED_MAX)
        return false;
    if (!d->doomed && !(d->doomed = calloc(GC_DOOMED_MAX, sizeof *d->doomed)))
        return false;
    if (judge_reported(gc, d))
        return true;
    if (now < d->orphan_at)
        return false;
    if (!d->orphan_loaded)
        load_cursor(d);
    if (blob_store_walk(d->device->blobs, d->orphan_next, GC_ORPHAN_BATCH, ids, &count))
        return false;
    uint32_t doomed = d->doomed_count;
    judge_all(gc, d, ids, count);
    if (gc->stopping || task_cancelled())
        return false;
    if (count) {
        memcpy(d->orphan_next, ids[count - 1], BLOB_ID_BYTES);
        id_after(d->orphan_next);
    }
    /* Behind a blob that is too young there are only younger ones. */
    bool goes_on = count == GC_ORPHAN_BATCH && (older_than(gc, ids[count - 1], gc->o.orphan_age_ms) || mutant(MUTANT_ORPHAN_EARLY));
    if (goes_on)
        d->orphan_batches++;
    else
        end_walk(gc, d, now);
    save_cursor(d);
    return goes_on && (d->doomed_count > doomed || !older_than(gc, ids[count - 1], GC_ORPHAN_YOUNG_MS));
}
