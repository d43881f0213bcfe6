/* Storing, checking and resolving symbolic links. */
#include "proxy/swift/symlink.h"

#include "proxy/swift/slo.h"

int symlink_carry(struct arena *arena, const Rs__ObjectMeta *from, Rs__ObjectMeta *to)
{
    struct symlink link = symlink_of(from);

    return link.target.size ? symlink_store(arena, &link, to) : 0;
}

struct slice symlink_path(struct arena *arena, const struct symlink *link, struct slice account)
{
    account = link->account.size ? link->account : http_quote(arena, account, "");
    return slice_str(arena_printf(arena, "/v1/%.*s/%.*s", SLICE_ARG(account), SLICE_ARG(link->target)));
}

int symlink_resolve(struct call *c, const struct symlink *link, struct object_path *path)
{
    if (symlink_target(c->arena, link, path, &c->why))
        return 412;
    if (http_valid_utf8(path->account) && http_valid_utf8(path->container) && http_valid_utf8(path->object))
        return 0;
    c->why = "X-Symlink-Target and X-Symlink-Target-Account must be valid UTF-8";
    return 412;
}

static int etag_differs(struct call *c, struct slice wanted, const Rs__ObjectMeta *meta)
{
    Rs__ObjectMeta stored = *meta;
    struct slice tag;
    char hex[33];

    if (stored.manifest)
        stored.manifest_etag.len = 0;
    object_etag(&stored, hex, &tag);
    c->why = arena_printf(c->arena, "Object Etag '%.*s' does not match X-Symlink-Target-Etag header '%.*s'",
                          SLICE_ARG(tag), SLICE_ARG(wanted));
    return 409;
}

int symlink_check_etag(struct call *c, struct slice wanted, const Rs__ObjectMeta *meta)
{
    return symlink_pins(wanted, meta) ? 0 : etag_differs(c, wanted, meta);
}

/* A manifest of release 0.2 or earlier has the MD5 of its stored form as its ETag. A link given that of its JSON pins it too. */
WAITS static int pin_manifest(struct call *c, const struct object_path *path, struct symlink *link)
{
    struct source_query query = {.path = *path, .want = ROW_FULL, .raw = true, .follow = FOLLOW_NONE};
    struct source *target = arena_new(c->arena, struct source);

    if (!target || source_open(c, &query, target))
        return 409;
    struct slice stored = arena_dup(c->arena, target->etag);
    bool same = stored.data && target->object.meta->manifest && slo_render(target, false) == 0 &&
                slice_equal(target->etag, link->etag);
    source_close(target);
    if (!same)
        return 409;
    link->etag = stored;
    c->why = NULL;
    return 0;
}

WAITS static int open_pinned(struct call *c, const struct object_path *path, const struct symlink *link,
                             struct source *target)
{
    struct source_query query = {
        .path = *path, .want = ROW_META, .raw = true, .follow = FOLLOW_STATIC, .etag = link->etag};

    return source_open(c, &query, target);
}

/* Checks the target of a static link, and takes over its size, and its content type if the link has none. */
WAITS static int pin_target(struct upload *upload, const struct object_path *path, struct symlink *link)
{
    struct call *c = upload->c;
    struct source *target = arena_new(c->arena, struct source);

    if (!target)
        return -ENOMEM;
    c->location = symlink_path(&c->rq->arena, link, upload->account);
    int rc = open_pinned(c, path, link, target);
    if (rc == 409 && pin_manifest(c, path, link) == 0)
        rc = open_pinned(c, path, link, target);
    /* Links that exist may pin the ETag of an SLO's content. As in Swift, a new one pins its manifest. */
    if (rc == 0 && !link->bytes.size && target->object.meta->manifest &&
        slice_equal(link->etag, pb_slice(target->object.meta->manifest_etag))) {
        rc = etag_differs(c, link->etag, target->object.meta);
        source_close(target);
    }
    if (rc == -ENOENT) {
        c->why = "X-Symlink-Target does not exist";
        rc = 409;
    }
    if (rc != 409)
        c->location = SLICE_NONE;
    if (rc)
        return rc;
    const Rs__ObjectMeta *meta = target->object.meta;
    uint64_t size = meta->manifest ? meta->manifest_size : target->size;
    link->bytes = slice_str(arena_printf(c->arena, "%llu", (unsigned long long)size));
    link->slo_etag = pb_slice(meta->manifest_etag);
    if (!upload->meta.content_type.len)
        upload->meta.content_type = meta->content_type;
    source_close(target);
    return link->bytes.data ? 0 : -ENOMEM;
}

static int resolve_for_upload(const struct upload *upload, const struct symlink *link,
                              struct object_path *ret)
{
    ret->account = upload->account;
    int rc = symlink_resolve(upload->c, link, ret);
    if (rc)
        return rc;
    if (slice_equal(ret->account, upload->account) && slice_equal(ret->container, upload->container_name) &&
        slice_equal(ret->object, upload->name)) {
        upload->c->why = "Symlink cannot target itself";
        return 400;
    }
    return 0;
}

int symlink_copy(struct upload *upload, const Rs__ObjectMeta *from)
{
    struct symlink link = symlink_of(from);
    struct object_path path;

    if (!link.target.size)
        return 0;
    int rc = resolve_for_upload(upload, &link, &path);
    if (rc == 0 && link.etag.size)
        rc = pin_target(upload, &path, &link);
    return rc == 0 ? symlink_store(upload->c->arena, &link, &upload->meta) : rc;
}

int symlink_prepare(struct upload *upload)
{
    struct call *c = upload->c;
    struct symlink link = {.target = http_header(c->rq, "X-Symlink-Target"),
                           .account = http_header(c->rq, "X-Symlink-Target-Account"),
                           .etag = strip_quotes(http_header(c->rq, "X-Symlink-Target-Etag"))};
    struct object_path path;
    int rc = check_no_body(c, "Symlink requests require a zero byte body");

    if (rc)
        return rc;
    rc = resolve_for_upload(upload, &link, &path);
    if (rc)
        return rc;
    if (link.etag.size && !http_is_token(link.etag)) {
        c->why = "Bad X-Symlink-Target-Etag format";
        return 400;
    }
    if (!http_header(c->rq, "Content-Type").size)
        upload->meta.content_type = pb_data(link.etag.size ? SLICE_NONE : SLICE("application/symlink"));
    rc = link.etag.size ? pin_target(upload, &path, &link) : 0;
    if (rc)
        return rc;
    struct slice container = http_quote(c->arena, path.container, ""),
                 object = http_quote(c->arena, path.object, "/");
    link.target = slice_str(arena_printf(c->arena, "%.*s/%.*s", SLICE_ARG(container), SLICE_ARG(object)));
    if (link.account.size)
        link.account = http_quote(c->arena, path.account, "");
    if (!container.data || !object.data || !link.target.data)
        return -ENOMEM;
    return symlink_store(c->arena, &link, &upload->meta);
}
