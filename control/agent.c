/* control/agent.c - see agent.h. One task holds the lock and hands out the work, up to 'at_once' others do it.
 * The records' owners take turns. An agent with 'at_once' 1 does one thing at a time whoever owns it. */
#include "control/agent.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/progress.h"
#include "control/internal.h"
#include "control/lock.h"

COUNTER(agent_made, "Records that an agent made so.");
COUNTER(agent_failures, "Attempts of agents that failed; they are repeated.");

enum {
    JOB_SLOTS = 1024,
    ARENA_BYTES = 1024 * 1024,
    AGENT_SPARE = 12   /* Workers beyond 'at_once', each for an owner that has none: long jobs of one project hold up no other. */
};

enum job_state { JOB_READY, JOB_RUNNING, JOB_WAITING };

TAILQ_HEAD(jobs, job);

/* Whose records they are, usually a project. It lives as long as it has jobs. */
struct owner {
    TAILQ_ENTRY(owner) in_list;
    struct jobs        ready;
    uint32_t           jobs, running;
    uint64_t           hash;            /* Of its name. */
};

struct job {
    struct agent  *agent;
    struct owner  *owner;
    struct job    *next;                /* In its slot. */
    TAILQ_ENTRY(job) in_list;           /* Of its state. */
    enum job_state state;
    uint32_t       tries;
    int64_t        due;                 /* While it waits. */
    char           key[];
};

struct agent {
    struct agent_options   options;
    struct env            *env;
    struct mirror_listener listener;
    struct task_group      workers;
    struct task_group      own;         /* The task that hands out. */
    struct job            *slot[JOB_SLOTS];
    TAILQ_HEAD(, owner)    owners;      /* Who was served last is last. */
    struct jobs            started, waiting;
    uint32_t               running;
    struct event           news;
    struct control_lock    lock;
    struct control_watch  *lock_watch;  /* While another node has the lock. */
    bool                   resigns;
    int64_t                defers_until;   /* Since it resigned, others ask for a free lock first. */
};

/* --- Jobs. --- */

static struct job **find(struct agent *a, const char *key)
{
    struct job **at = &a->slot[XXH3_64bits(key, strlen(key)) % JOB_SLOTS];

    while (*at && strcmp((*at)->key, key) != 0)
        at = &(*at)->next;
    return at;
}

/* NULL: no memory. */
static struct owner *owner_of(struct agent *a, const struct mirror_record *record)
{
    const char   *field = a->options.mirror->kinds[a->options.kind].owner;
    const char   *name = field ? record_text(record->message, field) : "";
    uint64_t      hash = XXH3_64bits(name, strlen(name));
    struct owner *owner;

    TAILQ_FOREACH(owner, &a->owners, in_list)
        if (owner->hash == hash)
            return owner;
    owner = calloc(1, sizeof *owner);
    if (owner == NULL)
        return NULL;
    owner->hash = hash;
    TAILQ_INIT(&owner->ready);
    TAILQ_INSERT_TAIL(&a->owners, owner, in_list);
    return owner;
}

static struct jobs *list_of(struct job *job)
{
    if (job->state == JOB_READY)
        return &job->owner->ready;
    return job->state == JOB_RUNNING ? &job->agent->started : &job->agent->waiting;
}

static void enter(struct job *job, enum job_state state)
{
    job->state = state;
    job->owner->running += state == JOB_RUNNING;
    struct jobs *list = list_of(job);
    TAILQ_INSERT_TAIL(list, job, in_list);
}

static void leave(struct job *job)
{
    struct jobs *list = list_of(job);

    job->owner->running -= job->state == JOB_RUNNING;
    TAILQ_REMOVE(list, job, in_list);
}

static void move(struct job *job, enum job_state state)
{
    leave(job);
    enter(job, state);
    event_set(&job->agent->news);
}

static void forget(struct job *job)
{
    struct job **at = find(job->agent, job->key);

    leave(job);
    if (--job->owner->jobs == 0) {
        TAILQ_REMOVE(&job->agent->owners, job->owner, in_list);
        free(job->owner);
    }
    *at = job->next;
    free(job);
}

static void forget_all(struct agent *a)
{
    for (size_t i = 0; i < JOB_SLOTS; i++) {
        for (struct job *job = a->slot[i], *next; job; job = next) {
            next = job->next;
            forget(job);
        }
    }
}

