/* tools/sim/disks_outage.h - a volume takes every write while one machine is away, at the fill levels of
 * docs/operations/sizing.md. After the machine's return, the drives hold no more than before. */
#ifndef TOOLS_SIM_DISKS_OUTAGE_H
#define TOOLS_SIM_DISKS_OUTAGE_H

#include "tools/sim/scenario.h"

void disks_outage_script(struct run *run);

#endif
