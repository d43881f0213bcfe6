/* base/budget_reserve.h - keeps memory for the transfers of other projects when one project's clients hold all buffers.
 * Any thread. Projects are keys as in base/flow.h. */
#ifndef BASE_BUDGET_RESERVE_H
#define BASE_BUDGET_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

/* Counts a transfer that waits for its client, and so may hold its buffers for long. */
void budget_begin_transfer(uint32_t project);
void budget_end_transfer(uint32_t project);
uint32_t budget_count_transfers(uint32_t project);
/* May the project begin a transfer above BUDGET_SMALL_BYTES? */
bool budget_admits_transfer(uint32_t project);

#endif
