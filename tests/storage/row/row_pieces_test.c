/* Shards in several places: the map, and rows that move while they are in use. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/rpc_private.h"
#include "storage/gc/gc_private.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_stats.h"
#include "tests/lib/row_cluster.h"

/* --- The map. --- */

static const uint8_t root[SHARD_ID_BYTES] = "root............", right[SHARD_ID_BYTES] = "right...........", last[SHARD_ID_BYTES] = "last............";

static Rs__ShardPieces *moved(const Rs__ShardPieces *map, const uint8_t *source, const uint8_t *target, const char *from, const char *to, struct arena *arena)
{
    struct pieces_move move = { .source = source, .target = target, .from = slice_str(from), .to = slice_str(to) };
    Rs__ShardPieces   *begun = pieces_begin(map, root, &move, arena);

    assert_non_null(begun);
    assert_true(pieces_valid(begun) && pieces_in_transit(begun, move.from) && !pieces_closed(begun, move.from));
    assert_true(pieces_own(begun, source, move.from) && !pieces_own(begun, target, move.from));
    assert_null(pieces_begin(begun, root, &move, arena));   /* One at a time. */
    begun = pieces_open(begun, arena);
    assert_true(pieces_valid(begun) && !pieces_moving(begun));
    return begun;
}

static void expect_piece(const Rs__ShardPieces *map, const char *name, const uint8_t *id)
{
    assert_memory_equal(map->pieces[pieces_find(map, slice_str(name))]->id.data, id, SHARD_ID_BYTES);
    assert_true(pieces_own(map, id, slice_str(name)));
}

static void pieces__map_splits(void **state)
{
    Rs__ShardPieces *map;
    struct arena     arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    map = moved(NULL, root, right, "m", "", &arena);         /* A new one. */
    expect_piece(map, "", root);
    expect_piece(map, "lzz", root);
    expect_piece(map, "m", right);
    assert_false(pieces_own(map, root, SLICE("m")));
    map = moved(map, right, last, "x", "", &arena);
    expect_piece(map, "w", right);
    expect_piece(map, "x", last);
    arena_done(&arena);
}

static void pieces__nothing_is_left_of_a_joined_piece(void **state)
{
    Rs__ShardPieces *map;
    struct arena     arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    map = moved(NULL, root, right, "m", "", &arena);
    map = moved(map, right, last, "t", "", &arena);
    map = moved(map, right, root, "m", "t", &arena);
    expect_piece(map, "p", root);
    expect_piece(map, "t", last);
    assert_int_equal(map->n_pieces, 2);
    arena_done(&arena);
}

/* Else who copied for the first try, and was slow, would open the range of the second one, which is empty. */
static void pieces__a_move_that_is_tried_again_is_another_one(void **state)
{
    struct pieces_move move = { .source = root, .target = right, .from = SLICE("m") };
    Rs__ShardPieces   *first, *back;
    struct arena       arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    first = pieces_begin(NULL, root, &move, &arena);
    back = pieces_abandon(first, &arena);
    expect_piece(back, "m", root);
    assert_false(pieces_moving(back));
    assert_true(pieces_begin(back, root, &move, &arena)->moves > first->moves);
    arena_done(&arena);
}

/* New pieces, with first names of that many bytes, until there is no room; then the last one is given back. Returns how many there were. */
static size_t fill_map(int name_bytes)
{
    struct pieces_move move = { .target = root };
    Rs__ShardPieces   *map = NULL, *closed = NULL;
    struct arena       arena;
    size_t             count;

    arena_init(&arena, 64 * 1024 * 1024);
    for (int i = 1; i == 1 || closed; i++) {
        map = closed ? pieces_open(closed, &arena) : NULL;
        move.source = move.target;
        move.target = (const uint8_t *)arena_printf(&arena, "%016d", i);
        move.from = slice_str(arena_printf(&arena, "%0*d", name_bytes, i));
        closed = pieces_begin(map, root, &move, &arena);
    }
    count = map->n_pieces;
    assert_true(pieces_valid(map) && rs__shard_pieces__get_packed_size(map) <= ROW_PIECES_BYTES_MAX);
    map = moved(map, move.source, map->pieces[count - 2]->id.data, (const char *)map->pieces[count - 1]->from.data, "", &arena);
    assert_int_equal(map->n_pieces, count - 1);
    arena_done(&arena);
    return count;
}

