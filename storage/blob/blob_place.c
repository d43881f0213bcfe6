/* storage/blob/blob_place.c - which devices get the fragments of a new blob.
 *
 * The ring's own, as far as they take it; else handoff devices in the least crowded failure domains, from which mending brings a fragment
 * home later (mend.h). A writer of an asynchronous policy uses that on purpose for what belongs in other regions, as Swift's write
 * affinity does. */
#include "base/record.h"
#include "storage/blob/blob_room.h"
#include "storage/blob/blob_rooms.h"
#include "storage/device/device.h"

void blob_note_full(struct blob_client *client, uint16_t device)
{
    client->full[device % BLOB_FULL_SLOTS].device = device;
    client->full[device % BLOB_FULL_SLOTS].until = env_now(client->env) + BLOB_FULL_MS * NS_PER_MS;
}

bool blob_is_full(const struct blob_client *client, uint16_t device)
{
    if (client->directory.device_full && client->directory.device_full(client->directory.ctx, device))
        return true;
    int64_t until = client->full[device % BLOB_FULL_SLOTS].until;
    return until && client->full[device % BLOB_FULL_SLOTS].device == device && until > env_now(client->env);
}

/* The device, if it is as good as that. One in another region always seems slow, and has to get its fragments all the same. */
static const struct ring_device *usable(const struct blob_client *client, const struct ring *ring, uint16_t id, enum blob_demand demand)
{
    const struct ring_device *device = ring_device(ring, id);

    if (!device || !client->directory.device_up(client->directory.ctx, id) || (demand >= BLOB_TAKES && blob_is_full(client, id)))
        return NULL;
    if (blob_is_given_up(client, device))
        return NULL;
    return demand == BLOB_QUICK && !blob_distant(client, device) && pace_slow(client->paces, id) ? NULL : device;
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

/* The part of the fullest of the blob's devices that is free; 0 if that is not known. */
static double least_room(const struct blob_client *client, const struct ring *ring, const struct policy *policy, const uint8_t id[BLOB_ID_BYTES])
{
    const struct blob_directory *d = &client->directory;
    struct ring_set              set;
    double                       least = 1;

    ring_lookup(ring, ring_partition(ring, slice_of(id, BLOB_ID_BYTES)), &set);
    for (uint32_t i = 0; i < set.count && i < policy_fragments(policy); i++) {
        uint64_t room, total;

        if (!d->device_room || set.device[i] == RING_NONE || !d->device_room(d->ctx, set.device[i], &room, &total))
            return 0;
        if ((double)room / (double)total < least)
            least = (double)room / (double)total;
    }
    return least;
}

void blob_seek_room(const struct blob_client *client, const struct ring *ring, const struct policy *policy, uint8_t id[BLOB_ID_BYTES])
{
    enum { DRAWS = 8, RANDOM_AT = 12 };
    uint8_t other[BLOB_ID_BYTES];

    memcpy(other, id, sizeof other);
    for (int i = 1; i < DRAWS; i++) {
        env_random(client->env, other + RANDOM_AT, BLOB_ID_BYTES - RANDOM_AT);
        if (least_room(client, ring, policy, other) > least_room(client, ring, policy, id))
            memcpy(id, other, sizeof other);
    }
}

void blob_places_init(struct blob_places *p, const struct blob_client *client, const struct ring *ring, const struct policy *policy,
                      const uint8_t id[BLOB_ID_BYTES])
{
    *p = (struct blob_places) { .client = client, .ring = ring, .policy = policy, .count = policy_fragments(policy),
                                .partition = ring_partition(ring, slice_of(id, BLOB_ID_BYTES)) };
    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
        p->promise.domains[kind] = UINT32_MAX;
    for (uint32_t i = 0; i < p->count; i++) {
        p->fragment[i] = (uint8_t)i;
        p->device[i] = RING_NONE;
    }
}

void blob_place_at(struct blob_places *p, uint32_t slot, const struct ring_device *device)
{
    p->device[slot] = device ? device->id : RING_NONE;
    p->node[slot] = device ? device->node : 0;
    p->alive = device ? p->alive | blob_slot(slot) : p->alive & ~blob_slot(slot);
}

void blob_place_failed(struct blob_places *p, uint32_t slot, int code)
{
    p->alive &= ~blob_slot(slot);
    if (p->failures == BLOB_SLOTS_MAX)
        return;
    p->failed[p->failures].device = p->device[slot];
    p->failed[p->failures++].code = code;
}

/* --- Choosing a stand-in. --- */

static uint32_t held_by(const struct blob_places *p, uint16_t device)
{
    uint32_t fragments = 0;

    for (uint32_t i = 0; i < p->count; i++)
        if (p->alive >> i & 1 && p->device[i] == device)
            fragments |= UINT32_C(1) << p->fragment[i];
    return fragments;
}

static bool has_failed(const struct blob_places *p, uint16_t device)
{
    for (uint32_t i = 0; i < p->failures; i++)
        if (p->failed[i].device == device)
            return true;
    return false;
}

/* Two of its devices did not answer: the node has probably stopped, though the directory does not know yet. */
static bool seems_gone(const struct blob_places *p, uint32_t node)
{
    uint32_t silent = 0;

    for (uint32_t i = 0; i < p->failures; i++)
        silent += blob_means_away(p->failed[i].code) && ring_device(p->ring, p->failed[i].device)->node == node;
    return silent >= 2;
}

/* Lower is better. Its digits are the slots in the device's domains: first of the kinds that are promised, then of the others. */
static uint64_t crowding(const struct blob_places *p, const struct ring_device *device)
{
    uint64_t promised = seems_gone(p, device->node), others = 0, others_range = 1;

    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++) {
        uint32_t slots = 0;

        for (uint32_t i = 0; i < p->count; i++)
            slots += p->alive >> i & 1 && ring_same_domain(ring_device(p->ring, p->device[i]), device, kind);
        if (p->promise.domains[kind] || kind == RING_DRIVE) {
            promised = promised * (BLOB_SLOTS_MAX + 1) + slots;
        } else {
            others = others * (BLOB_SLOTS_MAX + 1) + slots;
            others_range *= BLOB_SLOTS_MAX + 1;
        }
    }
    return promised * others_range + others;
}

