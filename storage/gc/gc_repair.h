/* storage/gc/gc_repair.h - anti-entropy under the operator's limit for a rebalance. */
#ifndef STORAGE_GC_REPAIR_H
#define STORAGE_GC_REPAIR_H

#include <stdbool.h>

struct gc;

/* While 'is_limited' holds, anti-entropy leaves the filling of joining replicas to the mover, which obeys
 * the limit. The callback gets the options' 'ctx'. Call this before gc_add(). */
void gc_follow_ring_limit(struct gc *gc, bool (*is_limited)(void *ctx));

#endif
