/* storage/row/row_pieces_move.c - rows move from one piece of a shard to its neighbour: see row_pieces.h.
 *
 * While the range is closed, its rows are read linearizably in the old place and written in the new one, each on the condition that there
 * is nothing yet. All requests carry the configuration that closed the range, so in each place a majority knows of it, and nobody can read
 * or write there by an older one. Whoever copies when another has opened the range already is refused by those who know, and where nobody
 * knows yet, nothing was written either. */
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "storage/device/mutant.h"
#include "storage/row/row_pieces.h"

COUNTER(row_pieces_moves, "Ranges of rows moved to another piece of their shard.");
COUNTER(row_pieces_moved_rows, "Rows in them.");
COUNTER(row_pieces_kept, "Ranges opened again in their old place, since the new one could not be written to.");

enum { COPY_PAGE = 256, FINISH_TRIES = 8 };

/* --- The configuration. --- */

struct change {
    struct ballot             expect;        /* To close. */
    const uint8_t            *root;
    const struct pieces_move *move;
    const Rs__ShardPieces    *moving;        /* To end this one, ... */
    bool                      back;          /* ... with the rows where they were. */
};

static int close_pieces(const struct change *c, const struct row_state *now, struct arena *arena, Rs__ShardPieces **ret, struct error *err)
{
    if (ballot_compare(now->ballot, c->expect) != 0 || now->value->size || (now->value->pieces && pieces_moving(now->value->pieces)))
        return error_set(err, -E_STALE, "the shard's configuration changed");
    *ret = pieces_close(now->value->pieces, c->root, c->move, arena);
    return *ret ? 0 : error_set(err, -E_LIMIT, "the shard has too many pieces");
}

static int open_pieces(const struct change *c, const struct row_state *now, struct arena *arena, Rs__ShardPieces **ret, struct error *err)
{
    const Rs__ShardPieces *map = now->value->pieces;

    if (!map || !pieces_same_move(map, c->moving))
        return error_set(err, -EEXIST, "another one has opened the range");
    *ret = c->back ? pieces_abandon(map, arena) : pieces_open(map, arena);
    return *ret ? 0 : error_set(err, -ENOMEM, "out of memory");
}

static int change_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    const struct change *c = ctx;
    Rs__ShardPieces     *map = NULL;
    int                  rc;

    if (!now->exists)
        return error_set(err, -E_STALE, "the shard has no configuration");
    rc = c->moving ? open_pieces(c, now, arena, &map, err) : close_pieces(c, now, arena, &map, err);
    if (rc)
        return rc;
    *ret_value = pieces_config(now, map, arena);
    return *ret_value ? 0 : error_set(err, -ENOMEM, "out of memory");
}

/* Pieces that have no part in the move may go on by the configuration before: it is not announced. */
WAITS static int change(struct row_client *client, const struct shard *root, struct change *c, int64_t deadline)
{
    struct row_target target;
    struct arena      arena;
    int               rc = row_target_init(&target, client, root, SLICE_NONE, NULL);

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = rc ? rc : row_propose(&target, change_decide, c, (struct ballot) { 0 }, deadline, &arena, NULL, NULL, NULL);
    arena_done(&arena);
    return rc;
}

/* --- Copying. --- */

struct copying {
    struct row_client *client;
    struct shard       source, target;
    struct row_page    page;
    uint32_t           next;
    int64_t            deadline;
    int                rc;
};

static int put_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    (void)arena;
    if (!ballot_is_zero(now->ballot))
        return error_set(err, -EEXIST, "it is there");
    *ret_value = ctx;
    return 0;
}

