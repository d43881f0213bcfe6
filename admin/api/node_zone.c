/* admin/api/node_zone.c - see node_zone.h. */
#include "admin/api/node_zone.h"

#include "admin/api/operator.h"
#include "admin/node_ask.h"
#include "cluster/control_keys.h"
#include "cluster/members/cluster_members.h"
#include "cluster/members/gateway.h"
#include "cluster/rooms.h"
#include "cluster/version.h"

enum { RINGS_MS = 30000, LOOK_MS = 100 };

/* With 'write' false it only tells whether the change is allowed. */
WAITS static int change(struct cloud *cloud, const json_t *node, uint32_t zone, bool write,
                        struct arena *arena, struct error *err)
{
    json_int_t id = json_integer_value(node);
    Rs__ClusterNode *record;
    uint64_t revision;

    if (id < 1 || id > NODE_ID_MAX)
        return error_set(err, -E_SYNTAX, "a node's id is a number from 1 to %d", NODE_ID_MAX);
    int rc = members_node(cloud->control, (uint32_t)id, arena, &record, &revision, err);
    if (rc)
        return rc;
    if (record->left)
        return error_set(err, -ENOENT, "node %u was removed from the cluster", record->id);
    if (node_is_witness(record))
        return error_set(err, -E_CONFLICT, "node %u is the witness, which is in no zone", record->id);
    if (record->zone == zone)
        return 0;
    if (rooms_exist(&cloud->rooms->known))
        return error_set(
            err, -E_CONFLICT,
            "this cloud has two rooms, and node %u holds the copies of zone %u; to move it, let it "
            "leave and join with --zone",
            record->id, record->zone);
    record->zone = zone;
    return write ? members_change_node(cloud->control, record, revision, err) : 0;
}

WAITS static int change_all(struct cloud *cloud, const json_t *nodes, uint32_t zone, bool write,
                            struct error *err)
{
    struct arena arena;
    int rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (size_t i = 0; i < json_array_size(nodes) && rc == 0; i++) {
        rc = -E_CONDITION;
        for (int tries = 0; tries < MEMBERS_TRIES && (rc == -E_CONDITION || rc == -E_UNSURE); tries++) {
            arena_reset(&arena);
            rc = change(cloud, json_array_get(nodes, i), zone, write, &arena, err);
        }
    }
    arena_done(&arena);
    return rc;
}

static bool is_listed(const json_t *nodes, uint32_t node)
{
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (json_integer_value(json_array_get(nodes, i)) == node)
            return true;
    return false;
}

static bool is_in_rings(const struct cloud *cloud, const json_t *nodes, uint32_t zone)
{
    const struct cloud_plan *plan = cloud->plan;
    struct named_ring named;

    for (const struct cloud_device *d = plan->devices; d < plan->devices + plan->device_count; d++) {
        if (d->left || !is_listed(nodes, d->node))
            continue;
        for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++) {
            const struct ring_device *listed = ring_device(named.ring, d->id);

            if (listed && listed->zone != zone)
                return false;
        }
    }
    return true;
}

/* A proxy may not write the record of another node. */
WAITS static int pass_on(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    if (!plan->proxy)
        return error_set(err, -E_CONFLICT, "run this on a control node or a proxy");
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (gateway_is_one(cloud, i) && node_answers(cloud, plan->nodes[i].id))
            return node_ask(cloud, plan->nodes[i].id, "set-zone", OPERATOR_CALL_MS, (json_t *)request,
                            ret_answer, err);
    return error_set(err, -E_UNAVAILABLE, "no control node answers");
}

int node_zone_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const json_t *nodes = json_object_get(request, "nodes");
    json_int_t zone = json_integer_value(json_object_get(request, "zone"));

    if (zone < 1 || zone > NODE_ZONE_MAX)
        return error_set(err, -E_LIMIT, "a zone is a number from 1 to %d", NODE_ZONE_MAX);
    if (!cloud->plan->stored)
        return error_set(err, -E_CONFLICT,
                         "only a cluster made by 'ringstack cluster init' can change a zone");
    if (!cluster_at_least(cloud, RELEASE_0_6))
        return error_set(err, -E_CONFLICT, "a zone can change once every node runs release 0.6");
    if (!control_key_may_write_members(cloud->plan))
        return pass_on(cloud, request, ret_answer, err);
    int rc = change_all(cloud, nodes, (uint32_t)zone, false, err);
    if (rc == 0)
        rc = change_all(cloud, nodes, (uint32_t)zone, true, err);
    int64_t deadline = cloud_deadline(cloud, RINGS_MS);
    while (rc == 0 && !is_in_rings(cloud, nodes, (uint32_t)zone) && env_now(cloud->env) < deadline)
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    if (rc == 0)
        *ret_answer = json_pack("{s:b}", "in_rings", is_in_rings(cloud, nodes, (uint32_t)zone));
    return rc;
}
