/* tools/sim/drive_faults.c - see tools/sim/drive_faults.h. */
#include "tools/sim/drive_faults.h"

#include <stdlib.h>

#include "base/counter.h"
#include "storage/blob/blob_store.h"

COUNTER(sim_drive_hangs, "Simulator: times that a drive stopped answering.");

enum {
    MIB = 1024 * 1024,
    DRIVE_MIB_MAX = 64,
    FREE_MIB_MIN = 8, /* The reserve, the journals, and room for the workload's containers. */
    HANG_MS_MAX = 60 * 1000,
    OUT_OF_SERVICE_S = 30
};

void drives_make_uneven(struct cluster *cluster)
{
    struct rng *rng = &cluster->sim.rng;

    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        struct drive *drive = cluster->node[i].disk;
        uint64_t size_mib = rng_between(rng, FREE_MIB_MIN, DRIVE_MIB_MAX);
        uint64_t used_mib = rng_between(rng, 0, size_mib - FREE_MIB_MIN);
        struct inode *filler;

        drive_set_capacity(drive, size_mib * MIB);
        if (drive_open(drive, "filler", FILE_CREATE, &filler) ||
            inode_allocate(drive, filler, 0, used_mib * MIB))
            abort();
        inode_sync(drive, filler);
        drive_close(drive, filler);
        drive_sync_dir(drive, "");
    }
}

void drives_hang_one(struct run *run)
{
    struct cluster *cluster = &run->cluster;
    struct rng *rng = run_rng(run);
    struct cluster_node *node = &cluster->node[rng_between(rng, 1, cluster->options.nodes)];
    uint64_t ms = rng_below(rng, HANG_MS_MAX >> rng_below(rng, 4));

    if (node->faults.hang_until > cluster->sim.now)
        return;
    counter_inc(sim_drive_hangs);
    node->faults.hang_since = cluster->sim.now;
    node->faults.hang_until = cluster->sim.now + (int64_t)ms * NS_PER_MS;
    node->faults.reads_hang = rng_chance(rng, 1, 2);
    sim_note(&cluster->sim, "node %u: its drive hangs for %llu ms", node->id, (unsigned long long)ms);
    if (node->life)
        node->life->env.faults = node->faults;
}

void drives_check_hangs(struct run *run)
{
    struct sim *sim = &run->cluster.sim;

    for (uint32_t i = 1; i <= run->cluster.options.nodes; i++) {
        const struct cluster_node *node = &run->cluster.node[i];

        if (node->faults.hang_until > sim->now &&
            sim->now - node->faults.hang_since > OUT_OF_SERVICE_S * NS_PER_S && node->life &&
            node->life->up && node->life->device->state == DEVICE_IN_SERVICE)
            sim_fail(sim, "liveness: the drive of node %u hangs and stays in service", i);
    }
}

WAITS int drives_wasting_space(struct run *run, struct life *life)
{
    const struct cluster *cluster = &run->cluster;
    int count = 0;

    (void)life;
    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        const struct cluster_node *node = &cluster->node[i];
        struct blob_usage usage;

        if (!node->life || !node->life->up || node->life->device->state != DEVICE_IN_SERVICE)
            continue;
        blob_store_usage(node->life->device->blobs, &usage);
        if (usage.open > 0) /* Its writer died; that space is kept for longer than a run lasts. */
            continue;
        uint64_t slack = usage.live_bytes / 16 + cluster->options.volume_bytes / 128;
        count += drive_used_by(node->disk, "volumes/") >
                 usage.live_bytes + slack + (uint64_t)usage.volumes * DRIVE_PAGE_BYTES;
    }
    return count;
}
