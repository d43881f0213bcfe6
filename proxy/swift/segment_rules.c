/* proxy/swift/segment_rules.c - see segment_rules.h. */
#include "proxy/swift/segment_rules.h"

#include "base/mutant.h"
#include "proxy/object/manifest.h"
#include "proxy/object/segments.h"
#include "proxy/object/symlink.h"
#include "proxy/swift/archive.h"

static int refuse_plain(struct call *c, const struct container *container)
{
    c->why =
        arena_printf(c->arena,
                     "This container has default encryption, which the segments of a large object and their "
                     "container need too. PUT the container %.*s" SEGMENTS_SUFFIX
                     " and upload the segments there, or use S3's multipart upload.",
                     SLICE_ARG(segments_owner(container->name)));
    return 409;
}

/* The settings of the segments' container decide what a later write of a segment gets. */
WAITS static int check_home(struct call *c, const struct container *container, struct slice name)
{
    enum encryption_kind wanted = container_encryption(container).kind;
    struct container *home = NULL;

    if (container->quota_bytes != UINT64_MAX &&
        !slice_equal(segments_owner(name), segments_owner(container->name))) {
        c->why =
            arena_printf(c->arena,
                         "This container has a quota of bytes, so the segments of a large object must be in "
                         "this container or in %.*s" SEGMENTS_SUFFIX ", which shares that quota.",
                         SLICE_ARG(segments_owner(container->name)));
        return 409;
    }
    if (wanted == ENCRYPTION_NONE)
        return 0;
    int rc = container_open(c->os, container->account, name, true, call_deadline(c), &home, &c->err);
    bool is_plain = rc == -ENOENT || (rc == 0 && container_encryption(home).kind < wanted);
    container_unref(home);
    return is_plain ? refuse_plain(c, container) : rc;
}

WAITS static int check_static(struct call *c, const struct container *container, const Rs__ObjectMeta *meta,
                              const Rs__SegmentList *list)
{
    struct slice checked = container->name;

    for (size_t i = 0; i < list->n_segments; i++) {
        struct slice name = pb_slice(list->segments[i]->container);
        int rc = name.size == 0 || slice_equal(name, checked) ? 0 : check_home(c, container, name);

        if (rc)
            return rc;
        checked = name;
    }
    if (c->synced_us) /* Container sync may bring the segments later. */
        return 0;
    return meta->segments_encryption < container_encryption(container).kind ? refuse_plain(c, container) : 0;
}

struct listing {
    struct call *c;
    struct slice account;
};

/* The writer of a dynamic manifest needs no right to list the segments, and learns none of their names. */
WAITS static int open_for_listing(void *ctx, struct slice account, struct slice name, bool listing,
                                  bool fresh, struct container **ret)
{
    const struct listing *l = ctx;

    (void)listing;
    if (account.size)
        return -E_FORBIDDEN;
    return container_open(l->c->os, l->account, name, fresh, call_deadline(l->c), ret, &l->c->err);
}

WAITS static int check_dynamic(struct call *c, const struct container *container, const Rs__ObjectMeta *meta)
{
    const struct manifest_access access = {.open = open_for_listing,
                                           .ctx = &(struct listing){c, container->account}};
    enum encryption_kind wanted = container_encryption(container).kind;
    struct manifest manifest;
    struct slice where;
    int rc = stored_name_decode(c->arena, manifest_where(meta), &where);

    if (rc)
        return rc;
    struct slice rest = where;
    rc = check_home(c, container, slice_cut(&rest, '/'));
    if (rc || wanted == ENCRYPTION_NONE)
        return rc;
    rc = manifest_open(c->os, &access, &(struct object){.meta = (Rs__ObjectMeta *)meta}, where, false,
                       call_deadline(c), &manifest, &c->err);
    if (rc)
        return rc;
    bool is_plain = manifest.encryption < wanted;
    manifest_close(&manifest);
    return is_plain ? refuse_plain(c, container) : 0;
}

int segment_rules_check(struct call *c, const struct container *container, const Rs__ObjectMeta *meta,
                        const Rs__SegmentList *list)
{
    if (named_mutant("segments-unchecked"))
        return 0;
    if (list)
        return check_static(c, container, meta, list);
    return manifest_kind(meta) == MANIFEST_DYNAMIC ? check_dynamic(c, container, meta) : 0;
}

bool segment_rules_keep_version(const struct container *container, const Rs__ObjectMeta *meta)
{
    uint32_t versioning = container->config->versioning;

    if (named_mutant("segments-of-versions-deleted"))
        return false;
    return versioning == VERSIONING_ENABLED || archive_of(container).container.size ||
           (versioning == VERSIONING_SUSPENDED && meta->version.len && !meta->null_version);
}
