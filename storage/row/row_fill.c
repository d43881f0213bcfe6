/* storage/row/row_fill.c - a device takes over shards: copies them from those that hold them.
 *
 * All old members of the partitions that it joins list their shards, side by
 * side in the order of their ids. Of each shard the device gets the configuration
 * row, every row that a majority of the old members reports newer than it has, and
 * last the floor: a floor that came first would keep old rows out. All requests
 * carry the joint epoch. So whoever answered takes no write under an older one any
 * more, and what was acknowledged before is on one of the majority.
 *
 * Where a majority was declared lost, all the others stand in for it. Clients have no quorum there until the ring settles. */
#include <stdlib.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/progress.h"
#include "storage/device/mutant.h"
#include "storage/row/row_move_private.h"

COUNTER(row_fill_rows, "Rows copied to devices that take them over.");
COUNTER(row_fill_slow, "Rows that a promise or a floor kept out of a joining device, so that they were settled anew.");

COUNTER(row_fill_recovered, "Shards copied from a minority of their replicas, the others being lost.");

enum { HOLD_TRIES = 10 };

struct fill {
    struct row_mover   *m;
    struct row_view    *view;
    int64_t             began;
    struct row_progress progress;
    bool                minority;   /* The shard at hand has lost its majority. */
};

static const uint8_t nowhere[SHARD_ID_BYTES];

/* --- Rows. --- */

struct chunk {
    struct row_target *target;
    struct slice       name[ROW_MOVE_CHUNK];
    uint8_t            holder[ROW_MOVE_CHUNK];
    struct row_op      op[ROW_MOVE_CHUNK];
    bool               slow[ROW_MOVE_CHUNK];
    uint32_t           count;
};

/* The sure way for one row: settles it, until it is here in the state that a quorum agrees on, or gone. */
WAITS static int hold(struct fill *f, const struct row_target *of, struct slice name)
{
    struct row_target target = *of;
    struct row_found  found;
    struct row_state  state;
    struct arena      arena;
    int               rc = -EAGAIN;

    target.name = name;
    for (int tries = 0; rc == -EAGAIN && tries < HOLD_TRIES; tries++) {
        int64_t deadline = row_move_deadline(f->m);

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = row_get(&target, ROW_META, deadline, &arena, &state, NULL, NULL);
        if (rc == 0 && target.epoch != f->view->epoch)
            rc = -E_EPOCH;
        if (rc == 0 && !ballot_is_zero(state.ballot)) {
            rc = row_store_read(f->m->store, of->shard->id, name, 0, (struct ballot) { 0 }, true, &arena, &found);
            if (rc == 0 && ballot_compare(found.head.accepted, state.ballot) < 0) {
                row_repair(&target, UINT64_MAX, deadline);
                rc = -EAGAIN;
            }
        }
        arena_done(&arena);
    }
    return rc == -EAGAIN ? -E_UNAVAILABLE : rc;
}

/* The reply as an accept of this device's own; false: it is not what was wanted. */
static bool op_of(const struct fill *f, struct chunk *c, uint32_t i, const struct rpc_reply *reply, struct arena *arena)
{
    const Rs__RowReadReply *r = reply->message ? (const Rs__RowReadReply *)reply->message->head : NULL;
    const Rs__RowValue     *value;

    if (reply->code || !r || r->accepted_time == 0 || !row_reply_verified(r, ROW_FULL))
        return false;
    value = row_unpack(&rs__row_value__descriptor, slice_of(r->meta.data, r->meta.len), arena);
    if (!value)
        return false;
    c->op[i] = (struct row_op) {
        .kind = ROW_OP_ACCEPT, .shard = c->target->shard->id, .name = c->name[i], .replicas = f->view->replicas,
        .epoch = f->view->epoch, .ballot = { r->accepted_time, r->accepted_node }, .repair = true,
        .digest = { r->digest_meta, r->digest_data }, .flags = (uint8_t)r->flags, .size = value->size,
        .expires_s = value->expires_s, .meta = slice_of(r->meta.data, r->meta.len), .data = slice_of(r->data.data, r->data.len),
    };
    return true;
}

/* After so many bytes: as long as the limit wants, a second at a time, since it may change. */
WAITS static int take_time(const struct fill *f, uint64_t bytes)
{
    const struct row_mover_options *o = &f->m->o;
    uint64_t                        limit;
    int                             rc = 0;

    while (rc == 0 && (limit = o->limit ? o->limit(o->ctx) : ROW_MOVE_UNLIMITED) <= bytes) {
        rc = row_move_over(f->m, f->view) ? -E_EPOCH : progress_sleep(NS_PER_S);
        bytes -= limit;
    }
    return rc ? rc : task_sleep((int64_t)((double)bytes * NS_PER_S / (double)limit));
}

