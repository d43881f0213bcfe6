/* proxy/backup/target/client.c - see client.h.
 *
 * Retries follow the standard mode of AWS's SDKs: exponential backoff with full jitter, a quota that ends retries
 * while the target keeps failing, and correction of clock skew. A target that throttles is not failing: its refusals
 * use up no attempt, and brake.h slows the requests. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/http/exchange.h"
#include "base/mutant.h"
#include "base/progress.h"
#include "base/record.h"
#include "proxy/backup/target/registry.h"
#include "proxy/backup/target/state.h"

COUNTER(target_requests, "Requests to targets, retries included.");
COUNTER(target_retries, "Requests to targets that were repeated.");
COUNTER(target_failures, "Calls that a target refused or did not answer, after their retries.");
COUNTER(target_sent_bytes, "Bytes of request bodies sent to targets.");
COUNTER(target_received_bytes, "Bytes of response bodies received from targets.");

enum {
    BACKOFF_MAX_S = 20,
    RETRY_QUOTA = 500,
    RETRY_COST = 5,
    THROTTLED_MAX = 30,          /* Refusals of one call that use up no attempt. */
    SKEW_MAX_S = 4 * 60,         /* A refusal by a clock further off than this is put down to that. */
    HASH_INLINE_MAX = 32 * 1024, /* Larger bodies are hashed by a worker. */
    BACKGROUND_BYTES_PER_S = 32 * 1024 * 1024,
    PIECES_PER_S = 16,   /* Under a bandwidth limit. */
    LIMIT_LOOK_MS = 500, /* Bytes that wait for their turn notice a new limit so soon. */
    ERROR_BODY_MAX = 1024 * 1024
};

struct target_client {
    struct env *env;
    struct targets *targets; /* NULL: its target is in no registry. */
    char name[TARGET_NAME_MAX + 1];
    uint64_t revision;
    struct arena arena; /* Of the settings. */
    struct target_settings settings;
    struct target_link *link, own_link;
    struct http_session *session;
    struct target_found_version *versions; /* A cache; NULL until the past is read. */
    int64_t skew_s;
    uint32_t retry_quota;
    bool busy;
    bool
        took_large_body; /* The target has, and has refused nothing since. A refusal in mid-body may lose its reason. */
};

/* Memory in the caller's arena for a large body, which saves a copy. The attempts of a call share it. */
struct body_room {
    uint8_t *data;
    size_t size;
};

struct attempt {
    struct target_client *client;
    const struct target_call *call;
    struct arena *arena;
    struct target_answer *answer;
    struct http_exchange exchange;
    struct slice lent; /* By the caller's source, from 'lent_at' on. */
    uint64_t lent_at, received;
    struct target_rate_sample moved;
    struct text body;
    struct body_room *room;
    bool fills_room; /* Instead of 'body'. */
    bool caller_failed;
    bool throttled;
    int64_t booked; /* Bytes of the allowance. */
};

/* --- Clients. --- */

static struct target_client *client_new(struct env *env, const char *name)
{
    struct target_client *client = calloc(1, sizeof *client);

    if (!client)
        return NULL;
    client->env = env;
    client->link = &client->own_link;
    client->retry_quota = RETRY_QUOTA;
    snprintf(client->name, sizeof client->name, "%s", name);
    arena_init(&client->arena, TARGET_ARENA_BYTES);
    return client;
}

static void forget_settings(struct target_client *client)
{
    client->session = http_session_free(client->session);
    if (client->settings.secret)
        explicit_bzero((char *)client->settings.secret, strlen(client->settings.secret));
    arena_done(&client->arena);
}

struct target_client *target_client_free(struct target_client *client)
{
    if (!client)
        return NULL;
    assert(!client->busy);
    forget_settings(client);
    free(client->versions);
    free(client);
    return NULL;
}

WAITS static int load(struct target_client *client, const char *name, struct error *err)
{
    struct target_settings settings;
    struct arena arena;
    uint64_t revision = 0;

    arena_init(&arena, TARGET_ARENA_BYTES);
    int rc = target_fetch(client->targets, name, &arena, &settings, &revision, &client->link, err);
    if (rc) {
        arena_done(&arena);
        return rc;
    }
    forget_settings(client);
    client->arena = arena;
    client->settings = settings;
    client->revision = revision;
    return 0;
}