/* Under a higher ballot than it had, and tombstones too: callers tell by ballots what is newer, and whether a name was used meanwhile. */
WAITS static int copy_row(struct copying *c, struct slice name)
{
    Rs__RowValue      tombstone = RS__ROW_VALUE__INIT;
    struct row_target target;
    struct row_state  state;
    struct arena      arena;
    int               rc;

    tombstone.tombstone = true;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = row_read(c->client, &c->source, name, ROW_FULL, c->deadline, &arena, &state, NULL);
    rc = rc ? rc : row_target_init(&target, c->client, &c->target, name, NULL);
    if (rc == 0 && !ballot_is_zero(state.ballot))
        rc = row_propose(&target, put_decide, state.exists ? state.value : &tombstone, state.ballot, c->deadline, &arena, NULL, NULL, NULL);
    arena_done(&arena);
    return rc == -EEXIST ? 0 : rc;
}

WAITS static void copy_task(void *arg)
{
    struct copying *c = arg;

    while (c->rc == 0 && c->next < c->page.count) {
        int rc = copy_row(c, c->page.entries[c->next++].name);
        c->rc = c->rc ? c->rc : rc;
    }
}

WAITS static void copy_page(struct copying *c)
{
    c->next = 0;
    env_parallel(c->client->env, "rows.copy", c->page.count < ROW_PIECES_COPIERS ? c->page.count : ROW_PIECES_COPIERS, copy_task, c);
    counter_add(row_pieces_moved_rows, c->rc ? 0 : c->page.count);
}

WAITS static int copy_range(struct row_client *client, const struct shard *root, struct ballot config, const Rs__ShardPieces *map, int64_t deadline)
{
    struct copying    c = { .client = client, .deadline = deadline, .page = { .more = true } };
    struct row_range  range = { .limit = COPY_PAGE, .uncounted = true, .with_tombstones = true };
    struct shard_stats stats;
    uint8_t           after[ROW_NAME_MAX];
    struct arena      arena;

    c.source = shard_piece(root->ring, root->id, config, map->moving_source.data);
    c.target = shard_piece(root->ring, root->id, config, map->moving_target.data);
    range.from = pb_slice(map->moving_from);
    range.before = pb_slice(map->moving_to);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    c.rc = shard_stats(client, &c.target, deadline, &stats, NULL);   /* A range without rows is moved, too: to replicas that answer. */
    while (c.rc == 0 && c.page.more) {
        arena_reset(&arena);
        c.rc = row_list(client, &c.source, &range, deadline, &arena, &c.page, NULL);
        if (c.rc || c.page.count == 0)
            break;
        copy_page(&c);
        range.after = c.page.entries[c.page.count - 1].name;
        memcpy(after, range.after.data, range.after.size);
        range.after.data = after;
    }
    arena_done(&arena);
    return c.rc;
}

/* --- Whether there is room. --- */

static void ask_range(struct rpc_fan *fan, struct row_target *t, uint8_t replica, const struct pieces_move *move)
{
    struct rpc_message  *message = rpc_message_new();
    Rs__RowRangeRequest *q = row_range_request(message, t, replica);

    if (q) {
        q->config_time = t->shard->config.time;
        q->config_node = t->shard->config.node;
        q->from = row_copy_bin(message, move->from);
        q->to = row_copy_bin(message, move->to);
        q->limit = 1;
        rpc_fan_send(fan, replica, t->node[replica], METHOD_ROW_RANGE, t->epoch, message);
    }
    rpc_message_unref(message);
}

/* Has a piece that held the range once, or was to get it, forgotten all of that? Every replica is asked under the present configuration, so that
 * it takes nothing under an older one any more. */
