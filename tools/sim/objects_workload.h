/* tools/sim/objects_workload.h - objects of edge sizes in both policies, through the
 * real object service; judged as registers. */
#ifndef SIM_OBJECTS_WORKLOAD_H
#define SIM_OBJECTS_WORKLOAD_H

#include "tools/sim/scenario.h"

WAITS int  objects_prepare(struct run *run, struct life *life);
WAITS void objects_step(struct run *run, struct life *life, uint32_t client);
WAITS void objects_step_blobs(struct run *run, struct life *life, uint32_t client);   /* Only writes, none of them inline. */
WAITS int  objects_verify(struct run *run, struct life *life, uint32_t key);

/* Blobs on devices in service that no key names. */
WAITS int objects_orphans(struct run *run, struct life *life);

/* Each blob that a key names now. Ends at the first failure. */
WAITS int objects_each_blob(struct run *run, struct life *life, WAITS int (*visit)(void *ctx, const Rs__Extent *extent), void *ctx);
WAITS int objects_put(struct run *run, struct life *life, uint32_t key, uint64_t size);

#endif
