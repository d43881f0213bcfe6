/* base/schedule/fair_credit.h - a budget of slots or bytes that several projects share.
 *
 * Like 'struct credit' in base/task.h, but waiting tasks are served by their flows, not in order of arrival. The
 * limit on tasks bounds how many wait. */
#ifndef BASE_SCHEDULE_FAIR_CREDIT_H
#define BASE_SCHEDULE_FAIR_CREDIT_H

#include "base/schedule/fair_queue.h"
#include "base/task.h"

/* Set 'available'; the rest begins as zeros. Belongs to one loop. */
struct fair_credit {
    uint64_t available;
    struct fair_queue waiting;
};

WAITS int fair_credit_take(struct fair_credit *credit, uint32_t amount); /* -ECANCELED. */
WAITS void fair_credit_take_shielded(struct fair_credit *credit,
                                     uint32_t amount); /* Not ended by cancellation. */
void fair_credit_give(struct fair_credit *credit, uint32_t amount);

#endif
