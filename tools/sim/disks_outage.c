/* tools/sim/disks_outage.c - see disks_outage.h. */
#include "tools/sim/disks_outage.h"

#include <assert.h>
#include <string.h>

#include "admin/health/outage_room.h"
#include "storage/blob/blob_store.h"
#include "tools/sim/disks.h"
#include "tools/sim/meter.h"

enum {
    PIECE_BLOCKS = 7, /* Of one write. */
    PIECE_BYTES = PIECE_BLOCKS * DISK_BLOCK,
    PIECES = 1024,
    STRIDE_PIECES = 397, /* Spreads garbage evenly, which is the worst for the cleaner. */
    SCALE = 32,          /* Segments and bundles are so many times smaller than the real ones. */
    CHUNKS_AT_ONCE = 128,
    SMALL_MACHINE = 1, /* Of five, it has one drive. Without it, equal machines are left. */
    TICK_MS = 50,
    NOTICE_S = 4,
    PHASE_S = 1500,
    RECOVERED_PERCENT = 135 /* Of the space before: garbage at rest, and what the drives have yet to punch. */
};

/* The fragments on one drive. */
struct census {
    struct blob_store *store;
    uint64_t live_bytes; /* When the last count began. */
    uint32_t fragments;
    bool counting;
};

struct guest {
    struct run *run;
    struct life *life;
    struct disk *disk;
    const struct policy *policy;
    uint32_t writes, writes_wanted;
    uint8_t version[PIECES];
    uint64_t capacity[CLUSTER_NODES_MAX + 1]; /* For blobs; 0: the drive has room to spare. */
    struct census census[CLUSTER_NODES_MAX + 1];
    bool done;
};

static const struct disk_id guest_disk = {{1}};

WAITS static int write_piece(struct guest *g)
{
    uint32_t piece = g->writes < PIECES ? g->writes : g->writes * STRIDE_PIECES % PIECES;
    struct buf_part part = {buf_new(PIECE_BYTES), 0, PIECE_BYTES};

    assert(part.buf);
    g->version[piece] = (uint8_t)(1 + g->writes++ % UINT8_MAX);
    memset(part.buf->data, g->version[piece], part.size);
    meter_count_guest_write(0, part.size);
    int rc = disk_write(g->disk, (uint64_t)piece * PIECE_BYTES, &part, 1, NULL);
    buf_unref(part.buf);
    g->run->ok += rc == 0;
    return rc;
}

WAITS static void write_task(void *arg)
{
    struct guest *g = arg;
    struct disk_shape shape = {.size = (uint64_t)PIECES * PIECE_BYTES, .policy = g->policy->index};
    int rc = g->disk ? 0 : disk_create(g->life->disks, &guest_disk, &shape, disks_deadline(g->life), NULL);

    if (rc == 0 && !g->disk)
        rc = disk_open(g->life->disks, &guest_disk, NULL, 0, disks_deadline(g->life), &g->disk, NULL);
    while (rc == 0 && g->writes < g->writes_wanted)
        rc = write_piece(g);
    if (rc)
        sim_fail(&g->run->cluster.sim, "a guest in %s got %s after overwriting %d%% of its volume",
                 g->policy->name, error_name(rc), (int)(g->writes * 100 / PIECES) - 100);
    g->done = true;
}

WAITS static bool reads_back(struct guest *g, uint32_t piece)
{
    struct buf_part *parts;
    struct arena arena;
    uint32_t count = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    bool same =
        disk_read(g->disk, (uint64_t)piece * PIECE_BYTES, PIECE_BYTES, &arena, &parts, &count, NULL) == 0;
    for (uint32_t i = 0; i < count; i++) {
        same = same && parts[i].buf->data[parts[i].offset] == g->version[piece];
        buf_unref(parts[i].buf);
    }
    arena_done(&arena);
    return same;
}

