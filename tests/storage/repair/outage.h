/* tests/storage/repair/outage.h - a drive misses writes and returns, beside many old blobs. For the test and the benchmark of catching
 * up. Include it once, in a program. */
#ifndef TESTS_STORAGE_REPAIR_OUTAGE_H
#define TESTS_STORAGE_REPAIR_OUTAGE_H

#include <stdlib.h>

#include "base/counter.h"
#include "storage/blob/blob_store_private.h"
#include "storage/repair/mend.h"
#include "tests/storage/blob/blob_world.h"

#define AWAIT(condition)                                                                                     \
    for (int tries_ = 0; !(condition); tries_++) {                                                           \
        assert_true(tries_ < 12000);                                                                         \
        task_sleep(10 * NS_PER_MS);                                                                          \
    }

/* Index entries of complete blobs from yesterday. Nothing has to read them, so they have no data. */
WAITS static inline void outage_store_old(struct world *w, uint32_t blobs)
{
    uint64_t yesterday = hlc_of_ms((uint64_t)(env_wall(&w->t->env) / NS_PER_MS) - 86400 * 1000);
    struct place place = {.bytes = VOLUME_ALIGN, .kind = {1, w->policy.k, w->policy.m, w->policy.erasure}};
    struct kv_batch *batch[DEVICES];

    for (uint32_t d = 0; d < w->devices; d++)
        batch[d] = kv_batch_new();
    for (uint32_t i = 1; i <= blobs; i++) {
        struct chunk_id id = {0};
        struct ring_set set;

        put_u64be(id.blob, yesterday + i);
        ring_lookup(w->ring, ring_partition(w->ring, slice_of(id.blob, BLOB_ID_BYTES)), &set);
        for (id.fragment = 0; id.fragment < set.count; id.fragment++)
            assert_int_equal(batch_put_place(batch[set.device[id.fragment]], &id, &place), 0);
        for (uint32_t d = 0; d < w->devices && (i % 1000 == 0 || i == blobs); d++)
            assert_int_equal(kv_write(w->device[d]->kv, batch[d]), 0);
    }
    for (uint32_t d = 0; d < w->devices; d++)
        kv_batch_free(batch[d]);
}

static struct mend *outage_mend(struct world *w, struct mend_options options)
{
    struct mend *mend;

    options.rpc = w->rpc;
    options.blobs = w->client;
    options.service = w->service;
    options.directory = w->directory;
    assert_int_equal(mend_new(&options, &mend), 0);
    for (uint32_t d = 0; d < w->devices; d++)
        assert_int_equal(mend_add(mend, w->device[d]), 0);
    return mend;
}

/* The first scan, by a process that then ends. */
WAITS static inline void outage_scan(struct world *w)
{
    struct mend *mend = outage_mend(w, (struct mend_options){.manual = true});

    mend_run(mend);
    mend_free(mend);
}

static inline struct mend_status outage_status(const struct mend *mend)
{
    struct mend_status status;

    mend_status(mend, &status);
    return status;
}

static inline void outage_set(struct world *w, bool out)
{
    w->down[0] = out;
    w->device[0]->state = out ? DEVICE_FAILED : DEVICE_IN_SERVICE;
}

/* Returns how many of the blobs belong on the drive that is out. */
WAITS static inline uint32_t outage_write(struct world *w, uint32_t blobs)
{
    uint32_t missed = 0;

    for (uint32_t i = 0; i < blobs; i++) {
        Rs__Extent **extents;
        struct ring_set set;
        size_t count;

        if (put(w, 1000, 0, &extents, &count))
            abort();
        ring_lookup(w->ring, ring_partition(w->ring, slice_of(extents[0]->blob.data, BLOB_ID_BYTES)), &set);
        for (uint32_t slot = 0; slot < set.count; slot++)
            missed += set.device[slot] == 0;
    }
    return missed;
}

static inline int64_t outage_repaired(void)
{
    return counter_value("mend_fragments_copied") + counter_value("mend_fragments_rebuilt");
}

#endif
