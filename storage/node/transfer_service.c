/* The replica's side of storage/row/row_transfer.h: the source exports rows, and the target installs them. */
#include "storage/node/transfer_service.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "storage/device/mutant.h"
#include "storage/node/bulk_service.h"
#include "storage/row/row_store_private.h"
#include "storage/row/row_transfer.h"

enum {
    LOG_BYTES = 256 * 1024,  /* Of the log that one export reads. */
    SCAN_BYTES = 256 * 1024, /* Of a page without its inline data. Any single row fits. */
    RECENT_NAMES = 4096,     /* Slots that keep a busy row from being sent many times. */
    ARENA_BYTES = 32 * 1024 * 1024
};

static struct ballot config_of(const Rs__RowPlace *place)
{
    return (struct ballot){place->config_time, place->config_node};
}

WAITS static int admit(struct row_store *store, const Rs__RowPlace *place, struct shard_state *ret_state)
{
    int rc = shard_admit(store, place->shard.data, config_of(place), true, ret_state);

    return rc ? rc : row_epoch_left(store, place->replicas, place->shard.data, place->epoch);
}

/* --- Exports. --- */

struct export
{
    struct row_store *store;
    const Rs__RowExportRequest *request;
    Rs__RowExportReply *reply;
    struct arena *reply_arena;
    struct arena arena;
    Rs__RowCopy *rows[2 * ROW_COPIES_MAX];
    size_t count, bytes;
    struct slice recent[RECENT_NAMES];
};

static int add_row(struct export *e, struct slice name, const struct row_head *head, struct slice data)
{
    Rs__RowCopy *row = record_new(&e->arena, &rs__row_copy__descriptor);

    if (!row)
        return -E_OVERLOAD;
    row->name = pb_data(name);
    row->time = head->accepted.time;
    row->node = head->accepted.node;
    row->digest_meta = head->digest.meta;
    row->digest_data = head->digest.data;
    row->flags = head->flags;
    row->size = head->size;
    row->expires_s = head->expires_s;
    row->meta = pb_data(head->meta);
    row->data = pb_data(data);
    assert(e->count < sizeof e->rows / sizeof(Rs__RowCopy *));
    e->rows[e->count++] = row;
    e->bytes += row_copy_size(row);
    return 0;
}

WAITS static int read_row(struct export *e, struct slice name)
{
    const Rs__RowPlace *place = e->request->place;
    struct row_found found;
    int rc = row_store_read(e->store, place->shard.data, name, ROW_FULL, config_of(place), true, &e->arena,
                            &found);

    return rc || ballot_is_zero(found.head.accepted) ? rc : add_row(e, name, &found.head, found.data);
}

/* Later names need no copy yet, since their page is read after this change. */
static bool was_scanned(const Rs__RowExportRequest *request, struct slice name)
{
    struct slice end = pb_slice(request->position.len ? request->position : request->to);

    return slice_compare(name, pb_slice(request->from)) >= 0 &&
           (end.size == 0 || slice_compare(name, end) < 0);
}

/* All names were logged before the first of them is read, so one read covers them all. */
static bool is_repeated(struct export *e, struct slice name)
{
    struct slice *slot = &e->recent[XXH3_64bits(name.data, name.size) % RECENT_NAMES];
    bool repeated = slice_equal(*slot, name);

    *slot = name;
    return repeated;
}

WAITS static int export_changes(struct export *e, int64_t deadline)
{
    const Rs__RowExportRequest *request = e->request;
    struct slice log;
    size_t at = 0;
    int rc = row_store_await_logs(e->store, deadline);

    if (rc == 0)
        rc = row_change_log_read(e->store->exports, request->place->shard.data,
                                 (struct row_log_position){request->log, request->since}, &log);
    if (rc)
        return rc;
    struct slice names =
        arena_dup(&e->arena, slice_of(log.data, log.size < LOG_BYTES ? log.size : LOG_BYTES));
    if (!names.data)
        return -E_OVERLOAD;
    while (rc == 0 && at + 2 <= names.size && at + 2 + get_u16be(names.data + at) <= names.size &&
           e->count < ROW_COPIES_MAX && e->bytes < ROW_COPIES_BYTES) {
        struct slice name = slice_of(names.data + at + 2, get_u16be(names.data + at));

        at += 2 + name.size;
        if (was_scanned(request, name) && !is_repeated(e, name) && !mutant(MUTANT_PIECE_LOG_IGNORED))
            rc = read_row(e, name);
    }
    e->reply->log = request->log;
    e->reply->since = request->since + at;
    e->reply->behind = at < log.size;
    return rc;
}

