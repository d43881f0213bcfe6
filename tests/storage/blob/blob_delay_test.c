/* Many transfers share a slow link, on virtual time. All of them finish, and no drive gets the blame. */
#include <stdlib.h>

#include "base/rpc_congestion.h"
#include "storage/blob/blob_private.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"
#include "tools/sim/cluster.h"

/* The queue is as long as with 100 transfers at 40 Mbit/s. */
enum { MIB = 1024 * 1024, NODES = 6, TRANSFERS = 12, BLOB_MIB = 6, LINK_BYTES_PER_S = 600 * 1000 };

struct fixture {
    struct cluster cluster;
    struct life *life;
    const struct policy *policy;
    struct arena arena;
    Rs__Extent **extents[TRANSFERS];
    uint32_t begun, running, blamed;
    uint64_t sent_at_first_answer;
    int failure;
    bool done;
};

static void end_transfer(struct fixture *f, int rc)
{
    for (int device = 1; device <= NODES; device++)
        f->blamed += pace_slow(f->life->blobs->paces, (uint16_t)device);
    if (rc)
        f->failure = rc;
    f->done = --f->running == 0;
}

static uint8_t byte_at(uint32_t blob, uint32_t offset)
{
    return (uint8_t)(blob + offset % MIB % 251);
}

WAITS static void upload(void *arg)
{
    struct fixture *f = arg;
    struct shard shard = {.id = {1}};
    struct buf *buf = buf_new(MIB);
    struct blob_writer *writer = NULL;
    uint32_t number = f->begun++;
    int rc = blob_writer_new(f->life->blobs, f->policy, &shard, SLICE("o"), TASK_FOREVER, &writer, NULL);

    for (uint32_t i = 0; i < MIB; i++)
        buf->data[i] = byte_at(number, i);
    task_set_class(FLOW_BULK);
    for (int i = 0; i < BLOB_MIB && rc == 0; i++)
        rc = blob_write(writer, buf, 0, MIB, NULL);
    if (rc == 0)
        rc = blob_writer_finish(writer, &f->arena, &f->extents[number], &(size_t){0}, NULL);
    blob_writer_free(writer);
    buf_unref(buf);
    end_transfer(f, rc);
}

WAITS static void download(void *arg)
{
    struct fixture *f = arg;
    struct blob_reader *reader = NULL;
    uint32_t number = f->begun++;
    int rc = blob_reader_new(f->life->blobs, f->extents[number], 1, 0, BLOB_MIB * MIB, TASK_FOREVER, &reader,
                             NULL);

    task_set_class(FLOW_BULK);
    blob_reader_set_patience(reader, 10 * NS_PER_S);
    for (uint32_t left = BLOB_MIB * MIB; left > 0 && rc == 0;) {
        struct buf_part part = {0};

        rc = blob_read(reader, &part, NULL);
        assert_true(rc ||
                    (part.buf && part.buf->data[part.offset] == byte_at(number, BLOB_MIB * MIB - left)));
        left -= part.size;
        buf_unref(part.buf);
    }
    blob_reader_free(reader);
    end_transfer(f, rc);
}

/* Returns the seconds that they took. */
static int64_t run_transfers(struct fixture *f, task_fn transfer, uint32_t count)
{
    struct sim *sim = &f->cluster.sim;
    int64_t began = sim->now;

    f->begun = f->blamed = 0;
    f->running = count;
    f->failure = 0;
    f->done = false;
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(env_spawn(&f->life->env.env, "transfer", transfer, f), 0);
    assert_true(sim_run_while(sim, &f->done, began + 3600 * NS_PER_S));
    return (sim->now - began) / NS_PER_S;
}

static struct fixture *start(const char *policy)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct cluster_options options = {.nodes = NODES,
                                      .row_replicas = 3,
                                      .policies = {policy},
                                      .objects = true,
                                      .disk_bytes = UINT64_C(4096) * MIB,
                                      .journal_segment_bytes = MIB,
                                      .journal_segments = 4,
                                      .volume_bytes = 16 * MIB};

    assert_non_null(f);
    cluster_init(&f->cluster, 1, &options, false);
    for (uint32_t node = 1; node <= NODES; node++)
        cluster_start(&f->cluster, node);
    sim_run_until(&f->cluster.sim, f->cluster.sim.now + 10 * NS_PER_S);
    assert_int_equal(cluster_up(&f->cluster), NODES);
    f->life = f->cluster.node[1].life;
    f->policy = &f->cluster.policy[0];
    arena_init(&f->arena, MIB);
    return f;
}

