/* tests/tools/sim/blob_crash_test.c - a device's chunks on a disk that forgets, killed and cut off at any moment, life after
 * life. What was acknowledged must be there in every later life, and whatever the index names can be read.
 *
 * A finding of the simulator is in here: a scan that named chunks of a killed life before they were synced. */
#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "tools/sim/env_sim.h"
#include "tools/sim/kv_sim.h"
#include "storage/blob/blob_store.h"
#include "tests/lib/test.h"

enum { SEEDS = TEST_SEEDS(300), LIVES = 4, BLOBS_MAX = 400, SIZE = 3000,
       SCAN_FROM_US = 12000, SCAN_TO_US = 18000 /* After so long a start is at the volumes. */ };

struct story {
    struct sim      sim;
    struct drive   *disk;
    struct env_sim *env;
    uint64_t        seed;
    uint32_t        written;              /* Blobs begun: their ids are 1 to that. */
    bool            certain[BLOBS_MAX + 1];
    bool            compacts;             /* Many are deleted, and volumes emptied. */
    bool            deleted[BLOBS_MAX + 1];   /* Or at least that was tried: deletions may be undone by a crash. */
    uint64_t        read, compacted;
};

static void id_of(uint32_t blob, uint8_t id[16])
{
    memset(id, 0, 16);
    memcpy(id, &blob, sizeof blob);
}

static WAITS int write_one(struct story *s, struct device *device)
{
    struct volume_record r = { .k = 1, .unit = CHUNK_BYTES_MAX, .length = SIZE, .segment_bytes = SIZE };
    struct buf          *buf = buf_new(SIZE);
    struct buf_part      part = { buf, 0, SIZE };
    uint32_t             blob = ++s->written;
    bool                 sync = rng_chance(&s->sim.rng, 1, 2);
    int                  rc;

    id_of(blob, r.blob);
    memset(buf->data, (int)blob, SIZE);
    chunk_checksums(buf->data, SIZE, r.checksum);
    r.segment_checksum = XXH3_64bits(buf->data, SIZE);
    r.owner_name = SLICE("row");
    rc = blob_store_write(device->blobs, &r, &part, 1, sync);
    buf_unref(buf);
    s->certain[blob] = rc == 0 && sync;
    return rc;
}

/* A chunk that the index names; -ENOENT: it does not. */
static WAITS int read_one(struct story *s, struct device *device, uint32_t blob)
{
    struct volume_record record;
    struct buf_part      part = { 0 };
    struct chunk_id      id = { .fragment = 0 };
    int                  rc;

    id_of(blob, id.blob);
    rc = blob_store_read(device->blobs, &id, 0, SIZE, &part, &record);
    if (rc == 0) {
        for (uint32_t i = 0; i < part.size; i += 500)
            assert_int_equal(buf_part_slice(&part).data[i], (uint8_t)blob);
        buf_unref(part.buf);
        s->read++;
    }
    return rc;
}

/* Deletes most of what there is, and wins the space back. */
static WAITS void make_room(struct story *s, struct device *device)
{
    bool done = true;

    for (uint32_t blob = 1; blob < s->written && !s->env->env.dead; blob++) {
        uint8_t  id[16];
        uint32_t chunks;

        if (s->deleted[blob] || rng_chance(&s->sim.rng, 1, 4))
            continue;
        id_of(blob, id);
        s->deleted[blob] = true;
        blob_store_delete(device->blobs, id, &chunks);
    }
    blob_store_reclaim(device->blobs);
    while (done && !s->env->env.dead && blob_store_compact(device->blobs, &done) == 0)
        s->compacted += done;
}

static WAITS void life_task(void *arg)
{
    struct story         *s = arg;
    struct env           *env = &s->env->env;
    struct hlc            hlc;
    struct device        *device;
    struct error          err;
    struct device_options options = { .id = 1, .path = "srv/d", .cluster_id = 1, .backend = &kv_sim, .journal_segment_bytes = 256 * 1024,
                                      .journal_segments = 3, .volume_bytes = s->compacts ? 64 * 1024 : 1024 * 1024, .reserve_bytes = 1024 * 1024 };
    int                   rc;

    hlc_init(&hlc, env);
    rc = device_open(env, &hlc, &options, &device, &err);
    if (rc < 0) {
        if (!env->dead)
            fail_msg("the device can't be opened: %s", err.text);
        return;
    }
    for (uint32_t blob = 1; blob <= s->written && !env->dead; blob++) {
        rc = read_one(s, device, blob);
        if (!env->dead && (rc == -ENOENT ? s->certain[blob] && !s->deleted[blob] : rc != 0))
            fail_msg("seed %llu, blob %u: %s", (unsigned long long)s->seed, blob, error_text(rc));
    }
    while (!env->dead && s->written < BLOBS_MAX && write_one(s, device) == 0)
        if (s->compacts && s->written % 30 == 0)
            make_room(s, device);
    device_close(device);
}

/* One life of so long; then it is killed, and its disk loses power or not. */
static void live(struct story *s, int64_t us, bool power)
{
    s->env = calloc(1, sizeof *s->env);
    env_sim_init(s->env, &s->sim, s->disk, 1);
    assert_int_equal(env_spawn(&s->env->env, "life", life_task, s), 0);
    sim_run_until(&s->sim, s->sim.now + us * NS_PER_US);
    env_sim_kill(s->env, power);
    sim_run_until(&s->sim, s->sim.now + NS_PER_S);
    assert_int_equal(s->env->env.group.count, 0);
    free(s->env);
}

/* Blobs read and volumes emptied, of all seeds. */
static void tell(bool compacts, uint64_t *ret_read, uint64_t *ret_compacted)
{
    *ret_read = *ret_compacted = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct story s = { .seed = seed, .compacts = compacts };

        sim_init(&s.sim, seed);
        s.disk = drive_new(rng_fork(&s.sim.rng), 64 * 1024 * 1024);
        drive_mount(s.disk, "srv");
        for (int life = 0; life < LIVES; life++) {
            live(&s, (int64_t)rng_between(&s.sim.rng, 20000, compacts ? 300000 : 60000), rng_chance(&s.sim.rng, 1, 4));
            live(&s, (int64_t)rng_between(&s.sim.rng, SCAN_FROM_US, SCAN_TO_US), true);   /* Cut off while it starts. */
        }
        live(&s, NS_PER_S / NS_PER_US, false);
        *ret_read += s.read;
        *ret_compacted += s.compacted;
        drive_free(s.disk);
        sim_done(&s.sim);
    }
}

static void blobs__acknowledged_and_named_chunks_can_be_read(void **state)
{
    uint64_t read, compacted;

    (void)state;
    tell(false, &read, &compacted);
    assert_true(read > SEEDS * 10);
}

static void blobs__compaction_that_is_cut_off_loses_nothing(void **state)
{
    uint64_t read, compacted;

    (void)state;
    tell(true, &read, &compacted);
    assert_true(read > SEEDS * 10);
    assert_true(compacted > SEEDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blobs__acknowledged_and_named_chunks_can_be_read),
        cmocka_unit_test(blobs__compaction_that_is_cut_off_loses_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