struct page {
    struct arena *arena;
    struct row_range_entry entry[ROW_COPIES_MAX];
    struct slice data[ROW_COPIES_MAX]; /* Filled on a worker thread, like the following. */
    size_t count, at, bytes;
};

/* Ends the page where its data becomes too much. */
static bool take_data(void *arg, struct slice key, struct slice value)
{
    struct page *page = arg;
    struct slice name = slice_of(key.data + 1 + SHARD_ID_BYTES, key.size - 1 - SHARD_ID_BYTES);

    while (page->at < page->count && slice_compare(page->entry[page->at].name, name) < 0)
        page->at++;
    if (page->at == page->count)
        return false;
    if (slice_equal(page->entry[page->at].name, name)) {
        page->data[page->at] = arena_dup(page->arena, value);
        page->bytes += value.size;
    }
    return page->bytes < ROW_EXPORT_PAGE_BYTES;
}

/* One scan instead of a lookup for each row, which would also push clients' rows out of the cache. */
WAITS static int scan_data(const struct export *e, struct page *page)
{
    const uint8_t *shard = e->request->place->shard.data;
    struct row_key first, last;
    bool any = false;

    for (size_t i = 0; i < page->count; i++)
        any = any || page->entry[i].digest.data;
    if (!any)
        return 0;
    struct slice from = row_key_make(&first, ROW_KEY_DATA, shard, page->entry[0].name);
    row_key_make(&last, ROW_KEY_DATA, shard, page->entry[page->count - 1].name);
    last.bytes[last.size++] = 0;
    return kv_scan(e->store->device->kv, from, slice_of(last.bytes, last.size), false, take_data, page);
}

/* A tombstone's value is not in the scan, and a row may have changed between the two scans. */
WAITS static int export_entry(struct export *e, const struct row_range_entry *entry, struct slice data)
{
    bool whole = entry->meta.size && row_digest_equal(row_digest_of(entry->meta, data), entry->digest);
    const Rs__RowValue *value = whole ? RECORD_UNPACK(&e->arena, rs__row_value, entry->meta) : NULL;

    if (!value)
        return read_row(e, entry->name);
    struct row_head head = {.accepted = entry->ballot,
                            .digest = entry->digest,
                            .flags = entry->flags,
                            .size = value->size,
                            .expires_s = value->expires_s,
                            .meta = entry->meta};
    return add_row(e, entry->name, &head, data);
}

static uint64_t digest_page(const struct page *page, size_t count)
{
    uint64_t digest = 0;

    for (const struct row_range_entry *entry = page->entry; entry < page->entry + count; entry++)
        digest ^= row_head_hash(&(struct row_head){.accepted = entry->ballot, .digest = entry->digest},
                                entry->name);
    return digest;
}

static int end_page_after(struct export *e, struct slice name)
{
    struct slice copy = arena_dup(e->reply_arena, name);

    /* With the NUL that follows a copy, it is the next name. */
    e->reply->next = pb_data(slice_of(copy.data, copy.size + 1));
    return copy.data ? 0 : -E_OVERLOAD;
}

WAITS static int scan_page(struct export *e, struct page *page)
{
    const Rs__RowExportRequest *request = e->request;
    struct row_scan scan = {.shard = request->place->shard.data,
                            .from = pb_slice(request->position),
                            .to = pb_slice(request->page_end.len ? request->page_end : request->to),
                            .meta = true,
                            .uncounted = true,
                            .tombstones = true,
                            .limit = request->limit,
                            .out = arena_alloc(&e->arena, SCAN_BYTES),
                            .out_capacity = SCAN_BYTES};
    int rc = scan.out ? row_store_scan(e->store, &scan) : -E_OVERLOAD;

    for (size_t at = 0; rc == 0 && at < scan.out_size; page->count++) {
        assert(page->count < request->limit); /* With 'tombstones', every entry counts towards it. */
        rc = row_range_entry_decode(slice_of(scan.out, scan.out_size), &at, &page->entry[page->count]);
    }
    return rc == 0 && scan.more ? end_page_after(e, slice_of(scan.upto, scan.upto_size)) : rc;
}

