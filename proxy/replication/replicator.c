/* Reads the queues of targets and has their names looked at; see replicator.h.
 *
 * A queue has two ranges. Rows are written to the first under the time of their change, and followed by cursors.
 * A row that the target refuses moves to the second, REFUSED_US later, which is passed over again and again, so that
 * it holds up no others. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "base/backoff.h"
#include "base/bytes.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "proxy/object/bucket_flow.h"
#include "proxy/object/event.h"
#include "proxy/replication/look.h"

COUNTER(replication_failures, "Attempts to replicate that the target refused or did not answer.");

#define REFUSED_US (UINT64_C(1) << 62)

enum {
    PAGE = EVENT_SCAN_ROWS, /* With fewer, rows would be read again and again. */
    JOBS_MAX = 2 * PAGE,    /* Rows of one queue in memory. */
    NAME_SLOTS = 16 * JOBS_MAX,
    RETRY_PAGE = PAGE / 8, /* Few, so that refused rows leave room for new ones. */
    WORKERS = 128,         /* Of one target, each with a connection, */
    WORKERS_MAX = 384,     /* and of all. */
    STREAMS = 4,           /* Large objects on their way to one target, */
    STREAMS_MAX = 8,       /* and to all. */
    TICK_MS = 100,
    IDLE_MS = 1000,
    WORKER_IDLE_S = 20,
    BACKOFF_MS_MAX = 5000,
    RENEW_S = EVENT_LEASE_S / 3,
    STRIKES = 3,    /* Failures of one name while the target took others. */
    RESUME_S = 600, /* A new holder of the lease sends what is so recent first. */
    SWEEP_EVERY_S = 600,
    RETRY_S = 2,
    RETRY_S_MAX = 300,
    LOG_EVERY_S = 60,
    CURSORS = 4,
    FEEDS_MAX = 2 * TARGETS_MAX /* Removed targets too. */
};

/* A row may appear long after the time in its key, so several cursors follow the clock. */
static const uint32_t cursor_lag_ms[CURSORS] = {250, 3000, 20000, 120000};

struct job {
    TAILQ_ENTRY(job) link;
    struct event_key key;
    Rs__Event *event;
    uint64_t hash; /* Of what it names. */
    struct look_cause cause;
    int64_t due;
    uint64_t accepted; /* The target's count at its last failure. */
    uint32_t looks, strikes;
    bool running, large;
    bool idle;    /* The last pass found no version to send, but the event's change may still happen. */
    bool over;    /* Its change could no longer happen when the look began. */
    bool settled; /* By event_settle(). */
};

/* A worker without a job. */
struct idler {
    LIST_ENTRY(idler) link;
    struct waitq wake;
    bool roused;
};

/* The work on one target's queue. */
struct feed {
    struct replicator *replicator;
    struct look_target target;
    struct replication_queue queue;
    TAILQ_HEAD(, job) jobs;
    uint32_t job_count, workers, running, streams;
    uint16_t
        names[NAME_SLOTS];     /* Jobs by hash: most are the only one of their name, which spares a search. */
    LIST_HEAD(, idler) idlers; /* The last first: its connection is open, and those not needed end. */
    /* While the target does not answer, one name at a time is tried. */
    uint32_t backoff_ms;
    int64_t resume_at, quiet_until;
    char outage[EVENT_FAILURE_MAX], refusal[EVENT_FAILURE_MAX];
    /* The lease, and what it tells health. */
    int64_t renew_at, published_at;
    uint64_t published_hash;
    /* Scans. */
    struct event_key cursors[CURSORS], sweep, retry;
    int64_t sweep_at, retry_at;
    uint32_t retry_s, retry_jobs;
    uint64_t refused_us, pass_refused_us; /* Of the oldest refused row; of this pass. 0: none. */
};

struct replicator {
    struct replicator_options options;
    struct env *env;
    struct feed *feeds[FEEDS_MAX];
    uint32_t feed_count, workers, streams;
    struct wait_group looks;
    bool stopping;
};

static int64_t now_of(const struct feed *f)
{
    return env_now(f->replicator->env);
}

static int64_t step_deadline(const struct feed *f)
{
    return now_of(f) + LOOK_STEP_MS * NS_PER_MS;
}