static bool wanted(const struct agent *a, const struct mirror_record *record)
{
    return record && a->options.wants(a->options.ctx, record);
}

/* Without memory the record is found by the next look at all of them. */
static void look_at(struct agent *a, const struct mirror_record *record)
{
    struct job **at = find(a, record->key);

    if (*at && (*at)->state == JOB_WAITING)
        move(*at, JOB_READY);   /* Somebody changed it: perhaps it goes now. */
    if (*at || !agent_works(a) || !wanted(a, record))
        return;   /* Who gets the lock looks at all records. */
    size_t      size = strlen(record->key) + 1;
    struct job *job = calloc(1, sizeof *job + size);
    if (job == NULL || (job->owner = owner_of(a, record)) == NULL) {
        free(job);
        return;
    }
    job->owner->jobs++;
    memcpy(job->key, record->key, size);
    job->agent = a;
    *at = job;
    enter(job, JOB_READY);
    event_set(&a->news);
}

void agent_look(struct agent *a)
{
    for (const struct mirror_record *r = a->options.mirror->first[a->options.kind]; r; r = r->after)
        look_at(a, r);
}

void agent_look_at(struct agent *a, const char *key)
{
    const struct mirror_record *record = mirror_find(a->options.mirror, a->options.kind, key);

    if (record)
        look_at(a, record);
}

static void on_change(void *ctx, const char *key)
{
    if (key)
        agent_look_at(ctx, key);
    else
        agent_look(ctx);
}

/* --- Work. --- */

static void wait_longer(struct job *job)
{
    int64_t ms = AGENT_RETRY_LAST_MS;

    if (job->tries < 8 && (AGENT_RETRY_FIRST_MS << (job->tries - 1)) < ms)
        ms = AGENT_RETRY_FIRST_MS << (job->tries - 1);
    job->due = env_now(job->agent->env) + ms * NS_PER_MS;
    move(job, JOB_WAITING);
}

static uint64_t revision_of(const struct agent *a, const char *key)
{
    const struct mirror_record *record = mirror_find(a->options.mirror, a->options.kind, key);
    return record ? record->mod_revision : 0;
}

WAITS static void work(void *arg)
{
    struct job   *job = arg;
    struct agent *a = job->agent;
    struct arena  arena;
    struct error  err = { 0 };
    uint64_t      before = revision_of(a, job->key);

    arena_init(&arena, ARENA_BYTES);
    job->tries++;
    int rc = a->options.make(a->options.ctx, job->key, job->tries, &arena, &err);
    arena_done(&arena);
    /* A make() that may take long calls progress_begin(). Failures with progress between them do not add up. */
    if (progress_end(rc, &err, PROGRESS_RETRY_S))
        job->tries = 1;
    a->running--;
    if (rc && rc != -ECANCELED && rc != -EAGAIN) {
        counter_inc(agent_failures);
        log_warn("agent.failed", "agent=%s key=%s tries=%u error=%s why=\"%s\"", a->options.name, job->key, job->tries,
                 error_name(rc), err.text);
    }
    if (rc == 0 && revision_of(a, job->key) != before) {
        counter_inc(agent_made);
        job->tries = 0;
    }
    if (rc == 0 && !wanted(a, mirror_find(a->options.mirror, a->options.kind, job->key)))
        forget(job);
    else if (job->tries == 0 || rc == -ECANCELED)
        move(job, JOB_READY);
    else
        wait_longer(job);
    event_set(&a->news);
}

static void wake_due(struct agent *a)
{
    int64_t now = env_now(a->env);

    for (struct job *job = TAILQ_FIRST(&a->waiting), *after; job; job = after) {
        after = TAILQ_NEXT(job, in_list);
        if (job->due <= now)
            move(job, JOB_READY);
    }
}

static int64_t next_due(const struct agent *a)
{
    int64_t due = TASK_FOREVER;

    for (const struct job *job = TAILQ_FIRST(&a->waiting); job; job = TAILQ_NEXT(job, in_list))
        due = job->due < due ? job->due : due;
    return due;
}

/* Of the owner with the fewest workers. NULL: none may start. */
static struct job *next_job(const struct agent *a)
{
    const struct owner *owner, *best = NULL;
    uint32_t            spare = a->options.at_once > 1 ? AGENT_SPARE : 0;

