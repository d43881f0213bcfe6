/* storage/node/row_service.c - the row methods of a node: requests are checked here,
 * judged by the row store of the device that they name. */
#include "base/schedule/io_queue.h"
#include <xxhash.h>

#include "base/record.h"
#include "proto/row.pb-c.h"
#include "proto/row_changes.pb-c.h"
#include "storage/device/mutant.h"
#include "storage/row/row_store_private.h"

/* The device's rows, when it can serve under the request's epoch of the ring with '*replicas'. A device out of service
 * took part in nothing. */
WAITS static int store_of(struct storage_service *service, uint32_t device_id, const struct rpc_request *request,
                          const uint8_t *shard, uint32_t *replicas, struct row_store **ret_store)
{
    struct device     *device = device_id <= UINT16_MAX ? storage_service_device(service, (uint16_t)device_id) : NULL;
    struct shard_state state;
    int                rc = 0;

    if (device && device->state == DEVICE_IN_SERVICE && io_queue_waiting_in_class(device->queue) >= DEVICE_WAITING_MAX)
        return -E_OVERLOAD;
    if (!device || device->state != DEVICE_IN_SERVICE || !device->rows || !row_store_enter(device->rows))
        return -ENODEV;
    if (*replicas == 0 && device->rings) {   /* Programs before epochs did not say it. */
        rc = shard_load(device->rows, shard, &state);
        *replicas = rc == 0 ? state.record.replicas : 0;
    }
    if (rc == 0 && *replicas)
        rc = row_epoch_admit(device->rows, *replicas, shard, request->epoch, request->deadline);
    if (rc)
        row_store_leave(device->rows);
    *ret_store = device->rows;
    return rc;
}

static bool shard_valid(const ProtobufCBinaryData *shard)
{
    return shard->len == SHARD_ID_BYTES;
}

static bool names_valid(const ProtobufCBinaryData *shard, const ProtobufCBinaryData *name)
{
    return shard_valid(shard) && name->len <= ROW_NAME_MAX;
}

/* What was read counts if the epoch is still served: else a row may have gone meanwhile. */
static int still_served(const struct row_store *store, const struct rpc_request *request, const uint8_t *shard,
                        uint32_t replicas)
{
    return replicas ? row_epoch_left(store, replicas, shard, request->epoch) : 0;
}

/* The index itself is damaged, so nobody knows which rows are affected. For a single record see storage/row/row_damage.h. */
static int read_fault(struct row_store *store, int code)
{
    if (code == -E_CORRUPT || code == -EIO || code == -E_TOO_NEW) {
        device_fail(store->device, code, "a row could not be read");
        return -E_DEVICE;
    }
    return code;
}

static void fill_read_reply(Rs__RowReadReply *reply, const struct row_head *head, struct slice data,
                            struct ballot highest, bool meta)
{
    reply->accepted_time = head->accepted.time;
    reply->accepted_node = head->accepted.node;
    reply->digest_meta = head->digest.meta;
    reply->digest_data = head->digest.data;
    reply->flags = head->flags;
    if (meta)
        reply->meta = (ProtobufCBinaryData) { .len = head->meta.size, .data = (uint8_t *)(uintptr_t)head->meta.data };
    reply->data = (ProtobufCBinaryData) { .len = data.size, .data = (uint8_t *)(uintptr_t)data.data };
    reply->highest_time = highest.time;
    reply->highest_node = highest.node;
}