static struct event_queues *queues_of(const struct feed *f)
{
    return f->replicator->options.queues;
}

static bool is_leased(const struct feed *f)
{
    return now_of(f) < f->target.leased_until;
}

static bool was_refused(const struct job *job)
{
    return event_key_time(&job->key) >= REFUSED_US;
}

/* --- Jobs --- */

static void job_free(struct feed *f, struct job *job)
{
    TAILQ_REMOVE(&f->jobs, job, link);
    f->job_count--;
    f->names[job->hash % NAME_SLOTS]--;
    f->retry_jobs -= was_refused(job);
    rs__event__free_unpacked(job->event, NULL);
    free(job);
}

static bool has_job(const struct feed *f, const struct event_key *key)
{
    for (const struct job *job = TAILQ_FIRST(&f->jobs); job; job = TAILQ_NEXT(job, link))
        if (memcmp(&job->key, key, sizeof *key) == 0)
            return true;
    return false;
}

static int job_add(struct feed *f, const struct event_entry *entry, struct arena *arena)
{
    const Rs__Event *event = entry->event;
    uint64_t hash = XXH3_64bits_withSeed(event->key.data, event->key.len,
                                         XXH3_64bits(event->bucket.data, event->bucket.len));

    if (f->names[hash % NAME_SLOTS] && has_job(f, &entry->key))
        return 0;
    struct slice packed = record_pack(arena, &event->base);
    struct job *job = packed.data ? calloc(1, sizeof *job) : NULL;
    if (job)
        job->event = rs__event__unpack(NULL, packed.size, packed.data);
    if (!job || !job->event) {
        free(job);
        return -ENOMEM;
    }
    job->key = entry->key;
    job->hash = hash;
    f->names[hash % NAME_SLOTS]++;
    TAILQ_INSERT_TAIL(&f->jobs, job, link);
    f->job_count++;
    f->retry_jobs += was_refused(job);
    return 0;
}

static bool same_name(const struct job *a, const struct job *b)
{
    if (a->event->type == REPLICATE_CONTAINER &&
        !slice_equal(pb_slice(a->event->rule), pb_slice(b->event->rule)))
        return false; /* Walks of different kinds do different work. */
    return a->hash == b->hash &&
           (a->event->type == REPLICATE_CONTAINER) == (b->event->type == REPLICATE_CONTAINER) &&
           slice_equal(pb_slice(a->event->key), pb_slice(b->event->key)) &&
           slice_equal(pb_slice(a->event->bucket), pb_slice(b->event->bucket)) &&
           slice_equal(pb_slice(a->event->account), pb_slice(b->event->account));
}

static bool is_alone(const struct feed *f, const struct job *job)
{
    assert(f->names[job->hash % NAME_SLOTS] > 0);
    return f->names[job->hash % NAME_SLOTS] == 1;
}

static bool name_is_busy(const struct feed *f, const struct job *job)
{
    if (is_alone(f, job))
        return false;
    for (const struct job *other = TAILQ_FIRST(&f->jobs); other; other = TAILQ_NEXT(other, link))
        if (other->running && same_name(other, job))
            return true;
    return false;
}

static struct job *next_job(struct feed *f)
{
    bool may_stream = f->streams < STREAMS && f->replicator->streams < STREAMS_MAX;
    int64_t now = now_of(f);

    if (f->replicator->stopping || !is_leased(f) || (f->backoff_ms && (f->running || now < f->resume_at)))
        return NULL;
    for (struct job *job = TAILQ_FIRST(&f->jobs); job; job = TAILQ_NEXT(job, link)) {
        if (job->running || job->due > now || (job->large && !may_stream))
            continue;
        if (!name_is_busy(f, job))
            return job;
        job->due = now + TICK_MS * NS_PER_MS;
    }
    return NULL;
}

/* One look serves all rows of a name. */
static struct look_cause *take_jobs(struct feed *f, struct job *first)
{
    uint64_t now_us = event_now_us(queues_of(f));
    struct look_cause *causes = NULL;
    bool alone = is_alone(f, first);