WAITS static int copy_chunk(struct fill *f, struct chunk *c)
{
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    struct arena            arena;
    struct row_op           ready[ROW_MOVE_CHUNK];
    uint32_t                at[ROW_MOVE_CHUNK], count = 0;
    uint64_t                bytes = 0;
    int                     rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rpc_fan_open(&fan, c->target->client->rpc, row_move_deadline(f->m));
    for (uint32_t i = 0; i < c->count; i++) {
        struct row_target one = *c->target;

        one.name = c->name[i];
        one.mark = (uint16_t)i;
        c->slow[i] = true;
        row_send_read(&fan, &one, c->holder[i], ROW_FULL);
    }
    while (rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        uint32_t i = reply->tag >> 16;

        if (op_of(f, c, i, reply, &arena)) {
            bytes += c->op[i].meta.size + c->op[i].data.size;
            at[count] = i;
            ready[count++] = c->op[i];
        }
    }
    if (count)
        row_store_submit_all(f->m->store, ready, count);
    for (uint32_t i = 0; i < count; i++)
        c->slow[at[i]] = ready[i].code != 0;
    rpc_fan_close(&fan);
    arena_done(&arena);
    for (uint32_t i = 0; i < c->count && rc == 0; i++)
        if (c->slow[i]) {
            counter_inc(row_fill_slow);
            rc = hold(f, c->target, c->name[i]);
        }
    counter_add(row_fill_rows, c->count);
    if (rc == 0)
        progress_finish_step();
    f->progress.rows += c->count;
    f->progress.bytes += bytes;
    c->count = 0;
    return rc ? rc : take_time(f, bytes);
}

/* Who else has the newest of the name; ROW_REPLICAS_MAX: this device has it. */
static uint8_t newest(const struct row_walk *w, uint32_t members, uint8_t me)
{
    struct ballot best = members >> me & 1 ? w->entry[me].ballot : (struct ballot) { 0 };
    uint8_t       holder = ROW_REPLICAS_MAX;

    for (uint32_t left = members & ~(UINT32_C(1) << me); left; left &= left - 1) {
        uint8_t i = (uint8_t)__builtin_ctz(left);
        if (ballot_compare(w->entry[i].ballot, best) > 0) {
            best = w->entry[i].ballot;
            holder = i;
        }
    }
    return holder;
}

static bool is_suspect(const struct row_walk *w, uint32_t members, uint8_t holder)
{
    uint32_t holders = 0;

    for (uint8_t i = 0; i < w->target->members.count; i++)
        if (members >> i & 1 && ballot_compare(w->entry[i].ballot, w->entry[holder].ballot) == 0)
            holders |= UINT32_C(1) << i;
    return row_ballot_suspect(w->target, w->entry[holder].ballot, holders);
}

static bool is_lost(const struct row_mover *m, uint16_t device)
{
    return m->o.lost && m->o.lost(m->o.ctx, device);
}

/* If the old members have no majority without the lost ones, takes those out of the target. */
static bool leave_out_lost(const struct row_mover *m, struct row_target *target)
{
    uint32_t old = target->members.old, lost = 0;

    for (uint8_t i = 0; i < target->members.count; i++)
        lost |= (uint32_t)(old >> i & 1 && is_lost(m, target->device[i])) << i;
    if (2 * __builtin_popcount(old & ~lost) > __builtin_popcount(old))
        return false;
    target->members.old &= ~lost;
    target->members.new_ &= ~lost;
    for (; lost; lost &= lost - 1)
        target->device[__builtin_ctz(lost)] = RING_NONE;
    return true;
}

static bool old_majority(const struct fill *f, const struct row_target *target, uint32_t got)
{
    struct row_members old = { .count = target->members.count, .old = target->members.old, .new_ = target->members.old };

    if (f->minority)
        return (got & old.old) == old.old;
    return mutant(MUTANT_COPY_FROM_ONE) ? (got & old.old) != 0 : row_quorum(&old, got);
}

