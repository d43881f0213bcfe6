/* admin/health/health_data.c - the checks of stored data: its redundancy, its upkeep, and requests for it. */
#include <stdio.h>

#include "admin/health/drive_reports.h"
#include "admin/health/health_judging.h"
#include "admin/health/told_faults.h"
#include "admin/services.h"
#include "base/failures.h"
#include "base/json.h"
#include "cluster/cluster_survey.h"
#include "cluster/ring_report.h"

enum {
    SCRUB_OVERDUE_DAYS = SCRUB_PERIOD_S / DAY_S + 7,
    VOLUME_JOURNALS = 3,
    SAFE_HOSTS = 3, /* The fewest of which one can fail. */
};

/* Repair follows every restart and every rebalance. A drive that is down, and repair that stalls, have their own checks. */
enum {
    ENDANGERED_GRACE_S = 900,
    REPAIR_GRACE_S = 3600,
    REBALANCE_GRACE_S = 7 * DAY_S,
    MAINTENANCE_GRACE_S = 4 * 3600
};

static bool is_rebalancing(const struct judging *j)
{
    for (uint32_t i = 0; i < j->plan->policy_count; i++) {
        const struct policy *policy = &j->plan->policies[i];
        const struct ring *objects = j->cloud->rings->object[policy->index];
        const struct ring *index = cloud_index_ring(j->cloud, policy_row_replicas(policy));

        if ((objects && ring_moving(objects)) || (index && ring_moving(index)))
            return true;
    }
    return false;
}

static uint32_t repair_grace_s(const struct judging *j)
{
    return is_rebalancing(j) ? REBALANCE_GRACE_S : REPAIR_GRACE_S;
}

bool health_drives_serve(const struct judging *j)
{
    const struct blob_directory *directory = &j->cloud->directory;

    for (uint32_t i = 0; i < j->plan->device_count; i++)
        if (!j->plan->devices[i].left && !directory->device_up(directory->ctx, j->plan->devices[i].id))
            return false;
    return true;
}

/* A ring names a drive that was replaced or removed until its data is rebuilt. Nobody can bring that drive back. */
#define AWAIT_REBUILD                                                                                        \
    "wait for the rebuild; 'ringstack ring status' shows its progress, and pending changes that delay it"
#define POLICY_PARTITIONS "policy %s: %u of %u data and metadata partitions "

static void check_policy(const struct judging *j, const struct policy *policy)
{
    const struct ring *objects = j->cloud->rings->object[policy->index];
    const struct ring *index = cloud_index_ring(j->cloud, policy_row_replicas(policy));
    struct ring_drives drives = cloud_ring_drives(j->cloud);
    bool all_up = health_drives_serve(j);
    char cause[SURVEY_CAUSE_MAX];

    if (!objects || !index || policy->removed)
        return;
    struct ring_tolerance t = policy_tolerance(j->cloud, policy, &drives);
    uint32_t partitions = policy_partitions(j->cloud, policy);
    if (t.unavailable)
        found(j, CHECK_DATA_UNAVAILABLE, HEALTH_ERROR, subject_named(KIND_POLICY, "%s", policy->name),
              all_up ? "the drives that had them have left the cluster: run 'ringstack repair recover'"
                     : "bring back the nodes and drives that are down; if they are lost for good, replace "
                       "them and run "
                       "'ringstack repair recover'",
              POLICY_PARTITIONS "have too few drives in service to be read", policy->name, t.unavailable,
              partitions);
    else if (t.endangered)
        found(j, CHECK_DATA_ENDANGERED, HEALTH_WARN, subject_named(KIND_POLICY, "%s", policy->name),
              all_up ? "stop no node, and " AWAIT_REBUILD
                     : "bring back or replace what is down, and stop no other node",
              POLICY_PARTITIONS "become unreadable if one more drive fails", policy->name, t.endangered,
              partitions);
    if (t.degraded)
        found(j, CHECK_DATA_DEGRADED, HEALTH_WARN, subject_named(KIND_POLICY, "%s", policy->name),
              all_up
                  ? AWAIT_REBUILD
                  : "bring back or replace what is down; 'ringstack ring status' shows a rebuild's progress",
              POLICY_PARTITIONS "have a replica on a drive that %s", policy->name, t.degraded, partitions,
              all_up ? "has left the cluster" : "is down");
    else if (cluster_survey_warns(j->cloud, policy, cause))
        found_routine(
            j, CHECK_DATA_DEGRADED, repair_grace_s(j), subject_named(KIND_POLICY, "%s", policy->name),
            "wait for repair, and run 'ringstack cluster ok-to-stop' before you stop a node", "%s", cause);
    uint32_t undispersed = policy_undispersed(j->cloud, policy);
    if (undispersed)
        found_routine(j, CHECK_DISPERSION, is_rebalancing(j) ? REBALANCE_GRACE_S : 0,
                      subject_named(KIND_POLICY, "%s", policy->name), "ringstack ring disperse",
                      POLICY_PARTITIONS "have more replicas on one machine, zone or region than necessary",
                      policy->name, undispersed, partitions);
}

