/* base/periodic.h - a job that a task runs again and again, with a pause after each run.
 *
 * The task belongs to its env's group, so it also ends with the process. Everything here is called on that env's loop. */
#ifndef BASE_PERIODIC_H
#define BASE_PERIODIC_H

#include <limits.h>

#include "base/env.h"

enum { PERIODIC_END = INT_MAX };

struct periodic_job {
    const char *name;
    /* Returns 0, a negative code for a run that failed, another pause in milliseconds, or PERIODIC_END. */
    WAITS int (*run)(void *ctx);
    void *ctx;
    int32_t interval_ms;
    bool at_once;      /* The first run has no pause before it. */
    const bool *until; /* No run begins once this is true. May be NULL. */
};

/* Zeros are a job that was never started. It must outlive its task. */
struct periodic {
    struct periodic_job job;
    struct env *env;
    struct task *task;
    struct wait_group running;
    bool stopping;
    uint64_t runs, failures;
    int64_t succeeded_at; /* By env_now(); 0: never. */
};

int periodic_start(struct periodic *periodic, struct env *env, const struct periodic_job *job);
static inline bool periodic_running(const struct periodic *periodic)
{
    return periodic->running.count > 0;
}
/* Cancels the run at hand, and begins no other. Does not wait. */
void periodic_cancel(struct periodic *periodic);
/* The same, and waits for the task. Both accept a job that was never started or has ended. */
WAITS void periodic_stop(struct periodic *periodic);

/* Lets the periodic jobs of a process wake its loops together. */
enum { PERIODIC_GRID_MS = 100 };

/* From now on, a pause of at least PERIODIC_GRID_MS ends at the nearest tick of a grid. Call it before any loop runs.
 * The simulator does not, and so tries more orders of the jobs. */
void periodic_use_grid(void);
/* The tick nearest to 'time'. Nodes have different ticks, even if they share a clock. */
int64_t periodic_nearest_tick(int64_t time, uint32_t node);

#endif
