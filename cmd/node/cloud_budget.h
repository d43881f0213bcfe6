/* The memory budget of this process, and what its host keeps from servers. */
#ifndef CMD_NODE_CLOUD_BUDGET_H
#define CMD_NODE_CLOUD_BUDGET_H

#include "cluster/cloud.h"

/* Once the node's drives are known, and before caches take their sizes. */
void cloud_budget_fit(const struct cloud_plan *plan);

#endif
