/* cluster/cluster_survey.c - see cluster_survey.h. */
#include "cluster/cluster_survey.h"

#include <stdio.h>

#include "base/record.h"
#include "cluster/cloud_private.h"
#include "cluster/ring_report.h"
#include "proto/cluster.pb-c.h"
#include "proto/survey.pb-c.h"

enum {
    ASK_MS = 3000,
    POLL_MS = 200,
    PATIENCE_MS = 4000, /* After a change, a refresh waits so long for the drives' new surveys. */
    KEEP_MS = 20000     /* A complete survey outlasts so long a node that is late with its answer. */
};
#define MIX UINT64_C(0x9E3779B97F4A7C15)

uint32_t cluster_drives_up_on(const struct cloud *cloud, uint32_t node)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];

        count += drive->node == node && !drive->left &&
                 cloud->directory.device_up(cloud->directory.ctx, drive->id);
    }
    return count;
}

/* A restart can fall between two looks at a node, so its start time counts too. */
static uint64_t topology(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    uint64_t hash = 1;

    for (uint32_t i = 0; i < plan->device_count; i++)
        if (cloud->directory.device_up(cloud->directory.ctx, plan->devices[i].id))
            hash = (hash + plan->devices[i].id + 1) * MIX;
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (cluster_drives_up_on(cloud, plan->nodes[i].id))
            hash = (hash + (uint64_t)cloud->detector->view[i].started_ms) * MIX;
    return hash;
}

int64_t cluster_survey_changed_at(const struct cloud *cloud)
{
    uint64_t now = topology(cloud);

    if (now != cloud->survey->topology) {
        cloud->survey->topology = now;
        cloud->survey->changed_at = env_now(cloud->env);
    }
    return cloud->survey->changed_at;
}

/* --- Asking. --- */

static uint8_t limited(uint32_t domains)
{
    return domains < SURVEY_UNLIMITED ? (uint8_t)domains : SURVEY_UNLIMITED;
}

static void take_policy(struct survey_policy *into, const Rs__SurveyPolicy *record)
{
    struct survey_policy found = {.tolerates = {[RING_REGION] = limited(record->regions),
                                                [RING_ZONE] = limited(record->zones),
                                                [RING_HOST] = limited(record->hosts),
                                                [RING_DRIVE] = limited(record->drives)},
                                  .hosts = limited(record->hosts_with_recent),
                                  .unreadable = record->unreadable,
                                  .needs_all = record->needs_all};

    for (size_t i = 0; i < record->n_needed_nodes; i++)
        survey_add_node(&found, record->needed_nodes[i]);
    survey_policy_merge(into, &found);
}

static const char *why_late(uint32_t doubt)
{
    switch (doubt) {
    case SURVEY_DOUBT_ROW:
        return "has a blob with too few fragments, and cannot read the metadata that says if it is in use";
    case SURVEY_DOUBT_JOURNAL:
        return "cannot read the metadata that lists a volume's journals";
    case SURVEY_DOUBT_SILENCE:
        return "cannot check some data, since a drive in service does not answer";
    default:
        return "is still checking or repairing its data";
    }
}

/* Returns what the node leaves open, or NULL. */
static const char *take_reply(const struct cloud *cloud, const struct rpc_reply *reply,
                              struct cluster_survey *all)
{
    if (reply->code || !reply->message || !reply->message->head)
        return "does not report on its drives";

    const Rs__Survey *survey =
        cluster_survey_unpack(reply->message, &rs__survey__descriptor, &reply->message->arena);
    if (!survey)
        return "sent a report that cannot be read";
    for (size_t i = 0; i < survey->n_policies && i < POLICIES_MAX; i++)
        take_policy(&all->found.policy[i], survey->policies[i]);
    if (survey->drives_in_service != cluster_drives_in_service(cloud))
        return "sees other drives in service than this node";
    return survey->fresh ? NULL : why_late(survey->doubt);
}

