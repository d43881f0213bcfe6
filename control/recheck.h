/* control/recheck.h - when a recurring job has to go through a mirror's records again.
 *
 * What such a job finds depends on the records and on the time. So it looks at once when a record has changed, and
 * otherwise every RECHECK_S. */
#ifndef CONTROL_RECHECK_H
#define CONTROL_RECHECK_H

#include <stdlib.h>

#include "base/env.h"

enum { RECHECK_S = 20 }; /* Health adds its own period, and promises a verdict within 30 s. */

/* Zeros make the next look due. Set them after a look that has failed. */
struct recheck {
    bool done;
    uint64_t generation;
    int64_t at, wall_at;
};

/* 'generation' is the sum of the generations of all that the job reads. After true, the job must look. */
static inline bool recheck_is_due(struct recheck *recheck, struct env *env, uint64_t generation)
{
    int64_t now = env_now(env), wall = env_wall(env);

    if (recheck->done && recheck->generation == generation && now - recheck->at < RECHECK_S * NS_PER_S &&
        llabs(wall - recheck->wall_at) < RECHECK_S * NS_PER_S)
        return false;
    *recheck = (struct recheck){true, generation, now, wall};
    return true;
}

#endif
