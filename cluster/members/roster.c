/* cluster/members/roster.c - see roster.h. */
#include "cluster/members/roster.h"

#include "base/conn_members.h"
#include "base/log.h"
#include "base/record.h"
#include "base/rpc_tcp.h"
#include "cluster/cluster_ca.h"
#include "cluster/cluster_clock.h"
#include "cluster/drive_classes.h"
#include "cluster/members/access.h"

/* Records are borrowed for ever and read again at each join, so one that is unchanged must take no more memory. */
static const void *keep(struct cloud *cloud, struct arena *scratch, const void *known,
                        const ProtobufCMessage *read)
{
    struct slice value = record_pack(scratch, read);

    if (!value.data)
        return NULL;
    if (known && slice_equal(record_pack(scratch, known), value))
        return known;
    return record_unpack(&cloud->arena, read->descriptor, value);
}

/* --- Nodes. --- */

static const Rs__ClusterNode *keep_node(struct cloud *cloud, struct slice value)
{
    const Rs__ClusterNode *kept = NULL;
    struct arena scratch;

    arena_init(&scratch, ARENA_LIMIT_DEFAULT);
    const Rs__ClusterNode *read = record_unpack(&scratch, &rs__cluster_node__descriptor, value);
    if (read && read->id > 0 && read->id <= NODE_ID_MAX)
        kept = keep(cloud, &scratch, access_record(cloud, read->id), &read->base);
    arena_done(&scratch);
    return kept;
}

/* An unused place, or that of the node that left first. NULL: there is none. */
static struct cloud_node *vacant_node(struct cloud_plan *plan)
{
    struct cloud_node *oldest = NULL;

    if (plan->node_count < CLOUD_NODES_MAX)
        return &plan->nodes[plan->node_count];
    for (struct cloud_node *node = plan->nodes; node < plan->nodes + plan->node_count; node++)
        if (node->departure && node->id != plan->node_id && (!oldest || node->departure < oldest->departure))
            oldest = node;
    return oldest;
}

static void forget_node(struct cloud *cloud, uint32_t place)
{
    const struct cloud_plan *plan = cloud->plan;

    cloud->detector->view[place] = (struct node_view){0};
    cluster_clock_hear(cloud, place, NULL, env_now(cloud->env));
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (plan->devices[i].node == plan->nodes[place].id)
            cloud->detector->up[plan->devices[i].id] = false;
}

static int connect_node(struct cloud *cloud, const Rs__ClusterNode *record, struct error *err)
{
    if (record->id == cloud->plan->node_id || !cloud->tcp)
        return 0;
    int rc = rpc_tcp_set_peer(cloud->tcp, record->id, record->address);
    return rc ? error_set(err, rc, "node %u at %s: %s", record->id, record->address, error_text(rc)) : 0;
}

static int place_node(struct cloud *cloud, const Rs__ClusterNode *record, struct error *err)
{
    struct cloud_plan *plan = cloud->growing;
    struct cloud_node *node = vacant_node(plan);

    if (!node)
        return error_set(err, -E_LIMIT, "more than %d nodes", CLOUD_NODES_MAX);
    int rc = connect_node(cloud, record, err);
    if (rc)
        return rc;
    uint32_t place = (uint32_t)(node - plan->nodes);
    bool reused = place < plan->node_count;
    if (reused)
        forget_node(cloud, place);
    *node = (struct cloud_node){.id = record->id, .address = record->address, .record = record};
    plan->node_count += !reused;
    log_info("cloud.member", "node=%u address=%s", record->id, record->address);
    return cloud->detector->watching && !reused ? cloud_devices_watch_node(cloud, place) : 0;
}

static void follow_domains(struct cloud_plan *plan, const Rs__ClusterNode *record)
{
    for (struct cloud_device *drive = plan->devices; drive < plan->devices + plan->device_count; drive++) {
        if (drive->node != record->id)
            continue;
        drive->zone = record->zone;
        drive->host = record->host;
    }
}

