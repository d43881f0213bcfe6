/* base/http/fetch.c - see fetch.h. */
#include "base/http/fetch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/conn_private.h"
#include "base/text.h"

enum {
    DISCARD_MAX = 1024 * 1024, /* The body of a response that is not a 200. */
    STALL_S = 60,              /* To connect; and to stay below STALL_BYTES_PER_S. */
    STALL_BYTES_PER_S = 1024,
    STEP_BYTES = STALL_S * STALL_BYTES_PER_S, /* A request that brings less has made no progress. */
    RESUMES_MAX = 8,                          /* In a row without progress: about four minutes. */
    HEADER_MAX = 256
};

/* What is known of the body across requests. */
struct download {
    uint64_t taken, size;
    char validator[HEADER_MAX]; /* A strong ETag, or else the date. "": the download cannot resume. */
};

struct transfer {
    struct download *download;
    bool accepted; /* The response's head has been checked. */
    const struct http_fetch *fetch;
    struct http_exchange exchange;
    size_t discarded;
};

static bool allowed(void *ctx, const char *origin, const struct sockaddr_storage *address)
{
    const struct http_fetch *fetch = ((struct transfer *)ctx)->fetch;
    char text[CONN_ADDRESS_MAX];

    address_format(address, text, sizeof text);
    return fetch->allowed(fetch->ctx, origin, text, address_global(address));
}

static bool wanted(void *ctx)
{
    const struct http_fetch *fetch = ((struct transfer *)ctx)->fetch;

    return !fetch->wanted || fetch->wanted(fetch->ctx);
}

static struct slice find_validator(const struct http_exchange *x)
{
    struct slice tag = http_exchange_header(x, "etag");

    return slice_starts(tag, SLICE("\"")) ? tag : http_exchange_header(x, "last-modified");
}

static bool has_body(const struct transfer *t)
{
    return t->exchange.status == 200 || (t->exchange.status == 206 && t->download->taken);
}

/* A later response must be exactly the rest of the same file. */
static int accept_head(struct transfer *t, struct error *err)
{
    struct download *d = t->download;
    const struct http_exchange *x = &t->exchange;
    struct slice validator = find_validator(x);
    char range[HEADER_MAX];

    t->accepted = true;
    if (d->taken == 0) {
        if (validator.size < sizeof d->validator && slice_u64(http_exchange_header(x, "content-length"), &d->size))
            snprintf(d->validator, sizeof d->validator, "%.*s", SLICE_ARG(validator));
        return 0;
    }
    snprintf(range, sizeof range, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, d->taken, d->size - 1, d->size);
    if (t->exchange.status == 206 && slice_is(http_exchange_header(x, "content-range"), range) && slice_is(validator, d->validator))
        return 0;
    return error_set(err, -E_UNAVAILABLE, "%s: the download was cut off, and the server does not send the rest of the same file",
                     t->exchange.origin);
}

WAITS static int take_body(struct transfer *t, struct slice bytes, struct error *err)
{
    int rc = t->accepted ? 0 : accept_head(t, err);

    if (rc == 0)
        rc = t->fetch->take(t->fetch->ctx, bytes, err);
    if (rc)
        t->download->validator[0] = '\0';
    t->download->taken += bytes.size;
    return rc;
}

WAITS static int sink(void *ctx, struct slice bytes, struct error *err)
{
    struct transfer *t = ctx;

    if (has_body(t))
        return take_body(t, bytes, err);
    t->discarded += bytes.size;
    if (t->discarded > DISCARD_MAX)
        return error_set(err, -E_UNAVAILABLE, "%s: the error page is too large", t->exchange.origin);
    return 0;
}

/* Replaces '*url' with the target of a redirect, or with NULL once the body was taken. Each request has its
 * own session, so that no connection is reused without the guard. */
WAITS static int request(struct env *env, char **url, const struct http_fetch *fetch, struct download *d, struct error *err)
{
    char range[HEADER_MAX], condition[2 * HEADER_MAX];
    const char *const resume[] = {range, condition};

    snprintf(range, sizeof range, "Range: bytes=%" PRIu64 "-", d->taken);
    snprintf(condition, sizeof condition, "If-Range: %s", d->validator);
    struct transfer t = {.fetch = fetch, .download = d,
                         .exchange = {.method = "GET",
                                      .url = *url, .headers = resume, .header_count = d->taken ? 2 : 0,
                                      .sink = sink,
                                      .wanted = wanted,
                                      .ctx = &t,
                                      .stall = STALL_S * NS_PER_S,
                                      .stall_bytes = STEP_BYTES,
                                      .deadline = fetch->deadline}};
    struct http_exchange *x = &t.exchange;
    struct http_session *session =
        http_session_new(env, &(struct http_session_options){.allowed = allowed, .ctx = &t});
    int rc = session ? http_exchange(session, x, err) : error_set(err, -ENOMEM, "no memory");

    free(*url);
    *url = rc == 0 && !has_body(&t) && x->location ? strdup(x->location) : NULL;
    if (rc == 0 && !has_body(&t) && !*url)
        rc = error_set(err, -E_UNAVAILABLE, "%s answers with status %d", x->origin, x->status);
    if (rc == 0 && has_body(&t) && x->header_count && d->taken != d->size)
        rc = error_set(err, -E_UNAVAILABLE, "%s: the rest of the file has the wrong size", x->origin);
    http_session_free(session);
    return rc;
}

WAITS static int follow(struct env *env, const char *url, const struct http_fetch *fetch, struct download *d, struct error *err)
{
    char *next = strdup(url);
    int rc = next ? 0 : -ENOMEM;

    for (int i = 0; next && i <= fetch->redirects_max; i++)
        rc = request(env, &next, fetch, d, err);
    if (next)
        rc = error_set(err, -E_UNAVAILABLE, "more than %d redirects", fetch->redirects_max);
    free(next);
    return rc;
}

static bool can_resume(const struct download *d, int rc)
{
    return (rc == -E_UNAVAILABLE || rc == -ETIMEDOUT) && d->validator[0] && d->taken > STEP_BYTES && d->taken < d->size;
}

int http_fetch(struct env *env, const char *url, const struct http_fetch *fetch, struct error *err)
{
    struct download d = {0};
    int rc = follow(env, url, fetch, &d, err);

    for (int futile = 0; futile < RESUMES_MAX && can_resume(&d, rc);) {
        int64_t resume_at = env_now(env) + (NS_PER_S << futile);
        uint64_t before = d.taken;

        if (resume_at >= fetch->deadline)
            return rc;
        if (task_sleep_until(resume_at))
            return -ECANCELED;
        rc = follow(env, url, fetch, &d, err);
        futile = d.taken - before > STEP_BYTES ? 0 : futile + 1;
    }
    return rc;
}

bool http_fetch_listed(const char *origins, const char *origin)
{
    size_t size = strlen(origin);

    while (origins && *origins) {
        size_t n = strcspn(origins, " ,");
        if (n == size && strncasecmp(origins, origin, n) == 0)
            return true;
        origins += n + (origins[n] != '\0');
    }
    return false;
}
