/* tests/tools/sim/disk_log_crash_test.c - logs of virtual disks on a drive that forgets, killed and cut off at any moment, life after life.
 *
 * Some drives fail a sync now and then. What was acknowledged and not trimmed must be read back in every later life, behind an epoch that was promised nobody with a lower
 * one may write, and what comes back is never more than was there. One disk hardly trims, another one hardly writes, so that their
 * batches and epochs have to be copied forward all the time. */
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "tools/sim/env_sim.h"
#include "tools/sim/kv_sim.h"
#include "storage/disk_log/disk_log.h"
#include "tests/lib/test.h"

enum { SEEDS = TEST_SEEDS(300), LIVES = 8, DISKS = 4, BATCH_MAX = 9000, PAGES = 16 };

struct model {
    struct story *story;
    uint8_t       id[DISK_ID_BYTES];
    uint64_t      epoch, epoch_tried;   /* Promised; asked for. */
    uint64_t      last, last_tried;     /* Acknowledged; sent. */
    uint64_t      trimmed;              /* Highest that was ever told. */
    bool          drop_tried;
};

struct story {
    struct sim      sim;
    struct drive   *drive;
    struct env_sim *env;
    struct hlc      hlc;
    struct disk_log *log;
    struct model    model[DISKS];
    struct wait_group writers;
    uint64_t        batches;
    uint32_t        opened;
};

/* Killed, or out of service after a sync that failed. */
static bool over(const struct story *s, int rc)
{
    return s->env->env.dead || (rc == -E_DEVICE && s->env->faults.sync_fails_ppm);
}

static uint8_t byte_at(const struct model *m, uint64_t last, size_t i)
{
    return (uint8_t)(m->id[0] * 57 + last * 11 + i + i / 253);
}

/* Everything behind what may be trimmed, up to the end, without a hole. */
static WAITS int read_all(struct model *m, const struct disk_log_state *state)
{
    uint64_t             after = m->trimmed > state->first ? m->trimmed : state->first;
    struct disk_log_page pages[PAGES];
    uint32_t             count;
    bool                 more = true;

    while (more) {
        int rc = disk_log_read(m->story->log, m->id, m->epoch_tried, after, 20000, pages, PAGES, &count, &more);

        if (rc)
            return rc;
        for (uint32_t i = 0; i < count; i++) {
            const uint8_t *data = pages[i].part.buf->data + pages[i].part.offset;

            assert_true(pages[i].previous <= after && pages[i].last > after);
            for (size_t at = 0; at < pages[i].part.size; at++)
                assert_int_equal(data[at], byte_at(m, pages[i].last, at));
            after = pages[i].last;
            buf_unref(pages[i].part.buf);
        }
        assert_true(count || !more);
    }
    assert_int_equal(after, state->last > m->trimmed ? state->last : after);
    return 0;
}

/* Takes the disk over, as after any crash, and checks what is there. */
static WAITS int take_over(struct model *m)
{
    struct disk_log      *log = m->story->log;
    struct disk_log_state state = { 0 };
    int                   rc;

    if (m->epoch > 1 && !m->drop_tried) {
        rc = disk_log_open(log, m->id, m->epoch - 1, &state);
        if (over(m->story, rc))
            return rc;
        assert_int_equal(rc, -E_FENCED);
        assert_true(state.epoch >= m->epoch);
    }
    rc = disk_log_open(log, m->id, ++m->epoch_tried, &state);
    if (rc)
        return rc;
    assert_int_equal(state.epoch, m->epoch_tried);
    m->epoch = m->epoch_tried;
    if (m->drop_tried && state.last == 0)
        m->last = m->last_tried = m->trimmed = 0;
    m->drop_tried = false;
    if (state.last < m->last || state.last > m->last_tried)
        fail_msg("disk %u keeps (%llu, %llu] where (%llu, %llu] was acknowledged and up to %llu sent", m->id[0],
                 (unsigned long long)state.first, (unsigned long long)state.last, (unsigned long long)m->trimmed,
                 (unsigned long long)m->last, (unsigned long long)m->last_tried);
    assert_true(state.first <= m->trimmed);
    m->last = m->last_tried = state.last;
    return read_all(m, &state);
}

static WAITS int append(struct model *m)
{
    struct rng       *rng = &m->story->sim.rng;
    size_t            size = rng_below(rng, BATCH_MAX);
    struct buf       *buf = buf_new(size + 1);
    struct buf_part   part = { buf, 0, (uint32_t)size };
    struct disk_batch batch = { .epoch = m->epoch, .previous = m->last, .last = m->last + 1 + rng_below(rng, 3),
                                .trimmed = m->trimmed, .parts = &part, .part_count = 1 };
    int               rc;

    if (rng_chance(rng, 1, 40)) {   /* As on a device that joins. */
        batch.previous = DISK_LOG_ANEW;
        batch.trimmed = m->trimmed = m->last;
    }
    for (size_t i = 0; i < size; i++)
        buf->data[i] = byte_at(m, batch.last, i);
    m->last_tried = batch.last;
    rc = disk_log_append(m->story->log, m->id, &batch);
    if (rc == 0) {
        m->last = batch.last;
        m->story->batches++;
        if (rng_chance(rng, 1, 10))
            rc = disk_log_append(m->story->log, m->id, &batch);   /* It came twice. */
    }
    buf_unref(buf);
    return rc;
}

