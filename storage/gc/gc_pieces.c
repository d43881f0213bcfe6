/* storage/gc/gc_pieces.c - shards that are large or busy are divided, pieces that have shrunk are joined again: see row_pieces.h.
 *
 * The first replica of a piece counts its rows. Past the limit it gives half of them to a new piece on its right, or none if the names
 * ascend. Any replica begins the same when it is asked too often, and both halves have their share of that. A small and quiet piece is given to
 * its left neighbour. Every replica forgets what another piece has by now, and ends a move whose mover has died. */
#include <stdlib.h>

#include "base/counter.h"
#include "storage/gc/gc_cut.h"
#include "storage/gc/gc_private.h"
#include "storage/gc/gc_sharding_job.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_store_private.h"

COUNTER(gc_pieces_split, "New pieces of shards that were too large or too busy.");
COUNTER(gc_pieces_refused, "Times a piece was not divided since its shard has as many as it can have.");
COUNTER(gc_pieces_joined, "Small pieces given to their neighbours.");

enum {
    STALE_MS = 2000,         /* Of a range that stays closed. */
    SPREAD_MAX = 16,         /* The limit rises from so many pieces on at the latest, so that the map lasts for billions of rows. */
    AGE_SAMPLE_ROWS = 64,    /* Whose ages tell whether names ascend. */
    OVERDUE_FACTOR = 2,      /* Of its limit: a piece that cannot be split is then a matter for health. */
    PAUSE_DOUBLINGS = 7,     /* Of the time between two looks, after failures. */
    PLAN_SHARE = 20,         /* Plans that come to nothing take one part in so many of the time. */
    TARGET_CANDIDATES = 8,   /* Ids among which a new piece gets the best placed. */
    JOIN_TOMBSTONES = 10000  /* A piece with more waits for their purge, or each merge would copy them again. */
};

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

/* A walk from the end of a piece over so many live rows. */
struct cut {
    uint64_t       left;                 /* Rows to go. */
    uint64_t       walked, sample;       /* The first and the last 'sample' rows are compared by age. */
    uint64_t       tail_oldest, cut_newest;
    uint32_t       budget;               /* Of one scan. */
    struct row_key last;                 /* The scan's. */
    uint8_t        inner[ROW_NAME_MAX], outer[ROW_NAME_MAX];   /* The first row that goes, and the last one that stays. */
    size_t         inner_size, outer_size;
};