    for (struct job *job = alone ? first : TAILQ_FIRST(&f->jobs); job;
         job = alone ? NULL : TAILQ_NEXT(job, link)) {
        if (!same_name(job, first))
            continue;
        assert(!job->running);
        job->running = true;
        job->cause = (struct look_cause){.event = job->event,
                                         .seen = job->cause.seen,
                                         .compared = job->cause.compared,
                                         .repeated = job->idle,
                                         .next = causes};
        causes = &job->cause;
        /* One that reaches much further than a write can take was queued before the clocks were set back. */
        const Rs__EventIntent *intent = job->event->intent;
        job->over =
            !intent || intent->abandon_us < now_us || job->event->time_us > now_us + SWEEP_EVERY_S * US_PER_S;
    }
    return causes;
}

static struct job *job_of(struct look_cause *cause)
{
    return (struct job *)((char *)cause - offsetof(struct job, cause));
}

static void postpone(struct feed *f, struct job *job, uint32_t ms)
{
    job->running = false;
    job->due = now_of(f) + ms * NS_PER_MS;
    TAILQ_REMOVE(&f->jobs, job, link);
    TAILQ_INSERT_TAIL(&f->jobs, job, link);
}

/* Frees the job. */
WAITS static void finish(struct feed *f, struct job *job)
{
    if (event_queue_erase(queues_of(f), f->queue.name, &job->key, NULL, step_deadline(f)) == 0)
        job_free(f, job);
    else
        postpone(f, job, BACKOFF_MS_MAX);
}

/* All comparisons of one name share a row there, or a destination that stays broken would collect them for ever. */
static struct event_key refused_key(const struct job *job)
{
    const Rs__Event *event = job->event;

    if (event->type != REPLICATE_NAME || event->rule.len == 0)
        return event_key_at(event_key_time(&job->key) + REFUSED_US, get_u64be(job->key.bytes + 9));
    uint64_t hash = XXH3_64bits_withSeed(event->account.data, event->account.len, job->hash);
    return event_key_at(REFUSED_US, XXH3_64bits_withSeed(event->rule.data, event->rule.len, hash) | 1);
}

/* Moves its row to the second range. */
WAITS static void set_aside(struct feed *f, struct job *job)
{
    struct event_key key = refused_key(job);

    if (!f->pass_refused_us || job->event->time_us < f->pass_refused_us)
        f->pass_refused_us = job->event->time_us;
    if (!f->refused_us || job->event->time_us < f->refused_us)
        f->refused_us = job->event->time_us;
    if (was_refused(job))
        job_free(f, job);
    else if (event_queue_put(queues_of(f), f->queue.name, &key, job->event, step_deadline(f), NULL) == 0)
        finish(f, job);
    else
        postpone(f, job, BACKOFF_MS_MAX);
}

/* Has its writer taken the row back? */
WAITS static bool is_withdrawn(struct feed *f, const struct job *job)
{
    uint64_t time_us = event_key_time(&job->key);
    struct event_key before = event_key_at(time_us, get_u64be(job->key.bytes + 9) - 1);
    struct event_page page;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = event_queue_list(queues_of(f), f->queue.name, &before, time_us + 1, 1, step_deadline(f), &arena,
                              &page);
    arena_done(&arena);
    return rc == 0 && page.count == 0 && !page.more;
}

WAITS static void settle(struct feed *f, struct job *job, const struct look *look, int rc)
{
    bool struck = rc && job->accepted != f->target.accepted && job->looks > 0;

    job->idle = rc == 0;
    job->large = job->large || rc == -EFBIG;
    job->accepted = f->target.accepted;
    if (rc == -EFBIG || rc == -EAGAIN || rc == -E_STALE) {
        postpone(f, job, 0);
        return;
    }
    job->strikes += struck;
    if (rc && (look->blame == BLAME_REFUSED || job->strikes >= STRIKES || was_refused(job)))
        set_aside(f, job);
    else if (rc == 0 && (job->cause.seen || job->over))
        finish(f, job);
    else if (rc == 0 && (is_withdrawn(f, job) || (f->job_count > JOBS_MAX / 2 && !was_refused(job))))
        job_free(f, job); /* If it goes because room is scarce, a later cursor finds it again. */
    else
        postpone(f, job, (uint32_t)backoff_after(job->looks++, TICK_MS, BACKOFF_MS_MAX));
}

