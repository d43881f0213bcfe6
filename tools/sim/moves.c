/* tools/sim/moves.c - index rings that change all the time. */
#include "tools/sim/moves.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "storage/row/row_move.h"
#include "tools/sim/classes.h"

COUNTER(sim_moves, "Simulator: changes of a ring that were carried through.");
COUNTER(sim_moves_undone, "Simulator: changes of a ring that were given up half-way.");

enum {
    FOLLOW_MS = 50,            /* Nodes learn of a ring within this, */
    FOLLOW_LATE_MS = 2000,     /* or now and then within this. */
    PART_POWER_MAX = 8,
    WIDTH_MAX = 5,
    PATIENCE_MS = 20000        /* A move that takes longer may be given up. */
};

static struct ring **current(struct cluster *cluster)
{
    return cluster->options.row_replicas == 5 ? &cluster->index5 : &cluster->index3;
}

/* Rings stay until the end: workloads hold them as long as they like. */
static void publish(struct cluster *cluster, struct ring *ring)
{
    cluster->old_rings = realloc(cluster->old_rings, (cluster->old_rings_count + 1) * sizeof *cluster->old_rings);
    assert(cluster->old_rings);
    cluster->old_rings[cluster->old_rings_count++] = *current(cluster);
    *current(cluster) = ring;
    sim_note(&cluster->sim, "ring of epoch %llu, %llu slots move", (unsigned long long)ring_epoch(ring),
             (unsigned long long)ring_moving(ring));
    sim_trace(&cluster->sim, "ring", ring_epoch(ring), ring_moving(ring), 0);
}

static uint16_t newcomer(struct cluster *cluster, const uint16_t *members, const uint16_t *joining, uint32_t replicas)
{
    uint32_t start = (uint32_t)rng_below(&cluster->sim.rng, cluster->options.nodes);

    for (uint32_t i = 0; i < cluster->options.nodes; i++) {
        uint16_t id = (uint16_t)(1 + (start + i) % cluster->options.nodes);
        bool     taken = false;

        for (uint32_t r = 0; r < replicas; r++)
            taken = taken || members[r] == id || joining[r] == id;
        if (!taken)
            return id;
    }
    return RING_NONE;
}

/* Replicas that the next ring has more. */
static uint32_t gain(struct cluster *cluster, const struct ring *ring)
{
    if (!cluster->options.widens || ring_width(ring) == WIDTH_MAX || !rng_chance(&cluster->sim.rng, 2, 3))
        return 0;
    return rng_chance(&cluster->sim.rng, 1, 2) ? 2 : WIDTH_MAX - ring_width(ring);
}

/* The next ring: in which some devices join, or (NULL 'joint') as it was before. */
static struct ring *next_ring(struct cluster *cluster, bool moves)
{
    const struct ring *ring = *current(cluster);
    unsigned           grows = moves && cluster->options.grows && ring_part_power(ring) < PART_POWER_MAX && rng_chance(&cluster->sim.rng, 1, 2);
    uint32_t           replicas = ring_held_width(ring) + (moves ? gain(cluster, ring) : 0), partitions = ring_partitions(ring) << grows, devices = 0;
    struct ring_device device[CLUSTER_NODES_MAX];
    uint16_t          *slots = malloc(partitions * replicas * sizeof *slots), *joining = malloc(partitions * replicas * sizeof *joining);
    struct ring_spec   spec = { .epoch = ring_epoch(ring) + 1, .hash_seed = ring_hash_seed(ring), .full = partitions,
                                .part_power = (uint8_t)(ring_part_power(ring) + grows), .replicas = (uint8_t)replicas,
                                .devices = device, .device = slots, .joining = joining,
                                .first_replicas = (uint8_t)ring_replicas(ring) };
    struct ring       *next = NULL;
    struct error       err;

    assert(slots && joining);
    for (uint32_t id = 0; id < ring_device_end(ring); id++)
        if (ring_device(ring, (uint16_t)id))
            device[devices++] = *ring_device(ring, (uint16_t)id);
    spec.device_count = devices;
    for (uint32_t p = 0; p < partitions; p++) {
        uint32_t        changes = moves ? (uint32_t)rng_below(&cluster->sim.rng, 8) : 0;
        struct ring_set set;

        ring_lookup(ring, p >> grows, &set);
        for (uint32_t r = 0; r < replicas; r++) {
            slots[p * replicas + r] = r < set.count ? set.device[r] : RING_NONE;
            joining[p * replicas + r] = RING_NONE;
        }
        for (uint32_t r = set.count; r < replicas; r++)
            slots[p * replicas + r] = joining[p * replicas + r] = newcomer(cluster, &slots[p * replicas], &joining[p * replicas], replicas);
        /* Mostly one; two when devices were removed together. */
        for (changes = changes == 0 && moves ? 2 : changes > 4 ? 1 : 0; changes > 0; changes--)
            joining[p * replicas + rng_below(&cluster->sim.rng, set.count)] =
                newcomer(cluster, &slots[p * replicas], &joining[p * replicas], replicas);
    }
    if (ring_new(&spec, &next, &err)) {
        sim_fail(&cluster->sim, "no next ring: %s", err.text);
        next = NULL;
    }
    free(slots);
    free(joining);
    return next;
}

