/* proxy/backup/bucket/load.c - makes a container from a snapshot. */
#include <stdlib.h>

#include "base/bytes.h"
#include "base/task_each.h"
#include "proxy/backup/bucket/fetch.h"
#include "proxy/object/manifest.h"
#include "proxy/object/replication.h"
#include "proxy/object/stored.h"

enum {
    NAMES_AT_ONCE = 64,
    /* In memory, of the versions that are being placed. Half of it fills a link while the other half is written. */
    CHUNKS_BYTES = 96 * 1024 * 1024,
    MANIFEST_BYTES =
        CHUNKS_BYTES / 4, /* What a manifest counts as, since its segments may take a load of their own. */
    SEGMENTS_AT_ONCE = MANIFEST_BYTES / CHUNK_BYTES,
    AHEAD_BYTES = 48 * 1024 * 1024, /* Of the pages and packs that are read ahead. */
    AHEAD_SHARE =
        4, /* Nor more than this fraction of what was loaded, since the end of a turn wastes them. */
    AHEAD_PAGE_BYTES = 2 * 1024 * 1024 /* The least that a page counts as. */
};

/* A page that is read ahead, or a lost node. */
struct ahead {
    struct ahead *next;
    uint64_t last_page, bytes;
    struct fetches objects; /* The page, and then packs. */
    struct error lost;
};

struct bucket_loading {
    struct series series;
    struct container *container;
    const struct bucket_loader *loader;
    struct tree_cursor cursor;
    struct ahead *first, **end;
    uint64_t ahead_bytes, loaded_bytes;
    struct credit chunks;
    const Rs__BucketPage *page;
    uint8_t last[OBJECT_NAME_MAX]; /* The name that the page before ended with. */
    size_t last_size;
};

/* --- One version. --- */

struct reading {
    struct bucket_loading *loading;
    const Rs__BucketVersion *version;
    uint64_t given, asked; /* Chunks. */
    uint32_t spare;        /* The chunks beyond one that it has room for. */
    struct fetches chunks;
    bool damaged; /* The failure is the backup's, and not this cluster's. */
};

WAITS static int next_chunk(struct reading *r, struct slice *ret_bytes, struct error *err)
{
    const Rs__BucketData data = series_data_of(r->version);
    uint8_t id[BUCKET_ID_BYTES];

    if (r->chunks.first)
        fetches_drop_first(&r->chunks);
    if (r->spare) { /* Versions that wait for room go first. */
        r->spare--;
        credit_give(&r->loading->chunks, CHUNK_BYTES);
    }
    while (r->asked < series_data_objects(&data) &&
           (!r->chunks.count || credit_try(&r->loading->chunks, CHUNK_BYTES))) {
        uint64_t size = series_data_object(&r->loading->series, &data, r->asked++, id);

        r->spare += r->chunks.count > 0;
        int rc = fetches_add(&r->chunks, id, size, err);
        if (rc)
            return rc;
    }
    return r->chunks.first ? fetch_wait(r->chunks.first, ret_bytes, err) : 0;
}

WAITS static int read_packed(struct reading *r, struct slice *ret_bytes, struct error *err)
{
    const Rs__BucketVersion *v = r->version;
    struct fetch *fetch = fetches_find(&r->loading->first->objects, v->pack->id);
    struct slice pack = SLICE_NONE;
    int rc = fetch ? fetch_wait(fetch, &pack, err) : 0;

    if (pack.data && v->size <= pack.size && v->pack_offset <= pack.size - v->size)
        *ret_bytes = slice_of(pack.data + v->pack_offset, v->size);
    return rc;
}

WAITS static int next_bytes(void *ctx, struct slice *ret_bytes, struct error *err)
{
    struct reading *r = ctx;
    int rc = 0;

    *ret_bytes = SLICE_NONE;
    if (r->version->chunks.len && !r->version->pack)
        rc = next_chunk(r, ret_bytes, err);
    else if (r->given == 0 && r->version->pack)
        rc = read_packed(r, ret_bytes, err);
    else if (r->given == 0)
        *ret_bytes = pb_slice(r->version->data);
    r->given++;
    if (rc == 0 && ret_bytes->size == 0)
        rc = error_set(err, -E_CORRUPT, "its bytes end early");
    r->damaged = rc == -E_CORRUPT;
    if (rc == 0 && r->loading->loader->moved)
        r->loading->loader->moved(r->loading->loader->ctx, ret_bytes->size);
    return rc;
}

