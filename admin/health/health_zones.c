/* admin/health/health_zones.c - the checks of zones: which one the cloud cannot do without, and the state of two rooms. */
#include <stdio.h>

#include "admin/health/health_judging.h"
#include "base/json.h"
#include "base/mutant.h"
#include "base/size_text.h"
#include "cluster/cluster_survey.h"
#include "cluster/members/access.h"
#include "cluster/ring_report.h"
#include "cluster/rooms.h"

enum { CATCH_UP_GRACE_S = 3600, FILL_PERCENT_MAX = 90, ZONE_NAME_MAX = 48, ZONES_JUDGED_MAX = 16 };

static bool stands_in(const Rs__ClusterNode *node, const Rs__ClusterNode *zone)
{
    return node->region == zone->region && node->zone == zone->zone;
}

static const Rs__ClusterNode *present(const struct judging *j, uint32_t place)
{
    const Rs__ClusterNode *node = j->plan->nodes[place].record;

    return node && !node->left ? node : NULL;
}

static struct health_subject subject_zone(const Rs__ClusterNode *zone)
{
    return subject_named(KIND_ZONE, "%u/%u", zone->region, zone->zone);
}

static const char *name_zone(const Rs__ClusterNode *zone, char name[ZONE_NAME_MAX])
{
    if (zone->region == 1)
        snprintf(name, ZONE_NAME_MAX, "zone %u", zone->zone);
    else
        snprintf(name, ZONE_NAME_MAX, "zone %u of region %u", zone->zone, zone->region);
    return name;
}

/* --- A zone whose loss would stop the cloud, with everything else up. --- */

struct share {
    uint32_t inside, all;
};

static struct share count_nodes(const struct judging *j, const Rs__ClusterNode *zone, uint32_t roles)
{
    struct share share = {0};

    for (uint32_t i = 0; i < j->plan->node_count; i++) {
        const Rs__ClusterNode *node = present(j, i);

        share.all += node && node->roles & roles;
        share.inside += node && node->roles & roles && stands_in(node, zone);
    }
    return share;
}

static bool holds_control_store(const struct judging *j, const Rs__ClusterNode *zone)
{
    struct share controls = count_nodes(j, zone, NODE_CONTROL);

    return (j->plan->etcd_own || !j->plan->etcd.members) && 2 * controls.inside >= controls.all;
}

/* A policy that the operator has kept beside the default one, although it needs a room. Its data is lost with that
 * room, and the cloud goes on. */
static bool is_exposed(const struct judging *j, const struct policy *p)
{
    const struct rooms *rooms = &j->cloud->rooms->known;
    uint32_t region = access_record(j->cloud, j->plan->node_id)->region;

    if (!rooms_exist(rooms) || p->is_default || p->successor)
        return false;
    return policy_needs_zone(j->cloud, p, region, rooms->zone[0]) ||
           policy_needs_zone(j->cloud, p, region, rooms->zone[1]);
}

/* NULL: the zone can be lost. A further policy that tolerates no drive was chosen for data that may be lost. */
static const char *find_dependence(const struct judging *j, const Rs__ClusterNode *zone, char why[CAUSE_MAX])
{
    struct share proxies = count_nodes(j, zone, NODE_PROXY),
                 voters = count_nodes(j, zone, NODE_STORAGE | NODE_PROXY);

    for (const struct policy *p = j->plan->policies; p < j->plan->policies + j->plan->policy_count; p++) {
        if (p->removed || is_exposed(j, p) || (!p->is_default && !p->successor && policy_losses(p) == 0) ||
            !policy_needs_zone(j->cloud, p, zone->region, zone->zone))
            continue;
        snprintf(why, CAUSE_MAX, "data of policy %s would be unavailable", p->name);
        return why;
    }
    if (holds_control_store(j, zone))
        return "the control store would be down";
    if (proxies.all && proxies.inside == proxies.all)
        return "no proxy would be left";
    if (j->cloud->address->ip[0] && !rooms_exist(&j->cloud->rooms->known) && 2 * voters.inside >= voters.all)
        return "too few nodes would be left to vote on the public address";
    return NULL;
}