int target_client_open(struct targets *targets, struct env *env, const char *name,
                       struct target_client **ret_client, struct error *err)
{
    if (targets && targets->sole)
        return target_client_of(env, targets->sole, ret_client, err);
    struct target_client *client = client_new(env, name);

    if (!client)
        return error_set(err, -ENOMEM, "no memory");
    client->targets = targets;
    int rc = load(client, name, err);
    if (rc) {
        target_client_free(client);
        return rc;
    }
    *ret_client = client;
    return 0;
}

int target_client_of(struct env *env, const struct target_settings *settings,
                     struct target_client **ret_client, struct error *err)
{
    int rc = target_check(settings, err);

    if (rc)
        return rc;
    struct target_client *client = client_new(env, settings->record.name);
    const Rs__Target *copy = client ? record_copy(&client->arena, &settings->record.base) : NULL;
    const char *secret = copy ? arena_str(&client->arena, slice_str(settings->secret)) : NULL;
    if (!secret) {
        target_client_free(client);
        return error_set(err, -ENOMEM, "no memory");
    }
    client->settings = (struct target_settings){*copy, secret, settings->read_only, settings->as_of_us};
    *ret_client = client;
    return 0;
}

const Rs__Target *target_client_record(const struct target_client *client)
{
    return &client->settings.record;
}

const char *target_client_secret(const struct target_client *client)
{
    return client->settings.secret;
}

struct target_link *target_client_link(const struct target_client *client)
{
    return client->link;
}

uint64_t target_client_as_of(const struct target_client *client)
{
    const Rs__TargetRestore *restore = target_last_restore(client->targets);

    if (restore->as_of == 0)
        return client->settings.as_of_us;
    const Rs__Target *own = target_find(client->targets, client->name);
    return own && target_is_same_place(target_find(client->targets, restore->as_of_target), own)
               ? restore->as_of
               : 0;
}

/* Follows a change of the target, and has a session for it. */
WAITS static int prepare(struct target_client *client, struct error *err)
{
    if (client->targets && target_revision(client->targets, client->name) != client->revision) {
        int rc = load(client, client->name, err);
        if (rc == -ENOENT)
            return error_set(err, -E_GONE, "target '%s' was removed", client->name);
        if (rc)
            return rc;
    }
    const char *ca = client->settings.record.ca;
    const struct http_session_options options = {.allowed = http_operator_guard, .ca = ca[0] ? ca : NULL};
    if (!client->session)
        client->session = http_session_new(client->env, &options);
    return client->session ? 0 : error_set(err, -ENOMEM, "no memory or file descriptors");
}

/* --- Bodies. --- */

/* The client's settings stay as they are during a request, which can take hours under a low limit. 0: none. */
static uint64_t current_limit(const struct target_client *client)
{
    const Rs__Target *record = target_find(client->targets, client->name);

    return record ? record->bytes_per_s : client->settings.record.bytes_per_s;
}

/* Only a sender can put small requests first, and a target is not ours. So a background download must leave room on
 * the inbound link. 0: any rate. */
static uint64_t choose_rate(const struct target_client *client, const struct target_pace *pace,
                            uint64_t limit)
{
    if (limit || pace == &client->link->send || task_flow().flow_class != FLOW_BACKGROUND)
        return limit;
    uint64_t needed = target_verify_rate(client->targets, client->name);
    return needed > BACKGROUND_BYTES_PER_S ? needed : BACKGROUND_BYTES_PER_S;
}

/* -ERESTART: the limit has changed meanwhile. */
WAITS static int await_booking(const struct target_client *client, int64_t turn, uint64_t limit)
{
    for (int64_t left; (left = turn - env_now(client->env)) > 0;) {
        if (current_limit(client) != limit)
            return -ERESTART;
        int rc = progress_sleep(left < LIMIT_LOOK_MS * NS_PER_MS ? left : LIMIT_LOOK_MS * NS_PER_MS);
        if (rc)
            return rc;
    }
    return 0;
}

/* Books the link for these bytes, and waits for their turn. */
WAITS static int throttle(const struct target_client *client, struct target_pace *pace, size_t size)
{
    int rc = -ERESTART;

    while (rc == -ERESTART) {
        uint64_t limit = current_limit(client), rate = choose_rate(client, pace, limit);

        target_pace_follow(pace, limit);
        if (rate == 0)
            return 0;
        int64_t turn = target_pace_book(pace, target_rank_of(task_flow()), rate, size, env_now(client->env));
        rc = await_booking(client, turn, limit);
    }
    return rc;
}

