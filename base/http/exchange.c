/* base/http/exchange.c - see exchange.h.
 *
 * libcurl runs on a worker in non-blocking steps. Between them the task waits for the session's epoll set, which
 * has libcurl's sockets. A slow server therefore holds neither the event loop nor a worker thread. */
#include "base/http/exchange.h"

#include <assert.h>
#include <curl/curl.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/env_kernel_private.h"
#include "base/loops.h"
#include "base/progress.h"

enum {
    BUFFER_BYTES = 128 * 1024,  /* libcurl's, in each direction. */
    STEP_BYTES = 512 * 1024,    /* Receiving pauses past this, until the sink has taken it. */
    EXPECT_BYTES = 1024 * 1024, /* From this size on, the server can refuse a body before it is sent. */
    STEP_ROUNDS = 16,
    EVENTS_MAX = 8,
    WANTED_LOOK_MS = 100,
    ONCE_IDLE_S = 1 /* Below every server's idle timeout, which a request that is sent once must not meet. */
};

struct http_session {
    struct env *env;
    uint32_t loop;
    struct http_session_options options;
    CURLM *multi;
    CURL *easy;
    struct poller_fd sockets;
    struct text head, body;
    char *location;

    /* Of the request in progress. During a step they are the worker's. */
    struct http_exchange *exchange;
    char origin[272];
    struct slice pending; /* Lent by the source, and not yet sent. */
    uint64_t sent, moved;
    bool send_paused, receive_paused;
    bool refused, permitted; /* By the guard, at least one address each. */
    uint32_t starts;         /* How often libcurl was about to send it. */
    int running;
    long timeout_ms;
};

static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *to)
{
    struct http_session *s = ctx;
    struct sockaddr_storage address = {0};

    if (purpose != CURLSOCKTYPE_IPCXN || to->addrlen > sizeof address)
        return CURL_SOCKET_BAD;
    memcpy(&address, &to->addr, to->addrlen);
    if (!s->options.of_command && !s->options.allowed(s->options.ctx, s->origin, &address)) {
        s->refused = true;
        return CURL_SOCKET_BAD;
    }
    s->permitted = true;
    return socket(to->family, to->socktype | SOCK_CLOEXEC | SOCK_NONBLOCK, to->protocol);
}

static int watch_socket(CURL *easy, curl_socket_t fd, int what, void *ctx, void *socket_ctx)
{
    const struct http_session *s = ctx;
    struct epoll_event event = {.data.fd = fd};

    (void)easy;
    (void)socket_ctx;
    epoll_ctl(s->sockets.fd, EPOLL_CTL_DEL, fd, NULL);
    if (what == CURL_POLL_REMOVE)
        return 0;
    event.events = (what & CURL_POLL_IN ? EPOLLIN : 0) | (what & CURL_POLL_OUT ? EPOLLOUT : 0);
    epoll_ctl(s->sockets.fd, EPOLL_CTL_ADD, fd, &event); /* If it fails, the request stalls. */
    return 0;
}

static size_t on_header(char *data, size_t size, size_t count, void *ctx)
{
    struct http_session *s = ctx;
    struct slice line = slice_of(data, size * count);

    s->moved += line.size;
    if (slice_starts(line, SLICE("HTTP/")))
        s->head.size = 0; /* What came before belonged to "100 Continue". */
    else
        text_add(&s->head, line);
    return s->head.failed ? 0 : line.size;
}

static size_t on_receive(char *data, size_t size, size_t count, void *ctx)
{
    struct http_session *s = ctx;

    if (s->body.size >= STEP_BYTES) {
        s->receive_paused = true;
        return CURL_WRITEFUNC_PAUSE;
    }
    s->moved += size * count;
    text_add(&s->body, slice_of(data, size * count));
    return s->body.failed ? 0 : size * count;
}

static size_t on_send(char *out, size_t size, size_t count, void *ctx)
{
    struct http_session *s = ctx;
    size_t n = s->pending.size < size * count ? s->pending.size : size * count;

    if (n == 0 && s->sent < s->exchange->size) {
        s->send_paused = true;
        return CURL_READFUNC_PAUSE;
    }
    slice_put((uint8_t *)out, slice_of(s->pending.data, n));
    s->pending = slice_from(s->pending, n);
    s->sent += n;
    s->moved += n;
    return n;
}

/* libcurl repeats a request by itself when a reused connection closes without an answer. */
static int on_start(void *ctx, char *peer, char *local, int peer_port, int local_port)
{
    struct http_session *s = ctx;

    (void)peer;
    (void)local;
    (void)peer_port;
    (void)local_port;
    return s->starts++ ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
}