/* This node's own address stays the one that it listens on: node_address.h. */
static int follow_address(struct cloud *cloud, struct cloud_node *node, struct error *err)
{
    const Rs__ClusterNode *record = node->record;

    if (record->left || node->id == cloud->plan->node_id || !cloud->tcp ||
        strcmp(node->address, record->address) == 0)
        return 0;
    node->address = record->address;
    log_info("cloud.member", "node=%u address=%s", record->id, record->address);
    return connect_node(cloud, record, err);
}

/* RPC stays open, since it refuses each call and tells the node why. A stream is checked only when it opens. */
static bool outlasts_removal(const void *record, struct x509_st *peer, bool is_rpc)
{
    struct rpc_credential credential;

    return is_rpc || !ca_credential(peer, 0, &credential) ||
           credential.node != ((const Rs__ClusterNode *)record)->id;
}

int roster_take_node(struct cloud *cloud, struct slice value, bool *ret_joined, struct error *err)
{
    struct cloud_plan *plan = cloud->growing;
    const Rs__ClusterNode *record = keep_node(cloud, value);

    *ret_joined = false;
    if (!record)
        return error_set(err, -E_CORRUPT, "the record of a node can't be read");
    task_exclusive();
    access_note(cloud, record);
    for (struct cloud_node *node = plan->nodes; node < plan->nodes + plan->node_count; node++) {
        if (node->id != record->id)
            continue;
        node->record = record;
        follow_domains(plan, record);
        if (!record->left) {
            node->departure = 0;
        } else if (!node->departure) {
            node->departure = ++cloud->members->departures;
            conn_members_sift(outlasts_removal, record);
        }
        return follow_address(cloud, node, err);
    }
    *ret_joined = !record->left;
    return record->left ? 0 : place_node(cloud, record, err);
}

/* --- Drives. --- */

static const Rs__ClusterDevice *keep_drive(struct cloud *cloud, struct slice value)
{
    const Rs__ClusterDevice *kept = NULL;
    struct arena scratch;

    arena_init(&scratch, ARENA_LIMIT_DEFAULT);
    const Rs__ClusterDevice *read = record_unpack(&scratch, &rs__cluster_device__descriptor, value);
    if (read && read->id < RING_NONE && read->slot <= RING_NONE)
        kept = keep(cloud, &scratch, cloud->members->drive[read->id], &read->base);
    arena_done(&scratch);
    return kept;
}

static void update_left(struct cloud *cloud, struct cloud_device *drive)
{
    bool left = cloud_drive_gone(cloud, drive->id);

    if (left && !drive->left)
        drive->departure = ++cloud->members->departures;
    drive->left = left;
    /* Nobody asks such a drive again. Repair would wait for it to send its fragments. */
    if (left)
        cloud->detector->up[drive->id] = cloud->detector->full[drive->id] = false;
}

int roster_note_drive(struct cloud *cloud, struct slice value, uint16_t *ret_id, struct error *err)
{
    struct cloud_plan *plan = cloud->growing;
    const Rs__ClusterDevice *record = keep_drive(cloud, value);

    if (!record)
        return error_set(err, -E_CORRUPT, "the record of a drive can't be read");
    *ret_id = (uint16_t)record->id;
    if (record == cloud->members->drive[record->id])
        return 0;
    task_exclusive();
    cloud->members->drive[record->id] = record;
    if (record->slot && cloud->members->last_in_slot[record->slot] < record->id)
        cloud->members->last_in_slot[record->slot] = (uint16_t)record->id;
    for (struct cloud_device *drive = plan->devices; drive < plan->devices + plan->device_count; drive++)
        if (drive->id == record->id || cloud_slot(drive) == record->slot)
            update_left(cloud, drive);
    return 0;
}

/* A replaced drive that a ring lists has yet to be swapped for its successor, or rebuilt. */
static bool needs_place(const struct cloud *cloud, const Rs__ClusterDevice *record)
{
    struct named_ring named;

    if (!cloud_drive_gone(cloud, (uint16_t)record->id))
        return true;
    for (uint32_t i = 0; !record->left && cloud_ring_at(cloud, i, &named); i++)
        if (ring_device(named.ring, (uint16_t)record->id))
            return true;
    return false;
}

