/* cluster/readiness.c - see readiness.h. */
#include "cluster/readiness.h"

#include "base/log.h"
#include "cluster/cloud_private.h"
#include "control/barrier.h"

enum {
    LOOK_MS = 200,
    RECENT_MS = 4000,
    BEHIND_MS = 5000 /* Longer than proxies differ on when the store went down or came back. */
};

static bool is_recent(const struct cloud *cloud, int64_t time)
{
    return time && env_now(cloud->env) - time < RECENT_MS * NS_PER_MS;
}

bool readiness_current(const struct cloud *cloud)
{
    return cloud->barrier && is_recent(cloud, barrier_passed(cloud->barrier));
}

bool readiness_ready(const struct cloud *cloud)
{
    return cloud->ready && !cloud->stopping && !cloud->alone && !cloud->behind;
}

static bool has_drives(const struct cloud_plan *plan, uint32_t node)
{
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (plan->devices[i].node == node && !plan->devices[i].left)
            return !cluster_left(plan, node);
    return false;
}

static bool reaches_storage(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t all = 0, heard = 0;

    for (uint32_t i = 0; i < plan->node_count; i++) {
        if (!has_drives(plan, plan->nodes[i].id))
            continue;
        all++;
        heard += plan->nodes[i].id == plan->node_id || is_recent(cloud, cloud->view[i].heard);
    }
    return 2 * heard > all;
}

static bool another_is_current(const struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->plan->node_count; i++)
        if (cloud->view[i].current && cloud->view[i].ready && is_recent(cloud, cloud->view[i].heard))
            return true;
    return false;
}

WAITS static void judge_task(void *arg)
{
    struct cloud *cloud = arg;

    for (uint32_t behind_ms = 0; task_sleep(LOOK_MS * NS_PER_MS) == 0 && !cloud->stopping;) {
        bool current = readiness_current(cloud), alone = !current && !reaches_storage(cloud);

        behind_ms = !current && another_is_current(cloud) ? behind_ms + LOOK_MS : 0;
        bool behind = behind_ms >= BEHIND_MS;
        if (alone != cloud->alone || behind != cloud->behind)
            log_write(alone || behind ? LOG_WARN : LOG_INFO, "cloud.readiness", "alone=%s behind=%s",
                      alone ? "yes" : "no", behind ? "yes" : "no");
        cloud->alone = alone;
        cloud->behind = behind;
    }
}

int readiness_start(struct cloud *cloud)
{
    return env_spawn(cloud->env, "readiness", judge_task, cloud);
}
