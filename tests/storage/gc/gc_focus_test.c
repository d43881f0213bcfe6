/* The search for splits and merges reads only the shards that may need one. */
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/storage/gc/gc_fixture.h"

enum { SHARDS = 300, LIMIT_ROWS = 2, LIMIT_REQUESTS_S = 10 };

static struct gc_piece_limits limits;
static uint32_t visits[SHARDS];

static struct gc_piece_limits piece_limits(void *ctx)
{
    (void)ctx;
    return limits;
}

/* In the last slots, whose turn comes long after the test's passes. */
static struct shard shard_of(struct row_cluster *c, uint32_t number)
{
    struct shard shard = {.ring = c->ring};

    shard_slot_first_id(SHARD_SLOTS - 1 - number, shard.id);
    return shard;
}

static void write_row(struct row_cluster *c, uint32_t number, const char *name)
{
    c->shard = shard_of(c, number);
    assert_int_equal(put(c, name, "meta", NULL, 0, 0), 0);
}

static bool count_visit(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas)
{
    (void)gc, (void)d, (void)replicas;
    visits[SHARD_SLOTS - 1 - shard_slot(id)]++;
    return false;
}

/* Returns how many shard records a whole pass has read. */
static int64_t run_pass(struct fixture *f)
{
    struct gc *gc = f->gc->worker[0];
    int64_t before = counter_value("gc_shards_examined");

    memset(visits, 0, sizeof visits);
    gc->o.piece_limits = piece_limits;
    do
        gc_walk_active(gc, &gc->device, 0, count_visit);
    while (gc->device.focus.begun);
    return counter_value("gc_shards_examined") - before;
}

static void walk__reads_only_changed_large_and_busy_shards(struct row_cluster *c)
{
    struct fixture f;

    setup(&f, c);
    limits = (struct gc_piece_limits){.rows = LIMIT_ROWS};
    for (uint32_t number = 0; number < SHARDS; number++)
        write_row(c, number, "a");
    run_pass(&f);
    for (uint32_t number = 0; number < SHARDS; number++)
        assert_int_equal(visits[number], 1);
    assert_int_equal(run_pass(&f), 0);

    write_row(c, 0, "b");
    write_row(c, 7, "b");
    write_row(c, 7, "c");
    assert_int_equal(run_pass(&f), 2);
    assert_int_equal(visits[0] + visits[7], 2);
    assert_int_equal(run_pass(&f), 1); /* The one above the limit. */
    assert_int_equal(visits[7], 1);

    struct shard busy = shard_of(c, 9);
    limits.requests_s = LIMIT_REQUESTS_S;
    for (int i = 0; i < 100 * LIMIT_REQUESTS_S; i++)
        row_load_note(&c->device[0]->rows->load, busy.id, SLICE("a"), env_now(c->env));
    assert_int_equal(run_pass(&f), 2);
    assert_int_equal(visits[9], 1);

    limits.rows++;
    assert_compare(run_pass(&f), >=, SHARDS);
    teardown(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROW_CASE(walk__reads_only_changed_large_and_busy_shards, 1),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
