/* tools/sim/moves.h - index rings that change all the time, under whatever else happens.
 *
 * Stands for the control store and the steward (control/steward.c): publishes a
 * ring in which some devices join, waits until all of them are whole, or gives
 * up, and publishes the next. Nodes learn of each a little or a good deal later. */
#ifndef SIM_MOVES_H
#define SIM_MOVES_H

#include "tools/sim/cluster.h"

void moves_start(struct cluster *cluster);            /* When the options say so; outside of tasks. */
/* No new move is begun; cluster->moving turns false when the last one is done. */
void moves_end(struct cluster *cluster);
void moves_done(struct cluster *cluster);             /* Frees the rings. */

/* One life: before its device is opened, after that, and at its end (the second before what the mover uses goes). */
int        moves_follow(struct life *life);
int        moves_join(struct life *life);
WAITS void moves_leave(struct life *life);

#endif
