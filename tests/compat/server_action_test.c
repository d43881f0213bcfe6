/* Fixed samples of a crash in a server's history (docs/formats/activity.md) keep their meaning. */
#include "base/record.h"
#include "proto/server.pb-c.h"
#include "tests/lib/test.h"

static void expect(struct slice bytes, Rs__NovaCrashOutcome outcome)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__NovaAction *action = RECORD_UNPACK(&arena, rs__nova_action, bytes);
    assert_string_equal(action->action, "crash");
    assert_int_equal(action->crash_outcome, outcome);
    arena_done(&arena);
}

static void crash__says_whether_a_restart_followed(void **state)
{
    (void)state;
    expect(SLICE("\052\005crash"), RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_UNSTATED);
    expect(SLICE("\052\005crash\120\001"), RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_RESTARTED);
    expect(SLICE("\052\005crash\120\002"), RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_LEFT_OFF);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(crash__says_whether_a_restart_followed)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
