/* base/backoff.h - pauses that double up to a limit. */
#ifndef BASE_BACKOFF_H
#define BASE_BACKOFF_H

#include <assert.h>
#include <stdint.h>

#include "base/env.h"

/* The pause that follows 'previous', which is 0 before the first. All three have one unit. */
static inline int64_t backoff_next(int64_t previous, int64_t first, int64_t limit)
{
    if (previous > limit / 2)
        return limit;
    int64_t next = previous ? 2 * previous : first;
    return next < limit ? next : limit;
}

/* The pause after so many doublings of the first. */
static inline int64_t backoff_after(uint32_t doublings, int64_t first, int64_t limit)
{
    int64_t pause = backoff_next(0, first, limit);

    for (; doublings > 0 && pause < limit; doublings--)
        pause = backoff_next(pause, first, limit);
    return pause;
}

/* A random pause below 'ceiling', so that callers that failed together do not return in step. */
static inline int64_t backoff_jitter(struct env *env, int64_t ceiling)
{
    assert(ceiling > 0);
    return (int64_t)(env_random64(env) % (uint64_t)ceiling);
}

#endif
