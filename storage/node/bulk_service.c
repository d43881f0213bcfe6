/* The replica's side of storage/row/row_bulk.h and storage/blob/blob_delete.h. Each row passes the checks and
 * the committer that it would pass alone. */
#include "storage/node/bulk_service.h"

#include <xxhash.h>

#include "base/counter.h"
#include "base/schedule/io_queue.h"
#include "base/record.h"
#include "proto/bulk.pb-c.h"
#include "storage/blob/blob_store.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_store_private.h"

COUNTER(row_probe_rows, "Rows that probes looked at in the index.");

/* On success the caller owes a row_store_leave(). */
static int enter(struct storage_service *service, uint32_t id, struct device **ret_device)
{
    struct device *device = id <= UINT16_MAX ? storage_service_device(service, (uint16_t)id) : NULL;

    if (!device || device->state != DEVICE_IN_SERVICE || !device->rows)
        return -ENODEV;
    /* Half of the queue is kept for clients. */
    if (io_queue_waiting_in_class(device->queue) >= DEVICE_WAITING_MAX / 2 ||
        device->rows->queued >= ROW_QUEUE_MAX / 2)
        return -E_OVERLOAD;
    if (!row_store_enter(device->rows))
        return -ENODEV;
    *ret_device = device;
    return 0;
}

bool bulk_place_valid(const Rs__RowPlace *place)
{
    return place && place->shard.len == SHARD_ID_BYTES && place->replicas > 0 &&
           place->replicas <= RING_SET_MAX;
}

int bulk_enter_place(struct storage_service *service, uint32_t id, const Rs__RowPlace *place,
                     int64_t deadline, struct row_store **ret_store)
{
    struct device *device;
    int rc = enter(service, id, &device);

    if (rc)
        return rc;
    *ret_store = device->rows;
    rc = row_epoch_admit(*ret_store, place->replicas, place->shard.data, place->epoch, deadline);
    if (rc)
        row_store_leave(*ret_store);
    return rc;
}

static bool name_valid(ProtobufCBinaryData name)
{
    return name.len > 0 && name.len <= ROW_NAME_MAX;
}

/* --- Probes. --- */

/* Filled on a worker thread. */
struct finding {
    const Rs__RowProbe *probe;
    Rs__RowProbeAnswer answer;
    uint32_t rows;
};

/* -E_CORRUPT: it can't be told. */
static int references(struct slice meta, struct slice blob)
{
    int found = 0;

    if (blob.size == 0 || !memmem(meta.data, meta.size, blob.data, blob.size))
        return 0;
    Rs__RowValue *value = rs__row_value__unpack(NULL, meta.size, meta.data);
    if (!value)
        return -E_CORRUPT;
    for (size_t i = 0; i < value->n_extents && !found; i++)
        found = slice_equal(pb_slice(value->extents[i]->blob), blob);
    rs__row_value__free_unpacked(value, NULL);
    return found;
}

static void note_head(struct finding *f, struct slice key, const struct row_head *head)
{
    Rs__RowProbeAnswer *answer = &f->answer;

    if (ballot_is_zero(head->accepted)) /* A bare promise is no row. */
        return;
    uint64_t identity[] = {head->accepted.time, head->accepted.node, head->digest.meta, head->digest.data,
                           XXH3_64bits(key.data, key.size)};
    answer->hash = XXH3_64bits_withSeed(identity, sizeof identity, answer->hash);
    if (ballot_compare(head->accepted, (struct ballot){answer->time, answer->node}) > 0) {
        answer->time = head->accepted.time;
        answer->node = head->accepted.node;
        answer->tombstone = !row_head_live(head);
    }
    int found = row_head_live(head) ? references(head->meta, pb_slice(f->probe->blob)) : 0;
    answer->references = answer->references || found > 0;
    answer->answered = found >= 0;
}

static bool visit_row(void *arg, struct slice key, struct slice value)
{
    struct finding *f = arg;
    struct row_head head;

    f->answer.answered = ++f->rows <= ROW_PROBE_ROWS && row_head_decode(key, value, &head) == 0;
    if (f->answer.answered)
        note_head(f, key, &head);
    return f->answer.answered;
}

