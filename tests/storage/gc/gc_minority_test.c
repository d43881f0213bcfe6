/* A failed write leaves a new row on one replica. Repair must settle it, whichever replicas a read prefers. */
#include "tests/storage/gc/gc_fixture.h"

static void leave_row_on_one(struct row_cluster *c, void *arg)
{
    uint32_t slot = *(const uint32_t *)arg;
    struct fixture f;

    setup(&f, c);
    assert_int_equal(put(c, "everywhere", "one", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    for (uint32_t i = 1; i < 3; i++)
        row_cluster_down(row_cluster_holder(c, (slot + i) % 3));
    /* Through another client, or repair would avoid the replicas that refused. */
    struct row_client *of_repair = c->client;
    c->client = row_client_new(c->rpc, &c->hlc);
    assert_int_not_equal(put(c, "lone", "one", NULL, 0, 0), 0);
    for (uint32_t i = 1; i < 3; i++)
        row_cluster_up(row_cluster_holder(c, (slot + i) % 3));
    row_cluster_quiet(c);
    row_client_free(c->client);
    c->client = of_repair;

    int64_t before = counter_value("repair_shards_differ");
    later(&f, 3);
    int64_t walks = counter_value("repair_shards_differ");
    assert_true(walks > before);
    later(&f, 3);
    assert_int_equal(counter_value("repair_shards_differ"), walks);
    teardown(&f);
}

static void gc__settles_a_row_that_only_one_replica_has(void **state)
{
    (void)state;
    for (uint32_t slot = 0; slot < 3; slot++)
        row_cluster_run(3, 3, leave_row_on_one, &slot);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(gc__settles_a_row_that_only_one_replica_has)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