/* Up to as many as a policy can use. */
static unsigned count_hosts(const struct ring *ring)
{
    const struct ring_device *first[POLICY_FRAGMENTS_MAX]; /* Of each host. */
    unsigned hosts = 0;

    for (uint32_t id = 0; id < ring_device_end(ring) && hosts < POLICY_FRAGMENTS_MAX; id++) {
        const struct ring_device *drive = ring_device(ring, (uint16_t)id);
        unsigned i = 0;

        if (!drive || drive->weight == 0)
            continue;
        while (i < hosts && !ring_same_domain(first[i], drive, RING_HOST))
            i++;
        if (i == hosts)
            first[hosts++] = drive;
    }
    return hosts;
}

/* Machines that have joined count before their drives are in a ring. */
static bool has_safe_machines(const struct cloud_plan *plan)
{
    const char *seen[SAFE_HOSTS];
    unsigned hosts = 0;

    for (uint32_t place = 0; place < plan->device_count && hosts < SAFE_HOSTS; place++) {
        const struct cloud_device *drive = &plan->devices[place];
        unsigned i = 0;

        if (drive->left)
            continue;
        while (i < hosts && strcmp(seen[i], drive->host) != 0)
            i++;
        if (i == hosts)
            seen[hosts++] = drive->host;
    }
    return hosts == SAFE_HOSTS;
}

static bool needs_every_host(const struct judging *j, const struct policy *policy)
{
    const struct ring *ring = j->cloud->rings->object[policy->index];
    unsigned hosts = ring ? count_hosts(ring) : 0;

    return policy_losses(policy) == 0 ||
           (hosts >= SAFE_HOSTS && policy_losses(policy) * hosts < policy_fragments(policy));
}

/* Only its removal shows that the policy with which a cluster began holds nothing any more. */
static void check_outgrown(const struct judging *j, const struct policy *standard)
{
    char fix[CAUSE_MAX];

    if (!j->plan->stored || needs_every_host(j, standard))
        return;
    for (uint32_t i = 0; i < j->plan->policy_count; i++) {
        const struct policy *old = &j->plan->policies[i];

        if ((i > 0 && !old->successor) || old->removed || !needs_every_host(j, old))
            continue;
        snprintf(fix, sizeof fix, "ringstack cluster remove-policy %s --move-to %s", old->name,
                 standard->name);
        found(j, CHECK_SINGLE_COPY, HEALTH_WARN, subject_named(KIND_POLICY, "%s", old->name),
              old->successor ? "wait for its removal; 'ringstack cluster migrations' shows the progress"
                             : fix,
              "what is still stored in policy %s tolerates no failure%s", old->name,
              policy_losses(old) ? " of a machine" : "");
    }
}

