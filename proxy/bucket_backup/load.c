/* proxy/bucket_backup/load.c - makes a container from a snapshot. */
#include "base/bytes.h"
#include "proxy/bucket_backup/series.h"
#include "proxy/object/replication.h"
#include "proxy/object/stored.h"

struct loading {
    struct series series;
    struct container *container;
    const struct bucket_loader *loader;
    const Rs__BucketPage *page;
    uint8_t last[OBJECT_NAME_MAX]; /* The name that the page before ended with. */
    size_t last_size;
};

/* --- One version. --- */

struct reading {
    struct loading *loading;
    const Rs__BucketVersion *version;
    uint64_t chunk;
    struct arena arena;
    bool damaged; /* The failure is the backup's, and not this cluster's. */
};

WAITS static int next_bytes(void *ctx, struct slice *ret_bytes, struct error *err)
{
    struct reading *r = ctx;
    uint8_t id[BUCKET_ID_BYTES];
    int rc = 0;

    *ret_bytes = SLICE_NONE;
    arena_reset(&r->arena);
    if (r->chunk < series_chunks(r->version)) {
        series_chunk_id(&r->loading->series, r->version, r->chunk, id);
        rc = series_get(&r->loading->series, id, &r->arena, ret_bytes, err);
    } else if (r->chunk == 0) {
        *ret_bytes = pb_slice(r->version->data);
    }
    r->chunk++;
    if (rc == 0 && ret_bytes->size == 0)
        rc = error_set(err, -E_CORRUPT, "its bytes end early");
    r->damaged = rc == -E_CORRUPT;
    if (rc == 0 && r->loading->loader->moved)
        r->loading->loader->moved(r->loading->loader->ctx, ret_bytes->size);
    return rc;
}

/* A delete marker stands in for a lost current version, since an older one would pass for current otherwise. */
WAITS static int place_marker(struct loading *l, const struct stored_version *lost, struct error *err)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    const struct stored_version marker = {.name = lost->name, .meta = &meta};

    if (l->container == NULL || l->container->config->versioning == VERSIONING_OFF)
        return 0;
    meta.delete_marker = true;
    meta.version = lost->meta->version;
    meta.null_version = lost->meta->null_version;
    meta.modified_us = lost->meta->modified_us;
    return stored_version_place(l->series.of->objects, l->container, &marker, true, (struct stored_source){0},
                                err);
}

WAITS static int load_version(struct loading *l, const Rs__BucketVersion *entry, bool newest,
                              struct arena *arena, struct error *err)
{
    struct stored_version v = {.name = pb_slice(entry->name),
                               .meta = RECORD_UNPACK(arena, rs__object_meta, pb_slice(entry->meta)),
                               .size = entry->size,
                               .expires_s = entry->expires_s};
    struct reading r = {.loading = l, .version = entry};
    char version[VERSION_TEXT_MAX + 1] = "";

    if (entry->parts.len)
        v.parts = RECORD_UNPACK(arena, rs__part_table, pb_slice(entry->parts));
    if (v.meta == NULL || (entry->parts.len && v.parts == NULL))
        return error_set(err, -ENOMEM, "out of memory");
    arena_init(&r.arena, SERIES_ARENA);
    const struct stored_source source = {.next = next_bytes, .ctx = &r};
    int rc = l->loader->place
                 ? l->loader->place(l->loader->ctx, &v, newest, source, arena, err)
                 : stored_version_place(l->series.of->objects, l->container, &v, newest, source, err);
    arena_done(&r.arena);
    if (!r.damaged && !(l->loader->place && rc == -ENODATA))
        return rc;
    const char *id = arena_str(arena, version_text(v.meta, version));
    rc = id ? l->loader->lost(l->loader->ctx, v.name, id, err->text) : -ENOMEM;
    return rc == 0 && newest ? place_marker(l, &v, err) : rc;
}

/* The newer versions of the name were in a page that is lost. */
WAITS static int hide_name(struct loading *l, const Rs__BucketVersion *entry, struct arena *arena,
                           struct error *err)
{
    const Rs__ObjectMeta *older = RECORD_UNPACK(arena, rs__object_meta, pb_slice(entry->meta));
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    uint8_t key[VERSION_BYTES];

