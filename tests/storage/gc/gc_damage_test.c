/* Garbage entries that a drive cannot read. */
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

static bool blank_entry(void *batch, struct slice key, struct slice value)
{
    (void)value;
    return kv_batch_put(batch, key, SLICE("")) == 0;
}

/* The index returns an entry that it cannot read as empty. */
static void gc__another_replica_collects_a_damaged_entry(struct row_cluster *c)
{
    struct kv_batch *batch = kv_batch_new();
    struct kv *kv = row_cluster_holder(c, 0)->kv;
    Rs__Extent **extents;
    struct fixture f;
    struct arena arena;

    setup(&f, c);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    size_t count = write_blob(&f, &arena, "a", &extents);
    assert_int_equal(put(c, "a", "one", extents, count, 0), 0);
    assert_int_equal(put(c, "a", "two", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    assert_int_equal(keys(row_cluster_holder(c, 0), 'g'), 1);
    assert_int_equal(kv_scan(kv, SLICE("g"), SLICE("h"), false, blank_entry, batch), 0);
    assert_int_equal(kv_write(kv, batch), 0);
    later(&f, 6);
    assert_int_not_equal(read_blob(&f, extents, count), 0);
    assert_int_equal(keys(row_cluster_holder(c, 0), 'g'), 0);
    kv_batch_free(batch);
    arena_done(&arena);
    teardown(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROW_CASE(gc__another_replica_collects_a_damaged_entry, 3),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