static void pieces__at_their_limits_they_can_still_be_joined(void **state)
{
    (void)state;
    assert_int_equal(fill_map(8), ROW_PIECES_MAX);
    assert_in_range(fill_map(1024), 15, 17);
}

/* --- Rows. --- */

struct fixture {
    struct row_cluster    *c;
    struct gc             *gc;
    struct gc_piece_limits limits;
    uint8_t                expired_in[SHARD_ID_BYTES];
};

static const struct ring *index_ring(void *ctx, uint32_t replicas)
{
    struct fixture *f = ctx;

    return replicas == ring_replicas(f->c->ring) ? f->c->ring : NULL;
}

static struct gc_piece_limits piece_limits(void *ctx)
{
    return ((struct fixture *)ctx)->limits;
}

static int expire(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot)
{
    (void)name;
    (void)ballot;
    memcpy(((struct fixture *)ctx)->expired_in, shard->id, SHARD_ID_BYTES);
    return 0;
}

static void setup(struct fixture *f, struct row_cluster *c, uint64_t rows)
{
    struct gc_options options = { .rpc = c->rpc, .hlc = &c->hlc, .rows = c->client, .ctx = f, .index_ring = index_ring, .expire = expire,
                                  .piece_limits = piece_limits, .piece_step = 7, .repair_ms = 1, .purge_age_ms = 1, .manual = true };
    Rs__RowValue      config = RS__ROW_VALUE__INIT;

    *f = (struct fixture) { .c = c, .limits.rows = rows };
    assert_int_equal(gc_new(&options, &f->gc), 0);
    for (uint32_t i = 0; i < c->devices; i++)
        assert_int_equal(gc_add(f->gc, c->device[i]), 0);
    config.meta = (ProtobufCBinaryData) { .len = 4, .data = (uint8_t *)(uintptr_t)"conf" };
    assert_int_equal(row_write(c->client, &c->shard, SLICE_NONE, &config, row_cluster_soon(c), &c->shard.config, NULL, NULL), 0);
    row_cluster_quiet(c);
}

static int put(struct row_cluster *c, const char *name, const char *text, bool tombstone)
{
    Rs__RowValue v = RS__ROW_VALUE__INIT;

    v.counted = !tombstone;
    v.tombstone = tombstone;
    v.size = tombstone ? 0 : strlen(text);
    v.data = (ProtobufCBinaryData) { .len = tombstone ? 0 : strlen(text), .data = (uint8_t *)(uintptr_t)text };
    return row_write(c->client, &c->shard, slice_str(name), &v, row_cluster_soon(c), NULL, NULL, NULL);
}

static void expect(struct row_cluster *c, const char *name, const char *text)
{
    struct row_state state;
    struct arena     arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_read(c->client, &c->shard, slice_str(name), ROW_FULL, row_cluster_soon(c), &arena, &state, NULL), 0);
    assert_int_equal(state.exists, text != NULL);
    if (text) {
        assert_int_equal(state.value->data.len, strlen(text));
        assert_memory_equal(state.value->data.data, text, strlen(text));
    }
    arena_done(&arena);
}

/* All names of a range, page by page. */
static uint32_t list(struct row_cluster *c, struct row_range range, uint32_t limit, char *names, size_t size)
{
    struct row_page page = { .more = true };
    struct arena    arena;
    uint8_t         after[ROW_NAME_MAX];
    uint32_t        count = 0;

    names[0] = '\0';
    range.limit = limit;
    while (page.more) {
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        assert_int_equal(row_list(c->client, &c->shard, &range, row_cluster_soon(c), &arena, &page, NULL), 0);
        for (uint32_t i = 0; i < page.count; i++, count++) {
            struct slice name = page.entries[i].name;
            size_t       at = strlen(names);
            snprintf(names + at, size - at, "%.*s ", (int)name.size, (const char *)name.data);
            memcpy(after, name.data, name.size);
            range.after = slice_of(after, name.size);
        }
        arena_done(&arena);
    }
    return count;
}

