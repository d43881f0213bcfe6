/* storage/blob/blob_room.c - see blob_room.h. */
#include "storage/blob/blob_room.h"

#include "storage/blob/blob_private.h"

enum {
    WAIT_S = 25,   /* For all writers together, so that drives which stay full refuse at once. */
    FORGET_S = 60, /* After so long without a lack of room, writers wait anew. */
    HORIZON_S = 2, /* News of a drive's free space is up to this old. */
    LOOK_MS = 50,
    COST_MS_MAX = 500 /* Of one segment. */
};

void blob_expect_room(struct blob_client *client)
{
    client->first->room.expected_until = env_now(client->env) + WAIT_S * NS_PER_S;
}

bool blob_await_room(struct blob_client *client, int64_t deadline)
{
    struct blob_room *room = &client->first->room;
    int64_t now = env_now(client->env), next_look = now + LOOK_MS * NS_PER_MS;

    if (now >= room->expected_until)
        return false;
    if (now >= room->forget_at)
        room->wait_until = now + WAIT_S * NS_PER_S;
    room->forget_at = now + FORGET_S * NS_PER_S;
    return next_look < room->wait_until && next_look < deadline && task_sleep_until(next_look) == 0;
}

static uint64_t find_least_room(const struct blob_directory *d, const struct blob_places *places)
{
    uint64_t least = UINT64_MAX, room, total;

    for (uint32_t slot = 0; slot < places->count && d->device_room; slot++)
        if (places->alive >> slot & 1 && d->device_room(d->ctx, places->device[slot], &room, &total) &&
            room < least)
            least = room;
    return least;
}

/* All writers share a rate that would use up the room in HORIZON_S. */
static bool take_turn(struct blob_client *client, uint32_t bytes, uint64_t room)
{
    _Atomic int64_t *clock = &client->first->room.admitted_until;
    int64_t now = env_now(client->env), before = *clock;
    int64_t cost = (int64_t)((uint64_t)bytes * HORIZON_S * NS_PER_S / room);

    if (cost < bytes / 2) /* Above 2 GB a second. Writers to other drives must not wait. */
        return true;
    if (cost > COST_MS_MAX * NS_PER_MS)
        cost = COST_MS_MAX * NS_PER_MS;
    while (before <= now + LOOK_MS * NS_PER_MS)
        if (atomic_compare_exchange_weak(clock, &before, (before > now ? before : now) + cost))
            return true;
    return false;
}

void blob_pace_write(struct blob_client *client, const struct blob_places *places, uint32_t bytes,
                     int64_t deadline)
{
    int64_t latest = env_now(client->env) + WAIT_S * NS_PER_S;

    if (deadline > latest)
        deadline = latest;
    while (env_now(client->env) < client->first->room.expected_until && env_now(client->env) < deadline) {
        uint64_t room = find_least_room(&client->directory, places);

        if (room <= bytes) {
            if (!blob_await_room(client, deadline))
                return;
        } else if (take_turn(client, bytes, room) || task_sleep(LOOK_MS * NS_PER_MS)) {
            return;
        }
    }
}
