/* tests/compute/server/hypervisor/migrate_progress_test.c - which live migrations are given more time. */
#include "compute/server/hypervisor/migrate_progress.h"

#include "tests/lib/test.h"

static bool advances(uint64_t memory_gib, uint64_t from_gib, uint64_t to_gib)
{
    struct guest_progress before = {.total = memory_gib << 30, .done = from_gib << 30};
    struct guest_progress now = {.total = memory_gib << 30, .done = to_gib << 30};

    return migration_has_advanced(&before, &now);
}

static void migration__advances_until_it_stands_still_or_does_not_converge(void **state)
{
    (void)state;
    assert_true(advances(512, 200, 201));
    assert_true(advances(512, 2000, 2001));
    assert_false(advances(512, 200, 200));
    assert_false(advances(4, 200, 201));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(migration__advances_until_it_stands_still_or_does_not_converge)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
