/* Cleaning beneath the other users of a virtual disk. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/progress.h"
#include "proxy/block/disk/shared/shared.h"
#include "proxy/block/disk/usage.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum { SIZE = 4 * MIB, BLOCKS = SIZE / BLOCK_BYTES };

static void start_scattered(struct model *m, struct disk_cluster *f, uint16_t policy)
{
    disk_service_free(f->service);
    f->limits = (struct disk_limits){.draft_blocks = 256, .batch_blocks = 64, .dead_blocks = 256};
    f->service = disk_cluster_service(f);
    model_start(m, f, SIZE, policy);
    for (uint32_t at = 0; at < SIZE; at += MIB)
        model_write(m, at, MIB);
    for (int i = 0; i < 200; i++)
        model_write(m, rng_below(&m->rng, BLOCKS) * BLOCK_BYTES, BLOCK_BYTES);
}

static struct disk_usage maintain(struct disk_cluster *f, const struct disk_id *id)
{
    struct disk_usage usage;

    assert_int_equal(disk_usage(f->service, id, f->soon, &usage, NULL), 0);
    assert_true(usage.due);
    assert_int_equal(disk_maintain(f->service, id, usage.epoch, f->soon, NULL), 0);
    assert_int_equal(disk_usage(f->service, id, f->soon, &usage, NULL), 0);
    assert_false(usage.due);
    return usage;
}

static void clean__a_reader_outlives_the_defragmentation_of_its_disk(struct disk_cluster *f)
{
    int64_t followed = counter_value("disk_views_followed");
    struct model m;

    start_scattered(&m, f, 0);
    m.disk->usage.budget = 4 * BLOCKS; /* So few writes do not pay for a whole pass. */
    disk_close(m.disk);
    assert_int_equal(disk_open(f->service, &m.id, NULL, DISK_READ_ONLY, f->soon, &m.disk, NULL), 0);
    maintain(f, &m.id);
    model_check_all(&m);
    assert_compare(counter_value("disk_views_followed"), >, followed);
    int64_t fetches = counter_value("blob_fetches");
    model_check(&m, 0, SIZE);
    assert_in_range(counter_value("blob_fetches") - fetches, 1, 16 * SIZE / MIB);
    model_end(&m);
}

