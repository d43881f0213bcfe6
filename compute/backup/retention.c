/* See retention.h. */
#include "compute/backup/retention.h"

#include <assert.h>
#include <time.h>

#include "base/mutant.h"
#include "compute/backup/calendar.h"

static int64_t period_of(enum retention_rule rule, int64_t time_s, uint32_t index)
{
    time_t time = (time_t)time_s;
    struct tm date = {0};

    switch (rule) {
    case KEEP_LAST:
        return index;
    case KEEP_HOURLY:
        return time_s / CALENDAR_HOUR_S;
    case KEEP_DAILY:
        return time_s / CALENDAR_DAY_S;
    case KEEP_WEEKLY:
        return (time_s - CALENDAR_MONDAY + CALENDAR_WEEK_S) / CALENDAR_WEEK_S;
    default:
        gmtime_r(&time, &date);
        return rule == KEEP_MONTHLY ? date.tm_year * 12 + date.tm_mon : date.tm_year;
    }
}

static bool is_covered(const struct retention_point *points, uint32_t count, int64_t period)
{
    for (uint32_t i = 0; i < count; i++)
        if (points[i].keep && points[i].period == period)
            return true;
    return false;
}

static void apply(enum retention_rule rule, int64_t keep, struct retention_point *points, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        points[i].period = period_of(rule, points[i].time_s, i);
    for (uint32_t i = 0; i < count && keep > 0; i++) {
        if (points[i].decided || is_covered(points, count, points[i].period))
            continue;
        points[i].keep = true;
        keep--;
        for (uint32_t k = i; k < count; k++)
            points[k].decided |= points[k].period == points[i].period;
    }
}

/* Points of a kind after 'worst' take no part. */
static void apply_all(const int64_t keep[KEEP_RULES], enum retention_kind worst,
                      struct retention_point *points, uint32_t count)
{
    int64_t rules = 0;

    for (uint32_t i = 0; i < count; i++) {
        points[i].keep = false;
        points[i].decided = points[i].kind > worst;
    }
    for (int rule = 0; rule < KEEP_RULES; rule++) {
        rules += keep[rule];
        apply((enum retention_rule)rule, keep[rule], points, count);
    }
    assert(rules > 0);
}

void retention_mark(const int64_t keep[KEEP_RULES], struct retention_point *points, uint32_t count)
{
    uint32_t failures = 0, oldest_kept = count;

    apply_all(keep, RETENTION_DAMAGED, points, count);
    for (uint32_t i = 0; i < count; i++)
        points[i].spared = points[i].keep && !named_mutant("damaged-dropped");
    apply_all(keep, RETENTION_GOOD, points, count);
    for (uint32_t i = 0; i < count; i++)
        if (points[i].keep)
            oldest_kept = i;
    for (uint32_t i = 0; i < count; i++) {
        if (points[i].kind == RETENTION_GOOD)
            points[i].keep |= points[i].spared;
        else if (points[i].kind == RETENTION_DAMAGED)
            points[i].keep = i < oldest_kept || points[i].spared;
        else if (points[i].kind == RETENTION_FAILED)
            points[i].keep = failures++ < RETENTION_FAILURES;
    }
}

enum { UNKEPT_RUNS_MAX = 24 /* Points that only their dates keep. */ };

static const int64_t period_s[KEEP_RULES] = {[KEEP_HOURLY] = CALENDAR_HOUR_S,
                                             [KEEP_DAILY] = CALENDAR_DAY_S,
                                             [KEEP_WEEKLY] = CALENDAR_WEEK_S,
                                             [KEEP_MONTHLY] = INT64_C(30) * CALENDAR_DAY_S,
                                             [KEEP_YEARLY] = INT64_C(365) * CALENDAR_DAY_S};

/* A rule whose period is no longer than the interval keeps the point of every run. */
int64_t retention_first_span_s(const int64_t keep[KEEP_RULES], int64_t interval_s)
{
    int64_t runs = 0;

    for (int rule = 0; rule < KEEP_RULES; rule++)
        if (period_s[rule] <= interval_s)
            runs += keep[rule];
    if (runs)
        return runs * interval_s;
    int64_t span_s = keep[KEEP_HOURLY] ? CALENDAR_HOUR_S : CALENDAR_DAY_S;
    if (span_s > UNKEPT_RUNS_MAX * interval_s)
        return UNKEPT_RUNS_MAX * interval_s;
    return interval_s > span_s ? interval_s : span_s;
}

int64_t retention_closing_span_s(const int64_t keep[KEEP_RULES], int64_t time_s, int64_t next_s)
{
    int64_t span_s = 0;

    for (enum retention_rule rule = KEEP_HOURLY; rule < KEEP_RULES; rule++)
        if (period_of(rule, time_s, 0) != period_of(rule, next_s, 0) && keep[rule] * period_s[rule] > span_s)
            span_s = keep[rule] * period_s[rule];
    return span_s;
}
