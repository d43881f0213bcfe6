/* storage/blob/blob_promise.c - see blob_promise.h. */
#include "storage/blob/blob_promise.h"

#include <assert.h>

#include "ring/rooms.h"
#include "storage/device/mutant.h"

/* With fewer hosts, zones or regions, the loss of one takes the metadata's majority, so none is promised. */
enum { DOMAINS_MIN = 3 };

static bool has_enough_domains(const struct ring *ring, enum ring_domain kind)
{
    const struct ring_device *seen[DOMAINS_MIN];
    uint32_t count = 0;

    for (uint32_t id = 0; id < ring_device_end(ring) && count < DOMAINS_MIN; id++) {
        const struct ring_device *drive = ring_device(ring, (uint16_t)id);
        uint32_t same = 0;

        while (drive && same < count && !ring_same_domain(seen[same], drive, kind))
            same++;
        if (drive && same == count)
            seen[count++] = drive;
    }
    return count == DOMAINS_MIN;
}

/* The set's drives as they will be, but for those in 'zone_out' and, without that room, the witness. 'drives' NULL: all are up. */
static struct ring_layout layout_of(const struct ring *ring, const struct ring_set *set, uint32_t losses,
                                    uint32_t zone_out, const struct ring_drives *drives)
{
    struct ring_layout layout = {.needed = set->count > losses ? set->count - losses : 1};

    for (uint32_t slot = 0; slot < set->count; slot++) {
        uint16_t id = set->joining[slot] != RING_NONE ? set->joining[slot] : set->device[slot];
        const struct ring_device *drive = ring_device(ring, id);

        if (zone_out && (drive->zone == zone_out || ring_is_witness(drive)))
            continue;
        if (!drives || drives->up(drives->ctx, id))
            ring_layout_add(&layout, drive, UINT32_C(1) << slot);
    }
    return layout;
}

bool blob_promise_covers_rooms(const struct ring *ring, const struct ring_set *set, uint32_t losses)
{
    struct ring_layout whole = layout_of(ring, set, losses, 0, NULL);

    return ring_layout_tolerates(&whole, RING_ZONE, 1) > 0;
}

struct blob_promise blob_promise_of(const struct ring *ring, uint32_t partition, uint32_t losses,
                                    const struct ring_drives *drives)
{
    struct blob_promise promise = {{0}};
    struct ring_set set;

    ring_lookup(ring, partition, &set);
    uint32_t out = drives->zone_out && blob_promise_covers_rooms(ring, &set, losses) ? drives->zone_out : 0;
    struct ring_layout whole = layout_of(ring, &set, losses, out, NULL);
    struct ring_layout now = layout_of(ring, &set, losses, out, drives);
    if (out) /* The room that is left has no redundancy to spare, so one of its drives counts as that. */
        whole.needed = now.needed = whole.count > 1 ? whole.count - 1 : 1;
    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++) {
        if (ring_layout_tolerates(&whole, kind, 1) == 0 ||
            (kind != RING_DRIVE && !has_enough_domains(ring, kind)))
            continue;
        promise.domains[kind] = ring_layout_tolerates(&now, kind, losses);
        if (promise.domains[kind] == 0 && !(kind != RING_DRIVE && mutant(MUTANT_OUTAGE_ONE_DRIVE)))
            promise.domains[kind] = !mutant(MUTANT_DEGRADED_THIN);
        if (kind != RING_DRIVE && now.count == whole.count && mutant(MUTANT_LAYOUT_DRIVES_ONLY))
            promise.domains[kind] = 0;
    }
    return promise;
}

static bool survives(const struct ring_layout *layout, enum ring_domain kind, uint32_t domains)
{
    return ring_layout_readable(layout) && ring_layout_tolerates(layout, kind, domains) == domains;
}

/* The first kind of which the layout tolerates too few. RING_DOMAINS: none. */
static enum ring_domain short_kind(const struct blob_promise *promise, const struct ring_layout *layout)
{
    enum ring_domain kind = RING_REGION;

    while (kind < RING_DOMAINS && survives(layout, kind, promise->domains[kind]))
        kind++;
    return kind;
}

bool blob_promise_kept(const struct blob_promise *promise, const struct ring_layout *layout)
{
    return short_kind(promise, layout) == RING_DOMAINS;
}

bool blob_breach_hits(const struct blob_breach *breach, const struct ring_device *drive)
{
    for (uint32_t i = 0; i < breach->count; i++)
        if (ring_same_domain(breach->lost[i], drive, breach->kind))
            return true;
    return false;
}

static struct ring_layout after(const struct ring_layout *layout, const struct blob_breach *breach)
{
    struct ring_layout left = {.needed = layout->needed};

    for (uint32_t i = 0; i < layout->count; i++)
        if (!blob_breach_hits(breach, layout->device[i]))
            ring_layout_add(&left, layout->device[i], layout->fragments[i]);
    return left;
}

struct blob_breach blob_promise_breach(const struct blob_promise *promise, const struct ring_layout *layout)
{
    struct blob_breach breach = {.kind = short_kind(promise, layout)};

    assert(breach.kind < RING_DOMAINS);
    uint32_t domains = promise->domains[breach.kind];
    /* A domain is part of the loss if, without it, the rest does not survive the remaining failures. */
    for (uint32_t i = 0; i < layout->count && breach.count < domains; i++) {
        if (blob_breach_hits(&breach, layout->device[i]))
            continue;
        breach.lost[breach.count++] = layout->device[i];
        struct ring_layout rest = after(layout, &breach);
        if (survives(&rest, breach.kind, domains - breach.count))
            breach.count--;
    }
    struct ring_layout left = after(layout, &breach);
    for (uint32_t i = 0; i < left.count; i++)
        breach.left |= left.fragments[i];
    return breach;
}
