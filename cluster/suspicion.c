/* cluster/suspicion.c - see suspicion.h. */
#include "cluster/suspicion.h"

#include <assert.h>
#include <stdatomic.h>

#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/ring_report.h"

void suspicion_drive_late(void *cloud, uint16_t drive)
{
    struct suspicion *s = &((struct cloud *)cloud)->detector->suspicion;

    s->late[drive] = true;
    s->any_late = true;
}

void suspicion_answered(struct cloud *cloud, uint32_t place, int64_t trip_ns)
{
    struct suspicion *s = &cloud->detector->suspicion;
    int64_t now = env_now(cloud->env);

    assert(place < CLOUD_NODES_MAX);
    if (trip_ns < s->slowest[place].trip_ns && now < s->slowest[place].until)
        return;
    s->slowest[place].trip_ns = trip_ns;
    s->slowest[place].until = now + SUSPICION_MEMORY_S * NS_PER_S;
}

/* Counts looks, not time, since this process may be the one that stands still. Any frame is a sign of life: on a full
 * link the answer queues behind data. */
WAITS static bool stays_silent(struct cloud *cloud, uint32_t place)
{
    uint32_t node = cloud->plan->nodes[place].id;
    int64_t left_ms = SUSPICION_TRIPS * cloud->detector->suspicion.slowest[place].trip_ns / NS_PER_MS;
    int64_t began = env_now(cloud->env);
    struct rpc_message *request = left_ms < SUSPICION_SILENCE_MS_MAX ? rpc_message_new() : NULL;
    const struct rpc_reply *reply;
    struct rpc_fan fan;
    bool silent = true;

    if (!request)
        return false;
    rpc_take_heard(cloud->rpc, node);
    rpc_fan_open(&fan, cloud->rpc, began + 2 * NS_PER_MS * SUSPICION_SILENCE_MS_MAX);
    rpc_fan_send(&fan, 0, node, METHOD_NODE_STATUS, 1, request);
    if (left_ms < SUSPICION_SILENCE_MS)
        left_ms = SUSPICION_SILENCE_MS;
    for (; silent && left_ms > 0; left_ms -= SUSPICION_LOOK_MS) {
        int rc = rpc_fan_next(&fan, env_now(cloud->env) + SUSPICION_LOOK_MS * NS_PER_MS, &reply);

        silent = rc == -ETIMEDOUT && env_now(cloud->env) < fan.deadline && !rpc_take_heard(cloud->rpc, node);
    }
    rpc_fan_close(&fan);
    rpc_message_unref(request);
    if (!silent)
        suspicion_answered(cloud, place, env_now(cloud->env) - began);
    return silent;
}

static bool can_spare_a_host(struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    struct ring_drives drives = cloud_ring_drives(cloud);

    if (!cloud->operable || cloud->drives->strict_writes)
        return false;
    for (const struct policy *policy = plan->policies; policy < plan->policies + plan->policy_count;
         policy++) {
        if (policy->removed)
            continue;
        if (!cloud->rings->object[policy->index] || !cloud_index_ring(cloud, policy_row_replicas(policy)))
            return false;
        struct ring_tolerance tolerance = policy_tolerance(cloud, policy, &drives);
        if (tolerance.degraded || tolerance.domains[RING_HOST] == 0)
            return false;
    }
    return true;
}

static bool take_late(struct cloud *cloud, uint32_t node)
{
    bool late = false;

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];

        if (drive->node == node && atomic_exchange(&cloud->detector->suspicion.late[drive->id], false))
            late = late || cloud->detector->up[drive->id];
    }
    return late;
}

/* Returns whether it took drives out of service. */
WAITS static bool judge(struct cloud *cloud, uint32_t place)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t node = plan->nodes[place].id;

    if (node == plan->node_id || !take_late(cloud, node) || !stays_silent(cloud, place) ||
        !can_spare_a_host(cloud))
        return false;
    log_warn("cloud.node_silent", "node=%u why=\"writes go on without its drives until it answers\"", node);
    for (uint32_t i = 0; i < plan->device_count; i++) {
        if (plan->devices[i].node == node &&
            atomic_exchange(&cloud->detector->up[plan->devices[i].id], false))
            log_warn("cloud.device", "device=%u node=%u in_service=no", plan->devices[i].id, node);
    }
    return true;
}

WAITS static int judge_late_nodes(void *arg)
{
    struct cloud *cloud = arg;
    bool late = atomic_exchange(&cloud->detector->suspicion.any_late, false);

    for (uint32_t place = 0; late && place < cloud->plan->node_count; place++)
        if (judge(cloud, place))
            return SUSPICION_REST_S * 1000;
    return 0;
}

int suspicion_start(struct cloud *cloud)
{
    if (!cloud->plan->stored && cloud->plan->node_count < 2)
        return 0;
    /* Also while the process stops, when its disks store their last segments. */
    return cloud_job(cloud, &cloud->detector->suspicion.job, "nodes.suspicion", judge_late_nodes, cloud,
                     SUSPICION_LOOK_MS, 0);
}
