/* Replicas that a ring is still gaining hold nothing, so they make no quorum. */
#include "tests/lib/test.h"

#include "storage/repair/quorum.h"

static bool is_not(void *ctx, uint16_t device)
{
    return device != *(uint16_t *)ctx;
}

static void quorum__needs_the_only_holder_during_a_raise(void **state)
{
    struct ring_set set = {.count = 3, .device = {0, 1, 2}, .joining = {RING_NONE, 1, 2}};
    uint16_t down = 1;
    struct blob_directory directory = {.ctx = &down, .device_up = is_not};

    (void)state;
    assert_true(quorum_available(&set, &directory));
    assert_int_equal(quorum_speaker(&set, &directory), 0);
    down = 0;
    assert_false(quorum_available(&set, &directory));
    assert_int_equal(quorum_speaker(&set, &directory), RING_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(quorum__needs_the_only_holder_during_a_raise)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
