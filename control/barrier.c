/* control/barrier.c - see barrier.h.
 *
 * A round reads the store's revision. A mirror's watch tells nothing of revisions outside its prefix, so one
 * more watch, of all keys, finds the last change of each prefix up to there. Only events count as progress. */
#include "control/barrier.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/loops.h"
#include "control/internal.h"
#include "control/mirror.h"
#include "control/pages.h"

COUNTER(control_barriers, "Rounds that brought this proxy's records up to date with the control store.");
COUNTER(control_barrier_writes, "Writes that such rounds made to move a watch on.");

enum {
    PREFIXES_MAX = 128,
    PREFIX_BYTES = 48,
    GAP_MS = 50,            /* A revision that has not come by then may be outside the root. */
    NO_SPACE_GAP_MS = 1000, /* And is taken to be, where no write can prove it. */
    GAP_TRIPS =
        8, /* Times the read of the revision, on top of GAP_MS: a slow machine is not to write more. */
    RETRY_MS = 100
};

struct prefix_change {
    char prefix[PREFIX_BYTES]; /* Up to the first '/'. */
    uint64_t revision;
};

struct barrier {
    struct env *env;
    struct control *control;
    struct task *tasks[2];
    struct wait_group running;
    bool stopping;

    uint64_t floor, seen; /* 'changes' covers the revisions in (floor, seen]. */
    struct prefix_change changes[PREFIXES_MAX];
    uint32_t change_count;
    uint64_t excused; /* See NO_SPACE_GAP_MS. */

    struct event wanted;
    struct waitq done;
    int64_t began, passed;  /* The start of the last round; the end of the last that succeeded, */
    _Atomic int64_t covers; /* and its start. */
    uint64_t revision;      /* What it read. */
    atomic_bool renewing, stalled;
};

static int64_t in_ms(const struct barrier *b, int64_t ms)
{
    return env_now(b->env) + ms * NS_PER_MS;
}

WAITS static int read_revision(struct control *control, uint64_t *ret)
{
    return control_peek(control, SLICE(BARRIER_KEY), SLICE(BARRIER_KEY "0"), NULL, ret);
}

/* --- The watch of all keys. --- */

static struct prefix_change *find_change(struct barrier *b, struct slice prefix)
{
    for (uint32_t i = 0; i < b->change_count; i++)
        if (slice_equal(slice_str(b->changes[i].prefix), prefix))
            return &b->changes[i];
    return NULL;
}

static void record_change(struct barrier *b, struct slice key, uint64_t revision)
{
    const uint8_t *slash = memchr(key.data, '/', key.size);

    if (!slash || slash - key.data + 1 >= PREFIX_BYTES)
        return;
    struct slice prefix = slice_of(key.data, (size_t)(slash - key.data) + 1);
    struct prefix_change *change = find_change(b, prefix);
    if (!change) {
        if (b->change_count == PREFIXES_MAX) {
            b->change_count = 0;
            b->floor = revision;
        }
        change = &b->changes[b->change_count++];
        snprintf(change->prefix, sizeof change->prefix, "%.*s", SLICE_ARG(prefix));
    }
    change->revision = revision;
}

WAITS static int follow(struct barrier *b)
{
    struct control_watch *watch = NULL;
    struct control_change change;
    int rc = control_watch(b->control, SLICE_NONE, b->seen, &watch);

    while (rc == 0 && (rc = control_watch_next(watch, TASK_FOREVER, &change)) == 0) {
        record_change(b, change.entry.key, change.revision);
        if (change.last) {
            b->seen = change.revision;
            waitq_wake_all(&b->control->progress);
        }
    }
    control_watch_free(watch);
    return rc;
}

WAITS static int start_over(struct barrier *b)
{
    uint64_t revision = 0;
    int rc = read_revision(b->control, &revision);

    if (rc)
        return rc;
    b->floor = b->seen = b->excused = revision;
    b->change_count = 0;
    waitq_wake_all(&b->control->progress);
    return 0;
}

WAITS static void watch_task(void *arg)
{
    struct barrier *b = arg;

    b->tasks[0] = task_self();
    while (!b->stopping && follow(b) != -ECANCELED && task_sleep(RETRY_MS * NS_PER_MS) == 0)
        (void)start_over(b); /* Or it goes on where it was. */
    b->tasks[0] = NULL;
    wait_group_done(&b->running);
}

/* --- Rounds. --- */

/* Gives the watches of a prefix an event that is later than any revision read so far. */
WAITS static int nudge(struct barrier *b, const char *prefix)
{
    char key[PREFIX_BYTES + sizeof BARRIER_KEY];

    snprintf(key, sizeof key, "%s" BARRIER_KEY, prefix);
    counter_inc(control_barrier_writes);
    return control_put(b->control, slice_str(key), SLICE(""), NULL);
}

WAITS static int await_seen(struct barrier *b, uint64_t revision, int64_t deadline)
{
    int rc = 0;

    while (rc == 0 && b->seen < revision && b->excused < revision)
        rc = waitq_wait(&b->control->progress, deadline);
    return rc;
}

/* Markers, and other users of the same etcd, make revisions that no watch of ours is told of. */
WAITS static int see(struct barrier *b, uint64_t revision)
{
    int rc = await_seen(b, revision, in_ms(b, GAP_MS) + GAP_TRIPS * (env_now(b->env) - b->began));

    if (rc != -ETIMEDOUT)
        return rc;
    rc = nudge(b, "");
    if (rc != -ENOSPC)
        return rc ? rc : await_seen(b, revision, in_ms(b, CONTROL_CALL_MS));
    /* The deletions that make room need the APIs. */
    if (await_seen(b, revision, in_ms(b, NO_SPACE_GAP_MS)) == -ECANCELED)
        return -ECANCELED;
    b->excused = revision;
    return 0;
}

