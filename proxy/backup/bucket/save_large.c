/* proxy/backup/bucket/save_large.c - saves the segments of a Swift large object into the entry of its manifest.
 *
 * The segments' container has backups of its own, but those are of other moments, and can expire or be erased first.
 * So the manifest's series holds the segments too, and a snapshot depends on no other series. */
#include <stdlib.h>

#include "proxy/backup/bucket/saving.h"
#include "proxy/backup/bucket/segments.h"

enum {
    HELD_BYTES_MAX = 12 * 1024 * 1024, /* Of the segments' entries, so that they fit a page. */
    HOMES_MAX = 1024
};

struct holding {
    struct saving *saving;
    const Rs__BucketLargeObject *old; /* Of the same name in the base, or NULL. */
    Rs__BucketLargeObject *large;
    size_t room[HOMES_MAX];
    struct arena *arena;
    uint64_t bytes;
    bool has_news; /* The base lacks one of the segments. */
};

/* --- Entries. --- */

static int compare_versions(const void *left, const void *right)
{
    return slice_compare(pb_slice((*(Rs__BucketVersion *const *)left)->name),
                         pb_slice((*(Rs__BucketVersion *const *)right)->name));
}

static int compare_homes(const void *left, const void *right)
{
    const Rs__BucketSegments *a = *(Rs__BucketSegments *const *)left,
                             *b = *(Rs__BucketSegments *const *)right;
    int order = slice_compare(pb_slice(a->name), pb_slice(b->name));

    return order ? order : a->linked - b->linked;
}

static bool base_has(const struct holding *h, const Rs__BucketSegments *home, const Rs__BucketVersion *entry)
{
    for (size_t i = 0; h->old && i < h->old->n_homes; i++) {
        const Rs__BucketSegments *old = h->old->homes[i];

        if (compare_homes(&old, &home) != 0 || old->n_versions == 0)
            continue;
        Rs__BucketVersion **found =
            bsearch(&entry, old->versions, old->n_versions, sizeof(Rs__BucketVersion *), compare_versions);
        return found && slice_equal(pb_slice((*found)->chunks), pb_slice(entry->chunks));
    }
    return false;
}

/* '*ret_at' is the home's place in the list. */
static int add_home(struct holding *h, const Rs__BucketSegments *home, size_t *ret_at)
{
    Rs__BucketLargeObject *large = h->large;

    for (*ret_at = 0; *ret_at < large->n_homes; ++*ret_at)
        if (compare_homes(&large->homes[*ret_at], &home) == 0)
            return 0;
    if (large->n_homes == HOMES_MAX)
        return -E2BIG;
    h->bytes += rs__bucket_segments__get_packed_size(home);
    large->homes[large->n_homes] = record_copy(h->arena, &home->base);
    if (large->homes[large->n_homes] == NULL)
        return -ENOMEM;
    large->n_homes++;
    return 0;
}

static int add_entry(struct holding *h, const Rs__BucketSegments *wanted, const Rs__BucketVersion *entry)
{
    size_t at = 0;
    int rc = add_home(h, wanted, &at);

    h->bytes += rs__bucket_version__get_packed_size(entry);
    if (rc || h->bytes > HELD_BYTES_MAX)
        return rc ? rc : -E2BIG;
    Rs__BucketSegments *home = h->large->homes[at];
    if (home->n_versions == h->room[at]) {
        Rs__BucketVersion **all = arena_array(h->arena, Rs__BucketVersion *, 2 * h->room[at] + 1);

        if (all == NULL)
            return -ENOMEM;
        for (size_t i = 0; i < home->n_versions; i++)
            all[i] = home->versions[i];
        home->versions = all;
        h->room[at] = 2 * h->room[at] + 1;
    }
    home->versions[home->n_versions] = record_copy(h->arena, &entry->base);
    return home->versions[home->n_versions++] ? 0 : -ENOMEM;
}

