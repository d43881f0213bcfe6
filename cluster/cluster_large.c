/* cluster/cluster_large.c - decides when large transactions and values may be written.
 *
 * Release 3adf6de ignores the lock of a large transaction and cannot read a value in pieces. A node that
 * is down may be such a one, unless the store says that all nodes were seen upgraded before. */
#include "cluster/cloud_private.h"
#include "control/large_txn.h"

#define UPGRADED_KEY "cluster/large-changes"

enum { LOOK_MS = 1000 };

bool cluster_upgraded(void *ctx)
{
    const struct cloud *cloud = ctx;
    const struct cloud_plan *plan = cloud->plan;

    if (!cloud->members->all_upgraded)
        return cluster_all_have(cloud, NODE_LARGE_CHANGES);
    for (uint32_t i = 0; i < plan->node_count; i++) {
        const uint32_t features = cloud->detector->view[i].features;
        if (features && !(features & NODE_LARGE_CHANGES) && !cluster_left(plan, plan->nodes[i].id))
            return false;
    }
    return true;
}

WAITS static int look(struct cloud *cloud)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(cloud->control, SLICE(UPGRADED_KEY), &arena, &entry);
    arena_done(&arena);
    if (rc == -ENOENT && cluster_all_have(cloud, NODE_LARGE_CHANGES))
        return control_put(cloud->control, SLICE(UPGRADED_KEY), SLICE("1"), NULL);
    return rc;
}

WAITS static int await_upgrade(void *arg)
{
    struct cloud *cloud = arg;

    if (cloud->plan->node_count < 2 || look(cloud) != 0)
        return 0;
    cloud->members->all_upgraded = true;
    return PERIODIC_END;
}

int cluster_large_start(struct cloud *cloud)
{
    control_gate_large(cloud->control, cluster_upgraded, cloud);
    return cloud_every(cloud, "upgraded", await_upgrade, LOOK_MS, RUN_AT_ONCE);
}