static void record_result(struct feed *f, const struct look *look, const Rs__Event *event, int rc)
{
    bool unreachable = rc && look->blame == BLAME_UNREACHABLE;

    if (rc == -EFBIG || rc == -EAGAIN || rc == -E_STALE || rc == -ECANCELED)
        return;
    if (rc && look->blame != BLAME_REFUSED)
        f->target.doubt_us = event_now_us(queues_of(f));
    if (rc == 0)
        return;
    counter_inc(replication_failures);
    char *why = unreachable ? f->outage : f->refusal;
    snprintf(why, EVENT_FAILURE_MAX, "%.*s: %.180s", event->bucket.len < 64 ? (int)event->bucket.len : 64,
             (const char *)event->bucket.data, look->err.text[0] ? look->err.text : error_text(rc));
    for (char *at = why; *at; at++)
        if (*at < ' ' || *at > '~' || *at == '"')
            *at = '?';
    if (unreachable && now_of(f) >= f->resume_at) {
        f->backoff_ms = backoff_next(f->backoff_ms, 2 * TICK_MS, BACKOFF_MS_MAX);
        f->resume_at = now_of(f) + f->backoff_ms * NS_PER_MS;
    }
    if (now_of(f) < f->quiet_until)
        return;
    f->quiet_until = now_of(f) + LOG_EVERY_S * NS_PER_S;
    log_warn("replication.failed", "target=%s why=\"%s\"", f->target.name, why);
}

/* An intent whose change was not seen is about to go, so that change must not appear later. -EAGAIN: look again. */
WAITS static int settle_unseen(struct look *look)
{
    bool again = false;

    for (struct look_cause *cause = look->causes; cause; cause = cause->next) {
        struct job *job = job_of(cause);

        if (!job->event->intent || !job->over || cause->seen || job->settled)
            continue;
        /* Each may name another version. */
        int rc = event_settle(look->objects, look->container, job->event, look_deadline(look), &look->arena);
        if (rc)
            return rc;
        job->settled = again = true;
    }
    return again ? -EAGAIN : 0;
}

WAITS static int look_at(struct look *look, const Rs__Event *event)
{
    bool walk = event->type == REPLICATE_CONTAINER;
    int rc = container_open(look->objects, pb_slice(event->account), pb_slice(event->bucket), walk,
                            look_deadline(look), &look->container, &look->err);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    if (walk)
        rc = look_walk(look);
    else if (look->container->config->versioning == VERSIONING_OFF)
        rc = look_swift(look);
    else
        rc = look_s3(look);
    if (rc == 0 && !walk)
        rc = settle_unseen(look);
    if (rc == -E_STALE)
        container_forget(look->objects, look->container);
    container_unref(look->container);
    return rc;
}

WAITS static void run_job(struct feed *f, struct job *job, struct target_client **client)
{
    struct replicator *r = f->replicator;
    struct look look = {.target = &f->target,
                        .objects = r->options.objects,
                        .env = r->env,
                        .client = client,
                        .name = pb_slice(job->event->key),
                        .causes = take_jobs(f, job),
                        .may_stream = job->large};
    uint64_t answers = f->target.answers;

    /* Changes have to keep up with the writers. The regular comparison does not. */
    bool is_audit = slice_equal(pb_slice(job->event->rule), SLICE(COMPARE_SLOWLY));
    task_set_job(FLOW_JOB_REPLICATION, is_audit ? FLOW_BACKGROUND : FLOW_BULK);
    task_set_bucket(r->env, pb_slice(job->event->account), pb_slice(job->event->bucket));
    f->running++;
    f->streams += look.may_stream;
    r->streams += look.may_stream;
    wait_group_add(&r->looks, 1);
    arena_init(&look.arena, (size_t)4 * ARENA_LIMIT_DEFAULT);
    int rc = look_at(&look, job->event);
    arena_done(&look.arena);
    f->streams -= look.may_stream;
    r->streams -= look.may_stream;
    if (f->target.answers != answers && look.blame != BLAME_UNREACHABLE) {
        f->backoff_ms = 0;
        f->outage[0] = 0;
    }
    record_result(f, &look, job->event, rc);
    for (struct look_cause *cause = look.causes, *next; cause; cause = next) {
        next = cause->next;
        settle(f, job_of(cause), &look, rc);
    }
    f->running--;
    wait_group_done(&r->looks);
}

WAITS static void worker_task(void *arg);

