/* base/hlc.c - hybrid logical clock. */
#include "base/hlc.h"

static uint64_t wall_ms(struct hlc *hlc)
{
    int64_t wall = env_wall(hlc->env);

    return wall < 0 ? 0 : (uint64_t)(wall / NS_PER_MS);
}

void hlc_init(struct hlc *hlc, struct env *env)
{
    hlc->env = env;
    hlc->last = 0;
    hlc->era = 0;
}

uint64_t hlc_next(struct hlc *hlc)
{
    uint64_t wall = hlc_of_ms(wall_ms(hlc)), last = hlc->last, next;

    /* When the wall clock stands still or ran back, the counter goes on; past
     * 65535 in one millisecond it borrows from the future, which is harmless. */
    do
        next = wall > last ? wall : last + 1;
    while (!atomic_compare_exchange_weak(&hlc->last, &last, next));
    return next;
}

int hlc_observe(struct hlc *hlc, uint64_t seen)
{
    uint64_t last = hlc->last;

    if (seen <= last)
        return 0;
    if (hlc_ms(seen) > wall_ms(hlc) + HLC_AHEAD_MAX_MS)
        return -E_FENCED;
    while (seen > last && !atomic_compare_exchange_weak(&hlc->last, &last, seen)) { }
    return 0;
}

void hlc_refused(struct hlc *hlc)
{
    if (hlc_ms(hlc->last) <= wall_ms(hlc) + HLC_AHEAD_MAX_MS)
        return;
    hlc->era++;   /* First: whoever gets a time from the new era sees that it is one. */
    hlc->last = 0;
}
