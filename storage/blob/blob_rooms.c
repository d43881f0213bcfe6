/* storage/blob/blob_rooms.c - see blob_rooms.h. */
#include "storage/blob/blob_rooms.h"

#include "base/counter.h"
#include "base/mutant.h"
#include "base/record.h"
#include "storage/device/device.h"

COUNTER(blob_chunks_relayed, "Chunks that came from the other room, and were passed on within this one.");

enum { VERDICT_LOOK_MS = 50, NOTICE_MS = 3500 /* The failure detector takes up to this long. */ };

uint32_t blob_places_excused(const struct blob_places *places)
{
    uint32_t out = blob_room_out(places->client), excused = 0;
    struct ring_set set;

    if (out == 0 || named_mutant("room-stand-ins"))
        return 0;
    ring_lookup(places->ring, places->partition, &set);
    if (!blob_promise_covers_rooms(places->ring, &set, policy_losses(places->policy)))
        return 0;
    for (uint32_t slot = 0; slot < set.count && slot < policy_fragments(places->policy); slot++) {
        uint16_t id = set.joining[slot] != RING_NONE ? set.joining[slot] : set.device[slot];

        excused |= (uint32_t)(ring_device(places->ring, id)->zone == out) << slot;
    }
    return excused;
}

bool blob_await_verdict(const struct blob_client *client, int64_t deadline)
{
    const struct rooms *rooms = client->directory.rooms;

    if (!rooms_exist(rooms) || blob_room_out(client))
        return false;
    int64_t began = env_now(client->env);
    while (!blob_room_out(client)) {
        int64_t now = env_now(client->env);

        if (!rooms->silent && now - began > NOTICE_MS * NS_PER_MS)
            return true;
        if (now >= deadline || now - began > ROOMS_VERDICT_WAIT_S * NS_PER_S ||
            task_sleep(VERDICT_LOOK_MS * NS_PER_MS))
            return false;
    }
    return true;
}

/* --- The writer's side of a relay. --- */

struct blob_relay blob_relay_plan(const struct blob_places *places)
{
    const struct rooms *rooms = places->client->directory.rooms;
    uint64_t elsewhere = 0;

    if (!rooms_exist(rooms) || places->policy->erasure || named_mutant("room-no-relay"))
        return (struct blob_relay){0};
    for (uint32_t slot = 0; slot < places->count; slot++) {
        const struct ring_device *drive = ring_device(places->ring, places->device[slot]);

        if (places->alive >> slot & 1 && drive && rooms_is_elsewhere(rooms, drive))
            elsewhere |= blob_slot(slot);
    }
    if (elsewhere == 0)
        return (struct blob_relay){0};
    return (struct blob_relay){.slot = (uint32_t)__builtin_ctzll(elsewhere),
                               .behind = elsewhere & (elsewhere - 1)};
}

int blob_relay_address(const struct blob_relay *relay, const struct blob_places *places,
                       struct rpc_message *message)
{
    Rs__BlobWrite *head = (Rs__BlobWrite *)message->head;

    head->relay_to = arena_array(&message->arena, Rs__BlobRelay *, places->count);
    for (uint32_t slot = 0; head->relay_to && slot < places->count; slot++) {
        if (!(relay->behind >> slot & 1))
            continue;
        Rs__BlobRelay *to = record_new(&message->arena, &rs__blob_relay__descriptor);
        if (!to)
            return -ENOMEM;
        to->device = places->device[slot];
        to->node = places->node[slot];
        to->fragment = places->fragment[slot];
        head->relay_to[head->n_relay_to++] = to;
    }
    return head->relay_to ? 0 : -ENOMEM;
}

/* --- The receiver's side. --- */

static struct rpc_message *copy_for(const struct rpc_message *received, const Rs__BlobRelay *to)
{
    struct rpc_message *message = rpc_message_new();
    Rs__BlobWrite *head = message ? record_copy(&message->arena, received->head) : NULL;

    if (!head)
        return rpc_message_unref(message);
    head->device = to->device;
    head->chunk->fragment = to->fragment;
    head->n_relay_to = 0;
    message->head = &head->base;
    for (const struct buf_part *part = received->parts; part < received->parts + received->parts_count;
         part++)
        if (rpc_message_add(message, part->buf, part->offset, part->size))
            return rpc_message_unref(message);
    return message;
}

void blob_relay_send(struct rpc_fan *fan, const struct rpc_request *request)
{
    const Rs__BlobWrite *head = (const Rs__BlobWrite *)request->message->head;

    assert(head->chunk && head->n_relay_to < BLOB_SLOTS_MAX);
    for (uint32_t i = 0; i < head->n_relay_to; i++) {
        struct rpc_message *message = copy_for(request->message, head->relay_to[i]);

        if (message)
            rpc_fan_send(fan, i, head->relay_to[i]->node, METHOD_BLOB_WRITE, request->epoch, message);
        rpc_message_unref(message);
        counter_inc(blob_chunks_relayed);
    }
}

static bool is_any_awaited(const Rs__BlobWrite *head, uint64_t open, const struct blob_directory *directory)
{
    for (uint32_t i = 0; i < head->n_relay_to; i++)
        if (open >> i & 1 &&
            (!directory || blob_keep_waiting(directory, (uint16_t)head->relay_to[i]->device)))
            return true;
    return false;
}

void blob_relay_collect(struct rpc_fan *fan, const struct rpc_request *request,
                        const struct blob_directory *directory, struct rpc_message *reply)
{
    const Rs__BlobWrite *head = (const Rs__BlobWrite *)request->message->head;
    Rs__BlobWriteReply *answer = record_new(&reply->arena, &rs__blob_write_reply__descriptor);
    int32_t *codes = arena_array(&reply->arena, int32_t, head->n_relay_to);
    uint64_t open = blob_slot((uint32_t)head->n_relay_to) - 1;
    const struct rpc_reply *one;

    if (!answer || !codes)
        return;
    for (uint32_t i = 0; i < head->n_relay_to; i++)
        codes[i] = -ETIMEDOUT;
    while (open) {
        int64_t look = env_now(rpc_env(request->rpc)) + BLOB_LATE_MS * NS_PER_MS;
        int rc = rpc_fan_next(fan, look, &one);

        if (rc == 0) {
            codes[one->tag] = one->code;
            open &= ~blob_slot(one->tag);
        } else if (rc != -ETIMEDOUT || look >= fan->deadline || !is_any_awaited(head, open, directory)) {
            break;
        }
    }
    answer->relayed = codes;
    answer->n_relayed = head->n_relay_to;
    reply->head = &answer->base;
}