static void stop(struct fixture *f)
{
    cluster_done(&f->cluster);
    arena_done(&f->arena);
    free(f);
}

static bool is_always_up(void *ctx, uint16_t device)
{
    (void)ctx;
    (void)device;
    return true;
}

static void share_a_link(const char *policy)
{
    struct fixture *f = start(policy);
    int64_t data_s = TRANSFERS * BLOB_MIB * MIB / LINK_BYTES_PER_S;

    f->life->blobs->directory.device_up = is_always_up;
    f->cluster.net.port[1].bytes_per_s = LINK_BYTES_PER_S;
    int64_t took = run_transfers(f, upload, TRANSFERS);
    assert_int_equal(f->failure, 0);
    assert_int_equal(f->blamed, 0);
    assert_compare(took, <=, data_s * policy_fragments(f->policy) / f->policy->k);

    memset(f->life->blobs->delays, 0, sizeof f->life->blobs->delays);
    took = run_transfers(f, download, TRANSFERS);
    print_message("downloads: %lld s for %lld s of data\n", (long long)took, (long long)data_s);
    assert_int_equal(f->failure, 0);
    assert_int_equal(f->blamed, 0);
    assert_compare(took, <=, data_s);
    stop(f);
}

static void delay__replicated_transfers_share_a_link(void **state)
{
    (void)state;
    share_a_link("replicated-3");
}

static void delay__erasure_coded_transfers_share_a_link(void **state)
{
    (void)state;
    share_a_link("ec-4-2");
}

/* Small calls to one drive take 14 ms, as behind a switch's queue. */
WAITS static void upload_and_time_small_calls(void *arg)
{
    struct fixture *f = arg;
    struct env *env = &f->life->env.env;

    upload(f);
    task_set_class(FLOW_INTERACTIVE);
    for (int64_t call = 0; call < 100; call++)
        for (int device = 1; device <= NODES; device++)
            pace_took(f->life->blobs->paces, (uint16_t)device, PACE_ROW_READ,
                      (device == 2 ? 14 : 1) * NS_PER_MS, env_now(env) + call * 5 * NS_PER_MS);
    f->blamed += pace_slow(f->life->blobs->paces, 2);
}

static void delay__small_calls_on_a_full_link_blame_no_drive(void **state)
{
    struct fixture *f = start("ec-4-2");

    (void)state;
    f->life->blobs->directory.device_up = is_always_up;
    f->cluster.net.port[1].bytes_per_s = LINK_BYTES_PER_S;
    run_transfers(f, upload_and_time_small_calls, 1);
    assert_int_equal(f->failure, 0);
    assert_int_equal(f->blamed, 0);
    stop(f);
}

WAITS static void time_one_late_node(void *arg)
{
    struct fixture *f = arg;
    struct blob_client *client = f->life->blobs;
    int64_t now = env_now(client->env);

    blob_note_delay(client, 2, now - 5 * NS_PER_S, now);
    assert_true(blob_extra_time(client) > 0);
    assert_int_equal(blob_link_extra_time(client), 0);
    rpc_note_congestion(client->rpc);
    assert_int_equal(blob_link_extra_time(client), blob_extra_time(client));
    end_transfer(f, 0);
}

static void delay__of_one_node_is_the_links_only_while_a_link_is_full(void **state)
{
    struct fixture *f = start("ec-4-2");

    (void)state;
    run_transfers(f, time_one_late_node, 1);
    stop(f);
}

WAITS static void download_beside_slow_uploads(void *arg)
{
    struct fixture *f = arg;
    int64_t now = env_now(&f->life->env.env);

    task_set_class(FLOW_BULK);
    for (uint32_t node = 2; node <= NODES; node++)
        blob_note_delay(f->life->blobs, node, now - 5 * NS_PER_S, now);
    download(f);
}

