/* tools/sim/outage.c - see outage.h. */
#include "tools/sim/outage.h"

#include "base/counter.h"
#include "ring/tolerance.h"

COUNTER(sim_outages_readable, "Simulator: outages judged survivable, in which every key was read.");
COUNTER(sim_outages_unreadable, "Simulator: outages judged unavailable, in which a key could not be read.");

enum { MACHINES_MIN = 2, READ_TRIES = 3, READ_ALL_S = 3600 };

void outage_draw_shape(struct cluster *cluster)
{
    struct rng *rng = &cluster->sim.rng;
    uint32_t machines = (uint32_t)rng_between(rng, MACHINES_MIN, cluster->options.nodes - 1);

    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        cluster->node[i].machine = i <= machines ? i : 1 + (uint32_t)rng_below(rng, machines);
        cluster->node[i].weight = 50 * (uint32_t)rng_between(rng, 1, 8);
    }
}

static bool is_up(void *ctx, uint16_t id)
{
    return ((const struct cluster *)ctx)->node[id].life != NULL;
}

/* Over all policies, as `ringstack health` computes it. */
static struct ring_tolerance verdict(struct cluster *cluster)
{
    struct ring_drives drives = {.ctx = cluster, .up = is_up};
    struct ring_tolerance all = ring_tolerance_both(ring_tolerance(cluster->index3, 1, &drives),
                                                    ring_tolerance(cluster->index5, 2, &drives));

    for (uint32_t i = 0; i < cluster->policies; i++)
        all = ring_tolerance_both(
            all, ring_tolerance(cluster->policy_ring[i], policy_losses(&cluster->policy[i]), &drives));
    return all;
}

struct reading {
    struct run *run;
    struct life *life;
    bool unreadable, done;
};

WAITS static void read_all(void *arg)
{
    struct reading *r = arg;

    for (uint32_t key = 0; key < r->run->scenario->keys && !r->unreadable; key++) {
        int rc = -1;
        for (int i = 0; i < READ_TRIES && rc < 0; i++)
            rc = r->run->scenario->verify(r->run, r->life, key);
        r->unreadable = rc < 0;
    }
    r->done = true;
}

static uint32_t any_node(struct run *run)
{
    return 1 + (uint32_t)rng_below(run_rng(run), run->cluster.options.nodes);
}

void outage_judge_reads(struct run *run)
{
    struct cluster *cluster = &run->cluster;
    struct sim *sim = &cluster->sim;
    struct cluster_node *reader = &cluster->node[any_node(run)];
    uint32_t machine = cluster->node[any_node(run)].machine;
    bool tolerates_a_machine = verdict(cluster).domains[RING_HOST] > 0;

    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        if (cluster->node[i].machine == machine && i != reader->id)
            cluster_kill(cluster, i, true);
    if (tolerates_a_machine && verdict(cluster).unavailable)
        sim_fail(sim, "health: the loss of machine %u was called tolerated, and is not", machine);
    while (rng_chance(run_rng(run), 1, 3)) {
        uint32_t node = any_node(run);
        if (node != reader->id && cluster->node[node].life)
            cluster_kill(cluster, node, true);
    }

    struct reading r = {.run = run, .life = reader->life};
    bool unavailable = verdict(cluster).unavailable > 0;
    env_spawn(&r.life->env.env, "outage", read_all, &r);
    if (!sim_run_while(sim, &r.done, sim->now + READ_ALL_S * NS_PER_S))
        sim_fail(sim, "liveness: reads during an outage do not end");
    else if (r.unreadable && !unavailable)
        sim_fail(sim, "health: a key is unreadable, and no data is judged unavailable");
    counter_add(sim_outages_readable, !unavailable);
    counter_add(sim_outages_unreadable, r.unreadable);
    cluster_heal(cluster);
}