    if (older == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    replica_id(older, key);
    meta.modified_us = get_u64be(key) + 1;
    put_u64be(key, meta.modified_us);
    meta.version = pb_data(slice_of(key, sizeof key));
    return place_marker(l, &(struct stored_version){.name = pb_slice(entry->name), .meta = &meta}, err);
}

/* --- Pages. --- */

static struct slice name_at(const struct loading *l, size_t at)
{
    return pb_slice(l->page->versions[at]->name);
}

/* Does nothing unless the name's versions begin at 'at'. */
WAITS static void load_name(void *arg, uint32_t at)
{
    struct loading *l = arg;
    struct slice name = name_at(l, at);

    if ((at > 0 && slice_equal(name_at(l, at - 1), name)) ||
        !bucket_selection_has(l->loader->selection, name))
        return;
    bool continued = at == 0 && slice_equal(name, slice_of(l->last, l->last_size));
    for (size_t i = at; i < l->page->n_versions && slice_equal(name_at(l, i), name) && l->series.rc == 0;
         i++) {
        const Rs__BucketVersion *entry = l->page->versions[i];
        struct error err = {0};
        struct arena arena;

        arena_init(&arena, SERIES_ARENA);
        int rc = i == at && !continued && entry->older ? hide_name(l, entry, &arena, &err) : 0;
        if (rc == 0)
            rc = load_version(l, entry, !entry->older, &arena, &err);
        arena_done(&arena);
        series_note(&l->series, rc, &err);
    }
}

WAITS static int load_page(struct loading *l, ProtobufCBinaryData id, struct arena *arena, struct error *err)
{
    int rc = series_get_record(&l->series, id, &rs__bucket_page__descriptor, arena, &l->page, err);

    if (rc == -E_CORRUPT)
        return l->loader->lost(l->loader->ctx, SLICE_NONE, "", err->text);
    if (rc || l->page->n_versions == 0)
        return rc;
    rc = series_each(&l->series, (uint32_t)l->page->n_versions, load_name, l, err);
    struct slice last = name_at(l, l->page->n_versions - 1);
    l->last_size = last.size <= sizeof l->last ? last.size : 0;
    memcpy(l->last, last.data, l->last_size);
    return rc;
}

int bucket_backup_load(const struct bucket_series *series, const Rs__BucketSnapshotRef *ref,
                       struct container *container, const struct bucket_loader *loader, struct error *err)
{
    struct loading l = {.container = container, .loader = loader};
    const Rs__BucketSnapshot *snapshot = NULL;
    struct arena whole, page;

    arena_init(&whole, SERIES_ARENA);
    arena_init(&page, SERIES_ARENA);
    int rc = series_open(&l.series, series, err);
    l.series.rereads = true;
    l.series.reread_until = loader->expects_damage ? env_now(l.series.env) : 0;
    if (rc == 0)
        rc = series_get_record(&l.series, ref->id, &rs__bucket_snapshot__descriptor, &whole, &snapshot, err);
    size_t at = loader->first_page;
    l.last_size = loader->last_name.size <= sizeof l.last ? loader->last_name.size : 0;
    slice_put(l.last, slice_of(loader->last_name.data, l.last_size));
    if (rc == 0 && at == 0)
        rc = series_seek(&l.series, snapshot, loader->selection.prefix, &at, err);
    for (; rc == 0 && at < snapshot->n_pages; at++) {
        if (bucket_selection_ends_before(loader->selection, slice_of(l.last, l.last_size)))
            break;
        arena_reset(&page);
        l.page = NULL;
        rc = load_page(&l, snapshot->pages[at], &page, err);
        if (rc == 0 && loader->page_done)
            rc = loader->page_done(loader->ctx, (uint32_t)at, l.page, err);
    }
    series_close(&l.series);
    arena_done(&page);
    arena_done(&whole);
    return rc;
}

/* --- The container. --- */

int bucket_backup_settings(const struct bucket_series *series, const Rs__BucketSnapshotRef *ref,
                           struct arena *arena, Rs__ContainerConfig **ret_config,
                           const struct policy **ret_policy, struct error *err)
{
    const Rs__BucketSnapshot *snapshot = NULL;
    struct arena whole;
    struct series s;

    arena_init(&whole, SERIES_ARENA);
    int rc = series_open(&s, series, err);
    s.rereads = true;
    if (rc == 0)
        rc = series_get_record(&s, ref->id, &rs__bucket_snapshot__descriptor, &whole, &snapshot, err);
    if (rc == 0) {
        *ret_config = RECORD_UNPACK(arena, rs__container_config, pb_slice(snapshot->config));
        *ret_policy = object_service_policy(series->objects, slice_str(snapshot->policy));
        rc = *ret_config ? 0 : -ENOMEM;
    }
    series_close(&s);
    arena_done(&whole);
    return rc;
}

int bucket_backup_recreate(const struct bucket_series *series, const Rs__BucketSnapshotRef *snapshot,
                           bool *ret_policy_lost, struct error *err)
{
    Rs__ContainerConfig *config = NULL;
    const struct policy *policy = NULL;
    struct arena arena;

    arena_init(&arena, SERIES_ARENA);
    int rc = bucket_backup_settings(series, snapshot, &arena, &config, &policy, err);
    if (rc == 0) {
        *ret_policy_lost = policy == NULL;
        if (policy == NULL)
            policy = object_service_policy(series->objects, SLICE_NONE);
        rc = container_recreate(series->objects, series->record->container.data, config,
                                policy_current(policy), bucket_series_deadline(series), err);
    }
    arena_done(&arena);
    return rc;
}

int64_t bucket_series_deadline(const struct bucket_series *series)
{
    return env_now(object_service_env(series->objects)) + SERIES_STEP_MS * NS_PER_MS;
}
