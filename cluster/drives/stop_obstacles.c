/* cluster/drives/stop_obstacles.c - what keeps a node from stopping, as this node sees it. See stop.h. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/drives/drives.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/cluster_survey.h"
#include "cluster/drives/rebuild.h"
#include "cluster/ring_report.h"
#include "cluster/drives/stop.h"
#include "proto/cluster.pb-c.h"
#include "storage/device/mutant.h"

enum { SETTLE_MS = 3000 }; /* Every proxy has noticed a node's return by then. */

struct question {
    struct cloud *cloud;
    uint32_t node;
    int64_t since;
    json_t *obstacles;
    const char
        *absent[CLOUD_NODES_MAX]; /* By place in the plan: why another node cannot be counted on, or NULL. */
    bool up[RING_NONE + 1];       /* By drive id, for the case that is being judged. */
};

static const char *why_absent(const struct question *q, uint32_t node)
{
    for (uint32_t i = 0; i < q->cloud->plan->node_count; i++)
        if (q->cloud->plan->nodes[i].id == node)
            return q->absent[i];
    return NULL;
}

/* For certain, since that overrides every cause. */
static bool is_down(const struct cloud *cloud, const struct node_view *view)
{
    return view->silent_ns >= STOP_DOWN_MS * NS_PER_MS && cloud_heard_all(cloud);
}

static void find_absent(struct question *q, const struct rebuild_settings *settings)
{
    const struct cloud_plan *plan = q->cloud->plan;

    for (uint32_t i = 0; i < plan->node_count; i++) {
        uint32_t id = plan->nodes[i].id;
        struct node_view view =
            id == plan->node_id ? cluster_own_view(q->cloud) : q->cloud->detector->view[i];

        if (id == q->node)
            json_object_set_new(q->obstacles, "down", json_boolean(is_down(q->cloud, &view)));
        if (id == q->node || cluster_left(plan, id))
            continue;
        if (!view.ready)
            q->absent[i] = "is starting or stopping";
        for (uint32_t m = 0; m < settings->maintenance_count; m++) {
            if (settings->maintenance[m] != id)
                continue;
            q->absent[i] = "is in maintenance";
            json_array_append_new(json_object_get(q->obstacles, "maintenance"), json_integer(id));
        }
        if (!view.up)
            q->absent[i] = "is down";
    }
}

/* --- The control store. --- */

/* The place in the plan of the node that runs this member, or the number of nodes. */
static uint32_t place_of_member(const struct cloud_plan *plan, const struct control_etcd_member *member)
{
    char url[CONTROL_ETCD_URL_MAX];

    for (uint32_t i = 0; i < plan->node_count; i++) {
        if (!plan->nodes[i].address || cluster_left(plan, plan->nodes[i].id))
            continue;
        cluster_etcd_url(plan->nodes[i].address, ETCD_PEER_PORT, url);
        if (strcmp(url, member->peer) == 0)
            return i;
    }
    return plan->node_count;
}

WAITS static const char *why_member_absent(struct question *q, uint32_t place)
{
    struct control_etcd_space space;
    char url[CONTROL_ETCD_URL_MAX];

    if (q->absent[place])
        return q->absent[place];
    if (!q->cloud->plan->control)
        return NULL;
    cluster_etcd_url(q->cloud->plan->nodes[place].address, ETCD_CLIENT_PORT, url);
    return control_etcd_space(q->cloud->control, url, &space) ? "has a member that does not answer" : NULL;
}

/* Only control nodes reach etcd. The others go by the records of the nodes that run its members. */
WAITS static int list_members(struct cloud *cloud, struct control_etcd_member ret[CONTROL_ETCD_MEMBERS_MAX],
                              uint32_t *ret_count)
{
    const struct cloud_plan *plan = cloud->plan;

    if (plan->control)
        return control_etcd_members(cloud->control, ret, ret_count);
    *ret_count = 0;
    for (uint32_t i = 0; i < plan->node_count && *ret_count < CONTROL_ETCD_MEMBERS_MAX; i++) {
        const Rs__ClusterNode *record = plan->nodes[i].record;

        if (!record || record->left || !(record->roles & NODE_CONTROL))
            continue;
        ret[*ret_count] = (struct control_etcd_member){.learner = false};
        cluster_etcd_url(record->address, ETCD_PEER_PORT, ret[(*ret_count)++].peer);
    }
    return 0;
}