WAITS static void verify_task(void *arg)
{
    struct guest *g = arg;

    for (uint32_t piece = 0; piece < PIECES; piece++)
        if (!reads_back(g, piece))
            sim_fail(&g->run->cluster.sim, "piece %u does not read as it was written", piece);
    g->disk = disk_close(g->disk);
    g->done = true;
}

static uint64_t count_live(const struct cluster *cluster, uint32_t node)
{
    const struct life *life = cluster->node[node].life;
    struct blob_usage usage = {0};

    if (life && life->device)
        blob_store_usage(life->device->blobs, &usage);
    return usage.live_bytes;
}

WAITS static void census_task(void *arg)
{
    struct census *census = arg;
    struct chunk_id ids[CHUNKS_AT_ONCE], after = {0};
    uint32_t count = CHUNKS_AT_ONCE, fragments = 0;

    while (count == CHUNKS_AT_ONCE &&
           blob_store_list(census->store, &after, CHUNKS_AT_ONCE, ids, &count) == 0)
        for (uint32_t i = 0; i < count; i++) {
            after = ids[i];
            fragments += after.segment == 0;
        }
    census->fragments = fragments;
    census->counting = false;
}

static void renew_census(struct guest *g, uint32_t node)
{
    struct life *life = g->run->cluster.node[node].life;
    struct census *census = &g->census[node];
    uint64_t live_bytes = count_live(&g->run->cluster, node);

    if (live_bytes == 0) /* The node is away, and its task has ended with it. */
        census->counting = false;
    if (live_bytes == 0 || census->counting || live_bytes == census->live_bytes)
        return;
    census->store = life->device->blobs;
    census->live_bytes = live_bytes;
    census->counting = env_spawn(&life->env.env, "census", census_task, census) == 0;
}

/* A fragment's header takes a block, and a blob is padded to whole stripes. That is up to a quarter of the bundles
 * that the cleaner writes here on nearly full drives, but about 2% of real ones. Both therefore count to scale. */
static uint64_t count_excess_overhead(const struct guest *g, uint32_t node)
{
    uint64_t bytes = DISK_BLOCK + DISK_BLOCK * (g->policy->k - 1U) / (2U * g->policy->k);

    return g->census[node].fragments * (bytes - bytes / SCALE);
}

/* The journals of so small a drive are as large as its data, so they do not count. */
static void pass_tick(struct guest *g)
{
    struct cluster *cluster = &g->run->cluster;
    uint64_t reserve = cluster->options.disk_bytes / 64 * 9 / 8;

    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        renew_census(g, i);
    for (uint32_t i = 1; i <= cluster->options.nodes && g->capacity[i]; i++) {
        struct drive *drive = cluster->node[i].disk;

        drive_set_capacity(drive, drive_used(drive) - drive_used_by(drive, "volumes/") + reserve +
                                      g->capacity[i] + count_excess_overhead(g, i));
    }
    sim_run_until(&cluster->sim, cluster->sim.now + TICK_MS * NS_PER_MS);
}

static void let_nodes_notice(struct guest *g)
{
    for (int i = 0; i < NOTICE_S * 1000 / TICK_MS; i++)
        pass_tick(g);
}

static void run_guest(struct guest *g, task_fn task)
{
    struct sim *sim = &g->run->cluster.sim;
    int64_t end = sim->now + PHASE_S * NS_PER_S;

    g->done = false;
    if (sim_failed(sim) || env_spawn(&g->life->env.env, "guest", task, g))
        return;
    while (!g->done && !sim_failed(sim) && sim->now < end)
        pass_tick(g);
    if (!g->done)
        sim_fail(sim, "liveness: the guest does not finish");
}

static void write_percent(struct guest *g, uint32_t percent)
{
    g->writes_wanted += PIECES * percent / 100;
    run_guest(g, write_task);
}

