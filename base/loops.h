/* Several event loops in one process, each a thread with its own env (docs/decisions/0001-event-loops.md).
 *
 * The first is the control loop; the others are data loops. A structure belongs to one loop, and there are three
 * ways to reach another's:
 *
 *   a call    to the own node, which RPC carries to the loop that serves it (rpc_join())
 *   a visit   the task runs on the other loop for a while (task_visit())
 *   reading   what the control loop shares, and changes only after task_exclusive(). It is borrowed until the
 *             next wait, as on one loop.
 *
 * With one loop, and in the simulator, visits and task_exclusive() do nothing. */
#ifndef BASE_LOOPS_H
#define BASE_LOOPS_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/env.h"
#include "base/worker.h"

enum { LOOPS_MAX = 64 };

/* --- For tasks. --- */

uint32_t task_loop(void); /* The number of the loop that runs the caller; 0 outside of tasks. */

/* On the control loop: no data loop runs a task from now until the caller's next wait. They stand still
 * meanwhile, so this is for rare changes. */
void task_exclusive(void);

/* On the task's stack; the members are task_visit.c's. */
struct task_visit {
    struct worker_job job, cancel;
    struct env *home, *host;
    struct task *task;
    bool ending;      /* The host's to use. */
    uint8_t jobs_out; /* Home's: the task goes on when both are back. */
    _Alignas(16) uint8_t guest[256];
};

/* Continues the calling task on the loop of 'env', until task_visit_end(). There it is a task of env->group, and
 * a cancellation follows it from home. It may use its own memory, but nothing else of the loop that it came from.
 * Visits may be nested. */
WAITS void task_visit(struct task_visit *visit, struct env *env);
WAITS void task_visit_end(struct task_visit *visit);

/* --- For the process. --- */

struct loops;

/* Starts count - 1 data loops beside 'control', before that runs. They stop with it. */
int loops_new(struct env *control, uint32_t count, struct loops **ret_loops, struct error *err);
struct env *loops_env(const struct loops *loops, uint32_t number);
/* After kernel_run() of the control loop: no loop runs from then on, so their structures can be freed. */
void loops_halt(struct loops *loops);
struct loops *loops_free(struct loops *loops); /* After loops_halt(). Accepts NULL. */

/* Data loops hold it shared while they run tasks. */
struct sched_lock {
    pthread_rwlock_t rwlock;
    atomic_bool wanted; /* Ends their turns early. */
};
void sched_join(struct env *env, uint32_t loop, struct sched_lock *lock);

#endif
