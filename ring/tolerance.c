/* ring/tolerance.c - what a ring survives, and how much of its drives it can fill. */
#include "ring/tolerance.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "ring/builder.h"
#include "ring/ring.h"
#include "ring/tier.h"

static uint32_t lower(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static uint16_t future_device(const struct ring_set *set, unsigned slot)
{
    return set->joining[slot] != RING_NONE ? set->joining[slot] : set->device[slot];
}

/* A host goes by its name alone: a machine whose drives were put in several zones still fails as one. */
bool ring_same_domain(const struct ring_device *a, const struct ring_device *b, enum ring_domain kind)
{
    switch (kind) {
    case RING_REGION:
        return a->region == b->region;
    case RING_ZONE:
        return a->region == b->region && a->zone == b->zone;
    case RING_HOST:
        return strcmp(a->host, b->host) == 0;
    default:
        return a->id == b->id;
    }
}

/* The drives on which the surviving replicas of one partition depend. */
struct holders {
    const struct ring_device *device[2 * RING_SET_MAX];
    uint8_t slot[2 * RING_SET_MAX];
    unsigned count;
    unsigned lost;     /* Replicas. */
    unsigned lost_new; /* Of those that the ring is gaining. */
};

static bool is_up(const struct ring_drives *drives, uint16_t id)
{
    return id == RING_NONE || !drives || !drives->up || drives->up(drives->ctx, id);
}

static void find_holders(const struct ring *ring, uint32_t partition, const struct ring_drives *drives,
                         struct holders *ret)
{
    struct ring_set set;

    ring_lookup(ring, partition, &set);
    ret->count = ret->lost = ret->lost_new = 0;
    for (uint8_t slot = 0; slot < set.count; slot++) {
        const uint16_t ids[] = {set.device[slot], set.joining[slot]};

        if (!is_up(drives, ids[0]) || !is_up(drives, ids[1])) {
            ret->lost++;
            ret->lost_new += ids[0] == ids[1];
            continue;
        }
        for (unsigned i = 0; i < 2 && ids[i] != RING_NONE; i++) {
            ret->device[ret->count] = ring_device(ring, ids[i]);
            ret->slot[ret->count++] = slot;
        }
    }
}

/* How many domains may fail, the fullest first, before more than 'spare' replicas are gone. */
static uint32_t domains_tolerated(const struct holders *holders, enum ring_domain kind, unsigned spare)
{
    uint32_t slots[2 * RING_SET_MAX] = {0};   /* At a domain's first holder: a bit for each replica in it. */
    uint32_t holding[RING_SET_MAX + 1] = {0}; /* Domains, by their number of replicas. */
    uint32_t tolerated = 0;

    for (unsigned i = 0; i < holders->count; i++) {
        unsigned first = 0;

        while (first < i && !ring_same_domain(holders->device[first], holders->device[i], kind))
            first++;
        slots[first] |= UINT32_C(1) << holders->slot[i];
    }
    for (unsigned i = 0; i < holders->count; i++)
        holding[__builtin_popcount(slots[i])]++;
    for (unsigned replicas = lower(holders->count, RING_SET_MAX); replicas > 0; replicas--) {
        for (; holding[replicas] > 0; holding[replicas]--) {
            if (replicas > spare)
                return tolerated;
            spare -= replicas;
            tolerated++;
        }
    }
    return tolerated;
}

struct ring_tolerance ring_tolerance(const struct ring *ring, unsigned losses,
                                     const struct ring_drives *drives)
{
    struct ring_tolerance result = {.domains = {losses, losses, losses, losses}};
    struct holders holders;
    /* An index ring that gains replicas needs a majority of the old ones, and one of all. */
    unsigned losses_of_all = losses + (ring_width(ring) - ring_held_width(ring)) / 2;

    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        find_holders(ring, partition, drives, &holders);
        result.degraded += holders.lost > 0;
        unsigned lost_old = holders.lost - holders.lost_new;
        bool unavailable = lost_old > losses || holders.lost > losses_of_all;
        result.endangered +=
            holders.lost > 0 && !unavailable && (lost_old == losses || holders.lost == losses_of_all);
        result.unavailable += unavailable;

        unsigned spare = holders.lost < losses ? losses - holders.lost : 0;
        for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
            if (result.domains[kind] > 0)
                result.domains[kind] = lower(result.domains[kind], domains_tolerated(&holders, kind, spare));
    }
    return result;
}

bool ring_needs_zone(const struct ring *ring, unsigned losses, uint32_t region, uint32_t zone)
{
    const struct ring_device place = {.region = region, .zone = zone};
    struct holders holders;

    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        uint32_t lost = 0; /* A bit for each replica. */

        find_holders(ring, partition, NULL, &holders);
        for (unsigned i = 0; i < holders.count; i++)
            lost |= (uint32_t)ring_same_domain(holders.device[i], &place, RING_ZONE) << holders.slot[i];
        if ((unsigned)__builtin_popcount(lost) > losses)
            return true;
    }
    return false;
}

