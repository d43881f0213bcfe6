/* tools/sim/disks_replace.c - see disks_replace.h. */
#include "tools/sim/disks_replace.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/private.h"
#include "tools/sim/disks.h"

COUNTER(sim_drives_replaced, "Simulator: dead drives replaced because a virtual disk waited for them.");

/* The new drive takes the old one's slots. It is never filled, which is the worst case for the disk. */
static struct ring *replace_in(const struct ring *ring, uint16_t dead, uint16_t fresh)
{
    uint32_t width = ring_width(ring), partitions = ring_partitions(ring);
    uint16_t *slots = calloc((size_t)partitions * width, sizeof *slots);
    struct ring_device drives[CLUSTER_NODES_MAX];
    struct ring_spec spec = {.epoch = ring_epoch(ring),
                             .hash_seed = ring_hash_seed(ring),
                             .full = partitions,
                             .part_power = (uint8_t)ring_part_power(ring),
                             .replicas = (uint8_t)width,
                             .devices = drives,
                             .device = slots};
    struct ring *replaced;
    struct ring_set set;

    assert(slots && !ring_moving(ring));
    for (uint16_t id = 0; id < fresh; id++)
        if (id != dead && ring_device(ring, id))
            drives[spec.device_count++] = *ring_device(ring, id);
    drives[spec.device_count] = *ring_device(ring, dead);
    drives[spec.device_count++].id = fresh;
    for (uint32_t p = 0; p < partitions; p++) {
        ring_lookup(ring, p, &set);
        for (uint32_t r = 0; r < width; r++)
            slots[p * width + r] = set.device[r] == dead ? fresh : set.device[r];
    }
    if (ring_new(&spec, &replaced, NULL))
        abort();
    free(slots);
    return replaced;
}

WAITS static bool awaits_drive(struct life *life, const struct sim_disk *disk, uint32_t drive)
{
    struct head head = {0};
    struct shard shard;
    bool awaits = false;

    if (disk_shard(life->disks, &disk->id, &shard, NULL))
        return false;
    if (disk_head_read(life->disks, &shard, disks_deadline(life), &head, NULL) == 0 && head.shown_seq)
        for (uint32_t i = 0; i < head.journals; i++)
            awaits = awaits || head.journal[i] == drive;
    head_done(&head);
    disk_shard_drop(&shard);
    return awaits;
}

static void replace_drive(struct cluster *cluster, uint16_t dead)
{
    uint16_t fresh = (uint16_t)(cluster->options.nodes + 1);

    assert(fresh <= CLUSTER_NODES_MAX);
    sim_note(&cluster->sim, "drive %u is replaced", dead);
    counter_inc(sim_drives_replaced);
    cluster->replaced3 = replace_in(cluster->index3, dead, fresh);
    cluster->replaced5 = cluster->index5 ? replace_in(cluster->index5, dead, fresh) : NULL;
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        if (cluster->node[i].life)
            cluster->node[i].life->away[fresh] = true;
}

void disks_replace_awaited_drive(struct run *run, struct life *life)
{
    struct disks *w = disks_of(run);
    char advice[64];

    snprintf(advice, sizeof advice, "drive %u may have the end of the disk's journal", run->weak);
    if (!strstr(w->refusal.text, advice) || !run_weak_is_out(run))
        return;
    for (uint32_t i = 0; i < w->disk_count && !run->cluster.replaced3; i++)
        if (awaits_drive(life, &w->disk[i], run->weak))
            replace_drive(&run->cluster, (uint16_t)run->weak);
}
