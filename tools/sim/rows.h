/* tools/sim/rows.h - the registers workload, straight on the row client. */
#ifndef SIM_ROWS_H
#define SIM_ROWS_H

#include "tools/sim/scenario.h"

void rows_shard(struct run *run, struct shard *ret_shard);
WAITS void rows_step(struct run *run, struct life *life, uint32_t client);
/* Jepsen's grow-only set: each key is written once, and all are listed now and then. So no later write hides one that was lost, and few reads
 * repair it. Wants as many keys as steps. */
/* Mostly writes for some seconds, then mostly deletes, so that a shard splits and merges. */
WAITS void rows_tide_step(struct run *run, struct life *life, uint32_t client);
WAITS void rows_burst_step(struct run *run, struct life *life, uint32_t client);
WAITS void rows_set_step(struct run *run, struct life *life, uint32_t client);
/* Writes a configuration for their shard, without which it is never divided. */
WAITS int  rows_prepare(struct run *run, struct life *life);
/* Clients also change the shard's settings, and write under those that they have cached. Each client keeps to one key. */
WAITS int  rows_settings_prepare(struct run *run, struct life *life);
WAITS void rows_settings_step(struct run *run, struct life *life, uint32_t client);
WAITS void rows_write(struct run *run, struct life *life, uint32_t key);
/* The history does not know of it, so no read may ever return it. */
WAITS int rows_write_unrecorded(struct run *run, struct life *life, uint32_t key);
WAITS int  rows_verify(struct run *run, struct life *life, uint32_t key);

#endif
