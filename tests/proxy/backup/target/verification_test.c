/* When a backup is verified, in each state. */
#include "proxy/backup/target/verification.h"

#include "tests/lib/test.h"

#define MINUTE VERIFY_MINUTE_US
#define DAY (1440 * MINUTE)
#define NOW (20000 * DAY)

static struct verification make_verification(enum verify_state state)
{
    return (struct verification){.state = state, .period_days = 21, .verified_us = NOW, .tried_us = NOW};
}

static void due__each_state_has_its_pause_also_after_the_clock_was_set_back(void **unused)
{
    const int64_t pauses[VERIFY_STATES] = {[VERIFY_CURRENT] = 21 * DAY,
                                           [VERIFY_FAILED] = 10 * MINUTE,
                                           [VERIFY_SKIPPED] = 3 * DAY,
                                           [VERIFY_DAMAGED] = MINUTE};

    (void)unused;
    for (enum verify_state state = 0; state < VERIFY_STATES; state++) {
        struct verification v = make_verification(state);

        assert_int_equal(verification_is_due(&v, NOW + pauses[state]), pauses[state] == 0);
        assert_int_equal(verification_is_due(&v, NOW - pauses[state]), pauses[state] == 0);
        assert_true(verification_is_due(&v, NOW + pauses[state] + 1));
        assert_true(verification_is_due(&v, NOW - pauses[state] - 1));
        v.target_answered = true;
        assert_int_equal(verification_is_due(&v, NOW), pauses[state] == 0 || state == VERIFY_FAILED);
        v.requested = true;
        assert_int_equal(verification_is_due(&v, NOW), state != VERIFY_CURRENT);
    }
}

static void due__the_pauses_after_damage_double_up_to_a_week(void **unused)
{
    struct verification v = make_verification(VERIFY_DAMAGED);

    (void)unused;
    v.tried_us += MINUTE;
    for (int64_t pause = MINUTE; pause < 100 * DAY; pause *= 2) {
        v.damage_age_us = v.tried_us - NOW;
        int64_t due_us = verification_due_us(&v, v.tried_us);
        assert_int_equal(due_us - v.tried_us, pause < 7 * DAY ? pause : 7 * DAY);
        v.tried_us = due_us;
    }
}

static enum verify_state move(enum verify_state state, enum verify_event event)
{
    struct verification v = make_verification(state);

    verification_move(&v, event);
    return v.state;
}

static void moves__no_trouble_makes_a_backup_current_and_no_error_makes_it_damaged(void **unused)
{
    (void)unused;
    for (enum verify_state state = 0; state < VERIFY_STATES; state++) {
        for (enum verify_event event = 0; event < VERIFY_EVENTS; event++)
            assert_int_equal(move(state, event) == VERIFY_CURRENT,
                             state == VERIFY_CURRENT && event == VERIFY_ON_ERROR);
        assert_int_equal(move(state, VERIFY_ON_ERROR) == VERIFY_DAMAGED, state == VERIFY_DAMAGED);
        assert_int_equal(move(state, VERIFY_ON_DAMAGE), VERIFY_DAMAGED);
    }
    assert_int_equal(move(VERIFY_EXPIRED, VERIFY_ON_ERROR), VERIFY_FAILED);
    assert_int_equal(move(VERIFY_UNDER_WAY, VERIFY_ON_ERROR), VERIFY_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(due__each_state_has_its_pause_also_after_the_clock_was_set_back),
        cmocka_unit_test(due__the_pauses_after_damage_double_up_to_a_week),
        cmocka_unit_test(moves__no_trouble_makes_a_backup_current_and_no_error_makes_it_damaged),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
