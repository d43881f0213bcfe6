/* cluster/rooms.c - see rooms.h. */
#include "cluster/rooms.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/log_event.h"
#include "base/mutant.h"

enum {
    HEARS_JUDGED = 1 << ROOMS, /* Below it, a bit for each room. */
    HEAR_ALL_MS = 3000,        /* A process that has just started has heard nobody yet. */
    FRESH_MS = 2500            /* Of a node's status, which comes every second. */
};
#define PARTED " parted\n"
#define REUNITED " reunited\n"

static const Rs__ClusterNode *present(const struct cloud *cloud, uint32_t node)
{
    const Rs__ClusterNode *record = node <= NODE_ID_MAX ? cloud->members->node[node] : NULL;

    return record && !record->left ? record : NULL;
}

const struct cloud_node *rooms_witness(const struct cloud_plan *plan)
{
    for (const struct cloud_node *node = plan->nodes; node < plan->nodes + plan->node_count; node++)
        if (node_is_witness(node->record) && !node->record->left)
            return node;
    return NULL;
}

bool rooms_is_witness(const struct cloud *cloud)
{
    return node_is_witness(present(cloud, cloud->plan->node_id));
}

uint32_t rooms_zone_of(void *cloud, uint32_t node)
{
    const Rs__ClusterNode *record = present(cloud, node);

    return record ? record->region << 16 | record->zone : 0;
}

/* ROOM_NONE: the zone is no room. */
static uint32_t room_of(const struct cloud *cloud, uint32_t zone)
{
    const struct rooms *known = &cloud->rooms->known;
    uint32_t room = 0;

    while (room < ROOMS && !(zone && known->zone[room] == zone))
        room++;
    return room;
}

uint32_t rooms_vote_weight(const struct cloud *cloud, const Rs__ClusterNode *voter,
                           bool (*is_voter)(const struct cloud_node *node))
{
    uint32_t voters[ROOMS + 1] = {0}, room = room_of(cloud, voter->zone);

    if (room == ROOM_NONE || named_mutant("room-votes-equal"))
        return 1;
    for (uint32_t i = 0; i < cloud->plan->node_count; i++)
        if (is_voter(&cloud->plan->nodes[i]))
            voters[room_of(cloud, cloud->plan->nodes[i].record->zone)]++;
    return voters[!room] ? voters[!room] : 1;
}

/* 0 for a drive that holds no data of that ring in the zone. */
static uint64_t bytes_in_room(const struct cloud *cloud, const struct ring *ring, uint32_t zone,
                              uint32_t place)
{
    const struct cloud_device *drive = &cloud->plan->devices[place];
    const struct ring_device *listed = ring ? ring_device(ring, drive->id) : NULL;

    if (drive->left || drive->zone != zone || !listed || listed->weight == 0)
        return 0;
    return cloud->detector->room[place].total_bytes ?: drive->size_bytes;
}

uint64_t rooms_usable_bytes(const struct cloud *cloud, uint32_t zone)
{
    const struct cloud_plan *plan = cloud->plan;
    const struct policy *policy = plan->policies;
    uint64_t total = 0, largest_drive = 0, largest_host = 0;

    while (!policy->is_default)
        policy++;
    const struct ring *ring = cloud->directory.ring(cloud->directory.ctx, policy->index);
    for (uint32_t i = 0; i < plan->device_count; i++) {
        uint64_t drive = bytes_in_room(cloud, ring, zone, i), host = 0;

        for (uint32_t k = i; drive && k < plan->device_count; k++)
            if (strcmp(plan->devices[k].host, plan->devices[i].host) == 0)
                host += bytes_in_room(cloud, ring, zone, k);
        total += drive;
        largest_drive = drive > largest_drive ? drive : largest_drive;
        largest_host = host > largest_host ? host : largest_host;
    }
    uint64_t others = total - (largest_host < total ? largest_host : largest_drive);
    return 2 * others < total ? 2 * others : total;
}