/* A code with little parity suits one machine, and has too many fragments on each of a few. */
static void check_too_wide(const struct judging *j, const struct policy *standard, unsigned hosts)
{
    const char *safer = NULL;
    char fix[CAUSE_MAX];

    if (!needs_every_host(j, standard))
        return;
    for (const struct policy *p = j->plan->policies; p < j->plan->policies + j->plan->policy_count; p++)
        if (!p->successor && policy_losses(p) * hosts >= policy_fragments(p))
            safer = p->name;
    if (safer)
        snprintf(fix, sizeof fix,
                 "ringstack cluster set-default %s && ringstack cluster remove-policy %s --move-to %s", safer,
                 standard->name, safer);
    found(j, CHECK_SINGLE_COPY, HEALTH_WARN, subject_named(KIND_POLICY, "%s", standard->name),
          safer ? fix : "ringstack cluster add-policy replicated-3",
          "the default policy %s does not survive the loss of one of the %u machines, and another one would",
          standard->name, hosts);
}

/* What a cluster that began with one drive has yet to do. */
static void check_single_copy(const struct judging *j)
{
    const struct ring *root = cloud_index_ring(j->cloud, cloud_root_replicas(j->plan));
    const struct policy *safest = policy_current(&j->plan->policies[0]), *standard = safest;
    char fix[CAUSE_MAX];

    for (uint32_t i = 0; i < j->plan->policy_count; i++) {
        if (!j->plan->policies[i].successor && policy_losses(&j->plan->policies[i]) > policy_losses(safest))
            safest = &j->plan->policies[i];
        if (j->plan->policies[i].is_default)
            standard = &j->plan->policies[i];
    }
    if (root && ring_held_width(root) == 1 && policy_losses(safest) > 0) {
        snprintf(fix, sizeof fix, "ringstack cluster raise-metadata %s%s", safest->name,
                 ring_moving(root) ? " # once; it takes effect after the current rebalance" : "");
        found(j, CHECK_SINGLE_COPY, HEALTH_WARN, SUBJECT_CLUSTER,
              ring_width(root) > 1 ? "wait for the new replicas; 'ringstack ring status' shows the progress"
                                   : fix,
              "accounts and the metadata of volumes have one replica, so policy %s tolerates no failure",
              safest->name);
    }
    check_outgrown(j, standard);
    const struct ring *objects = j->cloud->rings->object[standard->index];
    if (!j->plan->stored || !objects)
        return;
    if (policy_losses(standard) > 0) {
        check_too_wide(j, standard, count_hosts(objects));
        return;
    }
    if (count_hosts(objects) < SAFE_HOSTS) {
        if (has_safe_machines(j->plan))
            found(j, CHECK_SINGLE_COPY, HEALTH_WARN, subject_named(KIND_POLICY, "%s", standard->name),
                  "ringstack ring add DRIVE... && ringstack ring apply # 'cluster status' lists the drives",
                  "the default policy %s tolerates no failure, and its ring lacks the drives of machines "
                  "that would allow a safer one",
                  standard->name);
        return;
    }
    snprintf(fix, sizeof fix,
             "ringstack cluster set-default %s && ringstack cluster remove-policy %s --move-to %s",
             safest->name, standard->name, safest->name);
    found(j, CHECK_SINGLE_COPY, HEALTH_WARN, subject_named(KIND_POLICY, "%s", standard->name),
          policy_losses(safest) > 0 ? fix : "ringstack cluster add-policy replicated-3",
          "the default policy %s tolerates no failure, and there are machines enough for one that does",
          standard->name);
}

static const char *name_drive_by_id(const struct judging *j, json_int_t id, char name[DRIVE_NAME_MAX])
{
    const struct cloud_device *drive = cloud_find_device(j->cloud, (uint16_t)id);

    if (drive)
        return drive_name(j->cloud, drive, NULL, name);
    snprintf(name, DRIVE_NAME_MAX, "drive %lld", (long long)id);
    return name;
}

