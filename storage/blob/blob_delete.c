/* The client's side of blob_delete.h. */
#include "storage/blob/blob_delete.h"

#include <assert.h>
#include <stdlib.h>

#include "base/record.h"
#include "proto/bulk.pb-c.h"
#include "storage/blob/blob_store.h"

enum { STAND_INS_MS = 2000 };

/* What one drive is to delete. */
struct call {
    struct call *next;
    uint16_t device;
    uint32_t node;
    bool answered;
    uint32_t count;
    struct blob_deletion *deletion[BLOB_DELETE_MAX];
};

int blob_deletion_init(struct blob_deletion *deletion, struct blob_client *client, const Rs__Extent *extent)
{
    if (extent->blob.len != BLOB_ID_BYTES || extent->policy > UINT16_MAX)
        return -E_CORRUPT;
    const struct ring *ring = client->directory.ring(client->directory.ctx, (uint16_t)extent->policy);
    if (!ring)
        return -E_UNAVAILABLE;
    memcpy(deletion->id, extent->blob.data, BLOB_ID_BYTES);
    deletion->policy = (uint16_t)extent->policy;
    deletion->unlisted = extent->n_devices == 0;
    deletion->confirmed = deletion->pinned = false;
    deletion->count = blob_devices(ring, extent, deletion->device);
    return 0;
}

static void strike(struct blob_deletion *deletion, uint16_t device)
{
    for (uint32_t i = 0; i < deletion->count; i++)
        if (deletion->device[i] == device)
            deletion->device[i] = deletion->device[--deletion->count];
}

static bool worth_asking(const struct blob_deleter *deleter, uint16_t device, int64_t now)
{
    const struct blob_directory *directory = &deleter->client->directory;
    uint32_t slot = device % BLOB_SHUNNED_SLOTS;

    if (deleter->shunned[slot].device == device && deleter->shunned[slot].until > now)
        return false;
    return directory->device_up(directory->ctx, device);
}

static void shun(struct blob_deleter *deleter, uint16_t device)
{
    uint32_t slot = device % BLOB_SHUNNED_SLOTS;

    deleter->shunned[slot].device = device;
    deleter->shunned[slot].until = env_now(deleter->client->env) + BLOB_SHUNNED_MS * NS_PER_MS;
}

static struct call *find_call(struct call *calls, uint32_t device)
{
    while (calls && calls->device != device)
        calls = calls->next;
    return calls;
}

static void enlist(struct blob_deleter *deleter, struct blob_deletion *deletion, struct arena *arena,
                   struct call **calls)
{
    const struct blob_directory *directory = &deleter->client->directory;
    const struct ring *ring = directory->ring(directory->ctx, deletion->policy);
    int64_t now = env_now(deleter->client->env);

    for (uint32_t i = deletion->count; ring && i-- > 0;) {
        uint16_t id = deletion->device[i];
        const struct ring_device *device = ring_device(ring, id);

        if (!device) {
            strike(deletion, id); /* It left the cluster, and what it held with it. */
            continue;
        }
        struct call *call = find_call(*calls, id);
        if (!call && worth_asking(deleter, id, now) && (call = arena_new(arena, struct call))) {
            call->next = *calls;
            call->device = id;
            call->node = device->node;
            *calls = call;
        }
        if (call)
            call->deletion[call->count++] = deletion;
    }
}

static void send_many(struct rpc_fan *fan, const struct call *call)
{
    struct rpc_message *message = rpc_message_new();

    if (!message)
        return;
    Rs__ReclaimRequest *head = record_new(&message->arena, &rs__reclaim_request__descriptor);
    uint8_t *ids = arena_alloc(&message->arena, (size_t)call->count * BLOB_ID_BYTES);
    if (head && ids) {
        for (size_t i = 0; i < call->count; i++)
            memcpy(ids + i * BLOB_ID_BYTES, call->deletion[i]->id, BLOB_ID_BYTES);
        head->device = call->device;
        head->blobs = pb_data(slice_of(ids, (size_t)call->count * BLOB_ID_BYTES));
        message->head = &head->base;
        rpc_fan_send(fan, call->device, call->node, METHOD_RECLAIM, 0, message);
    }
    rpc_message_unref(message);
}

static void confirm(struct blob_deletion *deletion, uint16_t device, bool pinned)
{
    if (pinned) {
        deletion->pinned = true;
        return;
    }
    deletion->confirmed = true;
    strike(deletion, device);
}

static void take_reply(struct call *call, const struct rpc_reply *reply)
{
    const Rs__ReclaimReply *body = reply->message ? (const Rs__ReclaimReply *)reply->message->head : NULL;

    call->answered = reply->code == 0 && body && body->pinned.len == call->count;
    for (uint32_t i = 0; call->answered && i < call->count; i++)
        confirm(call->deletion[i], call->device, body->pinned.data[i]);
}

WAITS static void ask_drives(struct blob_deleter *deleter, struct blob_deletion *deletions, uint32_t count,
                             int64_t deadline)
{
    const struct rpc_reply *reply;
    struct call *calls = NULL;
    struct rpc_fan fan;
    struct arena arena;

    assert(count <= BLOB_DELETE_MAX);
    arena_init(&arena, RPC_MESSAGE_ARENA_MAX);
    for (uint32_t i = 0; i < count; i++)
        enlist(deleter, &deletions[i], &arena, &calls);
    rpc_fan_open(&fan, deleter->client->rpc, deadline);
    for (const struct call *call = calls; call; call = call->next)
        send_many(&fan, call);
    while (rpc_fan_next(&fan, deadline, &reply) == 0)
        take_reply(find_call(calls, reply->tag), reply);
    rpc_fan_close(&fan);
    for (struct call *call = calls; call; call = call->next)
        if (!call->answered)
            shun(deleter, call->device);
    arena_done(&arena);
}

static void list_stand_ins(const struct ring *ring, struct blob_deletion *deletion)
{
    struct ring_handoff walk;
    uint16_t id;

    ring_handoff_init(&walk, ring, ring_partition(ring, slice_of(deletion->id, BLOB_ID_BYTES)));
    deletion->count = 0;
    while (deletion->count < BLOB_STAND_INS_MAX && (id = ring_handoff_next(&walk)) != RING_NONE)
        deletion->device[deletion->count++] = id;
}

/* Readers pin a blob only on its own drives, so those have to answer first. */
WAITS static void ask_stand_ins(struct blob_deleter *deleter, const struct blob_deletion *deletions,
                                uint32_t count)
{
    const struct blob_client *client = deleter->client;
    struct blob_deletion *copies = count ? malloc(count * sizeof *copies) : NULL;
    uint32_t wanted = 0;

    for (uint32_t i = 0; copies && i < count; i++) {
        if (!deletions[i].unlisted || !deletions[i].confirmed || deletions[i].pinned)
            continue;
        const struct ring *ring = client->directory.ring(client->directory.ctx, deletions[i].policy);
        if (!ring || !blob_orphans_may_pile_up(client, ring))
            continue;
        copies[wanted] = deletions[i];
        list_stand_ins(ring, &copies[wanted++]);
    }
    if (wanted)
        ask_drives(deleter, copies, wanted, env_now(client->env) + STAND_INS_MS * NS_PER_MS);
    free(copies);
}

WAITS void blob_delete_many(struct blob_deleter *deleter, struct blob_deletion *deletions, uint32_t count,
                            int64_t deadline)
{
    ask_drives(deleter, deletions, count, deadline);
    ask_stand_ins(deleter, deletions, count);
}
