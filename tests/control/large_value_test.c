/* tests/control/large_value_test.c - rings of 2^20 partitions and 10,000 drives, in and out of the store. */
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "control/large_txn.h"
#include "control/large_value.h"
#include "ring/builder.h"
#include "tests/lib/control_face.h"
#include "tests/lib/test.h"

#define KEY SLICE("ring/test")

static struct slice noise(struct control_face *f, size_t size)
{
    uint8_t *bytes = arena_alloc(&f->arena, size);

    env_random(f->env, bytes, size);
    return slice_of(bytes, size);
}

static int put(struct control *control, struct slice value)
{
    const struct control_op op = {.kind = CONTROL_PUT, .key = KEY, .value = value};
    return large_value_txn(control, NULL, 0, &op, 1, true);
}

static bool holds(struct control_face *f, struct slice value)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(large_value_get(f->control, KEY, &arena, &entry), 0);
    bool same = slice_equal(entry.value, value);
    arena_done(&arena);
    return same;
}

static uint32_t count_pieces(struct control_face *f)
{
    struct control_entry *entries;
    uint64_t revision;
    uint32_t count;

    assert_int_equal(
        control_prefix(f->control, SLICE(LARGE_VALUE_PIECES), &f->arena, &entries, &count, &revision), 0);
    return count;
}

/* Placing so many partitions takes a while, so all faces get the same file. */
static struct slice ring_file;

static int make_ring(void **state)
{
    const struct builder_options options = {.part_power = 20, .replicas = 3, .hash_seed = 9};
    struct builder *builder;
    struct ring *ring;
    uint8_t *data;
    size_t size;

    (void)state;
    assert_int_equal(builder_new(&options, &builder, NULL), 0);
    for (uint16_t id = 0; id < 10000; id++) {
        char name[16];
        snprintf(name, sizeof name, "d%u", id);
        const struct ring_device device = {.id = id,
                                           .region = 1,
                                           .zone = id / 2000u,
                                           .node = id / 20u,
                                           .weight = 100,
                                           .host = name,
                                           .name = name};
        assert_int_equal(builder_add(builder, &device, NULL, NULL), 0);
    }
    assert_int_equal(builder_rebalance(builder, &(struct builder_rebalance){.now = 1, .seed = 1}, NULL, NULL),
                     0);
    assert_int_equal(ring_make(builder, 1, NULL, &ring, NULL), 0);
    assert_int_equal(ring_encode(ring, &data, &size, NULL), 0);
    ring_file = slice_of(data, size);
    ring_unref(ring);
    builder_free(builder);
    return 0;
}

static int free_ring(void **state)
{
    (void)state;
    free((void *)(uintptr_t)ring_file.data);
    return 0;
}

static void ring__of_ten_thousand_drives_comes_back(struct control_face *f)
{
    struct control_entry entry;
    struct ring *ring;

    assert_int_equal(put(f->control, ring_file), 0);
    assert_int_equal(large_value_get(f->control, KEY, &f->arena, &entry), 0);
    assert_int_equal(ring_parse(entry.value, &ring, NULL), 0);
    assert_int_equal(ring_partitions(ring), 1 << 20);
    assert_int_equal(ring_device_end(ring), 10000);
    ring_unref(ring);
}

static void crash__at_every_step_leaves_the_old_or_the_new(struct control_face *f)
{
    const struct slice values[] = {noise(f, CONTROL_VALUE_MAX + 1), noise(f, CONTROL_VALUE_MAX + 2)};
    int present = 0, point = 0;

    assert_int_equal(put(f->control, values[present]), 0);
    for (bool survived = false; !survived; point++) {
        struct mortal writer = mortal_of(f, point / 2, point % 2);
        int rc = put(&writer.base, values[!present]);
        bool done = holds(f, values[!present]);

        assert_true(rc == -E_UNSURE || (rc == 0) == done);
        assert_true(done || holds(f, values[present]));
        present ^= done;
        survived = !writer.dead;
    }
    assert_int_equal(point, 9);
    assert_int_equal(count_pieces(f), 3); /* Two, and the writer's mark. */
    assert_int_equal(put(f->control, SLICE("small")), 0);
    assert_int_equal(count_pieces(f), 0);
}

static void reader__of_a_replaced_value_gets_the_newer(struct control_face *f)
{
    const struct slice newer = noise(f, CONTROL_VALUE_MAX + 1);
    struct control_entry entry;

    assert_int_equal(put(f->control, noise(f, newer.size)), 0);
    assert_int_equal(control_get(f->control, KEY, &f->arena, &entry), 0);
    assert_int_equal(put(f->control, noise(f, newer.size)), 0);
    assert_int_equal(put(f->control, newer), 0); /* In the first one's slot. */
    assert_int_equal(large_value_resolve(f->control, &f->arena, &entry), 0);
    assert_true(slice_equal(entry.value, newer));

    assert_int_equal(
        control_put(f->control, SLICE(LARGE_VALUE_PIECES "ring/test/0/0"), noise(f, CONTROL_VALUE_MAX), NULL),
        0);
    assert_int_equal(large_value_get(f->control, KEY, &f->arena, &entry), -E_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTROL_FACE_TESTS(ring__of_ten_thousand_drives_comes_back),
        CONTROL_FACE_TESTS(crash__at_every_step_leaves_the_old_or_the_new),
        CONTROL_FACE_TEST(reader__of_a_replaced_value_gets_the_newer, CONTROL_FACE_EMBEDDED),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, make_ring, free_ring);
}