WAITS static int copy_page(struct fill *f, struct row_walk *w, struct chunk *c, uint8_t me)
{
    uint32_t     members;
    struct slice name = SLICE_NONE;
    int          rc = row_walk_page(w, row_move_deadline(f->m));

    if (rc == 0 && (!(w->got >> me & 1) || !old_majority(f, w->target, w->got)))
        rc = -E_UNAVAILABLE;
    while (rc == 0 && (rc = row_walk_next(w, &members, &name)) == 0 && members) {
        uint8_t holder = newest(w, members, me);

        if (holder == ROW_REPLICAS_MAX)
            continue;
        if (!f->minority && is_suspect(w, members, holder)) {   /* With a copy it might be on a majority of the new members. */
            rc = hold(f, c->target, name);
            continue;
        }
        c->name[c->count] = name;
        c->holder[c->count++] = holder;
        if (c->count == ROW_MOVE_CHUNK)
            rc = copy_chunk(f, c);
    }
    return rc == 0 && c->count ? copy_chunk(f, c) : rc;
}

/* --- Shards. --- */

/* The highest floor among a majority of the old members. */
WAITS static int read_floor(struct fill *f, struct row_target *target, struct ballot *ret_floor)
{
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    uint32_t                got = 0;
    int                     rc = 0;

    *ret_floor = (struct ballot) { 0 };
    rpc_fan_open(&fan, target->client->rpc, row_move_deadline(f->m));
    for (uint8_t i = 0; i < target->members.count; i++)
        if (target->members.old >> i & 1)
            row_send_stats(&fan, target, i);
    while (!old_majority(f, target, got) && rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        const Rs__ShardStatsReply *r = reply->message ? (const Rs__ShardStatsReply *)reply->message->head : NULL;

        rc = reply->code == -E_EPOCH ? -E_EPOCH : rc;
        if (reply->code || !r)
            continue;
        got |= UINT32_C(1) << reply->tag;
        *ret_floor = ballot_max(*ret_floor, (struct ballot) { r->floor_time, r->floor_node });
    }
    rpc_fan_close(&fan);
    return rc ? rc : old_majority(f, target, got) ? 0 : -E_UNAVAILABLE;
}

static uint8_t place_of(const struct row_target *target, uint16_t device)
{
    for (uint8_t i = 0; i < target->members.count; i++)
        if (target->device[i] == device && (target->joining >> i & 1))
            return i;
    return ROW_REPLICAS_MAX;
}

/* The copy is a rebuild if an old member is away, and urgent if the shard cannot lose another and keep its majority. */
static void raise_class_if_degraded(const struct row_target *target)
{
    const struct row_client *client = target->client;
    int                      members = __builtin_popcount(target->members.old), up = 0;

    for (uint8_t i = 0; i < target->members.count; i++)
        if (target->members.old >> i & 1 && target->device[i] != RING_NONE)
            up += !client->device_up || client->device_up(client->device_ctx, target->device[i]);
    if (up < members)
        task_set_job(FLOW_JOB_REBUILD, 2 * (up - 1) > members ? FLOW_REBUILD : FLOW_URGENT_REBUILD);
}

WAITS static int fill_shard(struct fill *f, const uint8_t *id)
{
    struct shard      shard = { .ring = f->view->ring };
    struct row_walk  *w = malloc(sizeof *w);
    struct chunk     *c = calloc(1, sizeof *c);
    struct row_target target;
    struct row_op     raise = { .kind = ROW_OP_RAISE, .shard = id, .replicas = f->view->replicas, .epoch = f->view->epoch };
    struct flow       former = task_flow();
    uint8_t           me = ROW_REPLICAS_MAX;
    bool              more = true;
    int               rc = w && c ? 0 : -ENOMEM;

    memcpy(shard.id, id, SHARD_ID_BYTES);
    if (rc == 0)
        rc = row_target_init(&target, f->m->o.rows, &shard, SLICE_NONE, NULL);
    if (rc == 0 && (target.epoch != f->view->epoch || (me = place_of(&target, f->m->o.device->id)) == ROW_REPLICAS_MAX))
        rc = -E_EPOCH;
    if (rc == 0)
        raise_class_if_degraded(&target);
    f->minority = rc == 0 && leave_out_lost(f->m, &target);
    more = !f->minority || target.members.old;   /* With no member left, it is a former one's leftover. */
    if (rc == 0)
        rc = read_floor(f, &target, &raise.ballot);
    if (rc == 0 && more)
        rc = hold(f, &target, SLICE_NONE);
    if (rc == 0) {
        c->target = &target;
        row_walk_init(w, &target);
        w->enough = (struct row_members) { target.members.count, target.members.old, UINT32_C(1) << me };
    }
    while (rc == 0 && more) {
        rc = copy_page(f, w, c, me);
        more = row_walk_end(w);
        progress_add_bytes(rc == 0);
        if (rc == 0 && row_move_over(f->m, f->view))
            rc = -E_EPOCH;
    }
    if (rc == 0 && !ballot_is_zero(raise.ballot))
        rc = row_store_submit(f->m->store, &raise);
    task_set_flow(former);
    free(w);
    free(c);
    f->progress.shards += rc == 0;
    counter_add(row_fill_recovered, rc == 0 && f->minority);
    return rc;
}

