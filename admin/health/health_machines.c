/* admin/health/health_machines.c - the checks of machines: their clocks, certificates, releases and roles. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/health/health_judging.h"
#include "admin/services.h"
#include "base/attention.h"
#include "base/version.h"
#include "cluster/cluster_clock.h"
#include "control/cluster_time.h"

enum { CERTIFICATE_WARN_DAYS = 30, UPGRADE_PAUSE_S = 3600, REBOOT_GRACE_S = 1800 };

static struct node_view view_of(const struct judging *j, uint32_t place)
{
    return j->plan->nodes[place].id == j->plan->node_id ? cluster_own_view(j->cloud)
                                                        : j->cloud->detector->view[place];
}

static void check_certificate(const struct judging *j, uint32_t node, const struct node_view *view)
{
    const char *fix = "replace the file on that node; if the cluster issued it, see "
                      "'certificate.not_renewed' in that node's log";
    int64_t left_s = view->certificate.expires_s - j->now_s;

    if (view->certificate.expires_s == 0 || left_s > (int64_t)CERTIFICATE_WARN_DAYS * DAY_S)
        return;
    if (left_s <= 0)
        found(j, CHECK_CERTIFICATE_EXPIRY, HEALTH_ERROR,
              subject_on(node, subject_named(KIND_CERTIFICATE, "%u/%s", node, view->certificate.file)), fix,
              "certificate %s on node %u has expired", view->certificate.file, node);
    else
        found(j, CHECK_CERTIFICATE_EXPIRY, HEALTH_WARN,
              subject_on(node, subject_named(KIND_CERTIFICATE, "%u/%s", node, view->certificate.file)), fix,
              "certificate %s on node %u expires in %lld days", view->certificate.file, node,
              (long long)(left_s / DAY_S));
}

/* Maintenance of the whole cluster does not say which node is meant to be down. */
static bool is_in_maintenance(const struct judging *j, uint32_t node)
{
    const json_t *nodes = json_object_get(j->facts->rebuild, "maintenance");

    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (json_integer_value(json_array_get(nodes, i)) == node)
            return true;
    return false;
}

enum { REFUSED_S = 30 }; /* A refused node says hello again every few seconds. */

/* Has this node just refused the hello of that one, for its release? */
static bool is_refused(uint32_t node)
{
    struct attention raised[ATTENTION_SUBJECTS_MAX];
    uint64_t id;

    attention_list(ATTENTION_OLD_RELEASE, raised);
    for (const struct attention *a = raised; a < raised + ATTENTION_SUBJECTS_MAX; a++)
        if (a->last_s && attention_now_s() - a->last_s <= REFUSED_S &&
            slice_u64(slice_str(a->subject), &id) && id == node)
            return true;
    return false;
}

static void check_node(const struct judging *j, uint32_t place)
{
    const struct cloud_node *node = &j->plan->nodes[place];
    struct node_view view = view_of(j, place);
    char fix[192];

    if (!view.up && is_refused(node->id)) {
        found(j, CHECK_NODE_DOWN, HEALTH_WARN, subject_node(node->id),
              "neither replace that node nor recover data; follow the finding action_needed",
              "node %u (%s) runs, but is refused for its release", node->id, node->address);
        return;
    }
    if (!view.up) {
        snprintf(fix, sizeof fix,
                 "run 'systemctl start ringstack' there; if it is lost for good, run 'ringstack cluster join "
                 "TOKEN "
                 "--replace %u' on a new machine",
                 node->id);
        found_routine(j, CHECK_NODE_DOWN, is_in_maintenance(j, node->id) ? REBOOT_GRACE_S : 0,
                      subject_node(node->id), fix, "node %u (%s) does not answer", node->id, node->address);
        return;
    }
    health_check_drives(j, node->id);
    check_certificate(j, node->id, &view);
    if (view.clock_off) {
        int64_t offset_ms = llabs(view.offset_ns) / NS_PER_MS;
        int64_t own_ns = env_machine_time(j->cloud->env) - env_wall(j->cloud->env);
        uint32_t wrong = llabs(own_ns) > llabs(own_ns + view.offset_ns) ? j->plan->node_id : node->id;

        snprintf(fix, sizeof fix,
                 "run 'timedatectl set-ntp true' on both; node %u is further from cluster time", wrong);
        found(j, CHECK_CLOCK_SKEW, HEALTH_WARN, subject_node(wrong), fix,
              "the clocks of nodes %u and %u are %lld ms apart", j->plan->node_id, node->id,
              (long long)offset_ms);
    }
}

