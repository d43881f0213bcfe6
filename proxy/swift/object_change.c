/* proxy/swift/object_change.c - POST and DELETE of objects. */
#include "base/hex.h"
#include "proxy/object/version_id.h"
#include "proxy/swift/archive.h"
#include "proxy/swift/segment_rules.h"
#include "proxy/swift/slo.h"
#include "proxy/swift/symlink.h"
#include "proxy/swift/sync.h"
#include "proxy/swift/versions.h"

/* --- POST: new metadata in place of the old. --- */

struct post {
    Rs__ObjectMeta meta;        /* User metadata and kept headers. */
    struct slice   type;        /* Empty: as it was. */
    uint64_t       expires_s, modified_us;
    struct call   *c;
    struct slice   target;      /* Of a symlink: its path ... */
    struct slice   target_etag; /* ... and what it pins. */
    const char    *refusal;     /* Why the container takes no such X-Object-Manifest; NULL: it does. */
};

static int post_edit(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    struct post         *post = ctx;
    const Rs__ObjectMeta old = *meta;
    struct symlink       link = symlink_of(&old);

    if (post->refusal && !slice_equal(manifest_where(&old), manifest_where(&post->meta))) {
        post->c->why = post->refusal;
        return -E_CONFLICT;
    }
    post->target = link.target.size ? symlink_path(post->c->arena, &link, post->c->account) : SLICE_NONE;
    post->target_etag = link.etag.size ? arena_dup(post->c->arena, link.etag) : SLICE_NONE;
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

WAITS static int redirect_to_target(struct call *c, const struct post *post)
{
    http_reply_begin(c->rq, 307);
    http_reply_header(c->rq, "Location", post->target);
    if (post->target_etag.size)
        http_reply_header(c->rq, "X-Symlink-Target-Etag", post->target_etag);
    c->why = "The requested POST was applied to a symlink. POST directly to the target to apply requested metadata.";
    call_reply_rest(c, 307);
    return 0;
}

/* A dynamic manifest has to repeat its header to stay one, so only the edit can tell whether a refusal applies. */
WAITS static int judge_manifest(struct call *c, const struct container *container, struct post *post)
{
    int rc = segment_rules_check(c, container, &post->meta, NULL);

    post->refusal = rc > 0 ? c->why : NULL;
    c->why = NULL;
    return rc > 0 ? 0 : rc;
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
    post->type = header_true(http_header(c->rq, "X-Detect-Content-Type")) ? mime_guess(c->object) : http_header(c->rq, "Content-Type");
    post->modified_us = (uint64_t)(env_wall(c->rq->env) / NS_PER_US);
    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX && rc == -E_STALE; attempt++) {
        rc = call_container(c, c->account, c->container, &(struct access_need) { .action = S3_DO_PUT_OBJECT, .key = c->object },
                            attempt > 0 || http_header(c->rq, "X-Object-Manifest").size, &container);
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
            rc = manifest_header_check(c);
        if (rc == 0)
            rc = object_expiry(c, &given, &post->expires_s);
        if (rc == 0 && post->expires_s)
            rc = access_container(c, container, SLICE_NONE, &(struct access_need) { .action = S3_DO_DELETE_OBJECT, .key = c->object });
        if (rc == 0)
            rc = judge_manifest(c, container, post);
        if (rc == 0)
            rc = object_update(c->os, container, c->object, post_edit, post, call_deadline(c), c->arena, &c->err);
        if (rc == -E_STALE)
            container_forget(c->os, container);
        container_unref(container);
    }
    if (rc)
        return rc;
    return post->target.size ? redirect_to_target(c, post) : 202;
}

/* --- DELETE. --- */

/* No older version becomes current, and no marker is shown. */
WAITS static int unlink_from(struct call *c, struct container *container, struct slice name, const struct object_deletion *deletion)
{
    int rc = object_unlink(c->os, container, name, deletion, call_deadline(c), &c->err);

    /* In Swift "null" also stands for whatever is current. */
    if (rc == -ENOENT && deletion->version.null_version) {
        rc = access_container(c, container, SLICE_NONE, &(struct access_need) { .action = S3_DO_DELETE_OBJECT, .key = name });
        return rc ? rc : object_unlink(c->os, container, name, &(struct object_deletion) { .condition = deletion->condition }, call_deadline(c), &c->err);
    }
    if (rc == 0 && deletion->version.given && !deletion->version.null_version) {
        char hex[VERSION_TEXT_MAX + 1];
        c->version_id = arena_dup(c->arena, slice_of(hex, hex_encode(hex, deletion->version.id, VERSION_BYTES)));
    }
    return rc;
}

