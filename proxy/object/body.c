/* proxy/object/body.c - the bytes of objects.
 *
 * They are inline, or blobs that the row names, or, of a multipart object, blobs that its part table names (and the rows
 * of its group own). The table is loaded once; the extents of all parts make one sequence, so that no gap arises between
 * parts. A blob reader gets a window of it, which begins at the extent of the next byte, and ends where a span skips
 * bytes of a blob. Encrypted bytes go on to unseal.c, which says which stored bytes a range needs. */
#include <stdlib.h>

#include "base/budget.h"
#include "base/schedule/flow.h"
#include "proxy/object/seal.h"
#include "proxy/object/share.h"
#include "proxy/object/upload.h"
#include "storage/blob/blob_cache.h"
#include "storage/device/mutant.h"

enum {
    BODY_CACHED_MAX = 32 * 1024 * 1024,         /* A larger object would push many others out of the cache. */
    BODY_WINDOW = 512,                          /* Extents of one reader: 32 GiB, or 512 small parts. */
    BODY_TABLE_ARENA = 64 * 1024 * 1024         /* A table of UPLOAD_TABLE_BYTES_MAX unpacked, and its extents. */
};

/* --- The part table. --- */

/* The bytes of a run of extents, at most 'max', into the arena. */
WAITS static int read_all(struct object_service *s, Rs__Extent *const *extents, size_t count, uint64_t max,
                          int64_t deadline, struct arena *arena, struct slice *ret_bytes, struct error *err)
{
    struct blob_reader *reader = NULL;
    uint64_t            size = 0, at = 0;
    uint8_t            *bytes;
    int                 rc;

    for (size_t i = 0; i < count; i++)
        size += extents[i]->size;
    bytes = size <= max ? arena_alloc(arena, size + 1) : NULL;
    if (!bytes)
        return error_set(err, size > max ? -E_CORRUPT : -ENOMEM, "the part table is too long");
    rc = blob_reader_new(s->options.blobs, extents, count, 0, size, deadline, &reader, err);
    while (rc == 0 && at < size) {
        struct buf_part part = { 0 };

        rc = blob_read(reader, &part, err);
        if (rc == 0 && (part.size == 0 || part.size > size - at))
            rc = error_set(err, -E_CORRUPT, "the part table is cut off");
        if (rc == 0)
            memcpy(bytes + at, buf_part_slice(&part).data, part.size);
        at += part.size;
        buf_unref(part.buf);
    }
    blob_reader_free(reader);
    if (rc == 0)
        *ret_bytes = slice_of(bytes, size);
    return rc;
}

/* A long table is a part row of its own. */
WAITS static int table_row(struct object_service *s, const struct object *o, int64_t deadline, struct arena *arena,
                           struct slice *ret_bytes, struct error *err)
{
    struct row_name  name;
    struct row_state row;
    struct held      held;
    int              rc = held_container(s, o->shard, o->policy, (struct ballot) { 0, 0 }, &held, err);

    if (rc)
        return rc;
    rc = row_read(s->options.rows, &held.shard,
                  name_part(&name, o->meta->upload.data, 0, o->meta->table_suffix.data), ROW_META, deadline, arena, &row,
                  err);
    held_drop(&held);
    if (rc)
        return rc;
    if (!row.exists)   /* The object was deleted since it was read. */
        return error_set(err, -ENOENT, "the object's part table is gone");
    return read_all(s, row.value->extents, row.value->n_extents, UPLOAD_TABLE_BYTES_MAX, deadline, arena, ret_bytes, err);
}

WAITS int table_read(struct object_service *s, const struct object *o, int64_t deadline, struct arena *arena,
                     Rs__PartTable **ret_table, struct error *err)
{
    struct slice   bytes = pb_slice(o->value->data);
    Rs__PartTable *table;
    int            rc = 0;

    if (o->meta->upload.len != UPLOAD_ID_BYTES)
        return error_set(err, -EINVAL, "the object has no parts");
    if (value_is_shared(o->value))
        return share_parts(s, o, deadline, arena, ret_table, err);
    if (o->meta->table_suffix.len == PART_SUFFIX_BYTES)
        rc = table_row(s, o, deadline, arena, &bytes, err);
    if (rc)
        return rc;
    table = RECORD_UNPACK(arena, rs__part_table, bytes);
    if (!table)
        return error_set(err, -E_CORRUPT, "the object's part table can't be read");
    *ret_table = table;
    return 0;
}