WAITS static int give(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    struct attempt *a = ctx;
    uint64_t piece = current_limit(a->client) / PIECES_PER_S;

    if (a->call->source && (offset < a->lent_at || offset >= a->lent_at + a->lent.size)) {
        int rc = a->call->source(a->call->ctx, offset, &a->lent, err);
        a->caller_failed = rc != 0;
        if (rc)
            return rc;
        a->lent_at = offset;
    }
    *ret_bytes = slice_from(a->lent, offset - a->lent_at);
    if (piece && ret_bytes->size > piece)
        ret_bytes->size = piece;
    counter_add(target_sent_bytes, ret_bytes->size);
    a->moved.sent_bytes += ret_bytes->size;
    return throttle(a->client, &a->client->link->send, ret_bytes->size);
}

static int parse_head(struct attempt *a)
{
    if (a->answer->status || !a->exchange.status)
        return 0;
    a->answer->status = a->exchange.status;
    return target_answer_parse_head(a->exchange.head, a->arena, a->answer);
}

static bool find_room(struct attempt *a, size_t limit)
{
    uint64_t size = 0;

    if (!slice_u64(slice_str(target_answer_header(a->answer, "content-length")), &size) ||
        size < TARGET_LARGE_BODY_BYTES || size > limit)
        return false;
    if (a->room->data == NULL)
        *a->room = (struct body_room){arena_alloc(a->arena, size + 1), size};
    return a->room->data && size <= a->room->size;
}

static int fill_room(struct attempt *a, struct slice bytes, struct error *err)
{
    if (bytes.size > a->room->size - a->received)
        return error_set(err, -E_UNAVAILABLE, "the answer is longer than its Content-Length");
    slice_put(a->room->data + a->received, bytes);
    a->received += bytes.size;
    a->room->data[a->received] = '\0'; /* As arena_dup() does. */
    return 0;
}

WAITS static int receive_body(void *ctx, struct slice bytes, struct error *err)
{
    struct attempt *a = ctx;
    const struct target_call *call = a->call;
    bool success = a->exchange.status / 100 == 2;
    int rc = parse_head(a);

    counter_add(target_received_bytes, bytes.size);
    a->moved.received_bytes += bytes.size;
    progress_add_bytes(success ? bytes.size : 0);
    if (rc == 0)
        rc = throttle(a->client, &a->client->link->receive, bytes.size);
    if (rc)
        return rc;
    if (success && call->sink) {
        rc = call->sink(call->ctx, a->received, bytes, err);
        a->caller_failed = rc != 0;
        a->received += bytes.size;
        return rc;
    }
    size_t limit = call->body_max ? call->body_max : TARGET_BODY_DEFAULT;
    if (success && a->received == 0 && a->body.size == 0)
        a->fills_room = find_room(a, limit);
    if (a->fills_room)
        return fill_room(a, bytes, err);
    if (!success)
        limit = ERROR_BODY_MAX;
    if (bytes.size > limit - a->body.size)
        return error_set(err, success ? -E_LIMIT : -E_UNAVAILABLE, "target '%s' answered with over %zu bytes",
                         a->client->name, limit);
    text_add(&a->body, bytes);
    return a->body.failed ? -ENOMEM : 0;
}

WAITS static int describe_payload(struct target_client *client, const struct target_call *call, bool md5_only,
                                  struct target_payload *ret_payload)
{
    *ret_payload = (struct target_payload){.sha256 = TARGET_UNSIGNED_PAYLOAD};
    if (call->source || client->settings.record.realm[0])
        return 0;
    if (call->body.size > HASH_INLINE_MAX)
        return target_hash_on_worker(client->env, client->link, call->body, md5_only, ret_payload);
    target_hash_payload(call->body, md5_only, ret_payload);
    return 0;
}

/* --- Calls. --- */