static uint64_t counted(struct row_cluster *c)
{
    struct shard_stats stats;

    assert_int_equal(shard_stats(c->client, &c->shard, row_cluster_soon(c), &stats, NULL), 0);
    return stats.count;
}

static uint32_t pieces_of(struct row_cluster *c)
{
    struct row_division *d;
    uint32_t             count = 1;

    if (row_division_read(c->client, &c->shard, row_cluster_soon(c), &d) == 0) {
        count = pieces_moving(d->map) ? 0 : (uint32_t)d->map->n_pieces;
        row_division_unref(d);
    }
    return count;
}

/* Until the pieces stay the same and nobody holds what he should not. */
static void settle(struct fixture *f, uint64_t rows)
{
    int quiet = 0;

    for (int i = 0; quiet < 5; i++) {
        int64_t moves = counter_value("row_pieces_moves");
        row_cluster_quiet(f->c);
        gc_run(f->gc);
        quiet = counter_value("row_pieces_moves") == moves && counted(f->c) == rows ? quiet + 1 : 0;
        assert_true(i < 2000);
    }
}

static const char *name_of(char name[16], int i)
{
    snprintf(name, 16, "%c/%03d", 'a' + i / 30, i);
    return name;
}

static void grow_and_shrink(struct row_cluster *c)
{
    static char    all[4096], again[4096];
    struct fixture f;
    char           name[16];

    setup(&f, c, 40);
    assert_int_equal(put(c, "\x01hidden? no", "first", false), 0);
    for (int i = 0; i < 150; i++)
        assert_int_equal(put(c, name_of(name, i), name, false), 0);
    assert_int_equal(pieces_of(c), 1);
    settle(&f, 151);
    assert_true(pieces_of(c) >= 4);
    for (int i = 0; i < 150; i += 3)
        expect(c, name_of(name, i), name);
    assert_int_equal(list(c, (struct row_range) { 0 }, 1000, all, sizeof all), 151);
    assert_int_equal(list(c, (struct row_range) { 0 }, 9, again, sizeof again), 151);
    assert_string_equal(all, again);
    assert_int_equal(list(c, (struct row_range) { .reverse = true }, 10, again, sizeof again), 151);
    assert_int_equal(list(c, (struct row_range) { .prefix = SLICE("b/") }, 4, again, sizeof again), 30);
    assert_int_equal(list(c, (struct row_range) { .delimiter = SLICE("/") }, 2, again, sizeof again), 6);
    assert_string_equal(again, "\x01hidden? no a/ b/ c/ d/ e/ ");
    assert_int_equal(list(c, (struct row_range) { .delimiter = SLICE("/"), .reverse = true }, 2, again, sizeof again), 6);
    assert_string_equal(again, "e/ d/ c/ b/ a/ \x01hidden? no ");
    /* Changed and deleted where they are now. */
    for (int i = 0; i < 150; i++)
        assert_int_equal(put(c, name_of(name, i), "new", i % 10 != 0), 0);
    for (int i = 0; i < 150; i += 5)
        expect(c, name_of(name, i), i % 10 ? NULL : "new");
    settle(&f, 16);
    assert_true(pieces_of(c) <= 2);
    for (int i = 0; i < 150; i += 5)
        expect(c, name_of(name, i), i % 10 ? NULL : "new");
    assert_int_equal(list(c, (struct row_range) { 0 }, 3, again, sizeof again), 16);
    gc_free(f.gc);
}

