/* tools/sim/disks_removal.h - virtual disks while the first policy is removed, and then its successor. In the end
 * every blob of both is destroyed, and all disks and snapshots must still be right. */
#ifndef TOOLS_SIM_DISKS_REMOVAL_H
#define TOOLS_SIM_DISKS_REMOVAL_H

#include "tools/sim/scenario.h"

WAITS void disks_removal_step(struct run *run, struct life *life, uint32_t client);
WAITS int disks_removal_verify(struct run *run, struct life *life, uint32_t number);

#endif
