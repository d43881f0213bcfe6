/* proxy/block/disk/reclaim_blocks.c - frees what a scan found to be garbage, the cheapest first.
 *
 * A *victim* is a segment's own blob, or a bundle. The victims of one group are replaced together, by one bundle
 * of their needed blocks. No step needs a checkpoint or the journals, so cleaning goes on when the drives are full. */
#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/mutant.h"
#include "proxy/block/disk/scan/scan.h"
#include "storage/blob/blob_outage.h"

COUNTER(disk_segments_cleared, "Segments and bundles of virtual disks that the cleaner freed.");

enum {
    BUNDLE_ROOM_PART = 8,  /* A bundle takes at most this fraction of the room, ... */
    SMALLEST_PART = 16,    /* ... but shrinks no further than to this fraction of a draft. */
    STEP_BLOCKS_MIN = 16,  /* In less than a stripe, padded segments could not be merged. */
    FREEING_MS = 400,      /* Drives take up to this long to free what was deleted. */
    FREEING_ROOM_PART = 2, /* The copies made meanwhile take at most this fraction of the room. */
    STEP_MS_MAX = 400,
    SMALL_PART = 8, /* A bundle below this fraction of a full one joins the next of its group. */
    COUNTED_AT_ONCE = 128,
    FAILURES_MAX = 8
};

struct victim {
    struct scan_group *group;
    uint64_t segments; /* Bits. */
    uint32_t stored, needed;
    uint32_t order; /* Decides ties, so that a simulation repeats. */
    bool chosen;
    bool grows;  /* In an outage, its bundle would take more of the drives in service than it does. */
    bool merges; /* It has much padding, which it would share with others of its group in one bundle. */
};

struct victims {
    struct victim *victim; /* Those of a group are together. */
    struct victim **cheapest;
    uint32_t count;
    uint64_t estimated_needed, estimated_garbage; /* In the blobs that the scan left out. */
};

/* --- What there is. --- */

static const struct bundle_entry *entry_of(const struct scan_group *g, uint32_t slot)
{
    return g->bundles && g->bundles->entry[slot].kept ? &g->bundles->entry[slot] : NULL;
}

/* A deleted snapshot whose clones could not be asked names blocks that an earlier scan has dropped. */
static void limit_to_kept(struct scan_segment *s, const struct bundle_entry *entry)
{
    for (uint32_t i = 0; s->needed && i < (s->blocks + 7U) / 8; i++)
        s->needed[i] &= i < entry->kept_bytes ? entry->kept[i] : 0;
}

static uint32_t garbage_of(const struct victim *v)
{
    return v->stored > v->needed ? v->stored - v->needed : 0;
}

/* Blobs that were not marked are no victims. */
static void remove_estimated(struct victims *v, uint32_t first)
{
    uint32_t kept = first;

    for (uint32_t i = first; i < v->count; i++) {
        struct victim *next = &v->victim[i];

        if (!(next->segments & next->group->estimated)) {
            v->victim[kept++] = *next;
            continue;
        }
        for (uint64_t left = next->segments; left; left &= left - 1)
            next->needed += scan_estimate_needed(&next->group->segment[__builtin_ctzll(left)]);
        v->estimated_needed += next->needed;
        v->estimated_garbage += garbage_of(next);
    }
    v->count = kept;
}

static void add_group(struct victims *v, struct scan_group *g)
{
    struct victim *bundle = &v->victim[v->count];

    for (uint32_t i = 0; g->bundles && i < g->bundles->count; i++)
        v->victim[v->count++] =
            (struct victim){.group = g, .stored = g->bundles->bundle[i].size / BLOCK_BYTES};
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        const struct bundle_entry *entry = entry_of(g, slot);
        struct scan_segment *s = &g->segment[slot];
        uint64_t bit = UINT64_C(1) << slot;

        if (entry) {
            limit_to_kept(s, entry);
            bundle[entry->bundle].segments |= bit;
            bundle[entry->bundle].needed += scan_needed(s);
        } else if (g->complete & bit) {
            v->victim[v->count++] =
                (struct victim){.group = g, .segments = bit, .stored = s->blocks, .needed = scan_needed(s)};
        }
    }
    remove_estimated(v, (uint32_t)(bundle - v->victim));
}

static int by_cost(const void *a, const void *b)
{
    const struct victim *x = *(struct victim *const *)a, *y = *(struct victim *const *)b;
    uint64_t p = (uint64_t)x->needed * (y->stored + 1), q = (uint64_t)y->needed * (x->stored + 1);

    if (p != q)
        return p < q ? -1 : 1;
    return (x->order > y->order) - (x->order < y->order);
}

