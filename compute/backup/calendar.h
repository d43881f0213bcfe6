/* When a schedule runs. Pure. Times are Unix seconds, and days are UTC. */
#ifndef COMPUTE_BACKUP_CALENDAR_H
#define COMPUTE_BACKUP_CALENDAR_H

#include <stdbool.h>
#include <stdint.h>

enum {
    CALENDAR_HOUR_S = 3600,
    CALENDAR_DAY_S = 24 * CALENDAR_HOUR_S,
    CALENDAR_WEEK_S = 7 * CALENDAR_DAY_S,
    CALENDAR_MONDAY = 4 * CALENDAR_DAY_S, /* 5 January 1970. */
    CALENDAR_INTERVAL_MIN_S = 300,
    CALENDAR_INTERVAL_MAX_S = 52 * CALENDAR_WEEK_S,
    CALENDAR_TEXT_MAX = 32
};

/* Its slots are at CALENDAR_MONDAY + offset_s + N * interval_s. */
struct calendar {
    int64_t interval_s, offset_s;
};

/* "15m", "6 hours", "1d", "2w", "hourly", "daily", "weekly": whole minutes within the limits. */
bool calendar_parse_every(const char *text, int64_t *ret_interval_s);
/* "02:30", "sun 02:30", "Sunday". Without a day it is Monday. */
bool calendar_parse_at(const char *text, int64_t *ret_offset_s, bool *ret_has_day);
void calendar_every_text(struct calendar calendar, char ret[CALENDAR_TEXT_MAX]);
void calendar_at_text(struct calendar calendar, char ret[CALENDAR_TEXT_MAX]);

/* The latest slot that is not after 'now'. */
int64_t calendar_slot(struct calendar calendar, int64_t now);

enum calendar_step {
    CALENDAR_WAIT,
    CALENDAR_RUN,   /* Once for calendar_slot(), however many slots have passed. */
    CALENDAR_REWIND /* The clock was set back: calendar_slot() becomes the last slot, without a run. */
};
enum calendar_step calendar_step(struct calendar calendar, int64_t last_slot, int64_t now);

#endif
