/* storage/row/row_rooms.c - what two rooms change for the row client (ring/rooms.h).
 *
 * One room and the witness are a majority, so no rule of the protocol changes. The client only prefers
 * near replicas, and holds an acknowledgement back while a room that answers lacks the write. */
#include "base/mutant.h"
#include "storage/row/row_client_private.h"

enum { LOOK_MS = 100, OTHER_ROOM_MS = 100, WITNESS_MS = 1000 };

void row_client_rooms(struct row_client *client, const struct rooms *rooms)
{
    client->rooms = rooms;
}

void row_target_place(struct row_target *target, uint8_t replica, const struct ring_device *drive)
{
    const struct rooms *rooms = target->client->rooms;

    for (int room = 0; drive && rooms_exist(rooms) && room < ROOMS; room++)
        target->room[room] |= (uint32_t)(drive->zone == rooms->zone[room]) << replica;
}

int64_t row_target_distance(const struct row_target *target, uint8_t replica)
{
    const struct rooms *rooms = target->client->rooms;

    if (!rooms_exist(rooms))
        return 0;
    for (int room = 0; room < ROOMS; room++)
        if (target->room[room] >> replica & 1)
            return rooms->zone[room] == rooms->own ? 0 : OTHER_ROOM_MS * NS_PER_MS;
    return WITNESS_MS * NS_PER_MS;
}

/* Does some room lack the write, while one of its replicas may yet accept? */
static bool is_room_awaited(const struct row_target *target, uint32_t yes, uint32_t open)
{
    const struct row_client *client = target->client;

    for (uint8_t i = 0; i < target->members.count; i++)
        for (int room = 0; open >> i & 1 && room < ROOMS; room++)
            if (target->room[room] >> i & 1 && !(target->room[room] & yes) &&
                client->device_up(client->device_ctx, target->device[i]))
                return true;
    return false;
}

void row_await_rooms(const struct row_target *target, const struct row_vote *vote, struct rpc_fan *fan,
                     int64_t deadline)
{
    uint32_t yes = vote->yes, answered = yes | vote->never | vote->not_now | vote->unsent | vote->unknown;
    const struct rpc_reply *reply;

    while (is_room_awaited(target, yes, vote->asked & ~answered) && !named_mutant("room-row-unawaited")) {
        int64_t look = env_now(target->client->env) + LOOK_MS * NS_PER_MS;
        int rc = rpc_fan_next(fan, look, &reply);

        if (rc && (rc != -ETIMEDOUT || look >= deadline))
            return;
        uint32_t bit = rc ? 0 : UINT32_C(1) << (uint8_t)reply->tag;
        answered |= bit;
        yes |= rc == 0 && reply->code == 0 ? bit : 0;
    }
}
