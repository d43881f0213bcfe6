/* base/env_kernel.c - the loop of a real process: tasks, workers, signals.
 *
 * Each turn of the loop runs tasks, and then makes one epoll_wait() for sockets, drives,
 * workers, signals and the next deadline. Events only make tasks runnable. After a small read it polls first (spin.h). */
#include "base/env_kernel.h"

#include <assert.h>
#include <fcntl.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/counter.h"
#include "base/env_kernel_private.h"
#include "base/schedule/io_queue.h"
#include "base/json_memory.h"
#include "base/log.h"
#include "base/machine.h"
#include "base/task_private.h"

COUNTER(work_overload, "Jobs refused because too many waited for a worker.");

enum {
    SWITCHES_A_TURN = 128,     /* Then sockets get a look, though tasks are still ready. */
    SLICE_US = 200,            /* The same after so much bulk work: a small request may have arrived. */
    JOBS_A_THREAD = 2,         /* In a pool of CPU workers: one runs, and the next is ready. */
    IO_THREADS_DEFAULT = 24,
    TICK_MS = 5000,
    STUCK_TICKS = 2            /* A stop that takes longer is logged at each tick. */
};

/* --- Clock and chance --- */

static int64_t clock_read(clockid_t clock)
{
    struct timespec ts;

    clock_gettime(clock, &ts);
    return (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec;
}

static int64_t sched_clock(void *arg)
{
    (void)arg;
    return clock_read(CLOCK_MONOTONIC);
}

static int64_t kernel_now(struct env *env)
{
    (void)env;
    return clock_read(CLOCK_MONOTONIC);
}

static int64_t kernel_wall(struct env *env)
{
    (void)env;
    return clock_read(CLOCK_REALTIME);
}

static void random_fill(uint8_t *bytes, size_t size)
{
    while (size > 0) {
        ssize_t n = getrandom(bytes, size, 0);
        if (n < 0 && errno == EINTR)
            continue;
        assert(n > 0);   /* The kernel promises it for a valid buffer. */
        bytes += n;
        size -= (size_t)n;
    }
}

static void kernel_random(struct env *env, void *bytes, size_t size)
{
    static _Thread_local uint8_t  pool[KERNEL_RANDOM_BYTES];
    static _Thread_local uint32_t left;   /* Unused bytes at its end. */

    (void)env;
    if (size > sizeof pool / 4) {
        random_fill(bytes, size);
        return;
    }
    if (left < size) {
        random_fill(pool, sizeof pool);
        left = sizeof pool;
    }
    uint8_t *from = pool + sizeof pool - left;
    memcpy(bytes, from, size);
    explicit_bzero(from, size);   /* It may become a key. */
    left -= (uint32_t)size;
}

/* --- Workers --- */

/* Threads are made on demand. With enough of them for every queue, a drive that hangs takes none from the others. */
static void fit_threads(struct kernel *k)
{
    if (k->env.queue_count <= k->queues_served)
        return;
    k->queues_served = k->env.queue_count;
    worker_pool_set_max(k->pool[WORK_IO], k->io_threads + k->queues_served * IO_QUEUE_DEPTH);
    if (k->uring.fd >= 0)
        uring_set_threads(&k->uring, k->io_threads + k->queues_served * (IO_DATA_MAX + IO_COMMIT_MAX));
}

struct work {
    struct worker_job job;    /* First. */
    struct kernel    *kernel;
    enum work_kind    kind;
    struct fair_credit *turns;   /* Of which it has one; may be NULL. */
    struct wait_group finished;
};

static void work_done(struct worker_job *job)
{
    struct work *work = (struct work *)job;

    credit_give(&work->kernel->room[work->kind], 1);
    if (work->turns)
        fair_credit_give(work->turns, 1);
    wait_group_done(&work->finished);
}

/* With a credit of the pool taken. */
WAITS static int work_run(struct kernel *k, enum work_kind kind, work_fn fn, void *arg)
{
    struct work work = { .job = { .fn = fn, .arg = arg, .done = work_done }, .kernel = k, .kind = kind };
    bool        bulk = kind == WORK_CPU && task_flow().flow_class != FLOW_INTERACTIVE;

    assert(task_sched() == k->env.sched);
    fit_threads(k);
    if (kind == WORK_CPU) {   /* The drives' queues order the other kind. */
        work.turns = &k->cpu_turns[bulk];
        fair_credit_take_shielded(work.turns, 1);
    }
    wait_group_add(&work.finished, 1);
    k->jobs++;
    int rc = worker_pool_submit(bulk ? k->bulk_pool : k->pool[kind], &work.job);
    if (rc != 0) {
        work_done(&work.job);
        return rc;
    }
    /* The worker uses 'work' and 'arg', so this waits whatever happens. */
    wait_group_wait_shielded(&work.finished);
    return 0;
}

WAITS static int kernel_work(struct env *env, enum work_kind kind, work_fn fn, void *arg)
{
    struct kernel *k = kernel_of(env);

    if (env->dead)
        return -ECANCELED;
    if (!credit_try(&k->room[kind], 1)) {
        counter_inc(work_overload);
        return -E_OVERLOAD;
    }
    return work_run(k, kind, fn, arg);
}

int kernel_work_queued(struct env *env, enum work_kind kind, work_fn fn, void *arg)
{
    struct kernel *k = kernel_of(env);
    int            rc = credit_take(&k->room[kind], 1, TASK_FOREVER);

    return rc ? rc : work_run(k, kind, fn, arg);
}

static void kernel_post(struct env *env, struct worker_job *job)
{
    worker_done_push(&kernel_of(env)->done, job);
}

bool kernel_take_posted(struct env *env)
{
    return worker_done_take(&kernel_of(env)->done);
}

/* --- io_uring --- */

struct uring_call {
    struct uring_op   op;    /* First. */
    struct kernel    *kernel;
    struct wait_group finished;
};

static void uring_call_done(struct uring_op *op)
{
    struct uring_call *call = (struct uring_call *)op;

    credit_give(&call->kernel->uring_room, 1);
    wait_group_done(&call->finished);
}

int kernel_uring_move(struct file *file, bool write, bool sync, int fd, const struct iovec *iov, int count,
                      uint64_t offset)
{
    struct kernel    *k = kernel_of(file->env);
    struct uring_call call = { .op = { .done = uring_call_done, .may_hang = file->queue != NULL }, .kernel = k };

    if (k->uring.fd < 0 || !credit_try(&k->uring_room, 1))   /* Drives that hang may hold all of it. */
        return -EAGAIN;
    int rc = uring_queue(&k->uring, &call.op, write, sync, fd, iov, count, offset);
    if (rc != 0) {
        credit_give(&k->uring_room, 1);
        return rc;
    }
    k->jobs++;
    /* The end of the loop's turn may be a long step of bulk work away. */
    if (task_flow().flow_class == FLOW_INTERACTIVE && sched_bulk_ready(k->env.sched))
        uring_submit(&k->uring);
    if (file->queue)
        spin_note_io(&k->spin, write, iov_total(iov, count), clock_read(CLOCK_MONOTONIC));
    wait_group_add(&call.finished, 1);
    /* The kernel uses 'call' and the buffers, so this waits whatever happens. */
    wait_group_wait_shielded(&call.finished);
    return call.op.result;
}

static void uring_setup(struct kernel *k, const struct kernel_options *options)
{
    uint32_t threads = options->io_threads ? options->io_threads : IO_THREADS_DEFAULT;

    if (options->no_uring)
        return;
    int rc = uring_init(&k->uring, k->wake_event.fd, threads);
    if (rc != 0) {
        static atomic_flag said = ATOMIC_FLAG_INIT;

        if (options->node_id && !atomic_flag_test_and_set(&said))   /* Clients do little with files. */
            log_warn("kernel.no_io_uring", "error=%s why=\"files use worker threads, which is slower\"", error_name(rc));
        return;
    }
    credit_init(&k->uring_room, URING_IN_FLIGHT_MAX, TASKS_MAX);
}

static const struct env_ops kernel_ops = {
    .now = kernel_now,
    .wall = kernel_wall,
    .random = kernel_random,
    .work = kernel_work,
    .post = kernel_post,
    .open = kernel_file_open,
    .read = kernel_file_read,
    .write = kernel_file_write,
    .write_sync = kernel_file_write_sync,
    .sync = kernel_file_sync,
    .allocate = kernel_file_allocate,
    .punch = kernel_file_punch,
    .truncate = kernel_file_truncate,
    .size = kernel_file_size,
    .close = kernel_file_close,
    .mkdir = kernel_mkdir,
    .rename = kernel_rename,
    .unlink = kernel_unlink,
    .list = kernel_list,
    .sync_dir = kernel_sync_dir,
    .space = kernel_space,
};

struct kernel *kernel_of(struct env *env)
{
    assert(env->ops == &kernel_ops);
    return (struct kernel *)env;
}

/* --- The loop --- */

static void tick(struct kernel *k)
{
    sched_trim(k->env.sched);
    buf_trim_unused(!k->data_loop);
    /* Once after the work ended, for it walks the whole heap. */
    bool idle = k->jobs == k->jobs_at_tick;
    if (idle && !k->trimmed)
        malloc_trim(0);
    k->trimmed = idle;
    k->jobs_at_tick = k->jobs;
    if (k->cancelled && ++k->stuck_ticks >= STUCK_TICKS)
        log_warn("kernel.stopping", "tasks=%u in_node_group=%u", sched_tasks(k->env.sched), k->env.group.count);
}

/* True: more can be done at once. */
static bool run_tasks(struct kernel *k, int64_t *ret_deadline)
{
    if (k->stopping && !k->cancelled) {
        k->cancelled = true;
        task_group_cancel(&k->env.group);
    }
    worker_done_take(&k->done);
    if (k->uring.fd >= 0)
        uring_reap(&k->uring);
    *ret_deadline = sched_run_some(k->env.sched, SWITCHES_A_TURN);
    bool ready = sched_ready(k->env.sched) || (k->stopping && !k->cancelled);
    /* What the tasks of this turn asked of their disks goes out at once. What was
     * in the page cache may be back already. */
    if (k->uring.fd >= 0 && (!uring_submit(&k->uring) || uring_reap(&k->uring)))
        ready = true;
    log_flush();
    return ready;
}

/* False: no event came, and the loop may sleep. */
static bool poll_briefly(struct kernel *k)
{
    int64_t began = clock_read(CLOCK_MONOTONIC), now = began;
    bool    found = false;

    if (!spin_is_due(&k->spin, now))
        return false;
    while (!found && now - began < SPIN_NS) {
        sched_yield();   /* The drive's kernel thread, or the client, may be waiting for this core. */
        found = poller_poll(&k->poller, 0);
        now = clock_read(CLOCK_MONOTONIC);
    }
    spin_note_poll(&k->spin, began, now);
    return found;
}

static void sleep_until(struct kernel *k, int64_t deadline)
{
    int64_t left = (deadline < k->tick_at ? deadline : k->tick_at) - clock_read(CLOCK_MONOTONIC);

    /* Announces the sleep, and looks once more for jobs that finished before that. */
    if (!worker_done_sleep(&k->done))
        left = 0;
    if (left <= 0)
        poller_poll(&k->poller, 0);
    else if (!poll_briefly(k))
        poller_poll(&k->poller, (int)((left + NS_PER_MS - 1) / NS_PER_MS));
    worker_done_awake(&k->done);
}

static void do_chores(struct kernel *k)
{
    int64_t now = clock_read(CLOCK_MONOTONIC);

    if (k->signal_event.readable) {
        k->signal_event.readable = false;
        uv_run(&k->signal_loop, UV_RUN_NOWAIT);
    }
    if (now >= k->tick_at) {
        k->tick_at = now + TICK_MS * NS_PER_MS;
        tick(k);
    }
}

/* --- Life --- */

static void process_setup(void)
{
    static bool   done;   /* Settings of the process, the same for every env. */
    struct rlimit files;

    if (done)
        return;
    done = true;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < files.rlim_max) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    signal(SIGPIPE, SIG_IGN);
    /* Few arenas: many threads that allocate now and then must not make an idle process
     * large. While there is work freed memory is kept, for giving it back and faulting it in
     * again costs more than many a request; tick() trims when the work ended. */
    mallopt(M_ARENA_MAX, 2);
    mallopt(M_MMAP_THRESHOLD, 1024 * 1024);
    mallopt(M_TRIM_THRESHOLD, 64 * 1024 * 1024);
    json_memory_use_cache();
}

