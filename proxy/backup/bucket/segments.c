/* proxy/backup/bucket/segments.c - see segments.h. It follows a manifest as a read does (proxy/object/manifest.c). */
#include "proxy/backup/bucket/segments.h"

#include <xxhash.h>

#include "base/task_each.h"
#include "proxy/backup/bucket/series.h"
#include "proxy/kms/objects.h"
#include "proxy/rest/rest.h"

enum { SEGMENTS_AT_ONCE = 8, LIST_PAGE = 1000, LIST_BYTES_MAX = 32 * 1024 * 1024 };

struct finding_segments {
    struct segment_search *search;
    json_t *seen; /* Keys: the segments that have had their turn. */
    int rc;
    struct error err;
};

/* The segments of one manifest, or the target of one symlink. */
struct level {
    struct finding_segments *f;
    const Rs__SegmentList *list;
    uint32_t depth;
    bool linked;
};

uint64_t bucket_name_bits(struct slice name)
{
    uint64_t hash = XXH3_64bits(name.data, name.size);

    return UINT64_C(1) << (hash % 64) | UINT64_C(1) << (hash / 64 % 64) | UINT64_C(1) << (hash / 4096 % 64);
}

static int64_t step_deadline(struct object_service *objects)
{
    return env_now(object_service_env(objects)) + SERIES_STEP_MS * NS_PER_MS;
}

/* --- Containers. --- */

Rs__ContainerConfig *segments_guards(const Rs__ContainerConfig *config, struct arena *arena)
{
    Rs__ContainerConfig *guards = record_new(arena, &rs__container_config__descriptor);

    if (!guards || !(guards->documents = arena_array(arena, Rs__MetaItem *, config->n_documents + 1)))
        return NULL;
    for (size_t i = 0; i < config->n_documents; i++)
        if (rest_is_word("policy encryption ownership public-access-block",
                         pb_slice(config->documents[i]->name)))
            guards->documents[guards->n_documents++] = config->documents[i];
    return guards;
}

int segments_create_home(struct object_service *objects, const struct container *beside, struct slice name,
                         const Rs__ContainerConfig *guards, struct arena *arena, struct error *err)
{
    struct meta_change *documents = arena_array(arena, struct meta_change, guards->n_documents + 1);
    struct config_changes changes = {.documents = documents};
    bool created;

    if (documents == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < guards->n_documents; i++)
        if (guards->documents[i]->value.len)
            documents[changes.document_count++] = (struct meta_change){pb_slice(guards->documents[i]->name),
                                                                       pb_slice(guards->documents[i]->value)};
    return container_create(objects, beside->account, name, policy_current(beside->data_policy), &changes,
                            step_deadline(objects), &created, err);
}

/* --- Manifests. --- */

int segments_parse_where(const Rs__ObjectMeta *meta, struct arena *arena, struct slice *ret_container,
                         struct slice *ret_prefix)
{
    int rc = stored_name_decode(arena, manifest_where(meta), ret_prefix);

    if (rc)
        return rc;
    while (slice_starts(*ret_prefix, SLICE("/")))
        *ret_prefix = slice_from(*ret_prefix, 1);
    *ret_container = slice_cut(ret_prefix, '/');
    return ret_container->size ? 0 : -E_SYNTAX;
}

int segments_take_run(const Rs__SegmentList *list, size_t *io_at, struct slice *ret_container,
                      struct slice *ret_prefix, json_t *wanted)
{
    for (; *io_at < list->n_segments; ++*io_at) {
        const Rs__Segment *segment = list->segments[*io_at];
        struct slice name = pb_slice(segment->object);

        if (segment->data.len)
            continue;
        if (json_object_size(wanted) == 0) {
            *ret_container = pb_slice(segment->container);
            *ret_prefix = name;
        }
        if (!slice_equal(pb_slice(segment->container), *ret_container))
            break;
        while (!slice_starts(name, *ret_prefix))
            ret_prefix->size--;
        if (json_object_setn_new_nocheck(wanted, (const char *)name.data, name.size,
                                         json_stringn((const char *)segment->etag.data, segment->etag.len)) !=
            0)
            return -ENOMEM;
    }
    return 0;
}

