/* Which shards the background work of a drive visits. */
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

static void gc__compares_an_emptied_shard_only_when_it_has_rows_again(struct row_cluster *c)
{
    struct fixture f;

    setup(&f, c);
    assert_int_equal(put(c, "a", "one", NULL, 0, 0), 0);
    assert_int_equal(erase(c, "a"), 0);
    later(&f, 4);
    int64_t compared = counter_value("repair_shards_compared");
    later(&f, 3);
    assert_int_equal(counter_value("repair_shards_compared"), compared);

    /* The first replica stays empty, so another must see to the repair. */
    row_cluster_down(row_cluster_holder(c, 0));
    assert_int_equal(put(c, "b", "two", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    row_cluster_up(row_cluster_holder(c, 0));
    later(&f, 4);
    assert_int_equal(keys(row_cluster_holder(c, 0), 'r'), 1);
    teardown(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROW_CASE(gc__compares_an_emptied_shard_only_when_it_has_rows_again, 3),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
