/* proxy/s3/log_work.c - see log_work.h. */
#include "proxy/s3/log_work.h"

#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/loops.h"
#include "proxy/s3/call.h"

COUNTER(s3_log_objects, "Objects with S3 server access logs that were written.");
COUNTER(s3_log_records, "Records of S3 server access logs that were written into objects.");
COUNTER(s3_log_dropped, "Records of S3 server access logs that were dropped because the memory for them was full.");
COUNTER(s3_log_refused, "Records of S3 server access logs that were dropped: their target is gone or does not let them in.");
COUNTER(s3_log_lost, "Records of S3 server access logs that were dropped: their target could not be written for too long.");
GAUGE(s3_log_bytes, "Memory of records of S3 server access logs that wait to be written.");

enum { STEP_MS = 20000, STALE_MAX = 20 };

/* One object on its way. */
struct delivery {
    struct s3_logs        *logs;
    struct log_stream     *streams;
    struct slice           target;       /* As of the streams: who wants them all written waits for it. */
    struct delivery       *next;
    const Rs__LogSettings *settings;
    struct slice           key;
    int64_t                deadline;
    bool                   always;       /* An object even without any record. */
    bool                   written;
};

struct s3_logs {
    struct object_service *objects;
    struct env            *env;
    const char            *region;
    uint32_t               roll_s;
    struct log_queue       queue;
    struct delivery       *running;
    uint32_t               running_count;
    struct waitq           wake, ended;      /* The worker waits for something due; others for the end of a delivery. */
    int64_t                wakes;            /* When the worker will, by itself. */
    bool                   stopping;
    struct event           stopped;
};

static uint64_t wall_us(const struct s3_logs *logs)
{
    return (uint64_t)(env_wall(logs->env) / NS_PER_US);
}

static void delivery_begin(struct delivery *d)
{
    d->next = d->logs->running;
    d->logs->running = d;
    d->logs->running_count++;
}

static void delivery_end(struct delivery *d)
{
    struct delivery **at = &d->logs->running;

    while (*at != d)
        at = &(*at)->next;
    *at = d->next;
    d->logs->running_count--;
    gauge_set(s3_log_bytes, d->logs->queue.bytes);
    waitq_wake_all(&d->logs->ended);
    waitq_wake_all(&d->logs->wake);
}

/* --- One object. --- */

/* What TargetGrants give, beside the owner's full control. */
static int object_acl(const struct container *target, const Rs__LogSettings *settings, struct arena *arena, Rs__Acl **ret)
{
    const Rs__Acl *grants = settings->grants;
    Rs__Acl       *acl;
    Rs__Grant     *owner;

    *ret = NULL;
    if (!grants || s3_bucket_ownership(target) == OWNERSHIP_BUCKET_OWNER_ENFORCED ||
        (guard_public_block(target->config).block_acls && s3_acl_is_public(grants)))   /* Blocked since: the owner's alone. */
        return 0;
    acl = arena_new(arena, Rs__Acl);
    owner = arena_new(arena, Rs__Grant);
    if (!acl || !owner)
        return -ENOMEM;
    *acl = *grants;
    acl->grants = arena_array(arena, Rs__Grant *, grants->n_grants + 1);
    if (!acl->grants)
        return -ENOMEM;
    memcpy(acl->grants, grants->grants, grants->n_grants * sizeof *acl->grants);
    rs__grant__init(owner);
    owner->grantee = ACL_USER;
    owner->id = grants->owner;
    owner->display_name = grants->owner_name;
    owner->permission = ACL_FULL_CONTROL;
    acl->grants[acl->n_grants++] = owner;
    *ret = acl;
    return 0;
}

