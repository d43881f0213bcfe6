/* storage/node/disk_log_service.c - the logs of disks over RPC: requests are checked here and handed to the device that they name. */
#include "proto/storage.pb-c.h"
#include "storage/disk_log/disk_log.h"

enum { ANSWER_BATCHES_MAX = 1024, ANSWER_BYTES_MAX = RPC_PAYLOAD_MAX };

/* The log of a device in service, or why not. */
static int find(struct storage_service *service, uint32_t id, const ProtobufCBinaryData *disk, struct disk_log **ret_log,
                struct error *err)
{
    struct device *device = id <= UINT16_MAX ? storage_service_device(service, (uint16_t)id) : NULL;

    if (disk->len != DISK_ID_BYTES)
        return error_set(err, -E_SYNTAX, "a disk id of %d bytes is expected", DISK_ID_BYTES);
    if (!device)
        return error_set(err, -E_DEVICE, "device %u is not here", id);
    if (device->state != DEVICE_IN_SERVICE)
        return error_set(err, -E_DEVICE, "device %u is out of service: %.200s", id, device->failure);
    *ret_log = device->disk_log;
    return 0;
}

WAITS static int on_open(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__DiskLogOpen *q = (const Rs__DiskLogOpen *)request->message->head;
    Rs__DiskLogState      *r = arena_new(&reply->arena, Rs__DiskLogState);
    struct disk_log_state  state;
    struct disk_log       *log = NULL;
    int                    rc = r ? find(ctx, q->device, &q->disk, &log, err) : -E_OVERLOAD;

    if (rc == 0)
        rc = disk_log_open(log, q->disk.data, q->epoch, &state);
    if (rc && rc != -E_FENCED)
        return rc;
    rs__disk_log_state__init(r);
    r->epoch = state.epoch;
    r->first = state.first;
    r->last = state.last;
    reply->head = &r->base;
    return rc;
}

WAITS static int on_append(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__DiskLogAppend *q = (const Rs__DiskLogAppend *)request->message->head;
    struct disk_batch        batch = { .epoch = q->epoch, .previous = q->previous, .last = q->last, .trimmed = q->trimmed,
                                       .parts = request->message->parts, .part_count = request->message->parts_count,
                                       .use_reserve = q->use_reserve };
    struct disk_log         *log = NULL;
    int                      rc = find(ctx, q->device, &q->disk, &log, err);

    (void)reply;
    return rc ? rc : disk_log_append(log, q->disk.data, &batch);
}

/* Batches that share a buffer are one run of bytes in it, and become one part. -E_LIMIT: the message is full. */
static int add_run(struct rpc_message *reply, const struct disk_log_page *pages, uint32_t count, uint32_t *io_next)
{
    const struct buf_part *first = &pages[*io_next].part;
    uint32_t               i = *io_next, bytes = 0;

    for (; i < count && pages[i].part.buf == first->buf; i++)
        bytes += pages[i].part.size;
    *io_next = i;
    return rpc_message_add(reply, first->buf, first->offset, bytes);
}

WAITS static int on_read(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__DiskLogRead *q = (const Rs__DiskLogRead *)request->message->head;
    Rs__DiskLogBatches    *r = arena_new(&reply->arena, Rs__DiskLogBatches);
    struct disk_log_page  *pages = arena_array(&reply->arena, struct disk_log_page, ANSWER_BATCHES_MAX);
    size_t                 limit = q->limit && q->limit < ANSWER_BYTES_MAX ? q->limit : ANSWER_BYTES_MAX;
    struct disk_log       *log = NULL;
    uint32_t               count = 0;
    bool                   more = false;
    int                    rc = r && pages ? find(ctx, q->device, &q->disk, &log, err) : -E_OVERLOAD;

    if (rc == 0)
        rc = disk_log_read(log, q->disk.data, q->epoch, q->after, limit, pages, ANSWER_BATCHES_MAX, &count, &more);
    if (rc)
        return rc;
    rs__disk_log_batches__init(r);
    r->last = arena_array(&reply->arena, uint64_t, count);
    r->bytes = arena_array(&reply->arena, uint32_t, count);
    if (count && (!r->last || !r->bytes))
        rc = -E_OVERLOAD;
    for (uint32_t next = 0; next < count && rc == 0;)
        rc = add_run(reply, pages, count, &next);
    for (uint32_t i = 0; i < count; i++) {
        buf_unref(pages[i].part.buf);
        if (rc)
            continue;
        r->last[r->n_last++] = pages[i].last;
        r->bytes[r->n_bytes++] = pages[i].part.size;
    }
    r->previous = count ? pages[0].previous : q->after;
    r->more = more;
    reply->head = &r->base;
    return rc;
}

WAITS static int on_drop(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__DiskLogDrop *q = (const Rs__DiskLogDrop *)request->message->head;
    struct disk_log       *log = NULL;
    int                    rc = find(ctx, q->device, &q->disk, &log, err);

    (void)reply;
    return rc ? rc : disk_log_drop(log, q->disk.data, q->epoch);
}

void disk_log_service_register(struct rpc *rpc, struct storage_service *service)
{
    rpc_register(rpc, METHOD_DISK_LOG_OPEN, "disk-log-open", &rs__disk_log_open__descriptor, &rs__disk_log_state__descriptor,
                 on_open, service);
    rpc_register(rpc, METHOD_DISK_LOG_APPEND, "disk-log-append", &rs__disk_log_append__descriptor, NULL, on_append, service);
    rpc_register(rpc, METHOD_DISK_LOG_READ, "disk-log-read", &rs__disk_log_read__descriptor,
                 &rs__disk_log_batches__descriptor, on_read, service);
    rpc_register(rpc, METHOD_DISK_LOG_DROP, "disk-log-drop", &rs__disk_log_drop__descriptor, NULL, on_drop, service);
}
