/* What a task can do about other loops; see loops.h.
 *
 * A visiting task has two records. Its own stays parked at home. A second one, the guest, is a task of the host
 * loop that runs on the same stack. The saved context passes between them by the loops' mailboxes. */
#include <assert.h>
#include <stddef.h>

#include "base/sanitize.h"
#include "base/task_private.h"

static_assert(sizeof(struct task) <= sizeof((struct task_visit *)0)->guest, "a visit has room for its guest");

void sched_join(struct env *env, uint32_t loop, struct sched_lock *lock)
{
    env->sched->env = env;
    env->sched->loop = loop;
    env->sched->lock = lock;
}

uint32_t task_loop(void)
{
    const struct task *self = task_self();

    return self ? self->sched->loop : 0;
}

void task_exclusive(void)
{
    const struct task *self = task_self();

    if (!self || !self->sched->lock || self->sched->exclusive)
        return;
    struct sched *sched = self->sched;
    assert(sched->loop == 0);
    atomic_store_explicit(&sched->lock->wanted, true, memory_order_relaxed);
    pthread_rwlock_wrlock(&sched->lock->rwlock);
    atomic_store_explicit(&sched->lock->wanted, false, memory_order_relaxed);
    sched->exclusive = true;
}

static struct task *guest_of(struct task_visit *visit)
{
    return (struct task *)(void *)visit->guest;
}

static void pass_context(struct task *to, const struct task *from)
{
    to->context = from->context;
#if defined(__SANITIZE_ADDRESS__)
    to->fake_stack = from->fake_stack;
#endif
}

static void arrive(struct worker_job *job)
{
    struct task_visit *visit = (struct task_visit *)job;
    struct task *guest = guest_of(visit);

    guest->cancelled = guest->cancelled || visit->host->group.cancelled;
    int rc = sched_adopt(visit->host->sched, &visit->host->group, guest);
    assert(rc == 0); /* Room for one timer: without that, the loop can answer nothing either. */
    (void)rc;
}

/* The jobs are in the task's memory, so it may not go on while one is in a mailbox. */
static void job_is_back(struct task_visit *visit)
{
    if (--visit->jobs_out > 0)
        return;
    pass_context(visit->task, guest_of(visit));
    visit->task->flow = guest_of(visit)->flow;
    visit->task->away = NULL;
    visit->task->kind = WAIT_NONE;
    sched_resume(visit->task);
}

static void come_home(struct worker_job *job)
{
    job_is_back((struct task_visit *)job);
}

static struct task_visit *visit_of_cancel(struct worker_job *job)
{
    return (struct task_visit *)((char *)job - offsetof(struct task_visit, cancel));
}

static void cancel_is_back(struct worker_job *job)
{
    job_is_back(visit_of_cancel(job));
}

/* Mailboxes keep their order, so the guest has arrived. */
static void cancel_guest(struct worker_job *job)
{
    struct task_visit *visit = visit_of_cancel(job);

    if (!visit->ending)
        task_cancel(guest_of(visit));
    job->done = cancel_is_back;
    env_post(visit->home, job);
}

void task_visit_cancel(struct task_visit *visit)
{
    assert(visit->jobs_out == 1); /* A task is cancelled once. */
    visit->jobs_out++;
    visit->cancel.done = cancel_guest;
    env_post(visit->host, &visit->cancel);
}

void task_visit_depart(struct task_visit *visit)
{
    if (visit->ending) {
        sched_disown(guest_of(visit));
        visit->job.done = come_home;
        env_post(visit->home, &visit->job);
        return;
    }
    pass_context(guest_of(visit), visit->task);
    visit->job.done = arrive;
    env_post(visit->host, &visit->job);
}

static void leave(struct task_visit *visit, struct task *self)
{
    self->state = TASK_PARKED;
    self->kind = WAIT_QUEUE_SHIELD; /* Neither cancelling nor unparking resumes it. */
    self->sched->leaving = visit;
    task_switch_out(self);
}

void task_visit(struct task_visit *visit, struct env *env)
{
    struct task *self = task_self(), *guest = guest_of(visit);

    visit->task = NULL;
    if (!self || self->sched == env->sched)
        return;
    assert(self->sched->lock && self->sched->lock == env->sched->lock);
    visit->home = self->sched->env;
    visit->host = env;
    visit->task = self;
    visit->ending = false;
    visit->jobs_out = 1;
    *guest = *self;
    guest->sched = env->sched;
    guest->kind = WAIT_NONE;
    guest->unparked = false;
    self->away = visit;
    leave(visit, self);
}

void task_visit_end(struct task_visit *visit)
{
    if (!visit->task)
        return;
    assert(task_self() == guest_of(visit));
    visit->ending = true;
    leave(visit, guest_of(visit));
}