int object_parts(struct object_service *s, const struct object *o, int64_t deadline, struct arena *arena,
                 Rs__PartTable **ret_table, struct error *err)
{
    Rs__PartTable *table = NULL;
    struct arena   scratch;

    arena_init(&scratch, BODY_TABLE_ARENA);
    int rc = table_read(s, o, deadline, &scratch, &table, err);
    if (rc == 0) {
        for (size_t i = 0; i < table->n_parts; i++) {
            table->parts[i]->n_extents = table->parts[i]->suffix.len = 0;
            table->parts[i]->encryption = NULL;
        }
        *ret_table = record_copy(arena, &table->base);
        rc = *ret_table ? 0 : error_set(err, -ENOMEM, "out of memory");
    }
    arena_done(&scratch);
    return rc;
}

/* --- Streaming. --- */

/* A blob reader goes on from the end of one blob to the start of the next. */
static bool follows_on(const struct object_body *body, size_t at)
{
    const Rs__Extent *before = body->extents[at - 1];

    return before->offset + before->size == body->blobs[at - 1]->size && body->extents[at]->offset == 0;
}

/* Opens a reader for the next window of extents. */
WAITS static int body_renew(struct object_body *body, struct error *err)
{
    struct object_service *s = body->service;
    uint64_t               start = 0, end;
    size_t                 first = 0, count = 0;

    if (body->reader)
        body->reader = blob_reader_free(body->reader);
    while (first < body->extent_count && start + body->extents[first]->size <= body->at)
        start += body->extents[first++]->size;
    for (end = start; first + count < body->extent_count && count < BODY_WINDOW && end < body->end; count++) {
        if (count > 0 && !follows_on(body, first + count))
            break;
        end += body->extents[first + count]->size;
    }
    if (end > body->end)
        end = body->end;
    if (end <= body->at)
        return error_set(err, -E_CORRUPT, "the object's blobs end before it does");
    body->window_end = end;
    task_set_flow(flow_of_request(task_flow(), end - body->at));
    int rc = blob_reader_new(s->options.blobs, body->blobs + first, count, body->extents[first]->offset + body->at - start,
                             end - body->at, body->deadline, &body->reader, err);
    if (rc == 0 && body->object && body->object->cacheable && body->object->size <= BODY_CACHED_MAX)
        blob_reader_use_cache(body->reader);
    return rc;
}

/* The extents that have the stored bytes still to be read. */
static void pin(struct object_body *body)
{
    uint64_t start = 0, end;
    size_t   first = 0, count = 0;

    while (first < body->extent_count && start + body->extents[first]->size <= body->at)
        start += body->extents[first++]->size;
    for (end = start; first + count < body->extent_count && end < body->end; count++)
        end += body->extents[first + count]->size;
    if (!mutant(MUTANT_READ_UNPINNED))
        blob_pin(body->service->options.blobs, &body->pin, body->blobs + first, count);
}

static int resolve_spans(struct object_body *body)
{
    Rs__Extent **merged = NULL;
    size_t       plain = 0;

    body->blobs = body->extents;
    while (plain < body->extent_count && !blob_is_span(body->extents[plain]))
        plain++;
    if (plain == body->extent_count)
        return 0;
    int rc = share_merge_spans(body->extents, body->extent_count, &body->table, &merged, &body->extent_count);
    if (rc)
        return rc;
    Rs__Extent **blobs = arena_array(&body->table, Rs__Extent *, body->extent_count);
    if (!blobs)
        return -ENOMEM;
    for (size_t i = 0; rc == 0 && i < body->extent_count; i++) {
        blobs[i] = merged[i];
        if (!blob_is_span(merged[i]))
            continue;
        blobs[i] = arena_new(&body->table, Rs__Extent);
        rc = blobs[i] ? blob_of_span(merged[i], blobs[i]) : -ENOMEM;
    }
    body->extents = merged;
    body->blobs = blobs;
    return rc;
}

WAITS static int begin_reading(struct object_body *body, struct error *err)
{
    int rc = resolve_spans(body);

    if (rc)
        return error_set(err, rc, "the blobs that the object's parts share: %s", error_text(rc));
    pin(body);
    return body_renew(body, err);
}

WAITS static int open_shared(struct object_body *body, struct error *err)
{
    struct blob_share share;
    int               rc;

    rc = share_read(body->service, body->extents[0], body->deadline, &body->table, &share, err);
    if (rc)
        return rc;
    body->extents = share.extents;
    body->extent_count = share.count;
    return 0;
}