static int victims_list(struct victims *v, const struct scan *scan)
{
    size_t most = 1;

    for (uint32_t i = 0; i < scan->count; i++)
        most +=
            __builtin_popcountll(scan->group[i]->complete) + (scan->group[i]->bundles ? GROUP_SEGMENTS : 0);
    *v = (struct victims){.victim = calloc(most, sizeof *v->victim),
                          .cheapest = calloc(most, sizeof *v->cheapest)};
    if (!v->victim || !v->cheapest)
        return -ENOMEM;
    for (uint32_t i = 0; i < scan->count; i++)
        add_group(v, scan->group[i]);
    assert(v->count < most);
    for (uint32_t i = 0; i < v->count; i++) {
        v->victim[i].order = i;
        v->cheapest[i] = &v->victim[i];
    }
    qsort(v->cheapest, v->count, sizeof *v->cheapest, by_cost);
    return 0;
}

static struct blob_count blob_of_victim(const struct victim *v)
{
    uint32_t slot = (uint32_t)__builtin_ctzll(v->segments);
    const struct bundle_entry *entry = entry_of(v->group, slot);
    struct blob_count blob = {.size = v->stored * BLOCK_BYTES};

    if (entry)
        memcpy(blob.id, v->group->bundles->bundle[entry->bundle].id, BLOB_ID_BYTES);
    else
        group_blob(&v->group->about, slot, v->group->segment[slot].k, blob.id);
    return blob;
}

/* Only the drives know whether a victim was written before the outage, and so has fewer fragments on them. */
WAITS static void find_growing(struct disk *disk, struct victims *v)
{
    struct disk_service *s = disk->service;
    const struct policy *policy =
        policy_current(s->o.directory.policy(s->o.directory.ctx, disk->head.policy));
    uint32_t fragments = named_mutant("outage-cleans-all") ? 0 : space_room(disk).outage_fragments;
    struct blob_count blobs[COUNTED_AT_ONCE];
    struct victim *asked[COUNTED_AT_ONCE];

    for (uint32_t next = 0; fragments && next < v->count;) {
        uint32_t count = 0;

        for (; next < v->count && count < COUNTED_AT_ONCE; next++) {
            struct victim *victim = &v->victim[next];

            victim->grows = victim->needed && scan_policy_of(victim->group) == policy->index;
            if (!victim->grows || garbage_of(victim) == 0 || clean_interrupted(disk))
                continue;
            asked[count] = victim;
            blobs[count++] = blob_of_victim(victim);
        }
        if (count)
            blob_count_fragments(s->o.blobs, policy, blobs, count, disk_call_deadline(s));
        for (uint32_t i = 0; i < count; i++)
            asked[i]->grows = asked[i]->needed * fragments >= asked[i]->stored * blobs[i].fragments;
    }
}

/* Would its bundle, with the padding, be smaller? */
static bool shrinks(const struct disk *disk, const struct victim *v)
{
    const struct blob_directory *directory = &disk->service->o.directory;
    const struct policy *policy = policy_current(directory->policy(directory->ctx, scan_policy_of(v->group)));

    return policy && !v->grows && segment_round(v->needed, policy->k) < v->stored;
}

static bool is_padded(const struct disk *disk, const struct victim *v)
{
    return v->needed && !v->grows && garbage_of(v) > v->stored / SMALL_PART && !shrinks(disk, v);
}

/* A guest that writes little leaves segments of a few blocks, each padded to a whole stripe. */
static void find_merges(const struct disk *disk, struct victims *v)
{
    for (uint32_t first = 0, end; first < v->count; first = end) {
        struct victim all = {.group = v->victim[first].group};

        for (end = first; end < v->count && v->victim[end].group == all.group; end++) {
            struct victim *next = &v->victim[end];

            next->merges = is_padded(disk, next);
            all.stored += next->merges ? next->stored : 0;
            all.needed += next->merges ? next->needed : 0;
        }
        if (all.stored && shrinks(disk, &all))
            continue;
        for (uint32_t i = first; i < end; i++)
            v->victim[i].merges = false;
    }
}

/* Returns the garbage that has to stay although it is above the target. */
static uint64_t choose(const struct disk *disk, struct victims *v, uint64_t garbage, uint64_t target)
{
    bool tight = space_is_tight(disk);

    find_merges(disk, v);
    for (uint32_t i = 0; i < v->count; i++) {
        struct victim *next = v->cheapest[i];
        bool wanted = garbage > target ||
                      ((tight || scan_is_map_apart(disk, next->group)) && next->needed <= next->stored / 2);

        next->chosen = next->needed == 0 || (wanted && (next->merges || shrinks(disk, next)));
        if (next->chosen)
            garbage -= garbage_of(next);
    }
    return garbage > target ? garbage : 0;
}