WAITS static int look_empty(struct row_client *client, const struct shard *place, const struct pieces_move *move, int64_t deadline)
{
    const struct rpc_reply *reply;
    struct row_target       target;
    struct rpc_fan          fan;
    uint32_t                behind = 0, empty = 0;
    int                     rc = row_target_init(&target, client, place, SLICE_NONE, NULL);

    if (rc || target.joining)
        return rc ? rc : -EAGAIN;
    rpc_fan_open(&fan, client->rpc, deadline);
    for (uint8_t i = 0; i < target.members.count; i++)
        ask_range(&fan, &target, i, move);
    while (rpc_fan_next(&fan, deadline, &reply) == 0) {
        const Rs__RowRangeReply *r = reply->message ? (const Rs__RowRangeReply *)reply->message->head : NULL;
        behind |= reply->code == -E_BEHIND ? UINT32_C(1) << reply->tag : 0;
        empty += reply->code == 0 && r && !r->more && reply->message->payload_bytes == 0;
    }
    rpc_fan_close(&fan);
    for (; behind; behind &= behind - 1)
        row_repair_config(&target, (uint8_t)__builtin_ctz(behind), deadline);
    return empty == target.members.count ? 0 : -EAGAIN;
}

WAITS static int must_be_empty(struct row_client *client, const struct shard *place, const struct pieces_move *move, int64_t deadline)
{
    int rc = look_empty(client, place, move, deadline);

    return rc == -EAGAIN ? look_empty(client, place, move, deadline) : rc;   /* Some may have missed the configuration. */
}

/* --- Both. --- */

/* 0: nothing moves any more. -EAGAIN: the configuration changed meanwhile, or an answer was lost. */
WAITS static int finish_once(struct row_client *client, const struct shard *root, bool last, int64_t copy_by, int64_t deadline, struct arena *arena)
{
    struct change    end = { .moving = NULL };
    struct row_state config;
    int              rc = row_read(client, root, SLICE_NONE, ROW_META, deadline, arena, &config, NULL), copied;

    if (rc || !config.exists || !config.value->pieces || !pieces_valid(config.value->pieces) || !pieces_moving(config.value->pieces))
        return rc;
    end.moving = config.value->pieces;
    copied = mutant(MUTANT_PIECE_OPEN_EARLY) && config.ballot.time % 4 == 0
                 ? 0 : copy_range(client, root, config.ballot, end.moving, copy_by);
    if (copied == -ECANCELED)
        return copied;
    if (copied == -E_STALE || (copied == -E_UNSURE && !last && env_now(client->env) < copy_by))
        return -EAGAIN;
    end.back = copied != 0;   /* Its new place can't be written to, is full, or is sealed by now. */
    rc = change(client, root, &end, deadline);
    if (rc == -EEXIST)
        return 0;
    if (rc)
        return rc;
    if (end.back)
        counter_inc(row_pieces_kept);
    else
        counter_inc(row_pieces_moves);
    return copied;
}

WAITS int row_pieces_finish(struct row_client *client, const struct shard *asked, int64_t deadline)
{
    struct shard root = { .ring = asked->ring };
    struct arena arena;
    int64_t      now = env_now(client->env), copy_by = now + (deadline - now) / 2;
    int          rc = -EAGAIN;

    memcpy(root.id, asked->id, SHARD_ID_BYTES);
    struct flow former = task_set_class(FLOW_INTERACTIVE);   /* Clients wait for the closed range. */
    for (int tries = 1; rc == -EAGAIN && tries <= FINISH_TRIES; tries++) {
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = finish_once(client, &root, tries == FINISH_TRIES, copy_by, deadline, &arena);
        arena_done(&arena);
    }
    task_set_flow(former);
    return rc;
}

WAITS int row_pieces_move(struct row_client *client, const struct shard *root, struct ballot expect, const struct pieces_move *move, int64_t deadline)
{
    struct change c = { .expect = expect, .root = root->id, .move = move };
    struct shard  place;
    int           rc = 0;

    if (!move->fresh) {
        place = shard_piece(root->ring, root->id, expect, move->target);
        rc = must_be_empty(client, &place, move, deadline);
    }
    struct flow former = task_set_class(FLOW_INTERACTIVE);
    rc = rc ? rc : change(client, root, &c, deadline);
    task_set_flow(former);
    return rc ? rc : row_pieces_finish(client, root, deadline);
}
