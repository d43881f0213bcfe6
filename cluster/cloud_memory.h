/* cluster/cloud_memory.h - the caches of metadata give up memory that the node needs for something else. */
#ifndef CLUSTER_CLOUD_MEMORY_H
#define CLUSTER_CLOUD_MEMORY_H

#include "base/env.h"

struct cloud;

/* Keeps the row cache and the index cache 'bytes' below their shares in all, as far as they can spare that. */
WAITS void cloud_lend_memory(struct cloud *cloud, uint64_t bytes);

#endif