/* Spares a seek for a cached row, and in a shard without rows, as most shards of shares are. */
static bool answer_from_memory(struct row_store *store, const struct shard_state *state, struct finding *f)
{
    struct row_key bytes;
    struct slice key = row_key_make(&bytes, ROW_KEY_HEAD, state->id, pb_slice(f->probe->name));

    if (store->writing) /* Another reader may have seen more in the index. */
        return false;
    if (state->record.hash == 0)
        return true;
    const struct cached_row *row = f->probe->prefix ? NULL : row_cache_get(&store->rows, key);
    if (row)
        note_head(f, key, &row->head);
    return row != NULL;
}

/* A probe of one row that also wants its value. False: it stays unanswered. */
WAITS static bool read_value(struct row_store *store, struct finding *f, struct arena *arena,
                             size_t *io_bytes)
{
    const Rs__RowPlace *place = f->probe->place;
    struct slice name = pb_slice(f->probe->name);
    struct row_found row;
    struct row_key key;

    if (row_store_read(store, place->shard.data, name, f->probe->want,
                       (struct ballot){place->config_time, place->config_node}, place->placed, arena, &row))
        return false;
    note_head(f, row_key_make(&key, ROW_KEY_HEAD, place->shard.data, name), &row.head);
    *io_bytes += row.head.meta.size + row.data.size;
    Rs__RowBytes *value = row_head_live(&row.head) ? record_new(arena, &rs__row_bytes__descriptor) : NULL;
    if (value) {
        value->meta = pb_data(row.head.meta);
        value->data = pb_data(row.data);
        value->digest_meta = row.head.digest.meta;
        value->digest_data = row.head.digest.data;
    }
    f->answer.value = value;
    return f->answer.answered;
}

static bool note_any(void *arg, struct slice key, struct slice value)
{
    (void)key, (void)value;
    *(bool *)arg = true;
    return false;
}

/* One seek for all ranges of one shard: a bucket without versions has no key between them. */
WAITS static bool all_empty(struct kv *kv, const struct kv_range *ranges, uint32_t count)
{
    struct slice from = ranges->from, to = ranges->to;
    bool any = false;

    for (const struct kv_range *r = ranges; r < ranges + count; r++) {
        if (memcmp(r->from.data, from.data, 1 + SHARD_ID_BYTES) != 0)
            return false;
        from = slice_compare(r->from, from) < 0 ? r->from : from;
        to = slice_compare(r->to, to) > 0 ? r->to : to;
    }
    return row_heads_scan(kv, from, to, note_any, &any) == 0 && !any;
}

/* Without a wait for a newer ring, which would hold up the other probes. */
WAITS static bool admits(struct row_store *store, const Rs__RowPlace *place, struct shard_state *ret_state)
{
    struct ballot config = {place->config_time, place->config_node};

    if (row_epoch_admit(store, place->replicas, place->shard.data, place->epoch, env_now(store->env)))
        return false;
    return shard_admit(store, place->shard.data, config, place->placed, ret_state) == 0;
}

static int range_of(struct finding *f, struct arena *arena, struct kv_range *ret_range)
{
    struct row_key from, to;
    struct slice key =
        row_key_make(&from, ROW_KEY_HEAD, f->probe->place->shard.data, pb_slice(f->probe->name));

    from.bytes[from.size] = 0; /* The key after it. */
    *ret_range =
        (struct kv_range){.from = arena_dup(arena, key),
                          .to = arena_dup(arena, f->probe->prefix ? row_key_after(&to, key)
                                                                  : slice_of(from.bytes, from.size + 1)),
                          .arg = f};
    return ret_range->from.data && ret_range->to.data ? 0 : -E_OVERLOAD;
}

WAITS static int probe_all(struct row_store *store, const Rs__RowProbeRequest *request,
                           struct rpc_message *reply)
{
    struct arena *arena = &reply->arena;
    Rs__RowProbeReply *body = record_new(arena, &rs__row_probe_reply__descriptor);
    Rs__RowProbeAnswer **answers = arena_array(arena, Rs__RowProbeAnswer *, request->n_probes);
    struct finding *found = arena_array(arena, struct finding, request->n_probes);
    struct kv_range *ranges = arena_array(arena, struct kv_range, request->n_probes);
    struct shard_state state;
    uint32_t count = 0;
    size_t bytes = 0;