/* --- The status. --- */

void rooms_tell(const struct cloud *cloud, Rs__NodeStatusReply *status)
{
    const struct cloud_rooms *r = cloud->rooms;

    status->rooms_heard = r->hears;
    if (rooms_is_witness(cloud) && r->recalled && r->verdict.out != ROOM_NONE)
        status->room_out = r->known.zone[r->verdict.out];
    status->rooms_united = rooms_is_witness(cloud) && r->united;
}

static void take_verdict(struct cloud *cloud, uint32_t zone, int64_t asked_at)
{
    struct rooms *known = &cloud->rooms->known;

    if (known->out != zone)
        known->out_until = 0; /* Another loop may read between the two stores. */
    known->out = zone;
    known->out_until = asked_at + VERDICT_HOLDS_S * NS_PER_S;
}

void rooms_hear(struct cloud *cloud, uint32_t place, const Rs__NodeStatusReply *status, int64_t asked_at)
{
    cloud->detector->view[place].rooms_heard = status->rooms_heard;
    if (!node_is_witness(cloud->plan->nodes[place].record))
        return;
    take_verdict(cloud, status->room_out, asked_at);
    cloud->rooms->united = status->rooms_united;
}

/* --- The witness. --- */

void rooms_verdict_format(uint32_t zone, bool parted, char ret[VERDICT_TEXT_MAX])
{
    snprintf(ret, VERDICT_TEXT_MAX, "%u%s", zone, parted ? PARTED : REUNITED);
}

bool rooms_verdict_parse(struct slice text, uint32_t *ret_zone, bool *ret_parted)
{
    const uint8_t *space = text.size ? memchr(text.data, ' ', text.size) : NULL;
    uint64_t zone;

    if (!space)
        return false;
    size_t digits = (size_t)(space - text.data);
    if (!slice_u64(slice_of(text.data, digits), &zone) || zone >= RING_WITNESS_ZONE)
        return false;
    *ret_zone = (uint32_t)zone;
    *ret_parted = slice_is(slice_from(text, digits), PARTED);
    return *ret_parted || slice_is(slice_from(text, digits), REUNITED);
}

/* Without a readable file, the witness only loses its preference for the room with the newer data. */
WAITS static void recall(struct cloud *cloud)
{
    uint8_t *bytes = NULL;
    size_t size = 0;
    uint32_t zone = 0;
    bool parted = false;

    if (cloud_read_file(cloud, ROOMS_VERDICT_FILE, &bytes, &size) ||
        !rooms_verdict_parse(slice_of(bytes, size), &zone, &parted))
        zone = 0;
    free(bytes);
    cloud->rooms->verdict = room_verdict_begin(room_of(cloud, zone), parted, env_now(cloud->env));
    cloud->rooms->recalled = true;
}

static void gather_reports(const struct cloud *cloud, struct room_report ret[ROOMS])
{
    int64_t now = env_now(cloud->env);

    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const Rs__ClusterNode *record = present(cloud, cloud->plan->nodes[i].id);
        const struct node_view *view = &cloud->detector->view[i];
        uint32_t room = record ? room_of(cloud, record->zone) : ROOM_NONE;

        if (room == ROOM_NONE)
            continue;
        bool heard = view->up && now - view->heard < FRESH_MS * NS_PER_MS && view->rooms_heard & HEARS_JUDGED;
        ret[room].heard += heard;
        ret[room].apart += heard && !(view->rooms_heard >> !room & 1);
        ret[room].absent += !heard && cloud_drive_count(cloud->plan, record->id);
        ret[room].has_drives = cloud->rooms->hears >> room & 1;
    }
}

