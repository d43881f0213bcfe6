/* Goal: holding chunks in memory loses nothing that was acknowledged, and the memory returns however a write ends.
 * Method: seeded writers on a simulated disk finish, abort or fall silent, while the disk fills, fails or loses power. */
#include <stdlib.h>

#include "storage/blob/blob_store_private.h"
#include "tests/lib/test.h"
#include "tools/sim/env_sim.h"
#include "tools/sim/kv_sim.h"

enum {
    MIB = 1024 * 1024,
    SEEDS = 40,
    LIVES = 4,
    WRITERS = 6,
    BLOBS_EACH = 3,
    BLOBS = LIVES * WRITERS * BLOBS_EACH,
    CHUNK = 4096
};
#define DISK_BYTES (UINT64_C(4096) * MIB)

enum fault { FAULT_NONE, FAULT_POWER_CUT, FAULT_KILL, FAULT_FULL, FAULT_SYNC, FAULTS };
enum ending { END_ABORT, END_SILENCE, END_LATE_SYNC, END_SYNC, END_SYNC_WITH_CHUNK, ENDINGS };

struct trial {
    struct sim sim;
    struct drive *disk;
    struct env_sim env;
    struct hlc hlc;
    struct device *device;
    uint32_t blobs, writers;
    uint32_t acknowledged[BLOBS]; /* Chunks. */
    bool done;
};

/* What all seeds together have met. Faults and endings count only while chunks are held. */
static struct {
    uint32_t fault[FAULTS], ending[ENDINGS], out_of_space, verified;
} met;

static uint32_t draw(struct trial *t, uint32_t end)
{
    return (uint32_t)rng_below(&t->sim.rng, end);
}

static void fill(uint8_t *data, const struct chunk_id *id)
{
    memset(data, id->blob[0], CHUNK / 2);
    memset(data + CHUNK / 2, (int)id->segment, CHUNK / 2);
}

WAITS static int write_chunk(struct blob_store *store, const struct chunk_id *id, bool sync)
{
    struct volume_record record = {.blob = {id->blob[0]},
                                   .k = 4,
                                   .m = 2,
                                   .erasure = true,
                                   .segment = id->segment,
                                   .unit = CHUNK,
                                   .length = CHUNK,
                                   .segment_bytes = 4 * CHUNK,
                                   .owner_name = SLICE("owner")};
    struct buf_part part = {buf_new(CHUNK), 0, CHUNK};

    fill(part.buf->data, id);
    chunk_checksums(part.buf->data, CHUNK, record.checksum);
    int rc = blob_store_write(store, &record, &part, 1, sync);
    buf_unref(part.buf);
    return rc;
}

static bool is_held(const struct blob_store *store, const struct chunk_id *id)
{
    for (const struct open_blob *open = store->open_first; open; open = open->all_next)
        if (open->blob[0] == id->blob[0])
            return open->held > 0;
    return false;
}

/* The writer ignores errors until the end, because the sync alone must not acknowledge a fragment with gaps. */
WAITS static void write_blob(struct trial *t)
{
    struct blob_store *store = t->device->blobs;
    struct chunk_id id = {.blob = {(uint8_t)t->blobs++}};
    enum ending ending = (enum ending)draw(t, ENDINGS);
    uint32_t chunks = 2 + draw(t, 2 * VOLUME_RUN_CHUNKS);

    for (; id.segment < chunks - (ending == END_SYNC_WITH_CHUNK); id.segment++) {
        int rc = write_chunk(store, &id, false);

        met.out_of_space += rc == -ENOSPC;
        if (task_sleep(draw(t, 5) * NS_PER_MS))
            return;
    }
    met.ending[ending] += is_held(store, &id);
    if (ending == END_ABORT && blob_store_delete(store, id.blob, &(uint32_t){0}) == 0)
        assert_false(is_held(store, &id));
    if (ending == END_ABORT || ending == END_SILENCE)
        return;
    if (ending == END_LATE_SYNC && task_sleep((RUN_IDLE_MS + draw(t, 2000)) * NS_PER_MS))
        return;
    int rc = ending == END_SYNC_WITH_CHUNK ? write_chunk(store, &id, true)
                                           : blob_store_sync(store, id.blob, 0, chunks);
    if (rc == 0 && !t->env.env.dead)
        t->acknowledged[id.blob[0]] = chunks;
}

WAITS static void write_blobs(void *arg)
{
    struct trial *t = arg;

    task_set_flow((struct flow){.project = draw(t, 3), .flow_class = FLOW_BULK});
    if (task_flow().project == 0)
        task_set_job(FLOW_JOB_REBUILD, FLOW_REBUILD);
    for (uint32_t i = 0; i < BLOBS_EACH && !task_cancelled(); i++)
        write_blob(t);
    t->writers--;
}

