/* Goal: retention follows Proxmox's prune rules and never leaves a schedule without its newest good point.
 * Method: a worked example, and random histories against a plain model that names periods by strftime(). */
#include "compute/backup/retention.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/rng.h"
#include "compute/backup/calendar.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

enum { POINTS = 120, NAME_MAX_BYTES = 32 };
#define NEW_YEAR_2027 INT64_C(1798761600)

static void period_name(int rule, const struct retention_point *points, uint32_t i, char name[NAME_MAX_BYTES])
{
    static const char *const formats[KEEP_RULES] = {"", "%F %H", "%F", "%G %V", "%Y %m", "%Y"};
    time_t time = (time_t)points[i].time_s;
    struct tm date;

    if (rule == KEEP_LAST)
        snprintf(name, NAME_MAX_BYTES, "%u", i);
    else
        assert_compare(strftime(name, NAME_MAX_BYTES, formats[rule], gmtime_r(&time, &date)), >, 0);
}

static bool is_among(char names[][NAME_MAX_BYTES], uint32_t count, const char *name)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

enum mark { UNMARKED, KEPT, REMOVED };

static void model_rule(int rule, int64_t keep, const struct retention_point *points, uint32_t count,
                       enum mark *marks)
{
    char covered[POINTS][NAME_MAX_BYTES], chosen[POINTS][NAME_MAX_BYTES], name[NAME_MAX_BYTES];
    uint32_t covered_count = 0, chosen_count = 0;

    for (uint32_t i = 0; i < count; i++)
        if (marks[i] == KEPT)
            period_name(rule, points, i, covered[covered_count++]);
    for (uint32_t i = 0; i < count; i++) {
        period_name(rule, points, i, name);
        if (points[i].kind != RETENTION_GOOD || marks[i] != UNMARKED ||
            is_among(covered, covered_count, name))
            continue;
        if (is_among(chosen, chosen_count, name)) {
            marks[i] = REMOVED;
        } else if (chosen_count < keep) {
            marks[i] = KEPT;
            memcpy(chosen[chosen_count++], name, NAME_MAX_BYTES);
        }
    }
}

static void draw_rules(struct rng *rng, int64_t keep[KEEP_RULES])
{
    for (int rule = 0; rule < KEEP_RULES; rule++)
        keep[rule] = rng_chance(rng, 1, 2) ? (int64_t)rng_below(rng, 6) : 0;
    keep[rng_below(rng, KEEP_RULES)] += 1;
}

/* With outages, and a clock that is sometimes set back. */
static int64_t draw_step(struct rng *rng, uint64_t interval)
{
    if (rng_chance(rng, 1, 30))
        return (int64_t)rng_below(rng, (uint64_t)90 * CALENDAR_DAY_S) * (rng_chance(rng, 1, 3) ? -1 : 1);
    return (int64_t)interval;
}

static uint32_t drop_unkept(struct retention_point *points, uint32_t count)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < count; i++)
        if (points[i].keep)
            points[kept++] = points[i];
    return kept;
}

static void check_marks(const int64_t keep[KEEP_RULES], const struct retention_point *points, uint32_t count)
{
    enum mark marks[POINTS] = {0};
    int64_t room = 0, good = 0, failed = 0;

    for (int rule = 0; rule < KEEP_RULES; rule++) {
        model_rule(rule, keep[rule], points, count, marks);
        room += keep[rule];
    }
    for (uint32_t i = 0; i < count; i++) {
        if (points[i].kind == RETENTION_FAILED)
            assert_int_equal(points[i].keep, failed++ < RETENTION_FAILURES);
        else if (good == 0)
            assert_true(points[i].keep); /* The newest good one, and all that is left of newer ones. */
        if (points[i].kind == RETENTION_GOOD) {
            assert_int_equal(points[i].keep, marks[i] == KEPT);
            good += points[i].keep;
        }
    }
    assert_compare(good, <=, room);

    /* Damage may turn out to be an outage, so it must not cost a point that the rules would have kept. */
    struct retention_point healed[POINTS];
    memcpy(healed, points, count * sizeof *points);
    memset(marks, 0, sizeof marks);
    for (uint32_t i = 0; i < count; i++)
        if (healed[i].kind == RETENTION_DAMAGED)
            healed[i].kind = RETENTION_GOOD;
    for (int rule = 0; rule < KEEP_RULES; rule++)
        model_rule(rule, keep[rule], healed, count, marks);
    for (uint32_t i = 0; i < count; i++)
        assert_true(points[i].kind != RETENTION_DAMAGED || marks[i] != KEPT || points[i].keep);
}

