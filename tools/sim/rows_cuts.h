/* tools/sim/rows_cuts.h - the registers workload, while one client at a time takes a cut and reads it slowly. */
#ifndef SIM_ROWS_CUTS_H
#define SIM_ROWS_CUTS_H

#include "tools/sim/scenario.h"

WAITS void rows_cuts_step(struct run *run, struct life *life, uint32_t client);
void rows_cuts_free(struct run *run);

#endif
