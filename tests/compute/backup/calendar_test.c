/* Goal: schedules read their times as people write them, and run once for each slot whatever the clock does. */
#include "compute/backup/calendar.h"

#include <string.h>

#include "base/rng.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#define NEW_YEAR_2027 INT64_C(1798761600) /* A Friday. */

static void texts__are_read_and_written_back(void **state)
{
    static const char *const rows[][4] = {
        {"5m", "0:05", "5m", "00:05"},           {"90 min", "23:59", "90m", "23:59"},
        {"hourly", "00:30", "1h", "00:30"},      {"24h", "02:30", "1d", "02:30"},
        {"Weekly", "Sunday", "1w", "sun 00:00"}, {"2 weeks", "thu 4:00", "2w", "thu 04:00"},
        {"7d", "12:00", "1w", "mon 12:00"},
    };
    char text[CALENDAR_TEXT_MAX];
    struct calendar c;
    bool has_day;

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_true(calendar_parse_every(rows[i][0], &c.interval_s));
        assert_true(calendar_parse_at(rows[i][1], &c.offset_s, &has_day));
        calendar_every_text(c, text);
        assert_string_equal(text, rows[i][2]);
        calendar_at_text(c, text);
        assert_string_equal(text, rows[i][3]);
    }
}

static void nonsense__is_refused(void **state)
{
    static const char *const intervals[] = {"",    "w",   "0",       "4m",          "330s",
                                            "53w", "-1d", "1 month", "99999999999w"};
    static const char *const times[] = {"",    "2",       "24:00",   "02:60",   "2:3",
                                        ":30", "s 02:00", "sundays", "02:30 pm"};
    int64_t value;
    bool has_day;

    (void)state;
    for (size_t i = 0; i < sizeof intervals / sizeof intervals[0]; i++)
        if (calendar_parse_every(intervals[i], &value))
            fail_msg("'%s' is an interval", intervals[i]);
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
        if (calendar_parse_at(times[i], &value, &has_day))
            fail_msg("'%s' is a time", times[i]);
}

static void weekly__runs_on_its_day(void **state)
{
    struct calendar sunday = {.interval_s = CALENDAR_WEEK_S};
    bool has_day;

    (void)state;
    assert_true(calendar_parse_at("sun 02:00", &sunday.offset_s, &has_day) && has_day);
    assert_int_equal(calendar_slot(sunday, NEW_YEAR_2027), NEW_YEAR_2027 - 5 * CALENDAR_DAY_S + 7200);
}

static void steps__repeat_no_slot_and_leave_no_long_gap(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < TEST_SEEDS(300); seed++) {
        struct rng rng;
        rng_init(&rng, seed, 0);
        const struct calendar c = {(int64_t)rng_between(&rng, 5, 3000) * 60,
                                   (int64_t)rng_below(&rng, 1440) * 60};
        int64_t now = NEW_YEAR_2027, peak = now, last = calendar_slot(c, now), quiet = 0;

        for (int i = 0; i < 500; i++) {
            int64_t step = (int64_t)rng_below(&rng, (uint64_t)c.interval_s / 4);
            now += step;
            quiet += step;
            if (rng_chance(&rng, 1, 40)) {
                int64_t size = rng_chance(&rng, 1, 2) ? c.interval_s : 300 * c.interval_s;
                now += (int64_t)rng_below(&rng, (uint64_t)size * 2) - size;
                quiet = 0;
            }
            peak = now > peak ? now : peak;
            enum calendar_step what = calendar_step(c, last, now);
            if (what == CALENDAR_REWIND)
                assert_compare(peak - now, >, c.interval_s);
            if (what == CALENDAR_RUN)
                assert_compare(calendar_slot(c, now), >, last);
            if (what != CALENDAR_WAIT) {
                last = calendar_slot(c, now);
                quiet = 0;
            }
            assert_int_equal(calendar_step(c, last, now), CALENDAR_WAIT);
            assert_compare(quiet, <, 2 * c.interval_s);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts__are_read_and_written_back),
        cmocka_unit_test(nonsense__is_refused),
        cmocka_unit_test(weekly__runs_on_its_day),
        cmocka_unit_test(steps__repeat_no_slot_and_leave_no_long_gap),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