static void report_stalled_repair(const struct judging *j, const json_t *node)
{
    char drive[DRIVE_NAME_MAX + sizeof " with "] = "", name[DRIVE_NAME_MAX];

    if (json_is_integer(json_object_get(node, "stalled_drive")))
        snprintf(drive, sizeof drive, " with %s",
                 name_drive_by_id(j, json_number_of(node, "stalled_drive"), name));
    found(j, CHECK_REPAIR_STALLED, HEALTH_WARN, subject_node((uint32_t)json_number_of(node, "node")),
          "check the links between the nodes and their MTU, and look for failing drives in the logs",
          "repair on node %lld has made no progress%s for %lld minutes",
          (long long)json_number_of(node, "node"), drive,
          (long long)json_number_of(node, "seconds_stalled") / 60);
}

static void check_repair(const struct judging *j)
{
    const json_t *status = j->facts->repair, *node;
    int64_t degraded = 0, endangered = 0, unreadable = 0;
    bool all_up = health_drives_serve(j);
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node) {
        degraded += json_number_of(node, "blobs_degraded");
        endangered += json_number_of(node, "blobs_endangered");
        unreadable += json_number_of(node, "blobs_lost");
        if (json_number_of(node, "seconds_stalled"))
            report_stalled_repair(j, node);
    }
    if (unreadable)
        found(j, CHECK_DATA_UNAVAILABLE, HEALTH_ERROR, SUBJECT_CLUSTER,
              all_up ? "'ringstack repair lost' lists what is affected"
                     : "bring back what is down; 'ringstack repair lost' lists what is affected",
              "%lld blobs have too few fragments in service to be read", (long long)unreadable);
    if (endangered)
        found_routine(j, CHECK_DATA_ENDANGERED, ENDANGERED_GRACE_S, SUBJECT_CLUSTER,
                      "stop no node; if repair has a rate limit, 'ringstack repair limit none' lifts it",
                      "%lld blobs have no redundancy left", (long long)endangered);
    if (degraded)
        found_routine(j, CHECK_DATA_DEGRADED, repair_grace_s(j), SUBJECT_CLUSTER,
                      all_up ? HEALTH_AWAIT_REPAIR
                             : "bring back what is down; 'ringstack repair status' shows the progress",
                      "%lld blobs have a fragment missing or out of place", (long long)degraded);
    if (json_is_true(json_object_get(json_object_get(status, "repair"), "paused")))
        found(j, CHECK_REPAIR_PAUSED, HEALTH_WARN, SUBJECT_CLUSTER, "ringstack repair resume",
              "repair is paused, so missing replicas and fragments are not rebuilt");
}

static void check_rebuild(const struct judging *j)
{
    const json_t *ring;
    size_t i;

    json_array_foreach(json_object_get(j->facts->rebuild, "rings"), i, ring) {
        if (json_array_size(json_object_get(ring, "held_back")))
            found(j, CHECK_REBUILD_HELD_BACK, HEALTH_WARN,
                  subject_named(KIND_RING, "%s", json_text_of(ring, "name")),
                  health_drives_serve(j) ? "every drive is in service; 'ringstack cluster auto-rebuild' "
                                           "shows which drives the ring still waits for"
                                         : "bring back or replace what is down",
                  "ring %s is not being rebuilt: %s", json_string_value(json_object_get(ring, "name")),
                  json_string_value(json_object_get(ring, "why")));
    }
    if (json_array_size(json_object_get(j->facts->rebuild, "maintenance")))
        found_routine(j, CHECK_MAINTENANCE, MAINTENANCE_GRACE_S, SUBJECT_CLUSTER,
                      "ringstack cluster maintenance off",
                      "maintenance mode is on, so drives that stay down may not be rebuilt");
}

