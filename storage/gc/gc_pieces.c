/* storage/gc/gc_pieces.c - shards that are large or busy are divided, pieces that have shrunk are joined again: see row_pieces.h.
 *
 * The replica in a piece's first place counts its rows. Past the limit it gives half of them to a new piece on its right, a range at a
 * time, so that each row is out of reach for a moment only. Any replica begins the same when it is asked too often, and both halves have
 * their share of that. A small and quiet piece is given to its left neighbour in the same way. Every replica
 * forgets what another piece has by now. Whoever meets a range that stays closed finishes the move, as its mover may have died. */
#include "base/counter.h"
#include "base/progress.h"
#include "base/uuid.h"
#include "storage/gc/gc_cut.h"
#include "storage/gc/gc_private.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_store_private.h"

COUNTER(gc_pieces_split, "New pieces of shards that were too large or too busy.");
COUNTER(gc_pieces_refused, "Times a piece was not divided since its shard has as many as it can have.");
COUNTER(gc_pieces_joined, "Ranges of small pieces given to their neighbours.");

enum { MOVE_MS = 30000, STALE_MS = 2000 };

/* A piece on this device, and all that is known of its shard. */
struct piece {
    struct gc_device    *d;
    const uint8_t       *id;
    struct shard         root;
    struct row_division *division;    /* NULL: it is whole. */
    struct ballot        config;
    uint32_t             at;          /* Its place in the map; n_pieces: none. */
    uint8_t              slot;        /* This device's among its replicas. */
    struct shard_state   here;
    uint64_t             count;
    uint32_t             requests_s;
    struct gc_piece_limits limits;
};

WAITS int gc_place(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas, bool fresh, struct shard *ret_place,
                   struct row_division **ret_division)
{
    struct shard_state state;
    struct shard       shard;
    int                rc = gc_shard(gc, id, replicas, &shard) && d->device->rows ? shard_load(d->device->rows, id, &state) : -EAGAIN;

    *ret_division = NULL;
    if (rc)
        return rc;
    *ret_place = shard;
    if (!(state.config_flags & (ROW_FLAG_DIVIDED | ROW_FLAG_COPY)))
        return 0;
    rc = fresh ? 0 : row_division_get(gc->o.rows, &shard, ret_division);
    if (rc == 0 && !*ret_division)
        rc = row_division_read(gc->o.rows, &shard, gc_deadline(gc), ret_division);
    if (rc == 0)
        *ret_place = shard_piece(shard.ring, (*ret_division)->map->root.data, (*ret_division)->ballot, id);
    return rc;
}

WAITS int gc_root(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas, struct shard *ret_root)
{
    struct row_division *division;
    struct shard         place;
    int                  rc = gc_place(gc, d, id, replicas, false, &place, &division);

    row_division_unref(division);
    return rc == 0 && gc_shard(gc, place.piece ? place.root : id, replicas, ret_root) ? 0 : -EAGAIN;
}

/* --- What it holds. --- */

/* Names at which a range of some rows ends or begins. */
struct cut {
    uint64_t left;                    /* Rows to go. */
    uint8_t  inner[ROW_NAME_MAX], outer[ROW_NAME_MAX];   /* The last row of the range, and the next one after it. */
    size_t   inner_size, outer_size;
};

static bool walk_cut(void *arg, struct slice key, struct slice value)
{
    struct cut  *cut = arg;
    struct slice name = slice_from(key, 1 + SHARD_ID_BYTES);

    (void)value;
    if (cut->left) {
        cut->left--;
        memcpy(cut->inner, name.data, name.size);
        cut->inner_size = name.size;
        return true;
    }
    memcpy(cut->outer, name.data, name.size);
    cut->outer_size = name.size;
    return false;
}

/* The shortest name behind 'a' that is not behind 'b'. */
static struct slice between(struct slice a, struct slice b)
{
    size_t same = 0;

    while (same < a.size && same < b.size && a.data[same] == b.data[same])
        same++;
    return slice_of(b.data, same + 1);
}

/* Some rows at one end of [from, to): the name that cuts them off; size 0: it has no more than these. */
WAITS static int find_cut(const struct piece *p, struct slice from, struct slice to, uint64_t rows, bool last, struct cut *cut, struct slice *ret_name)
{
    struct row_key low, high;
    struct slice   movable = SLICE("\0"), begin, end;
    int            rc;

    *cut = (struct cut) { .left = rows };
    begin = row_key_make(&low, ROW_KEY_HEAD, p->id, slice_compare(from, movable) < 0 ? movable : from);
    end = row_key_make(&high, ROW_KEY_HEAD, p->id, to);
    if (to.size == 0)
        end = row_key_after(&high, end);
    rc = kv_scan(p->d->device->kv, begin, end, last, walk_cut, cut);
    struct slice inner = slice_of(cut->inner, cut->inner_size), outer = slice_of(cut->outer, cut->outer_size);
    *ret_name = outer.size == 0 ? SLICE_NONE : last ? between(outer, inner) : between(inner, outer);
    return rc;
}

