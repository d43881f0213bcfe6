/* proxy/swift/object_get.c - GET and HEAD of objects: conditions, ranges, large objects. */
#include <stdio.h>

#include "base/mutant.h"
#include "base/schedule/flow.h"
#include "base/hex.h"
#include "base/http/failure.h"
#include "proxy/object/event.h"
#include "proxy/swift/segment_rules.h"
#include "proxy/swift/cors.h"
#include "proxy/swift/etag.h"
#include "proxy/swift/numbers.h"
#include "proxy/swift/slo.h"
#include "proxy/swift/tempurl.h"
#include "proxy/swift/web.h"

struct sender {
    struct call      *c;
    struct source    *source;
    struct http_range ranges[HTTP_RANGES_MAX];
    uint32_t          range_count;
    bool              started;
    bool              as_json;     /* A manifest in the form of a listing. */
    char              boundary[33];
    char             *prefix;      /* Head of a part, to be sent before its bytes. */
};

/* --- Conditions. As in Swift, and unlike in RFC 9110, an entity tag does not switch off the date beside it. --- */

static bool tag_listed(struct slice list, struct slice etag)
{
    while (list.size) {
        struct slice tag = slice_trim(slice_cut(&list, ','));

        if (slice_starts(tag, SLICE("W/")))
            tag = slice_from(tag, 2);
        if (slice_equal(tag, SLICE("*")) || slice_equal(strip_quotes(tag), etag))
            return true;
    }
    return false;
}

static int64_t modified_s(const struct source *s)
{
    return (int64_t)((s->object.meta->modified_us + 999999) / 1000000);
}

int source_judge_dates(struct call *c, const struct source *s)
{
    struct slice unmodified = http_header(c->rq, "If-Unmodified-Since"), modified = http_header(c->rq, "If-Modified-Since");
    int64_t      when;

    if (modified.data && http_date_parse(modified, &when) && modified_s(s) <= when)
        return 304;
    return unmodified.data && http_date_parse(unmodified, &when) && modified_s(s) > when ? 412 : 0;
}

/* 0, 304 or 412. */
static int judge(struct call *c, const struct source *s)
{
    struct slice match = http_header(c->rq, "If-Match"), none = http_header(c->rq, "If-None-Match");

    if (none.data && tag_listed(none, s->etag))
        return 304;
    if (match.data && !tag_listed(match, s->etag))
        return 412;
    return source_judge_dates(c, s);
}

static bool range_applies(struct call *c, const struct source *s)
{
    struct slice text = http_header(c->rq, "If-Range");
    int64_t      when;

    if (!text.data)
        return true;
    if (http_date_parse(text, &when))
        return when == modified_s(s);
    return slice_equal(strip_quotes(text), s->etag);
}

/* --- Headers. --- */

static struct slice type_of(const struct sender *sender)
{
    return sender->as_json ? SLICE("application/json; charset=utf-8") : pb_slice(sender->source->object.meta->content_type);
}

static const char *type_text(const struct sender *sender)
{
    const char *text = arena_str(sender->c->arena, type_of(sender));
    return text ? text : "application/octet-stream";
}

/* Swift shows a kept version as a symlink. Its client leaves the segments of a symlink alone, and would delete these. The parts
 * of a multipart object are no objects that a client could delete. */
static bool keeps_segments(const struct call *c, const struct source *s)
{
    if (s->object.meta->upload.len)
        return !c->version.given && !named_mutant("parts-name-their-object");
    return manifest_kind(s->object.meta) != MANIFEST_NONE && !c->version.given && segment_rules_keep_version(s->container, s->object.meta);
}