static int on_rewind(void *ctx, curl_off_t offset, int origin)
{
    struct http_session *s = ctx;

    if (offset != 0 || origin != SEEK_SET)
        return CURL_SEEKFUNC_FAIL;
    s->sent = 0;
    s->pending = SLICE_NONE;
    return CURL_SEEKFUNC_OK;
}

struct http_session *http_session_new(struct env *env, const struct http_session_options *options)
{
    struct http_session *s = malloc(sizeof *s);

    if (!s)
        return NULL;
    *s = (struct http_session){.env = env, .loop = task_loop(), .options = *options, .sockets.fd = -1};
    s->easy = curl_easy_init(); /* First: it initializes the library. */
    s->multi = curl_multi_init();
    int fd = epoll_create1(EPOLL_CLOEXEC);
    if (fd < 0 || poller_add(&kernel_of(env)->poller, &s->sockets, fd) != 0 || !s->easy || !s->multi ||
        curl_multi_setopt(s->multi, CURLMOPT_SOCKETFUNCTION, watch_socket) != CURLM_OK ||
        curl_multi_setopt(s->multi, CURLMOPT_SOCKETDATA, s) != CURLM_OK ||
        curl_multi_setopt(s->multi, CURLMOPT_MAXCONNECTS, 1L) != CURLM_OK)
        return http_session_free(s);
    return s;
}

struct http_session *http_session_free(struct http_session *s)
{
    if (!s)
        return NULL;
    assert(!s->exchange);
    curl_easy_cleanup(s->easy);
    curl_multi_cleanup(s->multi);
    if (s->sockets.fd >= 0)
        poller_close(&kernel_of(s->env)->poller, &s->sockets);
    text_done(&s->head);
    free(s->location);
    free(s);
    return NULL;
}

static bool parse_url(struct http_session *s, CURLU *parsed, const char *url)
{
    char *host = NULL, *port = NULL;
    bool valid = strlen(url) <= HTTP_EXCHANGE_URL_MAX &&
                 !curl_url_set(parsed, CURLUPART_URL, url, CURLU_DISALLOW_USER | CURLU_PATH_AS_IS) &&
                 !curl_url_get(parsed, CURLUPART_HOST, &host, 0) &&
                 !curl_url_get(parsed, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) &&
                 snprintf(s->origin, sizeof s->origin, "%s:%s", host, port) < (int)sizeof s->origin;

    curl_free(host);
    curl_free(port);
    return valid;
}

static struct curl_slist *header_list(const struct http_exchange *x)
{
    struct curl_slist *list = curl_slist_append(
        NULL, x->size >= EXPECT_BYTES && !x->sends_at_once ? "Expect: 100-continue" : "Expect:");

    for (uint32_t i = 0; list && i < x->header_count; i++)
        if (!curl_slist_append(list, x->headers[i])) {
            curl_slist_free_all(list);
            return NULL;
        }
    return list;
}

#define SET(option, value) (curl_easy_setopt(s->easy, CURLOPT_##option, value) == CURLE_OK)

static bool set_trust(struct http_session *s)
{
    const char *ca = s->options.ca, *ca_file = getenv("SSL_CERT_FILE");

    if (ca) {
        struct curl_blob blob = {(char *)ca, strlen(ca), CURL_BLOB_NOCOPY};
        return SET(CAINFO, NULL) && (s->options.system_too || SET(CAPATH, NULL)) && SET(CAINFO_BLOB, &blob);
    }
    if (s->options.ca_file)
        return SET(CAINFO, s->options.ca_file);
    return !ca_file || s->options.of_command || (SET(CAINFO, ca_file) && SET(CAPATH, NULL));
}

static bool set_method(struct http_session *s, const struct http_exchange *x)
{
    if (strcmp(x->method, "HEAD") == 0)
        return SET(NOBODY, 1L);
    if (!SET(CUSTOMREQUEST, x->method))
        return false;
    if (x->size == 0 && strcmp(x->method, "PUT") != 0 && strcmp(x->method, "POST") != 0)
        return true;
    return SET(UPLOAD, 1L) &&
           SET(INFILESIZE_LARGE, x->size == HTTP_SIZE_UNKNOWN ? -1 : (curl_off_t)x->size) &&
           SET(UPLOAD_BUFFERSIZE, (long)BUFFER_BYTES) && SET(READFUNCTION, on_send) && SET(READDATA, s) &&
           SET(SEEKFUNCTION, on_rewind) && SET(SEEKDATA, s);
}

static bool set_once(struct http_session *s)
{
    return !s->exchange->once ||
           (SET(PREREQFUNCTION, on_start) && SET(PREREQDATA, s) && SET(MAXAGE_CONN, (long)ONCE_IDLE_S));
}