static bool check_zone(const struct judging *j, const Rs__ClusterNode *zone, uint32_t zones)
{
    char why[CAUSE_MAX], name[ZONE_NAME_MAX];
    const char *dependence = find_dependence(j, zone, why);
    const char *fix = "spread the drives, control nodes and proxies evenly over the zones";

    if (!dependence)
        return false;
    if (zones == ROOMS)
        fix = "run 'ringstack cluster two-rooms' on a proxy; 'ringstack cluster migrations' shows a "
              "conversion's progress";
    found(j, CHECK_ZONE_NEEDED, HEALTH_WARN, subject_zone(zone), fix,
          "the loss of %s would stop the cloud: %s", name_zone(zone, name), dependence);
    return true;
}

/* --- Two rooms. --- */

/* NULL: all that a room's loss needs is up. */
static const char *find_outage(const struct judging *j, char why[CAUSE_MAX])
{
    const json_t *hosts = json_object_get(j->facts->hosts, "hosts");

    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (strcmp(json_text_of(json_array_get(hosts, i), "state"), "fenced") != 0)
            continue;
        snprintf(why, CAUSE_MAX, "host %s is fenced", json_text_of(json_array_get(hosts, i), "name"));
        return why;
    }
    for (uint32_t i = 0; i < j->plan->node_count; i++) {
        const Rs__ClusterNode *node = present(j, i);

        if (!node || !(node->roles & (NODE_CONTROL | NODE_PROXY)) || node->id == j->plan->node_id ||
            j->cloud->detector->view[i].up)
            continue;
        snprintf(why, CAUSE_MAX, "%s %u is down", node_is_witness(node) ? "the witness, node" : "node",
                 node->id);
        return why;
    }
    if (!j->cloud->rooms->members_answer)
        return "the control store, or one of its members, does not answer";
    return NULL;
}

/* By the drives as they are, and by what is stored on them. NULL: the loss of either room is tolerated now. */
static const char *find_obstacle(const struct judging *j, char why[CAUSE_MAX])
{
    const char *outage = find_outage(j, why);

    if (outage)
        return outage;
    if (!j->cloud->rooms->united)
        return "the witness has not yet found both rooms and all members of the control store in order";
    for (const struct policy *p = j->plan->policies; p < j->plan->policies + j->plan->policy_count; p++) {
        struct stored_tolerance stored =
            p->removed ? (struct stored_tolerance){0} : cluster_survey_tolerance(j->cloud, p);

        if (p->removed || is_exposed(j, p) || (stored.verified && stored.most[RING_ZONE]))
            continue;
        if (stored.ring.domains[RING_ZONE] == 0)
            return health_drives_serve(j) ? "a drive has left, and its data is not rebuilt yet"
                                          : "a drive is out of service";
        if (named_mutant("room-caught-up-early"))
            continue;
        snprintf(why, CAUSE_MAX,
                 stored.verified ? "some data of policy %s is in one room only"
                                 : "the data of policy %s is still being checked",
                 p->name);
        return why;
    }
    return NULL;
}

static bool is_all_up(const struct judging *j)
{
    char why[CAUSE_MAX];

    return health_drives_serve(j) && !find_outage(j, why);
}

static void check_rooms(const struct judging *j, bool is_any_needed)
{
    const struct cloud_rooms *r = j->cloud->rooms;
    uint32_t out = rooms_out(&r->known, env_now(j->cloud->env));
    char why[CAUSE_MAX];
    const char *obstacle = is_any_needed ? NULL : find_obstacle(j, why);

    if (r->sidelined)
        found(j, CHECK_ROOM_OUT, HEALTH_ERROR, SUBJECT_CLUSTER, "mend the link between the rooms",
              "this node's room, zone %u, does not reach the other room, which goes on alone", out);
    else if (out)
        found(j, CHECK_ROOM_OUT, HEALTH_WARN, SUBJECT_CLUSTER,
              "bring that room or its link back, and stop no other machine meanwhile",
              "zone %u is out, so new data has two copies in the other room only", out);
    else if (r->known.silent)
        found(j, CHECK_ROOM_OUT, HEALTH_ERROR, SUBJECT_CLUSTER, "bring back the witness, or the silent room",
              "this node hears no drive of one room, and the witness has not given that room up, so writes "
              "wait");
    else if (obstacle)
        found_routine(j, CHECK_ZONE_NEEDED, CATCH_UP_GRACE_S, SUBJECT_CLUSTER,
                      is_all_up(j) ? HEALTH_AWAIT_REPAIR
                                   : "bring back what is down, and " HEALTH_AWAIT_REPAIR,
                      "the loss of a room is not tolerated now: %s", obstacle);
    else if (!is_any_needed)
        j->report->room_loss = ROOM_LOSS_TOLERATED;
}

