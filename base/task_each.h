/* base/task_each.h - does a number of jobs, several at a time. */
#ifndef BASE_TASK_EACH_H
#define BASE_TASK_EACH_H

#include "base/task.h"

typedef void task_each_fn(void *arg, uint32_t at);

/* Calls fn(arg, at) for each 'at' below 'count', in the calling task and up to width - 1 others. Unlike in
 * env_parallel(), cancelling the caller cancels them all, and skips the remaining jobs. */
WAITS void task_each(struct sched *sched, const char *name, uint32_t count, uint32_t width, task_each_fn *fn,
                     void *arg);

#endif