WAITS static int on_read(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowReadRequest *q = (const Rs__RowReadRequest *)request->message->head;
    Rs__RowReadReply         *r = arena_new(&reply->arena, Rs__RowReadReply);
    struct row_found          found;
    struct row_store         *store;
    uint32_t                  replicas = q ? q->replicas : 0;
    int                       rc;

    if (!q || !names_valid(&q->shard, &q->name) || q->want > ROW_FULL || replicas > RING_SET_MAX)
        return error_set(err, -E_LIMIT, "malformed row read");
    if (!r)
        return -E_OVERLOAD;
    rs__row_read_reply__init(r);
    rc = store_of(ctx, q->device, request, q->shard.data, &replicas, &store);
    if (rc)
        return rc;
    row_load_note(&store->load, q->shard.data, pb_slice(q->name), env_now(store->env));
    rc = row_store_read(store, q->shard.data, pb_slice(q->name), q->want,
                        (struct ballot) { q->config_time, q->config_node }, q->placed, &reply->arena, &found);
    rc = rc ? rc : still_served(store, request, q->shard.data, replicas);
    rc = read_fault(store, rc);
    row_store_leave(store);
    if (rc)
        return rc;
    fill_read_reply(r, &found.head, found.data, found.highest, q->want != 0);
    reply->head = &r->base;
    return 0;
}

/* The payload as one run of bytes: as it is, or gathered. */
static int payload_of(const struct rpc_message *message, struct arena *arena, struct slice *ret_bytes)
{
    uint8_t *bytes;
    size_t   at = 0;

    if (message->parts_count == 1) {
        *ret_bytes = buf_part_slice(&message->parts[0]);
        return 0;
    }
    if (message->payload_bytes > ROW_META_MAX + ROW_INLINE_MAX)
        return -E_LIMIT;
    bytes = arena_alloc(arena, message->payload_bytes);
    if (!bytes)
        return -E_OVERLOAD;
    for (uint32_t i = 0; i < message->parts_count; i++) {
        struct slice part = buf_part_slice(&message->parts[i]);
        if (part.size)
            memcpy(bytes + at, part.data, part.size);
        at += part.size;
    }
    *ret_bytes = slice_of(bytes, at);
    return 0;
}

/* -E_LIMIT unless the payload is what the head says. */
static int value_of(const Rs__RowAcceptRequest *q, struct slice payload, struct row_op *op)
{
    if (q->meta_size > payload.size || q->meta_size > ROW_META_MAX || payload.size - q->meta_size > ROW_INLINE_MAX)
        return -E_LIMIT;
    op->meta = slice_of(payload.data, q->meta_size);
    op->data = slice_from(payload, q->meta_size);
    op->digest = (struct row_digest) { q->digest_meta, q->digest_data };
    op->flags = (uint8_t)(q->flags & (ROW_FLAG_TOMBSTONE | ROW_FLAG_COUNTED | ROW_FLAG_EXTENTS | ROW_FLAG_DIVIDED | ROW_FLAG_COPY));
    op->size = q->size;
    op->expires_s = q->expires_s;
    return row_digest_equal(row_digest_of(op->meta, op->data), op->digest) ? 0 : -E_CORRUPT;
}

WAITS static int on_accept(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowAcceptRequest *q = (const Rs__RowAcceptRequest *)request->message->head;
    Rs__RowAcceptReply         *r = arena_new(&reply->arena, Rs__RowAcceptReply);
    struct row_op               op = { .kind = ROW_OP_ACCEPT };
    struct row_store           *store;
    struct slice                payload;
    int                         rc;

    if (!q || !names_valid(&q->shard, &q->name) || q->time == 0 || q->replicas > ROW_REPLICAS_MAX)
        return error_set(err, -E_LIMIT, "malformed row accept");
    if (!r)
        return -E_OVERLOAD;
    rs__row_accept_reply__init(r);
    rc = payload_of(request->message, &reply->arena, &payload);
    if (rc == 0)
        rc = value_of(q, payload, &op);
    op.replicas = q->replicas;
    if (rc == 0)
        rc = store_of(ctx, q->device, request, q->shard.data, &op.replicas, &store);
    if (rc)
        return rc;
    op.shard = q->shard.data;
    op.name = pb_slice(q->name);
    op.epoch = request->epoch;
    op.ballot = (struct ballot) { q->time, q->node };
    op.config = (struct ballot) { q->config_time, q->config_node };
    op.repair = q->repair;
    op.keep = q->keep;
    op.has_parent = q->has_parent;
    op.same_data = q->same_data;
    op.parent = (struct ballot) { q->parent_time, q->parent_node };
    op.unplaced = !q->placed;
    row_load_note(&store->load, op.shard, op.name, env_now(store->env));
    rc = row_store_submit(store, &op);
    row_store_leave(store);
    r->existed = op.existed;
    r->contended = op.contended;
    r->highest_time = op.highest.time;
    r->highest_node = op.highest.node;
    reply->head = &r->base;
    return rc;
}

