/* storage/row/row_pieces_move.c - the states of a range that moves to another piece of its shard: see row_pieces.h.
 *
 * Only the mover closes the range, and only the mover opens it on the target. So if the range is closed when the mover opens it, nobody has
 * written there since the mover last closed it and read the logs. */
#include "base/counter.h"
#include "base/progress.h"
#include "base/schedule/flow.h"
#include "storage/device/mutant.h"
#include "storage/row/row_transfer.h"

COUNTER(row_pieces_moves, "Ranges of rows moved to another piece of their shard.");
COUNTER(row_pieces_kept, "Moves that were given up, so that their rows stayed where they were.");

enum {
    CHANGE_TRIES = 4,        /* Of a write of the map. */
    CLOSE_TRIES = 8,         /* Of a range that clients open again. */
    BUSY_TRIES = 100,        /* Of a round that meets an overloaded drive, ... */
    BUSY_PAUSE_MS = 50,      /* ... with this pause. */
    SILENT_TRIES = 4,        /* Of a round without a quorum. */
    CATCH_UP_ROUNDS = 1000   /* In a row, without a page. Past them, clients write faster than the mover copies. */
};

/* --- The configuration. --- */

enum step { BEGIN, COPY, CLOSE, OPEN, GIVE_UP };

struct change {
    enum step                 step;
    const uint8_t            *root;
    const struct pieces_move *move;      /* BEGIN, ... */
    struct ballot             expect;    /* ... if this is still the configuration. */
    uint64_t                  moves;     /* Which move the other steps are of; a result of BEGIN. */
};

static int check_change(const struct change *c, const struct row_state *now)
{
    const Rs__ShardPieces *map = now->value->pieces;

    if (c->step == BEGIN)
        return ballot_compare(now->ballot, c->expect) != 0 || now->value->size || (map && pieces_moving(map)) ? -E_STALE : 0;
    if (!map || !pieces_valid(map) || !pieces_moving(map) || map->moves != c->moves)
        return -EEXIST;
    if (c->step == CLOSE && now->value->size)
        return -E_GONE;
    return c->step == OPEN && map->copying ? -EAGAIN : 0;
}

static Rs__ShardPieces *changed_map(const struct change *c, const Rs__ShardPieces *now, struct arena *arena)
{
    Rs__ShardPieces *map;

    switch (c->step) {
    case BEGIN: return pieces_begin(now, c->root, c->move, arena);
    case OPEN: return pieces_open(now, arena);
    case GIVE_UP: return pieces_abandon(now, arena);
    default: break;
    }
    map = pieces_copy(now, NULL, arena);
    if (map)
        map->copying = c->step == COPY;
    return map;
}

static int change_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    struct change   *c = ctx;
    Rs__ShardPieces *map;
    int              rc = now->exists ? check_change(c, now) : -E_GONE;

    (void)err;
    if (rc)
        return rc;
    map = changed_map(c, now->value->pieces, arena);
    if (!map)
        return c->step == BEGIN ? -E_LIMIT : -ENOMEM;
    c->moves = map->moves;
    *ret_value = pieces_config(now, map, arena);
    return *ret_value ? 0 : -ENOMEM;
}

/* Pieces that have no part in the move may go on by the configuration before: it is not announced. -EEXIST: the move has ended. */
WAITS static int change(struct row_client *client, const struct shard *root, struct change *c, int64_t deadline, struct ballot *ret_config)
{
    struct row_target target;
    struct row_state  after = { .exists = false };
    struct arena      arena;
    struct flow       former = task_set_class(FLOW_INTERACTIVE);   /* Clients wait for a new configuration. */
    int               rc = -E_UNSURE;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int tries = 0; (rc == -E_UNSURE || rc == -E_UNAVAILABLE) && tries < CHANGE_TRIES; tries++) {
        rc = row_target_init(&target, client, root, SLICE_NONE, NULL);
        rc = rc ? rc : row_propose(&target, change_decide, c, (struct ballot) { 0 }, deadline, &arena, NULL, &after, NULL);
    }
    arena_done(&arena);
    task_set_flow(former);
    if (ret_config)
        *ret_config = after.ballot;
    return rc;
}