/* Listings and the object that names the owner are read every few minutes, whatever the budget says. */
static void count_traffic(struct attempt *a, int rc)
{
    if (a->exchange.status == 0 && a->moved.sent_bytes == 0)
        return; /* The target was not reached. */
    bool verifies = task_flow().job == FLOW_JOB_VERIFICATION && target_folder_of(a->call->key) >= 0;

    a->moved.to_us = env_wall(a->client->env) / NS_PER_US;
    struct target_traffic traffic = target_traffic_of_request(a->moved, verifies);
    if (rc || a->exchange.status / 100 != 2)
        traffic.sample = (struct target_rate_sample){0};
    target_link_count(a->client->link, &traffic);
}

WAITS static int transfer(struct attempt *a, const struct target_payload *payload, struct error *err)
{
    struct target_client *client = a->client;
    const struct target_call *call = a->call;
    struct target_request request;
    struct error why = {0};
    int rc = target_request_make(&client->settings, call, payload,
                                 env_wall(client->env) / NS_PER_S + client->skew_s, a->arena, &request, err);

    if (rc)
        return rc;
    a->exchange = (struct http_exchange){.method = call->method,
                                         .url = request.url,
                                         .headers = request.lines,
                                         .header_count = request.line_count,
                                         .sends_at_once = a->client->took_large_body,
                                         .size = call->source ? call->size : call->body.size,
                                         .source = give,
                                         .sink = receive_body,
                                         .ctx = a,
                                         .once = call->attempts == 1,
                                         .stall = TARGET_STALL_S * NS_PER_S,
                                         .deadline = call->deadline ? call->deadline : TASK_FOREVER};
    counter_inc(target_requests);
    a->moved.from_us = env_wall(client->env) / NS_PER_US;
    rc = http_exchange(client->session, &a->exchange, &why);
    count_traffic(a, rc);
    if (rc == 0)
        rc = parse_head(a);
    if (rc == 0)
        return 0;
    const char *text = why.text[0] ? why.text : error_text(rc);
    if (a->caller_failed || rc == -E_LIMIT)
        return error_set(err, rc, "%s", text);
    if (rc == -ETIMEDOUT || rc == -E_OVERLOAD)
        rc = -E_UNAVAILABLE;
    if (rc == -E_UNAVAILABLE)
        client->link->unanswered = true;
    if (rc == -E_UNAVAILABLE && client->env->node_id) /* Other nodes may well reach the target. */
        return error_set(err, rc, "target '%s': %s (from node %u)", client->name, text, client->env->node_id);
    return error_set(err, rc == -EINVAL ? -E_SYNTAX : rc, "target '%s': %s", client->name, text);
}

/* True if the target's clock explains a refusal; later requests are then signed with its time. */
static bool correct_skew(struct target_client *client, const struct target_answer *answer)
{
    int64_t theirs;

    if (answer->status != 403 || !http_date_parse(slice_str(target_answer_header(answer, "date")), &theirs))
        return false;
    int64_t skew_s = theirs - env_wall(client->env) / NS_PER_S;
    if (llabs(skew_s - client->skew_s) <= SKEW_MAX_S)
        return false;
    client->skew_s = skew_s;
    return true;
}

WAITS static int try_once(struct attempt *a, const struct target_payload *payload, bool *ret_again,
                          struct error *err)
{
    *a->answer = (struct target_answer){.code = ""};
    int rc = transfer(a, payload, err);

    if (rc == 0) {
        a->answer->body =
            a->fills_room ? slice_of(a->room->data, a->received) : arena_dup(a->arena, text_slice(&a->body));
        rc = a->answer->body.data ? target_answer_judge(a->client->name, a->call, a->arena, a->answer, err)
                                  : error_set(err, -ENOMEM, "no memory");
    }
    if (a->call->bucket == NULL && a->call->body.size >= TARGET_LARGE_BODY_BYTES)
        a->client->took_large_body = rc == 0;
    text_done(&a->body);
    progress_add_bytes(rc == 0); /* A deletion is work too. */
    *ret_again = !a->caller_failed && (rc == -E_UNAVAILABLE || correct_skew(a->client, a->answer));
    return rc;
}

static int64_t guess_bytes(const struct attempt *a)
{
    const struct target_call *call = a->call;
    uint64_t answer = a->client->link->answer_bytes;

    if (strcmp(call->method, "GET") != 0 || call->key.size == 0)
        return (int64_t)(call->source ? call->size : call->body.size);
    return (int64_t)(call->body_max && call->body_max < answer ? call->body_max : answer);
}

