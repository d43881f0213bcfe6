/* base/estimate.c - see estimate.h. */
#include "base/estimate.h"

#include "base/env.h"

enum { OVERDUE_S = 60, OVERDUE_STEPS = 3 /* Of the average length, in addition. */ };

void estimate_begin(struct estimate *estimate, int64_t now)
{
    *estimate = (struct estimate){.began = now};
}

void estimate_add(struct estimate *estimate, uint64_t work, int64_t now)
{
    if (work == 0)
        return;
    estimate->work += work;
    estimate->steps++;
    estimate->finished_at = now;
}

bool estimate_holds(const struct estimate *estimate, int64_t now)
{
    if (estimate->steps == 0)
        return false;
    int64_t step = (estimate->finished_at - estimate->began) / (int64_t)estimate->steps;
    return now - estimate->finished_at <= OVERDUE_S * NS_PER_S + OVERDUE_STEPS * step;
}

int64_t estimate_seconds(const struct estimate *estimate, uint64_t work_left, int64_t now)
{
    if (work_left == 0)
        return 0;
    if (!estimate_holds(estimate, now))
        return -1;
    double seconds = (double)(now - estimate->began) / NS_PER_S * (double)work_left / (double)estimate->work;
    return seconds < INT32_MAX ? (int64_t)seconds + 1 : INT32_MAX;
}
