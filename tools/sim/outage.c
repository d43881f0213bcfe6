/* tools/sim/outage.c - see outage.h. */
#include "tools/sim/outage.h"

#include "base/counter.h"
#include "base/loops.h"
#include "ring/tolerance.h"
#include "storage/repair/mend.h"

COUNTER(sim_outages_readable, "Simulator: outages judged survivable, in which every key was read.");
COUNTER(sim_outages_unreadable, "Simulator: outages judged unavailable, in which a key could not be read.");

COUNTER(sim_stops_allowed,
        "Simulator: stops that the survey of damaged data allowed, after which every key was read.");
COUNTER(sim_stops_refused, "Simulator: stops that it refused, after which a key could not be read.");

enum { MACHINES_MIN = 2, READ_TRIES = 3, READ_ALL_S = 3600, SURVEY_S = 600, DAMAGED_DRIVES = 2 };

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

bool outage_finds_unreadable(struct run *run, struct life *life)
{
    struct sim *sim = &run->cluster.sim;
    struct reading r = {.run = run, .life = life};

    env_spawn(&life->env.env, "outage", read_all, &r);
    if (!sim_run_while(sim, &r.done, sim->now + READ_ALL_S * NS_PER_S))
        sim_fail(sim, "liveness: reads during an outage do not end");
    return r.unreadable;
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

    bool unavailable = verdict(cluster).unavailable > 0,
         unreadable = outage_finds_unreadable(run, reader->life);
    if (unreadable && !unavailable)
        sim_fail(sim, "health: a key is unreadable, and no data is judged unavailable");
    counter_add(sim_outages_readable, !unavailable);
    counter_add(sim_outages_unreadable, unreadable);
    cluster_heal(cluster);
}

/* --- Data that has less redundancy than its ring gives. --- */

struct errand {
    struct run *run;
    struct life *life;
    void (*act)(struct errand *errand); /* May wait. */
    struct survey *survey;
    bool done;
};

WAITS static void errand_task(void *arg)
{
    struct errand *errand = arg;
    struct task_visit visit;

    task_visit(&visit, errand->life->device->env);
    errand->act(errand);
    task_visit_end(&visit);
    errand->done = true;
}

/* Runs it on the loop of the node's drive, if the node is up. */
static void on_drive(struct run *run, uint32_t node, void (*act)(struct errand *), struct survey *survey)
{
    struct sim *sim = &run->cluster.sim;
    struct errand errand = {.run = run, .life = run->cluster.node[node].life, .act = act, .survey = survey};

    if (sim_failed(sim) || !errand.life || !errand.life->up || !errand.life->mend)
        return;
    env_spawn(&errand.life->env.env, "outage", errand_task, &errand);
    if (!sim_run_while(sim, &errand.done, sim->now + SURVEY_S * NS_PER_S))
        sim_fail(sim, "liveness: the drive of node %u does not finish its survey", node);
}

static void pause_repair(struct errand *errand)
{
    mend_pause(errand->life->mend, true);
}

static void resume_repair(struct errand *errand)
{
    mend_pause(errand->life->mend, false);
}

WAITS static void lose_fragments(struct errand *errand)
{
    static const uint8_t first[BLOB_ID_BYTES];
    struct blob_store *store = errand->life->device->blobs;
    struct blob_held held[2 * POLICY_FRAGMENTS_MAX];
    uint32_t count = 0;
    bool more;

    blob_store_survey(store, first, 2 * POLICY_FRAGMENTS_MAX, held, &count, &more);
    for (uint32_t i = 0; i < count; i++)
        if (rng_chance(run_rng(errand->run), 2, 3))
            blob_store_drop(store, held[i].blob, held[i].fragment);
}

/* The scan stands in for the scrub, which tells the other drives of rotten fragments. */
WAITS static void take_survey(struct errand *errand)
{
    struct mend *mend = errand->life->mend;
    struct survey stale;

    mend_start(mend);
    task_sleep(2 * NS_PER_S);

    int64_t since = env_now(errand->life->device->env);
    survey_init(&stale);
    while (mend_survey(mend, since, &stale) < since && task_sleep(NS_PER_S / 4) == 0)
        ;
    mend_survey(mend, since, errand->survey);
}

/* A reader turns to a fragment's second copy when the failure detector reports its drive. Nodes here have none. */
static bool finds_unreadable_once_told(struct run *run, struct life *life)
{
    for (uint32_t i = 1; i <= run->cluster.options.nodes; i++)
        life->away[i] = !run->cluster.node[i].life;
    bool unreadable = outage_finds_unreadable(run, life);
    memset(life->away, 0, sizeof life->away);
    return unreadable;
}

void outage_judge_survey(struct run *run)
{
    struct cluster *cluster = &run->cluster;
    struct survey survey;
    uint32_t stopped = any_node(run), reader = stopped % cluster->options.nodes + 1;
    bool needed = false, tolerates_a_machine = verdict(cluster).domains[RING_HOST] > 0;

    survey_init(&survey);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        on_drive(run, i, pause_repair, NULL);
    for (uint64_t i = rng_between(run_rng(run), 1, DAMAGED_DRIVES); i > 0; i--)
        on_drive(run, any_node(run), lose_fragments, NULL);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        on_drive(run, i, take_survey, &survey);
    if (sim_failed(&cluster->sim))
        return;
    for (uint32_t i = 0; i < cluster->policies; i++) {
        needed = needed || survey_needs(&survey.policy[i], stopped);
        tolerates_a_machine = tolerates_a_machine && survey.policy[i].hosts > 0;
    }
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        if (i == stopped || (tolerates_a_machine && i != reader &&
                             cluster->node[i].machine == cluster->node[stopped].machine))
            cluster_kill(cluster, i, true);

    bool unreadable = finds_unreadable_once_told(run, cluster->node[reader].life);
    if (unreadable && (!needed || tolerates_a_machine))
        sim_fail(&cluster->sim, "health: the survey allowed node %u to stop, and a key is unreadable",
                 stopped);
    if (!unreadable && needed)
        sim_fail(&cluster->sim, "health: the survey needs node %u, and every key is readable without it",
                 stopped);
    counter_add(sim_stops_allowed, !needed);
    counter_add(sim_stops_refused, needed);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        on_drive(run, i, resume_repair, NULL);
    cluster_heal(cluster);
}