/* '*ret_unknown': it may lack nothing, but no event is on its way that would prove it. */
static const struct mirror *find_behind(struct barrier *b, uint64_t revision, bool *ret_unknown)
{
    for (const struct control_follower *f = b->control->followers; f; f = f->next) {
        const struct mirror *m = f->mirror;
        const struct prefix_change *change = find_change(b, slice_str(m->prefix));
        /* What it holds back is part of a large change that has not been acknowledged. */
        uint64_t has = m->received > m->revision ? m->received : m->revision;

        assert(strlen(m->prefix) < PREFIX_BYTES && strcspn(m->prefix, "/") + 1 == strlen(m->prefix));
        if (f->damaged) /* It would stop every service on every proxy. */
            continue;
        *ret_unknown = !change;
        if (has < revision && has < (change ? change->revision : b->floor))
            return m;
    }
    return NULL;
}

WAITS static int run_round(struct barrier *b)
{
    const char *nudged = NULL;
    uint64_t revision = 0;
    int rc = read_revision(b->control, &revision);

    if (rc == 0)
        rc = see(b, revision);
    for (int64_t deadline = in_ms(b, CONTROL_CALL_MS); rc == 0;) {
        bool unknown = false;
        const struct mirror *behind = find_behind(b, revision, &unknown);

        if (!behind) {
            b->revision = revision;
            return 0;
        }
        if (unknown && behind->prefix != nudged) {
            nudged = behind->prefix;
            rc = nudge(b, nudged);
            if (rc == -ENOSPC) {
                b->floor = 0;
                rc = task_sleep(NO_SPACE_GAP_MS * NS_PER_MS);
            }
        } else {
            rc = waitq_wait(&b->control->progress, deadline);
        }
    }
    return rc;
}

WAITS static void round_task(void *arg)
{
    struct barrier *b = arg;

    b->tasks[1] = task_self();
    while (!b->stopping && !task_cancelled()) {
        event_clear(&b->wanted);
        b->began = env_now(b->env);
        if (run_round(b) != 0) {
            (void)task_sleep(RETRY_MS * NS_PER_MS);
            continue;
        }
        counter_inc(control_barriers);
        b->passed = env_now(b->env);
        b->covers = b->began;
        b->renewing = false;
        b->stalled = false;
        waitq_wake_all(&b->done);
        (void)event_wait(&b->wanted, b->began + BARRIER_IDLE_MS * NS_PER_MS);
    }
    b->tasks[1] = NULL;
    wait_group_done(&b->running);
}

/* --- Callers. --- */

static void want(struct barrier *b, int64_t since)
{
    if (b->began <= since)
        event_set(&b->wanted);
}

int barrier_wait(struct barrier *b, int64_t since, int64_t deadline)
{
    int rc = 0;

    assert(task_sched() == b->env->sched);
    while (rc == 0 && b->covers <= since) {
        want(b, since);
        rc = waitq_wait(&b->done, deadline);
    }
    return rc;
}

bool barrier_lease(struct barrier *b)
{
    int64_t now = env_now(b->env), covers = b->covers;
    int64_t since = now - BARRIER_LEASE_MS * NS_PER_MS, half = now - BARRIER_LEASE_MS * NS_PER_MS / 2;
    struct task_visit visit;

    if (covers > half || (covers > since && atomic_exchange(&b->renewing, true)))
        return true;
    if (b->stalled)
        return false;
    task_visit(&visit, b->env);
    want(b, half);
    int rc = barrier_wait(b, since, in_ms(b, BARRIER_PATIENCE_MS));
    if (rc == -ETIMEDOUT && b->covers <= since)
        b->stalled = true;
    task_visit_end(&visit);
    return rc == 0;
}

bool barrier_covers(const struct barrier *b, int64_t since)
{
    return b->covers > since;
}

uint64_t barrier_revision(const struct barrier *b)
{
    return b->revision;
}

uint64_t barrier_last_change(const struct barrier *b, const char *prefix)
{
    for (const struct control_follower *f = b->control->followers; f; f = f->next)
        if (strcmp(f->mirror->prefix, prefix) == 0)
            return f->mirror->revision;
    return 0;
}

int64_t barrier_passed(const struct barrier *b)
{
    return b->passed;
}

static int spawn(struct barrier *b, const char *name, task_fn fn)
{
    int rc = env_spawn(b->env, name, fn, b);

    if (rc == 0)
        wait_group_add(&b->running, 1);
    return rc;
}

int barrier_new(struct control *control, struct barrier **ret)
{
    struct barrier *b = calloc(1, sizeof *b);

    if (!b)
        return -ENOMEM;
    b->env = control->env;
    b->control = control;
    int rc = start_over(b);
    if (rc == 0)
        rc = spawn(b, "barrier.watch", watch_task);
    if (rc == 0)
        rc = spawn(b, "barrier", round_task);
    if (rc) {
        barrier_stop(b);
        barrier_free(b);
        return rc;
    }
    b->passed = env_now(b->env);
    *ret = b;
    return 0;
}

void barrier_stop(struct barrier *b)
{
    if (!b)
        return;
    b->stopping = true;
    for (size_t i = 0; i < sizeof b->tasks / sizeof b->tasks[0]; i++)
        if (b->tasks[i])
            task_cancel(b->tasks[i]);
    wait_group_wait_shielded(&b->running);
}

void barrier_free(struct barrier *b)
{
    free(b);
}
