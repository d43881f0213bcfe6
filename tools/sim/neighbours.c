/* tools/sim/neighbours.c - see neighbours.h. Consecutive seeds take the trials, drives and links in turn. */
#include "tools/sim/neighbours.h"

#include <math.h>
#include <stdlib.h>

#include "base/schedule/fair_queue.h"
#include "storage/blob/blob_store.h"

enum work { WORK_UPLOADS, WORK_COPY, WORK_SCRUB, WORK_REBUILD, WORKS };
enum { TRIAL_SCRUB_SHARE = WORKS, TRIAL_REBUILD_SHARE, TRIAL_PROJECTS, TRIALS };
enum {
    IDLE_SAMPLES = 100,
    MEDIAN_SAMPLES_MIN = 8,
    REST_S = 2,
    START_MS = 100, /* For the round trips with which a job begins and ends. */
    MODEST_STREAMS = 4
};

static const char *const work_names[WORKS] = {"uploads", "a copy", "a scrub", "a rebuild"};
static const char *const small_names[SMALL_KINDS] = {"write", "read", "GET"};

struct latency {
    double median_ms, p99_ms;
    uint32_t samples;
};

static struct sim *sim_of(const struct neighbours *world)
{
    return &world->run->cluster.sim;
}

static struct life *weak_life(const struct neighbours *world)
{
    return world->run->cluster.node[world->run->weak].life;
}

static void run_load(struct neighbours *world, struct load load)
{
    load_start(world, &load);
    load_await(&load);
}

static struct load single_request(WAITS int (*request)(struct load *, uint32_t), struct life *life)
{
    return (struct load){.request = request, .life = life, .streams = 1, .requests = 1};
}

static struct load bulk_requests(WAITS int (*request)(struct load *, uint32_t), uint32_t requests)
{
    return (struct load){
        .request = request, .project = PROJECT_BULK, .streams = NEIGHBOURS_STREAMS, .requests = requests};
}

/* --- Bulk work. --- */

static void store_input(struct neighbours *world, enum work work)
{
    if (work == WORK_COPY)
        run_load(world, bulk_requests(load_fill_source, world->run->steps_left));
    else if (work != WORK_UPLOADS)
        run_load(world, bulk_requests(load_upload, NEIGHBOURS_STREAMS));
}

static void rest(struct neighbours *world)
{
    sim_run_until(sim_of(world), sim_of(world)->now + REST_S * NS_PER_S);
}

/* The caller starts the load at once: a rebuild has begun. */
static struct load prepare_work(struct neighbours *world, enum work work)
{
    cluster_pause_repair(&world->run->cluster, true);
    if (work == WORK_UPLOADS)
        return bulk_requests(load_upload, NEIGHBOURS_STREAMS);
    if (work == WORK_COPY)
        return bulk_requests(load_copy, world->run->steps_left);
    if (work == WORK_SCRUB)
        return single_request(load_scrub, world->proxy);
    run_load(world, single_request(load_lose_objects, weak_life(world)));
    return single_request(load_await_rebuild, weak_life(world));
}

/* The seconds that a drive takes for a MiB, with one seek. */
static double drive_mib_s(const struct neighbours *world)
{
    const struct drive_speed *drive = &world->run->cluster.hardware.drive;

    return MIB / (double)drive->bytes_per_s + drive->seek_us / 1e6;
}

/* The seconds that the work takes if it has its bottleneck to itself. */
static double ideal_seconds(const struct neighbours *world, enum work work)
{
    static const struct {
        uint32_t drive, link; /* How often each byte passes the busiest one. */
    } passes[WORKS] = {
        [WORK_UPLOADS] = {1, 2}, [WORK_COPY] = {2, 2}, [WORK_SCRUB] = {1, 0}, [WORK_REBUILD] = {1, 1}};
    double link_mib_s = MIB / (double)world->run->cluster.hardware.link_bytes_per_s;
    struct blob_usage usage;

    blob_store_usage(world->proxy->device->blobs, &usage);
    uint64_t bytes = work == WORK_SCRUB ? usage.live_bytes : world->object_bytes * NEIGHBOURS_STREAMS;
    return (double)bytes / MIB *
           fmax(passes[work].drive * drive_mib_s(world), passes[work].link * link_mib_s);
}

