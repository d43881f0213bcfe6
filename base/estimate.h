/* base/estimate.h - how long the rest of a job takes, at the rate of its finished work. Times are of env_now(). */
#ifndef BASE_ESTIMATE_H
#define BASE_ESTIMATE_H

#include <stdbool.h>
#include <stdint.h>

struct estimate {
    int64_t began, finished_at;
    uint64_t work, steps;
};

void estimate_begin(struct estimate *estimate, int64_t now);
void estimate_add(struct estimate *estimate, uint64_t work, int64_t now);
/* False before the first step, and while the next step is long overdue. */
bool estimate_holds(const struct estimate *estimate, int64_t now);
/* -1: the estimate does not hold. */
int64_t estimate_seconds(const struct estimate *estimate, uint64_t work_left, int64_t now);

#endif