/* --- All that a device takes over. --- */

struct source {
    uint16_t     device;
    uint32_t     node;
    bool         lost;                     /* Once, in this pass: what it holds is not known. */
    struct slice ids, upto;                /* The page's. */
};
struct sources {
    uint32_t       count;
    uint16_t      *place;                  /* By device. */
    struct source *at;
};

/* Everybody who is an old member of a partition that the device joins. */
static int sources_find(struct sources *s, const struct row_view *view, uint16_t device)
{
    uint32_t        end = ring_device_end(view->ring);
    struct ring_set set;

    s->count = 0;
    s->place = malloc(end * sizeof *s->place);
    s->at = calloc(end, sizeof *s->at);
    if (!s->place || !s->at)
        return -ENOMEM;
    memset(s->place, 0xff, end * sizeof *s->place);
    for (uint32_t p = 0; p < ring_partitions(view->ring); p++) {
        if (!row_joins(view, p, device))
            continue;
        ring_lookup(view->ring, p, &set);
        for (uint8_t i = 0; i < ring_set_held(&set); i++)
            if (s->place[set.device[i]] == RING_NONE) {
                s->place[set.device[i]] = (uint16_t)s->count;
                s->at[s->count++] = (struct source) { .device = set.device[i],
                                                      .node = ring_device(view->ring, set.device[i])->node };
            }
    }
    return 0;
}

/* Was a majority of the old members heard from, in each partition? What it holds is all that was acknowledged. */
static bool sources_suffice(const struct row_mover *m, const struct sources *s, const struct row_view *view)
{
    struct ring_set set;

    for (uint32_t p = 0; p < ring_partitions(view->ring); p++) {
        uint32_t heard = 0, silent = 0;

        if (!row_joins(view, p, m->o.device->id))
            continue;
        ring_lookup(view->ring, p, &set);
        for (uint8_t i = 0; i < ring_set_held(&set); i++) {
            heard += !s->at[s->place[set.device[i]]].lost;
            silent += s->at[s->place[set.device[i]]].lost && !is_lost(m, set.device[i]);
        }
        if (2 * heard <= ring_set_held(&set) && silent && !mutant(MUTANT_COPY_FROM_ONE))
            return false;
    }
    return true;
}

WAITS static int ask_sources(struct fill *f, struct sources *s, struct rpc_fan *fan, const uint8_t *from)
{
    const struct rpc_reply *reply;
    int                     rc = 0;

    for (uint32_t i = 0; i < s->count; i++) {
        struct rpc_message   *message = s->at[i].lost ? NULL : rpc_message_new();
        Rs__RowShardsRequest *q = message ? arena_new(&message->arena, Rs__RowShardsRequest) : NULL;

        s->at[i].ids = s->at[i].upto = SLICE_NONE;
        s->at[i].lost = true;   /* Until it answers. */
        if (q) {
            rs__row_shards_request__init(q);
            q->device = s->at[i].device;
            q->replicas = f->view->replicas;
            q->joining = f->m->o.device->id;
            q->from = row_copy_bin(message, slice_of(from, SHARD_ID_BYTES));
            message->head = &q->base;
            rpc_fan_send(fan, i, s->at[i].node, METHOD_ROW_SHARDS, f->view->epoch, message);
        }
        rpc_message_unref(message);
    }
    while (rpc_fan_next(fan, fan->deadline, &reply) == 0) {
        const Rs__RowShardsReply *r = reply->message ? (const Rs__RowShardsReply *)reply->message->head : NULL;

        rc = reply->code == -E_EPOCH ? -E_EPOCH : rc;
        if (reply->code || !r || r->shards.len % SHARD_ID_BYTES || (r->upto.len && r->upto.len != SHARD_ID_BYTES))
            continue;
        s->at[reply->tag].lost = false;
        s->at[reply->tag].ids = slice_of(r->shards.data, r->shards.len);
        s->at[reply->tag].upto = slice_of(r->upto.data, r->upto.len);
    }
    return rc;
}

