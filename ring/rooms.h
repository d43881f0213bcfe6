/* ring/rooms.h - two rooms and a witness, as rings and writers see them (docs/design/two-rooms.md).
 *
 * A room is a zone. The witness is one drive in a zone of its own, which holds rows and nothing else.
 * Pure: no I/O, clock or randomness. */
#ifndef RING_ROOMS_H
#define RING_ROOMS_H

#include <stdatomic.h>
#include <stdbool.h>

#include "ring/ring.h"

enum {
    RING_WITNESS_ZONE = 65536, /* The first zone that an operator cannot name. */
    ROOMS = 2,
    ROOMS_VERDICT_WAIT_S = 12 /* So long a write waits to learn whether it may leave a silent room out. */
};

static inline bool ring_is_witness(const struct ring_device *drive)
{
    return drive && drive->zone == RING_WITNESS_ZONE;
}

/* Does the ring list a witness, and other drives with weight in exactly two zones of one region?
 * The lower zone comes first. */
bool ring_find_rooms(const struct ring *ring, uint32_t ret_zone[ROOMS]);

/* What a process knows of the rooms. The control loop writes it, and any loop reads it. Zones are never 0. */
struct rooms {
    _Atomic uint32_t zone[ROOMS]; /* 0: the cloud has no two rooms. */
    _Atomic uint32_t own;         /* This node's zone. */
    _Atomic bool silent;          /* This node hears no drive of some room. */
    _Atomic uint32_t out;         /* The room that the witness has given up, ... */
    _Atomic int64_t out_until;    /* ... as long as the witness's word holds. */
    _Atomic int64_t was_out_at;   /* When this node last knew a room to be out; 0: never. */
};

/* These accept NULL, for a cloud without rooms. */

static inline bool rooms_exist(const struct rooms *rooms)
{
    return rooms && rooms->zone[0];
}

/* The zone that a write may leave out now. 0: a write must reach both rooms. */
static inline uint32_t rooms_out(const struct rooms *rooms, int64_t now)
{
    return rooms_exist(rooms) && now < rooms->out_until ? rooms->out : 0;
}

static inline bool rooms_is_elsewhere(const struct rooms *rooms, const struct ring_device *drive)
{
    return rooms_exist(rooms) && drive->zone != rooms->own;
}

#endif