/* Tasks of a drive that was opened here refer to its place, and a configured drive describes its successors. */
static bool may_vacate(const struct cloud *cloud, const struct cloud_device *drive)
{
    const struct cloud_plan *plan = cloud->plan;
    const Rs__ClusterDevice *record = cloud->members->drive[drive->id];

    if (drive->node == plan->node_id || cloud->drives->loop[drive - plan->devices])
        return false;
    return record && (plan->stored || drive->slot) && !needs_place(cloud, record);
}

/* An unused place, or that of the drive that left first. NULL: there is none. */
static struct cloud_device *vacant_drive(struct cloud *cloud)
{
    struct cloud_plan *plan = cloud->growing;
    struct cloud_device *oldest = NULL;

    if (plan->device_count < CLOUD_DEVICES_MAX)
        return &plan->devices[plan->device_count++];
    for (struct cloud_device *drive = plan->devices; drive < plan->devices + plan->device_count; drive++)
        if ((!oldest || drive->departure < oldest->departure) && may_vacate(cloud, drive))
            oldest = drive;
    if (!oldest)
        return NULL;
    cloud->detector->up[oldest->id] = false;
    memset(&cloud->detector->room[oldest - plan->devices], 0, sizeof cloud->detector->room[0]);
    return oldest;
}

/* False: its node is not present, or the configuration does not list the first drive of its slot. */
static bool describe(const struct cloud *cloud, const Rs__ClusterDevice *record, struct cloud_device *ret)
{
    const Rs__ClusterNode *node = access_record(cloud, record->node);
    const struct cloud_device *first = NULL;

    if (!cloud->plan->stored && record->slot)
        first = cloud_find_device(cloud, (uint16_t)(record->slot - 1));
    if (first)
        *ret = *first;
    else if (node && !node->left)
        *ret = (struct cloud_device){.region = node->region,
                                     .zone = node->zone,
                                     .host = node->host,
                                     .weight = record->weight,
                                     .path = record->path};
    else
        return false;
    ret->id = (uint16_t)record->id;
    ret->node = record->node;
    ret->slot = record->slot;
    ret->size_bytes = record->size_bytes;
    ret->drive_class = drive_class_check(record->drive_class, NULL) == 0 ? record->drive_class : NULL;
    ret->left = false;
    return true;
}

/* The index of a lost drive is open until the process ends, at the same path as that of the new one. */
static bool is_taken(const struct cloud *cloud, uint32_t place)
{
    const struct cloud_device *drives = cloud->plan->devices;

    for (uint32_t i = 0; i < cloud->plan->device_count; i++)
        if (i != place && cloud->drives->device[i] && cloud_slot(&drives[i]) == cloud_slot(&drives[place]))
            return true;
    return false;
}

int roster_place_drive(struct cloud *cloud, uint16_t id, struct error *err)
{
    struct cloud_plan *plan = cloud->growing;
    const Rs__ClusterDevice *record = cloud->members->drive[id];
    const struct cloud_device *known = cloud_find_device(cloud, id);
    struct cloud_device *drive = known ? &plan->devices[known - plan->devices] : NULL;
    struct cloud_device described;

    task_exclusive();
    if (drive)
        drive->weight = record->left ? 0 : record->weight;
    if (drive && (drive->node == record->node || !plan->stored)) /* Else it was carried to another node. */
        return 0;
    if (!needs_place(cloud, record) || !describe(cloud, record, &described))
        return 0;
    if (!drive)
        drive = vacant_drive(cloud);
    if (!drive)
        return error_set(err, -E_LIMIT, "this process tracks %d drives; reload the node", CLOUD_DEVICES_MAX);
    uint32_t place = (uint32_t)(drive - plan->devices);
    *drive = described;
    cloud->detector->out[place][0] = '\0';
    update_left(cloud, drive);
    if (drive->left)
        return 0;
    log_info("cloud.member", "device=%u node=%u path=\"%s\"", id, record->node, record->path);
    if (!cloud->operable || record->node != plan->node_id || is_taken(cloud, place))
        return 0;
    return cloud->upcalls->drive_added(cloud, place);
}

int roster_place_drives(struct cloud *cloud, struct error *err)
{
    int rc = 0;

    for (uint32_t id = 0; id < RING_NONE && rc == 0; id++)
        if (cloud->members->drive[id])
            rc = roster_place_drive(cloud, (uint16_t)id, err);
    return rc;
}
