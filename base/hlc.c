/* base/hlc.c - hybrid logical clock. */
#include "base/hlc.h"

static uint64_t to_ms(int64_t ns)
{
    return ns < 0 ? 0 : (uint64_t)(ns / NS_PER_MS);
}

void hlc_init(struct hlc *hlc, struct env *env)
{
    hlc->env = env;
    hlc->last = 0;
    hlc->era = 0;
}

uint64_t hlc_reserve(struct hlc *hlc, uint32_t count)
{
    uint64_t last = hlc->last, next;

    /* When the wall clock stands still or ran back a little, the counter goes on; past
     * 65535 in one millisecond it borrows from the future, which is harmless. */
    do {
        next = hlc_of_ms(to_ms(env_wall_certain(hlc->env)));   /* Too early costs a round, too late stays. */
        if (next <= last && hlc_is_ahead(hlc->env, last))
            hlc->era++;   /* First: whoever gets a time from the new era sees that it is one. */
        else if (next <= last)
            next = last + 1;
    } while (!atomic_compare_exchange_weak(&hlc->last, &last, next + count - 1));
    return next;
}

uint64_t hlc_next(struct hlc *hlc)
{
    return hlc_reserve(hlc, 1);
}

int hlc_observe(struct hlc *hlc, uint64_t seen)
{
    uint64_t last = hlc->last;

    if (hlc_is_ahead(hlc->env, seen))
        return -E_FENCED;
    while (seen > last && !atomic_compare_exchange_weak(&hlc->last, &last, seen)) { }
    return 0;
}

bool hlc_is_ahead(struct env *env, uint64_t value)
{
    return hlc_ms(value) > to_ms(env_wall(env)) + HLC_AHEAD_MAX_MS;
}