/* Of a piece that is in the map, or of a shard that is whole. */
static struct slice begin_of(const struct piece *p) { return p->division ? pb_slice(p->division->map->pieces[p->at]->from) : SLICE_NONE; }
static struct slice end_of(const struct piece *p) { return p->division ? pieces_end(p->division->map, p->at) : SLICE_NONE; }

/* Rows that other pieces have by now. The configuration row stays. -E_BEHIND: this replica has not heard of that yet. */
WAITS static int trim(const struct piece *p)
{
    const Rs__ShardPieces *map = p->division->map;
    struct row_store      *store = p->d->device->rows;
    struct slice           first = SLICE("\0");
    int                    rc = 0;

    if (slice_equal(pb_slice(map->moving_target), slice_of(p->id, SHARD_ID_BYTES)))
        return 0;   /* Rows are coming. */
    if (p->at == map->n_pieces)
        return row_store_trim(store, p->id, first, SLICE_NONE, p->config);
    if (ballot_compare(p->here.config, p->config) < 0)
        return -E_BEHIND;   /* Also without such rows: who changed the configuration may have died before he announced it. */
    if (p->at > 0)
        rc = row_store_trim(store, p->id, first, begin_of(p), p->config);
    return rc || end_of(p).size == 0 ? rc : row_store_trim(store, p->id, end_of(p), SLICE_NONE, p->config);
}

WAITS static int catch_up(struct gc *gc, struct piece *p)
{
    struct shard      place = shard_piece(p->root.ring, p->root.id, p->config, p->id);
    struct row_target target;
    int               rc = trim(p);

    if (rc != -E_BEHIND)
        return rc;
    rc = row_target_init(&target, gc->o.rows, &place, SLICE_NONE, NULL);
    for (uint8_t i = 0; rc == 0 && i < target.members.count; i++)
        if (target.device[i] == p->d->device->id)
            rc = row_repair_config(&target, i, gc_deadline(gc));
    rc = rc ? rc : shard_load(p->d->device->rows, p->id, &p->here);
    return rc ? rc : trim(p);
}

/* --- What to do. --- */

struct plan {
    struct pieces_move move;
    uint8_t            fresh[SHARD_ID_BYTES];
    struct cut         cut;
    bool               join;
};

/* The last rows go to the right: to a new piece, or, while it has more than it shall 'keep', to the one that was new the last time. */
WAITS static int plan_split(struct gc *gc, const struct piece *p, uint64_t keep, struct plan *plan)
{
    struct pieces_move *m = &plan->move;
    uint32_t            step = gc->o.piece_step;
    int                 rc;

    m->source = p->id;
    m->to = end_of(p);
    m->fresh = keep == 0 || m->to.size == 0;
    if (keep == 0)
        keep = p->count / 2;
    if (step > p->count - keep)
        step = (uint32_t)(p->count - keep);
    m->keep = p->count - step > keep ? keep : 0;
    if (m->fresh)
        env_random(gc->env, plan->fresh, SHARD_ID_BYTES);
    m->target = m->fresh ? plan->fresh : p->division->map->pieces[p->at + 1]->id.data;
    rc = find_cut(p, begin_of(p), m->to, step, true, &plan->cut, &m->from);
    return rc ? rc : m->from.size ? 0 : -ENOENT;
}

static bool is_busy(const struct gc *gc, const struct piece *p)
{
    return p->limits.requests_s && p->requests_s >= p->limits.requests_s && p->count >= 2 * (uint64_t)gc->o.piece_step;
}

/* Moving rows helps nobody when all ask for one name, or for the last ones: so requests are counted on both sides of the middle first. */
WAITS static int plan_relief(struct gc *gc, const struct piece *p, struct plan *plan)
{
    struct row_load *load = &p->d->device->rows->load;
    enum row_cut     verdict = row_load_judge(load, p->id, p->limits.requests_s, env_now(gc->env));
    struct slice     middle;

    if (verdict == ROW_CUT_GOOD)
        return plan_split(gc, p, 0, plan);
    if (verdict == ROW_CUT_NONE && find_cut(p, begin_of(p), end_of(p), p->count / 2, false, &plan->cut, &middle) == 0)
        row_load_try(load, p->id, middle, env_now(gc->env));
    return -ENOENT;
}