/* A long Retry-After fails the call, so that its job can show why it waits. */
WAITS static int await_brake(struct attempt *a, uint64_t ticket, struct error *err)
{
    const struct target_client *client = a->client;
    bool urgent = a->call->deadline || target_rank_of(task_flow()) == RANK_GUEST;

    for (;;) {
        int64_t now = env_now(client->env);
        int64_t delay = target_brake_delay(&client->link->brake, ticket, urgent, now);

        if (delay == 0) {
            a->booked = urgent ? 0 : guess_bytes(a);
            delay = target_allowance_book(&client->link->allowance, a->booked, now);
        }
        if (delay == 0)
            return 0;
        if (delay > TARGET_STALL_S * NS_PER_S || (a->call->deadline && now + delay >= a->call->deadline))
            return error_set(err, -E_UNAVAILABLE, "target '%s' asks to be left alone for %lld more seconds",
                             client->name, (long long)delay / NS_PER_S + 1);
        int rc = task_sleep(delay);
        if (rc)
            return error_set(err, rc, "%s", error_text(rc));
    }
}

WAITS static int try_behind_brake(struct attempt *a, const struct target_payload *payload, bool *ret_again,
                                  struct error *err)
{
    struct target_client *client = a->client;
    struct target_brake *brake = &client->link->brake;
    int rc = await_brake(a, target_brake_enter(brake), err);
    int64_t sent_at = env_now(client->env);

    *ret_again = false;
    if (rc) {
        target_brake_leave(brake);
        return rc;
    }
    rc = try_once(a, payload, ret_again, err);
    int64_t now = env_now(client->env);
    if (rc == 0) {
        target_brake_serve(brake, now);
        target_allowance_serve(&client->link->allowance, a->booked,
                               (int64_t)(a->moved.sent_bytes + a->moved.received_bytes), now);
    }
    if (rc == 0 && a->moved.received_bytes >= ALLOWANCE_SMALL_BYTES)
        client->link->answer_bytes = a->moved.received_bytes;
    if (rc && target_answer_throttles(a->answer)) {
        int64_t seconds = target_answer_retry_after(a->answer, env_wall(client->env) / NS_PER_S);

        a->throttled = target_brake_refuse(brake, sent_at, seconds * NS_PER_S, now);
    }
    if (a->throttled)
        target_allowance_refuse(&client->link->allowance, sent_at, brake->paused_until, now);
    target_brake_leave(brake);
    return rc;
}

/* False: there is to be no further attempt. */
WAITS static bool back_off(struct target_client *client, const struct target_call *call, uint32_t failed)
{
    int64_t ceiling = backoff_after(failed - 1, 1, BACKOFF_MAX_S) * NS_PER_S;
    int64_t until = env_now(client->env) + backoff_jitter(client->env, ceiling);

    if (failed >= (call->attempts ? call->attempts : TARGET_ATTEMPTS) || client->retry_quota < RETRY_COST ||
        (call->deadline && until >= call->deadline))
        return false;
    client->retry_quota -= RETRY_COST;
    counter_inc(target_retries);
    return task_sleep_until(until) == 0;
}

/* A missing bucket, or the 404 of a server in front of the target, must not pass for a missing object: callers
 * would take their backups for deleted. */
static bool is_vague_404(const struct target_call *call, const struct target_answer *answer)
{
    static const char *const missing[] = {"NoSuchKey", "NoSuchUpload", "NoSuchObjectLockConfiguration",
                                          "ObjectLockConfigurationNotFoundError", NULL};

    return call->bucket == NULL && answer->status == 404 && strcmp(call->method, "HEAD") != 0 &&
           !slice_is_one_of(slice_str(answer->code), missing);
}

static bool is_read(const char *method)
{
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
}

/* Every request to a target passes here, so a rehearsal cannot change one whichever service tries. */
static int check_method(const struct target_client *client, const char *method, struct error *err)
{
    bool read_only =
        client->targets ? target_last_restore(client->targets)->rehearsal : client->settings.read_only;

    if (!read_only || is_read(method))
        return 0;
    return error_set(err, -E_FORBIDDEN, "this cloud is a rehearsal, and changes nothing at target '%s'",
                     client->name);
}

