/* Delivery of bucket notifications; see notifier.h. */
#include "proxy/s3/notifier.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "base/backoff.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/http/forwarded.h"
#include "base/log.h"
#include "proxy/s3/notify.h"

COUNTER(s3_events_delivered, "Bucket notification events that their target accepted.");
COUNTER(s3_events_failed, "Attempts to deliver an event that failed; it is tried again.");
COUNTER(s3_events_recovered, "Events of changes whose writer died or failed before it could confirm them.");

#define US_PER_S UINT64_C(1000000)

enum {
    LANES = 8,          /* Requests to one target at a time. */
    JOBS_MAX = 1024,    /* Events of one target in memory; more wait in its queue alone. */
    LANE_IDLE_MS = 500, /* An idle connection keeps a single-threaded receiver from the other lanes. */
    FRESH_S = 3,        /* A first attempt that cannot begin by then is left to the retries. */
    /* So a row of this age is in no other process's hands. */
    SETTLED_S = FRESH_S + WEBHOOK_TIMEOUT_MS / 1000 + 2,
    OWN_SETTLED_S = 1, /* This process's writer has handed its event over by then. */
    STEP_MS = 10000,
    BATCH = 64,
    POLL_MS = 1000,
    BACKOFF_MS_MAX = 10000,
    RENEW_S = EVENT_LEASE_S / 3,
    LATE_ROW_S = 120,  /* A row may appear so long after the time in its key, with clock skew. */
    FULL_SCAN_S = 600, /* Even later ones are found by a scan from the start. */
    SCAN_DUTY = 20,    /* Scans of tombstones take at most one part in so many of the time. */
    LOG_EVERY_S = 60
};

/* One attempt, from its turn in a lane until its row is erased. */
struct job {
    LIST_ENTRY(job) in_target;
    STAILQ_ENTRY(job) in_lane;
    struct target *target;
    struct event_key key;
    int64_t fresh_until;
    bool retry;
    struct text message;
};

/* Events of one object share a lane, which keeps their order while nothing fails. */
struct lane {
    struct target *target;
    STAILQ_HEAD(, job) jobs;
    struct waitq wake;
    bool running;
};

/* One walk over a queue. */
struct pass {
    struct event_key at;
    uint64_t first_us, oldest_us; /* Of its first row, and of the first that was due; 0: none yet. */
    bool ahead;                   /* It has gone on to the events that are ahead of the clock. */
    int64_t scanning_ns;
};

struct target {
    struct notifier *notifier;
    const struct webhook *webhook;
    struct lane lanes[LANES];
    LIST_HEAD(, job) jobs;
    uint32_t job_count;
    char failure[EVENT_FAILURE_MAX]; /* Of the last attempt. */
    int64_t quiet_until;             /* Of the log. */
    /* Retries. */
    bool leased, published_failure;
    int64_t renew_at, full_scan_at;
    uint64_t oldest_us, published_oldest_us;
    uint32_t backoff_ms;
    struct pass pass;
    struct wait_group batch;
    uint32_t batch_results[WEBHOOK_UNREACHABLE + 1];
};

struct notifier {
    struct notifier_options options;
    struct env *env;
    struct target targets[EVENT_TARGETS_MAX];
    struct wait_group jobs;
    bool stopping;
};

static int64_t step_deadline(const struct target *t)
{
    return env_now(t->notifier->env) + STEP_MS * NS_PER_MS;
}

/* --- Attempts --- */

static void job_free(struct job *job)
{
    struct target *t = job->target;

    LIST_REMOVE(job, in_target);
    t->job_count--;
    if (job->retry)
        wait_group_done(&t->batch);
    wait_group_done(&t->notifier->jobs);
    text_done(&job->message);
    free(job);
}

/* A row that stays is delivered again. */
WAITS static void erase_delivered(void *arg)
{
    struct job *job = arg;
    struct target *t = job->target;

    (void)event_queue_erase(t->notifier->options.queues, t->webhook->name, &job->key, NULL, step_deadline(t));
    job_free(job);
}

static void record_failure(struct target *t, const char *why)
{
    int64_t now = env_now(t->notifier->env);

    counter_inc(s3_events_failed);
    snprintf(t->failure, sizeof t->failure, "%s", why);
    if (now < t->quiet_until || task_cancelled())
        return;
    t->quiet_until = now + LOG_EVERY_S * NS_PER_S;
    log_warn("webhook.failed", "target=%s why=\"%s\"", t->webhook->name, why);
}

