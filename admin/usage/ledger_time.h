/* admin/usage/ledger_time.h - how much time has passed for usage, and on which day. No I/O.
 *
 * Durations come from the monotonic clock, so a step of cluster time adds no hours and takes none. Only while no
 * proxy runs is cluster time the sole witness. The ledger has its own date, which follows a step after a day, so a
 * wrong clock that is corrected sooner moves no usage to another day. */
#ifndef ADMIN_USAGE_LEDGER_TIME_H
#define ADMIN_USAGE_LEDGER_TIME_H

#include <stdbool.h>
#include <stdint.h>

#define LEDGER_UNKNOWN_MS (INT64_MAX / 2)

enum {
    LEDGER_HOUR_MS = 3600 * 1000,
    LEDGER_DAY_MS = 24 * LEDGER_HOUR_MS,
    LEDGER_OUTAGE_MAX_MS =
        7 * LEDGER_DAY_MS /* A longer one is more likely a wrong clock, and is not counted. */
};

/* Times are in milliseconds. docs/formats/usage.md explains the members. */
struct ledger_time {
    int64_t wall, meter, date, day, due, guessed, doubt, skew, skewed;
    bool follows;
};

struct ledger_time ledger_time_begin(int64_t wall);
/* The date lies in the open day. A stored time may be damaged, and the other functions need a sound one. */
bool ledger_time_is_sound(const struct ledger_time *t);
/* By the monotonic clock, between 'least' and 'most' have passed since t->wall. Adds the time to t->due. */
void ledger_time_pass(struct ledger_time *t, int64_t wall, int64_t least, int64_t most);
/* Moves what is due to the meter, up to the end of the day. True: the day is over. */
bool ledger_time_advance(struct ledger_time *t);
/* After ledger_time_advance() has returned true, and all usage of the day is booked. */
void ledger_time_next_day(struct ledger_time *t);

#endif