/* The smallest id that is left of the page, up to where all sources reach; NULL: none. */
static const uint8_t *next_shard(struct sources *s, struct slice reach)
{
    const uint8_t *best = NULL;

    for (uint32_t i = 0; i < s->count; i++)
        if (s->at[i].ids.size && (!best || memcmp(s->at[i].ids.data, best, SHARD_ID_BYTES) < 0))
            best = s->at[i].ids.data;
    if (!best || (reach.size && memcmp(best, reach.data, SHARD_ID_BYTES) > 0))
        return NULL;
    for (uint32_t i = 0; i < s->count; i++)
        if (s->at[i].ids.size && memcmp(s->at[i].ids.data, best, SHARD_ID_BYTES) == 0 && s->at[i].ids.data != best)
            s->at[i].ids = slice_from(s->at[i].ids, SHARD_ID_BYTES);
    for (uint32_t i = 0; i < s->count; i++)
        if (s->at[i].ids.data == best)
            s->at[i].ids = slice_from(s->at[i].ids, SHARD_ID_BYTES);
    return best;
}

WAITS static void report(struct fill *f, const uint8_t *shard)
{
    int64_t now = env_now(f->m->env);
    double  part = ((double)get_u32be(shard) + 1) / ((double)UINT32_MAX + 1);

    if (now < f->m->reported_at + ROW_MOVE_REPORT_MS * NS_PER_MS)
        return;
    f->m->reported_at = now;
    f->progress.ms = (uint64_t)((now - f->began) / NS_PER_MS);
    f->progress.rows_left = (uint64_t)((double)f->progress.rows * (1 - part) / part);
    f->m->o.report(f->m->o.ctx, f->m->o.device->id, f->view->replicas, &f->progress);
}

/* One page of everybody's shards. '*from' moves on; '*ret_more': there are others. */
WAITS static int fill_page(struct fill *f, struct sources *s, uint8_t *from, bool *ret_more)
{
    struct slice   reach = SLICE_NONE;
    struct rpc_fan fan;
    const uint8_t *id;
    int            rc;

    rpc_fan_open(&fan, f->m->o.rows->rpc, row_move_deadline(f->m));
    rc = ask_sources(f, s, &fan, from);
    for (uint32_t i = 0; i < s->count; i++)
        if (s->at[i].upto.size && (!reach.size || slice_compare(s->at[i].upto, reach) < 0))
            reach = s->at[i].upto;
    while (rc == 0 && (id = next_shard(s, reach))) {
        rc = take_time(f, 0);
        rc = rc ? rc : fill_shard(f, id);
        report(f, id);
    }
    *ret_more = reach.size != 0;
    if (reach.size) {
        memcpy(from, reach.data, SHARD_ID_BYTES);
        for (int i = SHARD_ID_BYTES - 1; i >= 0 && ++from[i] == 0; i--)
            ;
        *ret_more = memcmp(from, nowhere, SHARD_ID_BYTES) != 0;   /* Past the last id of all. */
    }
    rpc_fan_close(&fan);
    return rc;
}

WAITS int row_fill(struct row_mover *m, struct row_view *view)
{
    struct fill    f = { .m = m, .view = view, .began = env_now(m->env), .progress = { .epoch = view->epoch } };
    struct sources s = { 0 };
    uint8_t        from[SHARD_ID_BYTES] = { 0 };
    bool           more = true;
    int            rc = sources_find(&s, view, m->o.device->id);

    progress_begin(m->env, "rebalance", "ring index-%u to drive %u", view->replicas, m->o.device->id);
    while (rc == 0 && more)
        rc = row_move_over(m, view) ? -E_EPOCH : fill_page(&f, &s, from, &more);
    if (rc == 0 && !sources_suffice(m, &s, view))
        rc = -E_UNAVAILABLE;
    free(s.place);
    free(s.at);
    progress_end(rc == -E_EPOCH ? 0 : rc, NULL, PROGRESS_RETRY_S);
    if (rc && f.progress.ms) {   /* Withdraws the estimate that it has reported. */
        f.progress.ms = 0;
        m->o.report(m->o.ctx, m->o.device->id, view->replicas, &f.progress);
    }
    f.progress.done = rc == 0;
    f.progress.rows_left = 0;
    f.progress.ms = (uint64_t)((env_now(m->env) - f.began) / NS_PER_MS);
    return rc ? rc : m->o.report(m->o.ctx, m->o.device->id, view->replicas, &f.progress);
}