WAITS static int send_with_retries(struct target_client *client, const struct target_call *call,
                                   bool md5_only, struct arena *arena, struct target_answer *ret_answer,
                                   struct error *err)
{
    struct target_payload payload;
    struct body_room room = {0};
    uint32_t failed = 0, throttled = 0;
    int rc = describe_payload(client, call, md5_only, &payload);

    if (rc)
        return error_set(err, rc, "%s", error_text(rc));
    struct target_link *link = client->link;
    link->large_bodies += call->body.size >= TARGET_LARGE_BODY_BYTES;
    for (bool again = true; again;) {
        struct attempt a = {
            client, call, arena, ret_answer, .lent = call->body, .body.limit = SIZE_MAX / 2, .room = &room};

        rc = try_behind_brake(&a, &payload, &again, err);
        if (again && a.throttled && call->attempts != 1 && ++throttled <= THROTTLED_MAX)
            counter_inc(target_retries);
        else
            again = again && back_off(client, call, ++failed);
    }
    link->large_bodies -= call->body.size >= TARGET_LARGE_BODY_BYTES;
    if (rc == 0) {
        uint32_t refunded = client->retry_quota + (failed ? RETRY_COST : 1);
        client->retry_quota = refunded < RETRY_QUOTA ? refunded : RETRY_QUOTA;
    }
    return rc;
}

/* The signature covers a backup's data through its Content-MD5. A SHA-256 too would more than double the hashing at
 * both ends, so it is sent only to a target that demands it, as a bucket's policy can. */
WAITS static int send_with_needed_hashes(struct target_client *client, const struct target_call *call,
                                         struct arena *arena, struct target_answer *ret_answer,
                                         struct error *err)
{
    bool md5_only = call->bucket == NULL && call->body.size > HASH_INLINE_MAX && !client->link->needs_sha256;
    int rc = send_with_retries(client, call, md5_only, arena, ret_answer, err);

    if (!md5_only || (rc != -E_FORBIDDEN && rc != -E_SYNTAX))
        return rc;
    rc = send_with_retries(client, call, false, arena, ret_answer, err);
    if (rc == 0)
        client->link->needs_sha256 = true;
    return rc;
}

/* A restore or a deletion waits for an archived object. A bucket's backup sends a damaged one again. */
static bool is_archive_damage(const struct target_call *call)
{
    return task_flow().job == FLOW_JOB_VERIFICATION ||
           (task_flow().job == FLOW_JOB_BACKUP && slice_starts(call->key, SLICE("bucket-backups/")));
}

int target_send(struct target_client *client, const struct target_call *call, struct arena *arena,
                struct target_answer *ret_answer, struct error *err)
{
    assert(!client->busy && !(call->source && call->body.size));
    *ret_answer = (struct target_answer){.code = ""};
    client->busy = true;
    int rc = check_method(client, call->method, err);
    if (rc == 0)
        rc = prepare(client, err);
    if (rc == 0)
        rc = send_with_needed_hashes(client, call, arena, ret_answer, err);
    client->busy = false;
    if (rc == -ENOENT && is_vague_404(call, ret_answer) && !named_mutant("outage-is-damage"))
        rc = -E_UNAVAILABLE;
    if (strcmp(ret_answer->code, TARGET_ARCHIVED_CODE) == 0 && is_archive_damage(call))
        rc = -E_CORRUPT;
    if (rc == -E_UNAVAILABLE || rc == -E_FORBIDDEN)
        counter_inc(target_failures);
    return rc && task_cancelled() ? -ECANCELED : rc;
}

int target_call(struct target_client *client, const struct target_call *call, struct arena *arena,
                struct target_answer *ret_answer, struct error *err)
{
    if (call->bucket || target_client_as_of(client) == 0 || target_folder_of(call->key) < 0)
        return target_send(client, call, arena, ret_answer, err);
    *ret_answer = (struct target_answer){.code = ""};
    int rc = check_method(client, call->method, err);
    if (rc)
        return rc;
    if (!is_read(call->method))
        return error_set(err, -E_UNAVAILABLE,
                         "target '%s' is read as of an earlier time until the recovery has ended",
                         client->name);
    if (client->versions == NULL)
        client->versions = calloc(TARGET_VERSIONS_CACHED, sizeof *client->versions);
    if (client->versions == NULL)
        return error_set(err, -ENOMEM, "no memory");
    return target_call_past(client, client->versions, call, arena, ret_answer, err);
}
