/* tools/sim/hosts.c - see hosts.h. */
#include "tools/sim/hosts.h"

#include "base/counter.h"
#include "tools/sim/disks.h"
#include "tools/sim/outage.h"

enum {
    MACHINES_MIN = 3,
    MACHINES_MAX = 5,
    TICK_MS = 50,
    LAST_STEPS = 24, /* Left for the time after a fault that comes late. */
    PHASE_S = 300,   /* Clients have taken their steps, or nodes have started, by then. */
    NOTICE_MS = 3000 /* The longest time until the others know that a machine has gone. */
};

void hosts_draw_shape(struct cluster *cluster)
{
    struct rng *rng = &cluster->sim.rng;
    uint32_t machines = MACHINES_MIN;

    if (rng_chance(rng, 1, 3))
        machines = (uint32_t)rng_between(rng, MACHINES_MIN, MACHINES_MAX);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        cluster->node[i].machine = 1 + i % machines;
        cluster->node[i].weight = 100;
    }
    cluster->repair_paused = true;
}

static struct cluster_node *any_node_outside(struct run *run, uint32_t machine)
{
    for (;;) {
        struct cluster_node *node =
            &run->cluster.node[1 + rng_below(run_rng(run), run->cluster.options.nodes)];

        if (node->machine != machine)
            return node;
    }
}

static void pass(struct run *run, uint64_t ms)
{
    sim_run_until(&run->cluster.sim, run->cluster.sim.now + (int64_t)ms * NS_PER_MS);
}

static void let_clients_finish(struct run *run)
{
    struct sim *sim = &run->cluster.sim;
    int64_t end = sim->now + PHASE_S * NS_PER_S;

    while (!sim_failed(sim) && sim->now < end && run->clients_running > 0)
        pass(run, TICK_MS);
    if (run->clients_running > 0)
        sim_fail(sim, "liveness: clients do not finish while one machine is slow or away");
    run->stop = true;
}

static void switch_off(struct run *run, uint32_t machine)
{
    sim_note(&run->cluster.sim, "machine %u is switched off", machine);
    for (uint32_t i = 1; i <= run->cluster.options.nodes; i++)
        if (run->cluster.node[i].machine == machine)
            cluster_kill(&run->cluster, i, true);
}

/* Every node learns which drives are out. Nodes with virtual disks ask by themselves. */
static void tell_who_is_away(struct cluster *cluster)
{
    for (uint32_t i = 1; i <= cluster->options.nodes && !cluster->options.disks; i++)
        for (uint32_t other = 1; other <= cluster->options.nodes && cluster->node[i].life; other++)
            cluster->node[i].life->away[other] = !cluster->node[other].life;
}

struct finishing {
    struct run *run;
    struct life *life;
    bool done;
};

WAITS static void finish_task(void *arg)
{
    struct finishing *f = arg;

    while (jobs_finish(f->run, f->life) != 0 && task_sleep(NS_PER_S) == 0)
        ;
    f->done = true;
}

/* A snapshot that the fault interrupted needs its disks' writers, whose machine may be the next to go. */
static void finish_disk_jobs(struct run *run)
{
    struct sim *sim = &run->cluster.sim;
    struct finishing f = {.run = run, .life = any_node_outside(run, 0)->life};

    env_spawn(&f.life->env.env, "jobs", finish_task, &f);
    if (!sim_run_while(sim, &f.done, sim->now + PHASE_S * NS_PER_S))
        sim_fail(sim, "liveness: interrupted jobs do not finish");
}

static void lose_another(struct run *run, uint32_t recovered)
{
    struct cluster *cluster = &run->cluster;
    struct sim *sim = &cluster->sim;
    int64_t end = sim->now + PHASE_S * NS_PER_S;

    cluster_heal(cluster);
    while (!sim_failed(sim) && sim->now < end && cluster_up(cluster) < cluster->options.nodes)
        pass(run, TICK_MS);
    if (cluster_up(cluster) < cluster->options.nodes)
        sim_fail(sim, "liveness: machine %u does not come back", recovered);
    if (!sim_failed(sim) && cluster->options.disks)
        finish_disk_jobs(run);
    if (sim_failed(sim))
        return;

    uint32_t lost = any_node_outside(run, recovered)->machine;
    switch_off(run, lost);
    pass(run, NOTICE_MS);
    tell_who_is_away(cluster);
    if (outage_finds_unreadable(run, any_node_outside(run, lost)->life))
        sim_fail(sim, "a key written during a fault of machine %u is unreadable without machine %u",
                 recovered, lost);

    cluster->repair_paused = false; /* From each node's next start on. */
    for (uint32_t i = 1; i <= cluster->options.nodes && !sim_failed(sim); i++)
        if (cluster->node[i].life)
            cluster_kill(cluster, i, true);
}

static uint32_t slow_down_any(struct run *run)
{
    uint32_t slow = any_node_outside(run, 0)->machine;

    for (uint32_t i = 1; i <= run->cluster.options.nodes; i++) {
        struct cluster_node *node = &run->cluster.node[i];

        if (node->machine != slow)
            continue;
        node->faults.slow_ppm = 800000;
        node->faults.slow_ms_max = 100;
        node->life->env.faults = node->faults;
    }
    return slow;
}

void hosts_write_beside_slow(struct run *run)
{
    uint32_t slow = slow_down_any(run);

    let_clients_finish(run);
    lose_another(run, slow);
}

void hosts_lose_one_beside_slow(struct run *run)
{
    struct sim *sim = &run->cluster.sim;
    uint32_t away = any_node_outside(run, slow_down_any(run))->machine;
    int64_t end = sim->now + PHASE_S * NS_PER_S;

    while (!sim_failed(sim) && sim->now < end && run->steps_left > LAST_STEPS)
        pass(run, TICK_MS);
    switch_off(run, away);
    int64_t refused = counter_value("sim_bodies_refused");
    pass(run, rng_below(run_rng(run), NOTICE_MS));
    tell_who_is_away(&run->cluster);
    let_clients_finish(run);
    if (counter_value("sim_bodies_refused") != refused)
        sim_fail(sim, "a blob was refused although only machine %u is away", away);
    lose_another(run, away);
}

void hosts_write_while_away(struct run *run)
{
    uint32_t away = any_node_outside(run, 0)->machine;

    pass(run, rng_below(run_rng(run), 500)); /* Some writes are under way. */
    switch_off(run, away);
    pass(run, rng_below(run_rng(run), NOTICE_MS));
    tell_who_is_away(&run->cluster);
    let_clients_finish(run);
    lose_another(run, away);
}
