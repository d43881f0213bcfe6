/* tools/sim/disks_wear.c - see disks_wear.h. */
#include "tools/sim/disks_wear.h"

#include <assert.h>
#include <string.h>

#include "base/counter.h"
#include "tools/sim/disks.h"
#include "tools/sim/disks_space.h"
#include "tools/sim/meter.h"

enum {
    WRITTEN_TIMES_MAX = 8,
    FLUSH_BLOCKS = 8, /* An index and a map, each padded to a stripe. */
    STREAM_RATES = 5,
    LONE_WRITE_BLOCKS = 3, /* Two in a journal, and one in a segment. */
    FILL_BLOCKS = 64,
    START_S = 4, /* The node has polled all drives by then. */
    WRITING_S = 200,
    SETTLE_S = 10,
    RUN_S = 1000,
    STRIDE_BLOCKS = 37,
    REOPEN_WRITES = 50
};

enum pattern {
    UNIFORM,
    HOT_QUARTER,
    STRIDED /* Spreads garbage evenly, which is the worst for the cleaner. */,
    PATTERNS
};

struct guest {
    struct run *run;
    struct life *life;
    struct disk *disk;
    uint32_t blocks, writes;
    enum pattern pattern;
    bool done;
};

static const struct disk_id guest_disk = {{1}};

struct wear_counts disks_wear_count(void)
{
    return (struct wear_counts){.guest_blocks = meter_get().guest_bytes / DISK_BLOCK,
                                .drive_blocks = meter_get().disk_bytes / DISK_BLOCK,
                                .migrated_blocks = counter_value("disk_blocks_moved") +
                                                   counter_value("disk_blocks_not_moved") -
                                                   counter_value("disk_blocks_defragmented"),
                                .flushes = counter_value("disk_opens") + counter_value("disk_checkpoints") +
                                           counter_value("disk_checkpoints_failed")};
}

uint64_t disks_wear_draw_think_us(const struct run *run, uint64_t usual_us)
{
    static const uint64_t think_us[] = {1, 2000, 200 * 1000, 2000 * 1000};
    struct rng rng;

    rng_init(&rng, run->cluster.seed, STREAM_RATES);
    if (rng_chance(&rng, 1, 2))
        return usual_us;
    return think_us[rng_below(&rng, sizeof think_us / sizeof think_us[0])];
}

static void check_bound(struct run *run, const struct wear_counts *before, int64_t allowance)
{
    struct wear_counts now = disks_wear_count();
    long long guest = now.guest_blocks - before->guest_blocks,
              drive = now.drive_blocks - before->drive_blocks;

    sim_note(&run->cluster.sim, "wear: %lld blocks written for %lld of guests, allowance %lld", drive, guest,
             (long long)allowance);
    if (drive > WRITTEN_TIMES_MAX * guest + allowance)
        sim_fail(&run->cluster.sim, "%lld blocks were written for %lld blocks of guests", drive, guest);
}

void disks_wear_judge(struct run *run, const struct wear_counts *before)
{
    struct wear_counts now = disks_wear_count();

    check_bound(run, before,
                now.migrated_blocks - before->migrated_blocks +
                    FLUSH_BLOCKS * (now.flushes - before->flushes));
}

/* --- The workload. --- */

WAITS static int write_blocks(struct guest *g, uint32_t first, uint32_t count)
{
    struct buf_part part = {buf_new((size_t)count * DISK_BLOCK), 0, count * DISK_BLOCK};

    assert(part.buf);
    memset(part.buf->data, (int)(++g->writes | 1), part.size);
    meter_count_guest_write(0, part.size);
    int rc = disk_write(g->disk, (uint64_t)first * DISK_BLOCK, &part, 1, NULL);
    buf_unref(part.buf);
    g->run->ok += rc == 0;
    return rc;
}

static uint32_t draw_block(struct guest *g)
{
    if (g->pattern == STRIDED)
        return g->writes * STRIDE_BLOCKS % g->blocks;
    return (uint32_t)rng_below(run_rng(g->run), g->pattern == HOT_QUARTER ? g->blocks / 4 : g->blocks);
}