WAITS static int put_streams(const struct delivery *d, struct container *target, struct arena *arena, struct error *err)
{
    Rs__ObjectMeta     meta = RS__OBJECT_META__INIT;
    struct object_put *put = NULL;
    uint64_t           size = 0;
    int                rc = object_acl(target, d->settings, arena, &meta.acl);

    for (const struct log_stream *s = d->streams; s; s = s->next)
        size += s->refused ? 0 : s->text.size;
    if (rc == 0)
        rc = object_put_new(d->logs->objects, target, d->key, size, d->deadline, arena, &put, err);
    for (const struct log_stream *s = d->streams; rc == 0 && s; s = s->next)
        if (!s->refused)
            rc = object_put_bytes(put, text_slice(&s->text), err);
    if (rc == 0)
        rc = object_put_end(put, err);
    meta.content_type = pb_data(SLICE("text/plain"));
    if (rc == 0)
        rc = object_put_commit(put, target, &meta, 0, NULL, d->deadline, err);
    object_put_free(put);
    return rc;
}

/* Which streams the target lets in, as it is configured now. False: none. */
static bool judge_streams(struct delivery *d, const struct container *target)
{
    bool any = false;

    for (struct log_stream *s = d->streams; s; s = s->next) {
        s->refused = !logging_allowed(target, &s->source, s3_pb(d->settings->prefix), d->key, wall_us(d->logs));
        any |= !s->refused;
    }
    return any;
}

/* -ENOENT: there is no such bucket. 0 without an object when there is nothing to write. */
WAITS static int write_object(struct delivery *d, struct error *err)
{
    struct object_service *objects = d->logs->objects;
    struct slice           account = s3_pb(d->settings->account), bucket = s3_pb(d->settings->bucket);
    struct arena           arena;
    int                    rc = -E_STALE;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int attempt = 0; attempt < STALE_MAX && rc == -E_STALE; attempt++) {
        struct container *target;

        arena_reset(&arena);
        rc = container_open(objects, account, bucket, attempt > 0, d->deadline, &target, err);
        if (rc)
            break;
        if (judge_streams(d, target) || d->always) {
            rc = put_streams(d, target, &arena, err);
            d->written = rc == 0;
        }
        if (rc == -E_STALE)
            container_forget(objects, target);
        container_unref(target);
    }
    arena_done(&arena);
    return rc;
}

/* --- What becomes of the records. --- */

static void count_done(const struct delivery *d)
{
    for (const struct log_stream *s = d->streams; s; s = s->next) {
        if (s->refused)
            counter_add(s3_log_refused, s->records);
        else
            counter_add(s3_log_records, s->records);
    }
    if (d->written)
        counter_inc(s3_log_objects);
}

static void try_later(struct s3_logs *logs, struct log_stream *streams)
{
    uint32_t tries = 0;
    int64_t  pause_s;

    for (struct log_stream *s = streams; s; s = s->next)
        if (++s->tries > tries)
            tries = s->tries;
    if (logs->stopping || tries >= LOGS_TRIES_MAX || log_queue_crowded(&logs->queue)) {
        counter_add(s3_log_lost, log_queue_free(&logs->queue, streams));
        return;
    }
    pause_s = tries < 7 ? INT64_C(1) << (tries - 1) : LOGS_PAUSE_S_MAX;
    counter_add(s3_log_lost, log_queue_return(&logs->queue, streams, env_now(logs->env) + pause_s * NS_PER_S));
}

/* 'rc' of write_object(). The streams are gone afterwards. */
static void settle(struct delivery *d, int rc, const struct error *err)
{
    struct s3_logs    *logs = d->logs;
    struct log_stream *streams = d->streams;

    if (rc == 0)
        count_done(d);
    d->streams = NULL;
    if (!streams)
        return;
    if (rc == 0) {
        log_queue_free(&logs->queue, streams);
    } else if (rc == -ENOENT) {
        counter_add(s3_log_refused, log_queue_free(&logs->queue, streams));
    } else {
        if (rc != -ECANCELED)
            log_warn("s3.log", "source=\"%.*s\" tries=%u code=%s why=\"%s\"", SLICE_ARG(streams->source.bucket),
                     streams->tries + 1, error_name(rc), err->text);
        try_later(logs, streams);
    }
}