static bool walk_cut(void *arg, struct slice key, struct slice value)
{
    struct cut     *cut = arg;
    struct slice    name = slice_from(key, 1 + SHARD_ID_BYTES);
    struct row_head head;

    if (name.size > ROW_NAME_MAX)
        return false;
    if (row_head_decode(key, value, &head) == 0 && row_head_live(&head)) {
        if (cut->left == 0) {
            memcpy(cut->outer, name.data, name.size);
            cut->outer_size = name.size;
            return false;
        }
        if (cut->walked++ < cut->sample && head.accepted.time < cut->tail_oldest)
            cut->tail_oldest = head.accepted.time;
        if (--cut->left < cut->sample && head.accepted.time > cut->cut_newest)
            cut->cut_newest = head.accepted.time;
        memcpy(cut->inner, name.data, name.size);
        cut->inner_size = name.size;
    }
    if (--cut->budget)
        return true;
    memcpy(cut->last.bytes, key.data, key.size);
    cut->last.size = key.size;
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

/* Of a piece that is in the map, or of a shard that is whole. */
static struct slice begin_of(const struct piece *p) { return p->division ? pb_slice(p->division->map->pieces[p->at]->from) : SLICE_NONE; }
static struct slice end_of(const struct piece *p) { return p->division ? pieces_end(p->division->map, p->at) : SLICE_NONE; }

/* The name that cuts off the last rows of the piece. -ENOENT: it has no more than these. */
WAITS static int find_cut(const struct piece *p, uint64_t rows, struct cut *cut, struct slice *ret_name)
{
    struct row_key low, high;
    struct slice   begin = row_key_make(&low, ROW_KEY_HEAD, p->id, begin_of(p).size ? begin_of(p) : SLICE("\0"));
    int            rc = 0;

    *cut = (struct cut) { .left = rows, .sample = rows / 2 < AGE_SAMPLE_ROWS ? rows / 2 : AGE_SAMPLE_ROWS, .tail_oldest = UINT64_MAX };
    struct slice end = row_key_make(&cut->last, ROW_KEY_HEAD, p->id, end_of(p));
    if (end_of(p).size == 0)
        row_key_after(&cut->last, end);
    while (rc == 0 && cut->budget == 0) {
        high = cut->last;
        cut->budget = ROW_SCAN_ROWS;
        rc = task_cancelled() ? -ECANCELED : row_heads_scan_live(p->d->device->kv, begin, slice_of(high.bytes, high.size), true, walk_cut, cut);
    }
    if (rc || cut->outer_size == 0 || cut->inner_size == 0)
        return rc ? rc : -ENOENT;
    *ret_name = between(slice_of(cut->outer, cut->outer_size), slice_of(cut->inner, cut->inner_size));
    return 0;
}

/* Has the piece at most so many rows, tombstones included? */
WAITS static bool holds_at_most(const struct piece *p, uint64_t rows)
{
    enum { PAGE_ROWS = 1000 };
    struct row_scan scan = { .shard = p->id, .from = begin_of(p), .to = end_of(p), .tombstones = true, .limit = PAGE_ROWS, .more = true,
                             .out = malloc(ROW_RANGE_BYTES), .out_capacity = ROW_RANGE_BYTES };
    uint8_t         from[ROW_NAME_MAX + 1];
    int             rc = scan.out ? 0 : -ENOMEM;

    for (uint64_t seen = 0; rc == 0 && scan.more && seen <= rows; seen += PAGE_ROWS) {
        scan.out_size = 0;
        rc = row_store_scan(p->d->device->rows, &scan);
        memcpy(from, scan.upto, scan.upto_size);
        from[scan.upto_size] = 0;
        scan.from = slice_of(from, scan.upto_size + 1);
    }
    free(scan.out);
    return rc == 0 && !scan.more;
}

/* Rows that other pieces have by now. The configuration row stays. -E_BEHIND: this replica has not heard of that yet. */
WAITS static int trim(const struct piece *p)
{
    const Rs__ShardPieces *map = p->division->map;
    struct row_store      *store = p->d->device->rows;
    struct slice           first = SLICE("\0");
    int                    rc = 0;

    if (slice_equal(pb_slice(map->moving_target), slice_of(p->id, SHARD_ID_BYTES)))
        return 0;   /* Rows are coming. */
    if (ballot_compare(p->here.config, p->config) < 0)
        return -E_BEHIND;   /* Also without such rows: who changed the configuration may have died before he announced it. */
    if (p->at == map->n_pieces)
        return row_store_trim(store, p->id, first, SLICE_NONE, p->config);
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
    uint64_t           rows;   /* That will move, about. */
};

static void place_piece(const struct piece *p, const uint8_t *id, struct ring_set *ret_set)
{
    ring_lookup(p->root.ring, ring_partition(p->root.ring, slice_of(id, SHARD_ID_BYTES)), ret_set);
}

/* Lower is better: drives that are up, keep the partition, and have few of the shard's pieces. */
static uint64_t cost_of_target(const struct gc *gc, const struct piece *p, const uint8_t *id)
{
    size_t          pieces = p->division ? p->division->map->n_pieces : 1;
    struct ring_set own, other;
    uint64_t        cost = 0;

    place_piece(p, id, &own);
    for (uint8_t i = 0; i < own.count; i++)
        cost += gc_device_up(gc, own.device[i]) && own.joining[i] == RING_NONE ? 0 : ROW_PIECES_MAX * RING_SET_MAX;
    for (size_t at = 0; at < pieces; at++) {
        place_piece(p, p->division ? p->division->map->pieces[at]->id.data : p->id, &other);
        for (uint8_t i = 0; i < own.count; i++)
            for (uint8_t j = 0; j < other.count; j++)
                cost += own.device[i] == other.device[j];
    }
    return cost;
}

static void choose_target(const struct gc *gc, const struct piece *p, uint8_t *ret_id)
{
    uint64_t best = UINT64_MAX;

    for (int i = 0; i < TARGET_CANDIDATES; i++) {
        uint8_t id[SHARD_ID_BYTES];

        env_random(gc->env, id, sizeof id);
        uint64_t cost = cost_of_target(gc, p, id);
        if (cost < best) {
            best = cost;
            memcpy(ret_id, id, sizeof id);
        }
    }
}

/* The second half goes to a new piece. If 'may_fill', and the last rows are all younger than those in the middle, only the last row goes. */
WAITS static int plan_split(struct gc *gc, const struct piece *p, bool may_fill, struct plan *plan)
{
    struct pieces_move *m = &plan->move;

    if (p->division && p->division->map->n_pieces == ROW_PIECES_MAX)
        return -E_LIMIT;
    *m = (struct pieces_move) { .source = p->id, .target = plan->fresh, .to = end_of(p), .fresh = true };
    choose_target(gc, p, plan->fresh);
    plan->rows = p->count / 2;
    int rc = find_cut(p, plan->rows, &plan->cut, &m->from);
    m->full = rc == 0 && may_fill && plan->cut.sample && plan->cut.tail_oldest > plan->cut.cut_newest;
    if (!m->full)
        return rc;
    plan->rows = 1;
    return find_cut(p, plan->rows, &plan->cut, &m->from);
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
        return plan_split(gc, p, false, plan);
    if (verdict == ROW_CUT_NONE && find_cut(p, p->count / 2, &plan->cut, &middle) == 0)
        row_load_try(load, p->id, middle, env_now(gc->env));
    return -ENOENT;
}

WAITS static int stats_of(struct gc *gc, const struct piece *p, const uint8_t *id, struct shard_stats *ret_stats)
{
    struct shard place = shard_piece(p->root.ring, p->root.id, p->config, id);

    return shard_stats(gc->o.rows, &place, gc_deadline(gc), ret_stats, NULL);
}

/* Together with the neighbour on the left it is far from both limits. */
WAITS static int plan_join(struct gc *gc, const struct piece *p, struct plan *plan)
{
    const Rs__ShardPiece *neighbour = p->division->map->pieces[p->at - 1];
    struct shard_stats    left, own;
    int                   rc = stats_of(gc, p, neighbour->id.data, &left);

    rc = rc ? rc : stats_of(gc, p, p->id, &own);   /* Readers may prefer the other replicas. */
    if (rc)
        return rc;
    left.count += left.uncounted;
    if (left.count + p->count > p->limits.rows / 2 ||
        (p->limits.requests_s && (uint64_t)left.requests_s + own.requests_s > p->limits.requests_s / 4) ||
        !holds_at_most(p, p->count + JOIN_TOMBSTONES))
        return -ENOENT;
    plan->move = (struct pieces_move) { .source = p->id, .target = neighbour->id.data, .from = begin_of(p), .to = end_of(p) };
    plan->rows = p->count;
    return 0;
}

/* The first replica that is in service splits a piece. If two take themselves for that one, the configuration lets one move pass. */
static bool is_first_in_service(const struct gc *gc, const struct piece *p)
{
    struct ring_set set;

    place_piece(p, p->id, &set);
    for (uint8_t i = 0; i < p->slot; i++)
        if (gc_device_up(gc, set.device[i]))
            return false;
    return true;
}

/* Pieces that share drives spread nothing, so past that number each further one raises the limit. Long names fill the map like more pieces. */
static uint64_t row_limit(const struct piece *p)
{
    uint64_t pieces = p->division ? p->division->map->n_pieces : 1, spread = 0;

    if (!p->limits.grows || pieces == 1)
        return p->limits.rows;
    uint64_t by_size = rs__shard_pieces__get_packed_size(p->division->map) * ROW_PIECES_MAX / ROW_PIECES_BYTES_MAX;
    pieces = by_size > pieces ? by_size : pieces;
    for (uint32_t id = 0; id < ring_device_end(p->root.ring); id++)
        spread += ring_device(p->root.ring, (uint16_t)id) != NULL;
    spread /= ring_replicas(p->root.ring);
    spread = spread < SPREAD_MAX ? spread : SPREAD_MAX;
    return pieces > spread ? p->limits.rows * pieces / (spread ? spread : 1) : p->limits.rows;
}

/* -ENOENT: it is well as it is, or another replica's business. */
WAITS static int plan_any(struct gc *gc, const struct piece *p, struct plan *plan)
{
    bool     full = p->division && p->division->map->pieces[p->at]->full;
    uint64_t limit = row_limit(p), full_limit = limit + limit / 2;

    if (p->count > (full ? full_limit : limit))
        return is_first_in_service(gc, p) ? plan_split(gc, p, p->count <= full_limit, plan) : -ENOENT;
    if (is_busy(gc, p))
        return plan_relief(gc, p, plan);
    return p->slot == 0 && p->at > 0 && p->count <= p->limits.rows / 8 ? plan_join(gc, p, plan) : -ENOENT;
}

/* Not without a configuration, which would say how it is divided, nor while it is being deleted. */
static bool may_change(const struct piece *p)
{
    return p->limits.rows && !ballot_is_zero(p->here.config) && !(p->here.config_flags & ROW_FLAG_SEALED);
}

static struct sharding_job describe_job(const struct gc *gc, const struct piece *p)
{
    return (struct sharding_job) { .env = gc->env, .device = p->d->device, .piece = p->id, .rows = p->count / 2,
                                   .overdue = p->count / OVERDUE_FACTOR > row_limit(p) };
}

/* 'rc' keeps the piece from being split at all. Health hears of that once the piece is far above its limit. */
WAITS static void note_obstacle(const struct gc *gc, const struct piece *p, int rc)
{
    struct sharding_job job = describe_job(gc, p);

    if (!job.overdue || !may_change(p) || !is_first_in_service(gc, p))
        return;
    sharding_job_begin(&job);
    sharding_job_end(&job, rc);
}

/* The piece's, or else the one that ends first. */
static struct gc_pause *find_pause(const struct piece *p)
{
    struct gc_pause *first = p->d->pause;

    for (struct gc_pause *pause = p->d->pause; pause < p->d->pause + GC_PAUSES; pause++) {
        if (memcmp(pause->id, p->id, SHARD_ID_BYTES) == 0)
            return pause;
        first = pause->until < first->until ? pause : first;
    }
    return first;
}

/* An attempt scans half of the piece, and may copy it. Returns the pause in seconds. */
static uint32_t pause_after(const struct gc *gc, const struct piece *p, int rc, int64_t plan_ns)
{
    struct gc_pause *pause = find_pause(p);
    int64_t          ns = rc && p->count > ROW_SCAN_ROWS ? PLAN_SHARE * plan_ns : 0;

    if (rc == 0 || memcmp(pause->id, p->id, SHARD_ID_BYTES) != 0)
        pause->failures = 0;
    if (rc && rc != -EAGAIN && rc != -E_STALE) {
        ns += (gc->o.repair_ms * NS_PER_MS / 4) << pause->failures;
        pause->failures += pause->failures < PAUSE_DOUBLINGS;
    }
    memcpy(pause->id, p->id, SHARD_ID_BYTES);
    pause->until = env_now(gc->env) + ns;
    return (uint32_t)(ns / NS_PER_S);
}

/* 0: something moved, and there may be more. */
WAITS static int divide(struct gc *gc, const struct piece *p)
{
    const struct gc_pause *pause = find_pause(p);
    struct plan            plan = { .rows = 0 };
    int64_t                began = env_now(gc->env);

    if (began < pause->until && memcmp(pause->id, p->id, SHARD_ID_BYTES) == 0)
        return -EAGAIN;
    int     rc = plan_any(gc, p, &plan);
    int64_t plan_ns = env_now(gc->env) - began;
    if (rc == 0) {
        struct sharding_job job = describe_job(gc, p);

        job.merge = !plan.move.fresh;
        job.rows = plan.rows;
        plan.move.device = p->d->device->id;
        plan.move.step = gc->o.piece_step;
        plan.move.stop = &p->d->device->rows->closing;
        sharding_job_begin(&job);
        rc = row_pieces_move(gc->o.rows, &p->root, p->config, &plan.move, TASK_FOREVER);
        job.pause_s = pause_after(gc, p, rc, plan_ns);
        p->d->sharding |= rc == 0 || (plan.move.fresh && (rc == -EAGAIN || rc == -E_STALE));
        sharding_job_end(&job, rc);
    } else if (rc != -ENOENT) {
        note_obstacle(gc, p, rc);
    } else if (p->division || p->count > p->limits.rows / 2) {   /* Another replica may have done what failed here. */
        struct sharding_job job = describe_job(gc, p);

        sharding_job_drop(&job);
    }
    counter_add(gc_pieces_joined, rc == 0 && !plan.move.fresh);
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
        rc = row_heads_scan_live(p->d->device->kv, slice_of(from.bytes, from.size), slice_of(end.bytes, end.size), false, walk_uncounted, &r);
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

/* A drive that looks at a move is not at work on it. A wrong clock only costs the copy. */
WAITS static void end_stale_move(struct gc *gc, const struct piece *p)
{
    const Rs__ShardPieces *map = p->division->map;
    int64_t                age_ms = (int64_t)gc_wall_ms(gc) - (int64_t)hlc_ms(p->config.time);
    bool                   ageless = hlc_is_ahead(gc->env, p->config.time);
    bool                   left = map->mover == p->d->device->id + 1u || age_ms > ROW_PIECES_LEASE_MS ||
                                  (ageless && !gc_device_up(gc, (uint16_t)(map->mover - 1)));

    if (left || (!map->copying && (ageless || age_ms > (p->slot + 1) * (int64_t)STALE_MS)))
        row_pieces_reopen(gc->o.rows, p->root.ring, map, left, gc_deadline(gc));
}

/* 0: something moved. */
WAITS static int tend_piece(struct gc *gc, struct piece *p)
{
    const Rs__ShardPieces *map = p->division->map;
    int                    rc;

    p->config = p->division->ballot;
    p->at = pieces_index(map, p->id);
    memcpy(p->root.id, map->root.data, SHARD_ID_BYTES);
    bool exports = slice_equal(pb_slice(map->moving_source), slice_of(p->id, SHARD_ID_BYTES));
    if (!exports && shard_load(p->d->device->rows, p->id, &p->here) == 0 && ballot_compare(p->here.config, p->config) <= 0)
        row_change_log_close(p->d->device->rows->exports, p->id);
    rc = catch_up(gc, p);
    if (p->at == 0)
        gc_cut_tend(gc, p->d->device, &p->root, p->division, p->slot);
    if (pieces_moving(map))
        end_stale_move(gc, p);
    p->d->sharding |= pieces_moving(map);
    /* The count of a move's source, or of a piece that has left the map, is about to fall. */
    if ((rc || pieces_moving(map)) && !exports && p->at < map->n_pieces)
        note_obstacle(gc, p, rc ? rc : -E_STALE);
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
    d->sharding &= d->focus.begun;
    gc_walk_active(gc, d, gc->o.repair_ms * NS_PER_MS / 4, look);
    if (d->sharding)
        d->focus.at = 0;
    row_store_leave(d->device->rows);
}