/* Frees the job. */
WAITS static enum webhook_result attempt(struct job *job, struct conn **conn)
{
    struct target *t = job->target;
    struct env *env = t->notifier->env;
    char why[EVENT_FAILURE_MAX];
    bool sends = !t->notifier->options.discards;
    enum webhook_result result =
        sends ? webhook_post(t->webhook, env, conn, text_slice(&job->message), why) : WEBHOOK_ACCEPTED;

    t->batch_results[result] += job->retry;
    if (result != WEBHOOK_ACCEPTED) {
        record_failure(t, why);
        job_free(job);
        return result;
    }
    if (sends)
        counter_inc(s3_events_delivered);
    t->failure[0] = 0;
    t->backoff_ms = 0;
    if (env_spawn(env, "s3.notify.erase", erase_delivered, job) != 0)
        erase_delivered(job);
    return result;
}

WAITS static void lane_task(void *arg)
{
    struct lane *lane = arg;
    struct notifier *notifier = lane->target->notifier;
    struct conn *conn = NULL;
    bool unreachable = false; /* Then the jobs that have piled up would each wait in vain. */

    task_set_flow(FLOW_SYSTEM); /* It delivers the events of all requests and jobs. */
    for (;;) {
        if (STAILQ_EMPTY(&lane->jobs)) {
            unreachable = false;
            (void)waitq_wait(&lane->wake, env_now(notifier->env) + LANE_IDLE_MS * NS_PER_MS);
        }
        struct job *job = STAILQ_FIRST(&lane->jobs);
        if (!job)
            break;
        STAILQ_REMOVE_HEAD(&lane->jobs, in_lane);
        if (unreachable || task_cancelled() || (!job->retry && env_now(notifier->env) > job->fresh_until))
            job_free(job);
        else
            unreachable = attempt(job, &conn) == WEBHOOK_UNREACHABLE;
    }
    lane->running = false;
    conn_free(conn);
}

/* If it cannot, the event waits in its queue. */
static void submit(struct target *t, const struct event_key *key, const Rs__Event *event, bool retry)
{
    struct notifier *notifier = t->notifier;
    struct lane *lane = &t->lanes[XXH3_64bits(event->key.data, event->key.len) % LANES];

    if (notifier->stopping || (!retry && t->job_count >= JOBS_MAX))
        return;
    if (!lane->running && env_spawn(notifier->env, "s3.notify", lane_task, lane) != 0)
        return;
    lane->running = true;
    struct job *job = malloc(sizeof *job);
    if (!job)
        return;
    *job = (struct job){.target = t,
                        .key = *key,
                        .fresh_until = env_now(notifier->env) + FRESH_S * NS_PER_S,
                        .retry = retry,
                        .message.limit = NOTIFY_MESSAGE_MAX};
    LIST_INSERT_HEAD(&t->jobs, job, in_target);
    t->job_count++;
    wait_group_add(&notifier->jobs, 1);
    if (retry)
        wait_group_add(&t->batch, 1);
    notify_message(&job->message, event, notifier->options.region);
    if (job->message.failed) {
        job_free(job);
        return;
    }
    STAILQ_INSERT_TAIL(&lane->jobs, job, in_lane);
    waitq_wake_one(&lane->wake);
}

static int target_index(const struct notifier *notifier, const char *name)
{
    for (uint32_t i = 0; i < notifier->options.webhook_count; i++)
        if (strcmp(notifier->targets[i].webhook->name, name) == 0)
            return (int)i;
    return -1;
}

static void on_ready(void *ctx, const char *target, const struct event_key *key, const Rs__Event *event)
{
    struct notifier *notifier = ctx;
    int index = target_index(notifier, target);

    if (index >= 0)
        submit(&notifier->targets[index], key, event, false);
}

/* --- Retries --- */

/* Also publishes what health reports. */
WAITS static bool keep_lease(struct target *t)
{
    int64_t now = env_now(t->notifier->env);
    bool failing = t->oldest_us && t->failure[0];
    bool news = !t->oldest_us != !t->published_oldest_us || failing != t->published_failure;
    Rs__EventTarget status = RS__EVENT_TARGET__INIT;
    char failure[EVENT_FAILURE_MAX];

    if (now < t->renew_at && !(t->leased && news))
        return t->leased;
    snprintf(failure, sizeof failure, "%s", failing ? t->failure : "");
    status.limit = t->webhook->backlog;
    status.oldest_us = t->published_oldest_us = t->oldest_us;
    status.failure = failure;
    t->published_failure = failing;
    int rc = event_queue_lease(t->notifier->options.queues, t->webhook->name, &status, step_deadline(t));
    t->leased = rc == 0;
    t->renew_at = now + (rc == 0 ? RENEW_S * NS_PER_S : POLL_MS * NS_PER_MS);
    return t->leased;
}

