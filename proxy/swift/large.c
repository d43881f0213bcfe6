/* proxy/swift/large.c - see large.h. */
#include "proxy/swift/large.h"

#include "base/http/http.h"
#include "proxy/swift/cors.h"
#include "proxy/swift/guard.h"
#include "proxy/swift/symlink.h"
#include "proxy/swift/versions.h"

int segments_of(struct call *c, const struct object *object, struct arena *arena, Rs__SegmentList **ret_list)
{
    return manifest_segments(c->os, object, call_deadline(c), arena, ret_list, &c->err);
}

/* A segment's container goes by its own lists. */
WAITS static int segment_container(void *ctx, struct slice account, struct slice name, bool listing, bool fresh,
                                   struct container **ret_container)
{
    struct source *s = ctx;
    /* A temporary URL never allows listings, but the names of the segments are not shown to its holder. */
    struct access_need list = { .action = S3_DO_LIST_BUCKET, .prefix = s->segment_prefix }, read = { .action = S3_DO_GET_OBJECT };
    int rc = call_container(s->c, account.size ? account : s->account, name, listing && !s->c->temp ? &list : &read, fresh, ret_container);

    if (rc == 0 && listing && s->c->temp) {
        rc = s->c->by_acls;
        if (rc == 0 && swift_policy(s->c, *ret_container, &list, NULL).verdict == POLICY_DENY)
            rc = access_denied_by_policy(s->c, list.action);
        if (rc)
            *ret_container = container_unref(*ret_container);
    }
    return !listing && (rc == 401 || rc == 403) ? -E_FORBIDDEN : rc;
}

static int segment_read(void *ctx, const struct container *container, struct slice name, const Rs__ObjectMeta *meta)
{
    struct source *s = ctx;
    struct call    asking = *s->c;   /* A closed segment is a conflict, with no word on why. */

    return access_object(&asking, container, &(struct access_need) { .action = S3_DO_GET_OBJECT, .key = name }, meta) ? -E_FORBIDDEN : 0;
}

WAITS static int segment_key(void *ctx, const struct container *container, struct object *object, struct arena *arena)
{
    struct source *s = ctx;
    int            rc = key_open(s->c, container, object, arena);

    return rc > 0 ? -E_FORBIDDEN : rc;
}

WAITS static int source_large(struct source *s, enum row_want want)
{
    struct call *c = s->c;
    struct slice where = manifest_where(s->object.meta);
    int          rc = where.size ? stored_name_decode(c->arena, where, &where) : 0;

    if (rc)
        return rc;
    s->segment_prefix = where;
    while (s->segment_prefix.size && !slice_cut(&s->segment_prefix, '/').size)
        ;   /* Past leading slashes and the container. */
    s->access = (struct manifest_access) { .open = segment_container, .may_read = segment_read, .open_key = segment_key, .ctx = s };
    rc = manifest_open(c->os, &s->access, &s->object, where, want == ROW_FULL, call_body_deadline(c), &s->manifest,
                       &c->err);
    if (rc == -E_CONFLICT)
        c->why = arena_str(c->arena, slice_str(c->err.text));
    if (rc == 0 && s->manifest.kind != MANIFEST_NONE) {
        s->size = s->manifest.size;
        s->etag = s->manifest.etag;
    }
    return rc;
}

static bool customer_key(const struct object *o)
{
    return o->meta->encryption && o->meta->encryption->kind == ENCRYPTION_CUSTOMER;
}

WAITS static int source_read(struct call *c, const struct source_query *q, struct source *s)
{
    struct access_need need = { .action = q->version.given ? S3_DO_GET_OBJECT_VERSION : S3_DO_GET_OBJECT, .key = q->path.object,
                                .version = q->version };
    int                rc = -E_STALE;

    memset(s, 0, sizeof *s);
    s->c = c;
    s->account = q->path.account;
    s->name = q->path.object;
    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX && rc == -E_STALE; attempt++) {
        /* Versioning may have been enabled through another proxy, and versions_check() makes no call that would notice. */
        rc = call_container(c, s->account, q->path.container, &need, attempt > 0 || q->version.given, &s->container);
        if (rc)
            return rc;
        rc = versions_check(c, s->container, &q->version);
        if (rc == 0)
            rc = object_read_version(c->os, s->container, s->name, &q->version, q->want, call_deadline(c), c->arena, &s->object, &c->err);
        if (rc >= 0 || rc == -ENOENT) {
            int denied = access_object(c, s->container, &need, rc == 0 ? s->object.meta : NULL);
            rc = denied ? denied : rc;
        }
        if (rc == -ENOENT && q->version.given && s->object.meta && s->object.meta->delete_marker) {
            c->version_id = version_shown(c, s->container, s->object.meta);
            c->marker = true;
        }
        if (rc == -E_STALE)
            container_forget(c->os, s->container);
        if (rc)
            s->container = container_unref(s->container);
    }
    return rc;
}

