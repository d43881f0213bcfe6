/* proxy/swift/object_put.c - PUT of objects. */
#include "base/hex.h"
#include "proxy/object/put_again.h"
#include "proxy/object/segments.h"
#include "proxy/object/version_id.h"
#include "proxy/swift/archive.h"
#include "proxy/swift/etag.h"
#include "proxy/swift/segment_rules.h"
#include "proxy/swift/slo.h"
#include "proxy/swift/symlink.h"
#include "proxy/swift/sync.h"
#include "proxy/swift/versions.h"

/* --- Before the bytes. --- */

static int add_tags(struct upload *u, struct slice list, struct slice *tags, uint32_t *count)
{
    while (list.size) {
        struct slice tag = slice_trim(slice_cut(&list, ','));

        if (tag.size == 0)
            continue;
        if (*count == CONDITION_TAGS_MAX) {
            u->c->why = "Too many entity tags";
            return 400;
        }
        tags[(*count)++] = strip_quotes(tag);
    }
    return 0;
}

static int upload_condition(struct upload *u)
{
    struct http_request *rq = u->c->rq;
    struct slice         match = http_header(rq, "If-Match"), none = http_header(rq, "If-None-Match");

    if (none.data) {
        if (!slice_equal(none, SLICE("*"))) {
            u->c->why = "If-None-Match only supports *";
            return 400;
        }
        u->condition.must_be_missing = true;
    }
    if (!match.data)
        return 0;
    if (slice_equal(match, SLICE("*"))) {
        u->condition.must_exist = true;
        return 0;
    }
    return add_tags(u, match, u->condition.match, &u->condition.match_count);
}

/* Content-Type of the request, or by the name. */
static int upload_type(struct upload *u)
{
    struct slice type = http_header(u->c->rq, "Content-Type");

    if (type.size == 0 || header_true(http_header(u->c->rq, "X-Detect-Content-Type")))
        type = mime_guess(u->name);
    if (!http_valid_utf8(type)) {
        u->c->why = "Content-Type is not valid UTF-8";
        return 400;
    }
    u->meta.content_type = (ProtobufCBinaryData) { .len = type.size, .data = (uint8_t *)(uintptr_t)type.data };
    return 0;
}

int check_no_body(struct call *c, const char *why)
{
    uint8_t byte;
    size_t  size = 0;
    int     rc = c->rq->chunked ? http_body_read(c->rq, &byte, 1, &size) : 0;

    if (rc || (size == 0 && http_body_left(c->rq) == 0))
        return rc;
    c->why = why;
    return 400;
}

int upload_open_bare(struct upload *u, struct call *c, const struct object_path *path)
{
    memset(u, 0, sizeof *u);
    rs__object_meta__init(&u->meta);
    u->c = c;
    u->account = path->account;
    u->container_name = path->container;
    u->name = path->object;
    return call_container(c, path->account, path->container, &(struct access_need) { .action = S3_DO_PUT_OBJECT, .key = u->name }, false, &u->container);
}

int swift_upload_open(struct upload *u, struct call *c, struct slice account, struct slice container, struct slice name)
{
    bool given;
    int  rc = upload_open_bare(u, c, &(struct object_path) { account, container, name });

    if (rc)
        return rc;
    if (name.size > OBJECT_NAME_MAX) {
        c->why = arena_printf(c->arena, "Object name length of %zu longer than %d", name.size, OBJECT_NAME_MAX);
        rc = 400;
    }
    if (rc == 0)
        rc = object_headers(c, &u->meta);
    if (rc == 0)
        rc = manifest_header_check(c);
    if (rc == 0)
        rc = object_expiry(c, &given, &u->expires_s);
    if (rc == 0)
        rc = upload_type(u);
    if (rc == 0)
        rc = upload_condition(u);
    u->etag = strip_quotes(http_header(c->rq, "Etag"));
    if (rc)
        upload_close(u);
    return rc;
}

/* An expiry time is a deletion. */
WAITS static int may_expire(struct upload *u)
{
    struct access_need need = { .action = S3_DO_DELETE_OBJECT, .key = u->name };

    return u->expires_s ? access_container(u->c, u->container, u->account, &need) : 0;
}