static bool configure(struct http_session *s, CURLU *url, struct curl_slist *headers)
{
    (void)SET(BUFFERSIZE,
              (long)BUFFER_BYTES); /* Refused after a failed DNS lookup, which leaves a buffer behind. */
    /* QUICK_EXIT: cleaning up does not wait for a DNS lookup that hangs. */
    return set_trust(s) && set_method(s, s->exchange) && SET(CURLU, url) && SET(PATH_AS_IS, 1L) &&
           SET(HTTPHEADER, headers) && SET(PROTOCOLS_STR, "http,https") &&
           (s->options.of_command || SET(PROXY, "")) && SET(NOSIGNAL, 1L) && SET(QUICK_EXIT, 1L) &&
           SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
           SET(USERAGENT, "ringstack") && set_once(s) && SET(OPENSOCKETFUNCTION, open_socket) &&
           SET(OPENSOCKETDATA, s) && SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, s) &&
           SET(WRITEFUNCTION, on_receive) && SET(WRITEDATA, s) &&
           curl_multi_add_handle(s->multi, s->easy) == CURLM_OK;
}

static void act(struct http_session *s, curl_socket_t fd, int events)
{
    if (curl_multi_socket_action(s->multi, fd, events, &s->running) != CURLM_OK)
        s->running = 0;
}

static bool needs_task(const struct http_session *s)
{
    return !s->running || s->receive_paused || s->send_paused;
}

/* Ends with 'timeout_ms' 0 unless the sockets have nothing more to do: their set tells only of new events. */
static void step(void *arg)
{
    struct http_session *s = arg;
    struct epoll_event ready[EVENTS_MAX];

    if (s->send_paused || s->receive_paused) {
        s->send_paused = s->receive_paused = false;
        if (curl_easy_pause(s->easy, CURLPAUSE_CONT) != CURLE_OK)
            s->running = 0;
    }
    s->timeout_ms = 0;
    for (int round = 0; round < STEP_ROUNDS && !needs_task(s); round++) {
        act(s, CURL_SOCKET_TIMEOUT, 0);
        int count = epoll_wait(s->sockets.fd, ready, EVENTS_MAX, 0);
        for (int i = 0; i < count && s->running; i++)
            act(s, ready[i].data.fd, 0);
        if (count == 0 && !needs_task(s)) {
            curl_multi_timeout(s->multi, &s->timeout_ms);
            return;
        }
    }
}

/* Gives the sink what has arrived, and asks the source for what is to be sent next. */
WAITS static int serve_callbacks(struct http_session *s, struct error *err)
{
    struct http_exchange *x = s->exchange;
    long status = 0;

    curl_easy_getinfo(s->easy, CURLINFO_RESPONSE_CODE, &status);
    x->status = status >= 200 ? (int)status : 0;
    x->head = text_slice(&s->head);
    int rc = s->body.size ? x->sink(x->ctx, text_slice(&s->body), err) : 0;
    s->body.size = 0;
    if (rc || !s->running || s->pending.size || s->sent == x->size)
        return rc;
    rc = x->source(x->ctx, s->sent, &s->pending, err);
    if (rc == 0 && s->pending.size == 0 && x->size == HTTP_SIZE_UNKNOWN)
        x->size = s->sent;
    else if (rc == 0 && (s->pending.size == 0 || s->pending.size > x->size - s->sent))
        return error_set(err, -EIO, "%s: the body does not have the size that was announced", s->origin);
    return rc;
}

WAITS static int await_sockets(struct http_session *s, int64_t limit)
{
    int64_t due = s->timeout_ms < 0 ? limit : env_now(s->env) + s->timeout_ms * NS_PER_MS;
    int rc = s->timeout_ms ? poller_wait_readable(&s->sockets, due < limit ? due : limit) : 0;

    if (task_cancelled())
        return -ECANCELED;
    return rc == -ETIMEDOUT ? 0 : rc;
}

static int outcome(struct http_session *s, struct error *err)
{
    int queued;
    const CURLMsg *end = curl_multi_info_read(s->multi, &queued);
    CURLcode code = end ? end->data.result : CURLE_OUT_OF_MEMORY;
    char *location = NULL;

    if (code == CURLE_OK) {
        curl_easy_getinfo(s->easy, CURLINFO_REDIRECT_URL, &location);
        free(s->location);
        s->exchange->location = s->location = location ? strdup(location) : NULL;
        return 0;
    }
    if (s->refused && !s->permitted)
        return error_set(err, -E_FORBIDDEN, "%s: this address or port is not allowed", s->origin);
    if (s->starts > 1)
        return error_set(err, -E_UNAVAILABLE, "%s: the connection was closed without an answer", s->origin);
    if (s->head.failed)
        return error_set(err, -E_UNAVAILABLE, "%s: the answer's headers are too large", s->origin);
    return error_set(err, -E_UNAVAILABLE, "%s: %s", s->origin, curl_easy_strerror(code));
}

