/* proxy/block/disk/map_class.c - see map_class.h.
 *
 * Each segment group records its own policy. So a map can have groups of its own, in a policy that is confined to
 * the metadata's drives, and every release reads, repairs and moves them. While that policy cannot take them, map
 * segments go beside the data. A pass over the map brings them back later. */
#include "proxy/block/disk/map_class.h"

#include "base/schedule/flow.h"
#include "proxy/block/disk/private.h"
#include "proxy/block/disk/usage.h"
#include "ring/class.h"
#include "storage/blob/blob_promise.h"

enum {
    OUTSIDE_PART = 4,   /* A policy with this fraction of its weight on other drives has its maps moved. */
    STEP_LEAVES = 4096, /* For one checkpoint of a pass, so that a close loses little. */
    RETRY_S = 60        /* After the maps' policy has refused a segment, and between two passes. */
};

/* --- Choosing the policy. --- */

static bool has_share(const struct ring_device *drive)
{
    return drive && drive->weight > 0 && !class_is_borrowed(drive);
}

/* The part of the ring's weight on drives that the metadata keeps off. */
static double weigh_outside(const struct disk_service *s, const struct ring *ring)
{
    const struct ring *metadata = s->o.index_ring(s->o.index_ring_ctx, s->replicas);
    double all = 0, outside = 0;

    for (uint32_t id = 0; metadata && id < ring_device_end(ring); id++) {
        const struct ring_device *drive = ring_device(ring, (uint16_t)id),
                                 *same = ring_device(metadata, (uint16_t)id);

        if (!has_share(drive))
            continue;
        all += drive->weight;
        if (same && !has_share(same))
            outside += drive->weight;
    }
    return all > 0 ? outside / all : 0;
}

static bool is_apart_from_metadata(const struct disk_service *s, const struct policy *policy)
{
    const struct ring *ring = policy ? s->o.directory.ring(s->o.directory.ctx, policy->index) : NULL;

    return ring && (s->first->maps_ignore_classes || weigh_outside(s, ring) * OUTSIDE_PART >= 1);
}

static bool is_always_up(void *ctx, uint16_t device)
{
    (void)ctx;
    (void)device;
    return true;
}

static bool can_hold_maps(const struct disk_service *s, const struct policy *policy,
                          const struct policy *data)
{
    const struct blob_directory *d = &s->o.directory;
    const struct ring *ring = d->ring(d->ctx, policy->index);
    struct ring_drives drives = {.up = is_always_up};

    if (!ring || policy == data || policy->successor || policy->async || policy->m < data->m ||
        weigh_outside(s, ring) > 0)
        return false;
    struct blob_promise offered = blob_promise_of(ring, 0, policy_losses(policy), &drives);
    struct blob_promise needed =
        blob_promise_of(d->ring(d->ctx, data->index), 0, policy_losses(data), &drives);
    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
        if (offered.domains[kind] < needed.domains[kind])
            return false;
    return true;
}

/* NULL: the maps belong beside the data. */
static const struct policy *find_map_policy(const struct disk_service *s, uint16_t index)
{
    const struct blob_directory *d = &s->o.directory;
    const struct policy *data = policy_current(d->policy(d->ctx, index));

    if (!is_apart_from_metadata(s, data))
        return NULL;
    for (uint32_t i = 0; i < POLICIES_MAX; i++) {
        const struct policy *policy = d->policy(d->ctx, (uint16_t)i);

        if (policy && can_hold_maps(s, policy, data))
            return policy;
    }
    return NULL;
}

bool disk_maps_lack_policy(struct disk_service *s, uint16_t index)
{
    return is_apart_from_metadata(s, s->o.directory.policy(s->o.directory.ctx, index)) &&
           !find_map_policy(s, index);
}

void disk_maps_ignore_classes(struct disk_service *s, bool ignore)
{
    s->first->maps_ignore_classes = ignore;
}

/* Maps leave the last room of those drives to the metadata, which has no other place. */
static bool takes_maps(const struct disk *disk, const struct policy *policy)
{
    return policy && env_now(disk->service->env) >= disk->map_class.not_before &&
           disk_measure_shortage(disk->service, policy->index).bytes == 0;
}

void map_class_choose(struct disk *disk)
{
    const struct policy *policy = find_map_policy(disk->service, disk->head.policy);
    struct map_class *c = &disk->map_class;

    c->has_policy = policy != NULL;
    c->policy = policy ? policy->index : 0;
    c->in_use = takes_maps(disk, policy);
}

void map_class_note_failure(struct disk *disk)
{
    disk->map_class.not_before = env_now(disk->service->env) + RETRY_S * NS_PER_S;
}

bool map_group_outdated(const struct disk *disk, uint64_t number)
{
    const struct group *group = table_group(&disk->table, number);
    const struct map_class *c = &disk->map_class;

    if (group && c->has_policy && group->about.policy == c->policy)
        return number < disk->head.rewrite_below;
    return c->in_use || group_outdated(disk, number);
}

/* --- Moving the nodes that no write changes. --- */

/* What a clone shares with its parent stays shared. */
static bool is_misplaced(const struct disk *disk, uint64_t segment)
{
    uint64_t group = segment / GROUP_SEGMENTS;

    return group >= disk->head.own_group && map_group_outdated(disk, group);
}

static bool has_misplaced_nodes(const struct disk *disk, uint16_t policy)
{
    for (uint32_t i = 0; i < disk->table.count; i++) {
        const struct group *g = disk->table.group[i];

        if (g->about.policy != policy && g->about.number >= disk->head.own_group && g->summary.nodes > 0)
            return true;
    }
    return false;
}

WAITS static int touch_misplaced(struct disk *disk, uint64_t leaf, struct moves *moves, struct error *err)
{
    (void)moves;
    if (disk->stopping || disk->failed || !disk->map_class.in_use)
        return -ECANCELED;
    uint32_t before = disk->map.now.count;
    int rc = leaf_touch_if_unwanted(disk, leaf, is_misplaced, err);
    disk->map_class.touched += disk->map.now.count > before;
    return rc;
}

WAITS static void move_task(void *arg)
{
    struct disk *disk = arg;
    uint64_t leaves = map_leaves(disk->head.view.size);
    int rc = 0;

    task_set_job(FLOW_JOB_VOLUME_CLEANING, FLOW_BULK); /* Writers may wait for its checkpoints. */
    for (uint64_t leaf = 0; rc == 0 && leaf < leaves;) {
        rc = moves_from_leaves(disk, touch_misplaced, &leaf, leaves, NULL);
        if (rc == 0)
            rc = task_yield();
        if (rc == 0 && (leaf >= leaves || disk->map_class.touched >= STEP_LEAVES)) {
            disk->map_class.touched = 0;
            rc = disk_checkpoint(disk, NULL);
        }
    }
    disk->map_class.look_at = env_now(disk->service->env) + RETRY_S * NS_PER_S;
    disk->map_class.moving = false;
    disk_task_ends(disk);
}

void map_class_tick(struct disk *disk)
{
    struct map_class *c = &disk->map_class;

    if (c->moving || disk->state != DISK_OPEN || disk->read_only || disk->background || disk->failed ||
        env_now(disk->service->env) < c->look_at)
        return;
    map_class_choose(disk);
    if (!c->in_use || c->clean_policy == c->policy + 1U)
        return;
    if (has_misplaced_nodes(disk, c->policy))
        c->moving = disk_task_begin(disk, "disk-map-move", move_task, disk) == 0;
    else if (disk->checkpoint_lock.available)
        c->clean_policy = c->policy + 1U;
}
