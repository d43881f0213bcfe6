/* A queue in one shard while a replica is down: put, list the first page, delete. No page may read more rows than
 * three for each that it returns, and a constant. */
#ifndef SIM_ROWS_QUEUE_H
#define SIM_ROWS_QUEUE_H

#include "tools/sim/scenario.h"

void rows_queue_script(struct run *run);
WAITS void rows_queue_step(struct run *run, struct life *life, uint32_t client);
/* The same bound holds beside the replica that has come back. */
WAITS int rows_queue_verify(struct run *run, struct life *life, uint32_t key);
void rows_queue_free(struct run *run);

#endif