/* False: no other worker can be had. */
static bool rouse(struct feed *f)
{
    struct idler *idler = LIST_FIRST(&f->idlers);

    if (idler) {
        LIST_REMOVE(idler, link);
        idler->roused = true;
        waitq_wake_one(&idler->wake);
        return true;
    }
    if (f->workers == WORKERS || (f->workers && f->replicator->workers >= WORKERS_MAX))
        return false;
    if (env_spawn(f->replicator->env, "replication.worker", worker_task, f) != 0)
        return false;
    f->workers++;
    f->replicator->workers++;
    return true;
}

/* False: nobody has needed this worker. */
WAITS static bool await_work(struct feed *f)
{
    struct idler idler = {0};

    LIST_INSERT_HEAD(&f->idlers, &idler, link);
    (void)waitq_wait(&idler.wake, now_of(f) + WORKER_IDLE_S * NS_PER_S);
    if (!idler.roused)
        LIST_REMOVE(&idler, link);
    return idler.roused;
}

WAITS static void worker_task(void *arg)
{
    struct feed *f = arg;
    struct target_client *client = NULL;

    while (!task_cancelled()) {
        struct job *job = next_job(f);
        if (job)
            run_job(f, job, &client);
        else if (!await_work(f))
            break;
        if (job && task_yield() != 0)
            break;
    }
    target_client_free(client);
    f->workers--;
    f->replicator->workers--;
}

/* --- Scans --- */

/* One page. 1: there is more before 'before_us'. */
WAITS static int scan(struct feed *f, struct event_key *cursor, uint64_t before_us, uint32_t limit)
{
    struct event_page page;
    struct arena arena;

    if (event_key_time(cursor) >= before_us)
        return 0;
    if (f->job_count + PAGE > JOBS_MAX)
        return -ENOBUFS;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = event_queue_list(queues_of(f), f->queue.name, cursor, before_us, limit, step_deadline(f), &arena,
                              &page);
    for (uint32_t i = 0; rc == 0 && i < page.count; i++)
        rc = job_add(f, &page.entries[i], &arena);
    arena_done(&arena);
    if (rc)
        return rc;
    *cursor = page.more ? page.last : event_key_at(before_us - 1, UINT64_MAX);
    return page.more;
}

/* True: there is more to read at once. */
WAITS static bool follow_clock(struct feed *f, bool empty)
{
    uint64_t now_us = event_now_us(queues_of(f)), ahead_us = now_us;
    bool more = false;

    for (int i = 0; i < CURSORS; i++) {
        struct event_key *cursor = &f->cursors[i];
        uint64_t before_us = now_us - cursor_lag_ms[i] * (US_PER_S / 1000);
        if (event_key_time(cursor) > now_us) /* The clocks were set back. */
            *cursor = event_key_at(before_us, 0);
        before_us = before_us < ahead_us ? before_us : ahead_us;
        /* The later ones find little, so they take longer steps. */
        if (!empty && (i == 0 || event_key_time(cursor) + US_PER_S < before_us))
            more = scan(f, cursor, before_us, PAGE) == 1 || more;
        else if (empty && event_key_time(cursor) + RESUME_S * US_PER_S < before_us)
            *cursor = event_key_at(before_us - RESUME_S * US_PER_S, 0);
        ahead_us = event_key_time(cursor);
    }
    return more;
}

/* What an earlier holder of the lease has left, and rows that came later than any cursor expects. */
WAITS static bool sweep(struct feed *f)
{
    if (now_of(f) < f->sweep_at)
        return false;
    int rc = scan(f, &f->sweep, event_key_time(&f->cursors[CURSORS - 1]) + 1, PAGE);
    if (rc == 0) {
        f->sweep = event_key_at(0, 0);
        f->sweep_at = now_of(f) + SWEEP_EVERY_S * NS_PER_S;
    }
    return rc == 1;
}

/* A pass also takes the rows from before the clocks were set back. */
static void begin_retries(struct feed *f, uint32_t pause_s)
{
    f->retry = event_key_at(event_now_us(queues_of(f)) + (uint64_t)2 * SWEEP_EVERY_S * US_PER_S, 0);
    f->retry_at = now_of(f) + pause_s * NS_PER_S;
}

