/* The threads of data loops: starting them, and stopping them with the control loop. See loops.h. */
#include "base/loops.h"

#include <assert.h>
#include <malloc.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/env_kernel.h"
#include "base/machine.h"
#include "base/thread.h"

enum { CPU_THREADS_MAX = 4 }; /* Of a data loop: enough for one upload's hashing, encoding and sending. */

struct loop {
    struct worker_job job; /* First. One at a time: stop, closed, halt. */
    struct loops *loops;
    uint32_t number;
    struct env *env;
    pthread_t thread;
    sem_t reported, released; /* By the thread: made, then halted. To it: free the env. */
    struct task_group closer;
    struct event stop;
    int rc;
    struct error err;
};

struct loops {
    struct sched_lock lock;
    uint32_t count;
    struct wait_group open; /* Data loops that still have tasks. */
    struct loop loop[LOOPS_MAX];
};

static void await(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0) {
    }
}

static void on_stop(struct worker_job *job)
{
    event_set(&((struct loop *)job)->stop);
}

static void on_closed(struct worker_job *job)
{
    wait_group_done(&((struct loop *)job)->loops->open);
}

static void on_halt(struct worker_job *job)
{
    struct loop *loop = (struct loop *)job;

    task_group_cancel(&loop->closer); /* It still waits if the control loop never ran. */
    kernel_stop(loop->env);
}

static void tell_all(struct loops *loops, void (*fn)(struct worker_job *job))
{
    for (uint32_t i = 1; i < loops->count; i++) {
        loops->loop[i].job.done = fn;
        env_post(loops->loop[i].env, &loops->loop[i].job);
    }
}

/* Ends the loop's tasks when it is told to. It waits for that from the start, so that stopping needs no memory. */
WAITS static void closer_task(void *arg)
{
    struct loop *loop = arg;

    if (event_wait(&loop->stop, TASK_FOREVER) != 0)
        return;
    task_group_close(&loop->env->group);
    loop->job.done = on_closed;
    env_post(loop->loops->loop[0].env, &loop->job);
}

static int loop_make(struct loop *loop)
{
    uint32_t cores = machine_cores();
    struct kernel_options options = {.node_id = loop->loops->loop[0].env->node_id,
                                     .data_loop = true,
                                     .cpu_threads = cores < CPU_THREADS_MAX ? cores : CPU_THREADS_MAX};
    int rc = counters_shard();

    if (rc == 0)
        rc = kernel_new(&options, &loop->env, &loop->err);
    if (rc)
        return rc;
    sched_join(loop->env, loop->number, &loop->loops->lock);
    task_group_init(&loop->closer, loop->env->sched);
    rc = task_spawn(loop->env->sched, &loop->closer, "loop.close", closer_task, loop);
    if (rc)
        kernel_free(loop->env);
    return rc;
}

/* An io_uring and the buffer pools belong to the thread that made them, so it makes and frees its own env. */
static void *loop_main(void *arg)
{
    struct loop *loop = arg;
    char name[16];

    snprintf(name, sizeof name, "loop-%u", loop->number % LOOPS_MAX);
    pthread_setname_np(pthread_self(), name);
    loop->rc = loop_make(loop);
    sem_post(&loop->reported);
    if (loop->rc)
        return NULL;
    kernel_run(loop->env);
    sem_post(&loop->reported);
    await(&loop->released);
    kernel_free(loop->env);
    return NULL;
}

static int loop_start(struct loops *loops, struct error *err)
{
    struct loop *loop = &loops->loop[loops->count];

    *loop = (struct loop){.loops = loops, .number = loops->count};
    sem_init(&loop->reported, 0, 0);
    sem_init(&loop->released, 0, 0);
    int rc = thread_start(&loop->thread, NULL, loop_main, loop);
    if (rc)
        return error_set(err, rc, "cannot start an event loop: %s", error_text(rc));
    await(&loop->reported);
    if (loop->rc) {
        pthread_join(loop->thread, NULL);
        return error_set(err, loop->rc, "%s", loop->err.text[0] ? loop->err.text : error_text(loop->rc));
    }
    loops->count++;
    return 0;
}

/* Keeps the control loop running until the data loops have no task, since those may still visit it. */
WAITS static void keeper_task(void *arg)
{
    struct loops *loops = arg;

    (void)task_sleep_until(TASK_FOREVER);
    wait_group_add(&loops->open, loops->count - 1);
    tell_all(loops, on_stop);
    wait_group_wait_shielded(&loops->open);
}

int loops_new(struct env *control, uint32_t count, struct loops **ret_loops, struct error *err)
{
    struct loops *loops = calloc(1, sizeof *loops);
    pthread_rwlockattr_t attr;
    int rc = 0;

    assert(count >= 1 && count <= LOOPS_MAX);
    if (!loops)
        return error_set(err, -ENOMEM, "no memory for the event loops");
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&loops->lock.rwlock, &attr);
    pthread_rwlockattr_destroy(&attr);
    loops->loop[0].env = control;
    loops->count = 1;
    if (count > 1) {
        /* Beside a sanitizer's or another allocator, the first trim sets up glibc's heap, without a lock.
         * The loops' ticks would all get there at the same moment. */
        malloc_trim(0);
        mallopt(M_ARENA_MAX, (int)count + 1); /* One each, or they would take turns at the allocator. */
        sched_join(control, 0, &loops->lock);
    }
    while (rc == 0 && loops->count < count)
        rc = loop_start(loops, err);
    if (rc == 0 && count > 1 && env_spawn(control, "loops", keeper_task, loops) != 0)
        rc = error_set(err, -ENOMEM, "no memory for the event loops");
    if (rc) {
        loops_halt(loops);
        loops_free(loops);
        return rc;
    }
    *ret_loops = loops;
    return 0;
}

struct env *loops_env(const struct loops *loops, uint32_t number)
{
    assert(number < loops->count);
    return loops->loop[number].env;
}

void loops_halt(struct loops *loops)
{
    tell_all(loops, on_halt);
    for (uint32_t i = 1; i < loops->count; i++)
        await(&loops->loop[i].reported);
    for (bool more = true; more;) { /* Jobs that were on their way only free what they carry. */
        more = false;
        for (uint32_t i = 0; i < loops->count; i++)
            more |= kernel_take_posted(loops->loop[i].env);
    }
}

struct loops *loops_free(struct loops *loops)
{
    if (!loops)
        return NULL;
    for (uint32_t i = 1; i < loops->count; i++) {
        sem_post(&loops->loop[i].released);
        pthread_join(loops->loop[i].thread, NULL);
    }
    sched_join(loops->loop[0].env, 0, NULL);
    pthread_rwlock_destroy(&loops->lock.rwlock);
    free(loops);
    return NULL;
}
