/* admin/health/health_reach.c - names the servers that a stopped node, a lost link or missing drives affect. */
#include <assert.h>

#include "admin/health/health_judging.h"
#include "admin/health/told_faults.h"
#include "admin/services.h"
#include "cluster/drive_classes.h"
#include "base/json.h"
#include "base/mutant.h"
#include "cluster/ring_report.h"
#include "compute/server/reach.h"

struct sight {
    struct cloud *cloud;
    const struct told_faults *told;
    bool unavailable; /* Some partitions, as this node sees the drives. */
};

static int64_t silent_since(const void *ctx, uint32_t node)
{
    const struct sight *sight = ctx;
    const struct node_view *view = cloud_node_view(sight->cloud, node);

    return view && !view->up && view->silent_since ? view->silent_since : TASK_FOREVER;
}

/* Servers' own disks are in the default policy. */
static bool holds_disks(const struct cloud *cloud, const struct policy *policy)
{
    const struct cinder *cinder = cloud->services->cinder;

    if (!policy->removed && strstr(policy->name, MAP_POLICY_SUFFIX))
        return true;
    for (; policy && !policy->removed; policy = policy->successor)
        if (policy->is_default || (cinder && cinder_policy_gib(cinder, policy) > 0))
            return true;
    return false;
}

static bool is_probe_of_disks(const struct cloud *cloud, const struct told_failure *failure)
{
    struct slice subject = slice_str(failure->subject), prefix = SLICE("policy ");

    if (failure->requests != 0 || !slice_starts(subject, prefix))
        return false;
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++)
        if (slice_is(slice_from(subject, prefix.size), cloud->plan->policies[i].name) &&
            holds_disks(cloud, &cloud->plan->policies[i]))
            return true;
    return false;
}

/* A host that is no proxy reaches its disks through one such as this. */
static bool lacks_storage(const void *ctx, uint32_t node)
{
    const struct sight *sight = ctx;
    const struct node_view *view = cloud_node_view(sight->cloud, node);
    bool through_here =
        node == sight->cloud->plan->node_id || (view && view->roles && !(view->roles & NODE_PROXY));

    for (const struct told_failure *f = sight->told ? sight->told->failures : NULL; f; f = f->next)
        if (f->node == (through_here ? sight->cloud->plan->node_id : node) &&
            is_probe_of_disks(sight->cloud, f))
            return true;
    return through_here && sight->unavailable;
}

static bool is_any_partition_unavailable(struct cloud *cloud)
{
    struct ring_drives drives = cloud_ring_drives(cloud);

    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        const struct policy *policy = &cloud->plan->policies[i];

        if (!policy->removed && cloud->rings->object[policy->index] &&
            cloud_index_ring(cloud, policy_row_replicas(policy)) &&
            policy_tolerance(cloud, policy, &drives).unavailable && holds_disks(cloud, policy))
            return true;
    }
    return false;
}

json_t *health_reach_gather(struct cloud *cloud, const struct told_faults *told)
{
    struct sight sight = {cloud, told, false};

    assert(cloud->plan->proxy && cloud->services->nova);
    if (named_mutant("unreachable-unnamed"))
        return NULL;
    sight.unavailable = is_any_partition_unavailable(cloud);
    return nova_unreachable_servers(cloud->services->nova,
                                    &(struct reach_sight){silent_since, lacks_storage, &sight});
}

void health_check_reach(const struct judging *j)
{
    const json_t *servers = j->facts->unreachable;
    static const char *const fixes[REACH_FAULTS] = {
        [REACH_NODE] =
            "run 'systemctl restart ringstack' on the host that is missing or halted, or repair its network",
        [REACH_STORAGE] = "bring back the nodes and drives that are down, or fix what probe_failing names",
        [REACH_NETWORK] = "check the cables, the switch ports and the firewalls of those hosts",
        [REACH_RESTART] = "wait: the servers of a dead host restart a few at a time",
    };

    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        json_int_t fault = json_number_of(server, "fault");

        assert(fault >= 0 && fault < REACH_FAULTS);
        found(j, CHECK_SERVERS_UNREACHABLE, HEALTH_WARN,
              subject_on((uint32_t)json_number_of(server, "node"),
                         subject_named(KIND_SERVER, "%s", json_text_of(server, "id"))),
              fixes[fault], "server %s on host %s may be unreachable: %s", json_text_of(server, "id"),
              json_text_of(server, "host"), json_text_of(server, "why"));
    }
}