WAITS static int on_prepare(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                            struct error *err)
{
    const Rs__RowPrepareRequest *q = (const Rs__RowPrepareRequest *)request->message->head;
    Rs__RowReadReply            *r = arena_new(&reply->arena, Rs__RowReadReply);
    struct row_op                op = { .kind = ROW_OP_PREPARE, .arena = &reply->arena };
    struct row_store            *store;
    int                          rc;

    if (!q || !names_valid(&q->shard, &q->name) || q->time == 0 || q->replicas > ROW_REPLICAS_MAX)
        return error_set(err, -E_LIMIT, "malformed row prepare");
    if (!r)
        return -E_OVERLOAD;
    rs__row_read_reply__init(r);
    op.replicas = q->replicas;
    rc = store_of(ctx, q->device, request, q->shard.data, &op.replicas, &store);
    if (rc)
        return rc;
    op.shard = q->shard.data;
    op.name = pb_slice(q->name);
    op.epoch = request->epoch;
    op.ballot = (struct ballot) { q->time, q->node };
    op.config = (struct ballot) { q->config_time, q->config_node };
    op.unplaced = !q->placed;
    op.since = (struct ballot) { q->since_time, q->since_node };
    op.meta_only = q->meta_only;
    op.promise = r;
    rc = row_store_submit(store, &op);
    row_store_leave(store);
    if (rc == 0)
        fill_read_reply(r, &op.head, op.value_data, op.highest, true);
    r->highest_time = op.highest.time;
    r->highest_node = op.highest.node;
    reply->head = &r->base;
    return rc;
}

WAITS static int on_purge(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowPurgeRequest *q = (const Rs__RowPurgeRequest *)request->message->head;
    struct row_op              op = { .kind = ROW_OP_RAISE };
    struct row_store          *store;
    int                        rc;

    (void)reply;
    if (!q || !names_valid(&q->shard, &q->name) || q->time == 0 || q->replicas > ROW_REPLICAS_MAX)
        return error_set(err, -E_LIMIT, "malformed purge");
    op.replicas = q->replicas;
    rc = store_of(ctx, q->device, request, q->shard.data, &op.replicas, &store);
    if (rc)
        return rc;
    if (q->drop)
        op.kind = ROW_OP_DROP;
    op.shard = q->shard.data;
    op.name = pb_slice(q->name);
    op.epoch = request->epoch;
    op.ballot = (struct ballot) { q->time, q->node };
    rc = row_store_submit(store, &op);
    row_store_leave(store);
    return rc;
}

