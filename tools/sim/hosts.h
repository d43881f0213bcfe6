/* tools/sim/hosts.h - machines of several drives: what was acknowledged during one machine's fault survives the loss of another.
 *
 * Repair is paused until a script ends, so only the layout of the write counts. */
#ifndef SIM_HOSTS_H
#define SIM_HOSTS_H

#include "tools/sim/scenario.h"

/* Deals the nodes' drives to three to five machines. Before the rings are made. */
void hosts_draw_shape(struct cluster *cluster);

/* Scripts: clients write while a machine is slow, or away. It recovers, another one fails, and every key is read. */
void hosts_write_beside_slow(struct run *run);
void hosts_write_while_away(struct run *run);
/* One machine is slow, and another goes without notice. No blob may be refused. */
void hosts_lose_one_beside_slow(struct run *run);

#endif
