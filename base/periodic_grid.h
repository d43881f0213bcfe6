/* base/periodic_grid.h - lets the periodic jobs of a process wake its loops together. */
#ifndef BASE_PERIODIC_GRID_H
#define BASE_PERIODIC_GRID_H

#include <stdint.h>

enum { PERIODIC_GRID_MS = 100 };

/* From now on, a pause of at least PERIODIC_GRID_MS ends at the nearest tick of a grid. Call it before any loop runs.
 * The simulator does not, and so tries more orders of the jobs. */
void periodic_use_grid(void);
/* The tick nearest to 'time'. Nodes have different ticks, even if they share a clock. */
int64_t periodic_nearest_tick(int64_t time, uint32_t node);

#endif