/* After -E_STALE: the container as it is now, if the caller still may write it. */
WAITS static int upload_again(struct upload *u)
{
    struct container *fresh;
    int               rc;

    container_forget(u->c->os, u->container);
    rc = call_container(u->c, u->account, u->container_name, &(struct access_need) { .action = S3_DO_PUT_OBJECT, .key = u->name }, true, &fresh);
    if (rc)
        return rc;
    container_unref(u->container);
    u->container = fresh;
    return may_expire(u);
}

/* NAME_segments can be older than the default encryption of NAME, and rclone PUTs only a container that is missing. */
WAITS static int follow_owner(struct upload *u)
{
    struct call *c = u->c;

    if (segments_owner(u->container_name).size == u->container_name.size)
        return 0;
    int rc = segments_follow_encryption(c->os, u->account, u->container_name, call_deadline(c), &c->err);
    return rc ? rc : upload_again(u);
}

/* '*ret_put' is the caller's to free, also after a failure. */
WAITS static int open_put(struct upload *u, uint64_t size, struct object_put **ret_put)
{
    struct call *c = u->c;
    int          rc = object_put_new(c->os, u->container, u->name, size, call_body_deadline(c), c->arena, ret_put, &c->err);

    return rc ? rc : key_put(c, u->container, u->name, u->encrypted_like, u->exact_copy, *ret_put);
}

WAITS static int follow_encryption(struct upload *u)
{
    struct object_put *fresh = NULL;

    if (!object_put_outdated(u->put, u->container))
        return 0;
    int rc = open_put(u, object_put_size(u->put), &fresh);
    if (rc == 0)
        return object_put_replace(&u->put, fresh, &u->c->err);
    object_put_free(fresh);
    return rc;
}

int upload_begin(struct upload *u, uint64_t size)
{
    struct call  *c = u->c;
    struct object old;
    int           rc = may_expire(u) ? upload_again(u) : 0;

    if (rc == 0)
        rc = follow_owner(u);
    if (rc)
        return rc;
    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX; attempt++) {
        /* Judged again with the write; but now the body need not come. */
        if (u->condition.must_be_missing) {
            rc = object_read(c->os, u->container, u->name, ROW_META, call_deadline(c), c->arena, &old, &c->err);
            if (rc == 0)
                return 412;
        }
        if (rc == 0 || rc == -ENOENT)
            rc = open_put(u, size, &u->put);
        if (rc != -E_STALE)
            return rc;
        rc = upload_again(u);
        if (rc)
            return rc;
    }
    return -E_STALE;
}

int upload_commit(struct upload *u)
{
    struct call *c = u->c;
    int          rc;

    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX; attempt++) {
        /* The archive is written before any call that would notice a stale setting. */
        rc = archive_of(u->container).container.size ? upload_again(u) : 0;
        if (rc == 0 && !u->exact_copy && manifest_kind(&u->meta) != MANIFEST_NONE) {
            rc = upload_again(u);   /* No later call would notice that a refusal rests on stale settings. */
            rc = rc ? rc : segment_rules_check(c, u->container, &u->meta, u->segments);
        }
        if (rc == 0)
            rc = archive_before_put(c, u->container, u->name, &u->meta.modified_us);
        if (rc)
            return rc;
        rc = follow_encryption(u);
        if (rc == 0 && u->container->config->versioning == VERSIONING_ENABLED)
            rc = object_name_null_version(c->os, u->container, u->name, call_deadline(c), &c->err);
        if (rc == 0)
            rc = object_put_commit(u->put, u->container, &u->meta, u->expires_s, &u->condition, call_deadline(c), &c->err);
        if (rc == -ENOTSUP) {
            c->why = arena_str(c->arena, slice_str(c->err.text));
            return 409;
        }
        if (rc != -E_STALE)
            return rc;
        rc = upload_again(u);
        if (rc)
            return rc;
    }
    return -E_STALE;
}

void upload_headers(struct upload *u)
{
    char         hex[33];
    struct slice tag;

    object_etag(&u->meta, hex, &tag);
    http_reply_begin(u->c->rq, 201);
    reply_etag(u->c, tag, u->meta.manifest);
    reply_date(u->c->rq, "Last-Modified", u->meta.modified_us);
    if (!u->meta.null_version)   /* With versioning suspended a write has no version to name. */
        reply_version(u->c, u->container, &u->meta);
}