WAITS static void open_and_verify(void *arg)
{
    struct trial *t = arg;
    const struct device_options options = {.id = 1,
                                           .path = "srv/d",
                                           .cluster_id = 1,
                                           .backend = &kv_sim,
                                           .journal_segment_bytes = MIB / 16,
                                           .volume_bytes = UINT64_C(2) * MIB};
    uint8_t expected[CHUNK];

    assert_int_equal(device_open(&t->env.env, &t->hlc, &options, &t->device, &(struct error){0}), 0);
    t->device->blobs->seeks = true;
    for (uint32_t blob = 0; blob < t->blobs; blob++)
        for (struct chunk_id id = {.blob = {(uint8_t)blob}}; id.segment < t->acknowledged[blob];
             id.segment++) {
            struct volume_record record;
            struct buf_part part;

            assert_int_equal(blob_store_read(t->device->blobs, &id, 0, 0, &part, &record), 0);
            fill(expected, &id);
            assert_memory_equal(part.buf->data + part.offset, expected, CHUNK);
            buf_unref(part.buf);
            met.verified++;
        }
    t->done = true;
}

static void pass(struct trial *t, int64_t ms)
{
    sim_run_until(&t->sim, t->sim.now + ms * NS_PER_MS);
}

static void start_life(struct trial *t)
{
    drive_set_capacity(t->disk, DISK_BYTES);
    env_sim_init(&t->env, &t->sim, t->disk, 1);
    hlc_init(&t->hlc, &t->env.env);
    t->done = false;
    assert_int_equal(env_spawn(&t->env.env, "open", open_and_verify, t), 0);
    assert_true(sim_run_while(&t->sim, &t->done, t->sim.now + 60 * NS_PER_S));
}

WAITS static void close_device(void *arg)
{
    struct trial *t = arg;

    while (t->env.env.group.count > 0)
        sim_pause(&t->sim, NS_PER_MS);
    t->device = device_close(t->device);
    t->done = true;
}

static void end_life(struct trial *t, bool power_cut)
{
    struct env_sim other;

    env_sim_kill(&t->env, power_cut);
    env_sim_init(&other, &t->sim, t->disk, 2);
    t->done = false;
    assert_int_equal(env_spawn(&other.env, "close", close_device, t), 0);
    assert_true(sim_run_while(&t->sim, &t->done, t->sim.now + 60 * NS_PER_S));
}

static void write_under_fault(struct trial *t, enum fault fault)
{
    const struct blob_store *store = t->device->blobs;

    for (t->writers = 0; t->writers < WRITERS; t->writers++)
        assert_int_equal(env_spawn(&t->env.env, "writer", write_blobs, t), 0);
    pass(t, draw(t, draw(t, 4) ? 150 : 2 * RUN_IDLE_MS));
    met.fault[fault] += store->run_bytes > 0;
    if (fault == FAULT_POWER_CUT || fault == FAULT_KILL)
        return;
    if (fault == FAULT_FULL)
        drive_set_capacity(t->disk, drive_used(t->disk));
    if (fault == FAULT_SYNC)
        t->env.faults.sync_fails_ppm = 500000;
    pass(t, INT64_C(12) * RUN_IDLE_MS);
    assert_int_equal(t->writers, 0);
    assert_int_equal(store->run_bytes, 0);
}

static void run_seed(uint64_t seed)
{
    struct trial trial = {0}, *t = &trial;
    uint64_t buffers = buf_live_bytes();
    struct rng rng;

    print_message("seed %d\n", (int)seed);
    sim_init(&t->sim, seed);
    rng_init(&rng, seed, 1);
    t->disk = drive_new(rng, DISK_BYTES);
    drive_mount(t->disk, "srv");
    start_life(t);
    for (int life = 0; life < LIVES; life++) {
        enum fault fault = (enum fault)draw(t, FAULTS);

        write_under_fault(t, fault);
        end_life(t, fault != FAULT_KILL);
        assert_int_equal(buf_live_bytes(), buffers);
        start_life(t);
    }
    end_life(t, false);
    assert_string_equal(t->sim.failure, "");
    drive_free(t->disk);
    sim_done(&t->sim);
}

static void held__faults_lose_neither_data_nor_memory(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_seed(seed);
    for (int fault = 0; fault < FAULTS; fault++)
        assert_true(met.fault[fault] > 0);
    for (int ending = 0; ending < ENDINGS; ending++)
        assert_true(met.ending[ending] > 0);
    assert_true(met.out_of_space > 0 && met.verified > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(held__faults_lose_neither_data_nor_memory)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