/* --- One step. --- */

struct step {
    struct scan_group *group;
    struct bundle_plan plan;
    uint64_t originals; /* Bits of the segments whose own blobs go. */
    uint32_t victims, needed, freed;
    bool changes_row;
};

/* In bytes. Full drives take no other writes, so the cleaner may as well work in their reserve. */
static uint64_t working_room(const struct disk *disk, uint16_t policy)
{
    struct room room = space_room_of(disk->service, policy);

    return room.even + (room.writable ? 0 : (uint64_t)disk->service->o.limits.draft_blocks * BLOCK_BYTES);
}

static bool is_bundle(const struct victim *v)
{
    return v->segments == 0 || entry_of(v->group, (uint32_t)__builtin_ctzll(v->segments));
}

static int step_add(const struct disk *disk, struct step *step, struct victim *v)
{
    const struct scan_group *g = v->group;
    int rc = 0;

    step->plan.segments |= v->segments;
    step->originals |= v->segments & g->named;
    step->changes_row = step->changes_row || v->needed || is_bundle(v);
    step->victims++;
    step->needed += v->needed;
    step->freed += garbage_of(v);
    for (uint64_t left = v->segments; left && rc == 0; left &= left - 1) {
        uint32_t slot = (uint32_t)__builtin_ctzll(left);
        const struct bundle_entry *entry = entry_of(g, slot);
        const struct scan_segment *s = &g->segment[slot];
        uint16_t bytes = (uint16_t)((s->blocks + 7) / 8);

        if (scan_needed(s) == 0)
            continue;
        step->plan.keep[slot] = s->needed;
        step->plan.keep_bytes[slot] = entry && entry->kept_bytes < bytes ? entry->kept_bytes : bytes;
        if (entry)
            continue;
        rc = blob_of(&disk->service->o.directory, g->about.policy, s->k, s->blocks,
                     &step->plan.original[slot]);
        group_blob(&g->about, slot, s->k, step->plan.original[slot].id);
    }
    *v = (struct victim){.group = v->group}; /* It is done with. */
    return rc;
}

static bool joins(const struct step *step, const struct victim *v, uint32_t most, bool copies)
{
    if (!copies) /* What frees space without needing any goes first, and alone. */
        return v->chosen && v->needed == 0;
    if (v->grows || step->needed + v->needed > most)
        return false;
    return v->chosen || v->merges || (v->segments && is_bundle(v) && v->stored < most / SMALL_PART);
}

static int step_plan(const struct disk *disk, struct victims *v, struct victim *first, struct step *step)
{
    uint64_t room = working_room(disk, scan_policy_of(first->group)) / BLOCK_BYTES / BUNDLE_ROOM_PART;
    uint32_t most = disk->service->o.limits.draft_blocks;
    struct victim *at = first;
    bool copies = first->needed > 0;

    if (room < most)
        most = room > most / SMALLEST_PART ? (uint32_t)room : most / SMALLEST_PART;
    if (most < STEP_BLOCKS_MIN)
        most = STEP_BLOCKS_MIN;
    *step = (struct step){.group = first->group,
                          .plan = {.policy = scan_policy_of(first->group), .frees_space = true}};
    int rc = step_add(disk, step, first);
    while (at > v->victim && at[-1].group == step->group)
        at--;
    for (; at < v->victim + v->count && at->group == step->group && rc == 0; at++)
        if (joins(step, at, most, copies))
            rc = step_add(disk, step, at);
    return rc;
}

WAITS static int drop_originals(struct disk *disk, struct scan_group *g, uint64_t segments, struct error *err)
{
    struct segment slots[GROUP_SEGMENTS] = {0};
    struct group known = {.about = g->about, .expanded = slots};

    if (segments == 0)
        return 0;
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++)
        slots[slot].k = g->segment[slot].k;
    return group_drop_segments(disk, &known, segments, err);
}

