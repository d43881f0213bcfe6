/* tests/storage/gc/gc_class_test.c - collection is background work until space is short. */
#include "storage/gc/gc_private.h"
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

static struct flow seen;

static int note_flow(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot)
{
    (void)ctx, (void)shard, (void)name, (void)ballot;
    seen = task_flow();
    return -EAGAIN; /* The row stays due. */
}

static void gc__rises_to_bulk_when_space_is_short(struct row_cluster *c)
{
    struct fixture f;

    setup(&f, c);
    for (uint32_t i = 0; i < f.gc->count; i++)
        f.gc->worker[i]->o.expire = note_flow;
    assert_int_equal(put(c, "due", "x", NULL, 0, (uint64_t)(env_wall(c->env) / NS_PER_S) - 5), 0);
    for (int is_short = 0; is_short <= 1; is_short++) {
        for (uint32_t i = 0; i < c->devices; i++)
            c->device[i]->short_until = is_short ? TASK_FOREVER : 0;
        later(&f, 1);
        assert_int_equal(seen.job, FLOW_JOB_LIFECYCLE);
        assert_int_equal(seen.flow_class, is_short ? FLOW_BULK : FLOW_BACKGROUND);
    }
    teardown(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {ROW_CASE(gc__rises_to_bulk_when_space_is_short, 3)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
