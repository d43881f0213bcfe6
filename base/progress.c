/* base/progress.c - see progress.h. A task holds a ticket for its attempt, so it may outlive the attempt. */
#include "base/progress.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/counter.h"
#include "base/printable.h"
#include "base/task_private.h"

COUNTER(progress_unwatched, "Attempts at long jobs that health could not watch, because too many jobs ran.");

struct job {
    struct stalled_job about; /* 'job' NULL: the slot is free. */
    uint64_t ticket;          /* Of the running attempt; 0: none runs. */
    struct env *env;          /* Of the running attempt. */
    int64_t moved_at, failed_at, forget_at;
    uint64_t position;
    uint64_t bytes, most_bytes; /* Since the last step: of this attempt, and of the best earlier one. */
    uint32_t node;
    uint32_t futile;  /* Failed attempts since the last step. */
    uint32_t waiting; /* Tasks in an excused wait. */
    bool stepped;     /* In this attempt. */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct job jobs[PROGRESS_JOBS_MAX];
static uint32_t slots_used;
static uint64_t attempts;

static bool awaits_retry(const struct job *job, const struct env *env)
{
    return job->about.job && job->ticket == 0 && job->node == env->node_id;
}

/* The slot of the job's last attempt, or else a new one. NULL: none is free. */
static struct job *find_slot(struct env *env, const struct stalled_job *about)
{
    int64_t now = env_now(env);
    struct job *spare = NULL;

    for (struct job *job = jobs; job < jobs + slots_used; job++) {
        if (awaits_retry(job, env) && now > job->forget_at)
            job->about.job = NULL;
        if (awaits_retry(job, env) && strcmp(job->about.job, about->job) == 0 &&
            strcmp(job->about.subject, about->subject) == 0)
            return job;
        if (!job->about.job && !spare)
            spare = job;
    }
    if (!spare && slots_used < PROGRESS_JOBS_MAX)
        spare = &jobs[slots_used++];
    if (spare)
        *spare = (struct job){.about = *about, .node = env->node_id, .moved_at = now};
    return spare;
}

void progress_begin(struct env *env, const char *name, const char *subject_format, ...)
{
    struct stalled_job about = {.job = name};
    va_list args;

    va_start(args, subject_format);
    vsnprintf(about.subject, sizeof about.subject, subject_format, args);
    va_end(args);
    pthread_mutex_lock(&lock);
    struct job *job = find_slot(env, &about);
    if (job) {
        job->ticket = ++attempts * PROGRESS_JOBS_MAX + (uint64_t)(job - jobs);
        job->env = env;
        if (job->futile > 0 && job->futile < PROGRESS_FUTILE_MAX) /* See is_stalled(). */
            job->moved_at += env_now(env) - job->failed_at;
        job->bytes = job->waiting = 0;
        job->stepped = false;
    }
    task_self()->progress = job ? job->ticket : 0;
    pthread_mutex_unlock(&lock);
    counter_add(progress_unwatched, job == NULL);
}

/* The task's job, with the lock held. NULL, without the lock: it has none. */
static struct job *lock_job(void)
{
    const struct task *self = task_self();

