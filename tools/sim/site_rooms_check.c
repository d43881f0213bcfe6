/* tools/sim/site_rooms_check.c - judges two rooms by what their clients get, and by what their drives hold. */
#include <stdio.h>
#include <stdlib.h>

#include "storage/blob/blob_store_private.h"
#include "tools/sim/kv_sim.h"
#include "tools/sim/site_rooms.h"

enum {
    BLOB_BYTES = 2 * ROW_INLINE_MAX,
    LARGE_BYTES = 2 * REPLICA_CHUNK_BYTES,
    BESIDES_BYTES = 64 * 1024, /* What guests and other clients may send meanwhile. */
    HANG_MS = 400,             /* Too short for anybody to take a room for lost. */
    COPIES_IN_A_ROOM = 2
};

static bool is_on(const struct site *site, enum rooms_place place)
{
    for (uint32_t id = SITE_FIRST; id <= site->shape.nodes; id++)
        if (place_of(site, id) == place && site->node[id].process && !site->node[id].loop->frozen)
            return true;
    return false;
}

bool rooms_are_linked(const struct rooms_run *run, enum rooms_place a, enum rooms_place b)
{
    return is_on(&run->base.site, a) && is_on(&run->base.site, b) && !run->cut[a][b] && !run->cut[b][a];
}

uint32_t rooms_node_in(struct rooms_run *run, enum rooms_place place)
{
    struct site *site = &run->base.site;
    uint32_t count = site->shape.nodes - 1, first = (uint32_t)rng_below(&site->sim.rng, count);

    for (uint32_t i = 0; i < count; i++) {
        uint32_t id = SITE_FIRST + (first + i) % count;

        if (place_of(site, id) == place && site_serves(site, id))
            return id;
    }
    return 0;
}

/* Rows alone are safe in either room, since the witness has them. */
void rooms_note_write(struct site_run *base, uint32_t node, uint32_t number, int64_t began)
{
    struct rooms_run *run = (struct rooms_run *)base;
    enum rooms_place room = place_of(&base->site, node);

    if (!run->apart_since || began < run->apart_since || base->object[number].size <= ROW_INLINE_MAX)
        return;
    if (run->leader != PLACES && run->leader != room)
        sim_fail(&base->site.sim, "both rooms have stored a blob while they were apart");
    run->leader = room;
}

/* --- What the drives hold. --- */

struct census {
    uint32_t number;
    uint32_t copies[PLACES]; /* Whole ones. */
    bool has_blob;
};

static bool holds_copy(const struct site_node *node, uint32_t drive, const Rs__Extent *extent,
                       uint8_t fragment)
{
    struct chunk_id id = {.fragment = fragment};
    uint8_t key[INDEX_KEY_BYTES];
    char path[32];

    snprintf(path, sizeof path, "srv/%c/index", 'a' + drive);
    memcpy(id.blob, extent->blob.data, BLOB_ID_BYTES);
    for (; (uint64_t)id.segment * extent->unit < extent->size; id.segment++) {
        index_key(&id, key);
        if (!kv_sim_has(node->disk, path, slice_of(key, sizeof key)))
            return false;
    }
    return true;
}

WAITS static int count_copies(struct cloud *cloud, void *arg)
{
    const struct site *site = &site_run_of(cloud)->site;
    struct census *census = arg;
    struct object object;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = site_look_up(cloud, census->number, &arena, &object, &(struct error){0});
    census->has_blob = rc == 0 && object.value->n_extents;
    for (uint32_t id = SITE_FIRST; census->has_blob && id <= site->shape.nodes; id++)
        for (uint32_t drive = 0; drive < site->shape.drives[id]; drive++)
            for (uint8_t fragment = 0; fragment < (uint8_t)(ROOMS * COPIES_IN_A_ROOM); fragment++)
                census->copies[place_of(site, id)] +=
                    holds_copy(&site->node[id], drive, object.value->extents[0], fragment);
    arena_done(&arena);
    return rc;
}

void rooms_check_copy(struct rooms_run *run, uint32_t number, const char *when)
{
    struct site *site = &run->base.site;
    struct census census = {.number = number};

    if (!run->base.object[number].acknowledged)
        return;
    if (site_call(site, rooms_node_in(run, ROOM_A), count_copies, &census))
        sim_fail(&site->sim, "%s, object %u cannot be looked up", when, number);
    else if (census.has_blob && !(census.copies[ROOM_A] && census.copies[ROOM_B]))
        sim_fail(&site->sim, "%s, object %u is in one room only", when, number);
}

WAITS static int look_at_witness(struct cloud *cloud, void *unused)
{
    struct device *drive = cloud->drives->device[cloud->plan->device_count - 1];
    struct blob_usage usage;
    uint8_t(*disks)[DISK_ID_BYTES] = NULL;
    uint32_t journals = 0;
    int rc = disk_log_list(drive->disk_log, &disks, &journals);

    (void)unused;
    free(disks);
    blob_store_usage(drive->blobs, &usage);
    return rc || journals || usage.live_bytes || usage.dead_bytes ? -EEXIST : 0;
}

