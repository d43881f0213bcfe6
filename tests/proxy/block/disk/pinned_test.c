/* A snapshot that keeps only its map. */
#include "proxy/block/disk/freeing.h"
#include "proxy/block/disk/pinned.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum { SIZE = 8 * MIB, CHANGED = 3 * MIB };

static const struct disk_id base = {{7}}, other = {{8}}, child = {{9}};

static uint64_t count_snapshot_bytes(struct model *m)
{
    struct disk_cluster *f = m->f;
    struct disk_usage usage;

    disk_close(m->disk);
    assert_int_equal(disk_usage(f->service, &m->id, f->soon, &usage, NULL), 0);
    assert_int_equal(disk_maintain(f->service, &m->id, usage.epoch, f->soon, NULL), 0);
    assert_int_equal(disk_usage(f->service, &m->id, f->soon, &usage, NULL), 0);
    model_open(m);
    return usage.snapshot_bytes;
}

static void pinned__a_snapshot_without_data_still_tells_the_changes(struct disk_cluster *f)
{
    struct model m;
    uint64_t bytes;

    disk_service_free(f->service);
    f->limits = (struct disk_limits){.draft_blocks = 256, .batch_blocks = 64, .dead_blocks = 256};
    f->service = disk_cluster_service(f);
    model_start(&m, f, SIZE, 1);
    for (uint32_t at = 0; at < SIZE - MIB; at += MIB / 8)
        model_write(&m, at, MIB / 8);
    assert_int_equal(disk_snapshot(f->service, &m.id, &other, 1, f->soon, NULL), 0);
    assert_int_equal(disk_snapshot(f->service, &m.id, &base, 1, f->soon, NULL), 0);
    model_write(&m, 0, CHANGED - MIB);
    model_zero(&m, CHANGED - MIB, MIB); /* It pins without a write, ... */
    model_write(&m, SIZE - MIB, MIB);   /* ... and a write to a hole pins nothing. */
    for (size_t expendable = 0; expendable < 2; expendable++) {
        struct disk_pinned count = {m.id, base, &other, expendable, UINT64_MAX};

        assert_int_equal(disk_count_pinned(f->service, &count, &bytes), 0);
        assert_compare(bytes, ==, expendable ? CHANGED : 0);
    }
    struct disk_shape shape = {.size = SIZE, .policy = 1, .parent = &m.id, .snapshot = &other};
    struct disk_pinned beside_clone = {m.id, base, NULL, 0, UINT64_MAX};
    assert_int_equal(disk_create(f->service, &child, &shape, f->soon, NULL), 0);
    assert_int_equal(disk_snapshot_delete(f->service, &m.id, &other, f->soon, NULL), 0);
    assert_int_equal(disk_count_pinned(f->service, &beside_clone, &bytes), 0);
    assert_compare(bytes, ==, 0); /* The deleted snapshot keeps the blocks for its clone. */
    assert_int_equal(disk_delete(f->service, &child, f->soon, NULL), 0);
    assert_compare(count_snapshot_bytes(&m), >=, CHANGED);

    for (int i = 0; i < 2; i++)
        assert_int_equal(disk_snapshot_drop_data(f->service, &m.id, &base, f->soon, NULL), 0);
    assert_compare(count_snapshot_bytes(&m), <, MIB / 8);
    disk_cluster_kill(f);
    model_open(&m);
    struct disk_count changes = {.disk = m.id, .since = &base, .enough_bytes = UINT64_MAX};
    assert_int_equal(disk_count_data(f->service, &changes, f->soon, &bytes, NULL), 0);
    assert_compare(bytes, ==, CHANGED);
    model_check_all(&m);

    assert_int_equal(disk_snapshot_delete(f->service, &m.id, &base, f->soon, NULL), 0);
    assert_int_equal(disk_snapshot_drop_data(f->service, &m.id, &base, f->soon, NULL), -ENOENT);
    model_end(&m);
}

#define TIB (UINT64_C(1) << 40)

/* A guest overwrites 4 TiB beside a snapshot, on drives of 7 TiB. Returns the room at which the snapshot is given up, or 0. */
static uint64_t overwrite(uint64_t bytes_per_s, int64_t seconds)
{
    struct disk_forecast forecast;
    uint64_t room = 3 * TIB;

    disk_forecast_start(&forecast, &(struct disk_usage){.needed_bytes = 4 * TIB});
    for (int64_t s = 0; s < seconds && room > bytes_per_s; s++, room -= bytes_per_s) {
        disk_forecast_update(&forecast, s * NS_PER_S, s % 100 == 0 ? DISK_ROOM_UNKNOWN : room);
        if (3 * TIB - room >= disk_forecast_allowance(&forecast, room < 7 * TIB / 10))
            return room;
    }
    return 0;
}

static void pinned__data_is_given_up_a_scan_before_the_drives_are_full(void **state)
{
    enum { SCAN_S = 96 * 60 };

    (void)state;
    for (uint64_t rate = (uint64_t)10 * MIB; rate <= (uint64_t)320 * MIB; rate *= 2)
        assert_compare(overwrite(rate, INT32_MAX) / rate, >, SCAN_S);
    assert_compare(overwrite((uint64_t)10 * MIB, INT32_MAX), <, 7 * TIB / 10);
    assert_compare(overwrite((uint64_t)2000 * MIB, 120), ==, 0); /* A burst costs no backup. */
}

static void pinned__a_reboot_costs_no_backup(void **state)
{
    struct disk_forecast forecast;

    (void)state;
    disk_forecast_start(&forecast, &(struct disk_usage){.needed_bytes = 4 * TIB});
    disk_forecast_update(&forecast, 0, 3 * TIB);
    disk_forecast_update(&forecast, NS_PER_S, TIB);
    assert_int_equal(disk_forecast_allowance(&forecast, false), UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(pinned__a_snapshot_without_data_still_tells_the_changes),
        cmocka_unit_test(pinned__data_is_given_up_a_scan_before_the_drives_are_full),
        cmocka_unit_test(pinned__a_reboot_costs_no_backup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