/* Events from this time on were queued before the clocks were set back. */
static uint64_t ahead_from_us(const struct event_queues *queues)
{
    return event_now_us(queues) + HLC_AHEAD_MAX_MS * (US_PER_S / 1000);
}

/* The rows of the pass before this time are not in this process's hands. */
static uint64_t idle_before_us(const struct target *t)
{
    const struct event_queues *queues = t->notifier->options.queues;
    uint64_t before_us = t->pass.ahead ? INT64_MAX : event_now_us(queues) - OWN_SETTLED_S * US_PER_S;
    uint64_t from_us = t->pass.ahead ? ahead_from_us(queues) : 0;

    for (const struct job *job = LIST_FIRST(&t->jobs); job; job = LIST_NEXT(job, in_target))
        if (event_key_time(&job->key) >= from_us && event_key_time(&job->key) < before_us)
            before_us = event_key_time(&job->key);
    return before_us;
}

static bool is_due(const struct event_queues *queues, const struct event_entry *entry)
{
    const Rs__Event *event = entry->event;

    if (event->node == queues->node && (event->process != queues->process || !event->intent))
        return true;
    return event_key_time(&entry->key) + SETTLED_S * US_PER_S < event_now_us(queues) ||
           event_key_time(&entry->key) >= ahead_from_us(queues);
}

/* True: the intent has become an event. That is stored, as the object may change while the target is down. */
WAITS static bool settle(struct target *t, struct event_entry *entry)
{
    struct event_queues *queues = t->notifier->options.queues;
    bool abandoned = entry->event->intent->abandon_us < event_now_us(queues);
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = event_resolve(t->notifier->options.objects, entry->event, abandoned, step_deadline(t), &arena);
    if (rc == -ENOENT && abandoned)
        (void)event_queue_erase(queues, t->webhook->name, &entry->key, &entry->ballot, step_deadline(t));
    if (rc == 0)
        rc = event_queue_put(queues, t->webhook->name, &entry->key, entry->event, step_deadline(t), NULL);
    if (rc == 0) {
        counter_inc(s3_events_recovered);
        submit(t, &entry->key, entry->event, true);
    }
    arena_done(&arena);
    return rc == 0;
}

/* How many were due. */
WAITS static uint32_t retry_page(struct target *t, const struct event_page *page)
{
    uint32_t due = 0;

    memset(t->batch_results, 0, sizeof t->batch_results);
    for (struct event_entry *entry = page->entries; entry < page->entries + page->count; entry++) {
        if (!t->pass.first_us)
            t->pass.first_us = event_key_time(&entry->key);
        if (!is_due(t->notifier->options.queues, entry))
            continue;
        if (!entry->event->intent)
            submit(t, &entry->key, entry->event, true);
        else if (!settle(t, entry))
            continue;
        due++;
        if (!t->pass.oldest_us)
            t->oldest_us = t->pass.oldest_us = event_key_time(&entry->key);
    }
    while (wait_group_wait(&t->batch, env_now(t->notifier->env) + POLL_MS * NS_PER_MS) == -ETIMEDOUT)
        (void)keep_lease(t);
    return due;
}

/* The next pass skips the tombstones of what was delivered long ago. Returns the pause before it. */
static int64_t end_pass(struct target *t)
{
    int64_t now = env_now(t->notifier->env), pause = t->pass.scanning_ns * SCAN_DUTY;
    uint64_t from_us = event_now_us(t->notifier->options.queues) - LATE_ROW_S * US_PER_S;

    if (!t->pass.ahead) {
        t->pass.ahead = true;
        t->pass.at = event_key_at(ahead_from_us(t->notifier->options.queues), 0);
        return 0;
    }
    if (t->pass.first_us && t->pass.first_us < from_us)
        from_us = t->pass.first_us;
    if (now > t->full_scan_at) {
        from_us = 0;
        t->full_scan_at = now + FULL_SCAN_S * NS_PER_S;
    }
    t->oldest_us = t->pass.oldest_us;
    t->pass = (struct pass){.at = event_key_at(from_us, 0)};
    if (pause > BACKOFF_MS_MAX * NS_PER_MS)
        return BACKOFF_MS_MAX * NS_PER_MS;
    return pause > POLL_MS * NS_PER_MS ? pause : POLL_MS * NS_PER_MS;
}