static void delay__a_hung_drive_beside_a_full_link_is_hedged(void **state)
{
    (void)state;
    for (uint32_t node = 2; node <= NODES; node++) {
        struct fixture *f = start("ec-4-2");

        f->life->blobs->directory.device_up = is_always_up;
        run_transfers(f, upload, 1);
        f->cluster.net.cut[node][1] = true;
        for (int round = 0; round < 20; round++) { /* Enough to spend the budget of hedges. */
            assert_in_range(run_transfers(f, download_beside_slow_uploads, 1), 0, 4);
            assert_int_equal(f->failure, 0);
        }
        assert_int_equal(f->blamed, 0); /* The node's link may be the cause. */
        stop(f);
    }
}

WAITS static void read_first_part(void *arg)
{
    struct fixture *f = arg;
    struct blob_reader *reader = NULL;
    struct buf_part part = {0};

    task_set_class(FLOW_BULK);
    assert_int_equal(blob_reader_new(f->life->blobs, f->extents[0], 1, 0, MIB, TASK_FOREVER, &reader, NULL),
                     0);
    int rc = blob_read(reader, &part, NULL);
    if (f->sent_at_first_answer == 0)
        f->sent_at_first_answer = f->cluster.net.port[2].payload_in;
    f->cluster.net.port[2].bytes_per_s = 100 * MIB;
    buf_unref(part.buf);
    blob_reader_free(reader);
    end_transfer(f, rc);
}

/* A node's queue for a connection is bounded, so it could not send more answers than these. */
static void delay__a_crowd_of_readers_asks_a_node_only_for_its_credit(void **state)
{
    struct fixture *f = start("replicated-1");

    (void)state;
    run_transfers(f, upload, 1);
    f->life = f->cluster.node[2].life; /* The blob is on the first node. */
    f->life->blobs->directory.device_up = is_always_up;
    f->cluster.net.port[2].bytes_per_s = MIB / 8;
    f->cluster.net.port[2].payload_in = 0;
    run_transfers(f, read_first_part, 2 * RPC_INFLIGHT_BYTES / MIB);
    assert_int_equal(f->failure, 0);
    assert_in_range(f->sent_at_first_answer, RPC_INFLIGHT_BYTES / 2, RPC_INFLIGHT_BYTES + MIB);
    stop(f);
}

static void delay__silence_still_ends_a_transfer(void **state)
{
    struct fixture *f = start("ec-4-2");

    (void)state;
    f->life->blobs->directory.device_up = is_always_up;
    run_transfers(f, upload, 1);
    memset(f->cluster.net.cut, true, sizeof f->cluster.net.cut);
    assert_in_range(run_transfers(f, download, 1), 10, 11);
    assert_int_equal(f->failure, -ETIMEDOUT);
    assert_in_range(run_transfers(f, upload, 1), 30, 31);
    assert_int_equal(f->failure, -E_UNAVAILABLE);
    stop(f);
}

WAITS static void fetch_a_chunk(void *arg)
{
    struct fixture *f = arg;
    const Rs__Extent *extent = f->extents[0][0];
    struct blob_fetch fetch = {.blob = {.size = BLOB_MIB * MIB, .policy = f->policy->index, .k = 1, .m = 2},
                               .size = MIB};

    memcpy(fetch.blob.id, extent->blob.data, BLOB_ID_BYTES);
    task_set_class(FLOW_BULK);
    blob_fetch(f->life->blobs, &fetch, 1, TASK_FOREVER);
    buf_unref(fetch.part.buf);
    end_transfer(f, fetch.code);
}

static void delay__a_queue_at_a_hard_disk_makes_no_fetch_late(void **state)
{
    struct fixture *f = start("replicated-3");

    (void)state;
    run_transfers(f, upload, 1);
    f->cluster.hardware.drive =
        (struct drive_speed){.bytes_per_s = 180 * MIB, .seek_us = 8000, .channels = 1};
    run_transfers(f, fetch_a_chunk, TRANSFERS);
    assert_int_equal(f->failure, 0);
    stop(f);
}

WAITS static void time_a_bulk_queue(void *arg)
{
    struct fixture *f = arg;
    struct paces *paces = f->life->blobs->paces;

    for (int i = 0; i < 200; i++) {
        bool bulk = i % 2;

        task_set_class(bulk ? FLOW_BULK : FLOW_INTERACTIVE);
        for (int device = 1; device <= NODES; device++)
            pace_took(paces, (uint16_t)device, PACE_BLOB_READ, (bulk && device == 1 ? 200 : 1) * NS_PER_MS,
                      env_now(&f->life->env.env));
        task_sleep(10 * NS_PER_MS);
    }
    assert_true(pace_slow(paces, 1));
    task_set_class(FLOW_INTERACTIVE);
    end_transfer(f, 0);
}