/* A delete marker stands in for a lost current version, since an older one would pass for current otherwise. */
WAITS static int place_marker(struct bucket_loading *l, const struct stored_version *lost, struct error *err)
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

static int open_version(struct reading *r, bool newest, struct arena *arena, struct bucket_version *ret,
                        struct error *err)
{
    const Rs__BucketVersion *entry = r->version;

    *ret = (struct bucket_version){
        .stored = {.name = pb_slice(entry->name),
                   .meta = RECORD_UNPACK(arena, rs__object_meta, pb_slice(entry->meta)),
                   .size = entry->size,
                   .expires_s = entry->expires_s},
        .source = {.next = next_bytes, .ctx = r},
        .newest = newest,
        .large = entry->large,
        .loading = r->loading};
    if (entry->parts.len)
        ret->stored.parts = RECORD_UNPACK(arena, rs__part_table, pb_slice(entry->parts));
    if (ret->stored.meta == NULL || (entry->parts.len && ret->stored.parts == NULL))
        return error_set(err, -ENOMEM, "out of memory");
    return 0;
}

WAITS static int load_version(struct bucket_loading *l, const Rs__BucketVersion *entry, bool newest,
                              struct arena *arena, struct error *err)
{
    struct reading r = {.loading = l, .version = entry};
    char text[VERSION_TEXT_MAX + 1] = "";
    struct bucket_version version;
    const struct stored_version *v = &version.stored;

    if (open_version(&r, newest, arena, &version, err))
        return -ENOMEM;
    uint64_t room = v->size < CHUNK_BYTES ? v->size : CHUNK_BYTES;
    if (manifest_kind(v->meta) != MANIFEST_NONE)
        room = MANIFEST_BYTES;
    int rc = credit_take(&l->chunks, room, TASK_FOREVER);
    if (rc)
        return rc;
    fetches_init(&r.chunks, &l->series);
    rc = l->loader->place(l->loader->ctx, &version, arena, err);
    fetches_done(&r.chunks);
    credit_give(&l->chunks, room + (uint64_t)r.spare * CHUNK_BYTES);
    if (!r.damaged && rc != -ENODATA)
        return rc;
    const char *id = arena_str(arena, version_text(v->meta, text));
    rc = id ? l->loader->lost(l->loader->ctx, v->name, id, err->text) : -ENOMEM;
    return rc == 0 && newest ? place_marker(l, v, err) : rc;
}

/* The newer versions of the name were in a page that is lost. */
WAITS static int hide_name(struct bucket_loading *l, const Rs__BucketVersion *entry, struct arena *arena,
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

/* --- The segments of a large object, which use their manifest's room. --- */

struct segment_visits {
    struct bucket_loading *loading;
    const Rs__BucketSegments *home;
    bucket_segment_visit *visit;
    void *ctx;
    int rc;
    struct error *err;
};

WAITS static void load_segment(void *arg, uint32_t at)
{
    struct segment_visits *visits = arg;
    struct reading r = {.loading = visits->loading, .version = visits->home->versions[at]};
    struct bucket_version segment;
    struct error err = {0};
    struct arena arena;

    if (visits->rc)
        return;
    arena_init(&arena, SERIES_ARENA);
    fetches_init(&r.chunks, &r.loading->series);
    int rc = open_version(&r, true, &arena, &segment, &err);
    if (rc == 0)
        rc = visits->visit(visits->ctx, visits->home, &segment, &arena, &err);
    fetches_done(&r.chunks);
    credit_give(&r.loading->chunks, (uint64_t)r.spare * CHUNK_BYTES);
    arena_done(&arena);
    if (visits->rc == 0 && r.damaged)
        visits->rc = error_set(visits->err, -ENODATA, "a segment in '%.*s' is damaged in the backup",
                               SLICE_ARG(pb_slice(visits->home->name)));
    else if (visits->rc == 0 && rc)
        visits->rc = error_set(visits->err, rc, "%s", err.text[0] ? err.text : error_text(rc));
}

int bucket_version_each_segment(const struct bucket_version *version, bucket_segment_visit *visit, void *ctx,
                                struct error *err)
{
    struct segment_visits visits = {.loading = version->loading, .visit = visit, .ctx = ctx, .err = err};

    for (size_t i = 0; visits.rc == 0 && version->large && i < version->large->n_homes; i++) {
        visits.home = version->large->homes[i];
        task_each(version->loading->series.env->sched, "segments", (uint32_t)visits.home->n_versions,
                  SEGMENTS_AT_ONCE, load_segment, &visits);
    }
    return task_cancelled() ? -ECANCELED : visits.rc;
}

/* --- Pages. --- */

static struct slice name_at(const struct bucket_loading *l, size_t at)
{
    return pb_slice(l->page->versions[at]->name);
}

/* Does nothing unless the name's versions begin at 'at'. */
WAITS static void load_name(void *arg, uint32_t at)
{
    struct bucket_loading *l = arg;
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
        series_keep_error(&l->series, rc, &err);
    }
}

