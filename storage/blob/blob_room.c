/* storage/blob/blob_room.c - see blob_room.h. */
#include "storage/blob/blob_room.h"

#include "storage/blob/blob_private.h"
#include "storage/device/device.h"

enum {
    WAIT_S = 25,   /* Without a sign that room is being made. */
    FORGET_S = 60, /* After so long without a lack of room, writers of objects wait anew. */
    HORIZON_S = 2, /* News of a drive's free space is up to this old. */
    LOOK_MS = 50,
    DELAY_MS_MAX = 500,
    SPARE_ROOM_PART = 6 /* A drive with this fraction of its size as room may always stand in. */
};
#define UNPACED_ROOM UINT64_C(16000000000) /* It allows 8 GB a second. */
#define UNPACED_DRIVE_ROOM                                                                                   \
    UINT64_C(4000000000) /* Writers to such drives must not wait for those to fuller ones. */

static bool has_scarce_room(const struct blob_directory *d, const struct ring_device *drive)
{
    uint64_t room, total;

    return drive && drive->weight > 0 && d->device_up(d->ctx, drive->id) &&
           d->device_room(d->ctx, drive->id, &room, &total) && room < device_default_reserve(total);
}

bool blob_has_room_to_stand_in(const struct blob_client *client, uint16_t spare, uint16_t slow)
{
    const struct blob_directory *d = &client->directory;
    uint64_t room, total, slow_room, slow_total;

    if (!d->device_room || !d->device_room(d->ctx, spare, &room, &total) || room >= total / SPARE_ROOM_PART ||
        !d->device_room(d->ctx, slow, &slow_room, &slow_total))
        return true;
    /* A cluster that is evenly full must still be able to write around a failing drive. */
    return 2 * (double)room * (double)slow_total >= (double)slow_room * (double)total;
}

bool blob_room_is_scarce(const struct blob_client *client)
{
    const struct blob_directory *d = &client->directory;

    for (uint32_t policy = 0; policy < POLICIES_MAX && d->device_room; policy++) {
        const struct ring *ring =
            d->policy(d->ctx, (uint16_t)policy) ? d->ring(d->ctx, (uint16_t)policy) : NULL;

        for (uint32_t id = 0; ring && id < ring_device_end(ring); id++)
            if (has_scarce_room(d, ring_device(ring, (uint16_t)id)))
                return true;
    }
    return false;
}

void blob_expect_room(struct blob_client *client)
{
    client->first->room.expected_until = env_now(client->env) + WAIT_S * NS_PER_S;
}

void blob_note_freeing(struct blob_client *client, uint16_t policy)
{
    client->first->room.freeing_until[policy % POLICIES_MAX] = env_now(client->env) + WAIT_S * NS_PER_S;
}

static bool gives_data_to(const struct ring *ring, uint32_t id)
{
    const struct ring_device *drive = ring_device(ring, (uint16_t)id);

    return drive && drive->weight > 0;
}

static bool shares_a_drive(const struct blob_directory *d, const struct ring *ring, uint16_t index)
{
    const struct policy *policy = policy_current(d->policy(d->ctx, index));
    const struct ring *other = policy ? d->ring(d->ctx, policy->index) : NULL;

    for (uint32_t id = 0; ring && other && id < ring_device_end(ring); id++)
        if (gives_data_to(ring, id) && gives_data_to(other, id))
            return true;
    return false;
}

bool blob_room_may_come(const struct blob_client *client, const struct ring *ring, int64_t waiting_since)
{
    const struct blob_room *room = &client->first->room;
    int64_t now = env_now(client->env);

    for (uint32_t policy = 0; policy < POLICIES_MAX; policy++)
        if (now < room->freeing_until[policy] && shares_a_drive(&client->directory, ring, (uint16_t)policy))
            return true;
    return now < room->expected_until && now < waiting_since + WAIT_S * NS_PER_S;
}

int64_t blob_book_write(_Atomic int64_t *admitted_until, int64_t now, uint64_t bytes, uint64_t room)
{
    if (room >= UNPACED_ROOM)
        return 0;
    int64_t cost = (int64_t)(bytes * HORIZON_S * NS_PER_S / (room + 1));
    int64_t latest = now + DELAY_MS_MAX * NS_PER_MS, before = *admitted_until, begin, end;

    do {
        begin = before > now ? before : now;
        end = begin + cost < latest ? begin + cost : latest;
    } while (!atomic_compare_exchange_weak(admitted_until, &before, end));
    return begin - now;
}

/* --- Writers of objects. --- */

/* Those of a policy share one wait, so that drives which stay full refuse at once. */
bool blob_await_room(struct blob_client *client, const struct blob_places *places, int64_t deadline)
{
    struct blob_room *room = &client->first->room;
    int64_t now = env_now(client->env), next_look = now + LOOK_MS * NS_PER_MS;
    uint32_t policy = places->policy->index % POLICIES_MAX;

    if (!blob_room_may_come(client, places->ring, now))
        return false;
    if (now >= room->forget_at[policy])
        room->full_since[policy] = now;
    room->forget_at[policy] = now + FORGET_S * NS_PER_S;
    return blob_room_may_come(client, places->ring, room->full_since[policy]) && next_look < deadline &&
           task_sleep_until(next_look) == 0;
}

void blob_note_room_came(struct blob_client *client, const struct blob_places *places)
{
    client->first->room.forget_at[places->policy->index % POLICIES_MAX] = 0;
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

/* Any number of uploads may wait, so each books only when its turn has come. */
static bool take_turn(struct blob_client *client, uint32_t bytes, uint64_t room)
{
    _Atomic int64_t *admitted_until = &client->first->room.admitted_until;
    int64_t now = env_now(client->env);

    if (room > UNPACED_DRIVE_ROOM)
        return true;
    if (*admitted_until > now + LOOK_MS * NS_PER_MS)
        return false;
    (void)blob_book_write(admitted_until, now, bytes, room);
    return true;
}

void blob_pace_write(struct blob_client *client, const struct blob_places *places, uint32_t bytes,
                     int64_t deadline)
{
    int64_t began = env_now(client->env);
    bool waited = false;

    while (blob_room_may_come(client, places->ring, began) && env_now(client->env) < deadline) {
        uint64_t room = find_least_room(&client->directory, places);

        if (room <= bytes) {
            if (!blob_await_room(client, places, deadline))
                return;
            waited = true;
            continue;
        }
        if (waited)
            blob_note_room_came(client, places);
        waited = false;
        if (take_turn(client, bytes, room) || task_sleep(LOOK_MS * NS_PER_MS))
            return;
    }
}
