/* Writes that one replica has accepted when a change of the settings or a move makes the others refuse them. */
#include "tests/lib/test.h"

#include "base/rpc_private.h"
#include "storage/row/row_bind.h"
#include "storage/row/row_loss.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_store_private.h"
#include "tests/lib/row_cluster.h"

#define KEY SLICE("x")

struct race {
    void (*before)(struct row_cluster *c);    /* May be NULL. */
    void (*meanwhile)(struct row_cluster *c); /* When only the first replica has the write. */
    bool conditional, empty, blob, duplicates;
    int result;
    const char *value;                                       /* Afterwards. NULL: none. */
    void (*after)(struct row_cluster *c, struct race *race); /* May be NULL. */

    struct row_cluster *c;
    struct rpc_method real;
    struct wait_group others;
    struct row_loss loss;
};

static struct shard unchecked(const struct row_cluster *c)
{
    struct shard shard = c->shard;

    shard.config = (struct ballot){0};
    return shard;
}

static Rs__RowValue value_of(const char *text)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    value.meta = pb_data(slice_str(text));
    return value;
}

static int decide_given(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                        struct error *err)
{
    (void)now;
    (void)err;
    *ret_value = arena_new(arena, Rs__RowValue);
    **ret_value = *(Rs__RowValue *)ctx;
    return 0;
}

static int store(struct row_cluster *c, const struct shard *shard, struct slice name, Rs__RowValue value,
                 bool conditional)
{
    struct arena arena;

    if (!conditional)
        return row_write(c->client, shard, name, &value, row_cluster_soon(c), NULL, NULL, NULL);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_update(c->client, shard, name, decide_given, &value, row_cluster_soon(c), &arena, NULL, NULL,
                        NULL);
    arena_done(&arena);
    return rc;
}

static void expect(struct row_cluster *c, const char *text)
{
    struct shard shard = unchecked(c);
    struct row_state state;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_read(c->client, &shard, KEY, ROW_META, row_cluster_soon(c), &arena, &state, NULL),
                     0);
    assert_int_equal(state.exists, text != NULL);
    assert_true(!text || slice_equal(pb_slice(state.value->meta), slice_str(text)));
    arena_done(&arena);
}

static int write_mine(struct row_cluster *c, struct race *race)
{
    Rs__Extent extent = RS__EXTENT__INIT, *extents = &extent;
    Rs__RowValue value = value_of("mine");
    struct shard shard = c->shard;

    extent.blob = pb_data(SLICE("a blob of a test"));
    value.extents = &extents;
    value.n_extents = race->blob;
    shard.loss = &race->loss;
    return store(c, &shard, KEY, value, race->conditional);
}

static int on_accept(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                     struct error *err)
{
    const Rs__RowAcceptRequest *accept = (const Rs__RowAcceptRequest *)request->message->head;
    struct race *race = ctx;
    bool first = accept->device == row_cluster_holder(race->c, 0)->id;

    if (!first)
        wait_group_wait_shielded(&race->others);
    int rc = race->real.handler(race->real.ctx, request, reply, err);
    if (first) {
        assert_int_equal(rc, 0);
        race->c->rpc->methods[METHOD_ROW_ACCEPT] = race->real;
        race->meanwhile(race->c);
        wait_group_done(&race->others);
    }
    if (race->duplicates) /* Only the answer to the second copy arrives. */
        return race->real.handler(race->real.ctx, request, reply, err);
    return rc;
}

static void run_race(struct row_cluster *c, void *arg)
{
    struct rpc_method *method = &c->rpc->methods[METHOD_ROW_ACCEPT];
    Rs__RowValue config = value_of("old settings");
    struct race *race = arg;

    assert_int_equal(row_write(c->client, &c->shard, SLICE_NONE, &config, row_cluster_soon(c),
                               &c->shard.config, NULL, NULL),
                     0);
    if (!race->empty)
        assert_int_equal(store(c, &c->shard, KEY, value_of("old"), false), 0);
    row_cluster_quiet(c);
    if (race->before)
        race->before(c);
    race->c = c;
    race->loss.name = KEY;
    race->real = *method;
    method->handler = on_accept;
    method->ctx = race;
    wait_group_add(&race->others, 1);
    assert_int_equal(write_mine(c, race), race->result);
    row_cluster_quiet(c);
    row_cluster_down(row_cluster_holder(c, 2)); /* So that the read meets the first replica. */
    expect(c, race->value);
    row_cluster_up(row_cluster_holder(c, 2));
    if (race->after)
        race->after(c, race);
}

#define RACE(...) row_cluster_run(6, 3, run_race, &(struct race){__VA_ARGS__})

/* --- Settings. --- */

static void change(struct row_cluster *c)
{
    struct shard shard = unchecked(c);

    assert_int_equal(store(c, &shard, SLICE_NONE, value_of("new settings"), true), 0);
    assert_int_equal(row_bind(c->client, &shard, row_cluster_soon(c), NULL), 0);
}

