/* tools/sim/classes.h - drives change their class all the time, and the rings follow.
 *
 * Metadata and the first policy are bound to SSDs, the other policies to hard disks. moves.c and motion.c
 * publish and settle the rounds. */
#ifndef SIM_CLASSES_H
#define SIM_CLASSES_H

#include "tools/sim/cluster.h"

/* Puts the drives into three machines. Before the rings are made, which begin on all drives. */
void classes_draw_shape(struct cluster *cluster);

/* The round after a settled ring; 'policy' NULL: an index ring. A drive may change its class first.
 * Fails the run, and returns NULL, if the round would end with a ring that tolerates fewer machines. */
struct ring *classes_next_ring(struct cluster *cluster, const struct ring *last, const struct policy *policy);

#endif