static void reply_stored_headers(struct call *c, const struct source *s, int status)
{
    const Rs__ObjectMeta *meta = s->object.meta;
    bool         as_link = c->rq->head && source_follow_asked(c) == FOLLOW_NONE && keeps_segments(c, s) &&
                           !slice_is(http_query(c->rq, "multipart-manifest"), "get");
    bool         download = c->temp && status < 300;   /* A temporary URL says these itself. */
    struct slice disposition = SLICE_NONE;

    for (size_t i = 0; i < meta->n_headers; i++) {
        struct slice name = pb_slice(meta->headers[i]->name), value = pb_slice(meta->headers[i]->value);
        if (as_link && slice_equal(name, SLICE("x-object-manifest")))
            continue;
        if (download && slice_equal(name, SLICE("content-disposition")))
            disposition = value;
        else if (!(c->temp && (slice_is(name, "expires") || slice_is(name, "cache-control"))) && !slice_equal(name, SLICE("x-symlink-target-slo-etag")))
            reply_header_title(c->rq, name, value);
    }
    if (download)
        tempurl_headers(c, c->object, disposition);
    if (c->temp)   /* Else a browser serves its copy after the link or the file is gone. A 304 would renew that copy. */
        http_reply_header(c->rq, "Cache-Control", SLICE("no-store"));
}

/* Where else the same can be read: at the target of a symlink, or under its version ID. */
static void reply_location(struct call *c, const struct source *s)
{
    if (c->location.size)
        http_reply_header(c->rq, "Content-Location", c->location);
    else if (keeps_segments(c, s) || (s->version.size && !c->version.given && !slice_equal(s->version, SLICE("null"))))
        http_reply_headerf(c->rq, "Content-Location", "/v1/%.*s/%.*s/%.*s%s%.*s", SLICE_ARG(http_quote(c->arena, s->account, "")),
                           SLICE_ARG(http_quote(c->arena, s->container->name, "")), SLICE_ARG(http_quote(c->arena, s->name, "/")),
                           s->version.size ? "?version-id=" : "", SLICE_ARG(s->version));
}

static void object_reply(struct sender *sender, int status)
{
    struct call          *c = sender->c;
    struct http_request  *rq = c->rq;
    struct source        *s = sender->source;
    const Rs__ObjectMeta *meta = s->object.meta;

    http_reply_begin(rq, c->as_status ? c->as_status : status);
    /* What S3 clients uploaded in parts is shown as a static large object: its ETag is no MD5 of the bytes. */
    reply_etag(c, s->etag, !s->rendered.size && (s->manifest.kind != MANIFEST_NONE || meta->upload.len));
    reply_date(rq, "Last-Modified", meta->modified_us);
    reply_time(rq, "X-Timestamp", meta->modified_us);
    http_reply_header(rq, "Accept-Ranges", SLICE("bytes"));
    if (s->version.size)
        http_reply_header(rq, "X-Object-Version-Id", s->version);
    reply_location(c, s);
    c->location = SLICE_NONE;
    if (c->temp) {   /* Who has the URL gets the bytes, and of the metadata only what is called public. */
        for (size_t i = 0; i < meta->n_meta; i++)
            if (slice_starts(pb_slice(meta->meta[i]->name), SLICE("public-")))
                reply_meta(rq, "X-Object-Meta-", meta->meta + i, 1);
    } else {
        reply_meta(rq, "X-Object-Meta-", meta->meta, meta->n_meta);
    }
    cors_expose(c, "x-object-meta-", meta->meta, meta->n_meta);
    if (meta->manifest && !s->rendered.size) {
        char hex[33];
        http_reply_header(rq, "X-Manifest-Etag", slice_of(hex, hex_encode(hex, meta->etag.data, meta->etag.len == 16 ? 16 : 0)));
    }
    reply_stored_headers(c, s, status);
    if (meta->manifest || meta->upload.len)
        http_reply_header(rq, "X-Static-Large-Object", SLICE("True"));
    if (s->object.value->expires_s)
        http_reply_number(rq, "X-Delete-At", s->object.value->expires_s);
}

static void range_header(struct sender *sender)
{
    const struct http_range *r = &sender->ranges[0];

    http_reply_headerf(sender->c->rq, "Content-Range", "bytes %llu-%llu/%llu", (unsigned long long)r->first,
                       (unsigned long long)(r->first + r->size - 1), (unsigned long long)sender->source->size);
}

