/* storage/repair/quorum.c - see storage/repair/quorum.h. */
#include "storage/repair/quorum.h"

#include <stdlib.h>

#include "storage/row/row_record.h"
#include "storage/row/row_rings.h"

static bool is_up(const struct blob_directory *directory, uint16_t device)
{
    return device != RING_NONE && directory->device_up(directory->ctx, device);
}

bool quorum_available(const struct ring_set *set, const struct blob_directory *directory)
{
    uint32_t held = ring_set_held(set), old_up = 0, new_up = 0;

    for (uint32_t i = 0; i < set->count; i++) {
        old_up += i < held && is_up(directory, set->device[i]);
        new_up += is_up(directory, set->joining[i] != RING_NONE ? set->joining[i] : set->device[i]);
    }
    return 2 * old_up > held && 2 * new_up > set->count;
}

uint16_t quorum_speaker(const struct ring_set *set, const struct blob_directory *directory)
{
    for (uint32_t i = 0; i < ring_set_held(set); i++)
        if (is_up(directory, set->device[i]))
            return set->device[i];
    return RING_NONE;
}

uint32_t quorum_count_partitions(const struct ring *ring, const struct blob_directory *directory)
{
    uint32_t count = 0;

    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        struct ring_set set;

        ring_lookup(ring, partition, &set);
        count += !quorum_available(&set, directory);
    }
    return count;
}

/* The visitor may run on a worker thread, so it gets the verdict for each partition ready made. */
struct census {
    const struct ring *ring;
    const bool *counts;
    struct quorum_loss loss;
};

static bool count_shard(void *arg, struct slice key, struct slice value)
{
    struct census *census = arg;
    struct shard_record record;

    if (key.size != 1 + SHARD_ID_BYTES || shard_record_decode(key, value, &record) ||
        record.replicas != ring_replicas(census->ring) ||
        slice_starts(slice_of(key.data + 1, SHARD_ID_BYTES), QUORUM_PROBE_SHARD))
        return true;
    if (record.hash && census->counts[ring_partition(census->ring, slice_from(key, 1))]) {
        census->loss.shards++;
        census->loss.entries += record.count > 0 ? (uint64_t)record.count : 0;
    }
    return true;
}

WAITS static int count_ring(struct device *device, struct ring *ring, const struct blob_directory *directory,
                            struct quorum_loss *total)
{
    bool *counts = calloc(ring_partitions(ring), sizeof *counts), any = false;
    uint8_t first = ROW_KEY_SHARD, end = ROW_KEY_SHARD + 1;

    if (!counts)
        return -ENOMEM;
    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        struct ring_set set;

        ring_lookup(ring, partition, &set);
        counts[partition] =
            !quorum_available(&set, directory) && quorum_speaker(&set, directory) == device->id;
        any = any || counts[partition];
    }
    struct census census = {.ring = ring_ref(ring), .counts = counts};
    int rc =
        any ? kv_scan(device->kv, slice_of(&first, 1), slice_of(&end, 1), false, count_shard, &census) : 0;
    total->shards += census.loss.shards;
    total->entries += census.loss.entries;
    ring_unref(ring);
    free(counts);
    return rc;
}

static bool all_up(const struct ring *ring, const struct blob_directory *directory)
{
    for (uint32_t id = 0; id < ring_device_end(ring); id++)
        if (ring_device(ring, (uint16_t)id) && !is_up(directory, (uint16_t)id))
            return false;
    return true;
}

WAITS int quorum_count_shards(struct device *device, struct row_rings *rings,
                              const struct blob_directory *directory, struct quorum_loss *total)
{
    for (uint32_t replicas = 1; replicas <= RING_SET_MAX; replicas++) {
        const struct row_view *view = row_rings_view(rings, replicas);
        int rc =
            view && !all_up(view->ring, directory) ? count_ring(device, view->ring, directory, total) : 0;

        if (rc)
            return rc;
    }
    return 0;
}