struct ring_tolerance ring_tolerance_both(struct ring_tolerance a, struct ring_tolerance b)
{
    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
        a.domains[kind] = lower(a.domains[kind], b.domains[kind]);
    a.degraded += b.degraded;
    a.endangered += b.endangered;
    a.unavailable += b.unavailable;
    return a;
}

/* The space of one drive, or of all that share a file system. */
struct space {
    uint64_t file_system, size_bytes;
    uint32_t held;
};

/* Where the drive is counted: with the first one of its file system. */
static struct space *space_of(struct space *spaces, uint32_t id)
{
    for (uint32_t other = 0; spaces[id].file_system && other < id; other++)
        if (spaces[other].file_system == spaces[id].file_system)
            return &spaces[other];
    return &spaces[id];
}

int ring_capacity(const struct ring *ring, const struct ring_drives *drives, struct ring_capacity *ret)
{
    struct ring_capacity result = {.first_full = RING_NONE};
    struct space *spaces = calloc(ring_device_end(ring) + 1u, sizeof *spaces);
    double slot_bytes = 0; /* What each replica of a partition holds when the first drive is full. */
    uint64_t slots = 0;

    if (!spaces)
        return -ENOMEM;
    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        struct ring_set set;

        ring_lookup(ring, partition, &set);
        for (unsigned slot = 0; slot < set.count; slot++)
            spaces[future_device(&set, slot)].held++;
    }
    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *device = ring_device(ring, (uint16_t)id);

        if (!device || (device->weight == 0 && spaces[id].held == 0))
            continue;
        uint64_t size = drives && drives->size_bytes ? drives->size_bytes(drives->ctx, device->id) : 0;
        result.unknown += size == 0;
        if (size == 0)
            continue;
        spaces[id].file_system = drives->file_system ? drives->file_system(drives->ctx, device->id) : 0;
        struct space *space = space_of(spaces, id);
        if (space == &spaces[id])
            space->size_bytes = size;
        else
            space->held += spaces[id].held;
    }
    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct space *space = &spaces[id];

        result.total_bytes += space->size_bytes;
        if (space->size_bytes == 0 || space->held == 0)
            continue;
        slots += space->held;
        if (result.first_full == RING_NONE || (double)space->size_bytes / space->held < slot_bytes) {
            slot_bytes = (double)space->size_bytes / space->held;
            result.first_full = (uint16_t)id;
        }
    }
    free(spaces);
    result.usable_bytes = (uint64_t)round(slot_bytes * (double)slots);
    if (result.usable_bytes > result.total_bytes)
        result.usable_bytes = result.total_bytes;
    result.unusable_bytes = result.total_bytes - result.usable_bytes;
    *ret = result;
    return 0;
}

static bool exceeds_limits(const struct tiers *tiers, const struct ring_set *set)
{
    for (int level = TIER_REGION; level < TIER_DEVICE; level++) {
        uint32_t domain[RING_SET_MAX];

        for (unsigned slot = 0; slot < set->count; slot++) {
            uint32_t together = 1;

            domain[slot] = tiers->tier[tier_leaf(tiers, future_device(set, slot))].above[level];
            for (unsigned other = 0; other < slot; other++)
                together += domain[other] == domain[slot];
            if (together > tiers->limit[level])
                return true;
        }
    }
    return false;
}

static int count_undispersed(const struct ring *ring, uint32_t *ret_partitions)
{
    const struct ring_device **devices = calloc(ring_device_end(ring) + 1u, sizeof(struct ring_device *));
    struct tiers tiers;
    uint32_t count = 0;

    if (!devices)
        return -ENOMEM;
    for (uint32_t id = 0; id < ring_device_end(ring); id++)
        if (ring_device(ring, (uint16_t)id))
            devices[count++] = ring_device(ring, (uint16_t)id);
    int rc = tiers_init(&tiers, devices, count, ring_width(ring), BUILDER_OVERLOAD_AUTO, NULL);
    free(devices);
    if (rc)
        return rc;

    *ret_partitions = 0;
    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        struct ring_set set;

        ring_lookup(ring, partition, &set);
        *ret_partitions += exceeds_limits(&tiers, &set);
    }
    tiers_done(&tiers);
    return 0;
}

/* Health asks every few seconds. */
int ring_undispersed(const struct ring *ring, uint32_t *ret_partitions)
{
    struct ring_memo *memo = ring_memo(ring);
    uint32_t known = memo->undispersed;

    if (known) {
        *ret_partitions = known - 1;
        return 0;
    }
    int rc = count_undispersed(ring, ret_partitions);
    if (rc == 0)
        memo->undispersed = *ret_partitions + 1;
    return rc;
}
