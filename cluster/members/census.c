/* cluster/members/census.c - see census.h. */
#include "cluster/members/census.h"

#include "base/record.h"
#include "cluster/cloud_private.h"

struct listing {
    struct control_entry *entries;
    uint32_t count;
};

/* Also raises '*io_next' above every id in those keys. */
WAITS static int list(struct control *control, const char *prefix, struct arena *arena, struct listing *ret,
                      uint32_t *io_next)
{
    uint64_t revision, id;
    int rc = control_prefix(control, slice_str(prefix), arena, &ret->entries, &ret->count, &revision);

    for (uint32_t i = 0; rc == 0 && i < ret->count; i++)
        if (slice_u64(slice_from(ret->entries[i].key, strlen(prefix)), &id) && id < INT32_MAX &&
            id >= *io_next)
            *io_next = (uint32_t)id + 1;
    return rc;
}

WAITS static int count_nodes(struct control *control, const struct admission *a, struct arena *arena,
                             struct census *census)
{
    struct listing all;
    int rc = list(control, "cluster/node/", arena, &all, &census->node_next);

    for (uint32_t i = 0; rc == 0 && i < all.count; i++) {
        const Rs__ClusterNode *node =
            record_unpack(arena, &rs__cluster_node__descriptor, all.entries[i].value);

        if (!node)
            return -E_CORRUPT;
        if (node->left || node->id == a->dead)
            continue;
        census->nodes++;
        if (a->node && strcmp(node->address, a->node->address) == 0)
            census->there = node->id;
        if (a->node && node->compute_name[0] && strcmp(node->compute_name, a->node->compute_name) == 0)
            census->namesake = node->id;
    }
    return rc;
}

/* Of the drives of one slot, only the last can be present. */
WAITS static int count_drives(struct control *control, const struct admission *a, struct arena *arena,
                              struct census *census)
{
    const Rs__ClusterDevice **last = arena_array(arena, const Rs__ClusterDevice *, RING_NONE + 1);
    struct listing all;
    int rc = last ? list(control, "cluster/device/", arena, &all, &census->device_next) : -ENOMEM;

    if (rc)
        return rc;
    for (uint32_t i = 0; i < all.count; i++) {
        const Rs__ClusterDevice *drive =
            record_unpack(arena, &rs__cluster_device__descriptor, all.entries[i].value);

        if (!drive || drive->id >= RING_NONE || drive->slot > RING_NONE)
            return -E_CORRUPT;
        uint32_t slot = drive->slot ? drive->slot : drive->id + 1;
        if (!last[slot] || last[slot]->id < drive->id)
            last[slot] = drive;
    }
    for (uint32_t slot = 1; slot <= RING_NONE; slot++)
        census->devices += last[slot] && !last[slot]->left && last[slot]->node != a->dead;
    return list(control, "device/", arena, &all, &census->device_next); /* Of a cloud that grew into this. */
}

static int check_room(const struct admission *a, const struct census *census, struct error *err)
{
    if (a->node && census->nodes >= PRESENT_NODES_MAX)
        return error_set(err, -E_LIMIT,
                         "a cluster has at most %d nodes; remove one with 'ringstack cluster remove', or "
                         "join with --replace",
                         PRESENT_NODES_MAX);
    if (!a->replaces_drive && census->devices + a->drives > PRESENT_DRIVES_MAX)
        return error_set(err, -E_LIMIT,
                         "a cluster has at most %d drives, and this would make %u; remove some with "
                         "'ringstack cluster remove-drive'",
                         PRESENT_DRIVES_MAX, census->devices + a->drives);
    if (a->node && census->node_next > NODE_ID_MAX)
        return error_set(err, -E_LIMIT, "this cluster has used all %d node ids", NODE_ID_MAX);
    if (a->drives && census->device_next + a->drives > RING_DEVICES_MAX)
        return error_set(err, -E_LIMIT, "too few of this cluster's %d drive ids are unused",
                         RING_DEVICES_MAX);
    return 0;
}

int census_admit(struct control *control, const struct admission *admission, struct arena *arena,
                 struct census *ret, struct error *err)
{
    *ret = (struct census){.node_next = 1, .device_next = admission->lowest_drive_id};
    int rc = count_nodes(control, admission, arena, ret);
    if (rc == 0)
        rc = count_drives(control, admission, arena, ret);
    if (rc)
        return cloud_store_error(err, rc);
    return check_room(admission, ret, err);
}
