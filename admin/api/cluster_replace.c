/* admin/api/cluster_replace.c - a joining machine takes the place of a dead one. */
#include "admin/api/cluster_replace.h"

#include "base/log_event.h"
#include "base/record.h"
#include "cluster/cluster_survey.h"
#include "cluster/drives/drives.h"
#include "cluster/members/cluster_etcd.h"
#include "admin/api/cluster_join.h"
#include "cluster/drives/ring_direct.h"
#include "cluster/ring_report.h"
#include "cluster/rooms.h"

enum { LOOK_MS = 200 };

int cluster_replace_describe(struct cloud *cloud, uint32_t node, json_t **ret_answer, struct error *err)
{
    char roles[MEMBER_ROLES_TEXT_MAX], host[TOKEN_ADDRESS_MAX];
    Rs__ClusterNode *record;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = members_node(cloud->control, node, &arena, &record, NULL, err);
    if (rc == 0) {
        member_roles_text(record->roles, roles);
        member_host(record->address, host);
        *ret_answer =
            json_pack("{s:s, s:i, s:i, s:s*}", "roles", roles, "region", (int)record->region, "zone",
                      (int)record->zone, "host", strcmp(host, record->host) ? record->host : NULL);
    }
    arena_done(&arena);
    return rc;
}

/* --- The rings. --- */

struct swap {
    uint32_t dead;
    const struct new_member *member;  /* Its id is 0 until it is added. */
    const Rs__ClusterDevice **drives; /* All that the cluster ever had. */
    uint32_t drive_count;
    uint32_t removed; /* From any builder. Drained ones do not count: they need no successor. */
};

WAITS static int read_drives(struct cloud *cloud, struct arena *arena, struct swap *swap, struct error *err)
{
    struct control_entry *entries;
    uint64_t revision;
    int rc = control_prefix(cloud->control, SLICE("cluster/device/"), arena, &entries, &swap->drive_count,
                            &revision);

    if (rc)
        return error_set(err, rc, "control store: %s", error_text(rc));
    swap->drives = arena_array(arena, const Rs__ClusterDevice *, swap->drive_count + 1);
    if (!swap->drives)
        return error_set(err, -ENOMEM, "no memory");
    for (uint32_t i = 0; i < swap->drive_count; i++) {
        swap->drives[i] = record_unpack(arena, &rs__cluster_device__descriptor, entries[i].value);
        if (!swap->drives[i])
            return error_set(err, -E_CORRUPT, "the record of a drive can't be read");
    }
    return 0;
}

static int add_drive(struct builder *builder, const Rs__ClusterNode *node, uint32_t id, uint32_t weight,
                     struct error *err)
{
    struct cloud_device drive = {.id = (uint16_t)id,
                                 .node = node->id,
                                 .region = node->region,
                                 .zone = node->zone,
                                 .weight = weight,
                                 .host = node->host};
    char name[DEVICE_NAME_BYTES];
    struct ring_device device = cloud_ring_device(&drive, name);

    return builder_device(builder, device.id) ? 0 : builder_add(builder, &device, NULL, err);
}

/* Drives that left earlier go too: they are those of an attempt that broke off. */
static int swap_drives(void *ctx, struct builder *builder, struct error *err)
{
    struct swap *swap = ctx;
    const Rs__ClusterNode *node = &swap->member->node;
    int rc = 0;

    for (uint32_t i = 0; i < swap->drive_count && rc == 0; i++) {
        const Rs__ClusterDevice *drive = swap->drives[i];
        const struct ring_device *listed = builder_device(builder, (uint16_t)drive->id);
        bool has_weight = listed && listed->weight > 0;

        if (drive->left || drive->node == swap->dead)
            swap->removed += builder_remove(builder, (uint16_t)drive->id, NULL) == 0 && has_weight;
        else if (drive->node == node->id)
            rc = add_drive(builder, node, drive->id, drive->weight, err);
    }
    for (uint32_t i = 0; node->id == 0 && i < swap->member->drive_count && rc == 0; i++) /* For the trial. */
        rc = add_drive(builder, node, RING_DEVICES_MAX - 1 - i, member_drive_weight(swap->member, i), err);
    return rc;
}

/* --- Checks. --- */

WAITS static int check_dead(struct cloud *cloud, const Rs__ClusterNode *dead, const struct new_member *member,
                            struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    for (uint32_t i = 0; i < plan->node_count; i++) {
        const struct cloud_node *node = &plan->nodes[i];

        if (cluster_left(plan, node->id))
            continue;
        if (node->id != dead->id && strcmp(node->address, member->node.address) == 0)
            return error_set(err, -E_CONFLICT,
                             "node %u has the address %.60s; to take its place, use --replace %u", node->id,
                             node->address, node->id);
        if (node->id == dead->id && (node->id == plan->node_id || cluster_ask_node(cloud, i)))
            return error_set(err, -E_CONFLICT, "node %u is up; only a dead node can be replaced", node->id);
    }
    return 0;
}

