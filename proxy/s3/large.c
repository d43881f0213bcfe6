/* proxy/s3/large.c - see large.h. */
#include "base/http/http.h"
#include "proxy/aws/account.h"
#include "proxy/object/segments.h"
#include "proxy/object/symlink.h"
#include "proxy/s3/access.h"
#include "proxy/s3/large.h"

/* While an IAM principal reads a large object of NAME, its rights on NAME cover the same names in NAME_segments. A key
 * for one bucket needs that. A Deny on NAME_segments still binds. */
static bool may_reach(struct s3_content *t, const struct container *holder, const struct s3_need *need,
                      const Rs__ObjectMeta *meta)
{
    struct s3_call *c = t->c;
    struct s3_need  of_owner = *need;

    if (s3_may(c, holder, need, meta))
        return true;
    of_owner.bucket = segments_owner(holder->name);
    if (!by_policies(c->who) || !slice_equal(slice_str(c->who->project_id), s3_project_of(holder)) ||
        manifest_kind(t->object->meta) == MANIFEST_NONE || !slice_equal(of_owner.bucket, t->container->name))
        return false;
    return !s3_policy_forbids(c, holder, need, meta) && s3_may(c, t->container, &of_owner, meta);
}

/* Segments are in containers of the large object's account, whoever asks. */
WAITS static int segment_container(void *ctx, struct slice account, struct slice name, bool listing, bool fresh,
                                   struct container **ret_container)
{
    struct s3_content *t = ctx;
    struct s3_need     list = { .action = S3_DO_LIST_BUCKET, .bucket = name };
    struct container  *container = NULL;

    if (account.size && !slice_equal(account, t->container->account))
        return -E_FORBIDDEN;
    int rc = container_open(t->c->os, t->container->account, name, fresh, s3_deadline(t->c), &container, &t->c->err);
    if (rc == 0 && listing && !may_reach(t, container, &list, NULL)) {
        container_unref(container);
        /* Access may have been granted through another proxy. */
        return fresh ? s3_error(t->c, S3_ACCESS_DENIED) : segment_container(ctx, account, name, listing, true, ret_container);
    }
    if (rc)
        container_unref(container);
    else
        *ret_container = container;
    return rc;
}

static int segment_read(void *ctx, const struct container *container, struct slice name, const Rs__ObjectMeta *meta)
{
    struct s3_content *t = ctx;
    struct s3_need     need = { .action = S3_DO_GET_OBJECT, .bucket = container->name, .key = name };

    return may_reach(t, container, &need, meta) ? 0 : -E_FORBIDDEN;
}

WAITS static int segment_key(void *ctx, const struct container *container, struct object *object, struct arena *arena)
{
    struct s3_content *t = ctx;
    int                rc = s3_encryption_open(t->c, container, object, arena);

    return rc > 0 ? -E_FORBIDDEN : rc;
}

/* A symlink reads as its target, with the target's content type, metadata and encryption. Its version, ACL, tags and lock stay its own. */
WAITS static int open_link(struct s3_content *t, struct object *link, bool bytes)
{
    struct s3_call *c = t->c;
    int             rc = manifest_open_link(c->os, &t->access, link, bytes, s3_body_deadline(c), &t->manifest, &c->err);

    if (rc)
        return rc == -ENOENT ? s3_errorf(c, S3_NO_SUCH_KEY, "The target of this symlink is missing or may not be read.") : rc;
    const Rs__ObjectMeta *target = t->manifest.target.meta;
    link->meta->encryption = target->encryption;
    link->meta->content_type = target->content_type;
    link->meta->meta = target->meta;
    link->meta->n_meta = target->n_meta;
    link->meta->headers = target->headers;
    link->meta->n_headers = target->n_headers;
    t->etag = s3_etag(c, target);
    return 0;
}

int s3_content_open(struct s3_call *c, const struct container *container, struct object *object, bool bytes,
                    struct s3_content *t)
{
    struct slice where;
    int          rc = bytes ? s3_encryption_open(c, container, object, c->arena) : 0;