WAITS static int scan_into(struct row_store *store, const Rs__RowRangeRequest *q, struct rpc_message *reply)
{
    Rs__RowRangeReply *r = arena_new(&reply->arena, Rs__RowRangeReply);
    struct row_scan   *scan = arena_new(&reply->arena, struct row_scan);
    /* Any single entry fits the smaller one. */
    struct buf        *buf = buf_new(q->limit <= 256 ? ROW_RANGE_BYTES / 4 : ROW_RANGE_BYTES);
    int                rc;

    if (!r || !scan || !buf) {
        buf_unref(buf);
        return -E_OVERLOAD;
    }
    rs__row_range_reply__init(r);
    scan->shard = q->shard.data;
    scan->from = pb_slice(q->from);
    scan->to = pb_slice(q->to);
    scan->prefix = pb_slice(q->prefix);
    scan->delimiter = pb_slice(q->delimiter);
    scan->reverse = q->reverse;
    scan->meta = q->meta;
    scan->uncounted = q->uncounted;
    scan->tombstones = q->tombstones;
    scan->entries_only = q->entries_only;
    scan->loose_max = q->loose_max;
    scan->limit = q->limit;
    scan->out = buf->data;
    scan->out_capacity = buf->capacity;
    rc = row_store_scan(store, scan);
    if (rc == 0) {
        r->more = scan->more;
        r->upto = (ProtobufCBinaryData) { .len = scan->upto_size, .data = scan->upto };
        r->upto_fold = scan->upto_fold;
        reply->head = &r->base;
        r->digested = q->digest;
        if (q->digest)
            r->digest = XXH3_64bits(scan->out, scan->out_size);
        else if (scan->out_size)
            rc = rpc_message_add(reply, buf, 0, (uint32_t)scan->out_size);
    }
    buf_unref(buf);
    return rc;
}

WAITS static int on_range(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowRangeRequest *q = (const Rs__RowRangeRequest *)request->message->head;
    struct shard_state         state;
    struct row_store          *store;
    uint32_t                   replicas = q ? q->replicas : 0;
    int                        rc;

    if (!q || !names_valid(&q->shard, &q->prefix) || replicas > RING_SET_MAX || q->from.len > ROW_NAME_MAX + 1 || q->to.len > ROW_NAME_MAX + 1 ||
        q->delimiter.len > ROW_NAME_MAX || q->limit < 1 || q->limit > ROW_PAGE_MAX + 1)
        return error_set(err, -E_LIMIT, "malformed row range");
    rc = store_of(ctx, q->device, request, q->shard.data, &replicas, &store);
    if (rc)
        return rc;
    rc = shard_admit(store, q->shard.data, (struct ballot) { q->config_time, q->config_node }, q->placed, &state);
    rc = rc ? rc : scan_into(store, q, reply);
    rc = rc ? rc : shard_admit(store, q->shard.data, (struct ballot) { q->config_time, q->config_node }, q->placed, &state);
    rc = rc ? rc : still_served(store, request, q->shard.data, replicas);
    rc = read_fault(store, rc);
    row_store_leave(store);
    return rc;
}

WAITS static int on_stats(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__ShardStatsRequest *q = (const Rs__ShardStatsRequest *)request->message->head;
    Rs__ShardStatsReply         *r = arena_new(&reply->arena, Rs__ShardStatsReply);
    struct shard_state           state;
    struct row_store            *store;
    uint32_t                     replicas = q ? q->replicas : 0;
    int                          rc;

    if (!q || !names_valid(&q->shard, &q->end) || replicas > RING_SET_MAX)
        return error_set(err, -E_LIMIT, "malformed shard stats");
    if (!r)
        return -E_OVERLOAD;
    rs__shard_stats_reply__init(r);
    rc = store_of(ctx, q->device, request, q->shard.data, &replicas, &store);
    if (rc)
        return rc;
    if (q->end.len)
        row_surplus_count(store, q->shard.data, pb_slice(q->end), SLICE_NONE);
    rc = shard_admit(store, q->shard.data, (struct ballot) { q->config_time, q->config_node }, q->placed, &state);
    if (rc == 0 && q->end.len)
        r->surplus = row_surplus_omit(store, q->shard.data, pb_slice(q->end), &state.record);
    /* A new record only needs to know the shard's ring. An only replica has no peer to tell it. */
    if (rc == -ENODEV && state.damage & SHARD_DAMAGED_RECORD && replicas == 1 &&
        (!store->view[1] || ring_held_width(store->view[1]->ring) == 1))
        row_store_submit(store, &(struct row_op) { .kind = ROW_OP_EXAMINE, .shard = q->shard.data, .replicas = replicas });
    rc = rc ? rc : still_served(store, request, q->shard.data, replicas);
    rc = read_fault(store, rc);
    r->opened = store->opened;
    r->requests_s = row_load_rate(&store->load, q->shard.data, env_now(store->env));
    row_store_leave(store);
    if (rc)
        return rc;
    r->count = state.record.count > 0 ? (uint64_t)state.record.count : 0;
    r->bytes = state.record.bytes > 0 ? (uint64_t)state.record.bytes : 0;
    r->newest_time = state.record.newest.time;
    r->newest_node = state.record.newest.node;
    r->uncounted = state.record.uncounted_1 ? state.record.uncounted_1 - 1 : 0;
    r->hash = state.record.hash;
    r->replicas = state.record.replicas;
    r->floor_time = state.record.floor.time;
    r->floor_node = state.record.floor.node;
    reply->head = &r->base;
    return 0;
}

