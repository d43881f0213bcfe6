/* storage/node/service.c - the storage role of a node: its devices by id, and the
 * RPC handlers of blobs and of device status. Those of rows are in row_service.c,
 * those of virtual disks' logs in disk_log_service.c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/schedule/io_queue.h"
#include "base/loops.h"
#include "proto/blob.pb-c.h"
#include "storage/blob/blob_rooms.h"
#include "storage/blob/blob_store.h"
#include "storage/disk_log/disk_log.h"
#include "storage/node/bulk_service.h"
#include "storage/node/sync_service.h"
#include "storage/node/transfer_service.h"
#include "storage/node/watch_service.h"
#include "storage/row/row_store.h"
#include "storage/row/row_turn.h"

enum { SERVICE_DEVICES_MAX = 256 /* Of one process: each has files, tasks and an index. */ };

struct storage_service {
    struct rpc    *rpc;
    struct hlc    *hlc;
    struct storage_service *first;                 /* Of the process; may be itself. It lists the devices of all. */
    struct device *device[SERVICE_DEVICES_MAX];
    uint32_t       count;
    struct row_coordinator coordinator;
    const struct blob_directory *directory;        /* May be NULL. */
};

static struct device *device_of(const struct storage_service *first, uint16_t id)
{
    for (uint32_t i = 0; i < first->count; i++)
        if (first->device[i]->id == id)
            return first->device[i];
    return NULL;
}

const struct device *storage_service_anywhere(const struct storage_service *service, uint16_t id)
{
    return device_of(service->first, id);
}

struct device *storage_service_device(struct storage_service *service, uint16_t id)
{
    struct device *device = device_of(service->first, id);

    return device && device->rpc == service->rpc ? device : NULL;
}

int storage_service_add(struct storage_service *service, struct device *device)
{
    struct storage_service *first = service->first;

    if (device_of(first, device->id))
        return -EEXIST;
    if (first->count == SERVICE_DEVICES_MAX)
        return -E_LIMIT;
    task_exclusive();
    first->device[first->count++] = device;
    device->rpc = service->rpc;
    return 0;
}

void storage_service_remove(struct storage_service *service, struct device *device)
{
    struct storage_service *first = service->first;

    task_exclusive();
    for (uint32_t i = 0; i < first->count; i++)
        if (first->device[i] == device)
            first->device[i] = first->device[--first->count];
}

/* Every request of the storage role names its drive in its first field. */
int32_t storage_request_device(const struct rpc_request *request)
{
    const ProtobufCMessage *head = request->message ? request->message->head : NULL;
    uint32_t                id;

    if (!head || request->method >= METHOD_DISK_ASK || head->descriptor->n_fields == 0)
        return -1;
    const ProtobufCFieldDescriptor *field = &head->descriptor->fields[0];
    if (field->type != PROTOBUF_C_TYPE_UINT32 || field->label == PROTOBUF_C_LABEL_REPEATED || strcmp(field->name, "device") != 0)
        return -1;
    memcpy(&id, (const uint8_t *)head + field->offset, sizeof id);
    return id <= UINT16_MAX ? (int32_t)id : -1;
}

static struct rpc *route(void *ctx, const struct rpc_request *request)
{
    int32_t              id = storage_request_device(request);
    const struct device *device = id < 0 ? NULL : device_of(ctx, (uint16_t)id);

    return device ? device->rpc : NULL;
}

void storage_service_join(struct storage_service *service, struct storage_service *first)
{
    service->first = first;
    rpc_join(service->rpc, first->rpc);
    rpc_set_router(first->rpc, route, first);
}

/* The blobs of a device in service, or why not. */
static int find(struct storage_service *service, uint32_t id, struct blob_store **ret_store, struct error *err)
{
    struct device *device = id <= UINT16_MAX ? storage_service_device(service, (uint16_t)id) : NULL;

    if (!device)
        return error_set(err, -E_DEVICE, "device %u is not here", id);
    if (device->state != DEVICE_IN_SERVICE)
        return error_set(err, -E_DEVICE, "device %u is out of service: %.200s", id, device->failure);
    if (io_queue_waiting_in_class(device->queue) >= DEVICE_WAITING_MAX)
        return error_set(err, -E_OVERLOAD, "too many operations wait for device %u", id);
    *ret_store = device->blobs;
    return 0;
}

static int blob_id(ProtobufCBinaryData bytes, uint32_t fragment, struct error *err)
{
    if (bytes.len != 16 || fragment >= POLICY_FRAGMENTS_MAX)
        return error_set(err, -E_SYNTAX, "a blob id of 16 bytes and a fragment below %d are expected",
                         POLICY_FRAGMENTS_MAX);
    return 0;
}