WAITS static int ask_for_pack(struct ahead *page, const Rs__BucketData *data, struct error *err)
{
    if (!data || !data->is_pack || data->id.len != BUCKET_ID_BYTES || fetches_find(&page->objects, data->id))
        return 0;
    return fetches_add(&page->objects, data->id.data, data->size, err);
}

static bool is_static_manifest(const Rs__BucketVersion *entry, struct arena *arena)
{
    const Rs__ObjectMeta *meta =
        entry->pack ? RECORD_UNPACK(arena, rs__object_meta, pb_slice(entry->meta)) : NULL;

    return meta && meta->manifest;
}

WAITS static int load_page(struct bucket_loading *l, struct ahead *page, struct arena *arena,
                           struct error *err)
{
    struct slice plain = SLICE_NONE;
    int rc = page->objects.first ? fetch_wait(page->objects.first, &plain, &page->lost) : -E_CORRUPT;

    l->page = NULL;
    if (rc == -E_CORRUPT)
        return l->loader->lost(l->loader->ctx, SLICE_NONE, "", page->lost.text);
    if (rc)
        return error_set(err, rc, "%s", page->lost.text);
    if ((l->page = RECORD_UNPACK(arena, rs__bucket_page, plain)) == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    for (size_t i = 0; rc == 0 && i < l->page->n_versions; i++)
        if (bucket_selection_has(l->loader->selection, name_at(l, i)) &&
            (!l->loader->wants || is_static_manifest(l->page->versions[i], arena)))
            rc = ask_for_pack(page, l->page->versions[i]->pack, err);
    if (rc || l->page->n_versions == 0)
        return rc;
    rc = series_each(&l->series, (uint32_t)l->page->n_versions, NAMES_AT_ONCE, load_name, l, err);
    struct slice last = name_at(l, l->page->n_versions - 1);
    l->last_size = last.size <= sizeof l->last ? last.size : 0;
    memcpy(l->last, last.data, l->last_size);
    return rc;
}

/* --- Reading ahead. --- */

/* The packs of a page that is selected in part wait until the page shows which of them are needed. */
WAITS static int ask_for_page(struct bucket_loading *l, struct ahead *page, const Rs__BucketChild *child,
                              struct error *err)
{
    bool whole = !l->loader->wants && bucket_selection_has(l->loader->selection, pb_slice(child->first)) &&
                 bucket_selection_has(l->loader->selection, pb_slice(child->last));
    int rc = fetches_add(&page->objects, child->id.data, child->size, err);

