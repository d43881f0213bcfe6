/* Versions that keep the ID which another cluster gave them, and walks over the versions of a name. */
#include "proxy/object/manifest.h"
#include "proxy/object/replication.h"
#include "proxy/object/version.h"

enum { FIRST_PAGE = 16, PAGE = 128 };

struct version_ref replica_ref(const Rs__ObjectMeta *meta)
{
    struct version_ref ref = {.given = true, .null_version = meta_is_null(meta)};

    meta_key(meta, ref.id);
    return ref;
}

void replica_id(const Rs__ObjectMeta *meta, uint8_t ret_id[VERSION_BYTES])
{
    meta_key(meta, ret_id);
}

/* --- Placing a replica --- */

/* The version is here already. Only a Swift POST can have changed it since. */
WAITS static int refresh(struct name_work *w, struct slice row, const struct head *found,
                         const Rs__ObjectMeta *meta, struct error *err)
{
    Rs__RowValue value = *found->row.value;
    Rs__ObjectMeta now = *found->meta;

    if (now.delete_marker != meta->delete_marker ||
        (meta_is_replica(&now) && !slice_equal(pb_slice(now.etag), pb_slice(meta->etag))))
        return error_set(err, -E_CONFLICT, "another version has this ID");
    if (meta->modified_us <= now.modified_us || manifest_kind(&now) != MANIFEST_NONE)
        return 0;
    if (lock_check_delete(w->service, &now, false, NULL) != 0)
        return error_set(err, -EPERM, "the metadata of a locked version cannot be changed");
    now.modified_us = meta->modified_us;
    now.content_type = meta->content_type;
    now.meta = meta->meta;
    now.n_meta = meta->n_meta;
    now.headers = meta->headers;
    now.n_headers = meta->n_headers;
    return head_swap_row(w, row, found, &value, &now, err);
}

static int order(const struct head *head, const Rs__ObjectMeta *meta)
{
    uint8_t key[VERSION_BYTES];

    if (!head->meta)
        return 1;
    meta_key(head->meta, key);
    return memcmp(meta->version.data, key, VERSION_BYTES);
}

int replica_place(struct name_work *w, const struct head *head, const Rs__RowValue *value,
                  const Rs__ObjectMeta *meta, bool *ret_placed, struct error *err)
{
    struct head own = {.read_at = head->read_at}, now;
    struct row_name name;
    struct slice row = name_version(&name, w->name, meta->version.data);

    *ret_placed = true;
    if (order(head, meta) == 0)
        return refresh(w, w->name, head, meta, err);
    int rc = row_read(w->service->options.rows, &w->held.shard, row, ROW_FULL, w->deadline, &w->arena,
                      &own.row, err);
    if (rc)
        return rc;
    if (!own.row.exists && own.row.ballot.time)
        return error_set(err, -EIDRM, "this version was deleted");
    if (order(head, meta) > 0) {
        *ret_placed = false;
        return 0;
    }
    if (own.row.exists) {
        own.meta = RECORD_UNPACK(&w->arena, rs__object_meta, pb_slice(own.row.value->meta));
        rc = own.meta ? version_stays(w, head, own.meta, err) : -E_CORRUPT;
        if (rc == 0)
            rc = refresh(w, row, &own, meta, err);
    } else {
        Rs__RowValue noncurrent = *value;
        Rs__ObjectMeta copy = *meta;
        noncurrent.counted = false;
        noncurrent.expires_s = 0;
        rc = head_swap_row(w, row, &own, &noncurrent, &copy, err);
    }
    /* If the head was deleted meanwhile, its deleter may have missed this row, which then has to become the head. */
    if (rc == 0)
        rc = head_read(w, ROW_META, &now, err);
    if (rc)
        return rc;
    return order(&now, meta) > 0 || now.meta->dying ? -EAGAIN : 0;
}

/* --- Walking --- */

static bool is_noncurrent(const Rs__ObjectMeta *meta, const Rs__ObjectMeta *head)
{
    uint8_t key[VERSION_BYTES], head_key[VERSION_BYTES];

    meta_key(meta, key);
    meta_key(head, head_key);
    if (memcmp(key, head_key, VERSION_BYTES) == 0)
        return false;
    return !meta->null_version || slice_equal(pb_slice(head->null_key), slice_of(key, VERSION_BYTES));
}

WAITS static int each_noncurrent(struct name_work *w, const Rs__ObjectMeta *head,
                                 bool (*visit)(void *ctx, const Rs__ObjectMeta *meta), void *ctx,
                                 struct error *err)
{
    struct row_name prefix, after;
    struct row_range range = {
        .limit = FIRST_PAGE, .uncounted = true, .prefix = name_versions(&prefix, w->name)};
    struct row_page page = {.more = true};
    struct arena arena;
    int rc = 0;

    arena_init(&arena, (size_t)4 * ARENA_LIMIT_DEFAULT);
    while (rc == 0 && page.more) {
        arena_reset(&arena);
        rc = row_list(w->service->options.rows, &w->held.shard, &range, w->deadline, &arena, &page, err);
        if (rc || page.count == 0)
            break;
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            Rs__ObjectMeta *meta =
                RECORD_UNPACK(&arena, rs__object_meta, pb_slice(page.entries[i].value->meta));
            if (!meta)
                rc = error_set(err, -E_CORRUPT, "a version's metadata can't be read");
            else if (is_noncurrent(meta, head) && !visit(ctx, meta))
                page = (struct row_page){0};
        }
        if (page.count) {
            struct slice last = page.entries[page.count - 1].name;
            slice_put(after.bytes, last);
            range.after = slice_of(after.bytes, last.size);
        }
        range.limit = PAGE;
    }
    arena_done(&arena);
    return rc;
}

int object_each_version(struct object_service *service, struct container *container, struct slice name,
                        const Rs__ObjectMeta *current, bool (*visit)(void *ctx, const Rs__ObjectMeta *meta),
                        void *ctx, int64_t deadline, struct error *err)
{
    struct name_work w;
    struct head head = {0};
    int rc = work_begin(&w, service, container, name, deadline, err);

    if (rc)
        return rc;
    if (!current) {
        rc = head_read(&w, ROW_META, &head, err);
        current = head.meta;
    }
    if (rc == 0 && current && visit(ctx, current))
        rc = each_noncurrent(&w, current, visit, ctx, err);
    work_end(&w);
    return gone_is_stale(rc);
}
