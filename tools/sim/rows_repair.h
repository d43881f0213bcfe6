/* A scenario that bounds the rows which repair reads: by the writes that a replica missed, not by the shard's size. */
#ifndef SIM_ROWS_REPAIR_H
#define SIM_ROWS_REPAIR_H

#include "tools/sim/scenario.h"

enum { ROWS_REPAIR_GC_MS = 3000 };

/* A step is a row of the shard. */
void rows_repair_run(struct run *run);

#endif