/* Runs the work, which must end within twice the time that its share of the bottleneck allows. */
static void judge_work(struct neighbours *world, enum work work, struct load *load, double share,
                       const char *company)
{
    struct sim *sim = sim_of(world);
    double allowed_s = ideal_seconds(world, work) / share;
    int64_t began = sim->now;

    load_start(world, load);
    if (!sim_run_while(sim, &load->done,
                       began + (int64_t)(2 * allowed_s * NS_PER_S) + START_MS * NS_PER_MS)) {
        sim_fail(sim, "%s %s: no end after twice the %.2f s that a share of %.0f%% allows", work_names[work],
                 company, allowed_s, 100 * share);
        return;
    }
    double took_s = (double)(sim->now - began) / NS_PER_S;
    sim_note(sim, "figure: %s %s: %.0f MiB/s, %.2f s of %.2f s", work_names[work], company,
             (double)load->bytes / MIB / took_s, took_s, allowed_s);
}

/* --- Small requests. --- */

static int compare_times(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static struct latency summarize_samples(struct samples *samples)
{
    uint32_t median = samples->count / 2, p99 = samples->count * 99 / 100;

    if (samples->count == 0)
        return (struct latency){0};
    qsort(samples->ns, samples->count, sizeof *samples->ns, compare_times);
    return (struct latency){(double)samples->ns[median] / NS_PER_MS, (double)samples->ns[p99] / NS_PER_MS,
                            samples->count};
}

static void start_small(struct neighbours *world, struct load loads[SMALL_KINDS], uint32_t requests)
{
    for (enum small_kind kind = 0; kind < SMALL_KINDS; kind++) {
        loads[kind] = (struct load){.request = load_time_small,
                                    .project = PROJECT_DATABASE,
                                    .streams = 1,
                                    .requests = requests,
                                    .kind = kind};
        world->samples[kind].count = 0;
        load_start(world, &loads[kind]);
    }
}

static void finish_small(struct neighbours *world, struct load loads[SMALL_KINDS],
                         struct latency ret_latency[SMALL_KINDS])
{
    for (enum small_kind kind = 0; kind < SMALL_KINDS; kind++)
        loads[kind].stopping |= loads[kind].requests == 0;
    for (enum small_kind kind = 0; kind < SMALL_KINDS; kind++) {
        load_await(&loads[kind]);
        ret_latency[kind] = summarize_samples(&world->samples[kind]);
    }
}

static void judge_latency(struct neighbours *world, enum work work, enum small_kind kind, struct latency idle,
                          struct latency busy)
{
    /* A drive cannot be interrupted, so no order spares a request the transfer that has begun. */
    double transfer_ms = 1000 * drive_mib_s(world);
    double median_ms_max = 3 * idle.median_ms + transfer_ms,
           p99_ms_max = fmax(5 * idle.p99_ms, 20) + transfer_ms;

    sim_note(sim_of(world), "figure: small %s: median %.1f -> %.1f ms, p99 %.1f -> %.1f ms, %u samples",
             small_names[kind], idle.median_ms, busy.median_ms, idle.p99_ms, busy.p99_ms, busy.samples);
    if ((busy.samples >= MEDIAN_SAMPLES_MIN && busy.median_ms > median_ms_max) || busy.p99_ms > p99_ms_max)
        sim_fail(sim_of(world),
                 "a small %s beside %s: median %.1f ms, p99 %.1f ms; the bounds are %.1f and %.1f ms",
                 small_names[kind], work_names[work], busy.median_ms, busy.p99_ms, median_ms_max, p99_ms_max);
}

/* --- Trials. --- */

static void try_small_requests(struct neighbours *world, enum work work)
{
    struct latency idle[SMALL_KINDS], busy[SMALL_KINDS];
    struct load small[SMALL_KINDS];

    store_input(world, work);
    rest(world);
    struct load bulk = prepare_work(world, work);
    judge_work(world, work, &bulk, 1, "alone");
    rest(world);
    start_small(world, small, IDLE_SAMPLES);
    finish_small(world, small, idle);

    start_small(world, small, 0);
    rest(world);
    bulk = prepare_work(world, work);
    for (enum small_kind kind = 0; kind < SMALL_KINDS; kind++)
        world->samples[kind].count = 0;
    judge_work(world, work, &bulk, 0.7, "beside small requests");
    finish_small(world, small, busy);
    if (sim_failed(sim_of(world)))
        return;
    for (enum small_kind kind = 0; kind < SMALL_KINDS; kind++)
        judge_latency(world, work, kind, idle[kind], busy[kind]);
}

/* Clients keep the job's drive or link busy for as long as the job runs. */
static void try_job_share(struct neighbours *world, enum work work)
{
    double weight = fair_class_weight(work == WORK_SCRUB ? FLOW_BACKGROUND : FLOW_REBUILD);
    struct load clients = bulk_requests(work == WORK_SCRUB ? load_download : load_upload, 0);

    world->object_bytes /= 2; /* The clients move several times what the job does. */
    store_input(world, work);
    rest(world);
    struct load job = prepare_work(world, work);
    load_start(world, &clients);
    judge_work(world, work, &job, weight / (weight + fair_class_weight(FLOW_BULK)), "beside bulk clients");
    load_stop(&clients);
}

static void try_project_shares(struct neighbours *world)
{
    struct load greedy = bulk_requests(load_upload, 0),
                modest = bulk_requests(load_upload, 2 * NEIGHBOURS_STREAMS);

    world->object_bytes /= 2;
    greedy.streams = 6 * MODEST_STREAMS;
    modest.streams = MODEST_STREAMS;
    modest.project = PROJECT_MODEST;
    load_start(world, &greedy);
    load_start(world, &modest);
    load_await(&modest);
    double share = (double)modest.bytes / (double)(modest.bytes + greedy.bytes);
    sim_note(sim_of(world), "figure: a project with %u of %u streams: %.0f%%", modest.streams,
             modest.streams + greedy.streams, 100 * share);
    if (share < 0.4)
        sim_fail(sim_of(world), "a project with %u streams gets %.0f%% beside one with %u", modest.streams,
                 100 * share, greedy.streams);
    load_stop(&greedy);
}

void neighbours_run(struct run *run)
{
    struct cluster *cluster = &run->cluster;
    struct neighbours world = {.run = run,
                               .proxy = cluster->node[run->weak % cluster->options.nodes + 1].life,
                               .object_bytes = (uint64_t)run->steps_left * MIB / NEIGHBOURS_STREAMS};
    uint64_t trial = cluster->seed % TRIALS, kinds = cluster->seed / TRIALS;

    cluster->hardware = hardware_make(kinds % HARDWARE_DRIVE_KINDS,
                                      kinds / HARDWARE_DRIVE_KINDS % HARDWARE_LINK_KINDS, cluster->seed);
    hardware_limit_links(&cluster->hardware, &cluster->net);
    rest(&world); /* Until each node has heard from all drives. */
    run_load(&world, single_request(load_open_volumes, world.proxy));
    if (trial == TRIAL_PROJECTS)
        try_project_shares(&world);
    else if (trial == TRIAL_SCRUB_SHARE)
        try_job_share(&world, WORK_SCRUB);
    else if (trial == TRIAL_REBUILD_SHARE)
        try_job_share(&world, WORK_REBUILD);
    else
        try_small_requests(&world, (enum work)trial);
    cluster_pause_repair(cluster, false);
    run_load(&world, single_request(load_close_volumes, world.proxy));
}