static void history__matches_the_model_after_each_run(void **state)
{
    static const uint64_t intervals[] = {900, 21600, 86400, 604800};

    (void)state;
    for (uint64_t seed = 0; seed < TEST_SEEDS(120); seed++) {
        struct retention_point points[POINTS];
        int64_t keep[KEEP_RULES], now = NEW_YEAR_2027 - (int64_t)20 * CALENDAR_DAY_S;
        uint32_t count = 0, failing = 0;
        struct rng rng;

        rng_init(&rng, seed, 0);
        draw_rules(&rng, keep);
        for (uint32_t run = 0; run < POINTS; run++) {
            now += draw_step(&rng, intervals[seed % 4]);
            failing = failing == 0 && rng_chance(&rng, 1, 25) ? 20 : failing;
            memmove(points + 1, points, count++ * sizeof points[0]);
            points[0] =
                (struct retention_point){.time_s = now, .kind = failing ? RETENTION_FAILED : RETENTION_GOOD};
            failing -= failing > 0;
            uint64_t victim = rng_below(&rng, (uint64_t)20 * count);
            if (victim < count && points[victim].kind == RETENTION_GOOD)
                points[victim].kind = RETENTION_DAMAGED;
            retention_mark(keep, points, count);
            check_marks(keep, points, count);
            count = drop_unkept(points, count);
        }
    }
}

/* Daily runs up to Friday, 1 January 2027, pruned after each. */
static void daily_weekly_monthly__by_example(void **state)
{
    const int64_t keep[KEEP_RULES] = {[KEEP_DAILY] = 3, [KEEP_WEEKLY] = 2, [KEEP_MONTHLY] = 2};
    static const char *const wanted[] = {"2027-01-01", "2026-12-31", "2026-12-30", "2026-12-27",
                                         "2026-12-20", "2026-11-29", "2026-10-25"};
    struct retention_point points[POINTS];
    char name[NAME_MAX_BYTES];
    uint32_t count = 0;

    (void)state;
    for (int64_t day = 200; day >= 0; day--) {
        memmove(points + 1, points, count++ * sizeof points[0]);
        points[0] = (struct retention_point){.time_s = NEW_YEAR_2027 - day * CALENDAR_DAY_S};
        retention_mark(keep, points, count);
        count = drop_unkept(points, count);
    }
    assert_int_equal(count, sizeof wanted / sizeof wanted[0]);
    for (uint32_t i = 0; i < count; i++) {
        period_name(KEEP_DAILY, points, i, name);
        assert_string_equal(name, wanted[i]);
    }
}

static void spans__follow_the_rules(void **state)
{
    const int64_t keep[KEEP_RULES] = {[KEEP_DAILY] = 7, [KEEP_MONTHLY] = 2}, day = CALENDAR_DAY_S;

    (void)state;
    assert_int_equal(retention_first_span_s(keep, day), 7 * day);
    assert_int_equal(retention_first_span_s(keep, 7 * day), 49 * day);
    assert_int_equal(retention_first_span_s(keep, CALENDAR_HOUR_S), day);
    assert_int_equal(retention_first_span_s(keep, 300), 24 * 300);
    assert_int_equal(retention_closing_span_s(keep, NEW_YEAR_2027, NEW_YEAR_2027 + 1), 0);
    assert_int_equal(retention_closing_span_s(keep, NEW_YEAR_2027, NEW_YEAR_2027 + day), 7 * day);
    assert_int_equal(retention_closing_span_s(keep, NEW_YEAR_2027 - day, NEW_YEAR_2027), 60 * day);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(daily_weekly_monthly__by_example),
        cmocka_unit_test(spans__follow_the_rules),
        cmocka_unit_test(history__matches_the_model_after_each_run),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