WAITS static int stats_of(struct gc *gc, const struct piece *p, const uint8_t *id, struct shard_stats *ret_stats)
{
    struct shard place = shard_piece(p->root.ring, p->root.id, p->config, id);

    return shard_stats(gc->o.rows, &place, gc_deadline(gc), ret_stats, NULL);
}

/* Together with the neighbour on the left it is far from both limits, and that one is not just giving it rows. */
WAITS static int plan_join(struct gc *gc, const struct piece *p, struct plan *plan)
{
    const Rs__ShardPiece *neighbour = p->division->map->pieces[p->at - 1];
    struct pieces_move   *m = &plan->move;
    struct shard_stats    left, own;
    int                   rc = stats_of(gc, p, neighbour->id.data, &left);

    rc = rc ? rc : stats_of(gc, p, p->id, &own);   /* Readers may prefer the other replicas. */
    if (rc)
        return rc;
    left.count += left.uncounted;
    if (left.count + p->count > p->limits.rows / 2 || (neighbour->keep && left.count + p->count > neighbour->keep) ||
        (p->limits.requests_s && (uint64_t)left.requests_s + own.requests_s > p->limits.requests_s / 4))
        return -ENOENT;
    plan->join = true;
    *m = (struct pieces_move) { .source = p->id, .target = neighbour->id.data, .from = begin_of(p) };
    rc = find_cut(p, m->from, end_of(p), gc->o.piece_step, false, &plan->cut, &m->to);
    if (rc == 0 && m->to.size == 0)
        m->to = end_of(p);
    return rc;
}

/* The first replica that is in service splits a piece. If two take themselves for that one, the configuration lets one move pass. */
static bool is_first_in_service(const struct gc *gc, const struct piece *p)
{
    struct shard    place = p->root;
    struct ring_set set;

    memcpy(place.id, p->id, SHARD_ID_BYTES);
    ring_lookup(place.ring, shard_partition(&place), &set);
    for (uint8_t i = 0; i < p->slot; i++)
        if (gc_device_up(gc, set.device[i]))
            return false;
    return true;
}

/* -ENOENT: it is well as it is, or another replica's business. */
WAITS static int plan_any(struct gc *gc, const struct piece *p, struct plan *plan)
{
    uint64_t keep = p->division ? p->division->map->pieces[p->at]->keep : 0;

    if (p->count > (keep ? keep : p->limits.rows))
        return is_first_in_service(gc, p) ? plan_split(gc, p, keep, plan) : -ENOENT;
    if (is_busy(gc, p))
        return plan_relief(gc, p, plan);
    return p->slot == 0 && p->at > 0 && p->count <= p->limits.rows / 8 ? plan_join(gc, p, plan) : -ENOENT;
}

static void begin_sharding(const struct gc *gc, const struct piece *p)
{
    char id[UUID_TEXT_MAX];

    uuid_text(p->root.id, id);
    progress_begin(gc->env, "sharding", "index %s on drive %u", id, p->d->device->id);
}

/* 0: something moved, and there may be more. */
WAITS static int divide(struct gc *gc, const struct piece *p)
{
    struct plan plan = { .join = false };
    int         rc = plan_any(gc, p, &plan);

    if (rc)
        return rc;
    begin_sharding(gc, p);
    rc = row_pieces_move(gc->o.rows, &p->root, p->config, &plan.move, env_now(gc->env) + MOVE_MS * NS_PER_MS);
    progress_end(rc == -E_LIMIT ? 0 : rc, NULL, PROGRESS_RETRY_S);
    counter_add(gc_pieces_joined, rc == 0 && plan.join);
    counter_add(gc_pieces_split, rc == 0 && plan.move.fresh);
    counter_add(gc_pieces_refused, rc == -E_LIMIT);
    return rc;
}

/* --- One shard. --- */

struct recount {
    uint64_t       uncounted;
    uint32_t       left;       /* Of this scan. */
    struct row_key next;
};

static bool walk_uncounted(void *arg, struct slice key, struct slice value)
{
    struct recount *r = arg;
    struct row_head head;

    if (r->left-- == 0) {
        memcpy(r->next.bytes, key.data, key.size);
        r->next.size = key.size;
        return false;
    }
    r->uncounted += row_head_decode(key, value, &head) == 0 && row_head_live(&head) && !row_head_counted(&head);
    return true;
}

