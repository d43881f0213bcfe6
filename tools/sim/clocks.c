/* tools/sim/clocks.c - see clocks.h. */
#include "tools/sim/clocks.h"

#include <stdlib.h>

#include "base/counter.h"
#include "tools/sim/disks.h"
#include "tools/sim/garbage.h"
#include "tools/sim/layouts.h"
#include "tools/sim/objects_workload.h"
#include "tools/sim/rows.h"

COUNTER(sim_clocks_stepped, "Simulator: jumps of all clocks together.");
COUNTER(sim_graces_judged, "Simulator: replaced blobs that were looked for during their grace period.");

enum { VOTE_MS = 500, AWAIT_MS = 2000, TRIP_MS_MAX = 400, JUMP_ONE_IN = 12 };
enum {
    JUMP_EVERY_MS = 3000, /* On average. */
    ALL_ONE_IN = 5,       /* Of these jumps. */
    RIGHT_MS = 500,       /* A node that is off by less has followed the majority. */
    STALL_MS = 10000      /* No wrong clock stops a request for longer. */
};

/* What the question for another node's status would bring. */
static struct clock_sample ask(struct life *life, uint32_t id)
{
    struct cluster *cluster = life->node->cluster;
    struct life *other = cluster->node[id].life;
    struct rng *rng = &cluster->sim.rng;

    if (!other || !other->env.env.clock || cluster->net.cut[life->node->id][id] ||
        cluster->net.cut[id][life->node->id])
        return (struct clock_sample){0};
    int64_t now = env_now(&life->env.env);
    int64_t error = (int64_t)rng_below(rng, (TRIP_MS_MAX * NS_PER_MS / 2) >> rng_below(rng, 10));
    int64_t off = (int64_t)rng_below(rng, 2 * (uint64_t)error + 1) - error;

    return (struct clock_sample){.taken = now,
                                 .machine = env_machine_time(&other->env.env) - now + off,
                                 .cluster = env_wall(&other->env.env) - now + off,
                                 .error = error,
                                 .agreed = other->time.clock.agreed && !cluster_time_in_doubt(&other->time),
                                 .trusted = true};
}

static void vote(struct life *life)
{
    struct clock_sample others[CLUSTER_NODES_MAX];
    uint32_t count = 0;

    for (uint32_t id = 1; id <= life->node->cluster->options.nodes; id++)
        if (id != life->node->id)
            others[count++] = ask(life, id);
    cluster_time_vote(&life->time, others, count, true);
    life->node->last_known = cluster_time_known(&life->time);
}

WAITS static void vote_task(void *arg)
{
    while (task_sleep(VOTE_MS * NS_PER_MS) == 0)
        vote(arg);
}

void clocks_start(struct life *life)
{
    struct env *env = &life->env.env;
    int64_t until = env_now(env) + AWAIT_MS * NS_PER_MS;

    cluster_time_init(&life->time, env, life->node->last_known, 0);
    env->clock = &life->time.clock;
    env_spawn(env, "clock.vote", vote_task, life);
    while (!life->time.clock.agreed && env_now(env) < until && task_sleep(VOTE_MS * NS_PER_MS) == 0)
        ;
}

static int64_t draw_error(struct run *run)
{
    static const int64_t jumps_s[] = {0, 150, 3600, 2 * 3600, 40 * 86400, INT64_C(20) * 365 * 86400};
    struct rng *rng = run_rng(run);
    int64_t ahead = jumps_s[rng_below(rng, sizeof jumps_s / sizeof *jumps_s)] * NS_PER_S;

    return rng_chance(rng, 1, 3) ? -ahead : ahead;
}

static void jump(struct run *run, uint32_t node)
{
    int64_t ahead = draw_error(run);

    sim_note(&run->cluster.sim, "node %u: its clock is %lld s ahead", node, (long long)(ahead / NS_PER_S));
    cluster_set_clock(&run->cluster, node, ahead, 0);
}

void clocks_any_step(struct run *run, struct life *life, uint32_t client)
{
    if (rng_chance(run_rng(run), 1, JUMP_ONE_IN))
        jump(run, 1 + (uint32_t)rng_below(run_rng(run), run->scenario->options.nodes));
    rows_step(run, life, client);
}

void clocks_minority_step(struct run *run, struct life *life, uint32_t client)
{
    if (rng_chance(run_rng(run), 1, JUMP_ONE_IN))
        jump(run, run->weak);
    rows_step(run, life, client);
}

/* --- A minority's jumps, and steps of all. --- */

/* A node whose clock is that of the majority. */
static struct cluster_node *typical_node(struct run *run)
{
    return &run->cluster.node[1 + run->weak % run->scenario->options.nodes];
}

static bool has_right_time(struct run *run, struct life *life)
{
    if (!life || !life->up || !life->time.clock.agreed)
        return false;
    struct env *env = &life->env.env;
    int64_t right = env_machine_time(env) - life->node->wall_ahead + typical_node(run)->wall_ahead;

    return llabs(env_wall(env) - right) < RIGHT_MS * NS_PER_MS &&
           llabs(env_wall_certain(env) - right) < RIGHT_MS * NS_PER_MS;
}