    if (a->running >= a->options.at_once + spare)
        return NULL;
    TAILQ_FOREACH(owner, &a->owners, in_list)
        if (!TAILQ_EMPTY(&owner->ready) && (best == NULL || owner->running < best->running))
            best = owner;
    if (best == NULL || (a->running >= a->options.at_once && best->running > 0))
        return NULL;
    return TAILQ_FIRST(&best->ready);
}

static void hand_out(struct agent *a)
{
    for (struct job *job; (job = next_job(a)) != NULL;) {
        if (task_spawn(a->env->sched, &a->workers, a->options.name, work, job))
            return;   /* Too many tasks: the next news try again. */
        move(job, JOB_RUNNING);
        a->running++;
        TAILQ_REMOVE(&a->owners, job->owner, in_list);
        TAILQ_INSERT_TAIL(&a->owners, job->owner, in_list);
    }
}

/* --- The lock. --- */

enum { LOCK_PAUSE_MS = 10, LOCK_WATCHED_MS = 60 * 1000, RESIGNED_S = 3600, DEFER_S = 5 };

static struct slice lock_key(const struct agent *a, char out[CONTROL_KEY_MAX])
{
    snprintf(out, CONTROL_KEY_MAX, "%sagent/%s", a->options.mirror->prefix, a->options.name);
    return slice_str(out);
}

WAITS static int take_lock(struct agent *a)
{
    char text[CONTROL_KEY_MAX];

    if (env_now(a->env) < a->defers_until && task_sleep(DEFER_S * NS_PER_S))
        return -ECANCELED;
    a->lock = (struct control_lock) { .env = a->env, .control = a->options.mirror->control, .seconds = AGENT_LEASE_S, .shared = true };
    int rc = control_lock_take(&a->lock, lock_key(a, text));
    if (rc == 0)
        log_info("agent.works", "agent=%s node=%u", a->options.name, a->env->node_id);
    return rc;
}

static void end_lock_watch(struct agent *a)
{
    if (a->lock_watch)
        control_watch_free(a->lock_watch);
    a->lock_watch = NULL;
}

/* Until somebody else's lock goes, or it is time to ask again. The watch is kept: with etcd, a new one may need a connection.
 * 'held': the last attempt found the lock taken. A watch that is older than that attempt cannot miss the lock's end. */
WAITS static int wait_for_lock(struct agent *a, bool held)
{
    struct control_change change;
    char                  text[CONTROL_KEY_MAX];
    int64_t               ms = held && a->lock_watch ? LOCK_WATCHED_MS : AGENT_KEEP_MS;
    int                   rc = 0;

    if (!a->lock_watch)
        rc = control_watch(a->options.mirror->control, lock_key(a, text), a->options.mirror->revision, &a->lock_watch);
    if (rc == 0)
        rc = control_watch_next(a->lock_watch, env_now(a->env) + ms * NS_PER_MS, &change);
    if (rc != -ETIMEDOUT)
        end_lock_watch(a);
    /* While the mirror lags, the same change comes at once each time. An embedded store never suspends either, so without
     * a pause no other task would run again, the mirror's included. */
    if (rc == 0)
        rc = task_sleep(LOCK_PAUSE_MS * NS_PER_MS);
    else if (rc != -ETIMEDOUT && rc != -ECANCELED && rc != -E_CLOSED)
        rc = task_sleep(AGENT_RETRY_FIRST_MS * NS_PER_MS);
    return rc == -ETIMEDOUT ? 0 : rc;
}

/* --- The task. --- */

/* 0: the agent is to resign. */
WAITS static int serve(struct agent *a)
{
    int64_t until;
    int     rc;

    /* The last holder may have written a moment ago. A node whose mirror does not catch up leaves the work to another. */
    rc = a->options.alone ? mirror_wait(a->options.mirror, a->lock.fence) : 0;
    if (rc == -ETIMEDOUT) {
        log_warn("agent.stops", "agent=%s why=\"its records are out of date\"", a->options.name);
        return 0;
    }
    if (rc)
        return rc;
    agent_look(a);
    for (;;) {
        if (a->options.alone && !control_lock_keep(&a->lock, AGENT_KEEP_MS))
            return -E_FENCED;
        if (a->resigns)
            return 0;
        event_clear(&a->news);
        wake_due(a);
        hand_out(a);
        until = next_due(a);
        if (a->options.alone && until > env_now(a->env) + AGENT_KEEP_MS * NS_PER_MS)
            until = env_now(a->env) + AGENT_KEEP_MS * NS_PER_MS;
        rc = event_wait(&a->news, until);
        if (rc && rc != -ETIMEDOUT)
            return rc;
    }
}

