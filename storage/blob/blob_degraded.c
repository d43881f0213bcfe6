/* storage/blob/blob_degraded.c - a layout that keeps the promise (blob_promise.h) although drives of the blob are out.
 *
 * A fragment goes to a spare drive, or else beside another fragment. If a host or zone then has more than the code can lose,
 * second copies go elsewhere: with one of three hosts away, each of the others gets k different fragments. Second copies lie
 * on drives that have a first copy, so the extent names every drive of the blob. The blob keeps its code. Repair sends the
 * fragments home like any handoff, and drops the others once all are there. */
#include "base/mutant.h"
#include "storage/blob/blob_layout.h"
#include "storage/blob/blob_rooms.h"

/* A copy that the promise does not need leaves so much of its drive free. */
enum {
    SPARE_ROOM_PERCENT = 10,  /* As the automatic rebuild does. */
    CROWDED_ROOM_PERCENT = 30 /* Beside another copy on one host, where no rebuild would put it. */
};

static bool is_up(void *ctx, uint16_t device)
{
    const struct blob_places *places = ctx;

    for (uint32_t i = 0; i < places->failures; i++)
        if (places->failed[i].device == device && blob_means_away(places->failed[i].code))
            return false;
    return places->client->directory.device_up(places->client->directory.ctx, device);
}

static bool region_is_one_host(const struct blob_places *places)
{
    const struct ring_device *first = NULL;

    for (uint32_t id = 0; id < ring_device_end(places->ring); id++) {
        const struct ring_device *drive = ring_device(places->ring, (uint16_t)id);

        if (!drive || blob_far(places->client, drive))
            continue;
        if (first && !ring_same_domain(first, drive, RING_HOST))
            return false;
        first = drive;
    }
    return first != NULL;
}

const struct blob_promise *blob_places_promise(struct blob_places *places)
{
    struct ring_drives drives = {.ctx = places, .up = is_up, .zone_out = blob_room_out(places->client)};
    struct blob_promise now =
        blob_promise_of(places->ring, places->partition, policy_losses(places->policy), &drives);

    if (places->defers)
        now.domains[RING_REGION] = now.domains[RING_ZONE] = 0;
    /* An asynchronous policy accepts the loss of the writer's region, also where that is a single host. */
    if (places->defers && now.domains[RING_HOST] && region_is_one_host(places))
        now.domains[RING_HOST] = 0;
    if (drives.zone_out != places->zone_out)
        places->promise = now;
    places->zone_out = drives.zone_out;
    places->unsent |= blob_places_excused(places);
    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
        if (now.domains[kind] < places->promise.domains[kind])
            places->promise.domains[kind] = now.domains[kind];
    return &places->promise;
}

static struct ring_layout layout_of(const struct blob_places *places)
{
    struct ring_layout layout = {.needed = places->policy->k};

    for (uint32_t i = 0; i < places->count; i++)
        if (places->alive >> i & 1 &&
            !blob_is_given_up(places->client, ring_device(places->ring, places->device[i])))
            ring_layout_add(&layout, ring_device(places->ring, places->device[i]),
                            UINT32_C(1) << places->fragment[i]);
    return layout;
}

static bool lacks_majority(const struct blob_places *places)
{
    return !places->policy->erasure && !blob_layout_has_quorum(places);
}

bool blob_places_suffice(struct blob_places *places)
{
    if (blob_places_home(places, places->ring, places->partition))
        return true; /* The promise is that layout's own. */
    if (lacks_majority(places))
        return false;
    struct ring_layout layout = layout_of(places);
    return blob_promise_kept(blob_places_promise(places), &layout);
}

/* Of the fragments that the breach takes, the one with the fewest copies. Of equals one that is not at home, which repair
 * can then send without decoding. */
static uint8_t fragment_to_copy(const struct blob_places *places, const struct blob_breach *breach)
{
    uint32_t best_rank = UINT32_MAX;
    uint8_t best = 0;
    struct ring_set set;

    ring_lookup(places->ring, places->partition, &set);
    for (uint8_t f = 0; f < policy_fragments(places->policy); f++) {
        uint32_t rank = f < set.count && places->device[f] == set.device[f];

        for (uint32_t i = 0; i < places->count; i++)
            rank += 2 * (places->alive >> i & 1 && places->fragment[i] == f);
        if (!(breach->left >> f & 1) && rank < best_rank) {
            best = f;
            best_rank = rank;
        }
    }
    return best;
}

static bool add_second_copy(struct blob_places *places)
{
    struct ring_layout layout = layout_of(places);
    struct blob_breach breach = blob_promise_breach(&places->promise, &layout);
    uint32_t slot = places->count;

    if (slot == BLOB_SLOTS_MAX)
        return false;
    places->fragment[slot] = fragment_to_copy(places, &breach);
    if (!blob_place_shared(places, slot, &breach) && !blob_place_anew(places, slot, &breach))
        return false;
    places->count++;
    return true;
}

bool blob_places_complete(struct blob_places *places)
{
    uint64_t settled = places->alive | blob_places_excused(places);

    for (uint32_t f = 0; f < policy_fragments(places->policy); f++) {
        if (settled >> f & 1 || (places->unsent >> f & 1 && blob_place_home(places, f)))
            continue;
        if (!blob_place_anew(places, f, NULL) && places->policy->erasure)
            blob_place_shared(places, f, NULL);
    }
    if (lacks_majority(places))
        return false;
    while (!blob_places_suffice(places))
        if (!add_second_copy(places))
            return false;
    return true;
}

static bool shares_host(const struct blob_places *places, uint32_t slot)
{
    const struct ring_device *drive = ring_device(places->ring, places->device[slot]);

    for (uint32_t i = 0; i < places->count; i++)
        if (i != slot && places->alive >> i & 1 &&
            ring_same_domain(ring_device(places->ring, places->device[i]), drive, RING_HOST))
            return true;
    return false;
}

static bool takes_scarce_room(const struct blob_places *places, uint32_t slot, const struct ring_device *home)
{
    const struct blob_directory *d = &places->client->directory;
    const struct ring_device *drive = ring_device(places->ring, places->device[slot]);
    uint64_t room, total;

    if (!home || ring_same_domain(home, drive, RING_HOST) || !d->device_room ||
        !d->device_room(d->ctx, drive->id, &room, &total))
        return false;
    bool away = !d->device_up(d->ctx, home->id);
    if (shares_host(places, slot) && (away || blob_is_full(places->client, home->id)))
        return room < total / 100 * CROWDED_ROOM_PERCENT;
    return away && room < total / 100 * SPARE_ROOM_PERCENT;
}

void blob_places_save_room(struct blob_places *places)
{
    struct ring_set set;

    if (places->policy->erasure || named_mutant("outage-third-copy"))
        return;
    ring_lookup(places->ring, places->partition, &set);
    for (uint32_t slot = 0; slot < set.count && slot < policy_fragments(places->policy); slot++) {
        uint16_t id = places->device[slot];

        if (!(places->alive >> slot & 1) || id == set.device[slot] || id == set.joining[slot] ||
            !takes_scarce_room(places, slot, ring_device(places->ring, set.device[slot])))
            continue;
        blob_place_at(places, slot, NULL);
        if (!blob_places_suffice(places))
            blob_place_at(places, slot, ring_device(places->ring, id));
    }
}
