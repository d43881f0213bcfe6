/* cluster/upgraded.c - see upgraded.h. */
#include "cluster/upgraded.h"

#include <stdio.h>

#include "cluster/cloud_private.h"
#include "proto/cluster.pb-c.h"

#define FEATURES_KEY "upgraded/features"

enum { LOOK_MS = 2000 };

/* The features of this node that all others have too. */
static uint32_t common_features(const struct cloud *cloud, uint32_t of_unheard)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t common = NODE_FEATURES;

    for (uint32_t i = 0; i < plan->node_count; i++) {
        const struct cloud_node *node = &plan->nodes[i];
        uint32_t features = cloud->detector->view[i].features;

        if (node->id != plan->node_id && !(node->record && node->record->left))
            common &= features ? features : of_unheard;
    }
    return common;
}

bool upgraded_all_have(const struct cloud *cloud, enum node_feature feature)
{
    return common_features(cloud, cloud->members->features_seen) & feature;
}

WAITS static int read_features(struct cloud *cloud, uint64_t *ret_features)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(cloud->control, SLICE(FEATURES_KEY), &arena, &entry);
    if (rc || !slice_u64(entry.value, ret_features))
        *ret_features = 0;
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int look_job(void *arg)
{
    struct cloud *cloud = arg;
    uint64_t stored = 0;
    char text[16];

    assert(cloud_on_control_loop(cloud));
    if (cloud->plan->node_count < 2 || read_features(cloud, &stored) != 0)
        return 0;
    cloud->members->features_seen = (uint32_t)stored;
    if ((stored & NODE_FEATURES) == NODE_FEATURES)
        return PERIODIC_END;
    if (common_features(cloud, 0) != NODE_FEATURES)
        return 0;
    snprintf(text, sizeof text, "%u", (unsigned)NODE_FEATURES);
    return control_put(cloud->control, SLICE(FEATURES_KEY), slice_str(text), NULL);
}

int upgraded_start(struct cloud *cloud)
{
    assert(cloud->plan->proxy);
    return cloud_every(cloud, "upgraded.features", look_job, LOOK_MS, RUN_AT_ONCE);
}