static void check_clock_leap(const struct judging *j)
{
    int64_t days = cluster_clock_voted(j->cloud) ? cluster_clock_leap_days(j->cloud) : 0;

    if (days)
        found(j, CHECK_CLOCK_LEAP, HEALTH_WARN, subject_node(j->plan->node_id),
              "if 'date' is wrong, run 'timedatectl set-ntp true' within a day",
              "the clock has leapt %lld days ahead and no other machine confirms it; for one day, objects "
              "expire and retentions end by the earlier time",
              (long long)days);
    if (env_machine_time(j->cloud->env) < CLUSTER_TIME_EARLIEST_S * NS_PER_S)
        found(j, CHECK_CLOCK_SKEW, HEALTH_WARN, subject_node(j->plan->node_id),
              "run 'timedatectl set-ntp true' there", "the clock of node %u is years in the past",
              j->plan->node_id);
}

/* While an upgrade goes on, some node has started lately. */
static void check_versions(const struct judging *j)
{
    const struct cloud_node *other = NULL;
    struct node_view its = {0};

    for (uint32_t i = 0; i < j->plan->node_count; i++) {
        struct node_view view = view_of(j, i);

        if (!view.up || !view.version[0] || cluster_left(j->plan, j->plan->nodes[i].id))
            continue;
        if (llabs(j->now_s - view.started_ms / 1000) < UPGRADE_PAUSE_S)
            return;
        if (strcmp(view.version, RINGSTACK_VERSION) != 0) {
            other = &j->plan->nodes[i];
            its = view;
        }
    }
    if (other)
        found(j, CHECK_MIXED_VERSIONS, HEALTH_WARN, SUBJECT_CLUSTER,
              "finish the upgrade; 'ringstack cluster status' shows each version",
              "the cluster is half upgraded: node %u runs %s and node %u runs " RINGSTACK_VERSION, other->id,
              its.version, j->plan->node_id);
}

/* A cloud on one machine is what its owner chose, so only larger ones are told of single points of failure. */
static void check_roles(const struct judging *j)
{
    uint32_t nodes = 0, controls = 0, proxies = 0;

    for (uint32_t i = 0; i < j->plan->node_count; i++) {
        const struct cloud_node *node = &j->plan->nodes[i];
        uint32_t roles = node->record ? node->record->roles : view_of(j, i).roles;
        if (cluster_left(j->plan, node->id))
            continue;
        nodes++;
        controls += (roles & NODE_CONTROL) != 0;
        proxies += (roles & NODE_PROXY) != 0;
    }
    if (nodes < 2)
        return;
    if (!j->plan->etcd.members)
        found(j, CHECK_SINGLE_CONTROL_NODE, HEALTH_WARN, SUBJECT_CLUSTER,
              "run 'ringstack cluster backup FILE' nightly; only a cluster on etcd survives that node's loss",
              "the control store is on node %u alone", j->plan->control_node);
    else if (j->plan->etcd_own && controls < 3)
        found(j, CHECK_SINGLE_CONTROL_NODE, HEALTH_WARN, SUBJECT_CLUSTER,
              "ringstack cluster join TOKEN --roles control",
              "the control store is on %u node%s, and needs 3 to survive the loss of one", controls,
              controls == 1 ? "" : "s");
    if (proxies == 1)
        found(j, CHECK_SINGLE_PROXY, HEALTH_WARN, SUBJECT_CLUSTER,
              "ringstack cluster join TOKEN --roles proxy", "only one node serves the APIs");
}

static void check_public_address(const struct judging *j)
{
    if (j->cloud->address->ip[0] && !public_vote_holder(j->cloud))
        found(j, CHECK_PUBLIC_ADDRESS_DOWN, HEALTH_ERROR,
              subject_named(KIND_ADDRESS, "%s", j->cloud->address->ip),
              "bring back most storage and proxy nodes; see cloud.public_address in the proxies' logs",
              "no proxy holds the public address %s", j->cloud->address->ip);
}

void health_check_machines(const struct judging *j)
{
    for (uint32_t i = 0; i < j->plan->node_count; i++)
        if (!cluster_left(j->plan, j->plan->nodes[i].id))
            check_node(j, i);
    check_roles(j);
    check_public_address(j);
    check_clock_leap(j);
    check_versions(j);
}
