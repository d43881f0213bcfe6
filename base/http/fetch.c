/* base/http/fetch.c - see fetch.h.
 *
 * libcurl runs on a worker in non-blocking steps, and the task sleeps between idle steps. A slow server
 * therefore holds neither the event loop nor a worker thread. */
#include "base/http/fetch.h"

#include <curl/curl.h>
#include <stdlib.h>

#include "base/conn_private.h"
#include "base/text.h"

enum {
    STEP_BYTES = 1024 * 1024, /* A step ends with the read that passes this. */
    BUFFER_MAX = 32 * STEP_BYTES,
    DISCARD_MAX = 1024 * 1024, /* Of one response: headers, and the body unless it is a 200. */
    STALL_S = 60,              /* To connect; and to stay below STALL_BYTES_PER_S. */
    STALL_BYTES_PER_S = 1024,
    SLEEP_MAX_MS = 20
};

struct transfer {
    const struct http_fetch *fetch;
    CURLM *multi;
    CURL *easy;
    char origin[272];
    struct text body;
    size_t discarded;
    long status;
    int running;
    bool refused, permitted; /* By the guard, at least one address each. */
};

static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *to)
{
    struct transfer *t = ctx;
    struct sockaddr_storage address = {0};
    char text[CONN_ADDRESS_MAX];

    if (purpose != CURLSOCKTYPE_IPCXN || to->addrlen > sizeof address)
        return CURL_SOCKET_BAD;
    memcpy(&address, &to->addr, to->addrlen);
    address_format(&address, text, sizeof text);
    if (!t->fetch->allowed(t->fetch->ctx, t->origin, text, address_global(&address))) {
        t->refused = true;
        return CURL_SOCKET_BAD;
    }
    t->permitted = true;
    return socket(to->family, to->socktype | SOCK_CLOEXEC | SOCK_NONBLOCK, to->protocol);
}

static size_t discard(char *data, size_t size, size_t count, void *ctx)
{
    struct transfer *t = ctx;

    (void)data;
    curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &t->status);
    t->discarded += size * count;
    return t->discarded > DISCARD_MAX ? 0 : size * count;
}

static size_t on_body(char *data, size_t size, size_t count, void *ctx)
{
    struct transfer *t = ctx;

    if (t->status != 200)
        return discard(data, size, count, ctx);
    text_add(&t->body, slice_of(data, size * count));
    return t->body.failed ? 0 : size * count;
}

static bool parse_url(struct transfer *t, CURLU *parsed, const char *url)
{
    char *host = NULL, *port = NULL;
    bool valid = strlen(url) <= HTTP_FETCH_URL_MAX &&
                 !curl_url_set(parsed, CURLUPART_URL, url, CURLU_DISALLOW_USER | CURLU_PATH_AS_IS) &&
                 !curl_url_get(parsed, CURLUPART_HOST, &host, 0) &&
                 !curl_url_get(parsed, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) &&
                 snprintf(t->origin, sizeof t->origin, "%s:%s", host, port) < (int)sizeof t->origin;

    curl_free(host);
    curl_free(port);
    return valid;
}

#define SET(option, value) (curl_easy_setopt(t->easy, CURLOPT_##option, value) == CURLE_OK)

static bool configure(struct transfer *t, CURLU *url)
{
    const char *ca_file = getenv("SSL_CERT_FILE");

    if (ca_file && !(SET(CAINFO, ca_file) && SET(CAPATH, NULL)))
        return false;
    /* QUICK_EXIT: cleaning up does not wait for a DNS lookup that hangs. */
    return SET(CURLU, url) && SET(PROTOCOLS_STR, "http,https") && SET(PROXY, "") && SET(NOSIGNAL, 1L) &&
           SET(QUICK_EXIT, 1L) && SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(USERAGENT, "ringstack") &&
           SET(BUFFERSIZE, 128 * 1024L) && SET(CONNECTTIMEOUT, (long)STALL_S) &&
           SET(LOW_SPEED_TIME, (long)STALL_S) && SET(LOW_SPEED_LIMIT, (long)STALL_BYTES_PER_S) &&
           SET(OPENSOCKETFUNCTION, open_socket) && SET(OPENSOCKETDATA, t) && SET(HEADERFUNCTION, discard) &&
           SET(HEADERDATA, t) && SET(WRITEFUNCTION, on_body) && SET(WRITEDATA, t) &&
           curl_multi_add_handle(t->multi, t->easy) == CURLM_OK;
}

static void step(void *arg)
{
    struct transfer *t = arg;
    size_t before;

    t->body.size = 0;
    do {
        before = t->body.size;
        if (curl_multi_perform(t->multi, &t->running) != CURLM_OK)
            t->running = 0;
    } while (t->running && t->body.size > before && t->body.size < STEP_BYTES);
}

WAITS static int run(struct env *env, struct transfer *t, struct error *err)
{
    int sleep_ms = 0, queued;

    do {
        if (env_now(env) >= t->fetch->deadline)
            return error_set(err, -ETIMEDOUT, "%s: the download timed out", t->origin);
        if (t->fetch->wanted && !t->fetch->wanted(t->fetch->ctx))
            return error_set(err, -ENOENT, "%s: the download is no longer wanted", t->origin);
        int rc = task_sleep(sleep_ms * NS_PER_MS);
        if (rc == 0)
            rc = env_work(env, WORK_IO, step, t);
        if (rc == 0 && t->body.size)
            rc = t->fetch->take(t->fetch->ctx, text_slice(&t->body), err);
        if (rc)
            return rc;
        sleep_ms = t->body.size ? 0 : sleep_ms + (sleep_ms < SLEEP_MAX_MS);
    } while (t->running);
    const CURLMsg *end = curl_multi_info_read(t->multi, &queued);
    CURLcode code = end ? end->data.result : CURLE_OUT_OF_MEMORY;
    if (t->refused && !t->permitted)
        return error_set(err, -E_FORBIDDEN, "%s: this address or port is not allowed", t->origin);
    if (t->discarded > DISCARD_MAX)
        return error_set(err, -E_UNAVAILABLE, "%s: the headers or the error page are too large", t->origin);
    return code ? error_set(err, -E_UNAVAILABLE, "%s: %s", t->origin, curl_easy_strerror(code)) : 0;
}

/* Replaces '*url' with the target of a redirect, or with NULL once the body was taken. Each request has its
 * own handles, so that no connection is reused without the guard. */
WAITS static int request(struct env *env, char **url, const struct http_fetch *fetch, struct error *err)
{
    struct transfer t = {.fetch = fetch, .body.limit = BUFFER_MAX, .easy = curl_easy_init()};
    CURLU *parsed = curl_url();
    char *location = NULL;
    int rc = -ENOMEM;

    t.multi = curl_multi_init(); /* After curl_easy_init(), which initialises the library. */
    if (parsed && !parse_url(&t, parsed, *url))
        rc = error_set(err, -EINVAL, "the URL is malformed, too long, or has a user name");
    else if (parsed && t.easy && t.multi && configure(&t, parsed))
        rc = run(env, &t, err);
    free(*url);
    *url = NULL;
    if (rc == 0 && t.status != 200) {
        curl_easy_getinfo(t.easy, CURLINFO_REDIRECT_URL, &location);
        *url = location ? strdup(location) : NULL;
        if (!*url)
            rc = error_set(err, -E_UNAVAILABLE, "%s answers with status %ld", t.origin, t.status);
    }
    curl_multi_remove_handle(t.multi, t.easy);
    curl_easy_cleanup(t.easy);
    curl_multi_cleanup(t.multi);
    curl_url_cleanup(parsed);
    text_done(&t.body);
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
