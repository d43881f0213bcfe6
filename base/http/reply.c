/* base/http/reply.c - answers: the head grows in the request's arena and leaves
 * together with the first bytes of the body, in one write.
 *
 * The framing headers (Content-Length, Transfer-Encoding, Connection) and those
 * that every answer has (Date, the request ids) are made here only. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/conn_paced.h"
#include "base/schedule/flow.h"
#include "base/http/private.h"
#include "base/http/http.h"

enum { TEXT_FIRST_BYTES = 1024, TURN_SEND_BYTES = 64 * 1024, GATHER_BELOW_BYTES = 4096, IOV_MAX_HERE = 4 + HTTP_REPLY_PARTS_MAX };

/* --- The head's text. --- */

static int text_reserve(struct http_connection *c, size_t more)
{
    struct http_reply *reply = &c->reply;
    size_t             need = reply->text_size + more, capacity = reply->text_capacity;

    if (need <= capacity)
        return 0;
    if (need > HTTP_REPLY_HEAD_MAX)
        return -E_LIMIT;
    for (capacity = capacity ? capacity : TEXT_FIRST_BYTES; capacity < need;)
        capacity *= 2;
    uint8_t *bigger = arena_alloc(&c->rq.arena, capacity);
    if (!bigger)
        return -ENOMEM;
    if (reply->text_size)
        memcpy(bigger, reply->text, reply->text_size);
    reply->text = bigger;
    reply->text_capacity = (uint32_t)capacity;
    return 0;
}

static int text_add(struct http_connection *c, const void *data, size_t size)
{
    int rc = text_reserve(c, size);

    if (rc == 0 && size > 0) {
        memcpy(c->reply.text + c->reply.text_size, data, size);
        c->reply.text_size += (uint32_t)size;
    }
    return rc;
}

#define text_literal(c, literal) text_add((c), "" literal, sizeof(literal) - 1)

static int text_line(struct http_connection *c, struct slice name, struct slice value)
{
    int rc = text_reserve(c, name.size + value.size + 4);

    if (rc)
        return rc;
    text_add(c, name.data, name.size);
    text_literal(c, ": ");
    text_add(c, value.data, value.size);
    return text_literal(c, "\r\n");
}

static int text_number(struct http_connection *c, struct slice name, uint64_t value)
{
    char   text[24];
    size_t at = sizeof text;

    do
        text[--at] = (char)('0' + value % 10);
    while (value /= 10);
    return text_line(c, name, slice_of(text + at, sizeof text - at));
}

/* --- Beginning. --- */

void http_reply_init(struct http_connection *c)
{
    c->reply = (struct http_reply) { 0 };
}

void http_reply_done(struct http_connection *c)
{
    c->reply.gather = buf_unref(c->reply.gather);
}

void http_reply_begin(struct http_request *rq, int status)
{
    struct http_connection *c = http_connection_of(rq);
    struct http_reply      *reply = &c->reply;
    const char             *text = http_status_text(status);
    char                    code[4] = { (char)('0' + status / 100 % 10), (char)('0' + status / 10 % 10),
                                        (char)('0' + status % 10), ' ' };

    assert(!reply->head_sent && !reply->ended && status >= 200 && status <= 599);
    reply->begun = true;
    reply->status = status;
    reply->no_body = status == 204 || status == 304;
    reply->streaming = reply->chunked = reply->head_done = false;
    reply->size = reply->written = 0;
    reply->text_size = reply->gather_size = 0;
    /* An empty body is never read, but some clients (botocore) lose track of their connection without the interim answer
     * that they asked for. */
    if (c->body.expect_pending && c->body.done && text_literal(c, "HTTP/1.1 100 Continue\r\n\r\n"))
        reply->rc = -ENOMEM;
    if (text_literal(c, "HTTP/1.1 ") || text_add(c, code, sizeof code) || text_add(c, text, strlen(text)) ||
        text_literal(c, "\r\n"))
        reply->rc = -ENOMEM;
}

bool http_reply_begun(const struct http_request *rq)
{
    return http_connection_of(rq)->reply.begun;
}

int http_reply_status(const struct http_request *rq)
{
    return http_connection_of(rq)->reply.status;
}

struct http_outcome http_outcome(const struct http_request *rq)
{
    const struct http_connection *c = http_connection_of(rq);
    const struct http_reply      *reply = &c->reply;
    bool                          timed = c->body.ended && reply->first >= c->body.ended;