WAITS static void end_work(struct agent *a)
{
    a->lock.fence = 0;
    a->resigns = false;
    task_group_close(&a->workers);
    task_group_init(&a->workers, a->env->sched);
    forget_all(a);
}

/* The lease outlives the lock, so a release that fails shows at the next take_lock(), which takes the lock again. */
WAITS static void resign(struct agent *a)
{
    struct control_lock held = a->lock;
    char                text[CONTROL_KEY_MAX];
    int64_t             defer_s = a->resigns ? RESIGNED_S : AGENT_LEASE_S;   /* Stale records are current again soon. */

    log_info("agent.resigns", "agent=%s", a->options.name);
    end_work(a);
    control_lock_release(&held, lock_key(a, text));
    a->defers_until = env_now(a->env) + defer_s * NS_PER_S;
}

WAITS static void run(void *arg)
{
    struct agent *a = arg;
    int           rc = 0;

    while (rc != -ECANCELED && rc != -E_CLOSED) {
        rc = a->options.alone ? take_lock(a) : 0;
        if (rc == 0) {
            end_lock_watch(a);
            rc = serve(a);
            if (rc == 0)
                resign(a);
        } else if (rc != -ECANCELED && rc != -E_CLOSED) {
            rc = wait_for_lock(a, rc == -E_CONDITION);
        }
        if (a->lock.fence && rc == -E_FENCED) {
            log_warn("agent.stops", "agent=%s why=\"its lock is lost\"", a->options.name);
            end_work(a);
        }
    }
    end_lock_watch(a);
}

int agent_start(const struct agent_options *options, struct agent **ret_agent)
{
    struct agent *a = calloc(1, sizeof *a);

    if (a == NULL)
        return -ENOMEM;
    TAILQ_INIT(&a->owners);
    TAILQ_INIT(&a->started);
    TAILQ_INIT(&a->waiting);
    a->options = *options;
    if (a->options.at_once == 0)
        a->options.at_once = AGENT_AT_ONCE;
    a->env = options->mirror->env;
    task_group_init(&a->workers, a->env->sched);
    task_group_init(&a->own, a->env->sched);
    a->listener = (struct mirror_listener) { .changed = on_change, .ctx = a };
    int rc = task_spawn(a->env->sched, &a->own, options->name, run, a);
    if (rc) {
        free(a);
        return rc;
    }
    mirror_listen(options->mirror, &a->listener);
    *ret_agent = a;
    return 0;
}

struct agent *agent_stop(struct agent *a)
{
    char text[CONTROL_KEY_MAX];

    if (a == NULL)
        return NULL;
    mirror_unlisten(a->options.mirror, &a->listener);
    task_group_close(&a->own);
    task_group_close(&a->workers);
    control_lock_release(&a->lock, lock_key(a, text));
    forget_all(a);
    free(a);
    return NULL;
}

void agent_fence(const struct agent *a, struct txn *txn)
{
    if (a->options.alone)
        txn_require(txn, CONTROL_IF_MOD_REVISION, agent_works(a) ? a->lock.fence : UINT64_MAX, "agent/%s", a->options.name);
}

/* A lock counts only once the mirror has all that its earlier holders wrote. */
bool agent_works(const struct agent *a)
{
    return !a->options.alone || (a->lock.fence != 0 && a->options.mirror->revision >= a->lock.fence);
}

static struct agent *find_resignable(const struct mirror *mirror)
{
    for (const struct mirror_listener *listener = mirror->listeners; listener; listener = listener->next) {
        struct agent *a = listener->changed == on_change ? listener->ctx : NULL;

        if (a && a->options.may_resign && a->lock.fence && !a->resigns)
            return a;
    }
    return NULL;
}

bool agents_can_resign(const struct mirror *mirror)
{
    return find_resignable(mirror) != NULL;
}

void agents_resign(const struct mirror *mirror)
{
    for (struct agent *a; (a = find_resignable(mirror)) != NULL;) {
        a->resigns = true;
        event_set(&a->news);
    }
}
