/* cmd/bench_client.c - one keep-alive HTTP/1.1 connection to the server under test. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/bench_private.h"

enum {
    IN_BYTES = 128 * 1024,
    IN_BYTES_MANY = 16 * 1024,     /* Over MANY connections. */
    MANY = 64,
    PIECE_BYTES = 1024 * 1024      /* Of a body, in one write. */
};

/* What the reader of an answer knows. */
struct reading {
    const struct bench_call *call;
    struct bench_answer     *answer;
    const uint8_t           *pool;
    struct http_answer       http;
    uint32_t                 match;   /* Bytes of the listing's mark seen at the end of a piece. */
};

int bench_parse_url(const char *url, struct bench_target *ret, struct error *err)
{
    const char *host = strstr(url, "://"), *path = host ? strchrnul(host + 3, '/') : url;
    char        origin[HTTP_URL_MAX];

    snprintf(origin, sizeof origin, "%.*s", (int)(path - url), url);
    if (http_url_parse(origin, &ret->origin) || strlen(path) >= sizeof ret->path || strpbrk(path, " \t\r\n?#"))
        return error_set(err, -EINVAL, "'%.100s' is not a usable http:// or https:// URL", url);
    snprintf(ret->path, sizeof ret->path, "%s", path);
    for (size_t n = strlen(path); n > 0 && path[n - 1] == '/'; n--)
        ret->path[n - 1] = '\0';
    return 0;
}

int bench_client_init(struct bench_client *client, struct bench *bench, const struct bench_target *target)
{
    size_t capacity = bench->options.concurrency > MANY ? IN_BYTES_MANY : IN_BYTES;

    *client = (struct bench_client) { .bench = bench, .target = target, .capacity = capacity, .in = malloc(capacity) };
    return client->in ? 0 : -ENOMEM;
}

void bench_client_done(struct bench_client *client)
{
    conn_free(client->conn);
    free(client->in);
}

/* --- Sending. --- */

/* The piece of the request's body that begins at 'offset'. */
static struct slice body_piece(const struct bench *b, const struct bench_call *call, uint64_t offset)
{
    uint64_t place = (call->body_at + offset) % BENCH_POOL_BYTES, size = call->body_size - offset;

    size = size < PIECE_BYTES ? size : PIECE_BYTES;
    return slice_of(b->pool + place, size < BENCH_POOL_BYTES - place ? size : BENCH_POOL_BYTES - place);
}

WAITS static int send_call(struct bench_client *client, const struct bench_call *call, int64_t deadline)
{
    struct bench    *b = client->bench;
    char             headers[BENCH_HEADERS_MAX + 4096];
    struct http_call http = { .method = call->method, .target = call->path, .host = client->target->origin.authority, .headers = headers };

    int used = snprintf(headers, sizeof headers, "User-Agent: ringstack-bench\r\n%s%s", b->headers, call->headers ? call->headers : "");
    if (call->has_body) {
        http.body = call->body_size ? body_piece(b, call, 0) : SLICE("");
        http.body_more = call->body_size - http.body.size;
    }
    int rc = b->options.s3_key ? bench_s3_sign(b, &http, headers + used, sizeof headers - (size_t)used) : 0;
    if (rc == 0)
        rc = http_send(client->conn, &http, deadline);
    while (rc == 0 && http.body_more) {
        struct slice piece = body_piece(b, call, call->body_size - http.body_more);
        rc = conn_write(client->conn, &(struct iovec) { (void *)(uintptr_t)piece.data, piece.size }, 1, deadline);
        http.body_more -= piece.size;
    }
    return rc;
}

/* --- Receiving. --- */

static void take_body(void *ctx, struct slice bytes)
{
    struct reading *r = ctx;
    const uint8_t  *data = bytes.data;
    size_t          size = bytes.size;
    static const char mark[] = "\"name\":";
    struct bench_answer *answer = r->answer;
    uint64_t place = (r->call->body_at + answer->size) % BENCH_POOL_BYTES;

    answer->size += size;
    if (r->call->compare && r->http.status == 200)
        for (size_t at = 0; at < size && !answer->differs;) {
            size_t run = BENCH_POOL_BYTES - place < size - at ? BENCH_POOL_BYTES - place : size - at;
            answer->differs = memcmp(r->pool + place, data + at, run) != 0;
            at += run;
            place = 0;
        }
    if (r->call->entries)
        for (size_t i = 0; i < size; i++) {
            r->match = data[i] == mark[r->match] ? r->match + 1 : data[i] == mark[0];
            if (r->match == sizeof mark - 1) {
                answer->entries++;
                r->match = 0;
            }
        }
}

WAITS static int read_answer(struct bench_client *client, struct reading *r, int64_t deadline)
{
    struct bench_answer      *a = r->answer;
    char                      etag[sizeof a->etag] = "";
    const struct http_capture capture[] = {
        { "ETag", etag, sizeof etag }, { "X-Storage-Url", a->storage_url, sizeof a->storage_url }, { "X-Auth-Token", a->token, sizeof a->token }, { 0 },
    };

    http_answer_begin(&r->http, NULL, client->capacity);
    r->http.head = strcmp(r->call->method, "HEAD") == 0;
    r->http.capture = capture;
    r->http.sink = take_body;
    r->http.ctx = r;
    int rc = http_receive(client->conn, &r->http, client->in, client->capacity, deadline);
    r->http.capture = NULL;
    const char *bare = etag + (etag[0] == '"');
    memcpy(a->etag, bare, strcspn(bare, "\""));
    a->status = r->http.status;
    return rc == 0 && (a->status < 100 || a->status >= BENCH_STATUS_MAX) ? -E_SYNTAX : rc;
}

WAITS int bench_call(struct bench_client *client, const struct bench_call *call, struct bench_answer *ret)
{
    struct bench          *b = client->bench;
    const struct http_url *to = &client->target->origin;
    int64_t                deadline = env_now(b->env) + (int64_t)b->options.timeout_s * NS_PER_S;

    for (;;) {
        struct reading r = { .call = call, .answer = ret, .pool = b->pool };
        bool           kept = client->conn != NULL;
        int            rc = kept ? 0 : http_connect(b->env, to->address, to->tls ? b->tls : NULL, to->host, deadline, &client->conn);

        *ret = (struct bench_answer) { 0 };
        if (rc)
            return rc;
        int sent = send_call(client, call, deadline);
        /* A server may refuse a body before it has all of it; then its answer is there. */
        rc = sent == 0 || sent == -ECONNRESET ? read_answer(client, &r, deadline) : sent;
        if (rc || sent || !r.http.keep)
            client->conn = conn_free(client->conn);
        if (!kept || ret->status != 0 || (rc != -E_CLOSED && rc != -ECONNRESET))
            return rc;
        b->stats.reconnects++;   /* The server had closed the idle connection meanwhile. */
    }
}
