/* proxy/swift/copy.c - COPY, and PUT with X-Copy-From: reads the source and stores it anew.
 *
 * A whole plain object shares the source's blobs where it can (object_put_share()). The copy of a large object is a plain
 * one with an MD5 of its own, so its bytes are written again. */
#include "base/array.h"
#include "base/mutant.h"
#include "proxy/swift/cors.h"
#include "proxy/swift/numbers.h"
#include "proxy/swift/slo.h"
#include "proxy/swift/symlink.h"

struct copy {
    struct slice from_account, from_container, from_object;
    struct slice to_account, to_container, to_object;
};

/* "container/object", percent-encoded, with or without a slash in front. */
static int path_header(struct call *c, const char *name, struct slice *ret_container, struct slice *ret_object)
{
    struct slice   text = http_header(c->rq, name);
    const uint8_t *slash;

    if (text.data && stored_name_decode(c->arena, text, &text) == 0) {
        if (text.size && text.data[0] == '/')
            text = slice_from(text, 1);
        slash = text.size ? memchr(text.data, '/', text.size) : NULL;
        if (slash && slash != text.data && slash != text.data + text.size - 1 && http_valid_utf8(text)) {
            *ret_container = slice_of(text.data, (size_t)(slash - text.data));
            *ret_object = slice_from(text, ret_container->size + 1);
            return 0;
        }
    }
    c->why = arena_printf(c->arena, "%s header must be of the form <container name>/<object name>", name);
    return 412;
}

static int account_header(struct call *c, const char *name, struct slice *ret_account)
{
    struct slice text = http_header(c->rq, name);

    if (!text.size)
        return 0;
    if (stored_name_decode(c->arena, text, &text) || memchr(text.data, '/', text.size) ||
        !http_valid_utf8(text) || text.size > ACCOUNT_NAME_MAX) {
        c->why = "Account name cannot contain slashes";
        return 412;
    }
    *ret_account = text;
    return 0;
}

static int copy_names(struct call *c, struct copy *copy)
{
    int rc;

    if (slice_equal(c->rq->method, SLICE("COPY"))) {
        *copy = (struct copy) { c->account, c->container, c->object, c->account, SLICE_NONE, SLICE_NONE };
        if (!http_header(c->rq, "Destination").size) {
            c->why = "Destination header required";
            return 412;
        }
        rc = account_header(c, "Destination-Account", &copy->to_account);
        return rc ? rc : path_header(c, "Destination", &copy->to_container, &copy->to_object);
    }
    *copy = (struct copy) { c->account, SLICE_NONE, SLICE_NONE, c->account, c->container, c->object };
    rc = account_header(c, "X-Copy-From-Account", &copy->from_account);
    return rc ? rc : path_header(c, "X-Copy-From", &copy->from_container, &copy->from_object);
}

/* --- Metadata: the source's, with the request's on top. --- */

static int add_missing(struct arena *arena, Rs__MetaItem ***items, size_t *count, Rs__MetaItem **more, size_t more_count)
{
    Rs__MetaItem **all = arena_array(arena, Rs__MetaItem *, *count + more_count + 1);
    size_t         n = *count;

    if (!all)
        return -ENOMEM;
    if (n)
        memcpy(all, *items, n * sizeof *all);
    for (size_t i = 0; i < more_count; i++) {
        struct slice name = slice_of(more[i]->name.data, more[i]->name.len);
        bool         have = slice_equal(name, SLICE("x-object-manifest"));
        for (size_t j = 0; j < *count && !have; j++)
            have = slice_equal(name, slice_of((*items)[j]->name.data, (*items)[j]->name.len));
        if (!have)
            all[n++] = more[i];
    }
    *items = all;
    *count = n;
    return 0;
}