WAITS void cluster_survey_take(struct cloud *cloud, int64_t since, struct cluster_survey *ret)
{
    struct rpc_message *message = rpc_message_new();
    Rs__HealingStatus *head = message ? record_new(&message->arena, &rs__healing_status__descriptor) : NULL;
    Rs__SurveyRequest request = RS__SURVEY_REQUEST__INIT;
    const struct rpc_reply *reply;
    struct rpc_fan fan;
    uint32_t open = 0;

    *ret = (struct cluster_survey){0};
    survey_init(&ret->found);
    int64_t age_ms = (env_now(cloud->env) - since) / NS_PER_MS;
    request.max_age_ms = age_ms > 0 ? (uint64_t)age_ms : 1; /* An empty payload would ask for nothing. */
    if (!head || cluster_survey_pack(message, &request.base) != 0) {
        snprintf(ret->incomplete, sizeof ret->incomplete, "no memory");
        rpc_message_unref(message);
        return;
    }
    message->head = &head->base;
    rpc_fan_open(&fan, cloud->rpc, env_now(cloud->env) + ASK_MS * NS_PER_MS);
    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        uint32_t node = cloud->plan->nodes[i].id;

        if (cluster_drives_up_on(cloud, node) == 0)
            continue;
        rpc_fan_send(&fan, node, node, METHOD_HEALING_STATUS, 1, message);
        open++;
    }
    for (; rpc_fan_next(&fan, fan.deadline, &reply) == 0; open--) {
        const char *why = take_reply(cloud, reply, ret);

        if (why)
            snprintf(ret->incomplete, sizeof ret->incomplete, "node %u %s", reply->tag, why);
    }
    if (open)
        snprintf(ret->incomplete, sizeof ret->incomplete, "%u storage nodes did not answer in time", open);
    rpc_fan_close(&fan);
    rpc_message_unref(message);
}

/* --- What is shown. --- */

static void keep(const struct cloud *cloud, int64_t since, struct cluster_survey *survey)
{
    int64_t now = env_now(cloud->env);

    if (survey->incomplete[0] && cloud->survey->last_since == since && !cloud->survey->last.incomplete[0] &&
        now - cloud->survey->last_at < KEEP_MS * NS_PER_MS) {
        survey_merge(&cloud->survey->last.found, &survey->found);
        return;
    }
    cloud->survey->last = *survey;
    cloud->survey->last_since = since;
    cloud->survey->last_at = now;
}

WAITS void cluster_survey_refresh(struct cloud *cloud)
{
    int64_t began = env_now(cloud->env), since;
    struct cluster_survey survey;

    do {
        since = cluster_survey_changed_at(cloud);
        cluster_survey_take(cloud, since, &survey);
    } while ((survey.incomplete[0] || since != cluster_survey_changed_at(cloud)) &&
             env_now(cloud->env) < (cloud->survey->changed_at < began ? cloud->survey->changed_at : began) +
                                       PATIENCE_MS * NS_PER_MS &&
             task_sleep(POLL_MS * NS_PER_MS) == 0);
    if (since >= cloud->survey->last_since)
        keep(cloud, since, &survey);
}

struct stored_tolerance cluster_survey_tolerance(const struct cloud *cloud, const struct policy *policy)
{
    const struct cluster_survey *survey = &cloud->survey->last;
    const struct survey_policy *found = &survey->found.policy[policy->index];
    struct ring_drives drives = cloud_ring_drives(cloud);
    struct stored_tolerance t = {.ring = policy_tolerance(cloud, policy, &drives)};

    memcpy(t.most, t.ring.domains, sizeof t.most);
    if (cloud->survey->last_since != cluster_survey_changed_at(cloud))
        return t;
    t.verified = !survey->incomplete[0];
    t.unverified = t.verified ? NULL : survey->incomplete;
    t.unreadable = found->unreadable;
    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
        if (found->tolerates[kind] < t.most[kind])
            t.most[kind] = found->tolerates[kind];
    return t;
}

bool cluster_survey_warns(const struct cloud *cloud, const struct policy *policy,
                          char cause[SURVEY_CAUSE_MAX])
{
    struct stored_tolerance t = cluster_survey_tolerance(cloud, policy);
    uint32_t drives = t.most[RING_DRIVE], hosts = t.most[RING_HOST];
    bool less = false;

    /* A volume's journals tolerate no more under a wider code, and nothing can be done about that. */
    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
        less = less || (t.most[kind] < t.ring.domains[kind] && t.most[kind] < DISK_JOURNALS - 1);
    if (less)
        snprintf(cause, SURVEY_CAUSE_MAX,
                 "policy %s: some data tolerates %u drive%s and %u host%s, less than its rings", policy->name,
                 drives, drives == 1 ? "" : "s", hosts, hosts == 1 ? "" : "s");
    else if (t.unverified)
        snprintf(cause, SURVEY_CAUSE_MAX, "policy %s: what its data tolerates is not known yet: %s",
                 policy->name, t.unverified);
    return less || t.unverified;
}