WAITS static void deliver(void *arg)
{
    struct delivery         *d = arg;
    const struct log_stream *first = d->streams;
    struct arena             arena;
    struct error             err = { 0 };
    int                      rc = -ENOMEM;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    ProtobufCAllocator allocator = arena_allocator_of(&arena);
    d->settings = rs__log_settings__unpack(&allocator, first->settings.size, first->settings.data);
    if (d->settings)
        d->key = logging_key(&arena, d->settings, &first->source, slice_str(d->logs->region), first->event_us,
                             wall_us(d->logs), (uint32_t)env_random64(d->logs->env));
    d->deadline = env_now(d->logs->env) + STEP_MS * NS_PER_MS;
    if (d->key.data)
        rc = write_object(d, &err);
    settle(d, rc, &err);
    delivery_end(d);
    arena_done(&arena);
    free(d);
}

/* --- The worker. --- */

/* Takes and writes one target that is due; false: there is none. */
WAITS static bool deliver_next(struct s3_logs *logs)
{
    struct log_stream *streams = log_queue_take_due(&logs->queue, logs->stopping ? INT64_MAX : env_now(logs->env));
    struct delivery   *d;

    if (!streams)
        return false;
    d = malloc(sizeof *d);
    if (!d) {
        try_later(logs, streams);
        return true;
    }
    *d = (struct delivery) { .logs = logs, .streams = streams, .target = streams->target };
    delivery_begin(d);
    if (env_spawn(logs->env, "s3.log", deliver, d) != 0)
        deliver(d);
    return true;
}

WAITS static void work(void *arg)
{
    struct s3_logs *logs = arg;
    int             rc = 0;

    /* What was taken counts as a stream, too, until it is written or given up. */
    while (rc != -ECANCELED && !(logs->stopping && logs->queue.streams == 0)) {
        if (logs->running_count < LOGS_AT_ONCE && deliver_next(logs)) {
            rc = 0;
            continue;
        }
        logs->wakes = logs->running_count < LOGS_AT_ONCE ? log_queue_due(&logs->queue) : TASK_FOREVER;
        rc = waitq_wait(&logs->wake, logs->wakes);
    }
    event_set(&logs->stopped);
}

int logs_new(const struct logs_options *options, struct s3_logs **ret_logs, struct error *err)
{
    struct s3_logs *logs = calloc(1, sizeof *logs);
    int             rc;

    if (!logs)
        return error_set(err, -ENOMEM, "out of memory");
    logs->objects = options->objects;
    logs->env = object_service_env(options->objects);
    logs->region = options->region;
    logs->roll_s = options->roll_s ? options->roll_s : LOGS_ROLL_S;
    rc = env_spawn(logs->env, "s3.logs", work, logs);
    if (rc) {
        free(logs);
        return error_set(err, rc, "the task of S3 access logs cannot start: %s", error_text(rc));
    }
    *ret_logs = logs;
    return 0;
}

uint32_t logs_roll_s(const struct s3_logs *logs)
{
    return logs->roll_s;
}

void logs_stop(struct s3_logs *logs, int64_t deadline)
{
    logs->stopping = true;
    waitq_wake_all(&logs->wake);
    if (event_wait(&logs->stopped, deadline) != 0)
        log_warn("s3.log_stop", "streams=%u why=\"their targets could not be written in time\"", logs->queue.streams);
}

struct s3_logs *logs_free(struct s3_logs *logs)
{
    if (logs)
        log_queue_done(&logs->queue);
    free(logs);
    return NULL;
}

/* --- Records in, and out at once. --- */

/* False: no memory. */
static bool place_of(struct s3_logs *logs, const Rs__LogSettings *settings, const struct log_source *source, uint64_t event_us,
                     struct arena *arena, struct log_place *ret)
{
    *ret = (struct log_place) { .target = logging_target(arena, settings, source, event_us), .source = source,
                                .event_us = event_us };
    ret->due = env_now(logs->env) + (settings->roll_s ? settings->roll_s : logs->roll_s) * NS_PER_S;
    ret->settings = record_pack(arena, &settings->base);
    return ret->settings.data && ret->target.data;
}

void logs_add(struct s3_logs *logs, const Rs__LogSettings *settings, const struct log_source *source, uint64_t event_us,
              struct slice record, struct arena *arena)
{
    struct log_place place;
    struct task_visit visit;
    bool             full = false;

