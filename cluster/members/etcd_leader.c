/* cluster/members/etcd_leader.c - see etcd_leader.h. */
#include "cluster/members/etcd_leader.h"

#include "base/log.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/rooms.h"

static bool may_lead(const struct cloud *cloud, uint32_t place)
{
    const Rs__ClusterNode *node = cloud->plan->nodes[place].record;

    return node && !node->left && node->roles & NODE_CONTROL && !node_is_witness(node) &&
           cloud->detector->view[place].up &&
           node->zone != rooms_out(&cloud->rooms->known, env_now(cloud->env));
}

void etcd_leader_leave_witness(struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    char own[CONTROL_ETCD_URL_MAX], url[CONTROL_ETCD_URL_MAX];
    struct control_etcd_space status;

    if (!rooms_is_witness(cloud))
        return;
    cluster_etcd_url(cloud_node_address(plan, plan->node_id), ETCD_CLIENT_PORT, own);
    if (control_etcd_space(cloud->control, own, &status) || status.leader != status.member)
        return;
    for (uint32_t place = 0; place < plan->node_count; place++) {
        if (!may_lead(cloud, place))
            continue;
        cluster_etcd_url(plan->nodes[place].record->address, ETCD_CLIENT_PORT, url);
        if (control_etcd_space(cloud->control, url, &status) ||
            control_etcd_hand_over(cloud->control, own, status.member))
            continue;
        log_info("control.etcd_handed_over", "node=%u", plan->nodes[place].id);
        return;
    }
}