WAITS static int export_page(struct export *e)
{
    const Rs__RowExportRequest *request = e->request;
    struct page *page = arena_new(&e->arena, struct page);
    size_t before = e->bytes, sent = 0;
    int rc = page ? scan_page(e, page) : -E_OVERLOAD;

    if (rc || (request->compare && digest_page(page, page->count) == request->digest))
        return rc;
    page->arena = &e->arena;
    rc = scan_data(e, page);
    for (; rc == 0 && sent < page->count && e->bytes - before < ROW_EXPORT_PAGE_BYTES; sent++)
        rc = export_entry(e, &page->entry[sent], page->data[sent]);
    e->reply->digest = digest_page(page, sent);
    return rc == 0 && sent < page->count ? end_page_after(e, page->entry[sent - 1].name) : rc;
}

WAITS static int export_rows(struct export *e, const struct rpc_request *call, struct rpc_message *reply)
{
    const Rs__RowExportRequest *request = e->request;
    const uint8_t *shard = request->place->shard.data;
    uint32_t size;

    if (request->log == 0) {
        struct row_log_position end = {0};
        int rc = row_change_log_open(&e->store->exports, e->store->env, shard, &end);

        e->reply->log = end.log;
        e->reply->since = end.at;
        return rc;
    }
    int rc = export_changes(e, call->deadline);
    if (rc == 0 && request->limit)
        rc = export_page(e);
    /* Counted along with the copy, the sums are right from the moment when the range is another piece's. */
    if (rc == 0 && request->limit && request->split)
        rc = row_surplus_count(e->store, shard, pb_slice(request->from), pb_slice(request->position));
    if (rc || e->count == 0)
        return rc;
    struct buf *buf = row_copies_pack(e->rows, e->count, &size);
    rc = buf ? rpc_message_add(reply, buf, 0, size) : -E_OVERLOAD;
    buf_unref(buf);
    return rc;
}

static bool export_valid(const Rs__RowExportRequest *request)
{
    return request && bulk_place_valid(request->place) && request->from.len > 0 &&
           request->from.len <= ROW_NAME_MAX && request->to.len <= ROW_NAME_MAX &&
           request->position.len <= ROW_NAME_MAX + 1 && request->page_end.len <= ROW_NAME_MAX + 1 &&
           request->limit <= ROW_COPIES_MAX && (request->limit == 0 || request->position.len > 0);
}

WAITS static int on_export(void *ctx, const struct rpc_request *call, struct rpc_message *reply,
                           struct error *err)
{
    const Rs__RowExportRequest *request = (const Rs__RowExportRequest *)call->message->head;
    Rs__RowExportReply *body = record_new(&reply->arena, &rs__row_export_reply__descriptor);
    struct shard_state state = {0};
    struct row_store *store;

    if (!export_valid(request))
        return error_set(err, -E_LIMIT, "malformed row export");
    int rc =
        body ? bulk_enter_place(ctx, request->device, request->place, call->deadline, &store) : -E_OVERLOAD;
    if (rc)
        return rc;
    struct export *e = calloc(1, sizeof *e);
    rc = e ? admit(store, request->place, &state) : -E_OVERLOAD;
    if (rc == 0) {
        e->store = store;
        e->request = request;
        e->reply = body;
        e->reply_arena = &reply->arena;
        arena_init(&e->arena, ARENA_BYTES);
        rc = export_rows(e, call, reply);
        arena_done(&e->arena);
    }
    /* Rows may have been forgotten while they were read. */
    rc = rc ? rc : admit(store, request->place, &state);
    free(e);
    row_store_leave(store);
    body->floor_time = state.record.floor.time;
    body->floor_node = state.record.floor.node;
    reply->head = &body->base;
    return rc;
}

