/* Gathered parts of erasure-coded objects: every range gives its own bytes, also when the reader is renewed. */
#include "proxy/object/gather.h"
#include "proxy/object/version.h"
#include "tests/lib/cases.h"
#include "tests/lib/object_cluster.h"

enum { FRAGMENT = 256 * 1024, SEGMENT = 4 * FRAGMENT, SIZE = 2 * SEGMENT + FRAGMENT + 1000, SEED = 5 };

static void put_coded(struct object_cluster *f, struct container *c, const uint8_t *bytes)
{
    static struct storage_class coded;
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    struct object_put *put;

    assert_int_equal(storage_class_parse("CODED=ec-4-2", f->policies, 2, &coded, NULL), 0);
    f->service->options.classes = &coded;
    f->service->options.class_count = 1;
    assert_int_equal(object_put_new(f->service, c, SLICE("o"), SIZE, f->soon, &f->arena, &put, NULL), 0);
    assert_int_equal(object_put_class(put, SLICE("CODED"), NULL), 0);
    assert_int_equal(object_put_bytes(put, slice_of(bytes, SIZE), NULL), 0);
    assert_int_equal(object_put_end(put, NULL), 0);
    meta.storage_class = pb_data(SLICE("CODED"));
    assert_int_equal(object_put_commit(put, c, &meta, 0, NULL, f->soon, NULL), 0);
    object_put_free(put);
}

/* Returns the number of gathers. */
static uint32_t read_range(struct object_cluster *f, const struct object *o, const uint8_t *bytes,
                           uint64_t at, uint64_t end, bool renew)
{
    struct object_gather gather = {0};
    struct object_body body;
    uint32_t gathers = 0;

    assert_int_equal(object_body_open(f->service, o, at, end - at, f->soon, &body, NULL), 0);
    for (;; gathers++) {
        assert_int_equal(object_gather_next(&gather, &body, NULL), 0);
        if (gather.count == 0)
            break;
        for (uint32_t i = 0; i < gather.count; i++) {
            assert_in_range(gather.part[i].size, 1, end - at);
            assert_memory_equal(gather.part[i].data, bytes + at, gather.part[i].size);
            at += gather.part[i].size;
        }
        if (renew)
            body.window_end = body.at;
    }
    assert_int_equal(at, end);
    object_gather_done(&gather);
    object_body_close(&body);
    return gathers;
}

static void gather__gives_each_range_one_segment_at_a_time(struct object_cluster *f)
{
    static const uint64_t borders[] = {0, 1, FRAGMENT, FRAGMENT + 1, SEGMENT - 1, SEGMENT, SIZE - 1, SIZE};
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    uint8_t *bytes = arena_alloc(&f->arena, SIZE);
    struct object o;

    object_cluster_fill(SEED, 0, bytes, SIZE);
    put_coded(f, c, bytes);
    assert_int_equal(object_read_version(f->service, c, SLICE("o"), &(struct version_ref){0}, ROW_FULL,
                                         f->soon, &f->arena, &o, NULL),
                     0);
    for (size_t from = 0; from < sizeof borders / sizeof borders[0]; from++) {
        for (size_t to = from + 1; to < sizeof borders / sizeof borders[0]; to++) {
            uint64_t segments = (borders[to] - 1) / SEGMENT - borders[from] / SEGMENT + 1;

            assert_int_equal(read_range(f, &o, bytes, borders[from], borders[to], false), segments);
            assert_int_equal(read_range(f, &o, bytes, borders[from], borders[to], true), segments);
        }
    }
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        OBJECT_CASE(gather__gives_each_range_one_segment_at_a_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
