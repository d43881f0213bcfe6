/* base/rpc_quota.h - counts the use of one of RPC's limits, so that no class or project can lock the others out.
 *
 * Each class has a limit of its own. Past that limit, a project that holds almost nothing is still admitted. These
 * reserves add at most a quarter to the limit, plus one item for each group of projects. */
#ifndef BASE_RPC_QUOTA_H
#define BASE_RPC_QUOTA_H

#include <assert.h>
#include <stdbool.h>

#include "base/schedule/flow.h"

enum { RPC_QUOTA_GROUPS = 32 }; /* Projects are counted in so many groups, by their keys. */

struct rpc_quota {
    uint32_t by_class[FLOW_CLASSES];
    uint32_t by_group[FLOW_CLASSES][RPC_QUOTA_GROUPS];
};

static inline uint32_t rpc_quota_held(const struct rpc_quota *quota, struct flow flow)
{
    return quota->by_group[flow.flow_class][flow.project % RPC_QUOTA_GROUPS];
}

static inline bool rpc_quota_admits(const struct rpc_quota *quota, struct flow flow, uint32_t limit)
{
    return quota->by_class[flow.flow_class] < limit ||
           rpc_quota_held(quota, flow) < limit / (4 * RPC_QUOTA_GROUPS);
}

/* For what costs a task each: the classes together must stay below TASKS_MAX. */
static inline bool rpc_quota_admits_task(const struct rpc_quota *quota, struct flow flow,
                                         uint32_t interactive_limit)
{
    if (flow.flow_class == FLOW_INTERACTIVE)
        return rpc_quota_admits(quota, flow, interactive_limit);
    return rpc_quota_admits(quota, flow, interactive_limit / (flow.flow_class == FLOW_BULK ? 2 : 8));
}

static inline void rpc_quota_take(struct rpc_quota *quota, struct flow flow, uint32_t amount)
{
    quota->by_class[flow.flow_class] += amount;
    quota->by_group[flow.flow_class][flow.project % RPC_QUOTA_GROUPS] += amount;
}

static inline void rpc_quota_give(struct rpc_quota *quota, struct flow flow, uint32_t amount)
{
    uint32_t *group = &quota->by_group[flow.flow_class][flow.project % RPC_QUOTA_GROUPS];

    assert(*group >= amount);
    *group -= amount;
    quota->by_class[flow.flow_class] -= amount;
}

#endif