WAITS static void check_etcd(struct question *q)
{
    const struct cloud_plan *plan = q->cloud->plan;
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    uint32_t count = 0, voters = 0, left = 0;
    char why[96] = "a member belongs to no node";
    bool votes = false;
    int rc = list_members(q->cloud, members, &count);

    if (rc) {
        stop_add(q->obstacles, "causes", "etcd does not list its members: %s", error_text(rc));
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        uint32_t place = place_of_member(plan, &members[i]);

        voters += !members[i].learner;
        if (members[i].learner || place == plan->node_count)
            continue;
        if (plan->nodes[place].id == q->node) {
            votes = true;
            continue;
        }
        const char *absent = why_member_absent(q, place);
        if (absent)
            snprintf(why, sizeof why, "node %u %s", plan->nodes[place].id, absent);
        left += !absent;
    }
    if (!votes || 2 * left > voters)
        return;
    if (left == voters - 1)
        stop_add(q->obstacles, "outage", "etcd has %u member%s, and needs 3 to keep its quorum without one",
                 voters, voters == 1 ? "" : "s");
    else
        stop_add(q->obstacles, "causes", "etcd would lose its quorum, with %u of %u members left: %s", left,
                 voters, why);
}

WAITS static void check_control_store(struct question *q)
{
    const struct cloud_plan *plan = q->cloud->plan;
    bool control = false;

    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id == q->node && plan->nodes[i].record)
            control = plan->nodes[i].record->roles & NODE_CONTROL;
    if (!plan->etcd.members && (q->node == plan->control_node || (q->node == plan->node_id && plan->control)))
        stop_add(q->obstacles, "outage", "the control store is on this node alone");
    if (plan->etcd_own && control)
        check_etcd(q);
}

/* --- Data. --- */

static bool is_listed_up(void *ctx, uint16_t id)
{
    return ((const struct question *)ctx)->up[id];
}

enum outlook { HEALTHY_CLUSTER, WITHOUT_ABSENT_NODES, AS_IT_IS };

/* Partitions that have too few drives once the node has stopped. */
static uint32_t unavailable(struct question *q, const struct policy *policy, enum outlook outlook)
{
    const struct cloud *cloud = q->cloud;
    struct ring_drives drives = {.ctx = q, .up = is_listed_up};

    memset(q->up, outlook != AS_IT_IS, sizeof q->up);
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];

        q->up[drive->id] =
            drive->node != q->node && (outlook == HEALTHY_CLUSTER || !why_absent(q, drive->node)) &&
            (outlook != AS_IT_IS || cloud->directory.device_up(cloud->directory.ctx, drive->id));
    }
    return policy_tolerance(cloud, policy, &drives).unavailable;
}

static void explain_unavailable(struct question *q, const struct policy *policy, uint32_t partitions)
{
    const struct cloud *cloud = q->cloud;
    char why[96] = "drives are out of service";

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];
        const char *absent = why_absent(q, drive->node);

        if (drive->left || drive->node == q->node ||
            !ring_device(cloud->rings->object[policy->index], drive->id))
            continue;
        if (absent) {
            snprintf(why, sizeof why, "node %u %s", drive->node, absent);
            break;
        }
        if (!cloud->directory.device_up(cloud->directory.ctx, drive->id))
            snprintf(why, sizeof why, "drive %u of node %u is out of service", drive->id, drive->node);
    }
    stop_add(q->obstacles, "causes", "policy %s: %u partitions would be unreadable, since %s", policy->name,
             partitions, why);
}

/* Row quorums, and blobs that are where they belong. Returns whether the rings let all of the policy's data be read. */
static bool check_rings(struct question *q, const struct policy *policy)
{
    uint32_t at_best = unavailable(q, policy, HEALTHY_CLUSTER);
    uint32_t partitions = unavailable(q, policy, at_best ? WITHOUT_ABSENT_NODES : AS_IT_IS);

    if (at_best)
        stop_add(q->obstacles, "outage", "policy %s has partitions that cannot be read without this node",
                 policy->name);
    if (partitions > at_best && !mutant(MUTANT_STOP_RINGS_UNCHECKED))
        explain_unavailable(q, policy, partitions);
    return partitions == 0;
}

static void check_stored(struct question *q, const struct policy *policy, const struct survey_policy *found,
                         const char *list)
{
    const struct cloud *cloud = q->cloud;
    uint32_t stopping = 1;

    for (uint32_t i = 0; i < cloud->plan->node_count; i++)
        stopping += q->absent[i] && cluster_drives_up_on(cloud, cloud->plan->nodes[i].id);
    if (found->unreadable)
        stop_add(q->obstacles, list,
                 "policy %s: some data is unreadable already; see 'ringstack repair lost'", policy->name);
    else if (survey_needs(found, q->node) || (stopping > 1 && found->hosts < stopping))
        stop_add(q->obstacles, list,
                 "policy %s: some data cannot be read without this node until it is repaired; see "
                 "'ringstack repair status'",
                 policy->name);
}

/* While partitions move, most of their data is out of place, and which drives will serve it changes at any moment. */
static bool check_moves(struct question *q)
{
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(q->cloud, i, &named); i++) {
        if (ring_moving(named.ring) == 0)
            continue;
        stop_add(q->obstacles, "causes", "ring %s is moving; 'ringstack ring status' shows the progress",
                 named.name);
        return true;
    }
    return false;
}

