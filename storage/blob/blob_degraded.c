/* storage/blob/blob_degraded.c - placement of an erasure-coded blob when fewer drives are in service than it has fragments.
 *
 * A fragment without a drive shares one with another fragment. The blob keeps its code, so readers find the fragment by the
 * extent, and repair completes the blob by moving it home like any handoff. With one parity fragment, losing a shared drive
 * would lose the blob, so the fragment is stored twice. */
#include "storage/blob/blob_private.h"
#include "storage/device/mutant.h"

bool blob_places_survive(const struct blob_places *places, uint32_t alive, uint32_t k)
{
    for (uint32_t lost = 0; lost < places->count; lost++) {
        uint32_t left = 0;

        for (uint32_t i = 0; i < places->count; i++)
            if (alive >> i & 1 && (places->device[i] != places->device[lost] || mutant(MUTANT_DEGRADED_THIN)))
                left |= UINT32_C(1) << places->fragment[i];
        if ((uint32_t)__builtin_popcount(left) < k)
            return false;
    }
    return true;
}

/* Lower is better: the fewest fragments on the drive, then on its node. */
static uint32_t crowding(const struct blob_places *places, uint32_t alive, uint32_t slot)
{
    uint32_t on_drive = 0, on_node = 0;

    for (uint32_t i = 0; i < places->count; i++) {
        if (!(alive >> i & 1))
            continue;
        on_drive += places->device[i] == places->device[slot];
        on_node += places->node[i] == places->node[slot];
    }
    return on_drive * (POLICY_FRAGMENTS_MAX + 1) + on_node;
}

static bool has_failed(const struct blob_places *places, uint16_t device)
{
    for (uint32_t i = 0; i < places->failures; i++)
        if (places->failed[i] == device)
            return true;
    return false;
}

bool blob_place_shared(const struct blob_client *client, struct blob_places *places, uint32_t alive,
                       uint32_t slot)
{
    uint32_t best = 0, best_crowding = UINT32_MAX;

    if (places->device[slot] != RING_NONE && places->failures < POLICY_FRAGMENTS_MAX)
        places->failed[places->failures++] = places->device[slot];
    alive &= ~(UINT32_C(1) << slot);
    for (uint32_t i = 0; i < places->count; i++) {
        uint16_t device = places->device[i];

        if (!(alive >> i & 1) || has_failed(places, device) ||
            !client->directory.device_up(client->directory.ctx, device))
            continue;
        if (crowding(places, alive, i) < best_crowding) {
            best = i;
            best_crowding = crowding(places, alive, i);
        }
    }
    if (best_crowding == UINT32_MAX)
        return false;
    places->device[slot] = places->device[best];
    places->node[slot] = places->node[best];
    return true;
}

uint32_t blob_place_degraded(const struct blob_client *client, struct blob_places *places, uint32_t placed,
                             uint32_t k)
{
    uint32_t fragments = places->count, alive = placed;

    for (uint32_t f = 0; f < fragments; f++)
        if (!(placed >> f & 1) && blob_place_shared(client, places, alive, f))
            alive |= UINT32_C(1) << f;
    for (uint32_t f = 0;
         f < fragments && places->count < POLICY_FRAGMENTS_MAX && !blob_places_survive(places, alive, k);
         f++) {
        uint32_t copy = places->count;

        if (placed >> f & 1)
            continue;
        places->fragment[copy] = (uint8_t)f;
        places->device[copy] = RING_NONE;
        if (!blob_place_shared(client, places, alive, copy))
            break;
        places->count++;
        alive |= UINT32_C(1) << copy;
    }
    return alive;
}
