/* proxy/http/client.c - see client.h. llhttp reads the answers. */
#include "proxy/http/client.h"

#include <llhttp.h>
#include <stdio.h>
#include <strings.h>

enum { READ_BYTES = 16 * 1024 };

/* --- URLs. --- */

int http_url_parse(const char *url, struct http_url *ret)
{
    struct http_url u = { .tls = strncasecmp(url, "https://", 8) == 0 };
    const char     *host = url + (u.tls ? 8 : 7);

    if ((!u.tls && strncasecmp(url, "http://", 7) != 0) || strlen(url) > HTTP_URL_MAX)
        return -EINVAL;
    size_t      size = strcspn(host, "/?#");
    bool        bracket = host[0] == '[';
    const char *end = bracket ? memchr(host, ']', size) : host;
    const char *colon = end ? memchr(end, ':', size - (size_t)(end - host)) : NULL;
    size_t      name = bracket && end ? (size_t)(end - host) - 1 : colon ? (size_t)(colon - host) : size;

    u.target = host[size] == '/' ? host + size : host[size] ? NULL : "/";
    if (!end || name == 0 || name >= sizeof u.host || size >= sizeof u.authority || !u.target || strchr(u.target, '#'))
        return -EINVAL;
    for (const char *p = url; *p; p++)
        if (*p <= ' ' || *p >= 0x7f || *p == '@' || *p == '\\' || *p == '"')
            return -EINVAL;
    memcpy(u.host, host + bracket, name);
    memcpy(u.authority, host, size);
    snprintf(u.address, sizeof u.address, "%s%s", u.authority, colon ? "" : u.tls ? ":443" : ":80");
    *ret = u;
    return 0;
}

/* --- Answers. --- */

static int on_body(llhttp_t *parser, const char *at, size_t size)
{
    struct http_answer *a = parser->data;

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

    a->done = true;
    a->keep = llhttp_should_keep_alive(parser);
    a->status = parser->status_code;
    return HPE_PAUSED;
}

static const llhttp_settings_t settings = { .on_body = on_body, .on_message_complete = on_complete };

int http_answer_begin(struct http_answer *a, struct arena *arena, size_t limit)
{
    llhttp_t *parser = arena_new(arena, llhttp_t);

    if (!parser)
        return -ENOMEM;
    *a = (struct http_answer) { .arena = arena, .limit = limit, .parser = parser };
    llhttp_init(parser, HTTP_RESPONSE, &settings);
    parser->data = a;
    return 0;
}

int http_answer_add(struct http_answer *a, struct slice bytes)
{
    llhttp_errno_t code;

    a->seen += bytes.size;
    if (a->seen > a->limit + HTTP_HEADER_BYTES_MAX)
        return -E_LIMIT;
    code = bytes.size ? llhttp_execute(a->parser, (const char *)bytes.data, bytes.size) : llhttp_finish(a->parser);
    if (a->done)
        return 0;
    if (code == HPE_USER)
        return -E_LIMIT;
    return code == HPE_OK && bytes.size ? 0 : -E_SYNTAX;   /* An end that no message has. */
}