int segments_read_all(struct stored_source source, uint64_t size, struct arena *arena, struct slice *ret,
                      struct error *err)
{
    uint8_t *all = size <= LIST_BYTES_MAX ? arena_alloc(arena, size + 1) : NULL;
    struct slice bytes = SLICE_NONE;

    for (uint64_t at = 0; all && at < size; at += bytes.size) {
        int rc = source.next(source.ctx, &bytes, err);

        if (rc || bytes.size == 0 || bytes.size > size - at)
            return rc ? rc : -E_CORRUPT;
        slice_put(all + at, bytes);
    }
    *ret = slice_of(all, size);
    return all ? 0 : -ENOMEM;
}

int segments_read_list(struct object_service *objects, struct kms *kms, const struct container *container,
                       const struct stored_version *manifest, struct slice bytes, struct arena *arena,
                       struct object *ret_object, Rs__SegmentList **ret_list, struct error *err)
{
    const Rs__Encryption *e = manifest->meta->encryption;
    int rc = 0;

    *ret_object = (struct object){.value = record_new(arena, &rs__row_value__descriptor),
                                  .meta = manifest->meta,
                                  .size = object_size_of(manifest->meta, manifest->size),
                                  .name = manifest->name};
    if (ret_object->value == NULL)
        return -ENOMEM;
    ret_object->value->data = pb_data(bytes);
    ret_object->value->size = manifest->size;
    memcpy(ret_object->shard, container->shard.id, SHARD_ID_BYTES);
    if (e && e->kind == ENCRYPTION_KMS)
        rc = kms_restored_object_key(kms, container, manifest->name, e, arena, &ret_object->given_key, err);
    if (rc == 0)
        rc = manifest_segments(objects, ret_object, step_deadline(objects), arena, ret_list, err);
    return rc > 0 || rc == -E_UNAUTHORIZED ? -ENOKEY : rc;
}

WAITS static int next_of_body(void *body, struct slice *ret_bytes, struct error *err)
{
    return object_body_next(body, ret_bytes, err);
}

WAITS static int load_list(const struct segment_search *search, const struct container *home,
                           const struct stored_version *manifest, struct arena *arena,
                           Rs__SegmentList **ret_list, struct error *err)
{
    struct object_body body = {0};
    struct slice bytes = SLICE_NONE;
    struct object object;
    int rc = stored_body_open(search->objects, manifest, 0, manifest->size, &body, err);

    if (rc == 0)
        rc = segments_read_all((struct stored_source){.next = next_of_body, .ctx = &body}, manifest->size,
                               arena, &bytes, err);
    object_body_close(&body);
    return rc ? rc
              : segments_read_list(search->objects, search->kms, home, manifest, bytes, arena, &object,
                                   ret_list, err);
}

/* --- One segment. --- */

/* '*ret_view' borrows from '*ret_held'. No change of the container's settings makes it stale. */
WAITS static int open_home(const struct segment_search *search, struct slice name,
                           struct container **ret_held, struct container *ret_view, struct error *err)
{
    const struct container *own = search->container;
    int rc = slice_equal(name, own->name) ? 0
                                          : container_open(search->objects, own->account, name, true,
                                                           step_deadline(search->objects), ret_held, err);

    if (rc)
        return rc;
    *ret_view = *ret_held ? **ret_held : *own;
    ret_view->shard.config = (struct ballot){0, 0};
    return 0;
}

WAITS static int read_current(const struct segment_search *search, struct container *home, struct slice name,
                              struct arena *arena, struct stored_version *ret, struct error *err)
{
    struct object head = {0};
    int rc =
        object_read(search->objects, home, name, ROW_META, step_deadline(search->objects), arena, &head, err);

    if (rc == 0)
        rc = stored_version_read(search->objects, home,
                                 &(struct version_item){.name = name, .current = true, .meta = head.meta},
                                 step_deadline(search->objects), arena, ret, err);
    return rc == 0 && ret->meta->delete_marker ? -ENOENT : rc;
}