static int record_of(const Rs__BlobChunk *chunk, size_t length, struct volume_record *ret_record, struct error *err)
{
    struct volume_record *r = ret_record;

    if (!chunk || blob_id(chunk->blob, chunk->fragment, err))
        return -E_SYNTAX;
    if (length == 0 || length > CHUNK_BYTES_MAX || chunk->n_checksums != chunk_blocks((uint32_t)length) ||
        chunk->k > UINT8_MAX || chunk->m > UINT8_MAX || chunk->policy > POLICIES_MAX ||
        (chunk->owner_shard.len && chunk->owner_shard.len != SHARD_ID_BYTES))
        return error_set(err, -E_SYNTAX, "a chunk that contradicts itself");
    memset(r, 0, sizeof *r);
    memcpy(r->blob, chunk->blob.data, 16);
    r->fragment = (uint8_t)chunk->fragment;
    r->k = (uint8_t)chunk->k;
    r->m = (uint8_t)chunk->m;
    r->erasure = chunk->erasure;
    r->policy = (uint8_t)chunk->policy;
    r->segment = chunk->segment;
    r->unit = chunk->unit;
    r->length = (uint32_t)length;
    r->segment_bytes = chunk->segment_bytes;
    r->segment_checksum = chunk->segment_checksum;
    if (chunk->owner_shard.len)
        memcpy(r->owner_shard, chunk->owner_shard.data, SHARD_ID_BYTES);
    r->owner_name = slice_of(chunk->owner_name.data, chunk->owner_name.len);
    memcpy(r->checksum, chunk->checksums, chunk->n_checksums * sizeof r->checksum[0]);
    return 0;
}

WAITS static int write_chunk(void *ctx, const struct rpc_request *request, struct error *err)
{
    const Rs__BlobWrite *head = (const Rs__BlobWrite *)request->message->head;
    struct volume_record record;
    struct blob_store   *store;
    int                  rc = find(ctx, head->device, &store, err);

    if (rc == 0)
        rc = record_of(head->chunk, request->message->payload_bytes, &record, err);
    if (rc)
        return rc;
    record.use_reserve = head->use_reserve;
    record.full_chunks = head->full_chunks;
    return blob_store_write(store, &record, request->message->parts, request->message->parts_count, head->sync);
}

WAITS static int handle_write(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                              struct error *err)
{
    const struct storage_service *service = ctx;
    const Rs__BlobWrite          *head = (const Rs__BlobWrite *)request->message->head;
    struct rpc_fan                fan;

    if (head->n_relay_to == 0)
        return write_chunk(ctx, request, err);
    if (!head->chunk || head->n_relay_to >= BLOB_SLOTS_MAX)
        return error_set(err, -E_SYNTAX, "a chunk and fewer than %d drives to pass it to are expected", BLOB_SLOTS_MAX);
    rpc_fan_open(&fan, service->rpc, request->deadline);
    blob_relay_send(&fan, request);
    int rc = write_chunk(ctx, request, err);
    blob_relay_collect(&fan, request, service->directory, reply);
    rpc_fan_close(&fan);
    return rc;
}

static void tell_space(struct storage_service *service, uint16_t id, struct rpc_message *reply)
{
    const struct device *device = storage_service_device(service, id);
    Rs__BlobSyncReply   *answer = device ? arena_new(&reply->arena, Rs__BlobSyncReply) : NULL;

    if (!answer)
        return;
    rs__blob_sync_reply__init(answer);
    answer->free_bytes = device->free_bytes;
    reply->head = &answer->base;
}

WAITS static int handle_sync(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                             struct error *err)
{
    const Rs__BlobSync *head = (const Rs__BlobSync *)request->message->head;
    struct blob_store  *store;
    int                 rc = find(ctx, head->device, &store, err);

    if (rc == 0)
        rc = blob_id(head->blob, head->fragment, err);
    if (rc == 0)
        rc = blob_store_sync(store, head->blob.data, (uint8_t)head->fragment, head->chunks);
    if (rc == 0 && head->tell_space)
        tell_space(ctx, (uint16_t)head->device, reply);
    return rc;
}

WAITS static int handle_read(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                             struct error *err)
{
    const Rs__BlobRead  *head = (const Rs__BlobRead *)request->message->head;
    Rs__BlobReadReply   *answer = arena_new(&reply->arena, Rs__BlobReadReply);
    struct chunk_id      id = { 0 };
    struct volume_record record;
    struct blob_store   *store;
    struct buf_part      part = { 0 };
    int                  rc = answer ? find(ctx, head->device, &store, err) : -ENOMEM;

    if (rc == 0)
        rc = blob_id(head->blob, head->fragment, err);
    if (rc)
        return rc;
    memcpy(id.blob, head->blob.data, 16);
    id.fragment = (uint8_t)head->fragment;
    id.segment = head->segment;
    if (head->unverified) {
        rc = blob_store_peek(store, &id, head->offset, head->size, &part);
        if (rc == 0)
            rc = rpc_message_add(reply, part.buf, part.offset, part.size);
        if (part.buf)
            buf_unref(part.buf);
        return rc;
    }
    bool was_ahead = false;
    if (head->checks_segment && head->offset == 0)
        rc = blob_store_read_on(store, &id, head->ahead, false, &part, &record, &was_ahead);
    else
        rc = blob_store_read(store, &id, head->offset, head->size, &part, &record);
    if (rc)
        return rc;
    rs__blob_read_reply__init(answer);
    answer->was_ahead = was_ahead;
    answer->chunk_bytes = record.length;
    answer->segment_bytes = record.segment_bytes;
    answer->segment_checksum = record.segment_checksum;
    reply->head = &answer->base;
    rc = rpc_message_add(reply, part.buf, part.offset, part.size);
    buf_unref(part.buf);
    return rc;
}

