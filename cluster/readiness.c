/* cluster/readiness.c - see readiness.h. */
#include "cluster/readiness.h"

#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/credential_lease.h"
#include "cluster/rooms.h"
#include "control/barrier.h"

enum {
    LOOK_MS = 100,
    RECENT_MS = 4000,
    CURRENT_MS = BARRIER_IDLE_MS + 500,
    /* When the store goes down, no proxy is current for so long after another's last round. */
    OUTLIVES_MS = BARRIER_IDLE_MS + CURRENT_MS + 500,
    RETURN_MS = 5000 /* Longer than proxies differ on when the store came back. */
};

static bool is_recent(const struct cloud *cloud, int64_t time)
{
    return time && env_now(cloud->env) - time < RECENT_MS * NS_PER_MS;
}

bool readiness_current(const struct cloud *cloud)
{
    return cloud->barrier && env_now(cloud->env) - barrier_passed(cloud->barrier) < CURRENT_MS * NS_PER_MS;
}

bool readiness_ready(const struct cloud *cloud)
{
    return cloud->ready && !cloud->stopping && !cloud->readiness->alone && !cloud->readiness->behind;
}

bool readiness_has_drives(const struct cloud_plan *plan, uint32_t node)
{
    return cloud_drive_count(plan, node) > 0 && !cluster_left(plan, node);
}

static bool reaches_storage(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t all = 0, heard = 0;

    for (uint32_t i = 0; i < plan->node_count; i++) {
        if (!readiness_has_drives(plan, plan->nodes[i].id))
            continue;
        all++;
        heard += plan->nodes[i].id == plan->node_id || is_recent(cloud, cloud->detector->view[i].heard);
    }
    return 2 * heard > all;
}

/* When another proxy last said that it reaches the store; 0: none does. */
static int64_t another_was_current(const struct cloud *cloud)
{
    int64_t last = 0;

    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const struct node_view *view = &cloud->detector->view[i];

        if (view->current && view->ready && is_recent(cloud, view->heard) && view->heard > last)
            last = view->heard;
    }
    return last;
}

/* Of a proxy whose barrier has stalled. '*outage': when the store last seemed down for all. */
static bool is_behind(const struct cloud *cloud, int64_t *outage)
{
    int64_t now = env_now(cloud->env), other = another_was_current(cloud);
    int64_t passed = barrier_passed(cloud->barrier);

    if (!other)
        *outage = now;
    if (credential_lease_lacks_change(cloud))
        return true;
    if (*outage > passed && now - *outage < RETURN_MS * NS_PER_MS)
        return false;
    return other > passed + OUTLIVES_MS * NS_PER_MS;
}

WAITS static int judge(void *arg)
{
    struct cloud *cloud = arg;
    struct readiness *r = cloud->readiness;

    if (!r->learned) {
        credential_lease_learn(cloud);
        r->learned = true;
        return 0;
    }
    bool stalled = !is_recent(cloud, barrier_passed(cloud->barrier));
    bool alone = cloud->rooms->sidelined || (stalled && !reaches_storage(cloud));
    bool behind = stalled && is_behind(cloud, &r->outage);
    if (alone != r->alone || behind != r->behind)
        log_write(alone || behind ? LOG_WARN : LOG_INFO, "cloud.readiness", "alone=%s behind=%s",
                  alone ? "yes" : "no", behind ? "yes" : "no");
    r->alone = alone;
    r->behind = behind;
    return 0;
}

int readiness_start(struct cloud *cloud)
{
    int rc = barrier_new(cloud->control, &cloud->barrier);

    return rc ? rc : cloud_every(cloud, "readiness", judge, LOOK_MS, RUN_AT_ONCE);
}