static void change_without_the_first(struct row_cluster *c)
{
    row_cluster_down(row_cluster_holder(c, 0));
    change(c);
    row_cluster_up(row_cluster_holder(c, 0));
}

static void read_from_the_first(struct row_cluster *c)
{
    row_cluster_down(row_cluster_holder(c, 2));
    expect(c, "mine");
    row_cluster_up(row_cluster_holder(c, 2));
}

static void change_and_read(struct row_cluster *c)
{
    change(c);
    read_from_the_first(c);
}

static void do_nothing(struct row_cluster *c)
{
    (void)c;
}

static bool is_never_upgraded(void *ctx)
{
    (void)ctx;
    return false;
}

static void run_beside_release_0_5(struct row_cluster *c)
{
    c->client->is_upgraded = is_never_upgraded;
}

static void follow__the_refusal_of_a_duplicate_does_not_make_a_write_lost(void **state)
{
    (void)state;
    RACE(.duplicates = true, .meanwhile = change, .conditional = true, .value = "mine");
}

static void follow__a_change_of_settings_leaves_no_outcome_unknown(void **state)
{
    (void)state;
    RACE(.meanwhile = change, .result = -E_STALE, .value = "old");
    RACE(.meanwhile = change, .empty = true, .result = -E_STALE);
    RACE(.meanwhile = change, .conditional = true, .value = "mine");
    RACE(.meanwhile = change_and_read, .value = "mine");
    RACE(.before = run_beside_release_0_5, .meanwhile = change_and_read, .result = -E_UNSURE,
         .value = "mine");
}

static void follow__a_lagging_replica_gets_no_late_write_acknowledged(void **state)
{
    (void)state;
    RACE(.before = change_without_the_first, .meanwhile = do_nothing, .result = -E_STALE, .value = "old");
    RACE(.before = change_without_the_first, .meanwhile = read_from_the_first, .result = -E_UNSURE,
         .value = "mine");
}

static void write_again_until_collected(struct row_cluster *c, struct race *race)
{
    c->shard = unchecked(c);
    assert_true(row_loss_happened(&race->loss));
    assert_int_equal(write_mine(c, race), 0);
    row_history_close(&row_cluster_holder(c, 0)->rows->history, row_next_ballot(c->client, race->loss.since));
    assert_int_equal(write_mine(c, race), -E_UNSURE);
}

static void follow__lost_blobs_are_proposed_again_only_before_their_collection(void **state)
{
    (void)state;
    RACE(.meanwhile = change, .blob = true, .result = -E_STALE, .value = "old",
         .after = write_again_until_collected);
}

/* --- Moves. --- */

static void move(struct row_cluster *c)
{
    struct pieces_move from_m = {.source = c->shard.id,
                                 .target = (const uint8_t *)"right...........",
                                 .from = SLICE("m"),
                                 .fresh = true,
                                 .step = 7};
    struct shard shard = unchecked(c);

    assert_int_equal(row_pieces_move(c->client, &shard, c->shard.config, &from_m, row_cluster_soon(c)), 0);
}

static void move_and_replace(struct row_cluster *c)
{
    move(c);
    assert_int_equal(store(c, &c->shard, KEY, value_of("later"), false), 0);
}

static void move_without_the_first(struct row_cluster *c)
{
    row_cluster_down(row_cluster_holder(c, 0));
    move(c);
    row_cluster_up(row_cluster_holder(c, 0));
}

/* Release 0.5 copies a row under a higher ballot, and names no parent. */
static void move_as_release_0_5(struct row_cluster *c)
{
    move_without_the_first(c);
    assert_int_equal(store(c, &c->shard, KEY, value_of("mine"), false), 0);
    assert_int_equal(store(c, &c->shard, KEY, value_of("later"), false), 0);
}

static void expect_stranded(struct row_cluster *c, struct race *race)
{
    (void)c;
    assert_true(race->loss.stranded);
}

static void follow__a_write_that_a_move_overtakes_takes_effect_once(void **state)
{
    (void)state;
    for (int conditional = 0; conditional < 2; conditional++) {
        RACE(.meanwhile = move, .conditional = conditional, .value = "mine");
        RACE(.meanwhile = move_and_replace, .conditional = conditional, .value = "later");
        RACE(.meanwhile = move_without_the_first, .conditional = conditional, .value = "mine");
    }
    RACE(.meanwhile = move_without_the_first, .blob = true, .result = -E_STALE, .value = "old",
         .after = expect_stranded);
    RACE(.meanwhile = move_as_release_0_5, .result = -E_UNSURE, .value = "later");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(follow__a_change_of_settings_leaves_no_outcome_unknown),
        cmocka_unit_test(follow__the_refusal_of_a_duplicate_does_not_make_a_write_lost),
        cmocka_unit_test(follow__a_lagging_replica_gets_no_late_write_acknowledged),
        cmocka_unit_test(follow__lost_blobs_are_proposed_again_only_before_their_collection),
        cmocka_unit_test(follow__a_write_that_a_move_overtakes_takes_effect_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