static void writer_task(void *arg)
{
    struct model *m = arg;
    struct rng   *rng = &m->story->sim.rng;
    uint32_t      trims = m->id[0] == 1 ? 60 : 4;   /* One in so many steps. */
    uint64_t      pause_us = m->id[0] == 1 ? 2000 : m->id[0] == 2 ? 150000 : 0;
    int           rc = take_over(m);

    while (rc == 0) {
        if (rng_chance(rng, 1, trims) && m->last > m->trimmed) {
            m->trimmed += 1 + rng_below(rng, m->last - m->trimmed);
            if (rng_chance(rng, 1, 2))
                rc = disk_log_trim(m->story->log, m->id, m->epoch, m->trimmed);
        } else if (rng_chance(rng, 1, 200)) {
            m->drop_tried = true;
            rc = disk_log_drop(m->story->log, m->id, m->epoch);
            if (rc == 0) {
                struct disk_log_state state;

                assert_int_equal(disk_log_trim(m->story->log, m->id, m->epoch, 1), -E_GONE);
                rc = disk_log_open(m->story->log, m->id, m->epoch, &state);
                assert_true(rc == -E_GONE || over(m->story, rc));
                rc = take_over(m);
                assert_true(rc || m->last == 0);
            }
        } else if (rng_chance(rng, 1, 60)) {
            rc = take_over(m);
        } else {
            rc = append(m);
        }
        if (rc == 0 && pause_us)
            rc = task_sleep((int64_t)rng_below(rng, pause_us) * NS_PER_US);
    }
    if (!over(m->story, rc))
        fail_msg("a disk's writer failed: %s", error_name(rc));
    wait_group_done(&m->story->writers);
}

static void life_task(void *arg)
{
    struct story         *s = arg;
    struct device_options options = { .id = 1, .path = "srv/d", .cluster_id = 1, .backend = &kv_sim,
                                      .journal_segment_bytes = 64 * 1024, .volume_bytes = 1024 * 1024,
                                      .disk_segment_bytes = 64 * 1024, .disk_segments = 3, .reserve_bytes = 4096 };
    struct device        *device;
    struct error          err = { 0 };
    int                   rc = device_open(&s->env->env, &s->hlc, &options, &device, &err);

    if (rc < 0) {
        if (!s->env->env.dead && !s->env->faults.sync_fails_ppm)
            fail_msg("the device can't be opened: %s", err.text);
        return;
    }
    s->log = device->disk_log;
    s->opened++;
    for (int i = 0; i < DISKS; i++) {
        wait_group_add(&s->writers, 1);
        if (env_spawn(&s->env->env, "writer", writer_task, &s->model[i]))
            wait_group_done(&s->writers);
    }
    wait_group_wait_shielded(&s->writers);   /* They go on until the node is killed. */
    device_close(device);
}

static void disk_log__acknowledged_batches_stay(void **state)
{
    uint64_t batches = 0;
    uint32_t opened = 0;

    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct story s = { .batches = 0 };

        sim_init(&s.sim, seed);
        s.drive = drive_new(rng_fork(&s.sim.rng), 64 * 1024 * 1024);
        drive_mount(s.drive, "srv");
        for (int i = 0; i < DISKS; i++)
            s.model[i] = (struct model) { .story = &s, .id = { (uint8_t)(i + 1) } };
        for (int life = 0; life < LIVES; life++) {
            uint64_t pause_us = rng_chance(&s.sim.rng, 1, 2) ? 300000 : 20000;

            s.env = calloc(1, sizeof *s.env);
            env_sim_init(s.env, &s.sim, s.drive, 1);
            s.env->faults.sync_fails_ppm = seed % 3 ? 0 : 1000;
            hlc_init(&s.hlc, &s.env->env);
            assert_int_equal(env_spawn(&s.env->env, "life", life_task, &s), 0);
            sim_run_until(&s.sim, s.sim.now + (int64_t)rng_below(&s.sim.rng, pause_us) * NS_PER_US);
            env_sim_kill(s.env, rng_chance(&s.sim.rng, 1, 2));
            sim_run_until(&s.sim, s.sim.now + NS_PER_S);
            assert_int_equal(s.env->env.group.count, 0);
            free(s.env);
        }
        batches += s.batches;
        opened += s.opened;
        drive_free(s.drive);
        sim_done(&s.sim);
    }
    print_message("# %llu batches, %u lives, %lld KiB copied\n", (unsigned long long)batches, opened,
                  (long long)counter_value("disk_log_copied_bytes") / 1024);
    assert_true(batches > SEEDS * 100);
    assert_true(opened > SEEDS * 2);
    assert_true(counter_value("disk_log_copied_bytes") > SEEDS * 1024);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(disk_log__acknowledged_batches_stay) };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
