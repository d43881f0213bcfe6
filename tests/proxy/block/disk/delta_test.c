/* The changes of a map, against a plain array. */
#include "proxy/block/disk/delta.h"

#include "base/rng.h"
#include "tests/lib/test.h"

/* The leaves lie on both sides of the border between two inner nodes. */
enum {
    LEAVES = 6,
    FIRST_LEAF = NODE_SPOTS - LEAVES / 2,
    BLOCKS = LEAVES * NODE_SPOTS,
    UNIT = NODE_SPOTS / 4
};

static void change_at_random(struct delta *delta, uint64_t *model, struct rng *rng)
{
    static const uint8_t sums[BLOCKS * sizeof(uint32_t)];
    uint32_t unit = rng_chance(rng, 1, 4) ? 1 : UNIT;
    uint32_t first = (uint32_t)rng_below(rng, BLOCKS / unit) * unit,
             count = (uint32_t)rng_between(rng, 1, 9) * unit;
    uint64_t block = (uint64_t)FIRST_LEAF * NODE_SPOTS + first;
    uint64_t places[] = {PLACE_HOLE, PLACE_ZERO, place_make(GROUP_SEGMENTS + rng_below(rng, 100), 0)};
    uint64_t place = places[rng_below(rng, 3)];

    if (count > BLOCKS - first)
        count = BLOCKS - first;
    if (place_stored(place))
        assert_int_equal(delta_put(delta, block, count, place, sums), 0);
    else
        assert_int_equal(delta_zero(delta, block, count, place), 0);
    for (uint32_t i = 0; i < count; i++)
        model[first + i] = place_stored(place) ? place + i : place;
}

static void compare_with_model(const struct delta *delta, const uint64_t *model)
{
    uint64_t places[NODE_SPOTS], leaves[2 * NODE_SPOTS];
    uint32_t sums[NODE_SPOTS], changed = 0, listed = delta_list_leaves(delta, 0, leaves);

    listed += delta_list_leaves(delta, 1, leaves + listed);
    for (uint32_t leaf = FIRST_LEAF; leaf < FIRST_LEAF + LEAVES; leaf++, model += NODE_SPOTS) {
        for (uint32_t i = 0; i < NODE_SPOTS; i++)
            places[i] = PLACE_UNKNOWN;
        if (memcmp(places, model, sizeof places) != 0)
            assert_true(changed < listed && leaves[changed++] == leaf);
        delta_fill(delta, leaf, 0, NODE_SPOTS, places, sums);
        assert_memory_equal(places, model, sizeof places);
    }
    assert_int_equal(listed, changed);
    assert_int_equal(delta->count, changed);
}

static void delta__is_like_a_plain_array(void **state)
{
    uint64_t model[BLOCKS];
    struct rng rng;

    (void)state;
    rng_init(&rng, 1, 1);
    for (int round = 0; round < 200; round++) {
        struct delta delta = {0};

        for (uint32_t i = 0; i < BLOCKS; i++)
            model[i] = PLACE_UNKNOWN;
        for (int step = 0; step < 20; step++) {
            change_at_random(&delta, model, &rng);
            compare_with_model(&delta, model);
        }
        delta_clear(&delta);
    }
}

static void delta__merged_is_like_one_with_all_changes(void **state)
{
    uint64_t model[BLOCKS];
    struct rng rng;

    (void)state;
    rng_init(&rng, 2, 1);
    for (int round = 0; round < 200; round++) {
        struct delta delta = {0}, later = {0};

        for (uint32_t i = 0; i < BLOCKS; i++)
            model[i] = PLACE_UNKNOWN;
        for (int step = 1; step <= 20; step++) {
            change_at_random(&later, model, &rng);
            if (step % 4)
                continue;
            assert_int_equal(delta_merge(&delta, &later), 0);
            delta_clear(&later);
            compare_with_model(&delta, model);
        }
        delta_clear(&delta);
    }
}

static void delta__zeroes_and_finds_leaves_across_roots(void **state)
{
    enum { WIDE = 3 * NODE_SPOTS };
    static const uint8_t sum[sizeof(uint32_t)];
    struct rng rng;

    (void)state;
    rng_init(&rng, 3, 1);
    for (int round = 0; round < 100; round++) {
        uint64_t model[WIDE]; /* The first block of each leaf. */
        struct delta delta = {0};
        uint32_t changed = 0, ignored;

        memset(model, UINT8_MAX, sizeof model);
        for (uint32_t step = 0; step < 20; step++) {
            uint64_t first = rng_below(&rng, WIDE - 300), count = rng_between(&rng, 1, 300),
                     leaf = rng_below(&rng, WIDE);

            assert_int_equal(delta_zero(&delta, first * NODE_SPOTS, count * NODE_SPOTS, step % 2), 0);
            while (count-- > 0)
                model[first + count] = step % 2;
            model[leaf] = place_make(GROUP_SEGMENTS, step);
            assert_int_equal(delta_put(&delta, leaf * NODE_SPOTS, 1, model[leaf], sum), 0);
        }
        for (uint64_t leaf = WIDE, written = WIDE; leaf-- > 0;) {
            uint64_t place = PLACE_UNKNOWN;

            delta_fill(&delta, leaf, 0, 1, &place, &ignored);
            assert_int_equal(place, model[leaf]);
            changed += place != PLACE_UNKNOWN;
            if (place != PLACE_UNKNOWN && place_stored(place))
                written = leaf;
            assert_in_range(delta_next_overlay(&delta, leaf, WIDE), leaf, written);
        }
        assert_int_equal(delta.count, changed);
        delta_clear(&delta);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(delta__is_like_a_plain_array),
                                       cmocka_unit_test(delta__merged_is_like_one_with_all_changes),
                                       cmocka_unit_test(delta__zeroes_and_finds_leaves_across_roots)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