WAITS static int copy_meta(struct call *c, struct upload *u, const struct source *s, bool raw)
{
    const Rs__ObjectMeta *from = s->object.meta;
    bool                  expiry_given = http_header(c->rq, "X-Delete-At").size || http_header(c->rq, "X-Delete-After").size;
    struct slice          where = manifest_where(from);
    int                   rc = 0;

    if (!http_header(c->rq, "Content-Type").size && !header_true(http_header(c->rq, "X-Detect-Content-Type")))
        u->meta.content_type = from->content_type;
    if (!header_true(http_header(c->rq, "X-Fresh-Metadata"))) {
        rc = add_missing(c->arena, &u->meta.meta, &u->meta.n_meta, from->meta, from->n_meta);
        if (rc == 0)
            rc = add_missing(c->arena, &u->meta.headers, &u->meta.n_headers, from->headers, from->n_headers);
        if (!expiry_given)
            u->expires_s = s->object.value->expires_s;
    }
    if (rc == 0)
        rc = object_meta_check(c, &u->meta);
    if (rc == 0)
        rc = symlink_copy(u, from);
    if (rc || !raw)
        return rc;
    /* A manifest is copied as a manifest. */
    for (size_t i = 0; where.size && i < from->n_headers; i++)
        if (slice_equal(slice_of(from->headers[i]->name.data, from->headers[i]->name.len), SLICE("x-object-manifest"))) {
            if (ARRAY_APPEND(c->arena, u->meta.headers, u->meta.n_headers, from->headers[i]))
                return -ENOMEM;
        }
    return 0;
}

static int copy_range(struct call *c, const struct source *s, struct http_range *ret)
{
    struct http_range ranges[HTTP_RANGES_MAX];
    uint32_t          count = 0;
    struct slice      header = http_header(c->rq, "Range");

    *ret = (struct http_range) { 0, s->size };
    if (header.data && swift_ranges(header, s->size, ranges, &count) == -ERANGE)
        return 416;
    if (count > 1) {
        c->why = "Range is not supported with more than one range in a copy.";
        return 400;
    }
    if (count == 1)
        *ret = ranges[0];
    return 0;
}

WAITS static int copy_sink(void *ctx, struct slice bytes)
{
    struct upload *u = ctx;
    int            rc = u->summary.started ? summary_beat(&u->summary, false) : 0;

    return rc ? rc : object_put_bytes(u->put, bytes, &u->c->err);
}

WAITS static void copy_reply(struct call *c, const struct copy *copy, const struct source *s, struct upload *u)
{
    struct http_request *rq = c->rq;
    struct slice         container = http_quote(c->arena, copy->from_container, "/"), object = http_quote(c->arena, copy->from_object, "/");

    upload_headers(u);
    http_reply_headerf(rq, "X-Copied-From", "%.*s/%.*s", SLICE_ARG(container), SLICE_ARG(object));
    http_reply_header(rq, "X-Copied-From-Account", http_quote(c->arena, copy->from_account, ""));
    reply_date(rq, "X-Copied-From-Last-Modified", s->object.meta->modified_us);
    if (s->version.size)
        http_reply_header(rq, "X-Copied-From-Version-Id", s->version);
    reply_meta(rq, "X-Object-Meta-", u->meta.meta, u->meta.n_meta);
    if (u->expires_s)
        http_reply_number(rq, "X-Delete-At", u->expires_s);
    call_reply_rest(c, 201);
}

WAITS static int share_or_send(struct source *s, struct upload *u, struct http_range range)
{
    if (s->manifest.kind == MANIFEST_NONE && s->object.meta->upload.len == 0 && object_put_share(u->put, s->container, s->name, &s->object))
        return 0;
    int rc = source_send(s, range.first, range.size, copy_sink, u);
    if (rc == 0 && object_put_size(u->put) != range.size)
        rc = error_set(&u->c->err, -E_CORRUPT, "the source gave fewer bytes than it has");
    return rc ? rc : object_put_end(u->put, &u->c->err);
}

WAITS static int store_range(struct source *s, struct upload *u, struct http_range range)
{
    int rc = range.size > OBJECT_SIZE_MAX ? 413 : upload_begin(u, range.size);

    if (rc == 0)
        rc = share_or_send(s, u, range);
    if (rc == 0 && u->meta.manifest && s->object.meta->etag.len == 16)
        object_put_manifest_md5(u->put, s->object.meta->etag.data);
    if (rc == 0)
        rc = upload_check_etag(u);
    if (rc == 0)
        rc = upload_commit(u);
    return rc;
}

