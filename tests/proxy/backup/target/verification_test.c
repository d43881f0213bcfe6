/* When a backup is verified, and which one goes first. */
#include "proxy/backup/target/verification.h"

#include "tests/lib/test.h"

#define MINUTE VERIFY_MINUTE_US
#define DAY (1440 * MINUTE)
#define NOW (20000 * DAY)
#define AT_ONCE (-1)

enum { PERIOD_DAYS = 21 };

static bool is_due(const struct verification *v, int64_t now_us)
{
    return verification_is_due(v, PERIOD_DAYS, 0, now_us);
}

static void due__each_state_has_its_pause_also_after_the_clock_was_set_back(void **unused)
{
    const struct {
        struct verification v;
        int64_t pause;
        bool ends_by_answer, ends_by_request;
    } cases[] = {
        {{.verified_us = NOW}, PERIOD_DAYS * DAY, false, false},
        {{.verified_us = NOW, .failed = true}, PERIOD_DAYS * DAY, false, false},
        {{.verified_us = 0}, AT_ONCE, true, true},
        {{.verified_us = NOW, .under_way = true}, AT_ONCE, true, true},
        {{.verified_us = NOW, .under_way = true, .suspect = true}, AT_ONCE, true, true},
        {{.verified_us = 0, .failed = true}, 10 * MINUTE, true, true},
        {{.verified_us = NOW, .under_way = true, .failed = true}, 10 * MINUTE, true, true},
        {{.verified_us = 0, .skipped = true}, 3 * DAY, false, true},
        {{.verified_us = NOW, .skipped = true, .suspect = true}, 3 * DAY, false, true},
        {{.verified_us = NOW, .suspect = true}, MINUTE, false, true},
        {{.verified_us = 0, .suspect = true}, AT_ONCE, true, true},
        {{.verified_us = 0, .unusable = true, .failed = true}, MINUTE, false, true},
    };

    (void)unused;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct verification v = cases[i].v;
        int64_t pause = cases[i].pause;

        v.tried_us = NOW;
        assert_int_equal(is_due(&v, NOW + pause), pause == AT_ONCE);
        assert_int_equal(is_due(&v, NOW - pause), pause == AT_ONCE);
        assert_true(is_due(&v, NOW + pause + 1));
        assert_true(is_due(&v, NOW - pause - 1));
        assert_int_equal(verification_is_due(&v, PERIOD_DAYS, NOW, NOW + 1), pause == AT_ONCE);
        assert_int_equal(verification_is_due(&v, PERIOD_DAYS, NOW + 1, NOW + 1), cases[i].ends_by_request);
        v.answered_us = NOW + 1;
        assert_int_equal(is_due(&v, NOW), pause == AT_ONCE);
        assert_int_equal(is_due(&v, NOW + 1), cases[i].ends_by_answer);
    }
}

static void due__the_pauses_after_damage_double_up_to_a_week(void **unused)
{
    struct verification v = {.unusable = true, .tried_us = NOW + MINUTE};

    (void)unused;
    for (int64_t doubled = MINUTE; doubled < 100 * DAY; doubled *= 2) {
        v.damage_age_us = v.tried_us - NOW;
        int64_t due_us = v.tried_us + (doubled < 7 * DAY ? doubled : 7 * DAY);
        assert_false(is_due(&v, due_us));
        assert_true(is_due(&v, due_us + 1));
        v.tried_us = due_us;
    }
}

static void presence__a_failed_check_waits_for_six_hours_or_a_request(void **unused)
{
    struct verification v = {0};

    (void)unused;
    assert_false(verification_presence_is_due(&v, NOW, NOW));
    v.wants_presence = true;
    assert_true(verification_presence_is_due(&v, 0, NOW));
    v.presence_tried_us = NOW;
    assert_false(verification_presence_is_due(&v, NOW, NOW + 360 * MINUTE));
    assert_true(verification_presence_is_due(&v, 0, NOW + 361 * MINUTE));
    assert_true(verification_presence_is_due(&v, 0, NOW - 361 * MINUTE));
    assert_true(verification_presence_is_due(&v, NOW + 1, NOW + 1));
}

static void order__backups_take_turns_and_unusable_ones_go_last(void **unused)
{
    const struct verification sorted[] = {{.parts_done = 1},    {.taken_us = NOW}, {0},
                                          {.verified_us = NOW}, {.tried_us = NOW}, {.unusable = true}};

    (void)unused;
    for (size_t a = 0; a < sizeof sorted / sizeof *sorted; a++)
        for (size_t b = 0; b < sizeof sorted / sizeof *sorted; b++)
            assert_int_equal(verification_goes_before(&sorted[a], &sorted[b]), a < b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(due__each_state_has_its_pause_also_after_the_clock_was_set_back),
        cmocka_unit_test(due__the_pauses_after_damage_double_up_to_a_week),
        cmocka_unit_test(presence__a_failed_check_waits_for_six_hours_or_a_request),
        cmocka_unit_test(order__backups_take_turns_and_unusable_ones_go_last),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