/* Once, for a shard that an earlier release wrote. What changes meanwhile may be missed, which only shifts the limit a little. */
WAITS static int recount(struct gc *gc, struct piece *p)
{
    struct recount r = { .uncounted = 0 };
    struct row_op  op = { .kind = ROW_OP_RECOUNT, .shard = p->id };
    struct row_key end;
    int            rc = 0;

    row_key_make(&r.next, ROW_KEY_HEAD, p->id, SLICE("\0"));
    row_key_after(&end, slice_of(r.next.bytes, 1 + SHARD_ID_BYTES));
    while (rc == 0 && r.next.size && !gc->stopping) {
        struct row_key from = r.next;

        r.left = ROW_SCAN_ROWS;
        r.next.size = 0;
        rc = kv_scan(p->d->device->kv, slice_of(from.bytes, from.size), slice_of(end.bytes, end.size), false, walk_uncounted, &r);
    }
    if (rc || gc->stopping)
        return rc ? rc : -ECANCELED;
    op.size = r.uncounted;
    rc = row_store_submit(p->d->device->rows, &op);
    return rc ? rc : shard_load(p->d->device->rows, p->id, &p->here);
}

WAITS static int measure(struct gc *gc, struct piece *p)
{
    int rc = shard_load(p->d->device->rows, p->id, &p->here);

    if (rc == 0 && p->here.record.uncounted_1 == 0 && !ballot_is_zero(p->here.config))
        rc = recount(gc, p);
    p->count = rc == 0 && p->here.record.count > 0 ? (uint64_t)p->here.record.count : 0;
    p->count += rc == 0 && p->here.record.uncounted_1 ? p->here.record.uncounted_1 - 1 : 0;
    p->requests_s = row_load_rate(&p->d->device->rows->load, p->id, env_now(gc->env));
    return rc;
}

/* Not without a configuration, which would say how it is divided, nor while it is being deleted. */
static bool may_change(const struct piece *p)
{
    return p->limits.rows && !ballot_is_zero(p->here.config) && !(p->here.config_flags & ROW_FLAG_SEALED);
}

/* 0: something moved. */
WAITS static int tend_piece(struct gc *gc, struct piece *p)
{
    const Rs__ShardPieces *map = p->division->map;
    int                    rc;

    p->config = p->division->ballot;
    p->at = pieces_index(map, p->id);
    memcpy(p->root.id, map->root.data, SHARD_ID_BYTES);
    rc = catch_up(gc, p);
    if (p->at == 0)
        gc_cut_tend(gc, p->d->device, &p->root, p->division, p->slot);
    if (rc == 0 && pieces_moving(map) &&
        (hlc_ms(p->config.time) + (p->slot + 1u) * STALE_MS < gc_wall_ms(gc) || hlc_is_ahead(gc->env, p->config.time))) {
        begin_sharding(gc, p);
        progress_end(row_pieces_finish(gc->o.rows, &p->root, env_now(gc->env) + MOVE_MS * NS_PER_MS), NULL, PROGRESS_RETRY_S);
    }
    if (rc || pieces_moving(map) || p->at == map->n_pieces || measure(gc, p) || !may_change(p))
        return -ENOENT;
    return divide(gc, p);
}

/* Is there more to do at once? */
WAITS static bool look(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas)
{
    struct piece p = { .d = d, .id = id, .limits = gc->o.piece_limits(gc->o.ctx) };
    bool         more;

    if (measure(gc, &p) || !gc_shard(gc, id, replicas, &p.root))
        return false;
    p.slot = gc_slot(&p.root, d->device->id);
    p.config = p.here.config;   /* If that is not the newest, nothing moves. */
    if (p.slot == ROW_REPLICAS_MAX)
        return false;
    if (!(p.here.config_flags & (ROW_FLAG_DIVIDED | ROW_FLAG_COPY)) || gc_cut_left_map(d->device, id))
        return may_change(&p) && divide(gc, &p) == 0;
    more = row_division_read(gc->o.rows, &p.root, gc_deadline(gc), &p.division) == 0 && tend_piece(gc, &p) == 0;
    row_division_unref(p.division);
    return more;
}

WAITS void gc_pieces(struct gc *gc, struct gc_device *d)
{
    if (!gc->o.piece_limits || !d->device->rows || !row_store_enter(d->device->rows))
        return;
    gc_walk_shards(gc, d, &d->pieces, gc->o.repair_ms * NS_PER_MS / 4, look);
    row_store_leave(d->device->rows);
}