    return (struct http_outcome) {
        .version = c->head.http10 ? "HTTP/1.0" : "HTTP/1.1", .sent = rq->head || reply->no_body ? 0 : reply->written,
        .total_ns = env_now(c->server->env) - rq->started, .turn_ns = timed ? reply->first - c->body.ended : -1,
    };
}

static bool is_framing(struct slice name)
{
    switch (name.size) {
    case 4:
        return slice_is_nocase(name, "date");
    case 10:
        return slice_is_nocase(name, "connection") || slice_is_nocase(name, "x-trans-id");
    case 14:
        return slice_is_nocase(name, "content-length");
    case 17:
        return slice_is_nocase(name, "transfer-encoding");
    case 22:
        return slice_is_nocase(name, "x-openstack-request-id");
    default:
        return false;
    }
}

/* Is there a line for it among those that every answer of the request has? */
static bool is_given(const struct http_request *rq, struct slice name)
{
    for (const char *line = rq->reply_lines; line && *line; line = strstr(line, "\r\n") + 2)
        if (strncasecmp(line, (const char *)name.data, name.size) == 0 && line[name.size] == ':')
            return true;
    return false;
}

int http_reply_header(struct http_request *rq, const char *name, struct slice value)
{
    struct http_connection *c = http_connection_of(rq);
    struct slice            key = slice_str(name);

    assert(c->reply.begun && !c->reply.head_done);
    if (!http_is_token(key) || !http_is_value(value))
        return -E_SYNTAX;
    if (is_framing(key))
        return -EINVAL;
    return is_given(rq, key) ? 0 : text_line(c, key, value);
}

int http_reply_headerf(struct http_request *rq, const char *name, const char *format, ...)
{
    char    few[256];
    va_list args;

    va_start(args, format);
    int n = vsnprintf(few, sizeof few, format, args);
    va_end(args);
    if (n < 0)
        return -EINVAL;
    if ((size_t)n < sizeof few)
        return http_reply_header(rq, name, slice_of(few, (size_t)n));
    char *text = arena_alloc(&rq->arena, (size_t)n + 1);
    if (!text)
        return -ENOMEM;
    va_start(args, format);
    vsnprintf(text, (size_t)n + 1, format, args);
    va_end(args);
    return http_reply_header(rq, name, slice_of(text, (size_t)n));
}

/* May another request follow on this connection? Decided when the head is made, since it says so. */
static bool may_keep(struct http_connection *c)
{
    uint64_t left = http_body_left(&c->rq);

    if (!c->keep || c->server->stopping)
        return false;
    if (left != UINT64_MAX && left > HTTP_DRAIN_BYTES_MAX)
        return false;
    return !(c->body.expect_pending && !c->body.done && c->in_end == c->in_start);
}

/* Ends the head: framing, ids, date. */
static int finish_head(struct http_connection *c, bool has_size, uint64_t size)
{
    struct http_reply *reply = &c->reply;
    struct slice       trace = slice_str(c->rq.trace), date = http_server_date(c->server);
    int                rc = reply->rc;

    if (rc)
        return rc;
    if (!has_size && !reply->no_body) {
        reply->chunked = !c->head.http10;
        if (c->head.http10)
            c->keep = false;   /* The end of the connection is the end of the body. */
    }
    c->keep = may_keep(c);
    if (reply->chunked)
        rc = text_literal(c, "Transfer-Encoding: chunked\r\n");
    else if (has_size && !reply->no_body)
        rc = text_number(c, SLICE("Content-Length"), size);
    if (rc == 0 && reply->allow && reply->status == 405)
        rc = text_line(c, SLICE("Allow"), slice_str(reply->allow));
    if (rc == 0 && c->logged_as->options.swift_trans_id)
        rc = text_line(c, SLICE("X-Trans-Id"), trace);
    if (rc == 0)
        rc = text_line(c, SLICE("X-Openstack-Request-Id"), trace);
    if (rc == 0 && c->rq.reply_lines)
        rc = text_add(c, c->rq.reply_lines, strlen(c->rq.reply_lines));
    if (rc == 0)
        rc = text_add(c, date.data, date.size);
    if (rc == 0 && !c->keep)
        rc = text_literal(c, "Connection: close\r\n");
    else if (rc == 0 && c->head.http10)
        rc = text_literal(c, "Connection: keep-alive\r\n");
    if (rc == 0)
        rc = text_literal(c, "\r\n");
    reply->head_done = true;
    return rc;
}

/* --- Sending. --- */