WAITS static int remove_from(struct call *c, struct container *container, struct slice name, const struct object_deletion *deletion)
{
    struct object_deleted deleted;
    struct object         current;
    bool                  done = false;
    int                   found = 0, rc = name.size > OBJECT_NAME_MAX ? 404 : versions_check(c, container, &deletion->version);

    if (rc == 0 && deletion->condition && !c->synced_us && archive_of(container).container.size) {
        c->why = "X-If-Delete-At is not supported with X-Versions-Location or X-History-Location.";
        return 400;
    }
    if (rc == 0 && !deletion->version.given)
        rc = archive_before_delete(c, container, name, &done);
    if (rc || done)
        return rc;
    uint32_t versioning = container->config->versioning;
    if (versioning == VERSIONING_SUSPENDED || (versioning == VERSIONING_ENABLED && deletion->version.given))
        return unlink_from(c, container, name, deletion);
    /* A marker is added in any case; the status tells whether it hides anything. */
    if (versioning == VERSIONING_ENABLED) {
        found = object_read(c->os, container, name, ROW_META, call_deadline(c), c->arena, &current, &c->err);
        rc = found ? found : object_name_null_version(c->os, container, name, call_deadline(c), &c->err);
        if (rc && rc != -ENOENT)
            return rc;
    }
    rc = object_delete_version(c->os, container, name, deletion, call_deadline(c), c->arena, &deleted, &c->err);
    if (rc)
        return rc;
    if (deleted.meta && !deletion->version.null_version)
        c->version_id = version_shown(c, container, deleted.meta);
    return found;
}

int swift_delete_object(struct call *c, struct slice container_name, struct slice object, const struct object_deletion *deletion)
{
    struct access_need need = { .action = deletion->version.given ? S3_DO_DELETE_OBJECT_VERSION : S3_DO_DELETE_OBJECT, .key = object,
                                .version = deletion->version };
    struct container  *container;
    int                rc = -E_STALE;

    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX && rc == -E_STALE; attempt++) {
        bool fresh = attempt > 0 || deletion->version.given;
        rc = call_container(c, c->account, container_name, &need, fresh, &container);
        if (rc == 0 && !fresh && archive_of(container).container.size) {
            /* The archive is changed before any call that would notice a stale setting. */
            container_unref(container);
            rc = call_container(c, c->account, container_name, &need, true, &container);
        }
        if (rc)
            return rc;
        rc = remove_from(c, container, object, deletion);
        if (rc == -E_STALE)
            container_forget(c->os, container);
        container_unref(container);
    }
    return rc;
}

/* The version that a read finds now; "null" if there is none. */
WAITS static struct slice current_version(struct call *c)
{
    struct source_query query = { .path = { c->account, c->container, c->object }, .want = ROW_META, .raw = true, .follow = FOLLOW_NONE };
    struct source      *source = arena_new(c->arena, struct source);
    struct call         authorised = *c;

    authorised.internal = true;
    int rc = source ? source_open(&authorised, &query, source) : -ENOMEM;
    if (rc)
        return rc == -ENOENT ? SLICE("null") : SLICE_NONE;
    source_close(source);
    return source->version;
}

int object_delete_one(struct call *c)
{
    struct slice            expires = http_header(c->rq, "X-If-Delete-At");
    struct object_condition condition = { .expires_given = true };
    struct object_deletion  deletion = { .version = c->version, .condition = expires.data ? &condition : NULL };

    if (expires.data && !slice_u64(expires, &condition.expires_s)) {
        c->why = "Bad X-If-Delete-At header value";
        return 400;
    }
    int rc = swift_delete_object(c, c->container, c->object, &deletion);
    if (rc == -E_CONDITION)
        c->why = "X-If-Delete-At and X-Delete-At do not match";
    if (rc)
        return rc;
    struct slice current = c->version.given && !c->version.null_version ? current_version(c) : SLICE_NONE;
    http_reply_begin(c->rq, 204);
    if (current.size)
        http_reply_header(c->rq, "X-Object-Current-Version-Id", current);
    call_reply_rest(c, 204);
    return 0;
}

int object_delete_call(struct call *c)
{
    if (c->synced_us)
        return sync_delete_call(c);
    return slice_equal(http_query(c->rq, "multipart-manifest"), SLICE("delete")) ? slo_delete_call(c) : object_delete_one(c);
}
