/* tools/sim/slow_repair.c - see slow_repair.h. The run's weak node is the one that gets the fragments. */
#include "tools/sim/slow_repair.h"

#include <assert.h>
#include <string.h>

#include "storage/repair/mend.h"
#include "tools/sim/motion.h"
#include "tools/sim/objects_workload.h"

enum {
    MIB = 1024 * 1024,
    BLOBS_MAX = 2 * SLOW_REPAIR_KEYS,
    TASK_S = 300,
    NOTICE_S = 10, /* Until repair has found its work, also after a broken connection. */
    BREAKS = 3,
    TIME_OUT_S = 120 /* Until repair gives up a chunk that was lost. */
};

enum job { JOB_REFILL, JOB_RETURN, JOB_REBALANCE, JOBS };
enum limit { LIMIT_LINK, LIMIT_ALL_LINKS, LIMIT_DRIVE, LIMITS };

/* The fragments that are not in their places. */
struct need {
    uint64_t bytes, chunks, fragments; /* On the weak node. */
    uint64_t traffic;                  /* On all links. An erasure-coded fragment takes k others. */
};

struct trial {
    struct run *run;
    struct life *life; /* Of a node that stays up. */
    enum job job;
    uint32_t blobs;
    struct blob_ref blob[BLOBS_MAX];
    struct need need;
    bool done;
};

static void pass(struct run *run, int64_t seconds)
{
    sim_run_until(&run->cluster.sim, run->cluster.sim.now + seconds * NS_PER_S);
}

static void run_task(struct trial *trial, task_fn task)
{
    struct sim *sim = &trial->run->cluster.sim;

    if (sim_failed(sim))
        return;
    trial->done = false;
    env_spawn(&trial->life->env.env, "trial", task, trial);
    if (!sim_run_while(sim, &trial->done, sim->now + TASK_S * NS_PER_S))
        sim_fail(sim, "liveness: objects cannot be written or counted");
}

WAITS static int note_blob(void *ctx, const Rs__Extent *extent)
{
    struct trial *trial = ctx;

    assert(trial->blobs < BLOBS_MAX);
    struct blob_ref *blob = &trial->blob[trial->blobs++];
    *blob = (struct blob_ref){.size = (uint32_t)extent->size, .policy = (uint16_t)extent->policy};
    memcpy(blob->id, extent->blob.data, BLOB_ID_BYTES);
    return 0;
}

WAITS static void store_objects(void *arg)
{
    struct trial *trial = arg;
    struct run *run = trial->run;
    uint32_t objects = SLOW_REPAIR_KEYS >> rng_below(run_rng(run), 6);
    uint64_t size = (uint64_t)run->steps_left * MIB / objects;

    for (uint32_t key = 0; key < objects; key++)
        objects_put(run, trial->life, key, size - rng_below(run_rng(run), size / 8));
    if (objects_each_blob(run, trial->life, note_blob, trial) || trial->blobs < objects)
        sim_fail(&run->cluster.sim, "only %u of %u objects have a blob", trial->blobs, objects);
    trial->done = true;
}

WAITS static void add_need(struct trial *trial, const struct blob_ref *blob)
{
    const struct cluster *cluster = &trial->run->cluster;
    const struct policy *policy = &cluster->policy[blob->policy];
    const struct motion *motion = &cluster->motion[blob->policy];
    const struct ring *ring = motion->ring[motion->rings - 1];
    uint32_t chunks = (blob->size - 1) / (policy->k * policy_unit(policy)) + 1;
    struct ring_set set;

    ring_lookup(ring, ring_partition(ring, slice_of(blob->id, BLOB_ID_BYTES)), &set);
    for (uint32_t f = 0; f < set.count; f++) {
        uint16_t node = set.joining[f] != RING_NONE ? set.joining[f] : set.device[f];
        struct blob_stat stat;

        if (blob_store_stat(cluster->node[node].life->device->blobs, blob->id, &stat) == 0 &&
            stat.chunks[f] == chunks)
            continue;
        trial->need.traffic += blob->size;
        if (node != trial->run->weak)
            continue;
        trial->need.bytes += blob->size / policy->k;
        trial->need.chunks += chunks;
        trial->need.fragments++;
    }
}

WAITS static void count_need(void *arg)
{
    struct trial *trial = arg;

    trial->need = (struct need){0};
    for (uint32_t i = 0; i < trial->blobs; i++)
        add_need(trial, &trial->blob[i]);
    trial->done = true;
}

/* --- Making work. --- */

static void set_away(struct run *run, bool away)
{
    if (away)
        cluster_kill(&run->cluster, run->weak, true);
    else
        cluster_start(&run->cluster, run->weak);
    pass(run, NOTICE_S);
    for (uint32_t i = 1; i <= run->cluster.options.nodes; i++)
        if (i != run->weak)
            run->cluster.node[i].life->away[run->weak] = away;
}

static void set_weight(struct run *run, double weight)
{
    for (uint32_t policy = 0; policy < run->cluster.policies; policy++)
        motion_set_weight(&run->cluster, policy, (uint16_t)run->weak, weight);
    pass(run, NOTICE_S);
}

/* Leaves repair paused. */
static void make_work(struct trial *trial)
{
    struct run *run = trial->run;

    if (trial->job == JOB_REBALANCE) {
        set_weight(run, 0);
        motion_steward(run);
        pass(run, NOTICE_S);
    }
    cluster_pause_repair(&run->cluster, true);
    if (trial->job == JOB_RETURN)
        set_away(run, true);
    run_task(trial, store_objects);
    if (trial->job == JOB_REFILL) {
        set_away(run, true);
        motion_lose_blobs(&run->cluster, run->weak);
    }
    if (trial->job == JOB_REBALANCE)
        set_weight(run, 100);
    else
        set_away(run, false);
    run_task(trial, count_need);
}

