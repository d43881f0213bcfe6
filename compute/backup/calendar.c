/* See calendar.h. */
#include "compute/backup/calendar.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"
#include "base/typed.h"

static const char *const days[] = {"monday", "tuesday",  "wednesday", "thursday",
                                   "friday", "saturday", "sunday"};

static bool parse_weeks(const char *text, uint64_t *ret_s)
{
    size_t digits = strspn(text, "0123456789");
    const char *unit = text + digits + strspn(text + digits, " ");
    uint64_t weeks;

    if (strcasecmp(unit, "w") != 0 && strcasecmp(unit, "week") != 0 && strcasecmp(unit, "weeks") != 0)
        return false;
    if (digits > 4 || !slice_u64(slice_of(text, digits), &weeks))
        return false;
    *ret_s = weeks * CALENDAR_WEEK_S;
    return true;
}

bool calendar_parse_every(const char *text, int64_t *ret_interval_s)
{
    uint64_t seconds;

    if (strcasecmp(text, "hourly") == 0 || strcasecmp(text, "hour") == 0)
        seconds = CALENDAR_HOUR_S;
    else if (strcasecmp(text, "daily") == 0 || strcasecmp(text, "day") == 0)
        seconds = CALENDAR_DAY_S;
    else if (strcasecmp(text, "weekly") == 0 || strcasecmp(text, "week") == 0)
        seconds = CALENDAR_WEEK_S;
    else if (!parse_weeks(text, &seconds) && !typed_seconds(text, &seconds))
        return false;
    if (seconds < CALENDAR_INTERVAL_MIN_S || seconds > CALENDAR_INTERVAL_MAX_S || seconds % 60)
        return false;
    *ret_interval_s = (int64_t)seconds;
    return true;
}

static bool parse_clock(const char *text, int64_t *ret_s)
{
    const char *colon = strchr(text, ':');
    uint64_t hour, minute;

    if (colon == NULL || colon - text > 2 || strlen(colon + 1) != 2 ||
        !slice_u64(slice_of(text, (size_t)(colon - text)), &hour) ||
        !slice_u64(slice_str(colon + 1), &minute))
        return false;
    *ret_s = (int64_t)(hour * CALENDAR_HOUR_S + minute * 60);
    return hour < 24 && minute < 60;
}

bool calendar_parse_at(const char *text, int64_t *ret_offset_s, bool *ret_has_day)
{
    size_t letters = 0;
    int64_t day = 0, clock = 0;

    while (isalpha((unsigned char)text[letters]))
        letters++;
    while (letters && day < 7 && (letters < 3 || strncasecmp(text, days[day], letters) != 0))
        day++;
    const char *rest = text + letters + strspn(text + letters, " ");
    if (day == 7 || ((rest[0] || !letters) && !parse_clock(rest, &clock)))
        return false;
    *ret_offset_s = day * CALENDAR_DAY_S + clock;
    *ret_has_day = letters > 0;
    return true;
}

void calendar_every_text(struct calendar calendar, char ret[CALENDAR_TEXT_MAX])
{
    static const struct {
        int64_t seconds;
        char letter;
    } units[] = {{CALENDAR_WEEK_S, 'w'}, {CALENDAR_DAY_S, 'd'}, {CALENDAR_HOUR_S, 'h'}, {60, 'm'}};
    int i = 0;

    while (i < 3 && calendar.interval_s % units[i].seconds)
        i++;
    snprintf(ret, CALENDAR_TEXT_MAX, "%lld%c", (long long)(calendar.interval_s / units[i].seconds),
             units[i].letter);
}

void calendar_at_text(struct calendar calendar, char ret[CALENDAR_TEXT_MAX])
{
    bool weekly = calendar.interval_s % CALENDAR_WEEK_S == 0;
    unsigned offset = (unsigned)calendar.offset_s % CALENDAR_WEEK_S;

    snprintf(ret, CALENDAR_TEXT_MAX, "%.3s%s%02u:%02u", weekly ? days[offset / CALENDAR_DAY_S] : "",
             weekly ? " " : "", offset % CALENDAR_DAY_S / CALENDAR_HOUR_S, offset % CALENDAR_HOUR_S / 60);
}

int64_t calendar_slot(struct calendar calendar, int64_t now)
{
    assert(calendar.interval_s > 0);
    int64_t since = (now - CALENDAR_MONDAY - calendar.offset_s) % calendar.interval_s;

    return now - (since < 0 ? since + calendar.interval_s : since);
}

/* A step back of less than one interval repeats no slot. After a larger one, waiting for the old time could take years. */
enum calendar_step calendar_step(struct calendar calendar, int64_t last_slot, int64_t now)
{
    if (calendar_slot(calendar, now) > last_slot)
        return CALENDAR_RUN;
    return last_slot - now > calendar.interval_s ? CALENDAR_REWIND : CALENDAR_WAIT;
}
