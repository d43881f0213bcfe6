/* Writers of one row: their queues, and how one whose ballot collided learns its outcome. */
#include "tests/lib/cases.h"

#include "base/record.h"
#include "storage/row/row_store_private.h"
#include "storage/row/row_client_private.h"
#include "tests/lib/row_cluster.h"

#define KEY SLICE("key")

static Rs__RowValue value_of(const char *text)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    value.meta = pb_data(slice_str(text));
    value.counted = true;
    return value;
}

static void write_all(struct row_cluster *c, const char *text)
{
    Rs__RowValue value = value_of(text);

    assert_int_equal(row_write(c->client, &c->shard, KEY, &value, row_cluster_soon(c), NULL, NULL, NULL), 0);
    row_cluster_quiet(c);
}

static void assert_value(struct row_cluster *c, const char *text)
{
    struct row_state state;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_read(c->client, &c->shard, KEY, ROW_META, row_cluster_soon(c), &arena, &state, NULL),
                     0);
    assert_true(state.exists && slice_equal(pb_slice(state.value->meta), slice_str(text)));
    arena_done(&arena);
}

/* A write that only the first replica has accepted. */
struct partial {
    struct row_target target;
    struct row_proposal proposal;
};

static void begin_partial(struct row_cluster *c, struct partial *w)
{
    Rs__RowValue value = value_of("mine");

    assert_int_equal(row_target_init(&w->target, c->client, &c->shard, KEY, NULL), 0);
    assert_int_equal(row_proposal_pack(&w->proposal, &value, NULL), 0);
    w->proposal.ballot = row_next_ballot(c->client, (struct ballot){0});
    w->target.skip = ~UINT32_C(1);
    assert_int_equal(row_vote_collect(&w->target, &w->proposal, 0, row_cluster_soon(c), NULL, NULL),
                     -E_UNSURE);
    w->target.skip = 0;
}

static int resolve(struct row_cluster *c, struct partial *w)
{
    bool existed = false;
    int rc = row_write_resolve(&w->target, &w->proposal, (struct ballot){0}, row_cluster_soon(c), &existed);

    row_proposal_done(&w->proposal);
    return rc;
}

static int append_plus(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                       struct error *err)
{
    (void)ctx;
    (void)err;
    *ret_value = arena_new(arena, Rs__RowValue);
    **ret_value = value_of(arena_printf(arena, "%.*s+", SLICE_ARG(pb_slice(now->value->meta))));
    return 0;
}

static void update_without(struct row_cluster *c, uint32_t slot)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    row_cluster_down(row_cluster_holder(c, slot));
    assert_int_equal(row_update(c->client, &c->shard, KEY, append_plus, NULL, row_cluster_soon(c), &arena,
                                NULL, NULL, NULL),
                     0);
    row_cluster_up(row_cluster_holder(c, slot));
    arena_done(&arena);
}

static void collision__a_write_takes_effect_exactly_once(struct row_cluster *c)
{
    struct partial w;

    write_all(c, "old");
    begin_partial(c, &w); /* Nobody saw it: it is written again. */
    update_without(c, 0);
    assert_value(c, "old+");
    assert_int_equal(resolve(c, &w), 0);
    assert_value(c, "mine");

    write_all(c, "old");
    begin_partial(c, &w); /* Another writer built on it, and was overwritten in turn: it is not. */
    update_without(c, 2);
    assert_value(c, "mine+");
    write_all(c, "later");
    assert_int_equal(resolve(c, &w), 0);
    assert_value(c, "later");

    begin_partial(c, &w); /* It is still the highest: it is finished. */
    assert_int_equal(resolve(c, &w), 0);
    assert_value(c, "mine");
}

static void collision__stays_unknown_without_the_whole_history(struct row_cluster *c)
{
    struct partial w;

    begin_partial(c, &w);
    write_all(c, "other");
    row_cluster_reopen(row_cluster_holder(c, 1));
    assert_int_equal(resolve(c, &w), -E_UNSURE);

    begin_partial(c, &w);
    write_all(c, "other");
    row_cluster_down(row_cluster_holder(c, 2));
    assert_int_equal(resolve(c, &w), -E_UNSURE);
    row_cluster_up(row_cluster_holder(c, 2));

    begin_partial(c, &w);
    write_all(c, "other");
    for (uint32_t i = 0; i < ROW_HISTORY_ENTRIES; i++)
        row_history_add(&row_cluster_holder(c, 1)->rows->history, &(struct row_history_entry){.key = i});
    assert_int_equal(resolve(c, &w), -E_UNSURE);
    assert_value(c, "other");
}

struct line {
    struct row_cluster *c;
    struct row_queues queues;
    uint64_t arrived, order;
    struct wait_group done;
};

static void wait_in_line(void *arg)
{
    struct line *line = arg;
    uint64_t ticket = ++line->arrived;

    assert_int_equal(row_queue_enter(&line->queues, line->c->env, 7, ticket, ticket == 3, TASK_FOREVER), 1);
    line->order = line->order * 10 + ticket;
    row_queue_leave(&line->queues, line->c->env, 7, ticket);
    wait_group_done(&line->done);
}

static void queue__serves_urgent_writers_first_and_the_rest_in_order(struct row_cluster *c)
{
    static struct line line;

    line.c = c;
    assert_int_equal(row_queue_enter(&line.queues, c->env, 7, 99, false, TASK_FOREVER), 0);
    assert_int_equal(row_queue_enter(&line.queues, c->env, 7, 99, false, TASK_FOREVER), 0);
    assert_int_equal(row_queue_enter(&line.queues, c->env, 7, 98, true, env_now(c->env) + NS_PER_MS),
                     -ETIMEDOUT);
    wait_group_add(&line.done, 4);
    for (int i = 0; i < 4; i++)
        assert_int_equal(env_spawn(c->env, "writer", wait_in_line, &line), 0);
    while (line.arrived < 4)
        task_yield();
    row_queue_leave(&line.queues, c->env, 7, 98);
    task_yield();
    assert_int_equal(line.order, 0);
    row_queue_leave(&line.queues, c->env, 7, 99);
    assert_int_equal(wait_group_wait(&line.done, row_cluster_soon(c)), 0);
    assert_int_equal(line.order, 3124);
    assert_int_equal(line.queues.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROW_CASE(collision__a_write_takes_effect_exactly_once, 3),
        ROW_CASE(collision__stays_unknown_without_the_whole_history, 3),
        ROW_CASE(queue__serves_urgent_writers_first_and_the_rest_in_order, 3),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