static int reply_fail(struct http_connection *c, int rc)
{
    if (rc == -ECONNRESET || rc == -EPROTO || rc == -EPIPE || rc == -EIO)
        rc = -E_CLOSED;
    c->reply.rc = rc;
    c->keep = false;
    c->broken = true;
    return rc;
}

/* Writes it all. A slow client is served as long as it goes on reading. */
WAITS static int send_all(struct http_connection *c, struct iovec *iov, int count)
{
    size_t size = 0;

    for (int i = 0; i < count; i++)
        size += iov[i].iov_len;
    if (size >= TURN_SEND_BYTES)
        http_pause(c);   /* Until there is more to send. */
    int rc = conn_write_paced(c->conn, iov, count, HTTP_SEND_PIECE_BYTES, (int64_t)c->server->limits.send_timeout_ms * NS_PER_MS,
                              &c->reply.sent);
    return rc ? reply_fail(c, rc) : 0;
}

static struct iovec iov_of(struct slice s)
{
    return (struct iovec) { (void *)(uintptr_t)s.data, s.size };
}

static size_t parts_size(const struct slice *parts, uint32_t count)
{
    size_t size = 0;

    for (uint32_t i = 0; i < count; i++)
        size += parts[i].size;
    return size;
}

/* Sends the head if it is still here, what was gathered, the parts, and the end of a chunked body. */
WAITS static int send_parts(struct http_connection *c, const struct slice *parts, uint32_t count, bool last)
{
    struct http_reply *reply = &c->reply;
    struct iovec       iov[IOV_MAX_HERE];
    size_t             data = reply->gather_size + parts_size(parts, count);
    char               line[24];
    int                n = 0;

    if (!reply->head_sent) {
        iov[n++] = iov_of(slice_of(reply->text, reply->text_size));
        reply->first = env_now(c->server->env);
    }
    if (reply->chunked && data > 0)
        iov[n++] = (struct iovec) { line, (size_t)snprintf(line, sizeof line, "%zx\r\n", data) };
    if (reply->gather_size)
        iov[n++] = (struct iovec) { reply->gather->data, reply->gather_size };
    for (uint32_t i = 0; i < count; i++)
        iov[n++] = iov_of(parts[i]);
    if (reply->chunked && !c->rq.head && (data > 0 || last)) {
        struct slice tail = data > 0 && last ? SLICE("\r\n0\r\n\r\n") : data > 0 ? SLICE("\r\n") : SLICE("0\r\n\r\n");
        iov[n++] = iov_of(tail);
    }
    reply->head_sent = true;
    reply->gather_size = 0;
    return send_all(c, iov, n);
}

WAITS static int send_stream(struct http_connection *c, struct slice bytes, bool last)
{
    return send_parts(c, &bytes, 1, last);
}

WAITS int http_reply_body(struct http_request *rq, const char *content_type, struct slice body)
{
    struct http_connection *c = http_connection_of(rq);
    int                     rc = c->reply.rc;

    assert(c->reply.begun && !c->reply.head_done);
    if (rq->before_success && c->reply.status < 400)
        rq->before_success(c->server->options.gate_ctx, rq);
    if (rc == 0 && content_type)
        rc = text_line(c, SLICE("Content-Type"), slice_str(content_type));
    if (rc == 0)
        rc = finish_head(c, true, body.size);
    if (rc)
        return rc;
    c->reply.ended = true;
    c->reply.size = c->reply.written = body.size;
    return send_stream(c, rq->head || c->reply.no_body ? SLICE_NONE : body, false);
}

WAITS int http_reply_empty(struct http_request *rq)
{
    return http_reply_body(rq, NULL, SLICE_NONE);
}

WAITS int http_reply_length_only(struct http_request *rq, uint64_t size)
{
    struct http_connection *c = http_connection_of(rq);

    assert(c->reply.begun && !c->reply.head_done);
    /* Only an answer to HEAD may announce what it does not send. */
    if (!rq->head && !c->reply.no_body && size > 0)
        return -EINVAL;
    int rc = finish_head(c, true, size);
    if (rc)
        return rc;
    c->reply.ended = true;
    return send_stream(c, SLICE_NONE, false);
}

WAITS int http_reply_stream(struct http_request *rq, uint64_t size)
{
    struct http_connection *c = http_connection_of(rq);
    int                     rc = c->reply.rc;

    assert(c->reply.begun && !c->reply.head_done);
    if (rc == 0)
        rc = finish_head(c, size != UINT64_MAX, size);
    if (rc)
        return rc;
    if (size != UINT64_MAX && size > FLOW_SMALL_BYTES) {
        task_set_flow(flow_of_request(task_flow(), size));
        http_pause(c);   /* Changes to a seat of that class. */
        http_resume(c);
    }
    c->reply.streaming = true;
    c->reply.size = size;
    return 0;
}