/* An index ring whose class cannot hold a majority uses all drives, as in a cluster without SSDs. One
 * that has a majority and the journals there loses little: that is the layout with one SSD in each machine. */
static void check_classes(const struct judging *j)
{
    const json_t *ring;
    size_t i;

    json_array_foreach(json_object_get(j->facts->classes, "rings"), i, ring) {
        long long replicas = json_number_of(ring, "replicas"),
                  lacking = json_number_of(ring, "replicas_lacking");

        if (lacking == 0)
            continue;
        if (json_is_true(json_object_get(ring, "metadata")) &&
            (lacking > replicas / 2 || replicas - lacking >= VOLUME_JOURNALS))
            continue;
        found(j, CHECK_CLASS_TOO_SMALL, HEALTH_WARN,
              subject_named(KIND_RING, "%s", json_text_of(ring, "name")),
              "add or replace drives of that class, or choose another with 'ringstack cluster bind'",
              "ring %s borrows other drives: class %s has drives and failure domains for only %lld of %lld "
              "replicas",
              json_string_value(json_object_get(ring, "name")),
              json_string_value(json_object_get(ring, "class")), replicas - lacking, replicas);
    }
}

void health_check_scrub(const struct judging *j)
{
    const json_t *status = j->facts->repair, *node, *drive;
    bool paused = json_is_true(json_object_get(json_object_get(status, "scrub"), "paused"));
    char name[DRIVE_NAME_MAX];
    size_t i, k;

    json_array_foreach(json_object_get(status, "nodes"), i, node) {
        json_array_foreach(json_object_get(node, "scrub"), k, drive) {
            int64_t began_s = json_number_of(drive, "round_began"), days = (j->now_s - began_s) / DAY_S;
            if (began_s && days >= SCRUB_OVERDUE_DAYS)
                found(j, CHECK_SCRUB_OVERDUE, HEALTH_WARN,
                      subject_drive((uint32_t)json_number_of(drive, "device"),
                                    (uint32_t)json_number_of(node, "node")),
                      paused ? "ringstack scrub resume" : "ringstack scrub limit default",
                      "the last scrub of %s began %lld days ago",
                      name_drive_by_id(j, json_number_of(drive, "device"), name), (long long)days);
        }
    }
}

/* A burst, as when a machine dies under load, is a warning. Failures that go on are an error. */
static void check_failures(const struct judging *j)
{
    const char *fix =
        "fix what the other checks name; if there is nothing, read 'journalctl -u ringstack' on "
        "that node";

    for (const struct told_failure *f = j->facts->told ? j->facts->told->failures : NULL; f; f = f->next) {
        if (f->requests == 0)
            found(j, CHECK_PROBE_FAILING, HEALTH_ERROR,
                  subject_on(f->node, subject_named(KIND_PROBE, "%u/%s", f->node, f->subject)), fix,
                  "the probe of %s through node %u has failed for %u s, at %s", f->subject, f->node,
                  f->seconds, f->cause);
        else
            found(j, CHECK_REQUESTS_FAILING,
                  2 * (int64_t)f->seconds >= FAILURES_WINDOW_S ? HEALTH_ERROR : HEALTH_WARN,
                  subject_on(f->node, subject_named(KIND_SERVICE, "%u/%s", f->node, f->subject)), fix,
                  "the %s service on node %u failed %u request%s in the last %d s, most recently: %s",
                  f->subject, f->node, f->requests, f->requests == 1 ? "" : "s", FAILURES_WINDOW_S, f->cause);
    }
}

void health_check_policies(const struct judging *j)
{
    for (uint32_t i = 0; i < j->plan->policy_count; i++)
        check_policy(j, &j->plan->policies[i]);
    check_single_copy(j);
}

void health_check_upkeep(const struct judging *j)
{
    check_failures(j);
    check_repair(j);
    health_check_jobs(j);
    check_rebuild(j);
    check_classes(j);
}