void rooms_check_witness(struct rooms_run *run)
{
    struct site *site = &run->base.site;

    if (site_call(site, rooms_node_in(run, WITNESS), look_at_witness, NULL))
        sim_fail(&site->sim, "the witness holds a blob or a volume's journal");
}

/* --- What a sound cloud costs. --- */

static uint64_t count_bytes_between_rooms(const struct site *site)
{
    uint64_t bytes = 0;

    for (uint32_t from = SITE_FIRST; from <= site->shape.nodes; from++)
        for (uint32_t to = SITE_FIRST; to <= site->shape.nodes; to++)
            bytes += place_of(site, from) + place_of(site, to) == ROOM_A + ROOM_B
                         ? site->net.payload[from][to]
                         : 0;
    return bytes;
}

static void check_bytes(struct rooms_run *run, enum rooms_place writes, enum rooms_place reads)
{
    struct site *site = &run->base.site;
    struct site_write write = {.size = LARGE_BYTES};
    uint64_t before = count_bytes_between_rooms(site);

    if (site_call(site, rooms_node_in(run, writes), site_write, &write))
        sim_fail(&site->sim, "a sound cloud refuses a large object");
    uint64_t written = count_bytes_between_rooms(site);
    if (written - before > LARGE_BYTES + LARGE_BYTES / 10 + BESIDES_BYTES)
        sim_fail(&site->sim, "an object of %d bytes sent %llu between the rooms", LARGE_BYTES,
                 (unsigned long long)(written - before));
    if (site_call(site, rooms_node_in(run, reads), site_read, &write.number) ||
        count_bytes_between_rooms(site) - written > LARGE_BYTES / 10 + BESIDES_BYTES)
        sim_fail(&site->sim, "a large object was not read within its reader's room");
}

static void freeze_place(struct site *site, enum rooms_place place, bool frozen)
{
    for (uint32_t id = SITE_FIRST; id <= site->shape.nodes; id++)
        if (place_of(site, id) == place)
            site_freeze(site, id, frozen);
}

/* Is a small object acknowledged while that place hangs? */
static bool writes_without(struct rooms_run *run, enum rooms_place writes, enum rooms_place hangs)
{
    struct site *site = &run->base.site;
    struct site_write write = {.size = 1};

    freeze_place(site, hangs, true);
    site_write_begin(site, rooms_node_in(run, writes), &write);
    sim_run_until(&site->sim, site->sim.now + HANG_MS * NS_PER_MS);
    bool early = write.done;
    freeze_place(site, hangs, false);
    sim_run_while(&site->sim, &write.done, TASK_FOREVER);
    return early && write.rc == 0;
}

void rooms_check_costs(struct rooms_run *run)
{
    struct sim *sim = &run->base.site.sim;
    enum rooms_place room = (enum rooms_place)rng_below(&sim->rng, ROOMS);

    check_bytes(run, room, (enum rooms_place)rng_below(&sim->rng, ROOMS));
    if (!sim_failed(sim) && !writes_without(run, room, WITNESS))
        sim_fail(sim, "a write waits for the witness, although both rooms are up");
    if (!sim_failed(sim) && writes_without(run, room, !room))
        sim_fail(sim, "a write was acknowledged in one room, although both are up");
}

/* --- Who goes on. --- */

static bool goes_on(struct rooms_run *run, enum rooms_place room)
{
    struct site *site = &run->base.site;
    struct site_write write = {.size = BLOB_BYTES};
    uint32_t node = rooms_node_in(run, room);

    if (!node || !readiness_ready(&site->node[node].process->cloud) ||
        site_call(site, node, site_write, &write))
        return false;
    struct census census = {.number = write.number};
    if (site_call(site, node, count_copies, &census) || census.copies[room] != COPIES_IN_A_ROOM)
        sim_fail(&site->sim, "room %u keeps %u copies of a new object", room + 1, census.copies[room]);
    if (site_call(site, node, site_read_all, &(uint32_t){run->base.objects}))
        sim_fail(&site->sim, "room %u goes on, and cannot read everything", room + 1);
    return true;
}

enum rooms_place rooms_check_service(struct rooms_run *run)
{
    struct site *site = &run->base.site;
    uint32_t holder = site_address_holder(site);
    bool on[PLACES] = {goes_on(run, ROOM_A), goes_on(run, ROOM_B)};
    int wanted = rooms_are_linked(run, ROOM_A, WITNESS) || rooms_are_linked(run, ROOM_B, WITNESS);

    if (rooms_are_linked(run, ROOM_A, ROOM_B))
        wanted = ROOMS;
    if (on[ROOM_A] + on[ROOM_B] != wanted)
        sim_fail(&site->sim, "%d rooms go on, and %d should", on[ROOM_A] + on[ROOM_B], wanted);
    if (wanted && !(holder && on[place_of(site, holder)]))
        sim_fail(&site->sim, "no room that goes on has the public address");
    if (wanted == 0)
        return PLACES;
    return on[ROOM_A] ? ROOM_A : ROOM_B;
}
