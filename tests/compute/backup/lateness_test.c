/* When a schedule counts as late. */
#include "base/env_kernel.h"
#include "compute/backup/private.h"
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

enum { DAY_S = 86400 };

static enum schedule_state state_after_outage(struct env *env, int64_t extra_run_age_s)
{
    int64_t now = env_wall(env) / NS_PER_S;
    struct recovery recovery = {.rest.env = env};
    Rs__RecoverySchedule schedule = RS__RECOVERY_SCHEDULE__INIT;
    const char *why = NULL;

    schedule.enabled = true;
    schedule.interval_s = DAY_S;
    schedule.last_slot = now - INT64_C(11) * DAY_S;
    schedule.extra_run_at = (now - extra_run_age_s) * 1000000;
    assert_int_equal(mirror_init(&recovery.rest.mirror, env, NULL, recovery_api.records, recovery_api.kinds,
                                 recovery_api.kind_count),
                     0);
    enum schedule_state state = schedule_state(&recovery, &schedule, &why);
    mirror_done(&recovery.rest.mirror);
    return state;
}

static void check_states(struct env *env, void *arg)
{
    (void)arg;
    assert_int_equal(state_after_outage(env, 1), SCHEDULE_OK);
    assert_int_equal(state_after_outage(env, INT64_C(2) * DAY_S), SCHEDULE_LATE);
    assert_int_equal(state_after_outage(env, -DAY_S), SCHEDULE_LATE); /* The clock was set back. */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("requested_run__makes_up_for_missed_slots", .on_kernel = check_states)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