/* Each device misses some writes of each piece. */
static void missed_in_pieces(struct row_cluster *c)
{
    struct shard_stats stats;
    struct fixture     f;
    char               name[16];
    bool               agreed = false;

    setup(&f, c, 12);
    for (int i = 0; i < 24; i++)
        assert_int_equal(put(c, name_of(name, i), "1", false), 0);
    settle(&f, 24);
    assert_true(pieces_of(c) >= 2);
    for (int i = 0; i < 24; i++) {
        row_cluster_down(c->device[i % 3]);
        assert_int_equal(put(c, name_of(name, i), "22", false), 0);
        row_cluster_quiet(c);
        row_cluster_up(c->device[i % 3]);
    }
    task_sleep((ROW_STATS_QUIET_MS + 50) * NS_PER_MS);
    /* The time for repairs is the call's, and no piece gets any of its own. */
    assert_int_equal(shard_stats_agreed(c->client, &c->shard, env_now(c->env), row_cluster_soon(c), &stats, &agreed, NULL), 0);
    assert_false(agreed);
    for (int calls = 0; !agreed && calls < 24; calls++) {   /* One call repairs for a limited time. */
        task_sleep((calls ? ROW_STATS_PAUSE_MS : 0) * NS_PER_MS);
        assert_int_equal(shard_stats_agreed(c->client, &c->shard, INT64_MAX, row_cluster_soon(c), &stats, &agreed, NULL), 0);
    }
    assert_true(agreed);
    assert_int_equal(stats.count, 24);
    assert_int_equal(stats.bytes, 48);
    gc_free(f.gc);
}

struct writer {
    struct row_cluster *c;
    int                 first, rounds;
    bool                stop;
    struct wait_group  *group;
};

static void write_task(void *arg)
{
    struct writer *w = arg;
    char           name[16], text[16];

    for (w->rounds = 0; !w->stop; w->rounds++) {
        snprintf(text, sizeof text, "%d", w->rounds);
        for (int i = w->first; i < 120; i += 4) {
            int rc = put(w->c, name_of(name, i), text, false);
            /* Its range is closed on some replicas only, until the move goes on. */
            for (int64_t until = row_cluster_soon(w->c); rc == -E_UNSURE && env_now(w->c->env) < until;) {
                task_sleep(NS_PER_MS);
                rc = put(w->c, name, text, false);
            }
            assert_int_equal(rc, 0);
            expect(w->c, name, text);
        }
    }
    wait_group_done(w->group);
}

/* Rows are written and read while they move; each reader sees what was written last. */
static void move_under_load(struct row_cluster *c)
{
    struct wait_group group = { 0 };
    struct writer     w[4];
    struct fixture    f;
    int64_t           moves = counter_value("row_pieces_moves");

    setup(&f, c, 20);
    for (int i = 0; i < 4; i++) {
        w[i] = (struct writer) { .c = c, .first = i, .group = &group };
        wait_group_add(&group, 1);
        assert_int_equal(env_spawn(c->env, "writer", write_task, &w[i]), 0);
    }
    for (int i = 0; counter_value("row_pieces_moves") < moves + 4; i++) {
        task_sleep(NS_PER_MS);
        gc_run(f.gc);
        assert_true(i < 60000);
    }
    for (int i = 0; i < 4; i++)
        w[i].stop = true;
    wait_group_wait(&group, TASK_FOREVER);
    settle(&f, 120);
    gc_free(f.gc);
}

/* --- One move, step by step. --- */

static const struct pieces_move from_m = { .source = (const uint8_t *)"shard-of-a-test!", .target = right, .from = SLICE("m"), .fresh = true, .step = 7 };

static struct shard unchecked(const struct row_cluster *c)
{
    struct shard shard = c->shard;

    shard.config = (struct ballot) { 0 };
    return shard;
}

static struct ballot ballot_of(struct row_cluster *c, const char *name)
{
    struct shard     shard = unchecked(c);
    struct row_state state;
    struct arena     arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_read(c->client, &shard, slice_str(name), ROW_META, row_cluster_soon(c), &arena, &state, NULL), 0);
    arena_done(&arena);
    return state.ballot;
}

static void move_from_m(struct row_cluster *c)
{
    struct shard shard = unchecked(c);

    row_cluster_quiet(c);
    assert_int_equal(row_pieces_move(c->client, &shard, ballot_of(c, ""), &from_m, row_cluster_soon(c)), 0);
    row_cluster_quiet(c);
}

/* Another configuration; with a move as 'ctx', one in which its range is closed. */
static int configure_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    (void)err;
    *ret_value = record_new(arena, &rs__row_value__descriptor);
    (*ret_value)->meta = pb_data(SLICE("another"));
    if (ctx) {
        (*ret_value)->pieces = pieces_begin(now->value->pieces, from_m.source, ctx, arena);
        (*ret_value)->pieces->copying = false;
    }
    return 0;
}