static int part_head(const struct sender *sender, uint32_t i, char *to, size_t capacity)
{
    const struct http_range *r = &sender->ranges[i];
    struct slice             type = type_of(sender);

    return snprintf(to, capacity, "%s--%s\r\nContent-Type: %.*s\r\nContent-Range: bytes %llu-%llu/%llu\r\n\r\n",
                    i ? "\r\n" : "", sender->boundary, SLICE_ARG(type), (unsigned long long)r->first,
                    (unsigned long long)(r->first + r->size - 1), (unsigned long long)sender->source->size);
}

/* Length of the whole multipart body. */
static uint64_t parts_length(const struct sender *sender)
{
    uint64_t n = 2 + 2 + 32 + 2;   /* "\r\n--boundary--" */

    for (uint32_t i = 0; i < sender->range_count; i++)
        n += (uint64_t)part_head(sender, i, NULL, 0) + sender->ranges[i].size;
    return n;
}

/* --- Body. --- */

WAITS static int sender_start(struct sender *sender)
{
    struct http_request *rq = sender->c->rq;
    uint64_t             size = sender->source->size;

    sender->started = true;
    object_reply(sender, sender->range_count ? 206 : 200);
    if (sender->range_count > 1) {
        http_reply_headerf(rq, "Content-Type", "multipart/byteranges;boundary=%s", sender->boundary);
        size = parts_length(sender);
    } else {
        http_reply_header(rq, "Content-Type", type_of(sender));
        if (sender->range_count == 1) {
            range_header(sender);
            size = sender->ranges[0].size;
        }
    }
    return http_reply_stream(rq, size);
}

/* The status is only sent when the first bytes are here: a lost segment is still a clean 409 then. */
WAITS static int sender_sink(void *ctx, struct slice bytes)
{
    struct sender *sender = ctx;
    int            rc = sender->started ? 0 : sender_start(sender);

    if (rc == 0 && sender->prefix) {
        rc = http_reply_write(sender->c->rq, slice_str(sender->prefix));
        sender->prefix = NULL;
    }
    return rc ? rc : http_reply_write(sender->c->rq, bytes);
}

WAITS static int send_parts(struct sender *sender)
{
    char head[HEADER_VALUE_MAX + 512], tail[40];
    int  rc = 0;
    struct source     *s = sender->source;
    struct object_body whole = { 0 };   /* Never read. It pins the blobs of the later ranges. */
    uint64_t           bytes = 0;

    for (uint32_t i = 0; i < sender->range_count; i++)
        bytes += sender->ranges[i].size;
    if (s->manifest.kind == MANIFEST_NONE && !s->rendered.size && bytes > FLOW_SMALL_BYTES)
        rc = object_body_open(s->c->os, &s->object, 0, s->size, call_body_deadline(s->c), &whole, &s->c->err);
    for (uint32_t i = 0; rc == 0 && i < sender->range_count; i++) {
        part_head(sender, i, head, sizeof head);
        sender->prefix = head;
        rc = source_send(sender->source, sender->ranges[i].first, sender->ranges[i].size, sender_sink, sender);
    }
    object_body_close(&whole);
    snprintf(tail, sizeof tail, "\r\n--%s--", sender->boundary);
    return rc ? rc : http_reply_write(sender->c->rq, slice_str(tail));
}

