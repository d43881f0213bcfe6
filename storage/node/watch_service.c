/* storage/node/watch_service.c - see watch_service.h. */
#include "storage/node/watch_service.h"

#include "base/record.h"
#include "proto/shard_watch.pb-c.h"
#include "storage/row/row_store_private.h"
#include "storage/row/shard_watch.h"

/* With 'ret_slots' NULL it only counts. */
static size_t list_changed_slots(const struct row_store *store, uint64_t commits, uint32_t *ret_slots)
{
    size_t count = 0;

    for (uint32_t slot = 0; slot < SHARD_SLOTS && commits != store->commits; slot++) {
        if (store->slot_commit[slot] <= commits)
            continue;
        if (ret_slots)
            ret_slots[count] = slot;
        count++;
    }
    return count;
}

static int on_watch(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                    struct error *err)
{
    const Rs__ShardWatchRequest *head = (const Rs__ShardWatchRequest *)request->message->head;

    if (!head || head->device > UINT16_MAX)
        return error_set(err, -E_LIMIT, "malformed request for changed shards");
    const struct device *device = storage_service_device(ctx, (uint16_t)head->device);
    if (!device || device->state != DEVICE_IN_SERVICE || !device->rows || device->rows->failed)
        return -ENODEV;
    const struct row_store *store = device->rows;
    Rs__ShardWatchReply *news = record_new(&reply->arena, &rs__shard_watch_reply__descriptor);
    if (!news)
        return -E_OVERLOAD;
    news->opened = store->opened;
    news->commits = store->commits;
    news->all = head->opened != store->opened || head->commits > store->commits;
    news->n_slots = news->all ? 0 : list_changed_slots(store, head->commits, NULL);
    if (news->n_slots) {
        news->slots = arena_array(&reply->arena, uint32_t, news->n_slots);
        if (!news->slots)
            return -E_OVERLOAD;
        list_changed_slots(store, head->commits, news->slots);
    }
    reply->head = &news->base;
    return 0;
}

void watch_service_register(struct rpc *rpc, struct storage_service *service)
{
    rpc_register(rpc, METHOD_SHARD_WATCH, "shard.watch", &rs__shard_watch_request__descriptor,
                 &rs__shard_watch_reply__descriptor, on_watch, service);
}
