/* ring/tolerance.h - what a ring survives, and how much of its drives it can fill.
 *
 * Everything is counted on the ring's real assignments, not on what its weights promise. Pure: no I/O,
 * clock or randomness. Each call is linear in the ring's slots. */
#ifndef RING_TOLERANCE_H
#define RING_TOLERANCE_H

#include <stdbool.h>

#include "ring/ring.h"

enum ring_domain { RING_REGION, RING_ZONE, RING_HOST, RING_DRIVE, RING_DOMAINS };

/* What the caller knows of the drives. Each function may be NULL: all are up, no size is known, none shares. */
struct ring_drives {
    void *ctx;
    bool (*up)(void *ctx, uint16_t id);
    uint64_t (*size_bytes)(void *ctx, uint16_t id);  /* 0: unknown. */
    uint64_t (*file_system)(void *ctx, uint16_t id); /* Drives with the same share one space. 0: its own. */
    uint32_t zone_out; /* The room that the witness has given up (ring/rooms.h); 0: none. */
};

struct ring_tolerance {
    /* By kind of domain: any this many may fail together, besides the drives that are down already. */
    uint32_t domains[RING_DOMAINS];
    uint32_t degraded;    /* Partitions with a replica on a drive that is down. */
    uint32_t endangered;  /* Of those, the ones that cannot lose another. */
    uint32_t unavailable; /* Of those, the ones that have lost too many already. */
};

/* A partition survives the loss of 'losses' replicas. A replica that is moving counts as lost with either of
 * its two drives. 'drives' may be NULL. */
struct ring_tolerance ring_tolerance(const struct ring *ring, unsigned losses,
                                     const struct ring_drives *drives);

/* Of data that needs both rings: the lower tolerances, and the sums of the partition counts. */
struct ring_tolerance ring_tolerance_both(struct ring_tolerance a, struct ring_tolerance b);

struct ring_capacity {
    uint64_t total_bytes;    /* Of the ring's drives that have weight or partitions; a shared space once. */
    uint64_t usable_bytes;   /* Raw bytes stored when the first drive is full. */
    uint64_t unusable_bytes; /* The rest. */
    uint16_t first_full;     /* That drive, or RING_NONE. */
    uint32_t unknown;        /* Drives of unknown size, which are left out. */
};

/* As it will be when the current moves are done. Fails with -ENOMEM. */
int ring_capacity(const struct ring *ring, const struct ring_drives *drives, struct ring_capacity *ret);

/* Counts the partitions that, after the current moves, have more replicas in one region, zone or host than
 * the ring's drives make necessary. A rebalance with BUILDER_OVERLOAD_AUTO brings it to 0. Fails with
 * -ENOMEM, or -E_UNAVAILABLE (fewer drives with weight than replicas). */
int ring_undispersed(const struct ring *ring, uint32_t *ret_partitions);

/* Would some partition lose more than 'losses' replicas with this zone? */
bool ring_needs_zone(const struct ring *ring, unsigned losses, uint32_t region, uint32_t zone);

bool ring_same_domain(const struct ring_device *a, const struct ring_device *b, enum ring_domain kind);
#endif