/* Goes on behind events that the target rejects, so that they hold up no others. Returns the pause after it. */
WAITS static int64_t retry_next(struct target *t, struct arena *arena)
{
    struct event_queues *queues = t->notifier->options.queues;
    int64_t began = env_now(queues->env);
    struct event_page page;
    uint64_t count;

    if (event_queue_count(queues, t->webhook->name, step_deadline(t), &count) != 0)
        return POLL_MS * NS_PER_MS;
    if (count <= t->job_count) {
        t->oldest_us = 0;
        return POLL_MS * NS_PER_MS;
    }
    if (event_queue_list(queues, t->webhook->name, &t->pass.at, idle_before_us(t), BATCH, step_deadline(t),
                         arena, &page) != 0)
        return POLL_MS * NS_PER_MS;
    if (page.count == 0)
        t->pass.scanning_ns += env_now(queues->env) - began;
    bool failed = retry_page(t, &page) > 0 && t->batch_results[WEBHOOK_ACCEPTED] == 0;
    int64_t pause = 0;
    if (!failed || t->batch_results[WEBHOOK_FAILED]) {
        t->pass.at = page.last;
        pause = page.more ? 0 : end_pass(t);
    }
    if (!failed)
        return pause;
    t->backoff_ms = backoff_next(t->backoff_ms, POLL_MS, BACKOFF_MS_MAX);
    return pause > t->backoff_ms * NS_PER_MS ? pause : t->backoff_ms * NS_PER_MS;
}

WAITS static void retry_task(void *arg)
{
    struct target *t = arg;
    struct arena arena;
    int64_t pause;

    arena_init(&arena, (size_t)2 * ARENA_LIMIT_DEFAULT);
    do {
        pause = POLL_MS * NS_PER_MS;
        if (keep_lease(t)) {
            pause = retry_next(t, &arena);
            (void)keep_lease(t);
        } else {
            t->pass = (struct pass){.at = event_key_at(0, 0)};
        }
        arena_reset(&arena);
    } while (task_sleep(pause) == 0 && !t->notifier->stopping);
    arena_done(&arena);
}

/* --- The whole --- */

int notifier_start(const struct notifier_options *options, struct notifier **ret_notifier, struct error *err)
{
    struct notifier *notifier = calloc(1, sizeof *notifier);

    assert(options->webhook_count <= EVENT_TARGETS_MAX);
    if (!notifier)
        return error_set(err, -ENOMEM, "no memory");
    *ret_notifier = notifier;
    notifier->options = *options;
    notifier->env = options->queues->env;
    for (uint32_t i = 0; i < options->webhook_count; i++) {
        struct target *t = &notifier->targets[i];
        t->notifier = notifier;
        t->webhook = options->webhooks[i];
        t->pass.at = event_key_at(0, 0);
        t->full_scan_at = env_now(notifier->env) + FULL_SCAN_S * NS_PER_S;
        for (int k = 0; k < LANES; k++) {
            t->lanes[k].target = t;
            STAILQ_INIT(&t->lanes[k].jobs);
        }
        int rc = env_spawn(notifier->env, "s3.notify.retry", retry_task, t);
        if (rc)
            return error_set(err, rc, "the task of webhook %s cannot start: %s", t->webhook->name,
                             error_text(rc));
    }
    options->queues->ready = on_ready;
    options->queues->ready_ctx = notifier;
    return 0;
}

void notifier_stop(struct notifier *notifier, int64_t deadline)
{
    if (!notifier)
        return;
    notifier->stopping = true;
    (void)wait_group_wait(&notifier->jobs, deadline);
}

struct notifier *notifier_free(struct notifier *notifier)
{
    free(notifier);
    return NULL;
}

bool notifier_offers(const struct notifier *notifier, const char *target, struct slice project)
{
    int index = target_index(notifier, target);

    return index >= 0 && webhook_serves(notifier->targets[index].webhook, project);
}

static void describe_request(void *ctx, struct event_cause *cause)
{
    const struct http_request *rq = ctx;

    _Static_assert(sizeof cause->address >= CONN_ADDRESS_MAX, "an address fits");
    http_client_address(rq, cause->address);
    cause->principal = rq->user.size ? rq->user : SLICE("Anonymous");
    if (slice_equal(rq->method, SLICE("POST")))
        cause->created = EVENT_POST;
    else if (slice_equal(rq->method, SLICE("COPY")) || http_header(rq, "x-amz-copy-source").data ||
             http_header(rq, "X-Copy-From").data)
        cause->created = EVENT_COPY;
}

void notifier_add_origin(struct event_queues *queues, struct http_request *rq, struct event_origin *origin)
{
    *origin = (struct event_origin){.request_id = rq->trace, .describe = describe_request, .ctx = rq};
    event_origin_add(queues, origin);
}