/* Returns the seconds that the bottleneck needs for the job. */
static double draw_limits(const struct trial *trial)
{
    struct run *run = trial->run;
    struct cluster *cluster = &run->cluster;
    enum limit limit = (enum limit)rng_below(run_rng(run), LIMITS);
    uint64_t rate = rng_between(run_rng(run), MIB / 2, MIB);

    sim_note(&cluster->sim, "job %d, limit %d, %u blobs", trial->job, limit, trial->blobs);
    if (limit == LIMIT_DRIVE) {
        struct disk_faults *drive = &cluster->node[run->weak].life->env.faults;

        drive->bytes_per_s = 2 * rate;
        drive->seek_us = (uint32_t)rng_between(run_rng(run), 4000, 16000);
        double once = (double)trial->need.bytes / (double)drive->bytes_per_s +
                      (double)trial->need.chunks * drive->seek_us / 1e6;
        return trial->job == JOB_RETURN ? 2 * once : once; /* A handoff's fragment is read back. */
    }
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        if (i == run->weak || limit == LIMIT_ALL_LINKS)
            cluster->net.port[i].bytes_per_s = rate;
    return (double)trial->need.bytes / (double)rate;
}

/* --- Judging. --- */

static bool is_stalled(struct cluster *cluster)
{
    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        struct mend_status status;

        mend_status(cluster->node[i].life->mend, &status);
        if (status.seconds_stalled && status.seconds_left >= 0)
            sim_fail(&cluster->sim, "node %u promises an end of a stalled repair", i);
        if (status.seconds_stalled)
            return true;
    }
    return false;
}

static void judge_stall(struct run *run)
{
    struct cluster *cluster = &run->cluster;

    cluster->net.port[run->weak].loses_payloads = true;
    for (int waited = 0; waited < 2 * MEND_STALLED_S && !is_stalled(cluster); waited++)
        pass(run, 1);
    if (!is_stalled(cluster))
        sim_fail(&cluster->sim, "no data reaches node %u, and no repair is called stalled", run->weak);
    net_sim_heal(&cluster->net);
    hardware_limit_links(&cluster->hardware, &cluster->net);
    pass(run, TIME_OUT_S + 6 * NOTICE_S);
    if (is_stalled(cluster))
        sim_fail(&cluster->sim, "repair is still called stalled after the link was mended");
}

/* Returns how often the connections broke. */
static uint32_t judge_time(struct trial *trial, double ideal_s)
{
    struct run *run = trial->run;
    struct cluster *cluster = &run->cluster;
    struct sim *sim = &cluster->sim;
    uint32_t breaks = rng_chance(run_rng(run), 1, 2) ? BREAKS : 0, broken = 0;
    uint64_t needed = trial->need.bytes;
    int64_t began = sim->now;

    while (!sim_failed(sim) && trial->need.traffic) {
        double took_s = (double)(sim->now - began) / NS_PER_S;

        if (took_s > 2 * ideal_s + NOTICE_S * (1 + broken))
            sim_fail(sim,
                     "repair needs %.0f s; after %.0f s, %.1f MiB were sent and %.1f of %.1f MiB are missing",
                     ideal_s, took_s, (double)cluster->net.port[run->weak].payload_in / MIB,
                     (double)trial->need.bytes / MIB, (double)needed / MIB);
        if (is_stalled(cluster))
            sim_fail(sim, "a repair that makes progress is called stalled");
        if (broken < breaks && took_s > ideal_s * (broken + 1) / (breaks + 1)) {
            broken++;
            for (uint32_t i = 1; i <= cluster->options.nodes; i++)
                net_sim_break(&cluster->net, i, run->weak);
        }
        pass(run, 1);
        run_task(trial, count_need);
    }
    sim_note(sim, "repair took %.0f s of %.0f s, with %u breaks", (double)(sim->now - began) / NS_PER_S,
             ideal_s, broken);
    return broken;
}

static void judge_bytes(struct sim *sim, const char *where, uint64_t sent, uint64_t needed, uint64_t lost)
{
    sim_note(sim, "repair sent %.1f of %.1f MiB %s", (double)sent / MIB, (double)needed / MIB, where);
    if (sent > needed + needed / 5 + lost)
        sim_fail(sim, "repair sent %.1f MiB %s, and %.1f MiB were needed", (double)sent / MIB, where,
                 (double)needed / MIB);
}

void slow_repair_run(struct run *run)
{
    struct cluster *cluster = &run->cluster;
    struct trial trial = {.run = run,
                          .life = cluster->node[run->weak % cluster->options.nodes + 1].life,
                          .job = (enum job)rng_below(run_rng(run), JOBS)};

    make_work(&trial);
    if (sim_failed(&cluster->sim))
        return;
    struct need need = trial.need;
    double ideal_s = draw_limits(&trial);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        cluster->net.port[i].payload_in = 0;
    cluster_pause_repair(cluster, false);
    if (need.bytes && rng_chance(run_rng(run), 1, 8)) {
        judge_stall(run);
        return;
    }
    /* A broken connection costs each sender the step that had no answer yet. */
    uint64_t senders = need.fragments < cluster->options.nodes ? need.fragments : cluster->options.nodes - 1;
    uint64_t lost = judge_time(&trial, ideal_s) * senders * MIB;

    uint64_t traffic = 0;
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        traffic += cluster->net.port[i].payload_in;
    judge_bytes(&cluster->sim, "to the slow node", cluster->net.port[run->weak].payload_in, need.bytes, lost);
    judge_bytes(&cluster->sim, "in all", traffic, need.traffic, lost);
}