/* This dialect cannot ask for encryption, so a copy keeps its source's. A project's key stays in its own account. */
static const Rs__Encryption *encryption_of_copy(const struct source *s, struct slice to_account)
{
    static const Rs__Encryption by_service = { .kind = ENCRYPTION_S3 };
    const Rs__Encryption       *own = s->object.meta->encryption;

    if (named_mutant("copy-drops-encryption"))
        return NULL;
    if (own && slice_equal(s->account, to_account))
        return own;
    return own || (s->manifest.piece_count && s->manifest.encryption != ENCRYPTION_NONE) ? &by_service : NULL;
}

WAITS static int copy_to(struct call *c, const struct copy *copy, struct source *s, struct upload *u, bool raw)
{
    bool              manifest = raw && s->object.meta->manifest;
    struct http_range range;
    int               rc = source_judge_dates(c, s);

    if (rc) {
        c->why = "";
        return rc;
    }
    rc = copy_range(c, s, &range);
    if (rc == 0 && manifest && range.size != s->size) {
        c->why = "Range is not supported in the copy of a manifest.";
        return 400;
    }
    if (rc)
        return rc;
    c->location = SLICE_NONE;
    c->version = (struct version_ref) { .given = false };
    rc = cors_begin(c, copy->to_account, copy->to_container);
    if (rc == 0)
        rc = swift_upload_open(u, c, copy->to_account, copy->to_container, copy->to_object);
    if (rc)
        return rc;
    u->encrypted_like = encryption_of_copy(s, copy->to_account);
    rc = copy_meta(c, u, s, raw);
    if (rc == 0)
        rc = upload_heartbeat_begin(u);
    if (rc == 0)
        rc = manifest ? slo_copy(u, s) : store_range(s, u, range);
    if (u->summary.started || u->summary.error_count)
        rc = slo_summary_reply(u, rc);
    else if (rc == 0)
        copy_reply(c, copy, s, u);
    upload_close(u);
    return rc;
}

int upload_clone(struct upload *u, struct call *c, const struct object_path *from, const struct version_ref *version,
                 const struct object_path *to, bool must_be_missing)
{
    struct source_query query = { .path = *from, .version = *version, .want = ROW_FULL, .raw = true, .follow = FOLLOW_NONE };
    struct source      *s = arena_new(c->arena, struct source);
    int                 rc = upload_open_bare(u, c, to);

    if (rc == 0)
        rc = s ? source_open(c, &query, s) : -ENOMEM;
    if (rc)
        return rc;
    const Rs__ObjectMeta *meta = s->object.meta;
    u->condition.must_be_missing = must_be_missing;
    u->meta.content_type = meta->content_type;
    u->meta.meta = meta->meta;
    u->meta.n_meta = meta->n_meta;
    u->meta.headers = meta->headers;
    u->meta.n_headers = meta->n_headers;
    u->meta.tags = meta->tags;
    u->meta.n_tags = meta->n_tags;
    u->meta.owner = meta->owner;
    u->meta.acl = meta->owner.len ? meta->acl : NULL;
    u->encrypted_like = meta->encryption;
    u->exact_copy = true;
    u->meta.segments_encryption = meta->segments_encryption;
    u->meta.manifest = meta->manifest;
    u->meta.manifest_size = meta->manifest_size;
    if (meta->manifest)
        u->meta.manifest_etag = meta->manifest_etag;
    u->expires_s = s->object.value->expires_s;
    rc = store_range(s, u, (struct http_range) { 0, s->size });
    source_close(s);
    return rc;
}

int object_copy_call(struct call *c)
{
    bool           raw = slice_equal(http_query(c->rq, "multipart-manifest"), SLICE("get"));
    struct source *s = arena_new(c->arena, struct source);
    struct upload *u = arena_new(c->arena, struct upload);
    struct copy    copy;
    int            rc;

    if (!s || !u)
        return -ENOMEM;
    rc = check_no_body(c, "Copy requests require a zero byte body");
    if (rc == 0)
        rc = copy_names(c, &copy);
    if (rc == 0)
        rc = cors_begin(c, copy.from_account, copy.from_container);
    if (rc == 0)
        rc = source_open(c, &(struct source_query) { .path = { copy.from_account, copy.from_container, copy.from_object }, .version = c->version,
                                                    .want = ROW_FULL, .raw = raw, .follow = source_follow_asked(c), .cors = true }, s);
    if (rc)
        return rc;
    rc = copy_to(c, &copy, s, u, raw);
    source_close(s);
    return rc;
}
