/* tools/sim/slow_repair.h - repair behind a slow link or drive.
 *
 * The job must end within twice the time that the bottleneck allows, and send at most 1.2 times the needed bytes.
 * The status must say "stalled" if no data gets through, and only then. */
#ifndef SIM_SLOW_REPAIR_H
#define SIM_SLOW_REPAIR_H

#include "tools/sim/scenario.h"

enum { SLOW_REPAIR_KEYS = 64 };

void slow_repair_run(struct run *run);

#endif