static void delay__a_bulk_queue_turns_no_small_request_away(void **state)
{
    struct fixture *f = start("ec-4-2");

    (void)state;
    run_transfers(f, time_a_bulk_queue, 1);
    assert_int_equal(f->blamed, 0);
    stop(f);
}

static uint16_t absent[2];

static bool is_present(void *ctx, uint16_t device)
{
    (void)ctx;
    return device != absent[0] && device != absent[1];
}

WAITS static void fetch_blocks(void *arg)
{
    struct fixture *f = arg;
    struct blob_fetch fetch = {
        .blob = {.size = BLOB_MIB * MIB, .policy = f->policy->index, .k = 4, .m = 2, .erasure = true},
        .size = 1024};

    memcpy(fetch.blob.id, f->extents[0][0]->blob.data, BLOB_ID_BYTES);
    for (fetch.offset = 4096; fetch.offset < 2 * MIB && fetch.code == 0; fetch.offset += MIB / 4 + 512) {
        blob_fetch(f->life->blobs, &fetch, 1, TASK_FOREVER);
        for (uint32_t i = 0; i < fetch.size && fetch.code == 0; i++)
            assert_int_equal(fetch.part.buf->data[fetch.part.offset + i], byte_at(0, fetch.offset + i));
        buf_unref(fetch.part.buf);
    }
    end_transfer(f, fetch.code);
}

static void delay__small_reads_without_two_drives_fetch_no_segment(void **state)
{
    struct fixture *f = start("ec-4-2");

    (void)state;
    run_transfers(f, upload, 1);
    f->life->blobs->directory.device_up = is_present;
    for (absent[0] = 1; absent[0] <= NODES; absent[0]++)
        for (absent[1] = 1; absent[1] <= absent[0]; absent[1]++) {
            assert_int_equal(run_transfers(f, fetch_blocks, 1), 0); /* One segment takes over a second. */
            assert_int_equal(f->failure, 0);
        }
    stop(f);
}

WAITS static void fetch_one_block_often(void *arg)
{
    struct fixture *f = arg;
    struct blob_fetch fetch = {.blob = {.size = BLOB_MIB * MIB, .policy = f->policy->index, .k = 1, .m = 2},
                               .size = 512};

    memcpy(fetch.blob.id, f->extents[0][0]->blob.data, BLOB_ID_BYTES);
    for (int i = 0; i < 100; i++) {
        blob_fetch(f->life->blobs, &fetch, 1, TASK_FOREVER);
        buf_unref(fetch.part.buf);
    }
    end_transfer(f, fetch.code);
}

static void delay__busy_drives_of_unknown_kind_share_the_reads(void **state)
{
    struct fixture *f = start("replicated-3");

    (void)state;
    run_transfers(f, upload, 1);
    f->life->blobs->directory.hard_disk = NULL;
    f->cluster.hardware.drive =
        (struct drive_speed){.bytes_per_s = 180 * MIB, .seek_us = 8000, .channels = 1};
    assert_in_range(run_transfers(f, fetch_one_block_often, TRANSFERS), 2,
                    5); /* One drive needs 9 seconds. */
    assert_int_equal(f->failure, 0);
    stop(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delay__replicated_transfers_share_a_link),
        cmocka_unit_test(delay__erasure_coded_transfers_share_a_link),
        cmocka_unit_test(delay__small_calls_on_a_full_link_blame_no_drive),
        cmocka_unit_test(delay__of_one_node_is_the_links_only_while_a_link_is_full),
        cmocka_unit_test(delay__a_hung_drive_beside_a_full_link_is_hedged),
        cmocka_unit_test(delay__a_queue_at_a_hard_disk_makes_no_fetch_late),
        cmocka_unit_test(delay__a_bulk_queue_turns_no_small_request_away),
        cmocka_unit_test(delay__small_reads_without_two_drives_fetch_no_segment),
        cmocka_unit_test(delay__busy_drives_of_unknown_kind_share_the_reads),
        cmocka_unit_test(delay__a_crowd_of_readers_asks_a_node_only_for_its_credit),
        cmocka_unit_test(delay__silence_still_ends_a_transfer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
