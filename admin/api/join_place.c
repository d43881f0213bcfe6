/* admin/api/join_place.c - see join_place.h. */
#include "admin/api/join_place.h"

#include "cluster/members/access.h"
#include "cluster/rooms.h"
#include "cluster/version.h"

static int place_witness(struct cloud *cloud, struct new_member *member, uint32_t dead, struct error *err)
{
    const struct cloud_node *witness = rooms_witness(cloud->plan);

    if (!cloud->plan->etcd_own)
        return error_set(err, -E_CONFLICT, "a witness needs a cluster that runs its own etcd");
    if (!cluster_at_least(cloud, RELEASE_0_6))
        return error_set(err, -E_CONFLICT, "a witness can join once every node runs release 0.6");
    if (witness && witness->id != dead)
        return error_set(err, -E_CONFLICT,
                         "node %u is the witness; if that node is lost, join with --replace %u", witness->id,
                         witness->id);
    if (member->node.roles != (NODE_CONTROL | NODE_STORAGE) || member->drive_count != 1)
        return error_set(err, -E_CONFLICT, "a witness has the roles control and storage, and one drive");
    member->node.region = access_record(cloud, cloud->plan->node_id)->region;
    return 0;
}

/* A machine that stood in the wrong room unnoticed would hold the other room's copies. */
static int place_in_room(const struct cloud *cloud, Rs__ClusterNode *node, struct error *err)
{
    const struct rooms *rooms = &cloud->rooms->known;
    uint32_t region = access_record(cloud, cloud->plan->node_id)->region;

    if (node->region != region)
        return error_set(err, -E_CONFLICT, "the two rooms of this cloud are in region %u; give --region %u",
                         region, region);
    if (node->zone == rooms->zone[0] || node->zone == rooms->zone[1])
        return 0;
    return error_set(err, -E_CONFLICT, "this cloud has two rooms; give --zone %u or --zone %u",
                     rooms->zone[0], rooms->zone[1]);
}

int join_place(struct cloud *cloud, struct new_member *member, uint32_t dead, struct error *err)
{
    const Rs__ClusterNode *replaced = access_record(cloud, dead);

    if (replaced && node_is_witness(replaced) != node_is_witness(&member->node))
        return error_set(err, -E_CONFLICT, "a witness can replace only a witness, and no other machine can");
    if (node_is_witness(&member->node))
        return place_witness(cloud, member, dead, err);
    if (rooms_exist(&cloud->rooms->known))
        return place_in_room(cloud, &member->node, err);
    if (member->node.zone == 0)
        member->node.zone = 1;
    return 0;
}
