/* Puts whose bytes have to be stored a second time. */
#include "tests/lib/cases.h"

#include "proxy/object/put_private.h"
#include "tests/lib/object_cluster.h"

enum { SIZE = 1300 * 1000 };

static void put_again__stranded_blobs_are_replaced_by_new_ones(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "a", VERSIONING_OFF);
    uint8_t *bytes = arena_alloc(&f->arena, SIZE);
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    struct object_put *put;

    object_cluster_fill(1, 0, bytes, SIZE);
    assert_int_equal(object_put_new(f->service, c, SLICE("o"), SIZE, f->soon, &f->arena, &put, NULL), 0);
    assert_int_equal(object_put_bytes(put, slice_of(bytes, SIZE), NULL), 0);
    assert_int_equal(object_put_end(put, NULL), 0);
    struct slice first = pb_slice(put->extents[0]->blob);
    put->loss.since = c->shard.config; /* A write was lost, on other replicas than the row has now. */
    assert_int_equal(object_put_commit(put, c, &meta, 0, NULL, f->soon, NULL), -E_STALE);
    assert_false(slice_equal(first, pb_slice(put->extents[0]->blob)));
    assert_int_equal(object_put_commit(put, c, &meta, 0, NULL, f->soon, NULL), 0);
    object_put_free(put);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, SIZE), 0);
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {OBJECT_CASE(put_again__stranded_blobs_are_replaced_by_new_ones)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