/* The least crowded of the devices considered so far; of equals the first. */
struct choice {
    enum blob_demand          demand;
    const struct blob_breach *breach;   /* Not within it; may be NULL. */
    bool                      near;     /* Only in this region. */
    const struct ring_device *slow;     /* The fragment's own drive, if it would take the fragment; or NULL. */
    const struct ring_device *best;
    bool                      cramped;  /* 'best' has too little room to stand in for 'slow'. */
    uint64_t                  crowding;
};

static void consider(const struct blob_places *p, struct choice *c, uint16_t id)
{
    const struct ring_device *device = usable(p->client, p->ring, id, c->demand);

    if (!device || has_failed(p, id) || (c->near && blob_far(p->client, device)) || (c->breach && blob_breach_hits(c->breach, device)))
        return;
    uint64_t crowded = crowding(p, device);
    bool     cramped = c->slow && !blob_has_room_to_stand_in(p->client, id, c->slow->id);
    /* Room only decides among equals: a roomier drive must not put more fragments into one domain. */
    if (!c->best || crowded < c->crowding || (crowded == c->crowding && c->cramped && !cramped)) {
        c->best = device;
        c->cramped = cramped;
        c->crowding = crowded;
    }
}

/* In the order in which readers look. */
static bool place_on_unused(struct blob_places *p, uint32_t slot, struct choice c)
{
    struct ring_handoff walk;
    struct ring_set     set;

    blob_places_promise(p);
    ring_lookup(p->ring, p->partition, &set);
    for (uint32_t spare = policy_fragments(p->policy); spare < set.count; spare++)   /* Places that so few fragments do not use. */
        if (!held_by(p, set.device[spare]))
            consider(p, &c, set.device[spare]);
    ring_handoff_init(&walk, p->ring, p->partition);
    for (uint16_t id; !(c.best && c.crowding == 0 && !c.cramped) && (id = ring_handoff_next(&walk)) != RING_NONE;)
        if (!held_by(p, id))
            consider(p, &c, id);
    if (c.cramped)
        return false;
    /* Last, a drive of the ring's own that was passed over for being slow; the fragment's own first. */
    for (uint32_t n = 0; !c.best && c.demand != BLOB_QUICK && !c.near && n < set.count; n++)
        if (!held_by(p, set.device[(p->fragment[slot] + n) % set.count]))
            consider(p, &c, set.device[(p->fragment[slot] + n) % set.count]);
    if (c.best)
        blob_place_at(p, slot, c.best);
    return c.best != NULL;
}

bool blob_place_anew(struct blob_places *p, uint32_t slot, const struct blob_breach *breach)
{
    return place_on_unused(p, slot, (struct choice) { .demand = BLOB_TAKES, .breach = breach }) ||
           (p->use_reserve && place_on_unused(p, slot, (struct choice) { .demand = BLOB_UP, .breach = breach }));
}