static struct ballot configure(struct row_cluster *c, struct row_client *client, const struct pieces_move *closes)
{
    struct shard  shard = unchecked(c);
    struct ballot ballot;
    struct arena  arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_update(client, &shard, SLICE_NONE, configure_decide, (void *)closes, row_cluster_soon(c), &arena, NULL, &ballot, NULL), 0);
    arena_done(&arena);
    row_cluster_quiet(c);
    return ballot;
}

static void abandoned(struct row_cluster *c, void *arg)
{
    struct fixture f;

    (void)arg;
    setup(&f, c, 0);
    assert_int_equal(put(c, "a", "left", false), 0);
    assert_int_equal(put(c, "x", "right", false), 0);
    struct pieces_move move = from_m;
    move.device = row_cluster_holder(c, 1)->id;
    c->shard.config = configure(c, c->client, &move);
    expect(c, "a", "left");
    assert_int_equal(pieces_of(c), 0);
    expect(c, "x", "right");
    assert_int_equal(pieces_of(c), 0);   /* The mover may only be slow. */
    settle(&f, 2);                       /* Its own drive knows better. */
    assert_int_equal(pieces_of(c), 1);
    gc_free(f.gc);
}
static void pieces__who_needs_a_range_opens_it_when_its_mover_has_died(void **s) { (void)s; row_cluster_run(6, 3, abandoned, NULL); }

/* Holds back the answers to requests for the sums of one piece. */
struct gate {
    struct rpc_method real;
    const uint8_t    *piece;
    bool              others_open;   /* A request for another piece opens it. */
    struct wait_group closed;
};

static int gate_handler(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__ShardStatsRequest *q = (const Rs__ShardStatsRequest *)request->message->head;
    struct gate                 *g = ctx;

    if (memcmp(q->shard.data, g->piece, SHARD_ID_BYTES) == 0)
        wait_group_wait_shielded(&g->closed);
    else if (g->others_open && g->closed.count)
        wait_group_done(&g->closed);
    return g->real.handler(g->real.ctx, request, reply, err);
}

static void gate_close(struct gate *g, struct row_cluster *c)
{
    struct rpc_method *m = &c->rpc->methods[METHOD_SHARD_STATS];

    g->real = *m;
    m->handler = gate_handler;
    m->ctx = g;
    wait_group_add(&g->closed, 1);
}

static void gate_remove(struct gate *g, struct row_cluster *c)
{
    c->rpc->methods[METHOD_SHARD_STATS] = g->real;
    if (g->closed.count)
        wait_group_done(&g->closed);
    row_cluster_quiet(c);
}

static void sums(struct row_cluster *c, void *arg)
{
    struct gate    gate = { .piece = from_m.source, .others_open = true };
    struct fixture f;

    (void)arg;
    setup(&f, c, 0);
    move_from_m(c);
    assert_int_equal(put(c, "a", "left", false), 0);
    assert_int_equal(put(c, "x", "right", false), 0);
    row_cluster_quiet(c);
    gate_close(&gate, c);
    assert_int_equal(counted(c), 2);
    gate_remove(&gate, c);
    gc_free(f.gc);
}
static void pieces__are_asked_for_their_sums_at_once(void **s) { (void)s; row_cluster_run(6, 3, sums, NULL); }

/* Lets only the replica that readers ask first accept a configuration, until the others are let in or give up. */
struct head_start {
    struct rpc_method   real, real_read;
    struct row_cluster *c;
    bool                dies;
    struct event        accepted;
    struct wait_group   others, mover;
};

static int head_start_handler(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowAcceptRequest *q = (const Rs__RowAcceptRequest *)request->message->head;
    struct head_start          *h = ctx;
    bool                        first = q->device == row_cluster_holder(h->c, 0)->id;

    if (!first && h->dies)
        return -E_OVERLOAD;
    if (!first)
        wait_group_wait_shielded(&h->others);
    int rc = h->real.handler(h->real.ctx, request, reply, err);
    event_set(&h->accepted);
    return rc;
}