WAITS static int handle_delete(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                               struct error *err)
{
    const Rs__BlobDelete *head = (const Rs__BlobDelete *)request->message->head;
    Rs__BlobDeleteReply  *answer = arena_new(&reply->arena, Rs__BlobDeleteReply);
    struct blob_store    *store;
    uint32_t              chunks = 0;
    int                   rc = answer ? find(ctx, head->device, &store, err) : -ENOMEM;

    if (rc == 0)
        rc = blob_id(head->blob, 0, err);
    if (rc == 0)
        rc = blob_store_delete(store, head->blob.data, &chunks);
    if (rc)
        return rc;
    rs__blob_delete_reply__init(answer);
    answer->chunks = chunks;
    reply->head = &answer->base;
    return 0;
}

WAITS static int handle_pin(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__BlobPin *head = (const Rs__BlobPin *)request->message->head;
    struct blob_store *store;
    int                rc = find(ctx, head->device, &store, err);

    (void)reply;
    for (size_t at = 0; rc == 0 && at + 16 <= head->blobs.len; at += 16)
        rc = blob_store_pin(store, head->blobs.data + at);
    return rc;
}

WAITS static int handle_status(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                               struct error *err)
{
    const Rs__DeviceStatus *head = (const Rs__DeviceStatus *)request->message->head;
    Rs__DeviceStatusReply  *answer = arena_new(&reply->arena, Rs__DeviceStatusReply);
    struct device          *device = head->device <= UINT16_MAX ? storage_service_device(ctx, (uint16_t)head->device)
                                                                : NULL;
    struct blob_usage       usage;

    if (!device)
        return error_set(err, -E_DEVICE, "device %u is not here", head->device);
    if (!answer)
        return -ENOMEM;
    rs__device_status_reply__init(answer);
    answer->state = (uint32_t)device->state;
    answer->failure = arena_str(&reply->arena, slice_str(device->failure));
    if (!answer->failure)
        return -ENOMEM;
    answer->free_bytes = device->free_bytes;
    answer->total_bytes = device->total_bytes;
    answer->full = device->full;
    answer->gc_backlog = device->gc_backlog;
    answer->gc_growing = device->gc_growing;
    if (device->state == DEVICE_IN_SERVICE)
        answer->index_bytes = device->kv->stored_bytes;
    if (device->blobs) {
        blob_store_usage(device->blobs, &usage);
        answer->live_bytes = usage.live_bytes;
        answer->dead_bytes = usage.dead_bytes;
        answer->volumes = usage.volumes;
    }
    reply->head = &answer->base;
    return 0;
}

int storage_service_new(struct rpc *rpc, struct hlc *hlc, struct storage_service **ret_service)
{
    struct storage_service *s = calloc(1, sizeof *s);

    if (!s)
        return -ENOMEM;
    s->first = s;
    s->rpc = rpc;
    s->hlc = hlc;
    rpc_register(rpc, METHOD_BLOB_WRITE, "blob-write", &rs__blob_write__descriptor, &rs__blob_write_reply__descriptor, handle_write, s);
    rpc_register(rpc, METHOD_BLOB_SYNC, "blob-sync", &rs__blob_sync__descriptor, &rs__blob_sync_reply__descriptor, handle_sync, s);
    rpc_register(rpc, METHOD_BLOB_READ, "blob-read", &rs__blob_read__descriptor, &rs__blob_read_reply__descriptor,
                 handle_read, s);
    rpc_register(rpc, METHOD_BLOB_DELETE, "blob-delete", &rs__blob_delete__descriptor,
                 &rs__blob_delete_reply__descriptor, handle_delete, s);
    rpc_register(rpc, METHOD_BLOB_PIN, "blob-pin", &rs__blob_pin__descriptor, NULL, handle_pin, s);
    rpc_register(rpc, METHOD_DEVICE_STATUS, "device-status", &rs__device_status__descriptor,
                 &rs__device_status_reply__descriptor, handle_status, s);
    row_service_register(rpc, s);
    sync_service_register(rpc, s);
    bulk_service_register(rpc, s);
    transfer_service_register(rpc, s);
    watch_service_register(rpc, s);
    row_coordinator_serve(&s->coordinator, rpc, hlc);
    disk_log_service_register(rpc, s);
    *ret_service = s;
    return 0;
}

void storage_service_follow(struct storage_service *service, const struct blob_directory *directory)
{
    service->directory = directory;
}

struct storage_service *storage_service_free(struct storage_service *service)
{
    if (service)
        row_queues_done(&service->coordinator.queues);
    free(service);
    return NULL;
}
