/* admin/health/control_probe.c - see control_probe.h. */
#include "admin/health/control_probe.h"

#include <assert.h>

#include "cluster/cloud_private.h"
#include "control/pages.h"
#include "proto/cluster.pb-c.h"

enum { LOOK_MS = 100 };

struct reading {
    struct control *control;
    uint64_t *revision;
    int rc;
};

WAITS static void read_task(void *arg)
{
    struct reading *reading = arg;

    reading->rc =
        control_peek(reading->control, SLICE("cluster/"), SLICE("cluster0"), NULL, reading->revision);
}

/* A node counts as gone once it has missed two questions in a row: a stall of either side can cost one.
 * A member can outlive its node, which shows in an answer of the store since then. */
static bool lacks_majority(const struct cloud *cloud, int64_t answered_at)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t members = 0, gone = 0;
    bool has_answered_since = true;

    if (!plan->etcd_own) /* The members of an operator's etcd are not known. */
        return false;
    for (uint32_t i = 0; i < plan->node_count; i++) {
        const Rs__ClusterNode *node = plan->nodes[i].record;

        if (!node || node->left || !(node->roles & NODE_CONTROL))
            continue;
        members++;
        if (cloud->detector->view[i].silent_ns == 0)
            continue;
        gone++;
        has_answered_since = has_answered_since && answered_at > cloud->detector->view[i].silent_since;
    }
    return !has_answered_since && 2 * gone >= members;
}

int control_probe(struct cloud *cloud, struct control_history history, uint64_t *ret_revision)
{
    struct reading reading = {cloud->control, ret_revision, -ECANCELED};
    struct task_group group;

    assert(cloud_on_control_loop(cloud));
    task_group_init(&group, cloud->env->sched);
    int rc = task_spawn(cloud->env->sched, &group, "health.control", read_task, &reading);
    if (rc)
        return rc;
    /* Counts looks, not time, since this process may be the one that stands still. */
    for (uint32_t looks = 1;; looks++) {
        rc = task_group_wait(&group, env_now(cloud->env) + LOOK_MS * NS_PER_MS);
        if (rc != -ETIMEDOUT)
            break;
        if (looks * LOOK_MS >= CONTROL_PROBE_PATIENCE_MS &&
            (history.silent_at > history.answered_at || lacks_majority(cloud, history.answered_at)))
            break;
    }
    task_group_close(&group);
    return rc == -ETIMEDOUT && reading.rc != 0 ? -E_UNAVAILABLE : reading.rc;
}