WAITS static int send_body(struct sender *sender)
{
    struct source       *s = sender->source;
    struct http_request *rq = sender->c->rq;
    uint64_t             first = sender->range_count ? sender->ranges[0].first : 0;
    uint64_t             size = sender->range_count ? sender->ranges[0].size : s->size;
    int                  rc;

    if (sender->range_count <= 1 && s->manifest.kind == MANIFEST_NONE && s->object.value->n_extents == 0 &&
        !s->object.meta->encryption && !s->rendered.size) {
        /* In the row: one write. */
        if (s->object.value->data.len != s->object.size)
            return error_set(&sender->c->err, -E_CORRUPT, "an inline object is not as long as its row says");
        object_reply(sender, sender->range_count ? 206 : 200);
        if (sender->range_count)
            range_header(sender);
        http_reply_body(rq, type_text(sender), slice_of(s->object.value->data.data + first, size));
        return 0;
    }
    s->object.cacheable = true;
    rc = sender->range_count > 1 ? send_parts(sender) : source_send(s, first, size, sender_sink, sender);
    if (rc == 0 && !sender->started)
        rc = sender_start(sender);   /* No bytes at all. */
    if (rc == 0)
        rc = http_reply_end(rq);
    if (rc && sender->started) {
        http_failure_cause(rq, rc);
        http_reply_abort(rq);
        return http_reply_begun(rq) ? 0 : rc;   /* Nothing may have left yet. */
    }
    return rc;
}

WAITS static int send_head(struct sender *sender)
{
    struct http_request *rq = sender->c->rq;

    object_reply(sender, 200);
    http_reply_header(rq, "Content-Type", type_of(sender));
    http_reply_length_only(rq, sender->source->size);
    return 0;
}

static void make_boundary(struct sender *sender)
{
    uint8_t random[16];

    env_random(sender->c->rq->env, random, sizeof random);
    hex_encode(sender->boundary, random, 16);
}

WAITS static int object_answer(struct sender *sender)
{
    struct call   *c = sender->c;
    struct source *s = sender->source;
    /* The conditions and range of a request are not about its error page. */
    struct slice   range = c->as_status ? SLICE_NONE : http_header(c->rq, "Range");
    int            status = c->as_status ? 0 : judge(c, s);

    if (status) {
        object_reply(sender, status);
        http_reply_body(c->rq, type_text(sender), SLICE_NONE);
        return 0;
    }
    if (range.data && !c->rq->head && range_applies(c, s)) {
        if (swift_ranges(range, s->size, sender->ranges, &sender->range_count) == -ERANGE) {
            object_reply(sender, 416);
            http_reply_headerf(c->rq, "Content-Range", "bytes */%llu", (unsigned long long)s->size);
            call_reply_rest(c, 416);
            return 0;
        }
        if (sender->range_count > 1)
            make_boundary(sender);
    }
    return c->rq->head ? send_head(sender) : send_body(sender);
}

int object_get_call(struct call *c)
{
    bool           manifest = !c->temp && slice_equal(http_query(c->rq, "multipart-manifest"), SLICE("get"));
    struct sender *sender;
    struct source *source;
    int            rc;

    if (c->object.size > OBJECT_NAME_MAX)
        return 404;
    sender = arena_new(c->arena, struct sender);
    source = arena_new(c->arena, struct source);
    if (!sender || !source)
        return -ENOMEM;
    struct source_query query = { .path = { c->account, c->container, c->object }, .version = c->version, .raw = manifest,
                                  .want = c->rq->head && !manifest ? ROW_META : ROW_FULL, .follow = source_follow_asked(c), .cors = true };
    rc = source_open(c, &query, source);
    if (rc == -ENOENT && !c->as_status && !c->marker && slice_equal(http_header(c->rq, "If-Match"), SLICE("*"))) {
        c->why = "";
        return 412;
    }
    if (rc)
        return rc;
    sender->c = c;
    sender->source = source;
    if (manifest && (source->object.meta->manifest || source->object.meta->upload.len)) {
        sender->as_json = !slice_equal(http_query(c->rq, "format"), SLICE("raw"));
        rc = slo_render(source, !sender->as_json);
    }
    if (rc == 0)
        rc = c->web && web_is_marker(c, source) ? 404 : object_answer(sender);
    if (rc == 0 && http_reply_status(c->rq) < 300)
        event_note_read(c->os, source->container, source->name, c->rq->head ? EVENT_HEAD : EVENT_GET, &source->object);
    source_close(source);
    return rc;
}