static void step_all(struct run *run)
{
    int64_t ahead = draw_error(run);

    counter_inc(sim_clocks_stepped);
    sim_note(&run->cluster.sim, "all clocks are %lld s ahead", (long long)(ahead / NS_PER_S));
    for (uint32_t id = 1; id <= run->scenario->options.nodes; id++)
        cluster_set_clock(&run->cluster, id, ahead, 0);
    run->stepped_at = run->cluster.sim.now;
    run->unsettled = true;
}

static void move_clocks(struct run *run)
{
    int64_t now = run->cluster.sim.now;
    bool followed = true;

    for (uint32_t id = 1; id <= run->scenario->options.nodes; id++)
        followed = followed && has_right_time(run, run->cluster.node[id].life);
    run->unsettled = run->unsettled && !followed;
    if (now < run->jump_at)
        return;
    run->jump_at = now + (int64_t)rng_below(run_rng(run), 2 * (uint64_t)JUMP_EVERY_MS) * NS_PER_MS;
    if (rng_chance(run_rng(run), 1, ALL_ONE_IN))
        step_all(run);
    else
        jump(run, run->weak);
}

/* A step of all clocks is time that has passed, so it may end a grace period. Healing is such a step. */
WAITS static void judge_grace(struct run *run, struct life *life, uint32_t client)
{
    struct cluster *cluster = &run->cluster;
    int64_t look_at = cluster->sim.now + NS_PER_MS * 2 * cluster->options.gc_ms; /* Half of the period. */
    uint64_t disturbances = layouts_disturbances(cluster);
    int64_t stepped_at = run->stepped_at;
    Rs__Extent *extent;
    struct arena arena;

    if (run->unsettled || !has_right_time(run, life))
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (garbage_make(run, life, client, &arena, &extent) == 0 && cluster->sim.now < look_at &&
        task_sleep(look_at - cluster->sim.now) == 0 && stepped_at == run->stepped_at && !run->stop &&
        disturbances == layouts_disturbances(cluster)) {
        struct ring_layout layout = layouts_stored(cluster, extent);

        counter_inc(sim_graces_judged);
        if (!ring_layout_readable(&layout))
            sim_fail(&cluster->sim, "a replaced blob was collected in the first half of its grace period");
    }
    arena_done(&arena);
}

void clocks_objects_step(struct run *run, struct life *life, uint32_t client)
{
    move_clocks(run);
    if (rng_chance(run_rng(run), 1, 3))
        judge_grace(run, life, client);
    else
        objects_step(run, life, client);
}

/* Two nodes that open a disk at once can refuse each other, so one refusal says nothing. */
WAITS static void judge_attachment(struct run *run, struct life *life, uint32_t number)
{
    struct sim_disk *disk = &disks_of(run)->disk[number];
    struct sim *sim = &run->cluster.sim;
    int64_t began = sim->now;
    struct opening *opening;

    opening_leave(life, disk);
    while (disk->there == THERE && !disk->alone && !run->stop) {
        int rc = opening_get(run, life, number, &opening);

        if (rc == 0)
            opening_put(opening);
        if (sim->now - (began > run->stepped_at ? began : run->stepped_at) > STALL_MS * NS_PER_MS) {
            sim_fail(sim, "disk %u does not open in time on node %u: %s", number, life->node->id,
                     error_name(rc));
            return;
        }
        if (rc == 0 || task_sleep((int64_t)rng_below(run_rng(run), VOTE_MS) * NS_PER_MS))
            return;
    }
}

void clocks_disks_step(struct run *run, struct life *life, uint32_t client)
{
    move_clocks(run);
    if (rng_chance(run_rng(run), 1, 10))
        judge_attachment(run, life, (uint32_t)rng_below(run_rng(run), disks_of(run)->disk_count));
    else
        disks_step(run, life, client);
}

/* --- What an earlier release left. --- */

static void cut_off(struct cluster *cluster, uint32_t node, bool cut)
{
    for (uint32_t id = 1; id <= cluster->options.nodes; id++)
        if (id != node)
            cluster->net.cut[node][id] = cluster->net.cut[id][node] = cut;
}

int clocks_leave_failed_writes(struct run *run, struct life *life)
{
    struct cluster *cluster = &run->cluster;
    struct life *other = cluster->node[life->node->id % cluster->options.nodes + 1].life;

    cut_off(cluster, life->node->id, true);
    cluster_set_clock(cluster, life->node->id, 3600 * NS_PER_S, 0);
    for (uint32_t key = 0; key < run->scenario->keys; key++)
        if (rows_write_unrecorded(run, life, key) != -E_UNSURE)
            sim_fail(&cluster->sim, "a write that only its own replica took did not fail");
    task_sleep(NS_PER_S);
    cluster_set_clock(cluster, life->node->id, 0, 0);
    for (uint32_t key = 0; key < run->scenario->keys; key++)
        rows_write(run, other, key);
    cut_off(cluster, life->node->id, false);
    return 0;
}