static void clean__takes_a_disk_only_from_a_writer_that_is_gone(struct disk_cluster *f)
{
    struct disk_usage usage;
    struct model m;

    start_scattered(&m, f, 0);
    assert_int_equal(disk_usage(f->service, &m.id, f->soon, &usage, NULL), 0);
    assert_int_equal(disk_maintain(f->service, &m.id, usage.epoch, f->soon, NULL), -EBUSY);
    model_write(&m, 0, BLOCK_BYTES);
    disk_cluster_kill(f);
    assert_int_equal(disk_maintain(f->service, &m.id, usage.epoch - 1, f->soon, NULL), -EBUSY);
    disk_service_has_successor(f->service, true);
    assert_int_equal(disk_maintain(f->service, &m.id, usage.epoch, f->soon, NULL), -EBUSY);
    disk_service_has_successor(f->service, false);
    maintain(f, &m.id);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

WAITS static void open_during_maintenance(void *model)
{
    int64_t before = counter_value("disk_maintenances");

    while (counter_value("disk_maintenances") == before)
        assert_int_equal(task_sleep(100 * NS_PER_US), 0);
    model_open(model);
}

/* After -EBUSY, the caller takes the time for that of a look, and rests fifty times as long. */
static void clean__a_turn_that_a_user_ends_counts_as_work(struct disk_cluster *f)
{
    struct disk_usage usage;
    struct model m;

    start_scattered(&m, f, 0);
    m.disk->usage.budget = 4 * BLOCKS;
    disk_close(m.disk);
    m.disk = NULL;
    assert_int_equal(env_spawn(f->service->env, "user", open_during_maintenance, &m), 0);
    assert_int_equal(disk_usage(f->service, &m.id, f->soon, &usage, NULL), 0);
    int rc = disk_maintain(f->service, &m.id, usage.epoch, f->soon, NULL);
    while (!m.disk)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    model_end(&m);
    assert_int_equal(rc, -EAGAIN);
}

static void expect_watched_cleaner(void *env)
{
    struct stalled_job job;

    assert_int_equal(progress_list_stalled(env, 0, &job, 1), 1);
    assert_string_equal(job.job, "cleaning");
}

static void clean__a_scan_does_not_use_up_the_turn(struct disk_cluster *f)
{
    struct model m;

    start_scattered(&m, f, 0);
    m.disk->cleaner.not_before = f->soon;
    while (m.disk->cleaning)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    m.disk->cleaner.not_before = m.disk->cleaner.until = f->soon;
    m.disk->cleaner.resting = false;
    int64_t scans = counter_value("disk_scans"), began = env_now(f->service->env);
    assert_int_equal(env_spawn(f->service->env, "health", expect_watched_cleaner, f->service->env), 0);
    assert_int_equal(clean_once(m.disk, NULL), 0);
    assert_int_equal(progress_list_stalled(f->service->env, 0, &(struct stalled_job){0}, 1), 0);
    assert_compare(counter_value("disk_scans"), >, scans);
    assert_in_range(m.disk->cleaner.until - f->soon, 1, env_now(f->service->env) - began);
    model_check_all(&m);
    model_end(&m);
}

static void check_snapshot(struct model *m, const struct disk_id *snapshot, uint8_t *bytes)
{
    struct model then = *m;

    then.bytes = bytes;
    assert_int_equal(disk_open(m->f->service, &m->id, snapshot, DISK_READ_ONLY, m->f->soon, &then.disk, NULL),
                     0);
    model_check_all(&then);
    model_end(&then);
}

static void clean__keeps_blocks_shared_and_unchanged_for_a_snapshot(struct disk_cluster *f)
{
    const struct disk_id snapshot = {{7}};
    struct disk_extent changed;
    uint32_t count;

    for (uint16_t policy = 0; policy < 2; policy++) {
        int64_t bundled = counter_value("disk_blocks_bundled");
        uint8_t *then = malloc(SIZE);
        struct model m;

        start_scattered(&m, f, policy ? policy | COMPRESSED : policy);
        for (uint32_t at = 0; at < SIZE; at += MIB)
            model_write(&m, at, MIB / 2);
        assert_int_equal(disk_snapshot(f->service, &m.id, &snapshot, 1, f->soon, NULL), 0);
        memcpy(then, m.bytes, SIZE);
        model_write(&m, SIZE - MIB, MIB);
        disk_close(m.disk);

        struct disk_usage usage = maintain(f, &m.id);
        assert_compare(counter_value("disk_blocks_bundled"), >, bundled);
        assert_in_range(usage.snapshot_bytes, policy ? MIB / 16 : MIB, MIB + MIB / 4);
        assert_in_range(usage.needed_bytes, MIB, SIZE + MIB + MIB / 2);
        check_snapshot(&m, &snapshot, then);
        model_open(&m);
        model_check_all(&m);
        assert_int_equal(disk_extents(m.disk, &snapshot, 0, SIZE, &changed, 1, &count, NULL), 0);
        assert_compare(changed.size, ==, SIZE - MIB);
        assert_compare(changed.flags, ==, 0);
        model_end(&m);
    }
}

static bool nearly_full(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    (void)ctx;
    (void)device;
    *ret_room = 16 * MIB;
    *ret_total = *ret_room * 1000;
    return true;
}

static void clean__an_abandoned_snapshot_does_not_stop_it_on_nearly_full_drives(struct disk_cluster *f)
{
    const struct disk_id snapshot = {{7}};
    struct model m;
    uint64_t token;

    start_scattered(&m, f, 0);
    f->service->o.directory.device_room = nearly_full;
    assert_int_equal(disk_hold(m.disk, &token), 0);
    assert_int_equal(disk_release(m.disk, token), 0);
    int64_t began = env_now(f->service->env);
    assert_int_equal(disk_quiesce(m.disk, NULL), 0);
    assert_in_range(env_now(f->service->env) - began, NS_PER_S, FULL_MS * NS_PER_MS * 4);
    assert_int_equal(disk_keep(m.disk, token, &snapshot, 1, f->soon, NULL), -ETIMEDOUT);
    model_check_all(&m);
    model_end(&m);
}

/* A burst changes two thirds of the allowance, so two bursts together would start the cleaner. */
enum { BURST_DISK_MIB = 16, BURST_MIB = 4 };

/* After a scan, the cleaner rests for a multiple of the scan's time, which is seconds on a busy machine.
 * A round that the rest has put off is waited for too. */
static void await_ready_cleaner(struct disk_cluster *f, struct disk *disk)
{
    for (;;) {
        int64_t now = env_now(f->service->env);

        clean_if_due(disk);
        if (!disk->cleaning && now >= disk->cleaner.not_before)
            return;
        assert_compare(now, <, f->soon);
        assert_int_equal(task_sleep(10 * NS_PER_MS), 0);
    }
}

/* A round must begin by itself within the pause. Its end depends on the machine's speed. */
static void pause_writes(struct disk_cluster *f, const struct disk *disk)
{
    assert_int_equal(task_sleep(2 * NS_PER_S), 0);
    while (disk && disk->cleaning) {
        assert_compare(env_now(f->service->env), <, f->soon);
        assert_int_equal(task_sleep(10 * NS_PER_MS), 0);
    }
}

static void fill_for_bursts(struct disk_cluster *f, struct model *m)
{
    disk_service_free(f->service);
    f->limits = (struct disk_limits){.dead_blocks = 256,
                                     .direct_blocks = 256,
                                     .settle_ms = 400 * 1000 /* A close outwaits a busy machine. */};
    f->service = disk_cluster_service(f);
    model_start(m, f, BURST_DISK_MIB * MIB, 0);
    for (uint32_t i = 0; i < BURST_DISK_MIB; i++)
        model_write(m, i * MIB, MIB);
    pause_writes(f, m->disk);
    await_ready_cleaner(f, m->disk);
}

static void bursts(struct disk_cluster *f, bool closes)
{
    struct model m;

    fill_for_bursts(f, &m);
    for (int burst = 0; burst < 5; burst++) {
        int64_t scans = counter_value("disk_scans"), cleared = counter_value("disk_segments_cleared");

        for (uint32_t i = 0; i < BURST_MIB; i++)
            model_write(&m, i * MIB, MIB);
        assert_compare(counter_value("disk_scans"), ==, scans);
        if (closes)
            m.disk = disk_close(m.disk);
        pause_writes(f, m.disk);
        assert_compare(counter_value("disk_scans"), ==, scans + 1);
        assert_compare(counter_value("disk_segments_cleared"), >=, cleared + BURST_MIB);
        if (closes)
            model_open(&m);
        await_ready_cleaner(f, m.disk);
    }
    int64_t scans = counter_value("disk_scans");
    model_write(&m, 0, BLOCK_BYTES);
    assert_int_equal(task_sleep(NS_PER_S), 0);
    assert_compare(counter_value("disk_scans"), ==, scans);
    model_check_all(&m);
    model_end(&m);
}

static void bursts_and_pauses(struct disk_cluster *f)
{
    bursts(f, false);
}

static void bursts_and_closes(struct disk_cluster *f)
{
    bursts(f, true);
}

static void clean__works_between_bursts_of_writes(void **state)
{
    (void)state;
    disk_cluster_run(bursts_and_pauses);
    disk_cluster_run(bursts_and_closes);
}

static void clean__works_in_the_pause_after_a_single_change(struct disk_cluster *f)
{
    struct model m;

    fill_for_bursts(f, &m);
    int64_t cleared = counter_value("disk_segments_cleared");
    model_zero(&m, 0, BURST_MIB * MIB);
    pause_writes(f, m.disk);
    assert_compare(counter_value("disk_segments_cleared"), >=, cleared + BURST_MIB);
    model_check_all(&m);
    model_end(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(clean__a_reader_outlives_the_defragmentation_of_its_disk),
        DISK_CASE(clean__takes_a_disk_only_from_a_writer_that_is_gone),
        DISK_CASE(clean__a_turn_that_a_user_ends_counts_as_work),
        DISK_CASE(clean__a_scan_does_not_use_up_the_turn),
        DISK_CASE(clean__keeps_blocks_shared_and_unchanged_for_a_snapshot),
        DISK_CASE(clean__an_abandoned_snapshot_does_not_stop_it_on_nearly_full_drives),
        cmocka_unit_test(clean__works_between_bursts_of_writes),
        DISK_CASE(clean__works_in_the_pause_after_a_single_change),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