    if (!body || !answers || !found || !ranges)
        return -E_OVERLOAD;
    for (size_t i = 0; i < request->n_probes; i++) {
        found[i] = (struct finding){.probe = request->probes[i], .answer = RS__ROW_PROBE_ANSWER__INIT};
        answers[i] = &found[i].answer;
        answers[i]->answered = admits(store, found[i].probe->place, &state);
        if (answers[i]->answered && found[i].probe->want && bytes < ROW_BULK_BYTES) {
            answers[i]->answered = read_value(store, &found[i], arena, &bytes);
            continue;
        }
        if (!answers[i]->answered || answer_from_memory(store, &state, &found[i]))
            continue;
        if (range_of(&found[i], arena, &ranges[count++]))
            return -E_OVERLOAD;
    }
    if (count > 1 && request->probes[0]->prefix && all_empty(store->device->kv, ranges, count))
        count = 0;
    int rc = row_heads_scan_ranges(store->device->kv, ranges, count, visit_row);
    if (rc)
        return rc;
    for (size_t i = 0; i < request->n_probes; i++)
        counter_add(row_probe_rows, found[i].rows);
    /* Rows may have gone to another piece or drive during the scan. */
    for (size_t i = 0; i < request->n_probes; i++)
        answers[i]->answered = answers[i]->answered && admits(store, found[i].probe->place, &state);
    body->answers = answers;
    body->n_answers = request->n_probes;
    reply->head = &body->base;
    return 0;
}

WAITS static int on_probe(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                          struct error *err)
{
    const Rs__RowProbeRequest *head = (const Rs__RowProbeRequest *)request->message->head;
    struct device *device;
    bool valid = head && head->n_probes > 0 && head->n_probes <= ROW_BULK_MAX;

    for (size_t i = 0; valid && i < head->n_probes; i++)
        valid = bulk_place_valid(head->probes[i]->place) && name_valid(head->probes[i]->name) &&
                head->probes[i]->want <= (head->probes[i]->prefix ? 0U : ROW_FULL);
    if (!valid)
        return error_set(err, -E_LIMIT, "malformed row probe");
    int rc = enter(ctx, head->device, &device);
    if (rc)
        return rc;
    struct row_store *store = device->rows;
    rc = probe_all(store, head, reply);
    row_store_leave(store);
    return rc;
}

/* --- Steps. --- */

static bool value_valid(const Rs__RowBytes *value)
{
    return value && value->meta.len <= ROW_META_MAX && value->data.len <= ROW_INLINE_MAX &&
           row_digest_equal(row_digest_of(pb_slice(value->meta), pb_slice(value->data)),
                            (struct row_digest){value->digest_meta, value->digest_data});
}

static bool step_row_valid(const Rs__RowAtBallot *row, Rs__RowStepRequest__Step step)
{
    if (!name_valid(row->name))
        return false;
    if (step == RS__ROW_STEP_REQUEST__STEP__ACCEPT)
        return value_valid(row->value);
    /* A write may expect that there is no row. */
    return row->time != 0 || step == RS__ROW_STEP_REQUEST__STEP__PREPARE ||
           step == RS__ROW_STEP_REQUEST__STEP__ERASE;
}

static bool step_valid(const Rs__RowStepRequest *head)
{
    if (!head || !bulk_place_valid(head->place) || head->n_rows == 0 || head->n_rows > ROW_STEP_MAX)
        return false;
    for (size_t i = 0; i < head->n_rows; i++)
        if (!step_row_valid(head->rows[i], head->step))
            return false;
    switch (head->step) {
    case RS__ROW_STEP_REQUEST__STEP__PREPARE:
    case RS__ROW_STEP_REQUEST__STEP__ACCEPT:
        return head->time != 0;
    case RS__ROW_STEP_REQUEST__STEP__ERASE:
        return head->time != 0 && head->meta.len > 0 && head->meta.len <= ROW_META_MAX;
    case RS__ROW_STEP_REQUEST__STEP__RAISE:
    case RS__ROW_STEP_REQUEST__STEP__DROP:
    case RS__ROW_STEP_REQUEST__STEP__SHELVE:
        return true;
    default:
        return false;
    }
}

static struct row_op op_of(const Rs__RowStepRequest *head, const Rs__RowAtBallot *row)
{
    const Rs__RowPlace *place = head->place;
    struct row_op op = {.shard = place->shard.data,
                        .name = pb_slice(row->name),
                        .replicas = place->replicas,
                        .epoch = place->epoch,
                        .ballot = {row->time, row->node},
                        .code = -E_OVERLOAD}; /* If it is never queued. */