WAITS static int visit_list(struct level level);

/* A target in another account belongs to that account's backups. */
WAITS static int follow_link(const struct level *level, const Rs__Segment *segment,
                             const struct symlink *link, struct arena *arena)
{
    struct slice account = level->f->search->container->account;
    Rs__Segment target = *segment, *targets = &target;
    Rs__SegmentList list = RS__SEGMENT_LIST__INIT;
    struct object_path path = {.account = account};
    const char *why = NULL;

    if (symlink_target(arena, link, &path, &why) != 0)
        return -ENOENT;
    if (!slice_equal(path.account, account))
        return 0;
    target.container = pb_data(path.container);
    target.object = pb_data(path.object);
    list.segments = &targets;
    list.n_segments = 1;
    return visit_list((struct level){level->f, &list, level->depth + 1, true});
}

/* -ENOENT: the segment is gone, or another object has its name. */
WAITS static int visit_in_home(const struct level *level, const Rs__Segment *segment, struct container *home,
                               struct arena *arena, struct error *err)
{
    const struct segment_search *search = level->f->search;
    Rs__SegmentList *list = NULL;
    struct stored_version v;
    struct slice etag;
    char hex[33];
    int rc = read_current(search, home, pb_slice(segment->object), arena, &v, err);

    if (rc)
        return rc;
    const struct symlink link = symlink_of(v.meta);
    object_etag(v.meta, hex, &etag);
    if (link.target.size)
        rc = follow_link(level, segment, &link, arena);
    else if (segment->etag.len && !slice_equal(etag, pb_slice(segment->etag)))
        rc = -ENOENT;
    else if (v.meta->manifest && (rc = load_list(search, home, &v, arena, &list, err)) == 0)
        rc = visit_list((struct level){level->f, list, level->depth + 1, level->linked});
    return rc || !search->visit ? rc : search->visit(search->ctx, home, &v, level->linked, arena, err);
}

/* False: the segment has had its turn. */
static bool is_new(const struct level *level, const Rs__Segment *segment, struct arena *arena)
{
    const char *key =
        arena_printf(arena, "%d %.*s %.*s/%.*s", level->linked, SLICE_ARG(pb_slice(segment->etag)),
                     SLICE_ARG(pb_slice(segment->container)), SLICE_ARG(pb_slice(segment->object)));

    if (key && json_object_get(level->f->seen, key))
        return false;
    json_object_set_new_nocheck(level->f->seen, key, json_null());
    return true;
}

WAITS static void visit_segment(void *arg, uint32_t at)
{
    const struct level *level = arg;
    const Rs__Segment *segment = level->list->segments[at];
    struct finding_segments *f = level->f;
    struct container *held = NULL, home;
    struct error err = {0};
    struct arena arena;
    int rc = 0;

    arena_init(&arena, SERIES_ARENA);
    if (f->rc == 0 && segment->data.len == 0 && is_new(level, segment, &arena) &&
        (rc = open_home(f->search, pb_slice(segment->container), &held, &home, &err)) == 0)
        rc = visit_in_home(level, segment, &home, &arena, &err);
    container_unref(held);
    arena_done(&arena);
    if (rc == -ENOENT) {
        f->search->watched |= bucket_name_bits(pb_slice(segment->container));
        rc = error_set(&err, -ENODATA, "a segment in '%.*s' was missing or changed when it was backed up",
                       SLICE_ARG(pb_slice(segment->container)));
    }
    if (rc && f->rc == 0)
        f->rc = error_set(&f->err, rc, "%s", err.text[0] ? err.text : error_text(rc));
}

static int visit_list(struct level level)
{
    struct finding_segments *f = level.f;

    if (f->rc == 0 && level.depth > MANIFEST_DEPTH_MAX + SYMLINK_HOPS_MAX)
        f->rc = error_set(&f->err, -ENODATA, "its manifests are nested too deeply");
    if (f->rc == 0)
        task_each(object_service_env(f->search->objects)->sched, "segments", (uint32_t)level.list->n_segments,
                  level.depth ? 1 : SEGMENTS_AT_ONCE, visit_segment, &level);
    return task_cancelled() ? -ECANCELED : f->rc;
}

