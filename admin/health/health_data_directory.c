/* admin/health/health_data_directory.c - whether nodes have room in their data directories. */
#include "admin/health/health_judging.h"
#include "cluster/cloud_private.h"

enum {
    MIB_SHIFT = 20,
    FULL_MIB = 64, /* etcd reserves so much for each file of its log, and stops if it cannot. */
    LOW_MIB = 1024,
    LOW_PART = 10, /* A small file system is low only below this fraction. */
};

void data_directory_measure(struct cloud *cloud)
{
    uint64_t free_bytes, total_bytes;

    if (!cloud->plan->data || env_space(cloud->env, cloud->plan->data, &free_bytes, &total_bytes) != 0)
        return;
    cloud->detector->data_free = free_bytes;
    cloud->detector->data_total = total_bytes;
}

static bool judge(const struct judging *j, uint32_t node, const struct node_view *view)
{
    unsigned long long free_mib = view->data_free >> MIB_SHIFT;
    bool full = free_mib < FULL_MIB,
         low = free_mib < LOW_MIB && view->data_free < view->data_total / LOW_PART;
    bool stops_store = full && (view->roles & NODE_CONTROL);

    if (!view->up || view->data_total == 0 || !(full || low))
        return false;
    found(j, CHECK_DATA_DIRECTORY_FULL, stops_store ? HEALTH_ERROR : HEALTH_WARN, subject_node(node),
          "free space on that file system, or enlarge it, but delete nothing of Ringstack's; the node then "
          "goes on by itself",
          "the data directory of node %u has %llu MiB free%s", node, free_mib,
          stops_store ? ", which is too little for the control store" : "");
    return stops_store;
}

bool health_check_data_directories(const struct judging *j)
{
    const struct cloud *cloud = j->cloud;
    const struct cloud_plan *plan = cloud->plan;
    const struct node_view own = cluster_own_view(cloud);
    bool stops_store = judge(j, plan->node_id, &own);

    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id != plan->node_id && cluster_is_member(plan, plan->nodes[i].id))
            stops_store |= judge(j, plan->nodes[i].id, &cloud->detector->view[i]);
    return stops_store;
}