    if (head->step == RS__ROW_STEP_REQUEST__STEP__SHELVE) {
        op.kind = ROW_OP_SHELVE;
        return op;
    }
    if (head->step == RS__ROW_STEP_REQUEST__STEP__RAISE || head->step == RS__ROW_STEP_REQUEST__STEP__DROP) {
        op.kind = head->step == RS__ROW_STEP_REQUEST__STEP__RAISE ? ROW_OP_RAISE : ROW_OP_DROP;
        return op;
    }
    op.parent = op.ballot;
    op.ballot = (struct ballot){head->time, head->node};
    op.config = (struct ballot){place->config_time, place->config_node};
    op.unplaced = !place->placed;
    if (head->step == RS__ROW_STEP_REQUEST__STEP__PREPARE) {
        op.kind = ROW_OP_PREPARE;
        return op;
    }
    op.kind = ROW_OP_ACCEPT;
    op.has_parent = true;
    if (head->step == RS__ROW_STEP_REQUEST__STEP__ACCEPT) {
        op.flags = (uint8_t)(row->value->flags & (ROW_FLAG_TOMBSTONE | ROW_FLAG_COUNTED | ROW_FLAG_EXTENTS));
        op.size = row->value->size;
        op.expires_s = row->value->expires_s;
        op.meta = pb_slice(row->value->meta);
        op.data = pb_slice(row->value->data);
        op.digest = (struct row_digest){row->value->digest_meta, row->value->digest_data};
        op.same_data = row->value->same_data;
        return op;
    }
    op.flags = ROW_FLAG_TOMBSTONE;
    op.meta = pb_slice(head->meta);
    op.digest = row_digest_of(op.meta, SLICE_NONE);
    return op;
}

/* Filled on a worker thread. */
struct preload {
    struct arena *arena;
    struct slice key[ROW_STEP_MAX], value[ROW_STEP_MAX];
    uint32_t count, at, passed;
};

static bool preload_row(void *arg, struct slice key, struct slice value)
{
    struct preload *p = arg;

    while (p->at < p->count && slice_compare(p->key[p->at], key) < 0)
        p->at++;
    if (p->at == p->count || !slice_equal(p->key[p->at], key))
        return ++p->passed < ROW_STEP_MAX; /* Rows that lie far apart are better looked up. */
    p->value[p->at++] = arena_dup(p->arena, value);
    return true;
}

/* Brings neighbouring rows into the cache with one scan. The committer would look up each, and clients' writes
 * would wait whenever it needs a worker for that. */
WAITS static void preload(struct row_store *store, const Rs__RowStepRequest *head, struct arena *arena)
{
    struct preload p = {.arena = arena};
    uint64_t commits = store->commits;
    struct row_head row;

    for (size_t i = 0; i < head->n_rows; i++) {
        struct row_key bytes;
        struct slice key =
            row_key_make(&bytes, ROW_KEY_HEAD, head->place->shard.data, pb_slice(head->rows[i]->name));

        if (!row_cache_get(&store->rows, key) && !(p.key[p.count++] = arena_dup(arena, key)).data)
            return;
    }
    if (p.count < 2)
        return;
    /* With the NUL that follows a copy, it is the next key. */
    struct slice end = slice_of(p.key[p.count - 1].data, p.key[p.count - 1].size + 1);
    if (kv_scan(store->device->kv, p.key[0], end, false, preload_row, &p))
        return;
    if (commits != store->commits ||
        store->writing) /* They may be outdated. At least their blocks are cached. */
        return;
    for (uint32_t i = 0; i < p.count; i++)
        if (p.value[i].data && row_head_decode(p.key[i], p.value[i], &row) == 0)
            row_cache_put(&store->rows, p.key[i], &row, NULL);
}

