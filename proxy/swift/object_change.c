/* proxy/swift/object_change.c - POST and DELETE of objects. */
#include "proxy/swift/archive.h"
#include "proxy/swift/slo.h"
#include "proxy/swift/symlink.h"
#include "proxy/swift/versions.h"

/* --- POST: new metadata in place of the old. --- */

struct post {
    Rs__ObjectMeta meta;        /* User metadata and kept headers. */
    struct slice   type;        /* Empty: as it was. */
    uint64_t       expires_s, modified_us;
    struct call   *c;
    struct slice   target;      /* Of a symlink: its path. */
};

static int post_edit(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    struct post         *post = ctx;
    const Rs__ObjectMeta old = *meta;
    struct symlink       link = symlink_of(&old);

    post->target = link.target.size ? symlink_path(post->c->arena, &link, post->c->account) : SLICE_NONE;
    meta->meta = post->meta.meta;
    meta->n_meta = post->meta.n_meta;
    meta->headers = post->meta.headers;
    meta->n_headers = post->meta.n_headers;
    if (post->type.size)
        meta->content_type =
            (ProtobufCBinaryData) { .len = post->type.size, .data = (uint8_t *)(uintptr_t)post->type.data };
    /* Two changes in one moment, or a clock that went back, still show in order. */
    meta->modified_us = post->modified_us > meta->modified_us ? post->modified_us : meta->modified_us + 10;
    *expires_s = post->expires_s;
    return symlink_carry(arena, &old, meta);
}

WAITS static int redirect_to_target(struct call *c, struct slice target)
{
    http_reply_begin(c->rq, 307);
    http_reply_header(c->rq, "Location", target);
    c->why = "The requested POST was applied to a symlink. POST directly to the target to apply requested metadata.";
    call_reply_rest(c, 307);
    return 0;
}

int object_post_call(struct call *c)
{
    struct container *container;
    struct post      *post = arena_new(c->arena, struct post);
    bool              given;
    int               rc = -E_STALE;

    if (!post)
        return -ENOMEM;
    rs__object_meta__init(&post->meta);
    post->c = c;
    post->type = http_header(c->rq, "Content-Type");
    post->modified_us = (uint64_t)(env_wall(c->rq->env) / NS_PER_US);
    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX && rc == -E_STALE; attempt++) {
        rc = call_container(c, c->account, c->container, ACCESS_OBJECT_WRITE, attempt > 0, &container);
        if (rc)
            return rc;
        if (c->object.size > OBJECT_NAME_MAX)
            rc = 404;
        if (rc == 0 && !http_valid_utf8(post->type)) {
            c->why = "Content-Type is not valid UTF-8";
            rc = 400;
        }
        if (rc == 0)
            rc = object_headers(c, &post->meta);
        if (rc == 0)
            rc = object_expiry(c, &given, &post->expires_s);
        if (rc == 0)
            rc = object_update(c->os, container, c->object, post_edit, post, call_deadline(c), c->arena, &c->err);
        if (rc == -E_STALE)
            container_forget(c->os, container);
        container_unref(container);
    }
    if (rc)
        return rc;
    return post->target.size ? redirect_to_target(c, post->target) : 202;
}

/* --- DELETE. --- */

WAITS static int remove_from(struct call *c, struct container *container, struct slice name, const struct object_deletion *deletion,
                             Rs__ObjectMeta **ret_meta)
{
    struct object_deleted deleted;
    bool                  done = false;
    int                   rc = name.size > OBJECT_NAME_MAX ? 404 : versions_check(c, container, &deletion->version);

    if (rc == 0 && deletion->condition && archive_of(container).container.size) {
        c->why = "X-If-Delete-At is not supported with X-Versions-Location or X-History-Location.";
        return 400;
    }
    if (rc == 0 && !deletion->version.given)
        rc = archive_before_delete(c, container, name, &done);
    if (rc || done)
        return rc;
    if (!ret_meta && !deletion->version.given && !deletion->condition)
        return object_delete(c->os, container, name, call_deadline(c), &c->err);   /* Keeps nothing in the arena. */
    rc = object_delete_version(c->os, container, name, deletion, call_deadline(c), c->arena, &deleted, &c->err);
    if (rc == 0 && ret_meta)
        *ret_meta = deleted.meta;
    return rc;
}

int swift_delete_object(struct call *c, struct slice container_name, struct slice object, const struct object_deletion *deletion,
                  Rs__ObjectMeta **ret_meta)
{
    struct container *container;
    int               rc = -E_STALE;

    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX && rc == -E_STALE; attempt++) {
        bool fresh = attempt > 0 || deletion->version.given;
        rc = call_container(c, c->account, container_name, ACCESS_OBJECT_WRITE, fresh, &container);
        if (rc == 0 && !fresh && archive_of(container).container.size) {
            /* The archive is changed before any call that would notice a stale setting. */
            container_unref(container);
            rc = call_container(c, c->account, container_name, ACCESS_OBJECT_WRITE, true, &container);
        }
        if (rc)
            return rc;
        rc = remove_from(c, container, object, deletion, ret_meta);
        if (rc == -E_STALE)
            container_forget(c->os, container);
        container_unref(container);
    }
    return rc;
}

int object_delete_call(struct call *c)
{
    struct slice            expires = http_header(c->rq, "X-If-Delete-At");
    struct object_condition condition = { .expires_given = true };
    struct object_deletion  deletion = { .version = c->version, .condition = expires.data ? &condition : NULL };
    Rs__ObjectMeta         *meta = NULL;
    char                    id[VERSION_TEXT_MAX + 1];

    if (slice_equal(http_query(c->rq, "multipart-manifest"), SLICE("delete")))
        return slo_delete_call(c);
    if (expires.data && !slice_u64(expires, &condition.expires_s)) {
        c->why = "Bad X-If-Delete-At header value";
        return 400;
    }
    int rc = swift_delete_object(c, c->container, c->object, &deletion, &meta);
    if (rc == -E_CONDITION)
        c->why = "X-If-Delete-At and X-Delete-At do not match";
    if (rc)
        return rc;
    http_reply_begin(c->rq, 204);
    if (meta)
        http_reply_header(c->rq, "X-Object-Version-Id", version_text(meta, id));
    call_reply_rest(c, 204);
    return 0;
}