WAITS static int reopen_disk(struct guest *g)
{
    g->disk = disk_close(g->disk);
    (void)disks_space_maintain(g->run, g->life, &guest_disk); /* The open disk does what is left. */
    return disk_open(g->life->disks, &guest_disk, NULL, 0, disks_deadline(g->life), &g->disk, NULL);
}

WAITS static int fill_disk(struct guest *g)
{
    struct disk_shape shape = {.size = (uint64_t)g->blocks * DISK_BLOCK,
                               .policy = (uint16_t)rng_below(run_rng(g->run), g->run->cluster.policies)};
    int rc = disk_create(g->life->disks, &guest_disk, &shape, disks_deadline(g->life), NULL);

    if (rc == 0)
        rc = reopen_disk(g);
    for (uint32_t first = 0; first < g->blocks && rc == 0; first += FILL_BLOCKS)
        rc = write_blocks(g, first, FILL_BLOCKS);
    return rc;
}

/* From one write a second to flat out. */
WAITS static int overwrite_disk(struct guest *g)
{
    struct sim *sim = &g->run->cluster.sim;
    int64_t pause_ms = 1000 >> rng_below(&sim->rng, 11), end = sim->now + WRITING_S * NS_PER_S;
    bool reopens = rng_chance(&sim->rng, 1, 3);
    int rc = 0;

    sim_note(sim, "wear: %u blocks, pattern %d, pauses of %lld ms, reopens %d", g->blocks, g->pattern,
             (long long)pause_ms, reopens);
    for (; g->run->steps_left > 0 && sim->now < end && rc == 0; g->run->steps_left--) {
        rc = write_blocks(g, draw_block(g), 1);
        if (rc == 0 && reopens && rng_chance(&sim->rng, 1, REOPEN_WRITES))
            rc = reopen_disk(g);
        if (rc == 0)
            rc = task_sleep(pause_ms * NS_PER_MS);
    }
    return rc;
}

static int64_t count_work(void)
{
    return meter_get().disk_bytes + counter_value("disk_scans") + counter_value("blob_fetches");
}

WAITS static int check_idle(struct guest *g)
{
    int rc = task_sleep(SETTLE_S * NS_PER_S);
    int64_t work = count_work();

    if (rc == 0)
        rc = task_sleep(SETTLE_S * NS_PER_S);
    if (count_work() != work)
        sim_fail(&g->run->cluster.sim, "a disk that nobody writes keeps the drives busy");
    return rc;
}

WAITS static void guest_task(void *arg)
{
    struct guest *g = arg;
    int rc = fill_disk(g);
    struct wear_counts filled = disks_wear_count();

    if (rc == 0)
        rc = overwrite_disk(g);
    if (rc == 0)
        rc = check_idle(g);
    if (rc == 0)
        rc = reopen_disk(g);
    disk_close(g->disk);
    if (rc)
        sim_fail(&g->run->cluster.sim, "without any fault, a guest got %s", error_name(rc));
    check_bound(g->run, &filled, 0);
    struct wear_counts now = disks_wear_count();
    if (now.drive_blocks - filled.drive_blocks < LONE_WRITE_BLOCKS * (now.guest_blocks - filled.guest_blocks))
        sim_fail(&g->run->cluster.sim, "the meter misses writes");
    g->done = true;
}

void disks_wear_script(struct run *run)
{
    struct sim *sim = &run->cluster.sim;
    struct guest g = {.run = run, .life = run->cluster.node[1].life};

    g.blocks = 1024U << rng_below(&sim->rng, 3);
    g.pattern = (enum pattern)rng_below(&sim->rng, PATTERNS);
    sim_run_until(sim, sim->now + START_S * NS_PER_S);
    if (env_spawn(&g.life->env.env, "guest", guest_task, &g) ||
        !sim_run_while(sim, &g.done, sim->now + RUN_S * NS_PER_S))
        sim_fail(sim, "liveness: the guest does not finish");
}

int disks_wear_excess(struct run *run, struct life *life)
{
    return disks_space_excess(run, life, &(struct space_user){.disk = guest_disk}, 1, 120);
}
