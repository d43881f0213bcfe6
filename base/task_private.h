/* base/task_private.h - what task.c lends to task_sync.c, task_visit.c, flow.c, change.c and progress.c. Nobody else includes this. */
#ifndef BASE_TASK_PRIVATE_H
#define BASE_TASK_PRIVATE_H

#include "base/schedule/fair_queue.h"
#include "base/loops.h"
#include "base/sanitize.h"
#include "base/task.h"

/* A waiter in a queue; lives on its task's stack. */
struct task_wait {
    struct task_wait *next, *prev;
    struct task      *task;
    bool              woken;    /* It left the queue by a waker's hand: 'result' holds. */
    int               result;
    uint64_t          amount;   /* credit: what it asks for. */
};

/* Queues 'wait' and suspends. Its result when woken; else -ETIMEDOUT or
 * -ECANCELED, and it is out of the queue. */
WAITS int task_wait_in(struct waitq *q, struct task_wait *wait, int64_t deadline);
WAITS void task_wait_in_shielded(struct waitq *q, struct task_wait *wait);
/* Takes a waiter out of the queue and makes its task runnable. */
void task_wait_wake(struct waitq *q, struct task_wait *wait, int result);

#define NO_TIMER UINT32_MAX

enum task_state { TASK_READY, TASK_RUNNING, TASK_PARKED, TASK_DEAD };

/* What a task is, or was just, suspended in. */
enum wait_kind {
    WAIT_NONE,    /* Not started, or yielded. */
    WAIT_PARK,    /* task_park(): unpark ends it. */
    WAIT_SHIELD,  /* task_park_shielded(): unpark ends it, cancellation does not. */
    WAIT_QUEUE,   /* A queue or group: its waker ends it. */
    WAIT_QUEUE_SHIELD,
    WAIT_SLEEP
};

struct task {
    struct fair_item   turn;         /* First. In the run queue. */
    struct task       *next;         /* In the pool. */
    struct sched      *sched;
    void              *context;      /* Where it goes on; valid unless RUNNING. */
    uint8_t            state, kind;
    bool               cancelled;
    bool               unparked;     /* An unpark to be remembered. */
    int                result;       /* Of the wait that just ended. */
    uint32_t           timer;        /* Place in the heap, or NO_TIMER. */
    struct task_group *group;
    struct task       *group_next, *group_prev;   /* A ring: the oldest is group->first. */
    task_fn            fn;
    void              *arg;
    const char        *name;
    uint8_t           *stack;        /* The mapping, guard included. */
    struct task_visit *away;         /* While it runs on another loop. */
#if defined(__SANITIZE_ADDRESS__)
    void *fake_stack;
#endif
#if defined(__SANITIZE_THREAD__)
    void *fiber;
#endif
    struct flow        flow;
    uint64_t           progress;     /* Its ticket in progress.c; 0: none. */
    struct change_watcher *watcher;  /* base/change.h */
    char               trace[TASK_TRACE_MAX];
};

struct timer {
    int64_t      deadline;
    uint64_t     order;
    struct task *task;
};

struct sched {
    int64_t (*now)(void *arg);
    void         *now_arg;
    int64_t       now_seen;       /* The clock when the loop last looked. */
    int64_t       slice;          /* sched_set_slice() */
    uint32_t      last_project;   /* That a task ran for. */
    int64_t       shared_until;   /* Several projects use the loop. */
    struct task  *running;
    void         *context;        /* Of the loop, while a task runs. */
    struct timer *heap;
    uint32_t      heap_count, heap_capacity;
    uint64_t      timer_order;
    uint32_t      tasks, tasks_max;
    struct task  *pool;           /* Idle stacks, the last used first. */
    uint32_t      pool_count, stacks_made;
    uint32_t      pool_low;       /* Least pool_count since sched_trim(): so many were not needed. */
    struct env   *env;            /* Of a loop among several. */
    struct sched_lock *lock;      /* NULL: it is the only loop. */
    uint32_t      loop;
    bool          exclusive;      /* The running task has 'lock' to itself. */
    struct task_visit *leaving;   /* The running task goes to another loop. */
#if defined(__SANITIZE_ADDRESS__)
    void       *fake_stack;
    const void *loop_stack;
    size_t      loop_stack_size;
#endif
#if defined(__SANITIZE_THREAD__)
    void *fiber;
#endif
    struct fair_queue ready;
};

bool sched_bulk_ready(const struct sched *sched);   /* For env_kernel.c: is a task runnable that is not interactive? */

/* For task_visit.c. */
int  sched_adopt(struct sched *sched, struct task_group *group, struct task *task);   /* Makes it ready. -ENOMEM. */
void sched_disown(struct task *task);
void sched_resume(struct task *task);
void task_switch_out(struct task *task);
void task_visit_depart(struct task_visit *visit);   /* On the loop, once the task is off its stack. */
void task_visit_cancel(struct task_visit *visit);

#endif