static void set_fill(struct guest *g, uint32_t percent)
{
    uint32_t nodes = g->run->cluster.options.nodes;
    uint64_t mean = 0;

    for (uint32_t i = 1; i <= nodes; i++) {
        g->capacity[i] = count_live(&g->run->cluster, i) - count_excess_overhead(g, i);
        mean += g->capacity[i] / nodes;
    }
    for (uint32_t i = 1; i <= nodes; i++)
        g->capacity[i] = (g->capacity[i] > mean ? g->capacity[i] : mean) * 100 / percent;
}

static uint64_t count_all_stored(const struct cluster *cluster)
{
    uint64_t bytes = 0;

    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        bytes += count_live(cluster, i);
    return bytes;
}

struct outage_plan {
    uint32_t fill_percent, overwritten_percent;
};

static struct outage_plan draw_plan(struct guest *g, uint32_t away)
{
    const struct cluster *cluster = &g->run->cluster;
    uint32_t machines = 0, left = 0;

    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        if (cluster->node[i].machine > machines)
            machines = cluster->node[i].machine;
        left += cluster->node[i].machine != away;
    }
    if (machines == 4) /* One has a third drive, but each that is left takes as much as the others. */
        left = 6;
    if (machines == 5 && g->policy->erasure && away != SMALL_MACHINE)
        left = 6; /* The small machine gets a fragment of every blob, and outage_capacity warns by that. */
    if (machines > 3)
        return (struct outage_plan){
            (g->policy->erasure ? OUTAGE_FILL_PERCENT_MAX : 90) * left / cluster->options.nodes, 120};
    if (!g->policy->erasure)
        return (struct outage_plan){80, 120};
    return rng_chance(run_rng(g->run), 1, 2) ? (struct outage_plan){40, 120} : (struct outage_plan){60, 24};
}

static void await_recovery(struct guest *g, uint64_t stored_before)
{
    struct cluster *cluster = &g->run->cluster;
    int64_t end = cluster->sim.now + PHASE_S * NS_PER_S / 10;

    while (!sim_failed(&cluster->sim) &&
           count_all_stored(cluster) * 100 > stored_before * RECOVERED_PERCENT) {
        pass_tick(g);
        if (cluster->sim.now > end)
            sim_fail(&cluster->sim, "the space that the outage took does not return");
    }
}

void disks_outage_script(struct run *run)
{
    struct cluster *cluster = &run->cluster;
    struct guest g = {.run = run, .life = cluster->node[1].life};
    uint32_t away = cluster->node[2 + rng_below(run_rng(run), 2)].machine;

    g.policy = &cluster->policy[rng_below(run_rng(run), cluster->policies)];
    if (cluster->node[5].machine == SMALL_MACHINE && cluster->seed % 4 < 2)
        away = SMALL_MACHINE;
    struct outage_plan plan = draw_plan(&g, away);
    assert(plan.fill_percent > 0);
    sim_note(&cluster->sim, "outage: %s, %u%% full", g.policy->name, plan.fill_percent);
    cluster->repair_paused = false;
    cluster_pause_repair(cluster, false);
    let_nodes_notice(&g);
    write_percent(&g, 100);
    let_nodes_notice(&g);
    uint64_t stored = count_all_stored(cluster);
    set_fill(&g, plan.fill_percent);
    let_nodes_notice(&g);

    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        if (cluster->node[i].machine == away)
            cluster_kill(cluster, i, true);
    write_percent(&g, plan.overwritten_percent);
    let_nodes_notice(&g);
    for (uint32_t i = 1; i <= cluster->options.nodes && !sim_failed(&cluster->sim); i++)
        if (cluster->node[i].machine == away)
            cluster_start(cluster, i);
    let_nodes_notice(&g);
    write_percent(&g, 25);
    await_recovery(&g, stored);
    run_guest(&g, verify_task);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        while (g.census[i].counting && !sim_failed(&cluster->sim))
            sim_run_until(&cluster->sim, cluster->sim.now + TICK_MS * NS_PER_MS);
    run->steps_left = 0;
}
