/* control/job_lock.c - see job_lock.h.
 *
 * Each lock has a lease of its own, so a lock whose release has failed ends by itself. */
#include "control/job_lock.h"

#include <stdio.h>

#include "base/log.h"
#include "control/agent.h"

enum {
    DEFER_MS = 50, /* For each job that this process has, so that a less busy one asks first. */
    DEFER_MS_MAX = 3000,
    DEFER_STEP_MS = 10,
    LOOK_MS = 250,          /* Between calls of the owner's functions. */
    ASK_MS = 1000,          /* Between a waiter's requests to the store, ... */
    ASK_MS_PER_WAITER = 100 /* ... so that a process sends under ten a second. */
};

static struct slice key_of(const struct job_lock *lock, char out[CONTROL_KEY_MAX])
{
    snprintf(out, CONTROL_KEY_MAX, "%sjob/%s", lock->locks->mirror->prefix, lock->name);
    return slice_str(out);
}

/* The store would give a node's own lock to another task of that node. */
static bool is_held_here(const struct job_lock *lock)
{
    for (const struct job_lock *other = lock->locks->held; other; other = other->next)
        if (strcmp(other->name, lock->name) == 0)
            return true;
    return false;
}

static int64_t deferral(const struct job_lock *lock)
{
    int64_t ms = 0;

    for (const struct job_lock *other = lock->locks->held; other && ms < DEFER_MS_MAX; other = other->next)
        ms += other->kind == lock->kind ? DEFER_MS : 0;
    return ms * NS_PER_MS;
}

WAITS static void keep(void *arg)
{
    struct job_lock *lock = arg;

    while (lock->may_run_here(lock->ctx) && control_lock_keep(&lock->lock, AGENT_KEEP_MS))
        if (task_sleep(LOOK_MS * NS_PER_MS))
            return;
    if (task_cancelled())
        return;
    log_info("job.stops", "job=%s why=\"it has lost its lock, or belongs on another node\"", lock->name);
    task_cancel(lock->holder);
}

WAITS static int try_lock(struct job_lock *lock)
{
    struct mirror *mirror = lock->locks->mirror;
    char key[CONTROL_KEY_MAX];

    lock->next = lock->locks->held;
    lock->locks->held = lock;
    lock->holder = task_self();
    lock->lock =
        (struct control_lock){.env = mirror->env, .control = mirror->control, .seconds = AGENT_LEASE_S};
    task_group_init(&lock->keeper, mirror->env->sched);
    int rc = control_lock_take(&lock->lock, key_of(lock, key));
    if (rc == 0)
        rc = mirror_wait(mirror, lock->lock.fence);
    if (rc == 0 && !(lock->is_wanted(lock->ctx) && lock->may_run_here(lock->ctx)))
        rc = -E_CONDITION;
    if (rc == 0)
        rc = task_spawn(mirror->env->sched, &lock->keeper, "job.lock", keep, lock);
    if (rc)
        job_lock_release(lock);
    return rc;
}

WAITS static int await_lock(struct job_lock *lock)
{
    struct env *env = lock->locks->mirror->env;
    int64_t ask_at = env_now(env), pause_ms = DEFER_MS;

    while (lock->is_wanted(lock->ctx)) {
        int64_t wait = ask_at + deferral(lock) - env_now(env);

        if (!lock->may_run_here(lock->ctx))
            wait = LOOK_MS * NS_PER_MS;
        else if (wait <= 0 && is_held_here(lock)) /* Thousands may wait, and this looks at all that hold. */
            wait = DEFER_MS * NS_PER_MS;
        if (wait > 0) {
            if (task_sleep(wait < LOOK_MS * NS_PER_MS ? wait : LOOK_MS * NS_PER_MS))
                return -ECANCELED;
            continue;
        }
        int rc = try_lock(lock);
        if (rc != -E_CONDITION)
            return rc;
        ask_at = env_now(env) + pause_ms * NS_PER_MS;
        pause_ms = ASK_MS + (int64_t)ASK_MS_PER_WAITER * lock->locks->waiting;
    }
    return -E_GONE;
}

int job_lock_take(struct job_lock *lock)
{
    lock->locks->waiting++;
    int rc = await_lock(lock);
    lock->locks->waiting--;
    return rc;
}

int job_lock_try(struct job_lock *lock)
{
    struct env *env = lock->locks->mirror->env;

    /* The deferral shrinks when this process loses the race for another lock. */
    for (int64_t began = env_now(env); env_now(env) < began + deferral(lock);)
        if (task_sleep(DEFER_STEP_MS * NS_PER_MS))
            return -ECANCELED;
    if (!lock->is_wanted(lock->ctx))
        return -E_GONE;
    int rc = lock->may_run_here(lock->ctx) && !is_held_here(lock) ? try_lock(lock) : -E_CONDITION;
    return rc == -E_CONDITION ? -EAGAIN : rc;
}

void job_lock_release(struct job_lock *lock)
{
    char key[CONTROL_KEY_MAX];

    task_group_close(&lock->keeper);
    control_lock_release(&lock->lock, key_of(lock, key));
    struct job_lock **at = &lock->locks->held;
    while (*at != lock)
        at = &(*at)->next;
    *at = lock->next;
}

void job_lock_fence(const struct job_lock *lock, struct txn *txn)
{
    txn_require(txn, CONTROL_IF_MOD_REVISION, lock->lock.fence, "job/%s", lock->name);
}

int64_t job_lock_held_until(const struct job_lock *lock)
{
    return lock->lock.alive + lock->lock.seconds * NS_PER_S;
}