    page->bytes = child->size;
    for (size_t i = 0; rc == 0 && whole && i < child->n_data; i++) {
        rc = ask_for_pack(page, child->data[i], err);
        page->bytes += child->data[i]->is_pack ? child->data[i]->size : 0;
    }
    if (tree_is_flat(child) && !whole) /* The selection may end in it. */
        page->bytes = AHEAD_BYTES;
    return rc;
}

/* As tree_seek(), past the children that the loader does not want. */
WAITS static int seek_wanted(struct bucket_loading *l, struct slice from, struct error *err)
{
    const struct bucket_loader *loader = l->loader;

    for (const Rs__BucketChild *child; loader->wants && (child = tree_peek(&l->cursor)) != NULL;) {
        if (!loader->wants(loader->ctx, child)) {
            tree_skip(&l->cursor);
            continue;
        }
        if (child->height == 0)
            return 0;
        int rc = tree_descend(&l->cursor, err);
        if (rc)
            return rc;
    }
    return tree_seek(&l->cursor, loader->first_page, from, err);
}

WAITS static int read_ahead(struct bucket_loading *l, struct slice from, struct error *err)
{
    for (; l->ahead_bytes < AHEAD_BYTES && l->ahead_bytes <= l->loaded_bytes / AHEAD_SHARE;
         from = SLICE_NONE) {
        struct error why = {0};
        int rc = seek_wanted(l, from, &why);
        const Rs__BucketChild *child = tree_peek(&l->cursor);

        if (rc && rc != -E_CORRUPT)
            return error_set(err, rc, "%s", why.text[0] ? why.text : error_text(rc));
        if (child == NULL || bucket_selection_ends_before(l->loader->selection, pb_slice(child->first)))
            return 0;
        struct ahead *page = malloc(sizeof *page);
        if (page == NULL)
            return error_set(err, -ENOMEM, "out of memory");
        *page = (struct ahead){.last_page = l->cursor.page + child->pages - 1, .lost = why};
        fetches_init(&page->objects, &l->series);
        *l->end = page;
        l->end = &page->next;
        if (rc == 0 && child->id.len == BUCKET_ID_BYTES && (rc = ask_for_page(l, page, child, err)) != 0)
            return rc;
        page->bytes = page->bytes > AHEAD_PAGE_BYTES ? page->bytes : AHEAD_PAGE_BYTES;
        l->ahead_bytes += page->bytes;
        tree_skip(&l->cursor);
    }
    return 0;
}

WAITS static void drop_page(struct bucket_loading *l)
{
    struct ahead *page = l->first;

    l->first = page->next;
    if (l->first == NULL)
        l->end = &l->first;
    l->ahead_bytes -= page->bytes;
    l->loaded_bytes += page->bytes;
    fetches_done(&page->objects);
    free(page);
}

int bucket_backup_load(const struct bucket_series *series, const Rs__BucketSnapshotRef *ref,
                       struct container *container, const struct bucket_loader *loader, struct error *err)
{
    struct bucket_loading l = {.container = container, .loader = loader, .end = &l.first};
    struct slice from = loader->first_page ? SLICE_NONE : loader->selection.prefix;
    struct arena arena;

    arena_init(&arena, SERIES_ARENA);
    credit_init(&l.chunks, CHUNKS_BYTES, TASKS_MAX);
    int rc = series_open(&l.series, series, err);
    l.series.rereads = true;
    l.series.reread_until = loader->expects_damage ? env_now(l.series.env) : 0;
    if (rc == 0)
        rc = tree_open(&l.cursor, &l.series, ref->id, err);
    l.last_size = loader->last_name.size <= sizeof l.last ? loader->last_name.size : 0;
    slice_put(l.last, slice_of(loader->last_name.data, l.last_size));
    while (rc == 0 && !bucket_selection_ends_before(loader->selection, slice_of(l.last, l.last_size))) {
        if ((rc = read_ahead(&l, from, err)) != 0 || l.first == NULL)
            break;
        from = SLICE_NONE;
        arena_reset(&arena);
        rc = load_page(&l, l.first, &arena, err);
        if (rc == 0 && loader->page_done)
            rc = loader->page_done(loader->ctx, (uint32_t)l.first->last_page, l.page, err);
        drop_page(&l);
    }
    while (l.first)
        drop_page(&l);
    tree_close(&l.cursor);
    series_close(&l.series);
    arena_done(&arena);
    return rc;
}

/* --- The container. --- */

int bucket_backup_settings(const struct bucket_series *series, const Rs__BucketSnapshotRef *ref,
                           struct arena *arena, Rs__ContainerConfig **ret_config,
                           const struct policy **ret_policy, struct error *err)
{
    Rs__BucketSnapshot *snapshot = NULL;
    struct arena whole;
    struct series s;

    arena_init(&whole, SERIES_ARENA);
    int rc = series_open(&s, series, err);
    s.rereads = true;
    if (rc == 0)
        rc = tree_read_snapshot(&s, ref->id, &whole, &snapshot, err);
    if (rc == 0) {
        *ret_config = RECORD_UNPACK(arena, rs__container_config, pb_slice(snapshot->config));
        *ret_policy = object_service_policy(series->objects, slice_str(snapshot->policy));
        rc = *ret_config ? 0 : -ENOMEM;
    }
    series_close(&s);
    arena_done(&whole);
    return rc;
}

int bucket_backup_policy(const struct bucket_series *series, const Rs__BucketSnapshotRef *ref,
                         struct arena *arena, const char **ret_name, struct error *err)
{
    Rs__BucketSnapshot *snapshot = NULL;
    struct series s;
    int rc = series_open(&s, series, err);

    if (rc == 0)
        rc = tree_read_snapshot(&s, ref->id, arena, &snapshot, err);
    if (rc == 0)
        *ret_name = snapshot->policy;
    series_close(&s);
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