static bool all_whole(const struct cluster *cluster)
{
    const struct ring *ring = *((struct ring *const *)(cluster->options.row_replicas == 5 ? &cluster->index5 : &cluster->index3));
    struct ring_set    set;

    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < set.count; i++)
            if (set.joining[i] != RING_NONE && cluster->whole[set.joining[i]] != ring_epoch(ring))
                return false;
    }
    return true;
}

static WAITS void move_once(struct cluster *cluster)
{
    int64_t      patience = cluster->sim.now + (int64_t)rng_below(&cluster->sim.rng, PATIENCE_MS) * NS_PER_MS;
    struct ring *ring = cluster->options.classes ? classes_next_ring(cluster, *current(cluster), NULL) : next_ring(cluster, true);
    struct error err;
    bool         give_up = false;

    if (!ring)
        return;
    publish(cluster, ring);
    while (!all_whole(cluster) && !give_up && !sim_failed(&cluster->sim)) {
        sim_pause(&cluster->sim, 10 * NS_PER_MS);
        give_up = cluster->sim.now > patience && !cluster->moves_stop;
    }
    if (give_up)
        ring = next_ring(cluster, false);
    else if (ring_settle(ring, ring_epoch(ring) + 1, NULL, &ring, &err))
        ring = NULL;
    counter_add(sim_moves, !give_up);
    counter_add(sim_moves_undone, give_up);
    if (ring)
        publish(cluster, ring);
}

static WAITS void moves_task(void *arg)
{
    struct cluster *cluster = arg;

    while (!cluster->moves_stop && !sim_failed(&cluster->sim)) {
        sim_pause(&cluster->sim, (int64_t)rng_below(&cluster->sim.rng, 2 * cluster->options.moves_ms) * NS_PER_MS);
        if (!cluster->moves_stop)
            move_once(cluster);
    }
    cluster->moving = false;
}

void moves_start(struct cluster *cluster)
{
    if (!cluster->options.moves_ms)
        return;
    cluster->moving = true;
    if (task_spawn(cluster->sim.sched, &cluster->group, "moves", moves_task, cluster) < 0)
        abort();
}

void moves_end(struct cluster *cluster)
{
    cluster->moves_stop = true;
}

void moves_done(struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->old_rings_count; i++)
        ring_unref(cluster->old_rings[i]);
    free(cluster->old_rings);
    ring_unref(cluster->replaced3);
    ring_unref(cluster->replaced5);
}

/* --- A life --- */

static int learn(struct life *life)
{
    const struct cluster *cluster = life->node->cluster;
    int                   rc = row_rings_set(life->rings, cluster->index3);

    return rc || !cluster->index5 ? rc : row_rings_set(life->rings, cluster->index5);
}

static WAITS void follow_task(void *arg)
{
    struct life *life = arg;
    struct rng  *rng = &life->node->cluster->sim.rng;

    while (task_sleep((int64_t)rng_below(rng, rng_chance(rng, 1, 8) ? FOLLOW_LATE_MS : FOLLOW_MS) * NS_PER_MS) == 0)
        learn(life);
}

int moves_follow(struct life *life)
{
    int rc;

    if (!life->node->cluster->options.moves_ms)
        return 0;
    life->rings = row_rings_new();
    rc = life->rings ? learn(life) : -ENOMEM;
    if (rc == 0)
        for (uint32_t i = 0; i < life->loops; i++)
            row_client_follow(life->loop[i].rows, life->rings);
    return rc ? rc : env_spawn(&life->env.env, "follow", follow_task, life);
}

static WAITS int report(void *ctx, uint16_t device, uint32_t replicas, const struct row_progress *progress)
{
    struct life *life = ctx;

    if (progress->done && replicas == ring_replicas(*current(life->node->cluster)) && !life->env.env.dead) {
        life->node->cluster->whole[device] = progress->epoch;
        sim_note(&life->node->cluster->sim, "device %u is whole in epoch %llu: %llu shards, %llu rows", device,
                 (unsigned long long)progress->epoch, (unsigned long long)progress->shards, (unsigned long long)progress->rows);
    }
    return 0;
}

int moves_join(struct life *life)
{
    struct row_mover_options options = { .device = life->device, .rows = life->drive->rows, .ctx = life, .report = report };

    return life->rings ? row_mover_new(&options, &life->mover) : 0;
}

WAITS void moves_leave(struct life *life)
{
    life->mover = row_mover_free(life->mover);
}
