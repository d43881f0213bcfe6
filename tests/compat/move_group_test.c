/* The ID of the group of parts that a move has begun, as release 0.5 stores it. */
#include "proxy/object/move.c" // NOLINT(bugprone-suspicious-include)
#include "tests/lib/test.h"

static void group__is_resumed_only_for_its_policies(void **state)
{
    struct slice sample = SLICE("0123456789ab\x09\xf7\x82\x64");
    struct policy parts = {.index = 2}, bucket = {.index = 1};
    Rs__Extent old = {.group = true}, begun = {.group = true, .blob = pb_data(sample)};
    Rs__Extent *extents[] = {&old, &begun};
    Rs__RowValue value = {.extents = extents, .n_extents = 2};
    struct moving m = {.policy = &parts, .container.data_policy = &bucket, .object.value = &value};
    uint8_t group[UPLOAD_ID_BYTES];

    (void)state;
    assert_true(find_begun_group(&m, group));
    assert_memory_equal(group, sample.data, sample.size);
    m.policy = &bucket;
    assert_false(find_begun_group(&m, group));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(group__is_resumed_only_for_its_policies)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