static int loop_setup(struct kernel *k)
{
    int rc = poller_init(&k->poller);

    if (rc != 0)
        return rc;
    k->wake_event.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return k->wake_event.fd < 0 ? -errno : poller_add(&k->poller, &k->wake_event, k->wake_event.fd);
}

static void done_wake(void *kernel)
{
    eventfd_write(((struct kernel *)kernel)->wake_event.fd, 1);
}

int kernel_new(const struct kernel_options *options, struct env **ret_env, struct error *err)
{
    static const struct kernel_options defaults;
    struct kernel                     *k = calloc(1, sizeof *k);
    int                                rc;

    if (!options)
        options = &defaults;
    if (!k)
        return error_set(err, -ENOMEM, "no memory for the loop");
    process_setup();
    k->env.ops = &kernel_ops;
    k->env.node_id = options->node_id;
    k->data_loop = options->data_loop;
    k->root_fd = AT_FDCWD;
    k->poller.epoll_fd = k->wake_event.fd = -1;
    k->uring.fd = -1;
    k->done.wake = done_wake;
    k->done.arg = k;
    rc = loop_setup(k);
    if (rc != 0) {
        error_set(err, rc, "cannot make the event loop: %s", error_text(rc));
        goto failed;
    }
    uring_setup(k, options);
    if (options->root) {
        k->root_fd = open(options->root, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (k->root_fd < 0) {
            rc = error_set(err, -errno, "cannot open the directory '%s': %s", options->root, error_text(errno));
            goto failed;
        }
    }
    uint32_t threads[2] = { [WORK_CPU] = options->cpu_threads ? options->cpu_threads : machine_cores(),
                            [WORK_IO] = options->io_threads ? options->io_threads : IO_THREADS_DEFAULT };
    k->io_threads = threads[WORK_IO];
    k->pool[WORK_CPU] = worker_pool_new("cpu", threads[WORK_CPU], &k->done);
    k->pool[WORK_IO] = worker_pool_new("io", threads[WORK_IO], &k->done);
    k->bulk_pool = worker_pool_new("bulk", threads[WORK_CPU], &k->done);
    k->cpu_turns[0].available = k->cpu_turns[1].available = JOBS_A_THREAD * threads[WORK_CPU];
    k->env.sched = sched_new(sched_clock, NULL);
    if (!k->pool[WORK_CPU] || !k->pool[WORK_IO] || !k->bulk_pool || !k->env.sched) {
        rc = error_set(err, -ENOMEM, "no memory for workers and tasks");
        goto failed;
    }
    for (int i = 0; i < 2; i++)   /* Those that run do not wait. File operations queue as tasks, which are limited. */
        credit_init(&k->room[i], WORK_QUEUE_MAX + threads[i], TASKS_MAX);
    sched_set_slice(k->env.sched, SLICE_US * NS_PER_US);
    task_group_init(&k->env.group, k->env.sched);
    *ret_env = &k->env;
    return 0;

failed:
    kernel_free(&k->env);
    return rc;
}

int kernel_run(struct env *env)
{
    struct kernel *k = kernel_of(env);

    k->tick_at = clock_read(CLOCK_MONOTONIC) + TICK_MS * NS_PER_MS;
    for (;;) {
        int64_t deadline;

        do_chores(k);
        bool ready = run_tasks(k, &deadline);
        if (sched_tasks(env->sched) == 0 && (k->stopping || k->until_idle))
            break;
        if (ready)
            poller_poll(&k->poller, 0);
        else
            sleep_until(k, deadline);
    }
    env->dead = true;
    return 0;
}

void kernel_stop(struct env *env)
{
    kernel_of(env)->stopping = true;
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

struct env *kernel_free(struct env *env)
{
    if (!env)
        return NULL;
    struct kernel *k = kernel_of(env);

    env->dead = true;
    /* Detached jobs may still finish; nobody sleeps, so nobody is woken. */
    worker_done_awake(&k->done);
    k->pool[WORK_CPU] = worker_pool_free(k->pool[WORK_CPU]);
    k->bulk_pool = worker_pool_free(k->bulk_pool);
    k->pool[WORK_IO] = worker_pool_free(k->pool[WORK_IO]);
    worker_done_take(&k->done);
    if (k->signal_loop_made) {
        uv_walk(&k->signal_loop, close_handle, NULL);
        uv_run(&k->signal_loop, UV_RUN_DEFAULT);
        int rc = uv_loop_close(&k->signal_loop);
        assert(rc == 0);
        (void)rc;
    }
    uring_done(&k->uring);
    if (k->wake_event.fd >= 0)
        close(k->wake_event.fd);
    poller_done(&k->poller);
    sched_free(env->sched);
    if (k->root_fd >= 0)
        close(k->root_fd);
    buf_trim();
    free(k);
    return NULL;
}

static void on_signal(uv_signal_t *handle, int signal_number)
{
    struct kernel_signal *s = handle->data;

    (void)signal_number;
    s->fn(s->arg);
}

static int signal_loop_setup(struct kernel *k)
{
    if (k->signal_loop_made)
        return 0;
    int rc = uv_loop_init(&k->signal_loop);
    if (rc != 0)
        return rc;
    rc = poller_add(&k->poller, &k->signal_event, uv_backend_fd(&k->signal_loop));
    if (rc != 0) {
        k->signal_event.readable = false;
        uv_loop_close(&k->signal_loop);
    }
    k->signal_loop_made = rc == 0;
    return rc;
}

int kernel_on_signal(struct env *env, int signal_number, void (*fn)(void *arg), void *arg)
{
    struct kernel *k = kernel_of(env);

    if (k->signals == KERNEL_SIGNALS_MAX)
        return -E_LIMIT;
    struct kernel_signal *s = &k->signal[k->signals];
    int                   rc = signal_loop_setup(k);
    if (rc == 0)
        rc = uv_signal_init(&k->signal_loop, &s->handle);
    if (rc != 0)
        return rc;
    k->signals++;
    k->signal_event.readable = true;   /* libuv fills its epoll set only when it runs. */
    s->handle.data = s;
    s->fn = fn;
    s->arg = arg;
    return uv_signal_start(&s->handle, on_signal, signal_number);
}

struct main_call {
    struct env *env;
    void      (*fn)(struct env *env, void *arg);
    void       *arg;
};

static void main_task(void *arg)
{
    struct main_call *call = arg;
    call->fn(call->env, call->arg);
}

int kernel_main(const struct kernel_options *options, void (*fn)(struct env *env, void *arg), void *arg)
{
    struct env *env;
    int         rc = kernel_new(options, &env, NULL);

    if (rc != 0)
        return rc;
    struct main_call call = { env, fn, arg };
    kernel_of(env)->until_idle = true;
    rc = env_spawn(env, "main", main_task, &call);
    if (rc == 0)
        rc = kernel_run(env);
    kernel_free(env);
    return rc;
}