bool blob_place_home(struct blob_places *p, uint32_t slot)
{
    struct ring_set set;

    ring_lookup(p->ring, p->partition, &set);
    const struct ring_device *home = primary(p->client, p->ring, &set, p->fragment[slot], BLOB_TAKES);
    if (!home || has_failed(p, home->id) || held_by(p, home->id))
        return false;
    blob_place_at(p, slot, home);
    return true;
}

/* The ring's own devices come first: every release's readers look there for any fragment. */
static bool place_on_used(struct blob_places *p, uint32_t slot, struct choice c)
{
    struct ring_set set;

    blob_places_promise(p);
    ring_lookup(p->ring, p->partition, &set);
    for (int own = 1; own >= 0; own--)
        for (uint32_t i = 0; i < p->count; i++)
            if (p->alive >> i & 1 && is_among(set.device, set.count, p->device[i]) == own && !(held_by(p, p->device[i]) >> p->fragment[slot] & 1))
                consider(p, &c, p->device[i]);
    if (c.best)
        blob_place_at(p, slot, c.best);
    return c.best != NULL;
}

bool blob_place_shared(struct blob_places *p, uint32_t slot, const struct blob_breach *breach)
{
    return place_on_used(p, slot, (struct choice) { .demand = BLOB_TAKES, .breach = breach }) ||
           (p->use_reserve && place_on_used(p, slot, (struct choice) { .demand = BLOB_UP, .breach = breach }));
}

uint32_t blob_place(struct blob_places *p, enum blob_demand demand)
{
    struct ring_set set;

    ring_lookup(p->ring, p->partition, &set);
    for (uint32_t i = 0; i < p->count; i++)
        blob_place_at(p, i, primary(p->client, p->ring, &set, i, demand));
    uint32_t excused = blob_places_excused(p);
    p->unsent |= excused;
    for (uint32_t i = 0; i < p->count; i++) {
        if ((p->alive | excused) >> i & 1)
            continue;
        const struct ring_device *slow = demand == BLOB_QUICK ? primary(p->client, p->ring, &set, i, BLOB_TAKES) : NULL;
        if (!place_on_unused(p, i, (struct choice) { .demand = demand, .slow = slow }))
            break;
    }
    return (uint32_t)__builtin_popcountll(p->alive);
}

uint32_t blob_place_near(struct blob_places *p)
{
    uint32_t deferred = 0;

    for (uint32_t i = 0; i < policy_fragments(p->policy); i++) {
        const struct ring_device *far = ring_device(p->ring, p->device[i]);

        if (!far || !blob_far(p->client, far))
            continue;
        blob_place_at(p, i, NULL);
        if (place_on_unused(p, i, (struct choice) { .demand = BLOB_TAKES, .near = true }) && blob_places_suffice(p))
            deferred |= UINT32_C(1) << i;
        else
            blob_place_at(p, i, far);
    }
    return deferred;
}

/* --- What is where. --- */

bool blob_places_home(const struct blob_places *p, const struct ring *ring, uint32_t partition)
{
    struct ring_set set;

    ring_lookup(ring, partition, &set);
    for (uint32_t i = 0; i < p->count; i++)
        if (!(p->alive >> i & 1) || i >= set.count || p->device[i] != (set.joining[i] != RING_NONE ? set.joining[i] : set.device[i]))
            return false;
    return true;
}

uint32_t blob_places_fragments(const struct blob_places *p)
{
    uint32_t fragments = 0;

    for (uint32_t i = 0; i < p->count; i++)
        fragments |= (uint32_t)(p->alive >> i & 1) << p->fragment[i];
    return fragments;
}

void blob_places_list(const struct blob_places *p, uint32_t *ret_devices)
{
    for (uint32_t f = 0; f < policy_fragments(p->policy); f++)
        ret_devices[f] = RING_NONE;
    for (uint32_t i = p->count; i-- > 0;)
        if (p->alive >> i & 1)
            ret_devices[p->fragment[i]] = p->device[i];
}

/* --- Telling them, without waiting for an answer. --- */

void blob_places_tell(struct blob_client *client, const struct blob_places *p, uint64_t slots, const uint8_t id[BLOB_ID_BYTES], uint64_t epoch,
                      enum blob_news news)
{
    struct rpc_fan fan;

    rpc_fan_open(&fan, client->rpc, env_now(client->env) + BLOB_TELL_MS * NS_PER_MS);
    fan.in_order = news == BLOB_ABANDONED;   /* Chunks that arrive after the deletion would stay. */
    for (uint32_t i = 0; i < p->count; i++) {
        struct rpc_message *message = slots >> i & 1 && p->device[i] != RING_NONE ? rpc_message_new() : NULL;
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
