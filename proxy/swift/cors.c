/* CORS headers of replies, and preflight requests. */
#include "proxy/swift/cors.h"

#include <ctype.h>

#include "base/words.h"
#include "proxy/swift/tempurl.h"

enum { CORS_LINES_MAX = 32 * 1024 };

struct cors {
    struct slice allow_origin; /* The response header; empty if the origin is not allowed. */
    struct slice max_age, expose;
    const char *other_lines; /* What the request's reply_lines were before. */
};

static const char always_exposed[] = "cache-control, content-language, content-type, expires, last-modified, "
                                     "pragma, etag, x-timestamp, x-trans-id, x-openstack-request-id";

static bool has_word(struct slice list, struct slice wanted)
{
    for (struct slice word; (word = slice_next_word(&list, " ,")).size;)
        if (slice_equal(word, wanted))
            return true;
    return false;
}

/* Bypasses the cache: no object call follows a preflight request that would notice a stale setting. */
WAITS static int cors_read(struct call *c, struct slice account, struct slice name, struct cors *ret)
{
    struct slice origin = http_header(c->rq, "Origin");
    struct container *container;

    *ret = (struct cors){.other_lines = c->rq->reply_lines};
    if (name.size > CONTAINER_NAME_MAX)
        return 0;
    int rc = container_open(c->os, account, name, true, call_deadline(c), &container, &c->err);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    struct slice allowed = slice_trim(container_setting(container, "access-control-allow-origin", c->arena));
    if (slice_equal(allowed, SLICE("*")))
        ret->allow_origin = allowed;
    else if (has_word(allowed, origin) || has_word(allowed, SLICE("*")))
        ret->allow_origin = origin;
    ret->max_age = container_setting(container, "access-control-max-age", c->arena);
    ret->expose = container_setting(container, "access-control-expose-headers", c->arena);
    container_unref(container);
    return 0;
}

static void add_exposed(struct text *text, const char *prefix, struct slice name)
{
    size_t from = text->size;

    if (!http_is_token(name))
        return;
    text_lit(text, ", ");
    text_add(text, slice_str(prefix));
    text_add(text, name);
    for (size_t i = from; i < text->size; i++)
        text->data[i] = (char)tolower((unsigned char)text->data[i]);
}

void cors_expose(struct call *c, const char *prefix, Rs__MetaItem *const *items, size_t count)
{
    struct text text = {.limit = CORS_LINES_MAX};

    if (!c->cors)
        return;
    assert(http_is_value(c->cors->allow_origin));
    text_add(&text, slice_str(c->cors->other_lines));
    text_lit(&text, "Access-Control-Allow-Origin: ");
    text_add(&text, c->cors->allow_origin);
    if (!slice_equal(c->cors->allow_origin, SLICE("*")))
        text_lit(&text, "\r\nVary: Origin");
    text_lit(&text, "\r\nAccess-Control-Expose-Headers: ");
    text_add(&text, slice_str(always_exposed));
    for (struct slice rest = c->cors->expose, word; (word = slice_next_word(&rest, " ,")).size;)
        add_exposed(&text, "", word);
    for (size_t i = 0; i < count; i++) {
        struct slice name = pb_slice(items[i]->name);
        bool of_object = c->object.size > 0;
        if (of_object ? !c->temp || slice_starts(name, SLICE("public-")) : tempurl_shows(c, items[i]))
            add_exposed(&text, prefix, name);
    }
    text_lit(&text, "\r\n");
    const char *lines = text.failed ? NULL : arena_str(&c->rq->arena, text_slice(&text));
    if (lines)
        c->rq->reply_lines = lines;
    text_done(&text);
}

int cors_begin(struct call *c, struct slice account, struct slice container)
{
    if (!http_header(c->rq, "Origin").size || !container.size)
        return 0;
    if (c->cors)
        c->rq->reply_lines = c->cors->other_lines;
    c->cors = NULL;
    struct cors *cors = arena_new(c->arena, struct cors);
    if (!cors)
        return -ENOMEM;
    int rc = cors_read(c, account, container, cors);
    if (rc || !cors->allow_origin.size)
        return rc;
    c->cors = cors;
    cors_expose(c, "", NULL, 0);
    return 0;
}

static void preflight_headers(struct http_request *rq, const struct cors *cors, const char *methods)
{
    struct slice headers = http_header(rq, "Access-Control-Request-Headers");
    bool any_origin = slice_equal(cors->allow_origin, SLICE("*"));

    http_reply_header(rq, "Access-Control-Allow-Origin", cors->allow_origin);
    http_reply_header(rq, "Access-Control-Allow-Methods", slice_str(methods));
    if (cors->max_age.size)
        http_reply_header(rq, "Access-Control-Max-Age", cors->max_age);
    if (headers.size) {
        http_reply_header(rq, "Access-Control-Allow-Headers", headers);
        http_reply_headerf(rq, "Vary", "%sAccess-Control-Request-Headers", any_origin ? "" : "Origin, ");
    } else if (!any_origin) {
        http_reply_header(rq, "Vary", SLICE("Origin"));
    }
}

int cors_options_call(struct call *c, const char *methods)
{
    struct slice origin = http_header(c->rq, "Origin");
    struct slice method = http_header(c->rq, "Access-Control-Request-Method");
    bool preflight = origin.size && c->container.size;
    struct cors cors = {0};
    int rc = preflight ? cors_read(c, c->account, c->container, &cors) : 0;

    if (rc)
        return rc;
    bool refused = preflight && (!cors.allow_origin.size || !has_word(slice_str(methods), method));
    http_reply_begin(c->rq, refused ? 401 : 200);
    http_reply_header(c->rq, "Allow", slice_str(methods));
    if (refused) {
        call_reply_rest(c, 401);
        return 0;
    }
    if (preflight)
        preflight_headers(c->rq, &cors, methods);
    http_reply_body(c->rq, preflight ? NULL : "text/html; charset=UTF-8", SLICE_NONE);
    return 0;
}