WAITS static int hold_segment(void *ctx, const struct container *container, const struct stored_version *v,
                              bool linked, struct arena *arena, struct error *err)
{
    Rs__BucketSegments home = RS__BUCKET_SEGMENTS__INIT;
    Rs__BucketVersion entry = RS__BUCKET_VERSION__INIT;
    struct holding *h = ctx;
    int rc = saving_describe_version(v, arena, &entry);

    if (rc == 0 && v->size)
        rc = saving_name_chunks(h->saving, v, arena, &entry);
    if (rc)
        return rc;
    home.name = pb_data(container->name);
    home.container = pb_data(slice_of(container->shard.id, SHARD_ID_BYTES));
    const Rs__ContainerConfig *guards = segments_guards(container->config, arena);
    if (guards == NULL)
        return -ENOMEM;
    home.guards = pb_data(record_pack(arena, &guards->base));
    if (guards->n_documents && home.guards.data == NULL)
        return -ENOMEM;
    home.linked = linked;
    const Rs__BucketData data = series_data_of(&entry);
    bool in_base = base_has(h, &home, &entry);
    h->has_news |= !in_base;
    rc = add_entry(h, &home, &entry);
    if (rc == 0 && v->size)
        rc = saving_put_chunks(h->saving, v, &data, in_base, err);
    return rc == -ENOENT ? -E_UNAVAILABLE : rc; /* Only its row can say that it is gone. */
}

static void sort_entries(Rs__BucketLargeObject *large)
{
    qsort(large->homes, large->n_homes, sizeof(Rs__BucketSegments *), compare_homes);
    for (size_t i = 0; i < large->n_homes; i++)
        qsort(large->homes[i]->versions, large->homes[i]->n_versions, sizeof(Rs__BucketVersion *),
              compare_versions);
}

/* --- The manifest. --- */

/* Clients delete the segments of a manifest that they have replaced, so a later listing may show only a part. */
WAITS static int confirm_dynamic(struct saving *s, const struct stored_version *v, struct arena *arena,
                                 struct error *err)
{
    struct container live = s->container;
    struct slice home, prefix;
    struct object head = {0};

    if (live.cut && segments_parse_where(v->meta, arena, &home, &prefix) == 0 && slice_equal(home, live.name))
        return 0;
    live.cut = 0;
    int rc = object_read(s->series.of->objects, &live, v->name, ROW_META, series_deadline(&s->series), arena,
                         &head, err);
    if (rc == -ENOENT || (rc == 0 && !slice_equal(manifest_where(head.meta), manifest_where(v->meta))))
        return error_set(err, -ENODATA, "it was replaced before its segments were backed up");
    return rc;
}

static bool is_same_manifest(const Rs__BucketVersion *old, const struct stored_version *v,
                             struct arena *arena)
{
    const Rs__ObjectMeta *meta = old ? RECORD_UNPACK(arena, rs__object_meta, pb_slice(old->meta)) : NULL;

    return meta && old->large && old->large->n_homes && meta->manifest == v->meta->manifest &&
           slice_equal(pb_slice(meta->etag), pb_slice(v->meta->etag)) &&
           slice_equal(manifest_where(meta), manifest_where(v->meta));
}

int saving_hold_segments(struct saving *s, const struct stored_version *v, bool current,
                         const Rs__BucketVersion *old, struct arena *arena, Rs__BucketVersion *entry,
                         struct error *err)
{
    Rs__BucketLargeObject *large = record_new(arena, &rs__bucket_large_object__descriptor);
    struct holding *h = arena_new(arena, struct holding);
    struct segment_search search = {
        s->series.of->objects, s->saver->kms, &s->container, hold_segment, h, 0, 0};
    bool dynamic = !v->meta->manifest, same = is_same_manifest(old, v, arena);
    struct error why = {0};

    if (!h || !large || !(large->homes = arena_array(arena, Rs__BucketSegments *, HOMES_MAX)))
        return -ENOMEM;
    *h = (struct holding){.saving = s, .old = old ? old->large : NULL, .large = large, .arena = arena};
    int rc = segments_find(&search, v, &why);
    if (rc == 0 && dynamic && current)
        rc = confirm_dynamic(s, v, arena, &why);
    if (rc == 0 && dynamic && same && !h->has_news && search.listed < old->large->listed)
        rc = -ENODATA;
    if (rc == -E2BIG || (rc == -ENOKEY && !same)) /* A restore looks in the backups of their containers. */
        return 0;
    if (rc && rc != -ENODATA && rc != -ENOKEY)
        return error_set(err, rc, "%s", why.text[0] ? why.text : error_text(rc));
    if (rc && same) {
        *large = *old->large;
        large->stands_in = dynamic;
    } else if (rc) {
        large->n_homes = 0;
        large->lacks = pb_data(arena_dup(arena, slice_str(why.text)));
    } else {
        large->listed = search.listed;
        sort_entries(large);
    }
    large->watched = current ? search.watched : 0;
    entry->large = large;
    return rc && !same && large->lacks.len == 0 ? -ENOMEM : 0;
}
