/* admin/usage/ledger_time.c - see ledger_time.h. */
#include "admin/usage/ledger_time.h"

#include <assert.h>
#include <stdlib.h>

enum {
    AGREE_MS = 2000,     /* Cluster time and the monotonic clock may differ by this much over one step. */
    SKEW_MAX_MS = 60000, /* The date may differ from cluster time by this much for good. */
    SETTLE_MS = LEDGER_DAY_MS
};

struct ledger_time ledger_time_begin(int64_t wall)
{
    return (struct ledger_time){.wall = wall,
                                .meter = wall,
                                .date = wall,
                                .day = wall / LEDGER_DAY_MS,
                                .doubt = SETTLE_MS,
                                .follows = true};
}

bool ledger_time_is_sound(const struct ledger_time *t)
{
    /* The date is at the next midnight while the day is being closed. */
    bool in_day = t->date / LEDGER_DAY_MS == t->day || (t->date - 1) / LEDGER_DAY_MS == t->day;

    return t->meter > 0 && t->date > 0 && in_day;
}

static int64_t skew_of(const struct ledger_time *t)
{
    return t->wall - t->date - t->due;
}

/* A clock that is set back soon after an outage was probably fast at the start, so the outage was counted too long.
 * The meter pauses to make up for that. If the clock then returns, the pause was wrong. */
static void correct_outage(struct ledger_time *t, int64_t step)
{
    bool was_fast = step < 0 && -step <= t->guessed + AGREE_MS && t->skew <= 0;
    bool returns = t->guessed < 0 && llabs(step + t->guessed) <= AGREE_MS;

    if (was_fast || returns) {
        t->due += step;
        t->guessed = step;
    }
}

/* Only that part of the skew is followed which was there for all of SETTLE_MS. */
static void watch_skew(struct ledger_time *t, int64_t passed)
{
    int64_t skew = llabs(skew_of(t)) > SKEW_MAX_MS ? skew_of(t) : 0;
    bool lasts = (skew > 0 && t->skew > 0) || (skew < 0 && t->skew < 0);

    t->skewed = lasts ? t->skewed + passed : 0;
    if (!lasts || t->follows || llabs(skew) < llabs(t->skew))
        t->skew = skew;
}

void ledger_time_pass(struct ledger_time *t, int64_t wall, int64_t least, int64_t most)
{
    int64_t by_clock = wall - t->wall;
    bool plausible = by_clock >= least - AGREE_MS && by_clock <= most + AGREE_MS;
    bool too_long = plausible && by_clock - least > LEDGER_OUTAGE_MAX_MS;
    int64_t passed = plausible && !too_long ? by_clock : least;

    assert(least >= 0 && least <= most);
    t->wall = wall;
    t->due += passed;
    t->doubt = t->doubt > least ? t->doubt - least : 0;
    if (t->doubt == 0) {
        t->guessed = 0;
        t->follows = false;
    }
    if (too_long) {
        t->follows = true;
        t->doubt = SETTLE_MS;
    } else if (!plausible) {
        correct_outage(t, by_clock - passed);
    } else if (most == LEDGER_UNKNOWN_MS && passed - least > t->guessed) {
        t->guessed = passed - least;
        t->doubt = SETTLE_MS;
    }
    watch_skew(t, passed);
}

static bool must_follow(const struct ledger_time *t)
{
    return t->due <= 0 && t->skew && (t->follows || t->skewed >= SETTLE_MS);
}

bool ledger_time_advance(struct ledger_time *t)
{
    int64_t rest = (t->day + 1) * LEDGER_DAY_MS - t->date, part = t->due < rest ? t->due : rest;

    assert(ledger_time_is_sound(t));
    if (part > 0) {
        t->meter += part;
        t->date += part;
        t->due -= part;
    }
    return part >= rest || must_follow(t);
}

void ledger_time_next_day(struct ledger_time *t)
{
    assert(must_follow(t) || t->date == (t->day + 1) * LEDGER_DAY_MS);
    if (must_follow(t)) {
        t->date += t->skew;
        t->skew = t->skewed = 0;
    }
    t->day = t->date / LEDGER_DAY_MS;
}
