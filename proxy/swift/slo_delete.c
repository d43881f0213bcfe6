/* DELETE ?multipart-manifest=delete: the segments, then the manifest. A manifest stays while any of its segments
 * does, so that they can still be found. Segments stay while any version of the object needs them. */
#include "proxy/object/version.h"
#include "proxy/swift/bulk.h"
#include "proxy/swift/segment_rules.h"
#include "proxy/swift/slo.h"

enum {
    MANIFEST_ARENA_MAX = 64 * 1024 * 1024,
    VERSIONS_MAX = 1000 /* An object with more versions keeps its segments. */
};

static const char not_a_manifest[] = "Not an SLO manifest";

WAITS static int delete_manifest(struct bulk *bulk, const struct object_path *path,
                                 const struct version_ref *version, int depth);

/* A version that was restored or copied onto its name has the same segments as its origin. */
WAITS static int find_twin(struct call *c, struct source *source, bool *ret_found)
{
    const struct version_range range = {.prefix = source->name, .limit = VERSIONS_MAX};
    const Rs__ObjectMeta *own = source->object.meta;
    struct version_page page = {0};
    uint32_t same = 0, count = 0;
    int rc =
        object_list_versions(c->os, source->container, &range, call_deadline(c), c->arena, &page, &c->err);

    for (; rc == 0 && count < page.count && slice_equal(page.items[count].name, source->name); count++)
        same += slice_equal(pb_slice(page.items[count].meta->manifest_etag), pb_slice(own->manifest_etag));
    *ret_found = same > 1 || (count == page.count && page.more);
    return rc;
}

/* Will the manifest, or another version with its segments, outlive this deletion? */
WAITS static int needs_segments_later(struct call *c, struct source *source,
                                      const struct version_ref *version, bool *ret_needs)
{
    const Rs__ObjectMeta *meta = source->object.meta;

    *ret_needs = lock_check_delete(c->os, meta, false, NULL) != 0 ||
                 (!version->given && segment_rules_keep_version(source->container, meta));
    if (*ret_needs || source->container->config->versioning == VERSIONING_OFF)
        return 0;
    return find_twin(c, source, ret_needs);
}

/* Through a symlink these are its target's, as in Swift. 400: it is no manifest in this account. */
WAITS static int read_segments(struct call *c, const struct object_path *path,
                               const struct version_ref *version, Rs__SegmentList **ret_list)
{
    static Rs__SegmentList none = RS__SEGMENT_LIST__INIT;
    struct source_query query = {.path = *path, .version = *version, .want = ROW_FULL, .raw = true};
    struct source *source = arena_new(c->arena, struct source);
    int rc = source ? source_open(c, &query, source) : -ENOMEM;

    c->location = c->version_id = SLICE_NONE;
    if (rc)
        return rc;
    bool stay = source->object.meta->upload.len; /* The parts of an S3 upload go with their object. */
    if (source->object.meta->manifest && slice_equal(source->account, c->account))
        rc = needs_segments_later(c, source, version, &stay);
    else if (!stay)
        rc = 400;
    *ret_list = &none;
    if (rc == 0 && !stay)
        rc = segments_of(c, &source->object, c->arena, ret_list);
    source_close(source);
    if (rc == 400)
        c->why = not_a_manifest;
    return rc;
}

WAITS static int delete_segments(struct bulk *bulk, const Rs__SegmentList *list, int depth)
{
    static const struct version_ref current = {.given = false};
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < list->n_segments && !bulk->status; i++) {
        const Rs__Segment *segment = list->segments[i];
        struct object_path path = {bulk->c->account, pb_slice(segment->container), pb_slice(segment->object)};
        if (segment->data.len)
            continue;
        if (segment->manifest && depth < MANIFEST_DEPTH_MAX)
            rc = delete_manifest(bulk, &path, &current, depth + 1);
        else
            rc = bulk_delete(bulk, &path, &current, SLICE_NONE);
    }
    return rc;
}

int delete_manifest(struct bulk *bulk, const struct object_path *path, const struct version_ref *version,
                    int depth)
{
    struct call *c = bulk->c;
    struct arena arena, *outer = c->arena;
    uint64_t errors = bulk->summary.error_count;
    Rs__SegmentList *list = NULL;

    arena_init(&arena, MANIFEST_ARENA_MAX);
    c->arena = &arena;
    int rc = read_segments(c, path, version, &list);
    if (rc) {
        rc = bulk_count(bulk, path, SLICE_NONE, rc, c->why == not_a_manifest ? not_a_manifest : NULL);
    } else {
        rc = delete_segments(bulk, list, depth);
        if (rc == 0 && bulk->summary.error_count == errors)
            rc = bulk_delete(bulk, path, version, SLICE_NONE);
    }
    c->arena = outer;
    arena_done(&arena);
    return rc;
}

/* With ?async the answer is that of a plain DELETE. The segments are gone by then all the same. */
WAITS static int delete_quietly(struct bulk *bulk, const struct object_path *path)
{
    struct call *c = bulk->c;
    struct arena arena, *outer = c->arena;
    Rs__SegmentList *list = NULL;

    bulk->quiet = true;
    arena_init(&arena, MANIFEST_ARENA_MAX);
    c->arena = &arena;
    int rc = read_segments(c, path, &c->version, &list);
    if (rc == 0)
        rc = delete_segments(bulk, list, 0);
    const char *why = rc == -ENOENT ? "SLO manifest not found" : c->why;
    c->why = why ? arena_str(outer, slice_str(why)) : NULL;
    c->arena = outer;
    arena_done(&arena);
    if (rc == 0 && bulk->summary.error_count) {
        c->why = "Some segments could not be deleted. Repeat the request without async to see which.";
        return 409;
    }
    return rc == 0 ? object_delete_one(c) : rc;
}

int slo_delete_call(struct call *c)
{
    struct object_path path = {c->account, c->container, c->object};
    struct container *container;
    struct bulk bulk;
    struct access_need need = {.action = c->version.given ? S3_DO_DELETE_OBJECT_VERSION : S3_DO_DELETE_OBJECT,
                               .key = c->object,
                               .version = c->version};
    int rc = call_container(c, c->account, c->container, &need, true, &container);

    if (rc == 0)
        container_unref(container);
    else if (rc != -ENOENT)
        return rc;
    rc = bulk_open(&bulk, c, false);
    if (header_true(http_query(c->rq, "async")))
        rc = delete_quietly(&bulk, &path);
    else if (rc == 0)
        rc = bulk_reply(&bulk, delete_manifest(&bulk, &path, &c->version, 0));
    bulk_done(&bulk);
    return rc;
}
