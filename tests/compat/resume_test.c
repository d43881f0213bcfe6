/* How far a copy of an image and a rebalance are, as release 0.5 stores it. */
#include "base/slice.h"
#include "compute/image/slices.h"
#include "proto/cinder.pb-c.h"
#include "proto/control.pb-c.h"
#include "tests/lib/test.h"

static void volume__holds_the_position_of_a_copy(void **state)
{
    struct slice sample = SLICE("\240\13\7\252\13\3r i");
    Rs__CinderVolume *volume = rs__cinder_volume__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(volume->copied_pieces, 7);
    assert_string_equal(volume->copied_for, "r i");
    rs__cinder_volume__free_unpacked(volume, NULL);
}

static void ring_progress__holds_the_time_of_its_last_work(void **state)
{
    struct slice sample = SLICE("\60\1\70\5");
    Rs__RingProgress *progress = rs__ring_progress__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(progress->advanced_s, 5);
    rs__ring_progress__free_unpacked(progress, NULL);
}

static void unpacking__resumes_by_the_size_of_its_target(void **state)
{
    const uint64_t mib = 1 << 20, gib = 1 << 30;
    const struct image_slices slices = {.file_bytes = 64 * mib, .disk_bytes = 9 * gib};

    (void)state;
    assert_int_equal(image_slice_end(&slices, 2 * gib), 4 * gib);
    assert_int_equal(image_slice_unfinished(&slices, 4 * gib), 2 * gib);
    assert_int_equal(image_slice_end(&slices, 8 * gib), 9 * gib - mib);
    assert_int_equal(image_slice_unfinished(&slices, 9 * gib - mib), 8 * gib);
    assert_int_equal(image_slice_end(&slices, 9 * gib - mib), 9 * gib);
    assert_int_equal(image_slice_unfinished(&slices, 9 * gib), 0); /* As release 0.4 leaves it. */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(unpacking__resumes_by_the_size_of_its_target),
                                       cmocka_unit_test(volume__holds_the_position_of_a_copy),
                                       cmocka_unit_test(ring_progress__holds_the_time_of_its_last_work)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
