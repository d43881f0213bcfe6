/* tools/sim/disks_replace.h - the operator replaces a dead drive that a virtual disk waits for. */
#ifndef SIM_DISKS_REPLACE_H
#define SIM_DISKS_REPLACE_H

#include "tools/sim/scenario.h"

/* Call after healing. Does nothing unless a drive has stayed dead, a disk's head says
 * that it was recovered on full drives, and the last refusal advises replacing that drive. */
WAITS void disks_replace_awaited_drive(struct run *run, struct life *life);

#endif
