/* Goal: downloads read runs unless the drive has shown that its scattered reads are quick.
 * Method: one simulated drive, whose speed changes under the store. */
#include <stdlib.h>

#include "base/counter.h"
#include "storage/blob/blob_store_private.h"
#include "tests/lib/test.h"
#include "tools/sim/cluster.h"

enum { MIB = 1024 * 1024, CHUNKS = VOLUME_RUN_CHUNKS, BLOBS = 20, HARD_DISK = 0, NVME = 2 };

struct fixture {
    struct cluster cluster;
    WAITS void (*step)(struct blob_store *store);
    uint32_t blobs;
    uint8_t content;
    bool done;
};

static struct fixture *fixture;

WAITS static void step_task(void *life)
{
    fixture->step(((struct life *)life)->device->blobs);
    fixture->done = true;
}

static void run(WAITS void (*step)(struct blob_store *store))
{
    struct cluster *cluster = &fixture->cluster;
    struct life *life = cluster->node[1].life;

    fixture->step = step;
    fixture->done = false;
    assert_int_equal(env_spawn(&life->env.env, "test", step_task, life), 0);
    assert_true(sim_run_while(&cluster->sim, &fixture->done, cluster->sim.now + 600 * NS_PER_S));
}

static void wait_seconds(int64_t seconds)
{
    sim_run_until(&fixture->cluster.sim, fixture->cluster.sim.now + seconds * NS_PER_S);
}

static void set_drive(uint32_t kind)
{
    fixture->cluster.hardware = hardware_make(kind, 0, 1);
}

WAITS static void write_blobs(struct blob_store *store)
{
    struct buf_part part = {buf_new(EC_UNIT_BYTES), 0, EC_UNIT_BYTES};
    struct volume_record record = {.k = 4,
                                   .m = 2,
                                   .erasure = true,
                                   .unit = EC_UNIT_BYTES,
                                   .length = EC_UNIT_BYTES,
                                   .segment_bytes = MIB,
                                   .owner_name = SLICE("owner")};

    memset(part.buf->data, fixture->content, part.size);
    chunk_checksums(part.buf->data, part.size, record.checksum);
    for (uint32_t i = 0; i < BLOBS; i++) {
        record.blob[0] = (uint8_t)++fixture->blobs;
        for (record.segment = 0; record.segment < CHUNKS; record.segment++)
            assert_int_equal(blob_store_write(store, &record, &part, 1, false), 0);
        assert_int_equal(blob_store_sync(store, record.blob, 0, CHUNKS), 0);
    }
    buf_unref(part.buf);
}

WAITS static void download(struct blob_store *store)
{
    for (struct chunk_id id = {.blob = {1}}; id.segment < CHUNKS; id.segment++) {
        struct volume_record record;
        struct buf_part part;

        assert_int_equal(
            blob_store_read_on(store, &id, CHUNKS - id.segment - 1, true, &part, &record, &(bool){false}), 0);
        buf_unref(part.buf);
    }
}

WAITS static void rebuild(struct blob_store *store)
{
    task_set_flow((struct flow){.job = FLOW_JOB_REBUILD, .flow_class = FLOW_REBUILD});
    download(store);
}

static bool reads_runs(WAITS void (*reader)(struct blob_store *store))
{
    int64_t before = counter_value("blob_chunks_read_ahead");

    run(reader);
    return counter_value("blob_chunks_read_ahead") > before;
}

static void fill_and_restart(uint32_t drive_kind, uint8_t content)
{
    fixture->content = content;
    run(write_blobs);
    cluster_kill(&fixture->cluster, 1, false);
    wait_seconds(1);
    set_drive(drive_kind);
    cluster_start(&fixture->cluster, 1);
    wait_seconds(4);
}

static void probe__flash_reads_runs_only_for_jobs(void **state)
{
    (void)state;
    fill_and_restart(NVME, 1);
    assert_false(reads_runs(download));
    assert_true(reads_runs(rebuild));
}

static void probe__a_hard_disk_keeps_its_runs_and_is_probed_rarely(void **state)
{
    (void)state;
    fill_and_restart(HARD_DISK, 1);
    int64_t probes = counter_value("blob_seek_probes");
    wait_seconds(60);
    assert_int_equal(counter_value("blob_seek_probes"), probes);
    for (int i = 0; i < 60; i++) {
        assert_true(reads_runs(download));
        wait_seconds(5);
    }
    assert_in_range(counter_value("blob_seek_probes") - probes, 1, 7);
}

static void probe__blocks_that_may_be_holes_prove_nothing(void **state)
{
    (void)state;
    fill_and_restart(NVME, 0);
    assert_true(reads_runs(download));
}

static void probe__flash_that_was_busy_is_probed_again(void **state)
{
    (void)state;
    fill_and_restart(HARD_DISK, 1);
    set_drive(NVME);
    assert_true(reads_runs(download));
    wait_seconds(11);
    assert_false(reads_runs(download));
}

static void probe__data_that_outgrows_a_cache_gets_runs(void **state)
{
    (void)state;
    fill_and_restart(NVME, 1);
    assert_false(reads_runs(download));
    set_drive(HARD_DISK);
    run(write_blobs);
    wait_seconds(11);
    assert_true(reads_runs(download));
}

static int setup(void **state)
{
    const struct cluster_options options = {.nodes = 3,
                                            .row_replicas = 3,
                                            .policies = {"replicated-3"},
                                            .timed = true,
                                            .disk_bytes = UINT64_C(4096) * MIB,
                                            .journal_segment_bytes = MIB,
                                            .journal_segments = 4,
                                            .volume_bytes = UINT64_C(64) * MIB};

    (void)state;
    fixture = calloc(1, sizeof *fixture);
    assert_non_null(fixture);
    cluster_init(&fixture->cluster, 1, &options, false);
    set_drive(NVME);
    cluster_start(&fixture->cluster, 1);
    wait_seconds(10);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_done(&fixture->cluster);
    free(fixture);
    return 0;
}

#define CASE(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {CASE(probe__flash_reads_runs_only_for_jobs),
                                       CASE(probe__a_hard_disk_keeps_its_runs_and_is_probed_rarely),
                                       CASE(probe__blocks_that_may_be_holes_prove_nothing),
                                       CASE(probe__flash_that_was_busy_is_probed_again),
                                       CASE(probe__data_that_outgrows_a_cache_gets_runs)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