WAITS static int step_all(struct row_store *store, const Rs__RowStepRequest *head, struct rpc_message *reply)
{
    struct arena *arena = &reply->arena;
    Rs__RowStepReply *body = record_new(arena, &rs__row_step_reply__descriptor);
    Rs__RowStepAnswer **list = arena_array(arena, Rs__RowStepAnswer *, head->n_rows);
    Rs__RowStepAnswer *answers = arena_array(arena, Rs__RowStepAnswer, head->n_rows);
    struct row_op *ops = arena_array(arena, struct row_op, head->n_rows);

    if (!body || !list || !answers || !ops)
        return -E_OVERLOAD;
    if (head->step == RS__ROW_STEP_REQUEST__STEP__PREPARE)
        preload(store, head, arena);
    for (size_t i = 0; i < head->n_rows; i++)
        ops[i] = op_of(head, head->rows[i]);
    (void)row_store_submit_all(store, ops, (uint32_t)head->n_rows); /* Each has its own result. */
    for (size_t i = 0; i < head->n_rows; i++) {
        list[i] = &answers[i];
        rs__row_step_answer__init(list[i]);
        list[i]->granted = ops[i].code == 0;
        list[i]->accepted_time = ops[i].head.accepted.time;
        list[i]->accepted_node = ops[i].head.accepted.node;
    }
    body->answers = list;
    body->n_answers = head->n_rows;
    reply->head = &body->base;
    return 0;
}

WAITS static int on_step(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                         struct error *err)
{
    const Rs__RowStepRequest *head = (const Rs__RowStepRequest *)request->message->head;
    struct row_store *store;

    if (!step_valid(head))
        return error_set(err, -E_LIMIT, "malformed row step");
    int rc = bulk_enter_place(ctx, head->device, head->place, request->deadline, &store);
    if (rc)
        return rc;
    rc = step_all(store, head, reply);
    row_store_leave(store);
    return rc;
}

/* --- Blobs and garbage entries. --- */

static bool reclaim_valid(const Rs__ReclaimRequest *head)
{
    if (!head || head->blobs.len % 16 || head->blobs.len / 16 > BLOB_DELETE_MAX ||
        head->n_entries > ROW_BULK_MAX)
        return false;
    for (size_t i = 0; i < head->n_entries; i++)
        if (head->entries[i].len < 2 || head->entries[i].len > ROW_KEY_MAX ||
            head->entries[i].data[0] != ROW_KEY_GARBAGE)
            return false;
    return true;
}

WAITS static int forget_entries(struct device *device, const Rs__ReclaimRequest *head)
{
    struct kv_batch *batch = kv_batch_new();
    int rc = batch ? 0 : -ENOMEM;

    for (size_t i = 0; i < head->n_entries && rc == 0; i++)
        rc = kv_batch_delete(batch, pb_slice(head->entries[i]));
    if (rc == 0)
        rc = kv_write(device->kv, batch);
    kv_batch_free(batch);
    return rc;
}

WAITS static int delete_blobs(struct device *device, const Rs__ReclaimRequest *head,
                              struct rpc_message *reply)
{
    uint32_t count = (uint32_t)(head->blobs.len / 16);
    Rs__ReclaimReply *body = record_new(&reply->arena, &rs__reclaim_reply__descriptor);
    uint8_t *pinned = arena_array(&reply->arena, uint8_t, count);

    if (!body || !pinned)
        return -E_OVERLOAD;
    body->pinned = pb_data(slice_of(pinned, count));
    reply->head = &body->base;
    return blob_store_delete_many(device->blobs, head->blobs.data, count, pinned, NULL);
}

WAITS static int on_reclaim(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                            struct error *err)
{
    const Rs__ReclaimRequest *head = (const Rs__ReclaimRequest *)request->message->head;
    struct device *device;

    if (!reclaim_valid(head))
        return error_set(err, -E_LIMIT, "malformed request to reclaim");
    int rc = enter(ctx, head->device, &device);
    if (rc)
        return rc;
    struct row_store *store = device->rows;
    if (head->n_entries)
        rc = forget_entries(device, head);
    if (rc == 0 && head->blobs.len)
        rc = delete_blobs(device, head, reply);
    row_store_leave(store);
    return rc;
}

void bulk_service_register(struct rpc *rpc, struct storage_service *service)
{
    rpc_register(rpc, METHOD_ROW_PROBE, "row.probe", &rs__row_probe_request__descriptor,
                 &rs__row_probe_reply__descriptor, on_probe, service);
    rpc_register(rpc, METHOD_ROW_STEP, "row.step", &rs__row_step_request__descriptor,
                 &rs__row_step_reply__descriptor, on_step, service);
    rpc_register(rpc, METHOD_RECLAIM, "reclaim", &rs__reclaim_request__descriptor,
                 &rs__reclaim_reply__descriptor, on_reclaim, service);
}