/* The reader then gets the configuration from the other two, as it does when this one is slow. */
static int busy_handler(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowReadRequest *q = (const Rs__RowReadRequest *)request->message->head;
    struct head_start        *h = ctx;

    if (q->name.len == 0 && q->device == row_cluster_holder(h->c, 0)->id)
        return -E_OVERLOAD;
    return h->real_read.handler(h->real_read.ctx, request, reply, err);
}

static void close_task(void *arg)
{
    struct head_start *h = arg;
    struct shard       shard = unchecked(h->c);

    row_pieces_move(h->c->client, &shard, h->c->shard.config, &from_m, env_now(h->c->env) + (h->dies ? 1 : 5) * NS_PER_S);
    wait_group_done(&h->mover);
}

static void let_in_task(void *arg)
{
    struct head_start *h = arg;

    task_sleep(50 * NS_PER_MS);
    wait_group_done(&h->others);
}

static void head_start(struct row_cluster *c, void *dies)
{
    struct rpc_method *m = &c->rpc->methods[METHOD_ROW_ACCEPT], *read = &c->rpc->methods[METHOD_ROW_READ];
    struct head_start  h = { .real = *m, .real_read = *read, .c = c, .dies = dies != NULL };
    struct fixture     f;

    setup(&f, c, 0);
    assert_int_equal(put(c, "a", "left", false), 0);
    row_cluster_quiet(c);
    m->handler = head_start_handler;
    read->handler = busy_handler;
    m->ctx = read->ctx = &h;
    wait_group_add(&h.others, 1);
    wait_group_add(&h.mover, 1);
    assert_int_equal(env_spawn(c->env, "mover", close_task, &h), 0);
    assert_int_equal(event_wait(&h.accepted, row_cluster_soon(c)), 0);
    if (dies) {
        wait_group_wait(&h.mover, TASK_FOREVER);
        *m = h.real;
        c->shard = unchecked(c);   /* Which of the two configurations passes is open. */
    } else {
        assert_int_equal(env_spawn(c->env, "others", let_in_task, &h), 0);
    }
    expect(c, "a", "left");
    wait_group_wait(&h.mover, TASK_FOREVER);
    wait_group_wait(&h.others, dies ? 0 : TASK_FOREVER);
    row_cluster_quiet(c);
    *m = h.real;
    *read = h.real_read;
    gc_free(f.gc);
}
static void pieces__a_read_waits_for_a_map_that_one_replica_has(void **s) { (void)s; row_cluster_run(6, 3, head_start, NULL); }
static void pieces__a_read_decides_a_map_that_was_left_on_one_replica(void **s) { row_cluster_run(6, 3, head_start, s); }

static void binds(struct row_cluster *c, void *arg)
{
    struct row_client *other = row_client_new(c->rpc, &c->hlc);
    struct ballot      revoked;
    struct fixture     f;

    (void)arg;
    setup(&f, c, 0);
    move_from_m(c);
    assert_int_equal(put(c, "x", "allowed", false), 0);
    revoked = configure(c, other, NULL);
    assert_int_equal(put(c, "x", "forbidden", false), -E_STALE);   /* Though it does not ask the root. */
    c->shard.config = revoked;
    expect(c, "x", "allowed");
    row_client_free(other);
    gc_free(f.gc);
}
static void pieces__a_new_configuration_binds_in_every_piece(void **s) { (void)s; row_cluster_run(6, 3, binds, NULL); }

