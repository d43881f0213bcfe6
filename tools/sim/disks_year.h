/* tools/sim/disks_year.h - a volume's year on drives that are 80% full, and a thin volume that fills them.
 *
 * One step is a day: overwrites, a snapshot, and the deletion of the oldest. Each week a backup replaces its base
 * snapshot, and each month a clone replaces the last. Every task is repeated until it succeeds, so what each volume
 * and snapshot holds is known exactly. */
#ifndef TOOLS_SIM_DISKS_YEAR_H
#define TOOLS_SIM_DISKS_YEAR_H

#include "tools/sim/scenario.h"

WAITS int disks_year_prepare(struct run *run, struct life *life);
WAITS void disks_year_step(struct run *run, struct life *life, uint32_t client);
void disks_year_faults(struct run *run);
WAITS int disks_year_verify(struct run *run, struct life *life, uint32_t key);
WAITS int disks_year_excess(struct run *run, struct life *life); /* At rest, and then on full drives. */
void disks_year_free(struct run *run);

#endif
