/* Goal: a rebuild on hard disks reads each source fragment with one I/O, and the target's fragments share syncs.
 * Method: one of six simulated disks loses its blobs. The links are slower than the disks, so no queue groups the syncs. */
#include <stdlib.h>

#include "base/counter.h"
#include "storage/blob/blob_store_private.h"
#include "storage/repair/mend.h"
#include "tests/lib/test.h"
#include "tools/sim/cluster.h"
#include "tools/sim/meter.h"
#include "tools/sim/motion.h"

enum { MIB = 1024 * 1024, NODES = 6, TARGET = NODES, SOURCES = 4, BLOBS = 60, BLOB_MIB = 3 };

struct fixture {
    struct cluster cluster;
    struct arena arena;
    Rs__Extent **extents[BLOBS];
    uint32_t running;
    bool done;
};

static struct fixture *fixture;

static void end_task(void)
{
    fixture->done = --fixture->running == 0;
}

static void run_on_nodes(uint32_t first, uint32_t last, task_fn task)
{
    struct cluster *cluster = &fixture->cluster;

    fixture->done = false;
    fixture->running = last - first + 1;
    for (uint32_t node = first; node <= last; node++) {
        struct life *life = cluster->node[node].life;

        assert_int_equal(env_spawn(&life->env.env, "test", task, life), 0);
    }
    assert_true(sim_run_while(&cluster->sim, &fixture->done, cluster->sim.now + 600 * NS_PER_S));
}

static void settle(void)
{
    sim_run_until(&fixture->cluster.sim, fixture->cluster.sim.now + 10 * NS_PER_S);
}

/* The last segment is short, so a rebuild must learn its size. */
WAITS static void upload(void *arg)
{
    struct life *life = arg;
    struct buf *buf = buf_new(MIB);

    for (uint32_t i = 0; i < MIB; i++)
        buf->data[i] = (uint8_t)(i % 251);
    for (uint32_t blob = 0; blob < BLOBS; blob++) {
        struct blob_writer *writer = NULL;

        assert_int_equal(blob_writer_new(life->blobs, &fixture->cluster.policy[0], &(struct shard){.id = {1}},
                                         SLICE("owner"), TASK_FOREVER, &writer, NULL),
                         0);
        for (uint32_t i = 1; i <= BLOB_MIB; i++)
            assert_int_equal(blob_write(writer, buf, 0, i < BLOB_MIB ? MIB : MIB - blob * 9999, NULL), 0);
        assert_int_equal(
            blob_writer_finish(writer, &fixture->arena, &fixture->extents[blob], &(size_t){0}, NULL), 0);
        blob_writer_free(writer);
    }
    buf_unref(buf);
    end_task();
}

WAITS static void start_repair(void *arg)
{
    struct life *life = arg;
    struct mend_options options = {.rpc = life->drive->rpc,
                                   .blobs = life->drive->blobs,
                                   .service = life->service,
                                   .directory = life->directory};

    life->device->blobs->seeks = true;
    assert_int_equal(mend_new(&options, &life->mend), 0);
    assert_int_equal(mend_add(life->mend, life->device), 0);
    mend_register_types(life->rpc);
    end_task();
}

WAITS static void await_rebuild(void *arg)
{
    (void)arg;
    while (counter_value("mend_fragments_rebuilt") < BLOBS)
        assert_int_equal(task_sleep(10 * NS_PER_MS), 0);
    end_task();
}

WAITS static void verify(void *arg)
{
    struct life *life = arg;

    for (uint32_t blob = 0; blob < BLOBS; blob++) {
        const Rs__Extent *extent = fixture->extents[blob][0];
        struct blob_reader *reader = NULL;
        struct blob_owner owner;

        assert_int_equal(blob_store_owner(life->device->blobs, extent->blob.data, &fixture->arena, &owner),
                         0);
        assert_true(slice_is(owner.name, "owner"));
        assert_int_equal(blob_reader_new(life->blobs, fixture->extents[blob], 1, 0, extent->size,
                                         TASK_FOREVER, &reader, NULL),
                         0);
        for (uint64_t at = 0; at < extent->size;) {
            struct buf_part part = {0};

            assert_int_equal(blob_read(reader, &part, NULL), 0);
            assert_true(part.buf && part.buf->data[part.offset] == at % MIB % 251);
            at += part.size;
            buf_unref(part.buf);
        }
        blob_reader_free(reader);
    }
    end_task();
}

static void rebuild_seeks__one_read_for_each_source_and_few_syncs(void **state)
{
    const struct cluster_options options = {.nodes = NODES,
                                            .row_replicas = 3,
                                            .policies = {"ec-4-2"},
                                            .objects = true,
                                            .timed = true,
                                            .disk_bytes = UINT64_C(4096) * MIB,
                                            .journal_segment_bytes = MIB,
                                            .journal_segments = 4,
                                            .volume_bytes = UINT64_C(64) * MIB};

    (void)state;
    fixture = calloc(1, sizeof *fixture);
    assert_non_null(fixture);
    struct cluster *cluster = &fixture->cluster;
    arena_init(&fixture->arena, MIB);
    cluster_init(cluster, 1, &options, false);
    for (uint32_t node = 1; node <= NODES; node++)
        cluster_start(cluster, node);
    settle();
    run_on_nodes(1, 1, upload);
    cluster_kill(cluster, TARGET, true);
    settle();
    motion_lose_blobs(cluster, TARGET);
    cluster_start(cluster, TARGET);
    cluster->hardware = hardware_make(0, 0, 1);
    hardware_limit_links(&cluster->hardware, &cluster->net);
    settle();

    int64_t reads = -meter_get().reads, syncs = -counter_value("volume_syncs");
    run_on_nodes(1, NODES, start_repair);
    run_on_nodes(1, 1, await_rebuild);
    reads += meter_get().reads;
    /* The simulated network reorders calls. A call that overtakes the first has the fragment's tail read twice. */
    reads -= (counter_value("blob_chunks_read_ahead") - (int64_t)BLOBS * SOURCES * BLOB_MIB) / (BLOB_MIB - 1);
    syncs += counter_value("volume_syncs");
    print_message("%d reads and %d syncs for %d blobs\n", (int)reads, (int)syncs, BLOBS);
    /* Walks read a few headers, but not one for each blob. */
    assert_in_range(reads, BLOBS * SOURCES, BLOBS * (SOURCES + 1) - 1);
    assert_in_range(syncs, 1, BLOBS / 3);

    cluster_kill(cluster, 1, true);
    cluster_kill(cluster, 2, true);
    run_on_nodes(TARGET, TARGET, verify);
    cluster_done(cluster);
    arena_done(&fixture->arena);
    free(fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rebuild_seeks__one_read_for_each_source_and_few_syncs)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