WAITS int row_pieces_reopen(struct row_client *client, const struct ring *ring, const Rs__ShardPieces *map, bool give_up, int64_t deadline)
{
    /* Release 0.5 names no mover, and has no state in which a moving range is open. */
    struct change c = { .step = give_up || map->mover == 0 ? GIVE_UP : COPY, .moves = map->moves };
    struct shard  root = { .ring = ring };

    memcpy(root.id, map->root.data, SHARD_ID_BYTES);
    int rc = change(client, &root, &c, deadline, NULL);
    counter_add(row_pieces_kept, rc == 0 && c.step == GIVE_UP);
    return rc == -EEXIST ? 0 : rc;
}

/* --- The mover. --- */

struct mover {
    struct row_transfer transfer;
    struct row_client  *client;
    struct shard        root;
    uint64_t            moves;
    int64_t             deadline, renewed_at;
};

static int64_t step_deadline(const struct mover *m)
{
    int64_t soon = env_now(m->client->env) + ROW_TRANSFER_STEP_MS * NS_PER_MS;

    return soon < m->deadline ? soon : m->deadline;
}

/* The target is told only when it asks for it, which shortens the time for which the range is closed. */
WAITS static int take_step(struct mover *m, enum step step)
{
    struct change c = { .step = step, .moves = m->moves };
    struct ballot config;
    int           rc = change(m->client, &m->root, &c, step_deadline(m), &config);

    if (rc)
        return rc;
    m->transfer.source_place.config = config;
    m->transfer.closed = step == CLOSE;
    m->renewed_at = env_now(m->client->env);
    return 0;
}

/* After -E_STALE. -EAGAIN: a client has opened the range again. */
WAITS static int follow_config(struct mover *m, uint32_t *tries)
{
    struct row_transfer *t = &m->transfer;
    struct row_division *d = NULL;

    if (!row_division_again(m->client, &m->root, -E_STALE, tries, step_deadline(m)) || row_division_get(m->client, &m->root, &d) || !d)
        return -E_UNAVAILABLE;
    int rc = 0;
    if (ballot_compare(d->ballot, t->source_place.config) >= 0) {
        t->source_place.config = d->ballot;
        if (!pieces_moving(d->map) || d->map->moves != m->moves)
            rc = -EEXIST;
        else if (t->closed && d->map->copying)
            rc = -EAGAIN;
    }
    t->target_place.config = t->source_place.config;
    row_division_unref(d);
    return rc;
}

WAITS static int copy_round(struct mover *m)
{
    for (uint32_t stale = 0, busy = 0, silent = 0;;) {
        if ((m->transfer.move->stop && *m->transfer.move->stop) || env_now(m->client->env) >= m->deadline)
            return -E_CLOSED;
        int rc = row_transfer_round(&m->transfer, step_deadline(m));
        if (rc == -E_STALE)
            rc = follow_config(m, &stale);
        else if ((rc == -E_OVERLOAD && ++busy < BUSY_TRIES) || (rc == -E_UNAVAILABLE && ++silent < SILENT_TRIES))
            rc = task_sleep(BUSY_PAUSE_MS * NS_PER_MS);
        else
            return rc;
        if (rc)
            return rc;
    }
}

/* Until a round leaves nothing that was written before it. */
WAITS static int catch_up(struct mover *m)
{
    struct row_transfer *t = &m->transfer;

    for (uint32_t late = 0; late < CATCH_UP_ROUNDS; late++) {
        uint64_t copied = t->copied;
        bool     scans = t->position_size && !t->behind;
        int      rc = copy_round(m);

        if (scans) {
            progress_add_rows(t->copied - copied);
            late = 0;
        }
        if (rc == 0 && !t->closed && env_now(m->client->env) >= m->renewed_at + ROW_PIECES_LEASE_MS / 3 * NS_PER_MS)
            rc = take_step(m, COPY);
        if (rc || t->complete)
            return rc;
    }
    return -E_OVERLOAD;
}