/* Versions are ordered by the ballots of their heads, and conditions compare them, those of tombstones too. */
static void ballots(struct row_cluster *c, void *arg)
{
    struct row_client *own = c->client;
    struct hlc         late;
    struct ballot      live, dead;
    struct fixture     f;

    (void)arg;
    setup(&f, c, 0);
    assert_int_equal(hlc_observe(&c->hlc, hlc_next(&c->hlc) + hlc_of_ms(HLC_AHEAD_MAX_MS / 2)), 0);
    assert_int_equal(put(c, "x", "live", false), 0);
    assert_int_equal(put(c, "y", "", true), 0);
    live = ballot_of(c, "x");
    dead = ballot_of(c, "y");
    hlc_init(&late, c->env);
    c->client = row_client_new(c->rpc, &late);
    move_from_m(c);
    assert_true(ballot_compare(ballot_of(c, "x"), live) == 0);
    assert_true(ballot_compare(ballot_of(c, "y"), dead) == 0);
    expect(c, "y", NULL);
    row_client_free(c->client);
    c->client = own;
    gc_free(f.gc);
}
static void pieces__rows_keep_their_ballots(void **s) { (void)s; row_cluster_run(6, 3, ballots, NULL); }

static void expires(struct row_cluster *c, void *arg)
{
    Rs__RowValue   due = RS__ROW_VALUE__INIT;
    struct fixture f;

    (void)arg;
    setup(&f, c, 0);
    move_from_m(c);
    due.expires_s = 1;
    assert_int_equal(row_write(c->client, &c->shard, SLICE("x"), &due, row_cluster_soon(c), NULL, NULL, NULL), 0);
    row_cluster_quiet(c);   /* Only the first replica expires it. */
    gc_run(f.gc);
    assert_memory_equal(f.expired_in, c->shard.id, SHARD_ID_BYTES);
    gc_free(f.gc);
}
static void pieces__rows_expire_as_rows_of_their_root(void **s) { (void)s; row_cluster_run(6, 3, expires, NULL); }

/* --- Load. --- */

/* Reads the first 'names' rows in turn, far more often than a piece may be asked, with background work between. */
static void hammer(struct fixture *f, int names, int rounds)
{
    char name[16];

    for (int round = 0; round < rounds; round++) {
        for (int i = 0; i < 2000; i++)
            expect(f->c, name_of(name, i % names), name);
        gc_run(f->gc);
    }
}

static void busy(struct row_cluster *c, void *arg)
{
    struct fixture f;
    char           name[16];

    (void)arg;
    setup(&f, c, 1000);
    f.limits.requests_s = 20;
    for (int i = 0; i < 20; i++)
        assert_int_equal(put(c, name_of(name, i), name, false), 0);
    row_cluster_quiet(c);
    hammer(&f, 1, 3);
    assert_int_equal(pieces_of(c), 1);   /* One busy row is as busy anywhere. */
    hammer(&f, 20, 8);
    settle(&f, 20);
    assert_int_equal(pieces_of(c), 2);   /* Small as they are, they stay apart. */
    f.limits.requests_s = UINT32_MAX;
    settle(&f, 20);
    assert_int_equal(pieces_of(c), 1);
    gc_free(f.gc);
}
static void pieces__a_busy_shard_is_divided_if_that_divides_its_load(void **s) { (void)s; row_cluster_run(6, 3, busy, NULL); }

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces__map_splits),
        cmocka_unit_test(pieces__nothing_is_left_of_a_joined_piece),
        cmocka_unit_test(pieces__a_move_that_is_tried_again_is_another_one),
        cmocka_unit_test(pieces__at_their_limits_they_can_still_be_joined),
        NAMED_ROW_CASE(pieces__shard_grows_and_shrinks, grow_and_shrink, 6, 3),
        NAMED_ROW_CASE(pieces__move_under_load, move_under_load, 6, 3),
        NAMED_ROW_CASE(pieces__sums_have_the_writes_that_replicas_missed, missed_in_pieces, 3, 3),
        cmocka_unit_test(pieces__who_needs_a_range_opens_it_when_its_mover_has_died),
        cmocka_unit_test(pieces__are_asked_for_their_sums_at_once),
        cmocka_unit_test(pieces__a_read_waits_for_a_map_that_one_replica_has),
        cmocka_unit_test(pieces__a_read_decides_a_map_that_was_left_on_one_replica),
        cmocka_unit_test(pieces__a_new_configuration_binds_in_every_piece),
        cmocka_unit_test(pieces__rows_keep_their_ballots),
        cmocka_unit_test(pieces__rows_expire_as_rows_of_their_root),
        cmocka_unit_test(pieces__a_busy_shard_is_divided_if_that_divides_its_load),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