WAITS static bool retry_refused(struct feed *f)
{
    if (now_of(f) < f->retry_at || f->retry_jobs >= RETRY_PAGE || f->backoff_ms)
        return false;
    int rc = scan(f, &f->retry, INT64_MAX, RETRY_PAGE);
    if (rc || f->retry_jobs)
        return rc == 1;
    f->refused_us = f->pass_refused_us;
    f->pass_refused_us = 0;
    if (!f->refused_us)
        f->refusal[0] = 0;
    f->retry_s = f->refused_us ? f->retry_s + f->retry_s / 2 : RETRY_S;
    f->retry_s = f->retry_s < RETRY_S_MAX ? f->retry_s : RETRY_S_MAX;
    begin_retries(f, f->retry_s);
    return false;
}

/* --- The lease --- */

static uint64_t oldest_us(const struct feed *f)
{
    uint64_t oldest = f->refused_us;

    for (const struct job *job = TAILQ_FIRST(&f->jobs); job; job = TAILQ_NEXT(job, link))
        if (!job->idle && (!oldest || job->event->time_us < oldest))
            oldest = job->event->time_us;
    return oldest;
}

static void take_over(struct feed *f)
{
    f->target.doubt_us = event_now_us(queues_of(f));
    for (int i = 0; i < CURSORS; i++)
        f->cursors[i] = event_key_at(f->target.doubt_us - RESUME_S * US_PER_S, 0);
    f->sweep = event_key_at(0, 0);
    f->sweep_at = 0;
    f->retry_s = RETRY_S;
    begin_retries(f, 0);
}

/* Also publishes what health reports. */
WAITS static void keep_lease(struct feed *f)
{
    Rs__EventTarget status = RS__EVENT_TARGET__INIT;
    char failure[EVENT_FAILURE_MAX];
    int64_t now = now_of(f);
    bool held = is_leased(f);

    snprintf(failure, sizeof failure, "%s", f->outage[0] || !f->refused_us ? f->outage : f->refusal);
    status.failure = failure;
    status.oldest_us = oldest_us(f);
    uint64_t hash = XXH3_64bits_withSeed(failure, strlen(failure), status.oldest_us);
    if (now < f->renew_at &&
        !(held && hash != f->published_hash && now > f->published_at + IDLE_MS * NS_PER_MS))
        return;
    struct flow former = task_set_class(FLOW_INTERACTIVE);
    int rc = event_queue_lease(queues_of(f), f->queue.name, &status, now + RENEW_S * NS_PER_S);
    task_set_flow(former);
    f->published_at = now;
    f->renew_at = now + (rc ? IDLE_MS * NS_PER_MS : RENEW_S * NS_PER_S);
    if (rc == -E_CONFLICT)
        f->target.leased_until = 0;
    if (rc)
        return;
    f->published_hash = hash;
    f->target.leased_until = now + (EVENT_LEASE_S - RENEW_S) * NS_PER_S;
    if (!held)
        take_over(f);
}

static void drop_idle_jobs(struct feed *f)
{
    for (struct job *job = TAILQ_FIRST(&f->jobs), *next; job; job = next) {
        next = TAILQ_NEXT(job, link);
        if (!job->running)
            job_free(f, job);
    }
}

/* Returns the pause after it. */
WAITS static int64_t feed_step(struct feed *f)
{
    uint64_t count = 0;

    if (event_queue_count(queues_of(f), f->queue.name, step_deadline(f), &count) != 0)
        return IDLE_MS * NS_PER_MS;
    keep_lease(f);
    if (!is_leased(f)) {
        drop_idle_jobs(f);
        return IDLE_MS * NS_PER_MS;
    }
    if (count == 0 && f->job_count == 0) {
        f->refused_us = f->pass_refused_us = f->backoff_ms = 0;
        f->outage[0] = f->refusal[0] = 0;
        f->retry_s = RETRY_S;
        begin_retries(f, RETRY_S);
    }
    bool more = follow_clock(f, count == 0);
    if (count) {
        more = sweep(f) || more;
        more = retry_refused(f) || more;
    }
    uint32_t waiting = next_job(f) ? f->job_count : 0;
    for (uint32_t i = 0; i < WORKERS && i < waiting && rouse(f); i++)
        continue;
    if (more)
        return 0;
    if (f->job_count + PAGE > JOBS_MAX && !f->backoff_ms)
        return TICK_MS / 4 * NS_PER_MS;
    return (count ? TICK_MS : 3 * TICK_MS) * NS_PER_MS;
}

