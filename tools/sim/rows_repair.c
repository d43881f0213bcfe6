/* See rows_repair.h. The run's weak node misses the writes. Only repair reads rows meanwhile. */
#include "tools/sim/rows_repair.h"

#include "base/counter.h"
#include "base/task_each.h"
#include "tools/sim/rows.h"

enum {
    FIRST_KEY = 100, /* Above the registers that the history judges. */
    WRITERS = 8,
    PASS_MS = 2 * ROWS_REPAIR_GC_MS + 2000,
    TASK_S = 600,
    LEVEL_PASSES = 10,
    MISSED_MAX = 128,
    READS_A_MISSED_ROW = 2,
    READS_BESIDES = 32 /* For the configuration, and for writes that were on their way for long. */
};

struct trial {
    struct run *run;
    struct life *life; /* Of a node that is up. */
    uint32_t rows;     /* Of the shard. */
    uint32_t count;    /* To write. */
    bool at_random;
    int64_t pause_ns;
    int unequal;
    bool done;
};

static void run_task(struct trial *trial, task_fn task)
{
    struct cluster *cluster = &trial->run->cluster;

    if (sim_failed(&cluster->sim))
        return;
    trial->done = false;
    trial->life = cluster->node[trial->run->weak % cluster->options.nodes + 1].life;
    env_spawn(&trial->life->env.env, "trial", task, trial);
    if (!sim_run_while(&cluster->sim, &trial->done, cluster->sim.now + TASK_S * NS_PER_S))
        sim_fail(&cluster->sim, "liveness: rows cannot be written or compared");
}

WAITS static void write_row(void *arg, uint32_t at)
{
    struct trial *trial = arg;
    uint32_t key =
        trial->at_random ? (uint32_t)rng_below(run_rng(trial->run), 2 * (uint64_t)trial->rows) : at;

    int rc = rows_write_unrecorded(trial->run, trial->life, FIRST_KEY + key);
    trial->run->ok += rc == 0; /* One that fails differs too. */
    task_sleep(trial->pause_ns);
}

WAITS static void write_rows(void *arg)
{
    struct trial *trial = arg;

    task_each(trial->life->env.env.sched, "writer", trial->count, WRITERS, write_row, trial);
    trial->done = true;
}

WAITS static void count_unequal(void *arg)
{
    struct trial *trial = arg;

    trial->unequal = cluster_unequal(&trial->run->cluster);
    trial->done = true;
}

static void wait_a_pass(struct sim *sim)
{
    sim_run_until(sim, sim->now + PASS_MS * NS_PER_MS);
}

static void await_level(struct trial *trial)
{
    struct cluster *cluster = &trial->run->cluster;

    for (int passes = 0; passes < LEVEL_PASSES && !sim_failed(&cluster->sim); passes++) {
        wait_a_pass(&cluster->sim);
        if (cluster_up(cluster) < cluster->options.nodes)
            continue;
        run_task(trial, count_unequal);
        if (trial->unequal == 0)
            return;
    }
    sim_fail(&cluster->sim, "liveness: the replicas differ after %d passes of repair", LEVEL_PASSES);
}

static int64_t count_reads(void)
{
    return counter_value("repair_rows_read") + counter_value("row_scan_rows") + counter_value("row_reads");
}

static void judge_reads(struct trial *trial, const char *when, int64_t before, uint32_t missed)
{
    struct sim *sim = &trial->run->cluster.sim;
    long long reads = count_reads() - before;

    sim_note(sim, "%s, repair read %lld rows for %u missed writes", when, reads, missed);
    if (reads > (long long)READS_A_MISSED_ROW * missed + READS_BESIDES)
        sim_fail(sim, "%s, repair read %lld rows for %u missed writes in a shard of %u", when, reads, missed,
                 trial->rows);
}

/* Through three passes. */
static void keep_busy(struct trial *trial)
{
    int64_t before = count_reads();

    trial->count = trial->rows;
    trial->pause_ns = NS_PER_MS * 3 * PASS_MS * WRITERS / trial->count;
    run_task(trial, write_rows);
    trial->pause_ns = 0;
    await_level(trial);
    judge_reads(trial, "beside writers", before, 0);
}

static void miss_writes(struct trial *trial)
{
    struct run *run = trial->run;
    struct cluster *cluster = &run->cluster;
    int64_t before = count_reads();

    cluster_kill(cluster, run->weak, rng_chance(run_rng(run), 1, 2));
    trial->count = 1 + (uint32_t)rng_below(run_rng(run), MISSED_MAX);
    run_task(trial, write_rows);
    for (uint64_t passes = rng_below(run_rng(run), 3); passes > 0; passes--)
        wait_a_pass(&cluster->sim);
    for (uint32_t node = 1; node <= cluster->options.nodes; node++)
        if (node != run->weak && rng_chance(run_rng(run), 1, 2))
            cluster_kill(cluster, node, rng_chance(run_rng(run), 1, 2));
    sim_run_until(&cluster->sim, cluster->sim.now + NS_PER_S);
    cluster_heal(cluster);
    await_level(trial);
    judge_reads(trial, "after an outage", before, trial->count);
}

void rows_repair_run(struct run *run)
{
    struct trial trial = {.run = run, .rows = run->steps_left, .count = run->steps_left};
    struct sim *sim = &run->cluster.sim;

    run_task(&trial, write_rows);
    trial.at_random = true;
    keep_busy(&trial);
    for (int outages = 0; outages < 2 && !sim_failed(sim); outages++)
        miss_writes(&trial);
}
