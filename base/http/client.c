/* base/http/client.c - see client.h. llhttp reads the answers. */
#include "base/http/client.h"

#include <stdio.h>
#include <strings.h>

#include "base/http/url.h"

enum { READ_BYTES = 16 * 1024, REQUEST_HEAD_MAX = 16 * 1024 };

/* --- URLs. --- */

int http_url_parse(const char *url, struct http_url *ret)
{
    struct http_url   u = { .tls = strncasecmp(url, "https://", 8) == 0 };
    struct url_origin origin;

    if ((!u.tls && strncasecmp(url, "http://", 7) != 0) || strlen(url) > HTTP_URL_MAX || !url_read_origin(url, &origin))
        return -EINVAL;
    for (const char *p = url; *p; p++)
        if (*p <= ' ' || *p >= 0x7f || strchr("@\\\"#", *p))
            return -EINVAL;
    /* The authority and the target are sent and signed as they were written; libcurl would normalise them. */
    const char *authority = url + (u.tls ? 8 : 7);
    size_t      size = strcspn(authority, "/?");
    if (size == 0 || size >= sizeof u.authority || authority[size] == '?')
        return -EINVAL;
    memcpy(u.authority, authority, size);
    u.target = authority[size] ? authority + size : "/";
    snprintf(u.host, sizeof u.host, "%s", origin.host);
    snprintf(u.address, sizeof u.address, origin.is_ipv6 ? "[%s]:%u" : "%s:%u", origin.host, origin.port);
    *ret = u;
    return 0;
}

/* --- Answers. --- */

static int on_name(llhttp_t *parser, const char *at, size_t size)
{
    struct http_answer *a = parser->data;

    if (a->name_size + size <= sizeof a->name)
        memcpy(a->name + a->name_size, at, size);
    a->name_size += size;
    return 0;
}

static int on_value(llhttp_t *parser, const char *at, size_t size)
{
    struct http_answer *a = parser->data;
    size_t              end = a->value_size + size;

    for (const struct http_capture *c = a->capture; c && c->name; c++) {
        if (strlen(c->name) != a->name_size || strncasecmp(c->name, a->name, a->name_size) != 0)
            continue;
        if (end < c->capacity)
            memcpy(c->value + a->value_size, at, size);
        c->value[end < c->capacity ? end : 0] = '\0';
    }
    a->value_size = end;
    return 0;
}

static int on_header_end(llhttp_t *parser)
{
    struct http_answer *a = parser->data;

    a->name_size = a->value_size = 0;
    return 0;
}

/* 1 tells llhttp that no body follows. */
static int on_head_end(llhttp_t *parser)
{
    struct http_answer *a = parser->data;

    a->status = parser->status_code;
    return a->head || a->status < 200 || a->status == 204 || a->status == 304;
}

static int on_body(llhttp_t *parser, const char *at, size_t size)
{
    struct http_answer *a = parser->data;

    if (a->sink) {
        a->sink(a->ctx, slice_of(at, size));
        a->seen = 0;
        return 0;
    }
    if (size > a->limit - a->size)
        return HPE_USER;
    if (a->size + size > a->capacity) {
        size_t   capacity = a->capacity * 2 > a->size + size ? a->capacity * 2 : a->size + size + READ_BYTES;
        uint8_t *body = arena_alloc(a->arena, capacity);
        if (!body)
            return HPE_USER;
        if (a->size)
            memcpy(body, a->body, a->size);
        a->body = body;
        a->capacity = capacity;
    }
    memcpy(a->body + a->size, at, size);
    a->size += size;
    return 0;
}

static int on_complete(llhttp_t *parser)
{
    struct http_answer *a = parser->data;

    if (a->status / 100 == 1)
        return 0;   /* Interim: the answer follows. */
    a->done = true;
    a->keep = llhttp_should_keep_alive(parser);
    return HPE_PAUSED;
}

static const llhttp_settings_t settings = {
    .on_header_field = on_name, .on_header_value = on_value, .on_header_value_complete = on_header_end,
    .on_headers_complete = on_head_end, .on_body = on_body, .on_message_complete = on_complete,
};

void http_answer_begin(struct http_answer *a, struct arena *arena, size_t limit)
{
    *a = (struct http_answer) { .arena = arena, .limit = limit };
    llhttp_init(&a->parser, HTTP_RESPONSE, &settings);
    a->parser.data = a;
}

int http_answer_add(struct http_answer *a, struct slice bytes)
{
    llhttp_errno_t code;

    a->seen += bytes.size;
    if (a->seen > a->limit + HTTP_HEADER_BYTES_MAX)
        return -E_LIMIT;
    code = bytes.size ? llhttp_execute(&a->parser, (const char *)bytes.data, bytes.size) : llhttp_finish(&a->parser);
    if (a->done && bytes.size && llhttp_get_error_pos(&a->parser) != (const char *)bytes.data + bytes.size)
        a->keep = false;   /* Bytes that nobody asked for. */
    if (a->done)
        return 0;
    if (code == HPE_USER)
        return -E_LIMIT;
    return code == HPE_OK && bytes.size ? 0 : -E_SYNTAX;   /* An end that no message has. */
}

/* --- Calls. --- */

int http_connect(struct env *env, const char *address, struct tls *tls, const char *name, int64_t deadline, struct conn **ret_conn)
{
    struct conn *conn = NULL;
    int          rc = conn_connect(env, address, deadline, &conn, NULL);

    if (rc == 0 && tls)
        rc = conn_start_tls(conn, tls, name, deadline);
    *ret_conn = rc ? conn_free(conn) : conn;
    return rc;
}

int http_send(struct conn *conn, const struct http_call *call, int64_t deadline)
{
    char head[REQUEST_HEAD_MAX], length[48] = "";

    if (call->body.data)
        snprintf(length, sizeof length, "Content-Length: %llu\r\n", (unsigned long long)(call->body.size + call->body_more));
    int size = snprintf(head, sizeof head, "%s %s HTTP/1.1\r\nHost: %s\r\n%s%s\r\n", call->method, call->target, call->host,
                        call->headers ? call->headers : "", length);
    if (size < 0 || (size_t)size >= sizeof head)
        return -E_LIMIT;
    struct iovec iov[] = { { head, (size_t)size }, { (void *)(uintptr_t)call->body.data, call->body.size } };
    return conn_write(conn, iov, call->body.size ? 2 : 1, deadline);
}

int http_receive(struct conn *conn, struct http_answer *answer, void *buffer, size_t capacity, int64_t deadline)
{
    while (!answer->done) {
        size_t size;
        int    rc = conn_read(conn, buffer, capacity, deadline, &size);
        if (rc)
            return rc;
        rc = http_answer_add(answer, slice_of(buffer, size));
        if (rc)
            return size ? rc : -E_CLOSED;
    }
    return 0;
}