void upload_reply(struct upload *u)
{
    upload_headers(u);
    call_reply_rest(u->c, 201);
}

int upload_heartbeat_begin(struct upload *u)
{
    bool wanted = header_true(http_query(u->c->rq, "heartbeat"));

    if (summary_open(&u->summary, u->c, "upload", wanted ? 202 : 400))
        u->c->why = NULL;   /* Plain text will do. */
    return wanted ? summary_beat(&u->summary, true) : 0;
}

int upload_heartbeat_end(struct upload *u, int rc)
{
    struct call *c = u->c;
    char         hex[33], date[32];
    struct slice tag;

    if (rc) {
        int status = rc > 0 ? rc : call_status_of(c, rc);
        return summary_reply(&u->summary, NULL, 0, status,
                             c->why ? c->why : arena_printf(c->arena, "%s\n%s", status_title(status), status_reason(status)));
    }
    object_etag(&u->meta, hex, &tag);
    http_date((int64_t)((u->meta.modified_us + 999999) / 1000000), date);
    const struct summary_field fields[] = { { "Etag", arena_printf(c->arena, "\"%.*s\"", SLICE_ARG(tag)), 0 }, { "Last Modified", date, 0 } };
    return summary_reply(&u->summary, fields, 2, 201, NULL);
}

void upload_close(struct upload *u)
{
    summary_done(&u->summary);
    u->put = object_put_free(u->put);
    u->container = container_unref(u->container);
}

/* --- PUT. --- */

WAITS static int receive(struct upload *u, uint64_t size)
{
    struct call *c = u->c;
    uint64_t     got = 0;

    while (got != size) {
        uint8_t *to;
        size_t   room, n;
        int      rc = object_put_room(u->put, &to, &room, &c->err);

        if (rc)
            return rc;
        if (size != UINT64_MAX && room > size - got)
            room = (size_t)(size - got);
        rc = http_body_read(c->rq, to, room, &n);
        if (rc == -ETIMEDOUT)
            return 408;
        if (rc)
            return rc;
        if (n == 0)
            return size == UINT64_MAX ? 0 : -E_CLOSED;
        rc = object_put_filled(u->put, n, &c->err);
        if (rc)
            return rc;
        got += n;
    }
    return 0;
}

int upload_check_etag(struct upload *u)
{
    uint8_t given[16];

    if (u->etag.size == 0)
        return 0;
    return hex_decode(given, sizeof given, u->etag) && memcmp(given, object_put_md5(u->put), sizeof given) == 0 ? 0 : 422;
}

int upload_receive(struct upload *u, uint64_t size)
{
    int rc = upload_begin(u, size);

    if (rc == 0)
        rc = receive(u, size);
    if (rc == 0)
        rc = object_put_end(u->put, &u->c->err);
    return rc ? rc : upload_check_etag(u);
}

int object_put_call(struct call *c)
{
    struct http_request *rq = c->rq;
    uint64_t             size = rq->has_length ? rq->content_length : UINT64_MAX;
    struct upload       *u;
    int                  rc;

    if (c->synced_us)
        return sync_put_call(c);
    if (http_header(rq, "X-Copy-From").size)
        return object_copy_call(c);
    if (c->version.given)
        return versions_restore_call(c);
    u = arena_new(c->arena, struct upload);
    if (!u)
        return -ENOMEM;
    if (slice_equal(http_query(rq, "multipart-manifest"), SLICE("put")))
        return slo_put_call(c);
    rc = swift_upload_open(u, c, c->account, c->container, c->object);
    if (rc)
        return rc;
    if (!rq->has_length && !rq->chunked) {
        c->why = "Missing Content-Length header.";
        rc = 411;
    } else if (rq->has_length && size > OBJECT_SIZE_MAX) {
        c->why = "Your request is too large.";
        rc = 413;
    }
    if (rc == 0 && http_header(rq, "X-Symlink-Target").data) {
        rc = symlink_prepare(u);
        size = 0;
    }
    if (rc == 0)
        rc = upload_receive(u, size);
    if (rc == 0)
        rc = upload_commit(u);
    if (rc == 0)
        upload_reply(u);
    upload_close(u);
    return rc;
}
