/* base/resume.h - lets a transfer repeat one failed step, so that it keeps the steps before. */
#ifndef BASE_RESUME_H
#define BASE_RESUME_H

#include "base/env.h"

enum {
    RESUME_PATIENCE_S = 3600 /* Work that is queued behind the transfer waits no longer. */,
    RESUME_MISSES_MAX = 45 /* Failed reads of data whose row can be read. The data may be lost. */,
    RESUME_PAUSE_MS = 2000
};

/* Whether the failure may end with an outage of storage or links. */
bool resume_is_interruption(int rc);

/* Pauses after a step's result 'rc'. False: the step is not to be repeated, because it has succeeded, its failure
 * will last, or the patience has ended. '*io_until' is 0 before the step's first try. */
WAITS bool resume_await_retry(struct env *env, int rc, uint32_t patience_s, int64_t *io_until);

#endif