WAITS static int open_parts(struct object_body *body, Rs__PartTable **ret_table, struct error *err)
{
    Rs__PartTable *table;
    Rs__Extent   **extents;
    size_t         count = 0;
    int            rc;

    rc = table_read(body->service, body->object, body->deadline, &body->table, &table, err);
    if (rc)
        return rc;
    for (size_t i = 0; i < table->n_parts; i++)
        count += table->parts[i]->n_extents;
    extents = arena_array(&body->table, Rs__Extent *, count + 1);
    if (!extents)
        return error_set(err, -ENOMEM, "out of memory");
    count = 0;
    for (size_t i = 0; i < table->n_parts; i++)
        for (size_t e = 0; e < table->parts[i]->n_extents; e++)
            extents[count++] = table->parts[i]->extents[e];
    body->extents = extents;
    body->extent_count = count;
    *ret_table = table;
    return 0;
}

/* Bytes of the row itself, as they are stored. */
static int open_inline(struct object_body *body, const struct object *o, uint64_t offset, uint64_t size,
                       struct error *err)
{
    if (o->value->data.len != o->value->size || offset > o->value->size || size > o->value->size - offset)
        return error_set(err, -E_CORRUPT, "an inline object has %zu bytes in place of %llu",
                         (size_t)o->value->data.len, (unsigned long long)o->value->size);
    body->inline_rest = slice_of(o->value->data.data + offset, (size_t)size);
    return 0;
}

WAITS static int body_open(struct object_service *s, const struct object *o, uint64_t offset, uint64_t size,
                           int64_t deadline, struct object_body *body, struct error *err)
{
    Rs__PartTable *table = NULL;
    bool           parts = o->meta->upload.len > 0;
    int            rc = 0;

    memset(body, 0, sizeof *body);
    if (offset > o->size || size > o->size - offset)
        return error_set(err, -ERANGE, "the range passes the object's end");
    if (size == 0)
        return 0;
    arena_init(&body->table, BODY_TABLE_ARENA);
    body->service = s;
    body->object = o;
    body->deadline = deadline;
    body->extents = o->value->extents;
    body->extent_count = o->value->n_extents;
    if (value_is_shared(o->value))
        rc = open_shared(body, err);
    else if (parts)
        rc = open_parts(body, &table, err);
    if (rc == 0 && o->meta->encryption)   /* From here on: which stored bytes. */
        rc = unseal_new(s, o, table, offset, size, &body->unseal, &offset, &size, err);
    if (rc)
        return rc;
    if (!parts && o->value->n_extents == 0)
        return open_inline(body, o, offset, size, err);
    if (size > BUDGET_SMALL_BYTES && !budget_admits_transfer(task_flow().project))
        return error_set(err, -E_OVERLOAD, "too many transfers are in progress");
    body->at = offset;
    body->end = offset + size;
    return begin_reading(body, err);
}

int object_body_open(struct object_service *s, const struct object *o, uint64_t offset, uint64_t size,
                     int64_t deadline, struct object_body *body, struct error *err)
{
    int rc = body_open(s, o, offset, size, deadline, body, err);

    if (rc)
        object_body_close(body);
    return rc;
}

WAITS int body_open_stored(struct object_service *s, Rs__Extent *const *extents, size_t count, uint64_t offset, uint64_t size,
                           int64_t deadline, struct object_body *body, struct error *err)
{
    *body = (struct object_body) { .service = s, .deadline = deadline, .extents = extents, .extent_count = count, .at = offset,
                                   .end = offset + size };
    arena_init(&body->table, BODY_TABLE_ARENA);
    int rc = count && extent_is_copy(extents[0]) ? open_shared(body, err) : 0;

    return rc || size == 0 ? rc : begin_reading(body, err);
}

/* The next stored bytes. */
WAITS static int stored_next(void *ctx, struct slice *ret_bytes, struct error *err)
{
    struct object_body *body = ctx;
    int                 rc;

    if (!body->reader) {
        *ret_bytes = body->inline_rest;
        body->inline_rest = SLICE_NONE;
        return 0;
    }
    body->part.buf = buf_unref(body->part.buf);
    body->part.size = 0;
    if (body->at < body->end && body->at >= body->window_end) {
        rc = body_renew(body, err);
        if (rc)
            return rc;
    }
    rc = blob_read(body->reader, &body->part, err);
    if (rc)
        return rc;
    *ret_bytes = buf_part_slice(&body->part);
    body->at += body->part.size;
    return 0;
}

int object_body_next(struct object_body *body, struct slice *ret_bytes, struct error *err)
{
    return body->unseal ? unseal_next(body->unseal, stored_next, body, ret_bytes, err)
                        : stored_next(body, ret_bytes, err);
}

void object_body_close(struct object_body *body)
{
    blob_unpin(&body->pin);
    buf_unref(body->part.buf);
    if (body->reader)
        blob_reader_free(body->reader);
    unseal_free(body->unseal);
    arena_done(&body->table);
    memset(body, 0, sizeof *body);
}