/* -EAGAIN: a client has opened the range again. */
WAITS static int hand_over(struct mover *m)
{
    struct flow former = task_set_class(FLOW_INTERACTIVE);   /* Clients wait for the closed range. */
    int         rc = take_step(m, CLOSE);

    if (rc == 0 && !mutant(MUTANT_PIECE_OPEN_EARLY))
        rc = catch_up(m);
    rc = rc ? rc : take_step(m, OPEN);
    m->transfer.closed = false;
    task_set_flow(former);
    return rc;
}

/* Else the first requests would each bring the two pieces the new configuration. */
WAITS static void announce(struct mover *m)
{
    struct row_transfer *t = &m->transfer;
    struct flow          former = task_set_class(FLOW_INTERACTIVE);
    struct shard_stats   unused;

    t->target_place.config = t->source_place.config;
    shard_stats(m->client, &t->target_place, step_deadline(m), &unused, NULL);
    shard_stats(m->client, &t->source_place, step_deadline(m), &unused, NULL);
    task_set_flow(former);
}

/* Sums leave out the surplus of one piece only, so the last move's must be gone. A merge's target may have had the range before: none of its
 * replicas may hold a row of it, whose tombstone was purged since. They are asked under the configuration by which the move begins. */
WAITS static int check_room(const struct mover *m, struct ballot expect, const struct pieces_move *move)
{
    struct row_division *d = NULL;
    struct shard         place;
    int                  rc = row_division_read(m->client, &m->root, step_deadline(m), &d);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    uint32_t at = d->map->surplus.len == SHARD_ID_BYTES ? pieces_index(d->map, d->map->surplus.data) : (uint32_t)d->map->n_pieces;
    if (at + 1 < d->map->n_pieces) {
        place = shard_piece(m->root.ring, m->root.id, expect, d->map->surplus.data);
        rc = row_transfer_check_trimmed(m->client, &place, pieces_end(d->map, at), false, step_deadline(m));
    }
    row_division_unref(d);
    if (rc || move->fresh)
        return rc;
    place = shard_piece(m->root.ring, m->root.id, expect, move->target);
    return row_transfer_check_trimmed(m->client, &place, move->from, true, step_deadline(m));
}

WAITS static int run_move(struct mover *m, struct ballot expect, const struct pieces_move *move)
{
    struct change begin = { .step = BEGIN, .root = m->root.id, .move = move, .expect = expect };
    struct ballot config;
    int           rc = row_transfer_init(&m->transfer, m->client, &m->root, expect, move);

    rc = rc ? rc : check_room(m, expect, move);
    rc = rc ? rc : change(m->client, &m->root, &begin, step_deadline(m), &config);
    if (rc)
        return rc;
    m->moves = begin.moves;
    m->renewed_at = env_now(m->client->env);
    m->transfer.source_place.config = m->transfer.target_place.config = config;
    for (int tries = 1; rc == 0; tries++) {
        rc = catch_up(m);
        rc = rc ? rc : hand_over(m);
        if (rc == 0) {
            counter_inc(row_pieces_moves);
            announce(m);
            return 0;
        }
        if (rc == -EAGAIN)
            rc = tries < CLOSE_TRIES ? 0 : -ETIMEDOUT;
    }
    if (take_step(m, GIVE_UP) == 0)
        counter_inc(row_pieces_kept);
    return rc;
}

WAITS int row_pieces_move(struct row_client *client, const struct shard *root, struct ballot expect, const struct pieces_move *move, int64_t deadline)
{
    struct mover m = { .client = client, .root.ring = root->ring, .deadline = deadline };

    memcpy(m.root.id, root->id, SHARD_ID_BYTES);
    return run_move(&m, expect, move);
}
