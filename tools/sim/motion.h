/* tools/sim/motion.h - rings of storage policies that change while the cluster works, and devices that lose all their blobs.
 *
 * A change is published as a ring in motion; each life of a node adopts it a little later than others do, but never goes back behind what
 * was the newest when it began. The ring settles when every node says that all that joins is there. */
#ifndef SIM_MOTION_H
#define SIM_MOTION_H

#include "tools/sim/scenario.h"

void motion_init(struct cluster *cluster);
void motion_done(struct cluster *cluster);

/* The ring that a life knows now. */
const struct ring *motion_ring(struct life *life, uint32_t policy);
void               motion_begin(struct life *life);      /* It begins. */

void motion_change(struct run *run);                     /* Another weight of some device, unless a ring is in motion. */
void motion_steward(struct run *run);                    /* Settles what is whole. */
/* The node is down; its disk was replaced, and only the rows are there again. */
void motion_lose_blobs(struct cluster *cluster, uint32_t node);

/* For struct scenario: fragments of named blobs that are missing, incomplete, or elsewhere, and rings in motion. Drives the steward. */
WAITS int motion_unwhole(struct run *run, struct life *life);
/* Publishes a ring in which the device has this weight. The policy's ring must be at rest. */
void motion_set_weight(struct cluster *cluster, uint32_t policy, uint16_t id, double weight);

#endif