/* --- Dynamic manifests. --- */

static int add_listed(Rs__SegmentList *list, struct slice container, const struct version_item *item,
                      struct arena *arena)
{
    Rs__Segment *segment = record_new(arena, &rs__segment__descriptor);
    struct slice etag;
    char hex[33];

    if (segment == NULL)
        return -ENOMEM;
    object_etag(item->meta, hex, &etag);
    segment->container = pb_data(container);
    segment->object = pb_data(item->name);
    if (symlink_of(item->meta).target.size == 0)
        segment->etag = pb_data(arena_dup(arena, etag));
    list->segments[list->n_segments++] = segment;
    return 0;
}

WAITS static int list_prefix(struct segment_search *search, struct container *home, struct slice prefix,
                             struct arena *arena, Rs__SegmentList *list, struct error *err)
{
    struct version_range range = {.prefix = prefix, .limit = LIST_PAGE};
    struct version_page page = {.more = true};
    struct slice container = arena_dup(arena, home->name);
    int rc = container.data ? 0 : -ENOMEM;

    while (rc == 0 && page.more) {
        rc = object_list_versions(search->objects, home, &range, step_deadline(search->objects), arena, &page,
                                  err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            range.after = page.items[i].name;
            if (!page.items[i].current || page.items[i].meta->delete_marker)
                continue;
            rc = list->n_segments < DLO_SEGMENTS_MAX
                     ? add_listed(list, container, &page.items[i], arena)
                     : error_set(err, -ENODATA, "its prefix names over %d segments", DLO_SEGMENTS_MAX);
        }
        if (rc == 0 && page.more && page.count == 0)
            rc = error_set(err, -E_UNAVAILABLE, "the listing of its segments does not advance");
    }
    return rc;
}

WAITS static int list_dynamic(struct segment_search *search, const Rs__ObjectMeta *meta, struct arena *arena,
                              Rs__SegmentList *list, struct error *err)
{
    struct container *held = NULL, home;
    struct slice name, prefix;
    int rc = segments_parse_where(meta, arena, &name, &prefix);

    if (rc)
        return rc == -E_SYNTAX ? error_set(err, -ENODATA, "its manifest names no container") : rc;
    if ((list->segments = arena_array(arena, Rs__Segment *, DLO_SEGMENTS_MAX)) == NULL)
        return -ENOMEM;
    search->watched |= bucket_name_bits(name);
    rc = open_home(search, name, &held, &home, err);
    if (rc == 0)
        rc = list_prefix(search, &home, prefix, arena, list, err);
    container_unref(held);
    search->listed = (uint32_t)list->n_segments;
    if (rc == -ENOENT || (rc == 0 && list->n_segments == 0))
        return error_set(err, -ENODATA, "a segment in '%.*s' was missing when it was backed up",
                         SLICE_ARG(name));
    return rc;
}

/* --- The whole. --- */

int segments_find(struct segment_search *search, const struct stored_version *manifest, struct error *err)
{
    struct finding_segments f = {.search = search, .seen = json_object()};
    Rs__SegmentList listed = RS__SEGMENT_LIST__INIT, *list = &listed;
    struct arena arena;

    assert(manifest_kind(manifest->meta) != MANIFEST_NONE);
    arena_init(&arena, SERIES_ARENA);
    int rc = manifest->meta->manifest ? load_list(search, search->container, manifest, &arena, &list, &f.err)
                                      : list_dynamic(search, manifest->meta, &arena, &listed, &f.err);
    if (rc == 0)
        rc = visit_list((struct level){.f = &f, .list = list});
    arena_done(&arena);
    json_decref(f.seen);
    return rc ? error_set(err, rc, "%s", f.err.text[0] ? f.err.text : error_text(rc)) : 0;
}
