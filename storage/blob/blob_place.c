/* storage/blob/blob_place.c - which devices get the fragments of a new blob.
 *
 * The ring's own, as far as they take it; else handoff devices, from which mending brings a fragment home later (mend.h). A writer of an
 * asynchronous policy uses that on purpose for what belongs in other regions, as Swift's write affinity does. */
#include "base/record.h"
#include "storage/blob/blob_private.h"
#include "storage/device/device.h"

void blob_note_full(struct blob_client *client, uint16_t device)
{
    client->full[device % BLOB_FULL_SLOTS].device = device;
    client->full[device % BLOB_FULL_SLOTS].until = env_now(client->env) + BLOB_FULL_MS * NS_PER_MS;
}

static bool is_full(const struct blob_client *client, uint16_t device)
{
    if (client->directory.device_full && client->directory.device_full(client->directory.ctx, device))
        return true;
    return client->full[device % BLOB_FULL_SLOTS].device == device && client->full[device % BLOB_FULL_SLOTS].until > env_now(client->env);
}

/* The device, if it is as good as that. One in another region always seems slow, and has to get its fragments all the same. */
static const struct ring_device *usable(const struct blob_client *client, const struct ring *ring, uint16_t id, enum blob_demand demand)
{
    const struct ring_device *device = ring_device(ring, id);

    if (!device || !client->directory.device_up(client->directory.ctx, id) || (demand >= BLOB_TAKES && is_full(client, id)))
        return NULL;
    return demand == BLOB_QUICK && !blob_far(client, device) && pace_slow(client->paces, id) ? NULL : device;
}

static bool is_among(const uint16_t *device, uint32_t count, uint16_t id)
{
    for (uint32_t i = 0; i < count; i++)
        if (device[i] == id)
            return true;
    return false;
}

/* Where a fragment will belong, if its place moves and the new device holds no other one: so it need not follow. Else where it belongs now. */
static const struct ring_device *primary(const struct blob_client *client, const struct ring *ring, const struct ring_set *set, uint32_t fragment,
                                         enum blob_demand demand)
{
    const struct ring_device *joining = NULL;

    if (fragment >= set->count)
        return NULL;
    if (!is_among(set->device, set->count, set->joining[fragment]))
        joining = usable(client, ring, set->joining[fragment], demand);
    return joining ? joining : usable(client, ring, set->device[fragment], demand);
}

/* The next device of the walk that has no fragment yet. NULL: there is none. */
static const struct ring_device *handoff(const struct blob_client *client, const struct blob_places *p, struct ring_handoff *walk, enum blob_demand demand)
{
    for (uint16_t id; (id = ring_handoff_next(walk)) != RING_NONE;) {
        const struct ring_device *device = usable(client, walk->ring, id, demand);

        if (device && !is_among(p->device, p->count, id))
            return device;
    }
    return NULL;
}

void blob_place_at(struct blob_places *p, uint32_t fragment, const struct ring_device *device)
{
    p->device[fragment] = device ? device->id : RING_NONE;
    p->node[fragment] = device ? device->node : 0;
}

uint32_t blob_place(const struct blob_client *client, const struct ring *ring, const uint8_t id[BLOB_ID_BYTES], uint32_t fragments,
                    enum blob_demand demand, struct blob_places *p)
{
    struct ring_set set;
    uint32_t        partition = ring_partition(ring, slice_of(id, BLOB_ID_BYTES)), spare = fragments, placed = 0;

    ring_lookup(ring, partition, &set);
    ring_handoff_init(&p->walk, ring, partition);
    p->failures = 0;
    for (p->count = 0; p->count < fragments; p->count++) {
        const struct ring_device *device = primary(client, ring, &set, p->count, demand);

        while (!device && spare < set.count)   /* Of the ring's places, those that so few fragments do not use. */
            device = usable(client, ring, set.device[spare++], demand);
        device = device ? device : handoff(client, p, &p->walk, demand);
        blob_place_at(p, p->count, device);
        p->fragment[p->count] = (uint8_t)p->count;
        placed |= (uint32_t)(device != NULL) << p->count;
    }
    return placed;
}

uint32_t blob_place_near(const struct blob_client *client, struct blob_places *p)
{
    struct ring_handoff walk = p->walk;   /* The far devices that this passes over are still good when a near one fails. */
    uint32_t            deferred = 0;

    for (uint32_t i = 0; i < p->count; i++) {
        const struct ring_device *device = ring_device(walk.ring, p->device[i]);

        if (!device || !blob_far(client, device))
            continue;
        while (device && blob_far(client, device))
            device = handoff(client, p, &walk, BLOB_TAKES);
        if (!device)
            break;
        blob_place_at(p, i, device);
        deferred |= UINT32_C(1) << i;
    }
    return deferred;
}

bool blob_place_anew(const struct blob_client *client, struct blob_places *p, uint32_t fragment)
{
    const struct ring_device *device = p->walk.ring ? handoff(client, p, &p->walk, BLOB_TAKES) : NULL;

    if (device)
        blob_place_at(p, fragment, device);
    return device != NULL;
}

bool blob_places_home(const struct blob_places *p, const struct ring *ring, const uint8_t id[BLOB_ID_BYTES])
{
    struct ring_set set;

    ring_lookup(ring, ring_partition(ring, slice_of(id, BLOB_ID_BYTES)), &set);
    for (uint32_t i = 0; i < p->count; i++)
        if (i >= set.count || p->device[i] != (set.joining[i] != RING_NONE ? set.joining[i] : set.device[i]))
            return false;
    return true;
}

/* --- Telling them, without waiting for an answer. --- */

void blob_places_tell(struct blob_client *client, const struct blob_places *p, uint32_t fragments, const uint8_t id[BLOB_ID_BYTES], uint64_t epoch,
                      enum blob_news news)
{
    struct rpc_fan fan;

    rpc_fan_open(&fan, client->rpc, env_now(client->env) + BLOB_TELL_MS * NS_PER_MS);
    for (uint32_t i = 0; i < p->count; i++) {
        struct rpc_message *message = fragments >> i & 1 && p->device[i] != RING_NONE ? rpc_message_new() : NULL;
        Rs__BlobDelete     *head = message ? record_new(&message->arena, &rs__blob_delete__descriptor) : NULL;
        struct slice        blob = head ? arena_dup(&message->arena, slice_of(id, BLOB_ID_BYTES)) : SLICE_NONE;

        if (blob.data) {
            head->device = p->device[i];
            head->blob = pb_data(blob);
            head->incomplete = news == BLOB_INCOMPLETE;
            message->head = &head->base;
            rpc_fan_send(&fan, i, p->node[i], news == BLOB_ABANDONED ? METHOD_BLOB_DELETE : METHOD_BLOB_FORWARD, epoch, message);
        }
        rpc_message_unref(message);
    }
    rpc_fan_close(&fan);
}