    if (!self || self->progress == 0)
        return NULL;
    struct job *job = &jobs[self->progress % PROGRESS_JOBS_MAX];
    pthread_mutex_lock(&lock);
    if (job->ticket == self->progress)
        return job;
    pthread_mutex_unlock(&lock);
    return NULL;
}

bool progress_end(int rc, const struct error *err, uint32_t retry_s)
{
    struct job *job = lock_job();

    if (!job)
        return false;
    bool stepped = job->stepped;
    task_self()->progress = job->ticket = 0;
    if (rc >= 0 || rc == -ECANCELED || rc == -EAGAIN) {
        job->about.job = NULL;
    } else {
        snprintf(job->about.error, sizeof job->about.error, "%s",
                 err && err->text[0] ? err->text : error_text(rc));
        job->about.code = rc;
        job->failed_at = env_now(job->env);
        job->forget_at = job->failed_at + retry_s * NS_PER_S;
        job->futile++;
        if (job->bytes > job->most_bytes)
            job->most_bytes = job->bytes;
    }
    pthread_mutex_unlock(&lock);
    return stepped;
}

static void note_movement(struct job *job)
{
    job->moved_at = env_now(job->env);
    job->about.error[0] = '\0';
    job->about.code = 0;
}

static void note_step(struct job *job)
{
    job->bytes = job->most_bytes = job->futile = 0;
    job->stepped = true;
    note_movement(job);
}

static void note_bytes(struct job *job, uint64_t bytes)
{
    job->bytes += bytes;
    if (job->futile < PROGRESS_FUTILE_MAX || job->bytes > job->most_bytes)
        note_movement(job);
}

void progress_add_bytes(uint64_t bytes)
{
    struct job *job = bytes ? lock_job() : NULL;

    if (!job)
        return;
    note_bytes(job, bytes);
    pthread_mutex_unlock(&lock);
}

void progress_finish_step(void)
{
    struct job *job = lock_job();

    if (!job)
        return;
    note_step(job);
    pthread_mutex_unlock(&lock);
}

void progress_reach(uint64_t position)
{
    struct job *job = lock_job();

    if (!job)
        return;
    if (position > job->position) {
        job->position = position;
        note_step(job);
    } else {
        note_bytes(job, 0); /* A retry is catching up. */
    }
    pthread_mutex_unlock(&lock);
}

void progress_describe(const char *action, struct slice account, struct slice container,
                       uint64_t rows_expected)
{
    struct job *job = lock_job();

    if (!job)
        return;
    struct job_detail *detail = &job->about.detail;
    *detail = (struct job_detail){.action = action, .rows_expected = rows_expected};
    printable_copy(detail->account, sizeof detail->account, account);
    printable_copy(detail->container, sizeof detail->container, container);
    pthread_mutex_unlock(&lock);
}

void progress_add_rows(uint64_t rows)
{
    struct job *job = rows ? lock_job() : NULL;

    if (!job)
        return;
    /* Not as bytes: in a container that grows, each failed attempt would get further than the one before. */
    note_bytes(job, 0);
    struct job_detail *detail = &job->about.detail;
    detail->rows_done += rows;
    if (detail->rows_done > detail->rows_expected)
        detail->rows_expected = detail->rows_done;
    pthread_mutex_unlock(&lock);
}

int64_t progress_idle_time(void)
{
    struct job *job = lock_job();

    if (!job)
        return 0;
    int64_t idle = env_now(job->env) - job->moved_at;
    pthread_mutex_unlock(&lock);
    return idle;
}

/* Returns the idle time so far. */
static int64_t begin_wait(void)
{
    struct job *job = lock_job();

    if (!job)
        return 0;
    job->waiting++;
    pthread_mutex_unlock(&lock);
    return progress_idle_time();
}

/* The idle time goes on where it stopped, or a job that waits before each failure would never be named. */
static void end_wait(int64_t idle)
{
    struct job *job = lock_job();

    if (!job)
        return;
    job->waiting--;
    if (env_now(job->env) - idle > job->moved_at)
        job->moved_at = env_now(job->env) - idle;
    pthread_mutex_unlock(&lock);
}

int progress_sleep(int64_t ns)
{
    int64_t idle = begin_wait();
    int rc = task_sleep(ns);

    end_wait(idle);
    return rc;
}

int progress_await_turn(struct credit *turns)
{
    int64_t idle = begin_wait();
    int rc = credit_take(turns, 1, TASK_FOREVER);

    end_wait(idle);
    return rc;
}

/* The first failures are no stall, however far away the next attempt is. */
static bool is_stalled(const struct job *job, uint32_t after_s, int64_t now)
{
    if (now - job->moved_at < after_s * NS_PER_S)
        return false;
    return job->ticket ? job->waiting == 0 : job->futile >= PROGRESS_FUTILE_MAX && now <= job->forget_at;
}

static bool is_described(const struct job *job, uint32_t after_s, int64_t now)
{
    (void)after_s;
    return job->about.detail.action && (job->ticket || now <= job->forget_at);
}

static uint32_t list_jobs(struct env *env, bool (*is_wanted)(const struct job *, uint32_t, int64_t),
                          uint32_t after_s, struct stalled_job *ret, uint32_t max)
{
    int64_t now = env_now(env);
    uint32_t count = 0;

    pthread_mutex_lock(&lock);
    for (const struct job *job = jobs; job < jobs + slots_used && count < max; job++) {
        if (!job->about.job || job->node != env->node_id || !is_wanted(job, after_s, now))
            continue;
        ret[count] = job->about;
        ret[count++].seconds = (uint32_t)((now - job->moved_at) / NS_PER_S);
    }
    pthread_mutex_unlock(&lock);
    return count;
}

uint32_t progress_list_stalled(struct env *env, uint32_t after_s, struct stalled_job *ret, uint32_t max)
{
    return list_jobs(env, is_stalled, after_s, ret, max);
}

uint32_t progress_list_described(struct env *env, struct stalled_job *ret, uint32_t max)
{
    return list_jobs(env, is_described, 0, ret, max);
}

void progress_forget_failed(struct env *env)
{
    pthread_mutex_lock(&lock);
    for (struct job *job = jobs; job < jobs + slots_used; job++)
        if (awaits_retry(job, env))
            job->about.job = NULL;
    pthread_mutex_unlock(&lock);
}