/* --- Installs. --- */

static int make_install(const Rs__RowPlace *place, const Rs__RowCopy *row, struct row_op *ret_op)
{
    if (row->name.len == 0 || row->name.len > ROW_NAME_MAX || row->time == 0 ||
        row->meta.len > ROW_META_MAX || row->data.len > ROW_INLINE_MAX)
        return -E_LIMIT;
    *ret_op =
        (struct row_op){.kind = ROW_OP_ACCEPT,
                        .shard = place->shard.data,
                        .name = pb_slice(row->name),
                        .replicas = place->replicas,
                        .epoch = place->epoch,
                        .ballot = {row->time, row->node},
                        .config = config_of(place),
                        .repair = true,
                        .install = true,
                        .digest = {row->digest_meta, row->digest_data},
                        .flags = row->flags & (ROW_FLAG_TOMBSTONE | ROW_FLAG_COUNTED | ROW_FLAG_EXTENTS),
                        .size = row->size,
                        .expires_s = row->expires_s,
                        .meta = pb_slice(row->meta),
                        .data = pb_slice(row->data),
                        .code = -E_OVERLOAD}; /* If it is never queued. */
    return row_digest_equal(row_digest_of(ret_op->meta, ret_op->data), ret_op->digest) ? 0 : -E_CORRUPT;
}

WAITS static int install_rows(struct row_store *store, const Rs__RowPlace *place,
                              const struct rpc_message *message, struct arena *arena)
{
    const Rs__RowCopies *copies = row_copies_unpack(message, arena);

    if (!copies || copies->n_rows > ROW_COPIES_MAX)
        return -E_LIMIT;
    struct row_op *ops = arena_array(arena, struct row_op, copies->n_rows + 1);
    int rc = ops ? 0 : -E_OVERLOAD;
    for (size_t i = 0; rc == 0 && i < copies->n_rows; i++)
        rc = make_install(place, copies->rows[i], &ops[i]);
    if (rc)
        return rc;
    (void)row_store_submit_all(store, ops, (uint32_t)copies->n_rows); /* Each has its own result. */
    for (size_t i = 0; i < copies->n_rows; i++)
        if (ops[i].code && ops[i].code != -E_OUTBID) /* Outbid: a newer copy is here. */
            return ops[i].code;
    return 0;
}

WAITS static int on_install(void *ctx, const struct rpc_request *call, struct rpc_message *reply,
                            struct error *err)
{
    const Rs__RowInstallRequest *request = (const Rs__RowInstallRequest *)call->message->head;
    struct shard_state state;
    struct row_store *store;
    struct arena arena;

    (void)reply;
    if (!request || !bulk_place_valid(request->place))
        return error_set(err, -E_LIMIT, "malformed row install");
    int rc = bulk_enter_place(ctx, request->device, request->place, call->deadline, &store);
    if (rc)
        return rc;
    arena_init(&arena, ARENA_BYTES);
    /* The last of a drive's space is for clients. */
    rc = device_space_short(store->device) ? -ENOSPC : admit(store, request->place, &state);
    if (rc == 0)
        rc = install_rows(store, request->place, call->message, &arena);
    struct row_op raise = {.kind = ROW_OP_RAISE,
                           .shard = request->place->shard.data,
                           .replicas = request->place->replicas,
                           .epoch = request->place->epoch,
                           .ballot = {request->floor_time, request->floor_node}};
    if (rc == 0 && ballot_compare(raise.ballot, state.record.floor) > 0)
        rc = row_store_submit(store, &raise);
    arena_done(&arena);
    row_store_leave(store);
    return rc;
}

void transfer_service_register(struct rpc *rpc, struct storage_service *service)
{
    rpc_register(rpc, METHOD_ROW_EXPORT, "row.export", &rs__row_export_request__descriptor,
                 &rs__row_export_reply__descriptor, on_export, service);
    rpc_register(rpc, METHOD_ROW_INSTALL, "row.install", &rs__row_install_request__descriptor, NULL,
                 on_install, service);
}
