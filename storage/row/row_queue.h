/* Queues of writers, one per contended row: first come, first served, with a lease for the one whose turn it is.
 * Each row client has a table of them for its own tasks, and each storage node one for the cluster (row_turn.h). */
#ifndef STORAGE_ROW_QUEUE_H
#define STORAGE_ROW_QUEUE_H

#include "base/env.h"

enum {
    ROW_TURN_LEASE_MS = 3000, /* Then the next one goes ahead, in case the holder has died. */
    ROW_QUEUES_MAX = 16384,
    ROW_QUEUE_BUCKETS = 1024
};

struct row_queues {
    struct row_queue *bucket[ROW_QUEUE_BUCKETS];
    uint32_t count;
};
void row_queues_done(struct row_queues *queues); /* Nobody may be waiting. */

/* Waits until `ticket` (not 0) holds the turn; at once if it does already. An urgent one waits only for the holder
 * and other urgent ones. Returns 1 if it had to wait, 0 if not, -ETIMEDOUT, -ECANCELED, or -E_LIMIT. */
WAITS int row_queue_enter(struct row_queues *queues, struct env *env, uint64_t key, uint64_t ticket,
                          bool urgent, int64_t deadline);
/* No effect unless the ticket still holds the turn. */
void row_queue_leave(struct row_queues *queues, struct env *env, uint64_t key, uint64_t ticket);

#endif
