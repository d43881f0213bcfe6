/* tests/storage/gc/gc_class_test.c - collection is background work until space is short. */
#include "storage/gc/gc_private.h"
#include "tests/storage/gc/gc_fixture.h"

static struct flow seen;

static int note_flow(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot)
{
    (void)ctx, (void)shard, (void)name, (void)ballot;
    seen = task_flow();
    return -EAGAIN; /* The row stays due. */
}

static void check_classes(struct row_cluster *c, void *arg)
{
    struct fixture f;

    (void)arg;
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

static void gc__rises_to_bulk_when_space_is_short(void **state)
{
    (void)state;
    row_cluster_run(3, 3, check_classes, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(gc__rises_to_bulk_when_space_is_short)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
