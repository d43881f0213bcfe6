/* The stored form of symbolic links. */
#include "proxy/object/symlink.h"

#include "base/hex.h"

enum { LINK_HEADERS = 5 };

static const char *const header_names[LINK_HEADERS] = {"x-symlink-target", "x-symlink-target-account",
                                                       "x-symlink-target-etag", "x-symlink-target-bytes",
                                                       "x-symlink-target-slo-etag"};

struct symlink symlink_of(const Rs__ObjectMeta *meta)
{
    struct slice values[LINK_HEADERS] = {0};

    for (size_t i = 0; i < meta->n_headers; i++)
        for (size_t k = 0; k < LINK_HEADERS; k++)
            if (slice_equal(pb_slice(meta->headers[i]->name), slice_str(header_names[k])))
                values[k] = pb_slice(meta->headers[i]->value);
    return (struct symlink){values[0], values[1], values[2], values[3], values[4]};
}

int symlink_store(struct arena *arena, const struct symlink *link, Rs__ObjectMeta *meta)
{
    const struct slice values[LINK_HEADERS] = {link->target, link->account, link->etag, link->bytes,
                                               link->slo_etag};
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

int stored_name_decode(struct arena *arena, struct slice text, struct slice *ret_name)
{
    uint8_t *name = arena_alloc(arena, text.size + 1);
    size_t size = 0;

    if (!name)
        return -ENOMEM;
    for (size_t i = 0; i < text.size; i++, size++) {
        uint8_t byte;

        name[size] = text.data[i];
        if (text.data[i] != '%' || text.size - i < 3 || !hex_decode(&byte, 1, slice_of(text.data + i + 1, 2)))
            continue;
        name[size] = byte;
        i += 2;
    }
    *ret_name = slice_of(name, size);
    return 0;
}

static bool decode_name(struct arena *arena, struct slice text, struct slice *ret)
{
    return stored_name_decode(arena, text, ret) == 0 && ret->size && !memchr(ret->data, 0, ret->size);
}

static int malformed(const char **ret_why, const char *why)
{
    *ret_why = why;
    return -E_SYNTAX;
}

int symlink_target(struct arena *arena, const struct symlink *link, struct object_path *path,
                   const char **ret_why)
{
    struct slice target = SLICE_NONE;
    const uint8_t *slash =
        decode_name(arena, link->target, &target) ? memchr(target.data, '/', target.size) : NULL;

    if (!slash || slash == target.data || slash == target.data + target.size - 1)
        return malformed(ret_why,
                         "X-Symlink-Target header must be of the form <container name>/<object name>");
    if (link->account.size && (!decode_name(arena, link->account, &path->account) ||
                               memchr(path->account.data, '/', path->account.size)))
        return malformed(ret_why, "Account name cannot contain slashes");
    path->container = slice_of(target.data, (size_t)(slash - target.data));
    path->object = slice_from(target, path->container.size + 1);
    if (path->account.size > ACCOUNT_NAME_MAX || path->container.size > CONTAINER_NAME_MAX ||
        path->object.size > OBJECT_NAME_MAX)
        return malformed(ret_why, "A name in X-Symlink-Target is too long");
    return 0;
}

bool symlink_pins(struct slice wanted, const Rs__ObjectMeta *meta)
{
    struct slice tag = symlink_of(meta).etag;
    uint8_t md5[16];
    char hex[33];

    if (!tag.size)
        object_etag(meta, hex, &tag);
    /* Swift's clients pin a static large object by the hash of its manifest, which listings show. */
    return slice_equal(tag, wanted) || (meta->manifest && hex_decode(md5, sizeof md5, wanted) &&
                                        slice_equal(slice_of(md5, sizeof md5), pb_slice(meta->etag)));
}