WAITS static int read_changes(struct row_store *store, const Rs__RowChangesRequest *q, int64_t deadline, struct arena *arena,
                              Rs__RowChangesReply *r)
{
    struct slice names;

    if (row_store_await_logs(store, deadline))
        return -E_UNAVAILABLE;
    int rc = row_change_log_read(store->changes, q->shard.data, (struct row_log_position) { q->log, q->since }, &names);
    if (rc || q->from < q->since || q->from - q->since > names.size)
        return -ENODATA;
    r->log = q->log;
    r->end = q->since + names.size;
    if (q->from == r->end)
        return 0;
    names = slice_from(names, q->from - q->since);
    names.size = names.size < ROW_CHANGE_REPLY_BYTES ? names.size : ROW_CHANGE_REPLY_BYTES;
    r->names = pb_data(arena_dup(arena, names));
    return r->names.data ? 0 : -E_OVERLOAD;
}

WAITS static int on_changes(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowChangesRequest *q = (const Rs__RowChangesRequest *)request->message->head;
    Rs__RowChangesReply         *r = record_new(&reply->arena, &rs__row_changes_reply__descriptor);
    struct row_log_position      end = { 0 };
    struct row_store            *store;
    uint32_t                     replicas = q ? q->replicas : 0;

    if (!q || !shard_valid(&q->shard) || replicas > RING_SET_MAX)
        return error_set(err, -E_LIMIT, "malformed request for changes");
    int rc = r ? store_of(ctx, q->device, request, q->shard.data, &replicas, &store) : -E_OVERLOAD;
    if (rc)
        return rc;
    if (q->log) {
        rc = read_changes(store, q, request->deadline, &reply->arena, r);
    } else {
        rc = row_change_log_open(&store->changes, store->env, q->shard.data, &end);
        r->log = end.log;
        r->end = end.at;
    }
    row_store_leave(store);
    reply->head = &r->base;
    return rc;
}

struct listed_shards {
    const struct row_view *view;
    uint16_t               joining;
    uint32_t               looked, count;
    uint8_t               *ids;
    uint8_t                upto[SHARD_ID_BYTES];
    bool                   more;
    bool                   damaged;   /* Of a shard that may be asked for. */
};

static bool list_shard(void *arg, struct slice key, struct slice value)
{
    struct listed_shards *l = arg;
    struct shard_record   record;
    struct ring_set       set;

    if (key.size != 1 + SHARD_ID_BYTES)
        return true;
    bool damaged = shard_record_decode(key, value, &record) != 0;
    memcpy(l->upto, key.data + 1, SHARD_ID_BYTES);
    if (damaged || record.replicas == l->view->replicas) {
        ring_lookup(l->view->ring, ring_partition(l->view->ring, slice_from(key, 1)), &set);
        for (uint8_t i = 0; i < set.count; i++)
            if (set.joining[i] == l->joining || mutant(MUTANT_COPY_UNDATED)) {
                l->damaged = l->damaged || damaged;
                memcpy(l->ids + SHARD_ID_BYTES * l->count++, key.data + 1, SHARD_ID_BYTES);
                break;
            }
    }
    l->more = l->count == ROW_SHARDS_PAGE || ++l->looked == ROW_SHARDS_LOOKED;
    return !l->more;
}

