/* base/http/fetch.c - see fetch.h. */
#include "base/http/fetch.h"

#include <stdlib.h>

#include "base/conn_private.h"

enum {
    DISCARD_MAX = 1024 * 1024, /* The body of a response that is not a 200. */
    STALL_S = 60,              /* To connect; and to stay below STALL_BYTES_PER_S. */
    STALL_BYTES_PER_S = 1024
};

struct transfer {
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

WAITS static int sink(void *ctx, struct slice bytes, struct error *err)
{
    struct transfer *t = ctx;

    if (t->exchange.status == 200)
        return t->fetch->take(t->fetch->ctx, bytes, err);
    t->discarded += bytes.size;
    if (t->discarded > DISCARD_MAX)
        return error_set(err, -E_UNAVAILABLE, "%s: the error page is too large", t->exchange.origin);
    return 0;
}

/* Replaces '*url' with the target of a redirect, or with NULL once the body was taken. Each request has its
 * own session, so that no connection is reused without the guard. */
WAITS static int request(struct env *env, char **url, const struct http_fetch *fetch, struct error *err)
{
    struct transfer t = {.fetch = fetch,
                         .exchange = {.method = "GET",
                                      .url = *url,
                                      .sink = sink,
                                      .wanted = wanted,
                                      .ctx = &t,
                                      .stall = STALL_S * NS_PER_S,
                                      .stall_bytes = STALL_S * STALL_BYTES_PER_S,
                                      .deadline = fetch->deadline}};
    struct http_exchange *x = &t.exchange;
    struct http_session *session =
        http_session_new(env, &(struct http_session_options){.allowed = allowed, .ctx = &t});
    int rc = session ? http_exchange(session, x, err) : error_set(err, -ENOMEM, "no memory");

    free(*url);
    *url = rc == 0 && x->status != 200 && x->location ? strdup(x->location) : NULL;
    if (rc == 0 && x->status != 200 && !*url)
        rc = error_set(err, -E_UNAVAILABLE, "%s answers with status %d", x->origin, x->status);
    http_session_free(session);
    return rc;
}

int http_fetch(struct env *env, const char *url, const struct http_fetch *fetch, struct error *err)
{
    char *next = strdup(url);
    int rc = next ? 0 : -ENOMEM;

    for (int i = 0; next && i <= fetch->redirects_max; i++)
        rc = request(env, &next, fetch, err);
    if (next)
        rc = error_set(err, -E_UNAVAILABLE, "more than %d redirects", fetch->redirects_max);
    free(next);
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