WAITS static int run(struct http_session *s, struct error *err)
{
    const struct http_exchange *x = s->exchange;
    int64_t stalls_at = env_now(s->env) + x->stall;

    for (uint64_t moved = 0;;) {
        int64_t before = env_now(s->env);
        int rc = serve_callbacks(s, err);
        if (rc || !s->running)
            return rc ? rc : outcome(s, err);
        int64_t now = env_now(s->env);
        stalls_at += now - before; /* The callbacks' time is not the server's. */
        if (s->moved - moved > x->stall_bytes) {
            stalls_at = now + x->stall;
            moved = s->moved;
        }
        int64_t limit = stalls_at < x->deadline ? stalls_at : x->deadline;
        int64_t look_at = now + WANTED_LOOK_MS * NS_PER_MS;
        if (now >= limit)
            return error_set(err, -ETIMEDOUT, "%s: the request timed out", s->origin);
        if (x->wanted && !x->wanted(x->ctx))
            return error_set(err, -ENOENT, "%s: the request is no longer wanted", s->origin);
        rc = await_sockets(s, x->wanted && look_at < limit ? look_at : limit);
        uint64_t sent = s->sent;
        s->sockets.readable = false;
        if (rc == 0)
            rc = env_work(s->env, WORK_IO, step, s);
        progress_add_bytes(s->sent > sent ? s->sent - sent : 0);
        if (rc)
            return error_set(err, rc, "%s: %s", s->origin, error_text(rc));
    }
}

int http_exchange(struct http_session *s, struct http_exchange *x, struct error *err)
{
    assert(s->loop == task_loop() && !s->exchange);
    CURLU *url = curl_url();
    struct curl_slist *headers = header_list(x);
    int rc;

    text_done(&s->head);
    s->head = (struct text){.limit = HTTP_EXCHANGE_HEAD_MAX};
    s->body = (struct text){.limit = 4 * STEP_BYTES};
    s->exchange = x;
    x->origin = s->origin;
    x->location = NULL;
    s->pending = x->head = SLICE_NONE;
    s->sent = s->moved = s->starts = 0;
    s->send_paused = s->receive_paused = s->refused = s->permitted = false;
    s->running = 1;
    s->timeout_ms = x->status = 0;
    if (url && !parse_url(s, url, x->url))
        rc = error_set(err, -EINVAL, "the URL is malformed, too long, or has a user name");
    else if (url && headers && configure(s, url, headers))
        rc = run(s, err);
    else
        rc = error_set(err, -ENOMEM, "no memory");
    curl_multi_remove_handle(s->multi, s->easy);
    curl_easy_reset(s->easy);
    curl_slist_free_all(headers);
    curl_url_cleanup(url);
    text_done(&s->body);
    s->exchange = NULL;
    return rc;
}

struct slice http_exchange_header(const struct http_exchange *x, const char *name)
{
    for (struct slice head = x->head; head.size;) {
        struct slice line = slice_cut(&head, '\n');

        if (slice_is_nocase(slice_cut(&line, ':'), name))
            return slice_trim(line);
    }
    return SLICE_NONE;
}

static bool names_loopback(const char *origin)
{
    size_t host = (size_t)(strrchr(origin, ':') - origin);

    return strncasecmp(origin, "localhost:", 10) == 0 || strncmp(origin, "[::1]:", 6) == 0 ||
           strspn(origin, "0123456789.") == host;
}

static bool allows_ipv4(const uint8_t a[4], const char *origin)
{
    if (a[0] == 127)
        return names_loopback(origin);
    return a[0] != 0 && a[0] < 224 && !(a[0] == 169 && a[1] == 254);
}

bool http_operator_guard(void *ctx, const char *origin, const struct sockaddr_storage *address)
{
    (void)ctx;
    if (address->ss_family == AF_INET)
        return allows_ipv4((const uint8_t *)&((const struct sockaddr_in *)address)->sin_addr, origin);
    if (address->ss_family != AF_INET6)
        return false;
    const struct in6_addr *a = &((const struct sockaddr_in6 *)address)->sin6_addr;
    if (IN6_IS_ADDR_V4MAPPED(a))
        return allows_ipv4(a->s6_addr + 12, origin);
    if (IN6_IS_ADDR_LOOPBACK(a))
        return names_loopback(origin);
    return !IN6_IS_ADDR_UNSPECIFIED(a) && !IN6_IS_ADDR_LINKLOCAL(a) && !IN6_IS_ADDR_MULTICAST(a);
}