WAITS static int list_shards(struct row_store *store, const Rs__RowShardsRequest *q, struct rpc_message *reply)
{
    Rs__RowShardsReply   *r = arena_new(&reply->arena, Rs__RowShardsReply);
    struct listed_shards *l = arena_new(&reply->arena, struct listed_shards);
    struct row_view      *view = store->view[q->replicas];
    struct row_key        key;
    struct slice          from = row_key_make(&key, ROW_KEY_SHARD, q->from.data, SLICE_NONE);
    uint8_t               end = ROW_KEY_SHARD + 1;
    int                   rc;

    if (l)
        l->ids = arena_alloc(&reply->arena, ROW_SHARDS_PAGE * SHARD_ID_BYTES);
    if (!r || !l || !l->ids)
        return -E_OVERLOAD;
    rs__row_shards_reply__init(r);
    l->view = row_view_ref(view);
    l->joining = (uint16_t)q->joining;
    rc = kv_scan(store->device->kv, from, slice_of(&end, 1), false, list_shard, l);
    row_view_unref(view);
    if (rc == 0 && l->damaged)   /* It may be on another ring, so neither listing it nor leaving it out is safe. */
        return -ENODEV;
    r->shards = (ProtobufCBinaryData) { .len = l->count * SHARD_ID_BYTES, .data = l->ids };
    if (l->more)
        r->upto = (ProtobufCBinaryData) { .len = SHARD_ID_BYTES, .data = l->upto };
    reply->head = &r->base;
    return rc;
}

WAITS static int on_shards(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowShardsRequest *q = (const Rs__RowShardsRequest *)request->message->head;
    struct device              *device;
    int                         rc;

    if (!q || !shard_valid(&q->from) || q->joining > UINT16_MAX || q->replicas > RING_SET_MAX)
        return error_set(err, -E_LIMIT, "malformed request for shards");
    device = q->device <= UINT16_MAX ? storage_service_device(ctx, (uint16_t)q->device) : NULL;
    if (!device || device->state != DEVICE_IN_SERVICE || !device->rows || !row_store_enter(device->rows))
        return -ENODEV;
    rc = row_epoch_exact(device->rows, q->replicas, request->epoch, request->deadline);
    if (rc == 0)
        rc = list_shards(device->rows, q, reply);
    rc = read_fault(device->rows, rc);
    row_store_leave(device->rows);
    return rc;
}

void row_service_register(struct rpc *rpc, struct storage_service *service)
{
    rpc_register(rpc, METHOD_ROW_READ, "row.read", &rs__row_read_request__descriptor, &rs__row_read_reply__descriptor,
                 on_read, service);
    rpc_register(rpc, METHOD_ROW_ACCEPT, "row.accept", &rs__row_accept_request__descriptor,
                 &rs__row_accept_reply__descriptor, on_accept, service);
    rpc_register(rpc, METHOD_ROW_PREPARE, "row.prepare", &rs__row_prepare_request__descriptor,
                 &rs__row_read_reply__descriptor, on_prepare, service);
    rpc_register(rpc, METHOD_ROW_RANGE, "row.range", &rs__row_range_request__descriptor,
                 &rs__row_range_reply__descriptor, on_range, service);
    rpc_register(rpc, METHOD_ROW_PURGE, "row.purge", &rs__row_purge_request__descriptor, NULL, on_purge, service);
    rpc_register(rpc, METHOD_SHARD_STATS, "shard.stats", &rs__shard_stats_request__descriptor,
                 &rs__shard_stats_reply__descriptor, on_stats, service);
    rpc_register(rpc, METHOD_ROW_SHARDS, "row.shards", &rs__row_shards_request__descriptor,
                 &rs__row_shards_reply__descriptor, on_shards, service);
    rpc_register(rpc, METHOD_ROW_CHANGES, "row.changes", &rs__row_changes_request__descriptor,
                 &rs__row_changes_reply__descriptor, on_changes, service);
}