WAITS static int step_run(struct disk *disk, struct step *step, struct error *err)
{
    struct scan_group *g = step->group;
    struct group *own = table_group(&disk->table, bundle_key_group(&g->key));
    int64_t began = env_now(disk->service->env);
    int rc = 0;

    if (own && step->needed)
        own->bundled = true;
    if (step->changes_row)
        rc = bundles_rewrite(disk->service, &disk->shard, &g->key, &step->plan, &g->bundles, err);
    if (rc == 0)
        rc = drop_originals(disk, g, step->originals, err);
    if (rc)
        return rc;
    counter_add(disk_segments_cleared, step->victims);
    wear_charge(disk, step->needed);
    clean_count_freed(disk, step->freed);
    own = table_group(&disk->table, bundle_key_group(&g->key));
    if (own && g->named && own->about.epoch == g->about.epoch)
        own->dropped |= step->originals;
    for (uint32_t slot = 0; own && own->about.epoch == disk->head.epoch && slot < GROUP_SEGMENTS; slot++)
        if (!step->plan.keep[slot])
            own->unneeded |= step->plan.segments & UINT64_C(1) << slot;

    /* The copies made while the drives free their originals have to fit, so a step lasts at least this long. */
    int64_t room = (int64_t)(working_room(disk, step->plan.policy) / FREEING_ROOM_PART);
    int64_t ms = (int64_t)step->needed * BLOCK_BYTES * FREEING_MS / (room + 1);
    return ms ? task_sleep_until(began + (ms < STEP_MS_MAX ? ms : STEP_MS_MAX) * NS_PER_MS) : 0;
}

/* --- All of them. --- */

/* A cleaner that was killed between two rows left blobs that a bundle has replaced. */
WAITS static int drop_replaced(struct scan *scan, struct error *err)
{
    int rc = 0;

    for (uint32_t i = 0; i < scan->count && rc == 0; i++) {
        struct scan_group *g = scan->group[i];
        uint64_t bundled = 0;

        for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++)
            bundled |= (uint64_t)(entry_of(g, slot) != NULL) << slot;
        rc = drop_originals(scan->disk, g, bundled & g->named, err);
    }
    return rc;
}

/* A step that fails is passed over, so that one unreadable segment does not keep all garbage.
 * The maps' policy gets one try: its refusals must not end the round before the data is cleaned. */
WAITS static int run_steps(struct disk *disk, struct victims *v, struct error *err)
{
    struct step *step = malloc(sizeof *step);
    uint32_t failures = 0;
    bool maps_refused = false;
    int failure = 0;

    if (!step)
        return error_set(err, -ENOMEM, "no memory to clean a disk");
    for (uint32_t i = 0; i < v->count && failures < FAILURES_MAX; i++) {
        struct victim *next = v->cheapest[i];

        if (!next->chosen)
            continue;
        bool copies_map = next->needed && scan_is_map_apart(disk, next->group);
        if (next->needed && (copies_map ? maps_refused : clean_has_freed_enough(disk)))
            continue;
        int rc = clean_interrupted(disk) ? -ECANCELED : step_plan(disk, v, next, step);
        if (rc == 0)
            rc = step_run(disk, step, err);
        failures = rc ? failures + 1 : 0;
        if (rc)
            failure = rc;
        if (copies_map && rc && rc != -E_CORRUPT)
            maps_refused = true;
        if (rc == -ECANCELED || rc == -E_CONFLICT)
            break;
    }
    free(step);
    return failure;
}

int reclaim_leftovers(struct scan *scan, struct error *err)
{
    int rc = 0;

    assert(scan->kind == SCAN_LEFTOVERS);
    for (uint32_t i = 0; i < scan->count && rc == 0; i++) {
        struct scan_group *g = scan->group[i];
        uint64_t unneeded = 0;

        for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++)
            unneeded |= (uint64_t)!g->segment[slot].needed << slot;
        rc = clean_interrupted(scan->disk) ? -ECANCELED
                                           : drop_originals(scan->disk, g, unneeded & g->complete, err);
    }
    return rc;
}

int reclaim_blocks(struct scan *scan, struct head_usage *io_sum, struct error *err)
{
    struct disk *disk = scan->disk;
    struct victims v;
    int rc = victims_list(&v, scan);
    uint64_t needed = v.estimated_needed, garbage = v.estimated_garbage;
    uint64_t own = scan->own_blocks + v.estimated_needed;

    for (uint32_t i = 0; i < v.count; i++) {
        needed += v.victim[i].needed;
        garbage += garbage_of(&v.victim[i]);
    }
    if (rc == 0) {
        /* Of several scans, only the last gets the garbage that is always allowed. */
        uint64_t target = clean_target(disk, needed) - (scan->next_group ? clean_target(disk, 0) : 0);

        io_sum->needed += needed;
        io_sum->snapshot += needed > own ? needed - own : 0;
        io_sum->garbage += garbage;
        clean_record_scan(disk, scan->next_group == 0);
        find_growing(disk, &v);
        io_sum->stubborn += choose(disk, &v, garbage, target);
        rc = drop_replaced(scan, err);
    }
    if (rc == 0)
        rc = run_steps(disk, &v, err);
    free(v.victim);
    free(v.cheapest);
    return rc;
}
