/* control/job_lock.h - spreads long jobs over processes: each job has a lock, which the least busy process gets.
 *
 * Every process runs an agent that is not 'alone', whose make() begins with job_lock_take(). The processes that do
 * not get the lock wait there, and so one of them follows a holder that dies. On the mirror's loop. */
#ifndef CONTROL_JOB_LOCK_H
#define CONTROL_JOB_LOCK_H

#include "control/lock.h"
#include "control/txn.h"

/* Those of one process and mirror. The owner sets 'mirror'; the rest begins as zeros. */
struct job_locks {
    struct mirror *mirror;
    struct job_lock *held;
    uint32_t waiting;
};

/* The owner sets the first six members. The functions must not wait. */
struct job_lock {
    struct job_locks *locks;
    const char *name; /* Its key is "<prefix>job/NAME". */
    int kind;         /* The jobs of each kind are spread evenly. */
    bool (*is_wanted)(void *ctx);
    bool (*may_run_here)(void *ctx);
    void *ctx;

    struct job_lock *next;
    struct control_lock lock;
    struct task *holder;
    struct task_group keeper;
};

/* Waits until the job may run here, its lock is free, and the mirror has all that earlier holders wrote. The calling
 * task is cancelled if it loses the lock or may no longer run here. -E_GONE: the job is not wanted any more. */
WAITS int job_lock_take(struct job_lock *lock);
/* The same, but it asks once, for an agent with few workers. -EAGAIN: the lock is taken, or the job may not run here. */
WAITS int job_lock_try(struct job_lock *lock);
WAITS void job_lock_release(struct job_lock *lock);                /* After either has returned 0. */
void job_lock_fence(const struct job_lock *lock, struct txn *txn); /* As agent_fence(). */
/* By env_now(), no other process has the lock before this time. For effects that no transaction can fence. */
int64_t job_lock_held_until(const struct job_lock *lock);

#endif