WAITS static void feed_task(void *arg)
{
    struct feed *f = arg;

    task_set_job(FLOW_JOB_REPLICATION, FLOW_BULK);
    while (!f->replicator->stopping && task_sleep(feed_step(f)) == 0)
        continue;
}

/* --- The whole --- */

static void feed_start(struct replicator *r, const char *target)
{
    for (uint32_t i = 0; i < r->feed_count; i++)
        if (strcmp(r->feeds[i]->target.name, target) == 0)
            return;
    struct feed *f = r->feed_count < FEEDS_MAX ? calloc(1, sizeof *f) : NULL;
    if (!f)
        return;
    f->replicator = r;
    f->target.options = &r->options;
    snprintf(f->target.name, sizeof f->target.name, "%.*s", REPLICATION_TARGET_MAX, target);
    f->queue = replication_queue_of(target);
    TAILQ_INIT(&f->jobs);
    if (env_spawn(r->env, "replication.feed", feed_task, f) == 0)
        r->feeds[r->feed_count++] = f;
    else
        free(f);
}

/* The queue of a target that was removed is served too: it empties when the rules that name it are gone. */
WAITS static int feed_removed(struct replicator *r)
{
    struct event_report *reports = calloc(EVENT_QUEUES_MAX, sizeof *reports);
    uint32_t count = 0;
    int rc = reports ? event_queues_report_replication(r->options.queues,
                                                       env_now(r->env) + IDLE_MS * NS_PER_MS, reports, &count)
                     : -ENOMEM;

    for (uint32_t i = 0; i < count; i++)
        feed_start(r, reports[i].target);
    free(reports);
    return rc;
}

WAITS static void targets_task(void *arg)
{
    struct replicator *r = arg;
    int64_t ask_at = 0;

    while (task_sleep(IDLE_MS * NS_PER_MS) == 0 && !r->stopping) {
        for (const Rs__Target *t = target_next(r->options.targets, NULL); t;
             t = target_next(r->options.targets, t->name))
            feed_start(r, t->name);
        if (env_now(r->env) > ask_at && feed_removed(r) == 0)
            ask_at = env_now(r->env) + SWEEP_EVERY_S * NS_PER_S;
    }
}

WAITS static void audit_task(void *arg)
{
    struct replicator *r = arg;

    task_set_job(FLOW_JOB_REPLICATION, FLOW_BACKGROUND);
    for (int pause_s = 1; task_sleep(pause_s * NS_PER_S) == 0 && !r->stopping;) {
        pause_s = 1;
        for (uint32_t i = 0; i < r->feed_count; i++)
            if (is_leased(r->feeds[i]) && replication_audit(&r->feeds[i]->target) != 0)
                pause_s = LOG_EVERY_S;
    }
}

int replicator_start(const struct replicator_options *options, struct replicator **ret_replicator,
                     struct error *err)
{
    struct replicator *r = calloc(1, sizeof *r);

    if (!r)
        return error_set(err, -ENOMEM, "no memory");
    *ret_replicator = r;
    r->options = *options;
    r->env = options->queues->env;
    int rc = env_spawn(r->env, "replication", targets_task, r);
    if (rc == 0)
        rc = env_spawn(r->env, "replication.audit", audit_task, r);
    return rc ? error_set(err, rc, "the task of replication cannot start: %s", error_text(rc)) : 0;
}

void replicator_stop(struct replicator *replicator, int64_t deadline)
{
    if (!replicator)
        return;
    replicator->stopping = true;
    (void)wait_group_wait(&replicator->looks, deadline);
}

struct replicator *replicator_free(struct replicator *replicator)
{
    for (uint32_t i = 0; replicator && i < replicator->feed_count; i++) {
        drop_idle_jobs(replicator->feeds[i]);
        json_decref(replicator->feeds[i]->target.unaudited);
        free(replicator->feeds[i]);
    }
    free(replicator);
    return NULL;
}

const struct replicator_options *replicator_options(const struct replicator *replicator)
{
    return &replicator->options;
}

struct targets *replicator_targets(const struct replicator *replicator)
{
    return replicator ? replicator->options.targets : NULL;
}