    memset(t, 0, sizeof *t);
    if (rc)
        return rc;
    t->c = c;
    t->container = container;
    t->object = object;
    t->size = object_size(object);
    t->etag = s3_etag(c, object->meta);
    bool link = symlink_of(object->meta).target.size > 0;
    if (manifest_kind(object->meta) == MANIFEST_NONE && !link)
        return 0;
    rc = stored_name_decode(c->arena, manifest_where(object->meta), &where);
    if (rc)
        return rc;
    t->access = (struct manifest_access) { .open = segment_container, .may_read = segment_read,
                                           .open_key = segment_key, .ctx = t };
    rc = link ? open_link(t, object, bytes)
              : manifest_open(c->os, &t->access, object, where, bytes, s3_body_deadline(c), &t->manifest, &c->err);
    if (rc)
        return rc;
    t->size = t->manifest.size;
    /* Clients that see no dash take it for the MD5 of the bytes, so a dynamic one gets it as a static one does. */
    if (t->manifest.kind == MANIFEST_DYNAMIC)
        t->etag = slice_str(arena_printf(c->arena, "%.*s-N", SLICE_ARG(t->manifest.etag)));
    return 0;
}

void s3_content_close(struct s3_content *t)
{
    manifest_close(&t->manifest);
}

struct into_put {
    struct s3_call    *c;
    struct object_put *put;
};

WAITS static int put_sink(void *ctx, struct slice bytes)
{
    struct into_put *to = ctx;
    return object_put_bytes(to->put, bytes, &to->c->err);
}

int s3_content_copy(struct s3_content *t, uint64_t offset, uint64_t size, struct object_put *put)
{
    struct s3_call *c = t->c;
    struct into_put to = { .c = c, .put = put };
    int             rc;

    http_begin_transfer(c->rq, size);
    if (t->manifest.kind == MANIFEST_NONE)
        rc = object_send(c->os, t->object, offset, size, s3_body_deadline(c), put_sink, &to, &c->err);
    else
        rc = manifest_send(&t->manifest, offset, size, put_sink, &to, &c->err);
    return rc ? rc : object_put_end(put, &c->err);
}

/* --- Sources of copies. --- */

WAITS static int source_read(struct s3_call *c, const struct s3_copy_from *from, const struct s3_need *need,
                             struct container *container, struct s3_copied *copied)
{
    struct s3_conditions if_ = { s3_header(c, "x-amz-copy-source-if-match"), s3_header(c, "x-amz-copy-source-if-none-match"),
                                 s3_header(c, "x-amz-copy-source-if-modified-since"),
                                 s3_header(c, "x-amz-copy-source-if-unmodified-since") };
    struct object       *object = &copied->object;
    int                  rc;

    memset(copied, 0, sizeof *copied);
    rc = object_read_version(c->os, container, from->key, &from->version, ROW_FULL, s3_deadline(c), c->arena, object,
                             &c->err);
    if (rc == -ENOENT && object->meta && object->meta->delete_marker && from->version.given)
        return s3_errorf(c, S3_INVALID_REQUEST, "The source of a copy request may not specifically refer to a delete "
                         "marker by version id.");
    if (rc == -ENOENT)
        return s3_object_missing(c, container, need);
    if (rc == 0)
        rc = s3_object_allowed(c, container, need, object->meta);
    if (rc == 0)
        rc = s3_content_open(c, container, object, true, &copied->content);
    if (rc)
        return rc;
    if (s3_judge(&if_, copied->content.etag, object->meta->modified_us) != S3_JUDGED_HOLDS)
        rc = s3_error(c, S3_PRECONDITION_FAILED);
    else
        rc = s3_encryption_source(c, object);
    if (rc)
        s3_content_close(&copied->content);
    return rc;
}

int s3_copied_open(struct s3_call *c, const struct s3_copy_from *from, struct s3_copied *copied)
{
    struct s3_need    need = { .action = from->version.given ? S3_DO_GET_OBJECT_VERSION : S3_DO_GET_OBJECT,
                               .bucket = from->bucket, .key = from->key };
    struct container *container;
    int               rc = -E_STALE;

    for (int attempt = 0; attempt < S3_STALE_ATTEMPTS_MAX && rc == -E_STALE; attempt++) {
        rc = s3_bucket_open(c, &need, attempt > 0, &container);
        if (rc)
            return rc;
        /* Opening has not compared it if this is the call's own bucket. */
        struct slice owner = s3_header(c, "x-amz-source-expected-bucket-owner");
        if (owner.data && !account_is(owner, s3_project_of(container)))
            rc = s3_error(c, S3_ACCESS_DENIED);
        else
            rc = source_read(c, from, &need, container, copied);
        if (rc == 0) {
            s3_log_copied(c, container, from->key, copied->content.size);
            copied->container = container;
            return 0;
        }
        if (rc == -E_STALE)
            container_forget(c->os, container);
        container_unref(container);
    }
    return rc;
}

void s3_copied_done(struct s3_copied *copied)
{
    s3_content_close(&copied->content);
    copied->container = container_unref(copied->container);
}