WAITS int http_reply_write_parts(struct http_request *rq, const struct slice *parts, uint32_t count)
{
    struct http_connection *c = http_connection_of(rq);
    struct http_reply      *reply = &c->reply;
    size_t                  size = parts_size(parts, count);

    assert(reply->streaming && !reply->ended && count <= HTTP_REPLY_PARTS_MAX);
    if (reply->rc)
        return reply->rc;
    if (size == 0)
        return 0;
    http_resume(c);
    if (reply->size != UINT64_MAX && size > reply->size - reply->written)
        return -E_LIMIT;   /* More than was announced would be taken for the next answer. */
    reply->written += size;
    if (rq->head || reply->no_body)
        return 0;

    bool last = reply->written == reply->size;
    if (count > 1 || size >= GATHER_BELOW_BYTES || reply->gather_size + size > HTTP_GATHER_BYTES ||
        (last && reply->gather_size == 0))
        return send_parts(c, parts, count, false);
    if (!reply->gather && !(reply->gather = buf_new(HTTP_GATHER_BYTES)))
        return send_parts(c, parts, count, false);
    memcpy(reply->gather->data + reply->gather_size, parts[0].data, size);
    reply->gather_size += (uint32_t)size;
    return last ? send_stream(c, SLICE_NONE, false) : 0;
}

WAITS int http_reply_write(struct http_request *rq, struct slice bytes)
{
    return http_reply_write_parts(rq, &bytes, 1);
}

WAITS int http_reply_flush(struct http_request *rq)
{
    struct http_connection *c = http_connection_of(rq);

    assert(c->reply.streaming && !c->reply.ended);
    if (c->reply.rc)
        return c->reply.rc;
    return send_stream(c, SLICE_NONE, false);
}

WAITS int http_reply_end(struct http_request *rq)
{
    struct http_connection *c = http_connection_of(rq);
    struct http_reply      *reply = &c->reply;

    assert(reply->streaming && !reply->ended);
    if (reply->rc)
        return reply->rc;
    if (reply->size != UINT64_MAX && reply->written < reply->size && !rq->head && !reply->no_body) {
        http_reply_abort(rq);
        return -E_CLOSED;
    }
    reply->ended = true;
    return send_stream(c, SLICE_NONE, true);
}

void http_reply_last(struct http_request *rq)
{
    http_connection_of(rq)->keep = false;
}

void http_reply_abort(struct http_request *rq)
{
    struct http_connection *c = http_connection_of(rq);

    c->reply.excused = c->reply.excused || (!c->reply.aborted && (c->reply.rc || c->broken));   /* The client went first. */
    c->reply.aborted = true;
    if (!c->reply.head_sent) {
        /* Nothing left yet: the connection's task can still answer 500. */
        c->reply.begun = c->reply.streaming = c->reply.head_done = false;
        return;
    }
    c->keep = false;
    c->broken = true;
    c->reply.rc = -E_CLOSED;
    c->reply.ended = true;
}

WAITS int http_reply_refuse(struct http_request *rq, int status, const char *why)
{
    char text[512];

    http_reply_begin(rq, status);
    if (status == 503)
        http_reply_headerf(rq, "Retry-After", "%d", HTTP_RETRY_AFTER_S);
    int n = snprintf(text, sizeof text, "%d %s\n\n%s\n", status, http_status_text(status), why);
    size_t size = n < 0 ? 0 : (size_t)n < sizeof text ? (size_t)n : sizeof text - 1;
    return http_reply_body(rq, "text/plain; charset=UTF-8", slice_of(text, size));
}

WAITS int http_reply_continue(struct http_connection *c)
{
    struct iovec iov = iov_of(SLICE("HTTP/1.1 100 Continue\r\n\r\n"));

    c->body.expect_pending = false;
    if (c->reply.head_sent)
        return 0;
    return send_all(c, &iov, 1);
}

void http_reply_number(struct http_request *rq, const char *name, uint64_t n)
{
    char  digits[24];
    char *at = digits + sizeof digits;

    do
        *--at = (char)('0' + n % 10);
    while (n /= 10);
    http_reply_header(rq, name, slice_of(at, (size_t)(digits + sizeof digits - at)));
}