static void check_exposed_policies(const struct judging *j)
{
    for (const struct policy *p = j->plan->policies; p < j->plan->policies + j->plan->policy_count; p++) {
        if (p->removed || !is_exposed(j, p))
            continue;
        found(j, CHECK_ZONE_NEEDED, HEALTH_WARN, subject_named(KIND_POLICY, "%s", p->name),
              "keep only data there that may be lost; 'ringstack cluster two-rooms' says how it would move",
              "the data of policy %s does not survive the loss of a room", p->name);
        if (j->report->room_loss == ROOM_LOSS_TOLERATED)
            j->report->room_loss = ROOM_LOSS_TOLERATED_IN_PART;
    }
}

/* Each room holds all data, so each must have room for what the fuller one holds. */
static void check_space(const struct judging *j, const Rs__ClusterNode *zone)
{
    uint64_t size = rooms_usable_bytes(j->cloud, zone->zone),
             used[2] = {0}; /* Outside of the zone, and inside. */
    char name[ZONE_NAME_MAX], has[SIZE_TEXT_MAX], needs[SIZE_TEXT_MAX];

    for (uint32_t i = 0; i < j->plan->device_count; i++) {
        const struct cloud_device *drive = &j->plan->devices[i];
        const struct drive_room *told = &j->cloud->detector->room[i];
        bool inside = drive->zone == zone->zone;

        if (drive->left || drive->zone == RING_WITNESS_ZONE)
            continue;
        used[inside] += told->blob_bytes + told->index_bytes;
    }
    uint64_t most = used[0] > used[1] ? used[0] : used[1];
    if (size && most > size / 100 * FILL_PERCENT_MAX)
        found(j, CHECK_ZONE_CAPACITY, HEALTH_WARN, subject_zone(zone),
              "add drives to that room, or delete data",
              "%s lacks the space to carry the cloud: its two copies take %s, and its drives can hold %s",
              name_zone(zone, name), size_text(needs, (long long)most), size_text(has, (long long)size));
}

static void check_memory(const struct judging *j, const Rs__ClusterNode *zone)
{
    const json_t *zones = json_object_get(j->facts->hosts, "zones");
    char name[ZONE_NAME_MAX];

    for (size_t i = 0;
         json_is_true(json_object_get(j->facts->hosts, "auto_restart")) && i < json_array_size(zones); i++) {
        const json_t *one = json_array_get(zones, i);

        if (json_number_of(one, "zone") != rooms_zone_of(j->cloud, zone->id) ||
            !json_number_of(one, "shortfall_mib"))
            continue;
        found(j, CHECK_FAILOVER_CAPACITY, HEALTH_WARN, subject_zone(zone),
              "add a compute host to another zone, or shelve servers",
              "if %s fails, the other hosts have no room for %lld MiB of its servers", name_zone(zone, name),
              (long long)json_number_of(one, "shortfall_mib"));
    }
}

/* Gives a node of each zone. The witness stands in none. Past the limit, each zone is a small part of the cloud. */
static uint32_t list_zones(const struct judging *j, const Rs__ClusterNode *ret[ZONES_JUDGED_MAX])
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < j->plan->node_count && count < ZONES_JUDGED_MAX; i++) {
        const Rs__ClusterNode *node = present(j, i);
        uint32_t at = 0;

        while (node && at < count && !stands_in(node, ret[at]))
            at++;
        if (node && at == count && node->zone && !node_is_witness(node))
            ret[count++] = node;
    }
    return count;
}

void health_check_zones(const struct judging *j)
{
    const Rs__ClusterNode *zone[ZONES_JUDGED_MAX];
    uint32_t zones = list_zones(j, zone);
    bool has_rooms = rooms_exist(&j->cloud->rooms->known), is_any_needed = false;

    for (uint32_t i = 0; zones > 1 && i < zones; i++) {
        is_any_needed |= check_zone(j, zone[i], zones);
        check_memory(j, zone[i]);
        if (has_rooms)
            check_space(j, zone[i]);
    }
    if (!has_rooms)
        return;
    check_rooms(j, is_any_needed);
    check_exposed_policies(j);
}
