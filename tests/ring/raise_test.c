/* Goal: an index ring gains replicas by way of a joint epoch, keeps its name, and claims no more than it has. */
#include "tests/lib/test.h"

#include <stdlib.h>

#include "ring/builder.h"
#include "ring/tolerance.h"

enum { DRIVES = 6, AT_VERSION = 8 };

/* As they come back from their files. */
static struct ring *next_ring(struct builder **builder, const struct ring *last, uint8_t version)
{
    struct ring *ring;
    uint8_t *data;
    size_t size;

    assert_int_equal(builder_encode(*builder, &data, &size, NULL), 0);
    assert_int_equal(data[AT_VERSION], version);
    builder_free(*builder);
    assert_int_equal(builder_parse(slice_of(data, size), builder, NULL), 0);
    free(data);
    if (last)
        assert_int_equal(builder_follow(*builder, last, NULL), 0);
    assert_int_equal(builder_rebalance(*builder, &(struct builder_rebalance){0}, NULL, NULL), 0);
    assert_int_equal(ring_make(*builder, last ? ring_epoch(last) + 1 : 1, last, &ring, NULL), 0);
    assert_int_equal(ring_encode(ring, &data, &size, NULL), 0);
    assert_int_equal(data[AT_VERSION], version);
    ring_unref(ring);
    assert_int_equal(ring_parse(slice_of(data, size), &ring, NULL), 0);
    free(data);
    return ring;
}

static void add_drives(struct builder *builder, unsigned from, unsigned to)
{
    static const char *const names[DRIVES] = {"a", "b", "c", "d", "e", "f"};

    for (unsigned id = from; id < to; id++) {
        struct ring_device drive = {
            .id = (uint16_t)id, .weight = 100, .host = names[id % 3], .name = names[id]};

        assert_int_equal(builder_add(builder, &drive, NULL, NULL), 0);
    }
}

static bool is_in_mask(void *mask, uint16_t id)
{
    return *(unsigned *)mask >> id & 1;
}

static void check_availability(const struct ring *joint, unsigned from, unsigned to)
{
    for (unsigned up = 0; up < 1u << DRIVES; up++) {
        struct ring_drives drives = {.ctx = &up, .up = is_in_mask};
        uint32_t unavailable = 0;

        for (uint32_t partition = 0; partition < ring_partitions(joint); partition++) {
            struct ring_set set;
            unsigned old = 0, all = 0;

            ring_lookup(joint, partition, &set);
            for (unsigned i = 0; i < to; i++) {
                old += i < from && is_in_mask(&up, set.device[i]);
                all += is_in_mask(&up, set.device[i]);
            }
            unavailable += 2 * old < from || 2 * all < to;
        }
        assert_int_equal(ring_tolerance(joint, from / 2, &drives).unavailable, unavailable);
    }
}

static void check_raise(unsigned from, unsigned to)
{
    struct builder_options options = {.part_power = 6, .replicas = from, .overload = BUILDER_OVERLOAD_AUTO};
    struct builder *builder;
    struct ring *undone, *settled;

    assert_int_equal(builder_new(&options, &builder, NULL), 0);
    add_drives(builder, 0, from);
    struct ring *first = next_ring(&builder, NULL, 1);
    add_drives(builder, from, DRIVES);
    assert_int_equal(builder_raise_replicas(builder, to, NULL), 0);
    assert_int_equal(builder_raise_replicas(builder, 1, NULL), 0);
    assert_int_equal(builder_set_replicas(builder, 1, NULL), -EINVAL);

    struct ring *joint = next_ring(&builder, first, 2);
    assert_int_equal(ring_replicas(joint), from);
    assert_int_equal(ring_held_width(joint), from);
    assert_int_equal(ring_moving(joint), ring_partitions(joint) * (to - from));
    check_availability(joint, from, to);

    assert_int_equal(ring_undo(joint, 3, &undone, NULL), 0);
    for (uint32_t partition = 0; partition < ring_partitions(first); partition++) {
        struct ring_set was, is;

        ring_lookup(first, partition, &was);
        ring_lookup(undone, partition, &is);
        assert_int_equal(is.count, from);
        assert_memory_equal(is.device, was.device, from * sizeof is.device[0]);
    }
    ring_unref(joint);
    joint = next_ring(&builder, undone, 2);

    assert_int_equal(ring_settle(joint, 5, NULL, &settled, NULL), 0);
    assert_int_equal(ring_held_width(settled), to);
    builder_free(builder);
    assert_int_equal(builder_of_ring(settled, &builder, NULL), 0);
    struct ring *later = next_ring(&builder, settled, 2);
    assert_int_equal(ring_replicas(later), from);
    assert_int_equal(ring_held_width(later), to);

    builder_free(builder);
    ring_unref(first);
    ring_unref(joint);
    ring_unref(undone);
    ring_unref(settled);
    ring_unref(later);
}

static void raise__joins_undoes_and_settles(void **state)
{
    (void)state;
    check_raise(1, 3);
    check_raise(1, 5);
    check_raise(3, 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(raise__joins_undoes_and_settles)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