    task_visit(&visit, logs->env);
    if (!place_of(logs, settings, source, event_us, arena, &place) ||
        log_queue_add(&logs->queue, &place, record, &full) != 0)
        counter_inc(s3_log_dropped);
    else if (full || place.due < logs->wakes || log_queue_crowded(&logs->queue))
        waitq_wake_all(&logs->wake);
    gauge_set(s3_log_bytes, logs->queue.bytes);
    task_visit_end(&visit);
}

static bool is_running(const struct s3_logs *logs, struct slice target)
{
    for (const struct delivery *d = logs->running; d; d = d->next)
        if (slice_equal(d->target, target))
            return true;
    return false;
}

/* Whether the source may log there is said before anything is taken. */
WAITS static int may_log(const struct delivery *d, const struct log_source *source, struct error *err)
{
    struct container *target;
    int               rc = container_open(d->logs->objects, s3_pb(d->settings->account), s3_pb(d->settings->bucket), true,
                                          d->deadline, &target, err);

    if (rc)
        return rc;
    if (!logging_allowed(target, source, s3_pb(d->settings->prefix), d->key, wall_us(d->logs)))
        rc = error_set(err, -E_FORBIDDEN, "the target bucket does not let these logs in");
    container_unref(target);
    return rc;
}

WAITS static int flush(struct s3_logs *logs, const Rs__LogSettings *settings, const struct log_source *source, bool always,
                       int64_t deadline, struct arena *arena, struct slice *ret_key, struct error *err)
{
    uint64_t        now = wall_us(logs);
    struct delivery d = { .logs = logs, .settings = settings, .deadline = deadline, .always = always };
    int             rc;

    *ret_key = SLICE_NONE;
    d.target = logging_target(arena, settings, source, now);
    d.key = logging_key(arena, settings, source, slice_str(logs->region), now, now, (uint32_t)env_random64(logs->env));
    if (!d.target.data || !d.key.data)
        return -ENOMEM;
    rc = may_log(&d, source, err);
    while (rc == 0 && is_running(logs, d.target))
        rc = waitq_wait(&logs->ended, deadline);
    if (rc)
        return rc;
    d.streams = log_queue_take(&logs->queue, d.target);
    if (!d.streams && !always)
        return 0;
    delivery_begin(&d);
    rc = write_object(&d, err);
    settle(&d, rc, err);
    delivery_end(&d);
    if (d.written)
        *ret_key = d.key;
    return rc;
}

int logs_flush(struct s3_logs *logs, const Rs__LogSettings *settings, const struct log_source *source, bool always,
               int64_t deadline, struct arena *arena, struct slice *ret_key, struct error *err)
{
    struct task_visit visit;

    task_visit(&visit, logs->env);
    int rc = flush(logs, settings, source, always, deadline, arena, ret_key, err);
    task_visit_end(&visit);
    return rc;
}

int logs_change(struct s3_logs *logs, const Rs__LogSettings *from, const Rs__LogSettings *to, const struct log_source *source,
                bool always, int64_t deadline, struct arena *arena, struct slice *ret_key, struct error *err)
{
    uint64_t         now = wall_us(logs);
    struct slice     old = logging_target(arena, from, source, now);
    struct log_place place;
    struct task_visit visit;
    int              rc = logs_flush(logs, from, source, always, deadline, arena, ret_key, err);

    if (rc != -E_FORBIDDEN || !to || to->journal != from->journal)
        return rc;
    if (!old.data || !place_of(logs, to, source, now, arena, &place))
        return -ENOMEM;
    task_visit(&visit, logs->env);
    counter_add(s3_log_dropped, log_queue_move(&logs->queue, old, &place));
    task_visit_end(&visit);
    return logs_flush(logs, to, source, always, deadline, arena, ret_key, err);
}

void logs_drop(struct s3_logs *logs, struct slice account, struct slice bucket)
{
    struct task_visit visit;

    task_visit(&visit, logs->env);
    counter_add(s3_log_refused, log_queue_drop(&logs->queue, account, bucket));
    gauge_set(s3_log_bytes, logs->queue.bytes);
    task_visit_end(&visit);
}