/* etcd takes no new member while another is down. The dead node must not be removed for a join that then fails. */
WAITS static int check_other_members(struct cloud *cloud, uint32_t dead, struct error *err)
{
    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const Rs__ClusterNode *node = cloud->plan->nodes[i].record;

        if (!node || node->left || !(node->roles & NODE_CONTROL) || node->id == dead ||
            node->id == cloud->plan->node_id)
            continue;
        uint32_t id = node->id;
        if (!cluster_ask_node(cloud, i))
            return error_set(
                err, -E_CONFLICT,
                "control node %u is down too; join with --roles that lack 'control', and add that role "
                "with 'cluster set-roles' once node %u is back or replaced",
                id, id);
    }
    return 0;
}

/* Once the node is removed, its drives can never come back to complete a majority.
 * A room that has missed writes looks complete by the rings, and only its stored data tells otherwise. */
static int check_readable(const struct cloud *cloud, uint32_t dead, struct error *err)
{
    struct ring_drives drives = cloud_ring_drives(cloud);

    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        const struct policy *policy = &cloud->plan->policies[i];

        if (policy_tolerance(cloud, policy, &drives).unavailable ||
            (rooms_exist(&cloud->rooms->known) && cluster_survey_tolerance(cloud, policy).unreadable))
            return error_set(
                err, -E_CONFLICT,
                "some data of %.64s is unavailable, and may need the drives of node %u; bring other nodes "
                "back, or rescue those drives with 'cluster add-drive', or give --force",
                policy->name, dead);
    }
    return 0;
}

WAITS static int check_rings(struct cloud *cloud, const Rs__ClusterNode *dead,
                             const struct new_member *member, struct arena *arena, struct error *err)
{
    struct swap swap = {.dead = dead->id, .member = member};
    struct ring_direct change = {.edit = swap_drives, .ctx = &swap};
    int rc = read_drives(cloud, arena, &swap, err);

    if (rc == 0)
        rc = ring_direct_check(cloud, &change, err);
    if (swap.removed && member->drive_count == 0)
        return error_set(err, -E_CONFLICT,
                         "node %u has drives in the rings; give its replacement some with --drive", dead->id);
    if (rc == 0 && dead->left && !swap.removed)
        return error_set(err, -E_CONFLICT, "node %u was removed or replaced already; join without --replace",
                         dead->id);
    return rc;
}

WAITS static int retire(struct cloud *cloud, uint32_t node, const struct new_member *member, bool force,
                        struct arena *arena, struct error *err)
{
    Rs__ClusterNode *dead;
    int rc = members_node(cloud->control, node, arena, &dead, NULL, err);

    if (rc == 0)
        rc = check_dead(cloud, dead, member, err);
    if (rc == 0)
        rc = check_rings(cloud, dead, member, arena, err);
    if (rc == 0)
        rc = members_check_room(cloud->control, member, node, arena, err);
    if (rc || dead->left)
        return rc;
    if (member->node.roles & NODE_CONTROL)
        rc = check_other_members(cloud, node, err);
    if (rc == 0 && !force)
        rc = check_readable(cloud, node, err);
    if (rc == 0 && cloud->plan->etcd_own) /* First: etcd takes no new member while one is down. */
        rc = cluster_etcd_remove(cloud, dead->address, err);
    return rc ? rc : members_remove(cloud->control, node, err);
}

int cluster_replace_begin(struct cloud *cloud, uint32_t node, const struct new_member *member, bool force,
                          struct error *err)
{
    struct arena arena;
    int rc = 0;

    if (!cloud->operable)
        return error_set(err, -E_UNAVAILABLE,
                         "the cluster has no rings yet, or this node is still starting; try again, "
                         "or use 'cluster remove' and join without --replace");
    while (rc == 0 && !cloud_heard_all(cloud))
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    if (rc)
        return rc;
    arena_init(&arena, MEMBERS_ARENA);
    rc = retire(cloud, node, member, force, &arena, err);
    arena_done(&arena);
    return rc;
}

int cluster_replace_finish(struct cloud *cloud, uint32_t node, const struct new_member *member,
                           struct error *err)
{
    struct swap swap = {.dead = node, .member = member};
    struct ring_direct change = {.edit = swap_drives, .ctx = &swap};
    struct error why = {0};
    struct arena arena;

    arena_init(&arena, MEMBERS_ARENA);
    int rc = read_drives(cloud, &arena, &swap, &why);
    if (rc == 0)
        rc = ring_direct_apply(cloud, &change, &why);
    arena_done(&arena);
    if (rc)
        return error_set(err, rc,
                         "%.150s; this machine is node %u by now: repeat the command with --replace %u",
                         why.text, member->node.id, member->node.id);
    log_event_with(LOG_EVENT(LOG_INFO, "cluster.replaced", .kind = "node", .id = LOG_NUMBER(node)), "by=%u",
                   member->node.id);
    return 0;
}
