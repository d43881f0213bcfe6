/* The replica's side of storage/gc/gc_compare.c and storage/row/row_sync_log.c. */
#include "storage/node/sync_service.h"

#include "base/record.h"
#include "proto/row_sync.pb-c.h"
#include "storage/row/row_accept_log.h"
#include "storage/row/row_store_private.h"

/* Unless it is NULL, the caller owes a row_store_leave(). */
static struct row_store *enter_store(struct storage_service *service, uint32_t id)
{
    struct device *device = id <= UINT16_MAX ? storage_service_device(service, (uint16_t)id) : NULL;

    if (!device || device->state != DEVICE_IN_SERVICE || !device->rows || !row_store_enter(device->rows))
        return NULL;
    return device->rows;
}

/* --- Hashes. --- */

/* A damaged record gets a hash that no other replica has, so that the shard is looked at. */
static bool note_hash(void *arg, struct slice key, struct slice value)
{
    struct shard_record record;

    *(uint64_t *)arg = shard_record_decode(key, value, &record) == 0 ? record.hash : UINT64_MAX;
    return false;
}

WAITS static int read_hashes(struct row_store *store, struct slice ids, struct rpc_message *reply)
{
    enum { KEY_BYTES = 1 + SHARD_ID_BYTES };
    size_t count = ids.size / SHARD_ID_BYTES;
    Rs__ShardHashesReply *body = record_new(&reply->arena, &rs__shard_hashes_reply__descriptor);
    uint64_t *hashes = arena_array(&reply->arena, uint64_t, count);
    struct kv_range *ranges = arena_array(&reply->arena, struct kv_range, count);
    uint8_t *key = arena_calloc(&reply->arena, count, KEY_BYTES + 1);

    if (!body || !hashes || !ranges || !key)
        return -E_OVERLOAD;
    for (size_t i = 0; i < count; i++, key += KEY_BYTES + 1) {
        key[0] = ROW_KEY_SHARD;
        memcpy(key + 1, ids.data + i * SHARD_ID_BYTES, SHARD_ID_BYTES);
        /* With the NUL that follows, it is the next key. */
        ranges[i] = (struct kv_range){slice_of(key, KEY_BYTES), slice_of(key, KEY_BYTES + 1), &hashes[i]};
    }
    body->hashes = hashes;
    body->n_hashes = count;
    reply->head = &body->base;
    return kv_scan_ranges(store->device->kv, ranges, (uint32_t)count, note_hash);
}

WAITS static int on_hashes(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                           struct error *err)
{
    const Rs__ShardHashesRequest *head = (const Rs__ShardHashesRequest *)request->message->head;

    if (!head || head->shards.len == 0 || head->shards.len % SHARD_ID_BYTES ||
        head->shards.len / SHARD_ID_BYTES > SHARD_HASHES_MAX)
        return error_set(err, -E_LIMIT, "malformed request for hashes");
    struct row_store *store = enter_store(ctx, head->device);
    if (!store)
        return -ENODEV;
    int rc = read_hashes(store, pb_slice(head->shards), reply);
    row_store_leave(store);
    return rc;
}

/* --- Accept logs. --- */

WAITS static int admit(struct row_store *store, const Rs__AcceptLogRequest *head,
                       struct shard_state *ret_state)
{
    struct ballot config = {head->place->config_time, head->place->config_node};
    int rc = shard_admit(store, head->place->shard.data, config, head->place->placed, ret_state);

    return rc ? rc
              : row_epoch_left(store, head->place->replicas, head->place->shard.data, head->place->epoch);
}

/* The checks come last: an entry that was accepted under a newer configuration or ring is not the caller's to judge. */
WAITS static int read_log(struct row_store *store, const Rs__AcceptLogRequest *head,
                          struct rpc_message *reply)
{
    Rs__AcceptLogReply *body = record_new(&reply->arena, &rs__accept_log_reply__descriptor);
    struct accept_log_page page;
    struct shard_state state;

    if (!body)
        return -E_OVERLOAD;
    int rc =
        accept_log_read(store, head->place->shard.data, head->from, head->to, ACCEPT_LOG_PAGE_BYTES, &page);
    if (rc == 0)
        rc = admit(store, head, &state);
    if (rc == 0 && head->action == RS__ACCEPT_LOG_REQUEST__ACTION__READ && page.count)
        rc = rpc_message_add_bytes(reply, text_slice(&page.entries));
    text_done(&page.entries);
    if (rc)
        return rc;
    body->position = page.position;
    body->upto = page.upto;
    body->entries = page.count;
    body->digest = page.digest;
    body->lossy = page.lossy;
    body->gap = page.gap;
    body->hash = state.record.hash;
    reply->head = &body->base;
    return 0;
}

/* Under any configuration: if only some replicas trimmed, the others' entries would look like differences. */
WAITS static int trim_log(struct row_store *store, const Rs__AcceptLogRequest *head)
{
    struct accept_log_trim trim = {head->from, head->to, head->position, head->gap};
    struct shard_state state;
    int rc = shard_load(store, head->place->shard.data, &state);

    if (rc || state.record.replicas == 0) /* Nothing would ever remove the gap of a shard that is not here. */
        return rc;
    return accept_log_trim(store, head->place->shard.data, &trim);
}

WAITS static int on_log(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                        struct error *err)
{
    const Rs__AcceptLogRequest *head = (const Rs__AcceptLogRequest *)request->message->head;

    if (!head || !head->place || head->place->shard.len != SHARD_ID_BYTES || head->place->replicas == 0 ||
        head->place->replicas > RING_SET_MAX || head->from > head->to || head->gap > ACCEPT_LOG_GAP_CLOSES ||
        (unsigned)head->action > RS__ACCEPT_LOG_REQUEST__ACTION__TRIM)
        return error_set(err, -E_LIMIT, "malformed request for an accept log");
    struct row_store *store = enter_store(ctx, head->device);
    if (!store)
        return -ENODEV;
    int rc = row_epoch_admit(store, head->place->replicas, head->place->shard.data, head->place->epoch,
                             request->deadline);
    if (rc == 0 && head->action == RS__ACCEPT_LOG_REQUEST__ACTION__TRIM)
        rc = trim_log(store, head);
    else if (rc == 0)
        rc = read_log(store, head, reply);
    row_store_leave(store);
    return rc;
}

void sync_service_register(struct rpc *rpc, struct storage_service *service)
{
    rpc_register(rpc, METHOD_SHARD_HASHES, "shard.hashes", &rs__shard_hashes_request__descriptor,
                 &rs__shard_hashes_reply__descriptor, on_hashes, service);
    rpc_register(rpc, METHOD_ACCEPT_LOG, "row.log", &rs__accept_log_request__descriptor,
                 &rs__accept_log_reply__descriptor, on_log, service);
}