WAITS static void check_data(struct question *q)
{
    struct cloud *cloud = q->cloud;
    int64_t changed_at = cluster_survey_changed_at(cloud);
    bool survives[POLICIES_MAX] = {false}, any = false;
    struct cluster_survey survey;

    /* First, since the end of a move may spare an outage that the rings show now. */
    if (check_moves(q))
        return;
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        survives[i] = check_rings(q, &cloud->plan->policies[i]);
        any = any || survives[i];
    }
    if (!any || stop_has(q->obstacles, "causes"))
        return;
    int64_t settled_at = changed_at + SETTLE_MS * NS_PER_MS;
    if (env_now(cloud->env) < settled_at) {
        stop_add(q->obstacles, "checking", "a node or drive went up or down a moment ago");
        return;
    }
    cluster_survey_take(cloud, q->since > settled_at ? q->since : settled_at, &survey);
    if (survey.incomplete[0])
        stop_add(q->obstacles, "checking", "%s", survey.incomplete);
    if (cluster_survey_changed_at(cloud) != changed_at)
        stop_add(q->obstacles, "checking", "a node or drive went up or down a moment ago");
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++)
        if (survives[i])
            check_stored(q, &cloud->plan->policies[i], &survey.found.policy[i],
                         survey.incomplete[0] ? "checking" : "causes");
}

WAITS static void find_obstacles(struct question *q)
{
    struct rebuild_settings settings = {.maintenance_count = 0};
    int rc = rebuild_settings_read(q->cloud, &settings);

    find_absent(q, &settings);
    if (rc) {
        stop_add(q->obstacles, "causes", "the control store does not answer: %s", error_text(rc));
        return;
    }
    check_control_store(q);
    if (cloud_drive_count(q->cloud->plan, q->node) > 0)
        check_data(q);
}

int stop_obstacles(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const json_t *named = json_object_get(request, "node");
    json_int_t node = named ? json_integer_value(named) : cloud->plan->node_id;
    json_int_t age_ms = json_integer_value(json_object_get(request, "max_age_ms"));

    if (node < 1 || node > UINT32_MAX || (named && !cluster_is_member(cloud->plan, (uint32_t)node)))
        return error_set(err, -ENOENT, "there is no node %lld", node);
    if (age_ms < 0 || age_ms > INT32_MAX)
        return error_set(err, -E_SYNTAX, "'max_age_ms' is 0 to %d", INT32_MAX);

    struct question *q = calloc(1, sizeof *q);
    if (!q || !(q->obstacles = stop_obstacles_new((uint32_t)node))) {
        free(q);
        return error_set(err, -ENOMEM, "no memory");
    }
    q->cloud = cloud;
    q->node = (uint32_t)node;
    q->since = env_now(cloud->env) - age_ms * NS_PER_MS;
    find_obstacles(q);
    *ret_answer = q->obstacles;
    free(q);
    return 0;
}

/* --- A whole inquiry. --- */

WAITS static int ask_once(struct cloud *cloud, struct stop_inquiry *inquiry, json_t **ret_obstacles,
                          enum stop_verdict *ret_verdict, struct error *err)
{
    json_t *request = stop_inquiry_request(inquiry, env_now(cloud->env) / NS_PER_MS);
    int rc = request ? stop_obstacles(cloud, request, ret_obstacles, err) : -ENOMEM;

    json_decref(request);
    if (rc)
        return rc;
    if (json_is_true(json_object_get(*ret_obstacles, "down"))) {
        *ret_verdict = STOP_YES;
        return 0;
    }
    *ret_verdict = stop_inquiry_judge(inquiry, *ret_obstacles, env_now(cloud->env) / NS_PER_MS);
    return 0;
}

int stop_check(struct cloud *cloud, uint32_t node, json_t **ret_besides, struct error *err)
{
    int64_t began = env_now(cloud->env);
    struct stop_inquiry inquiry = {.node = node, .allow_outage = true, .since_ms = began / NS_PER_MS};
    enum stop_verdict verdict = STOP_NO;
    json_t *obstacles = NULL;
    int rc;

    do {
        json_decref(obstacles);
        obstacles = NULL;
        rc = ask_once(cloud, &inquiry, &obstacles, &verdict, err);
    } while (rc == 0 && verdict == STOP_CHECKING &&
             env_now(cloud->env) - began < STOP_ANSWER_MS * NS_PER_MS &&
             task_sleep(STOP_POLL_MS * NS_PER_MS) == 0);
    if (rc == 0 && verdict == STOP_YES) {
        *ret_besides = json_incref(json_object_get(obstacles, "maintenance"));
    } else if (rc == 0) {
        const json_t *why = json_object_get(obstacles, verdict == STOP_NO ? "causes" : "checking");

        rc = error_set(err, -E_CONFLICT, "node %u must not stop now: %s", node,
                       json_string_value(json_array_get(why, 0)));
    }
    json_decref(obstacles);
    return rc;
}
