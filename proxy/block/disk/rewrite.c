/* Defragments a resting disk: rewrites scattered blocks in their order.
 *
 * A moved block is no longer shared, so blocks that a snapshot or parent has stay where they are. */
#include "base/counter.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_blocks_defragmented, "Blocks of resting virtual disks that were rewritten in their order.");

enum {
    RUNS_MAX = 10,           /* In one MiB. Erasure coding cuts a MiB into up to four more reads. */
    UNORDERED_PART = 256,    /* A pass is due after writes of this fraction of the data, ... */
    UNORDERED_DEAD_PART = 32 /* ... and of the garbage that is always allowed. */
};

bool defragment_wanted(struct disk_service *s, const struct head *head, const struct head_usage *usage)
{
    if (head->snapshot_count || head->dying || !usage->measured)
        return false;
    if (usage->unordered <= usage->needed / UNORDERED_PART ||
        usage->unordered <= s->o.limits.dead_blocks / UNORDERED_DEAD_PART)
        return false;
    if (!wear_allows_moves(s, usage, usage->needed < WINDOW_BLOCKS ? usage->needed : WINDOW_BLOCKS))
        return false;
    struct room room = space_room_of(s, head->policy);
    uint64_t step = usage->needed < MOVES_MAX ? usage->needed : MOVES_MAX;
    /* Moves make garbage. Within the margin, the recycle bin and backups would give up data for that. */
    if (room.near_margin)
        return false;
    /* A step's segment may go to the fullest drive, before anything is freed. */
    if (room.outage_fragments || room.even < 4 * step * BLOCK_BYTES)
        return false;
    return room.writable > 2 * (uint64_t)s->o.limits.draft_blocks * BLOCK_BYTES;
}

/* A block that is still in a draft is left to the next pass. */
static bool is_own(const struct disk *disk, uint64_t place)
{
    return place_stored(place) && place_segment(place) / GROUP_SEGMENTS >= disk->head.own_group &&
           !draft_find(disk, place_segment(place));
}

/* Blocks that follow each other in a segment are fetched together, also across holes of the disk. */
static uint32_t count_runs(const struct disk *disk, const uint64_t *places)
{
    uint64_t expected = 0;
    uint32_t runs = 0;

    for (uint32_t i = 0; i < WINDOW_BLOCKS; i++) {
        if (!is_own(disk, places[i]))
            continue;
        runs += places[i] != expected;
        expected = places[i] + 1;
    }
    return runs;
}

WAITS static int find_scattered(struct disk *disk, uint64_t leaf, struct moves *m, struct error *err)
{
    uint64_t places[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];
    int rc = 0;

    if (leaf > disk->cleaner.unpaid_leaf)
        return 0;
    for (uint64_t at = leaf * NODE_SPOTS; at < (leaf + 1) * NODE_SPOTS && rc == 0; at += WINDOW_BLOCKS) {
        rc = map_look(disk, at, WINDOW_BLOCKS, places, sums, err);
        if (rc || count_runs(disk, places) <= RUNS_MAX)
            continue;
        /* defragment_wanted() has allowed the first window, so each step makes progress. */
        if (m->count && !wear_allows_moves(disk->service, &disk->usage, m->count + WINDOW_BLOCKS)) {
            disk->cleaner.unpaid_leaf = leaf;
            return 0;
        }
        for (uint32_t i = 0; i < WINDOW_BLOCKS && rc == 0; i++)
            if (is_own(disk, places[i]))
                rc = moves_add(m, at + i, places[i], sums[i]);
    }
    return rc;
}

static bool may_go_on(const struct disk *disk)
{
    return disk->cleaner.resting && !disk->holds && !clean_interrupted(disk) &&
           defragment_wanted(disk->service, &disk->head, &disk->usage) &&
           !clean_wanted(disk->service, &disk->head, &disk->usage, false);
}

int defragment(struct disk *disk, struct error *err)
{
    struct cleaner *c = &disk->cleaner;
    struct defragment_pass *pass = &disk->usage.pass;
    uint64_t leaves = map_leaves(disk->head.view.size);

    c->round_rests = true;
    c->changed_before = disk->usage.changed;
    if (pass->leaf == 0) {
        pass->unordered = disk->usage.unordered;
        int rc = disk_pack(disk, false);
        if (rc)
            return error_set(err, rc, "%s", error_text(rc));
    }
    while (pass->leaf < leaves) {
        uint64_t before = disk->usage.changed, leaf = pass->leaf;

        c->unpaid_leaf = UINT64_MAX;
        int rc = may_go_on(disk) ? moves_from_leaves(disk, find_scattered, &leaf, leaves, err) : -EAGAIN;

        if (rc == -EAGAIN)
            c->not_before = env_now(disk->service->env) + (disk->holds ? NS_PER_S : 0);
        if (rc)
            return rc == -EAGAIN ? 0 : rc;
        uint64_t moved = disk->usage.changed - before;
        pass->leaf = leaf < c->unpaid_leaf ? leaf : c->unpaid_leaf;
        c->freed += moved > 0;
        counter_add(disk_blocks_defragmented, moved);
        rc = task_yield(); /* A step over cached leaves that moves nothing has not waited. */
        if (rc)
            return rc;
    }
    pass->leaf = 0;
    wear_note_defragmented(disk, pass->unordered);
    return 0;
}
