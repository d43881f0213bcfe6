/* The setting that shortens timers for tests. */
#include <stdlib.h>

#include "base/timer_override.h"
#include "tests/lib/test.h"

static void timer_override__shortens_only_the_named_timers(void **state)
{
    (void)state;
    assert_int_equal(unsetenv("RINGSTACK_TIMERS"), 0);
    assert_int_equal(timer_override_s("stalled", 600), 600);
    assert_int_equal(setenv("RINGSTACK_TIMERS", "stalled=0,unpack-idle=6", 1), 0);
    assert_int_equal(timer_override_s("stalled", 600), 0);
    assert_int_equal(timer_override_s("unpack-idle", 600), 6);
    assert_int_equal(timer_override_s("unpack", 600), 600);
}

static void timer_override__ignores_longer_times_and_nonsense(void **state)
{
    static const char *const settings[] = {"a=601", "a=4294967297", "a=-1", "a=2s", "a=", "a", ",,=", ""};

    (void)state;
    for (uint32_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        assert_int_equal(setenv("RINGSTACK_TIMERS", settings[i], 1), 0);
        assert_int_equal(timer_override_s("a", 600), 600);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(timer_override__shortens_only_the_named_timers),
        cmocka_unit_test(timer_override__ignores_longer_times_and_nonsense),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
