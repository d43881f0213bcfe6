/* Storing, checking and resolving symbolic links. */
#include "proxy/swift/symlink.h"

#include "base/hex.h"
#include "proxy/swift/large.h"

enum { LINK_HEADERS = 4 };

static const char *const header_names[LINK_HEADERS] = {"x-symlink-target", "x-symlink-target-account",
                                                       "x-symlink-target-etag", "x-symlink-target-bytes"};

struct symlink symlink_of(const Rs__ObjectMeta *meta)
{
    struct slice values[LINK_HEADERS] = {0};

    for (size_t i = 0; i < meta->n_headers; i++)
        for (size_t k = 0; k < LINK_HEADERS; k++)
            if (slice_equal(pb_slice(meta->headers[i]->name), slice_str(header_names[k])))
                values[k] = pb_slice(meta->headers[i]->value);
    return (struct symlink){values[0], values[1], values[2], values[3]};
}

static int symlink_store(struct arena *arena, const struct symlink *link, Rs__ObjectMeta *meta)
{
    const struct slice values[LINK_HEADERS] = {link->target, link->account, link->etag, link->bytes};
    Rs__MetaItem **headers = arena_array(arena, Rs__MetaItem *, meta->n_headers + LINK_HEADERS);
    Rs__MetaItem *items = arena_array(arena, Rs__MetaItem, LINK_HEADERS);
    size_t count = 0;

    if (!headers || !items)
        return -ENOMEM;
    for (size_t i = 0; i < meta->n_headers; i++)
        if (!slice_starts(pb_slice(meta->headers[i]->name), slice_str(header_names[0])))
            headers[count++] = meta->headers[i];
    for (size_t k = 0; k < LINK_HEADERS; k++) {
        if (!values[k].size)
            continue;
        rs__meta_item__init(&items[k]);
        items[k].name = pb_data(slice_str(header_names[k]));
        items[k].value = pb_data(arena_dup(arena, values[k]));
        if (!items[k].value.data)
            return -ENOMEM;
        headers[count++] = &items[k];
    }
    meta->headers = headers;
    meta->n_headers = count;
    return 0;
}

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

static bool decode_name(struct call *c, struct slice text, struct slice *ret)
{
    return http_unquote(c->arena, text, false, ret) == 0 && ret->size && http_valid_utf8(*ret) &&
           !memchr(ret->data, 0, ret->size);
}

int symlink_resolve(struct call *c, const struct symlink *link, struct object_path *path)
{
    struct slice target = SLICE_NONE;
    const uint8_t *slash =
        decode_name(c, link->target, &target) ? memchr(target.data, '/', target.size) : NULL;

    if (!slash || slash == target.data || slash == target.data + target.size - 1) {
        c->why = "X-Symlink-Target header must be of the form <container name>/<object name>";
        return 412;
    }
    if (link->account.size && (!decode_name(c, link->account, &path->account) ||
                               memchr(path->account.data, '/', path->account.size))) {
        c->why = "Account name cannot contain slashes";
        return 412;
    }
    path->container = slice_of(target.data, (size_t)(slash - target.data));
    path->object = slice_from(target, path->container.size + 1);
    if (path->account.size > ACCOUNT_NAME_MAX || path->container.size > CONTAINER_NAME_MAX ||
        path->object.size > OBJECT_NAME_MAX) {
        c->why = "A name in X-Symlink-Target is too long";
        return 412;
    }
    return 0;
}

int symlink_check_etag(struct call *c, struct slice wanted, const Rs__ObjectMeta *meta)
{
    struct slice tag = symlink_of(meta).etag;
    uint8_t md5[16];
    char hex[33];

    if (!tag.size) {
        object_etag(meta, hex, &tag);
        /* Swift's clients pin a static large object by the hash of its manifest, which listings show. */
        if (meta->manifest && hex_decode(md5, sizeof md5, wanted) &&
            slice_equal(slice_of(md5, sizeof md5), pb_slice(meta->etag)))
            return 0;
    }
    if (slice_equal(tag, wanted))
        return 0;
    c->why = arena_printf(c->arena, "Object Etag '%.*s' does not match X-Symlink-Target-Etag header '%.*s'",
                          SLICE_ARG(tag), SLICE_ARG(wanted));
    return 409;
}

/* Checks the target of a static link, and takes over its size, and its content type if the link has none. */
WAITS static int pin_target(struct upload *upload, const struct object_path *path, struct symlink *link)
{
    struct call *c = upload->c;
    struct source_query query = {
        .path = *path, .want = ROW_META, .raw = true, .follow = FOLLOW_STATIC, .etag = link->etag};
    struct source *target = arena_new(c->arena, struct source);
    int rc = target ? source_open(c, &query, target) : -ENOMEM;

    if (rc == -ENOENT) {
        c->why = "X-Symlink-Target does not exist";
        return 409;
    }
    if (rc)
        return rc;
    const Rs__ObjectMeta *meta = target->object.meta;
    uint64_t size = meta->manifest ? meta->manifest_size : target->size;
    link->bytes = slice_str(arena_printf(c->arena, "%llu", (unsigned long long)size));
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
    uint8_t byte;
    size_t size = 0;
    int rc = c->rq->chunked ? http_body_read(c->rq, &byte, 1, &size) : 0;

    if (rc)
        return rc;
    if (size || (c->rq->has_length && c->rq->content_length)) {
        c->why = "Symlink requests require a zero byte body";
        return 400;
    }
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