/* A verdict is stored before it is told. A full or failing SSD must not keep a room from going on, though. */
WAITS static void judge(struct cloud *cloud)
{
    struct cloud_rooms *r = cloud->rooms;
    struct room_report report[ROOMS] = {{0}};
    struct room_verdict next = r->verdict;
    char text[VERDICT_TEXT_MAX];

    gather_reports(cloud, report);
    room_verdict_review(&next, report, env_now(cloud->env));
    if (next.last_out != r->verdict.last_out || next.parted != r->verdict.parted) {
        r->verdict.out = ROOM_NONE;
        rooms_verdict_format(r->known.zone[next.last_out], next.parted, text);
        (void)cloud_write_file(cloud, ROOMS_VERDICT_FILE, text, NULL); /* It tells health of a failure. */
    }
    r->verdict = next;
    r->united = !next.parted && r->members_answer && report[0].heard && report[1].heard;
    take_verdict(cloud, next.out == ROOM_NONE ? 0 : r->known.zone[next.out], env_now(cloud->env));
}

/* --- Every node. --- */

static void follow_ring(struct cloud *cloud)
{
    struct cloud_rooms *r = cloud->rooms;
    const struct ring *ring = cloud_index_ring(cloud, cloud_root_replicas(cloud->plan));
    const Rs__ClusterNode *own = present(cloud, cloud->plan->node_id);
    uint32_t zone[ROOMS] = {0};

    r->known.own = own ? own->zone : 0;
    if (!ring || ring_epoch(ring) == r->ring_epoch)
        return;
    r->ring_epoch = ring_epoch(ring);
    ring_find_rooms(ring, zone);
    r->known.zone[1] = zone[1];
    r->known.zone[0] = zone[0];
}

static uint32_t find_rooms_heard(const struct cloud *cloud)
{
    uint32_t heard = HEARS_JUDGED;

    if (!rooms_exist(&cloud->rooms->known) ||
        env_now(cloud->env) - cloud->operable_since < HEAR_ALL_MS * NS_PER_MS)
        return 0;
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];
        uint32_t room = room_of(cloud, drive->zone);

        if (room != ROOM_NONE && !drive->left && cloud->directory.device_up(cloud->directory.ctx, drive->id))
            heard |= UINT32_C(1) << room;
    }
    return heard;
}

/* Through the witness, a sidelined node might still reach the control store. It would then renew its lease
 * and keep its servers, whose disks it cannot write. */
static void sideline(struct cloud *cloud, uint32_t out)
{
    struct cloud_rooms *r = cloud->rooms;

    r->sidelined = out && out == r->known.own && !(r->hears >> !room_of(cloud, out) & 1) &&
                   !named_mutant("room-not-sidelined");
    control_refuse_writes(cloud->control, r->sidelined);
}

static void log_verdict(const struct cloud *cloud, uint32_t before, uint32_t out)
{
    if (out)
        log_warn("room.out", "zone=%u own=%s", out, cloud->rooms->sidelined ? "yes" : "no");
    else
        log_info("room.in", "zone=%u", before);
}

void rooms_review(struct cloud *cloud)
{
    struct cloud_rooms *r = cloud->rooms;

    if (!cloud->operable || cloud->stopping)
        return;
    follow_ring(cloud);
    r->hears = find_rooms_heard(cloud);
    r->known.silent = r->hears && r->hears != 2 * HEARS_JUDGED - 1;
    if (r->hears && rooms_is_witness(cloud) && !r->saving) {
        r->saving = true;
        if (!r->recalled)
            recall(cloud);
        judge(cloud);
        r->saving = false;
    }
    if (named_mutant("room-without-witness") && r->known.silent)
        take_verdict(cloud, r->known.zone[r->hears & 1], env_now(cloud->env));
    uint32_t out = rooms_out(&r->known, env_now(cloud->env)), before = r->acted_out;
    sideline(cloud, out);
    if (out || before)
        r->known.was_out_at = env_now(cloud->env);
    if (out == before)
        return;
    r->acted_out = out;
    log_verdict(cloud, before, out);
    cloud->upcalls->index_ring_changed(cloud); /* Idle disks spread their journals again. */
}