/* Each hop is authorised by the container that it leads to. */
WAITS static int source_follow(struct call *c, struct source_query q, struct source *s)
{
    struct slice version = SLICE_NONE;

    for (int hops = 0;; hops++) {
        int rc = source_read(c, &q, s);
        if (rc)
            return rc;
        s->version = version = hops ? version : version_shown(c, s->container, s->object.meta);
        struct symlink link = symlink_of(s->object.meta);
        rc = q.etag.size ? symlink_check_etag(c, q.etag, s->object.meta) : 0;
        bool last = !link.target.size || q.follow == FOLLOW_NONE || (q.follow == FOLLOW_STATIC && !link.etag.size);
        if (rc == 0 && last)
            return 0;
        if (rc && !last)
            c->why = "X-Symlink-Target-Etag headers do not match";
        s->container = container_unref(s->container);
        if (rc)
            return rc;
        if (hops == SYMLINK_HOPS_MAX) {
            c->location = SLICE_NONE;
            c->why = arena_printf(c->arena, "Too many levels of symbolic links, maximum allowed is %d", SYMLINK_HOPS_MAX);
            return 409;
        }
        c->location = symlink_path(&c->rq->arena, &link, q.path.account);
        q.version = (struct version_ref) { .given = false };
        q.etag = link.etag;
        q.follow = FOLLOW_ALL;
        rc = symlink_resolve(c, &link, &q.path);
        if (rc == 0 && q.cors)
            rc = cors_begin(c, q.path.account, q.path.container);
        if (rc)
            return rc;
    }
}

int source_open(struct call *c, const struct source_query *query, struct source *s)
{
    enum row_want want = query->want;
    bool          raw = query->raw;
    int           rc = source_follow(c, *query, s);

    if (rc)
        return rc;
    s->size = s->object.size;
    /* This dialect has no way to give a customer's key. */
    if (want == ROW_FULL && customer_key(&s->object))
        rc = error_set(&c->err, 422, "the object is encrypted by a customer's key: S3 reads it");
    else if (want == ROW_FULL)
        rc = key_open(c, s->container, &s->object, c->arena);
    if (rc == 0 && !raw)
        rc = source_large(s, want);
    if (s->manifest.kind == MANIFEST_NONE) {
        Rs__ObjectMeta stored = *s->object.meta;
        if (stored.manifest)
            stored.manifest_etag.len = 0;   /* Only of what it stands for. */
        object_etag(&stored, s->hex, &s->etag);
    }
    if (rc)
        source_close(s);
    return rc;
}

enum symlink_follow source_follow_asked(const struct call *c)
{
    return !c->temp && slice_equal(http_query(c->rq, "symlink"), SLICE("get")) ? FOLLOW_NONE : FOLLOW_ALL;
}

void source_close(struct source *s)
{
    manifest_close(&s->manifest);
    text_done(&s->rendered);
    s->container = container_unref(s->container);
}

int source_send(struct source *s, uint64_t offset, uint64_t size, object_sink sink, void *ctx)
{
    struct call *c = s->c;

    if (s->rendered.size)
        return sink(ctx, slice_of(s->rendered.data + offset, size));
    http_begin_transfer(c->rq, size);
    if (s->manifest.kind == MANIFEST_NONE)
        return object_send(c->os, &s->object, offset, size, call_body_deadline(c), sink, ctx, &c->err);
    return manifest_send(&s->manifest, offset, size, sink, ctx, &c->err);
}
