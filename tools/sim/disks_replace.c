/* tools/sim/disks_replace.c - see disks_replace.h. */
#include "tools/sim/disks_replace.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/private.h"
#include "storage/disk_log/disk_log_private.h"
#include "tools/sim/disks.h"

COUNTER(sim_drives_replaced, "Simulator: dead drives replaced because a virtual disk waited for them.");

/* --- What the drives have held. --- */

/* Kept with the simulated drive, under the disk's name. */
struct journal_end {
    struct drive_extra extra;
    uint64_t last;
};

static void free_end(struct drive_extra *extra)
{
    free(extra);
}

static void keep_end(struct drive_extra *extra, struct rng *rng)
{
    (void)extra;
    (void)rng;
}

static struct journal_end *end_on(struct drive *drive, const struct disk_id *id)
{
    struct drive_extra extra = {.free = free_end, .crash = keep_end};
    struct journal_end *end = (struct journal_end *)drive_extra_find(drive, disk_name(id, extra.path));

    if (end)
        return end;
    end = calloc(1, sizeof *end);
    assert(end);
    end->extra = extra;
    drive_extra_add(drive, &end->extra);
    return end;
}

static struct disk_log *log_of(const struct life *life)
{
    return life && life->device ? life->device->disk_log : NULL;
}

void disks_note_journal_ends(const struct life *life)
{
    const struct disk_log *log = log_of(life);

    for (uint32_t i = 0; log && i < DISK_BUCKETS; i++) {
        for (const struct dlog *journal = log->bucket[i]; journal; journal = journal->next) {
            struct disk_id id;

            memcpy(id.bytes, journal->id, DISK_ID_BYTES);
            struct journal_end *end = end_on(life->node->disk, &id);
            if (journal->last > end->last)
                end->last = journal->last;
        }
    }
}

static bool has_batch(const struct cluster_node *node, const struct disk_id *id, uint64_t seq)
{
    struct disk_log *log = log_of(node->life);
    const struct dlog *journal = log ? dlog_find(log, id->bytes) : NULL;

    return journal && journal->last >= seq;
}

bool disks_wait_is_justified(const struct cluster *cluster, const struct disk_id *id, const struct head *head,
                             uint32_t dead)
{
    bool held = false;

    disks_note_journal_ends(cluster->node[dead].life);
    for (uint32_t i = 0; i < head->journals; i++) {
        const struct cluster_node *node = &cluster->node[head->journal[i]];

        if (node->id == dead)
            held = end_on(node->disk, id)->last >= head->shown_seq;
        else if (has_batch(node, id, head->shown_seq))
            return false;
    }
    return held && head->shown_seq > head->view.seq;
}

/* --- The operator. --- */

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
    if (disk_head_read(life->disks, &shard, disks_deadline(life), &head, NULL) == 0)
        awaits = disks_wait_is_justified(life->node->cluster, &disk->id, &head, drive);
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
