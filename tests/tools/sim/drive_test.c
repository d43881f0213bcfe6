/* tests/tools/sim/disk_test.c - the simulated disk forgets what it may forget, and nothing else. */
#include "tools/sim/drive.h"

#include <stdlib.h>
#include <string.h>

#include "tests/lib/test.h"

enum { CAPACITY = 1024 * 1024 };

static struct drive *drive_of(uint64_t seed)
{
    struct rng rng;

    rng_init(&rng, seed, 0);
    return drive_new(rng, CAPACITY);
}

static struct inode *file(struct drive *drive, const char *path)
{
    struct inode *inode;

    assert_int_equal(drive_open(drive, path, FILE_CREATE, &inode), 0);
    return inode;
}

static uint8_t byte_at(struct drive *drive, struct inode *inode, uint64_t offset)
{
    uint8_t b = 0xEE;
    size_t  n;

    assert_int_equal(inode_read(drive, inode, &b, 1, offset, &n), 0);
    return n ? b : 0xEE;
}

static void power_cut__synced_bytes_and_names_stay(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct drive  *drive = drive_of(seed);
        struct inode *f = file(drive, "a"), *again;
        uint8_t       page[2 * DRIVE_PAGE_BYTES];

        memset(page, 7, sizeof page);
        assert_int_equal(inode_write(drive, f, page, sizeof page, 100), 0);
        inode_sync(drive, f);
        assert_int_equal(drive_sync_dir(drive, ""), 0);
        memset(page, 9, sizeof page);
        assert_int_equal(inode_write(drive, f, page, 10, DRIVE_PAGE_BYTES), 0);   /* Unsynced. */
        drive_close(drive, f);
        drive_power_cut(drive);
        assert_int_equal(drive_open(drive, "a", 0, &again), 0);
        assert_int_equal(inode_size(again), 100 + sizeof page);
        assert_int_equal(byte_at(drive, again, 100), 7);
        assert_int_equal(byte_at(drive, again, 99), 0);
        assert_int_equal(byte_at(drive, again, 99 + sizeof page), 7);
        drive_close(drive, again);
        drive_free(drive);
    }
}

static void power_cut__unsynced_is_kept_lost_or_torn(void **state)
{
    uint32_t kept = 0, lost = 0, torn = 0, unnamed = 0, shorter = 0;

    (void)state;
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct drive  *drive = drive_of(seed);
        struct inode *f = file(drive, "a"), *g = file(drive, "b"), *again;
        uint8_t       page[DRIVE_PAGE_BYTES];
        uint32_t      sectors = 0;

        memset(page, 1, sizeof page);
        inode_write(drive, f, page, sizeof page, 0);
        inode_sync(drive, f);
        drive_sync_dir(drive, "");
        drive_close(drive, file(drive, "late"));
        memset(page, 2, sizeof page);
        inode_write(drive, f, page, sizeof page, 0);
        inode_write(drive, g, page, sizeof page, 0);
        drive_power_cut(drive);
        for (uint64_t at = 0; at < DRIVE_PAGE_BYTES; at += DRIVE_SECTOR_BYTES) {
            assert_in_range(byte_at(drive, f, at), 1, 2);
            assert_int_equal(byte_at(drive, f, at), byte_at(drive, f, at + DRIVE_SECTOR_BYTES - 1));
            sectors += byte_at(drive, f, at) == 2;
        }
        kept += sectors == 8;
        lost += sectors == 0;
        torn += sectors > 0 && sectors < 8;
        shorter += inode_size(g) < sizeof page;
        if (drive_open(drive, "late", 0, &again) == 0)
            drive_close(drive, again);
        else
            unnamed++;
        drive_close(drive, f);
        drive_close(drive, g);
        drive_free(drive);
    }
    assert_in_range(kept, 40, 200);
    assert_in_range(lost, 100, 300);
    assert_in_range(torn, 20, 150);
    assert_in_range(unnamed, 50, 200);
    assert_in_range(shorter, 100, 399);
}

static void sync_range__makes_only_its_pages_durable(void **state)
{
    uint32_t lost = 0;

    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct drive  *drive = drive_of(seed);
        struct inode *f = file(drive, "a");
        uint8_t       page[2 * DRIVE_PAGE_BYTES];

        inode_allocate(drive, f, 0, sizeof page);
        inode_sync(drive, f);
        memset(page, 5, sizeof page);
        inode_write(drive, f, page, sizeof page, 0);
        inode_sync_range(drive, f, DRIVE_PAGE_BYTES, DRIVE_PAGE_BYTES);
        drive_power_cut(drive);
        assert_int_equal(byte_at(drive, f, DRIVE_PAGE_BYTES), 5);
        lost += byte_at(drive, f, 0) == 0;
        drive_close(drive, f);
        drive_free(drive);
    }
    assert_in_range(lost, 20, 90);
}

static void failed_sync__later_sync_does_not_bring_it_back(void **state)
{
    uint32_t seen_then_lost = 0;

    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct drive  *drive = drive_of(seed);
        struct inode *f = file(drive, "a");
        uint8_t       seen;

        inode_write(drive, f, "x", 1, 0);
        inode_sync_failed(drive, f);
        seen = byte_at(drive, f, 0);
        inode_sync(drive, f);   /* Succeeds, and writes nothing. */
        drive_power_cut(drive);
        seen_then_lost += seen == 'x' && byte_at(drive, f, 0) != 'x';
        drive_close(drive, f);
        drive_free(drive);
    }
    assert_in_range(seen_then_lost, 10, 80);
}

static void rename__is_all_or_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct drive      *drive = drive_of(seed);
        struct env_entry *entries;
        uint32_t          count;

        drive_mkdir(drive, "d");
        drive_sync_dir(drive, "");
        drive_close(drive, file(drive, "d/new"));
        drive_sync_dir(drive, "d");
        assert_int_equal(drive_rename(drive, "d/new", "d/final"), 0);
        drive_power_cut(drive);
        assert_int_equal(drive_list(drive, "d", &entries, &count), 0);
        assert_int_equal(count, 1);
        free(entries);
        drive_free(drive);
    }
}

static void space__full_disk_refuses_and_keeps(void **state)
{
    struct drive  *drive = drive_of(1);
    struct inode *f = file(drive, "a");
    static char   page[DRIVE_PAGE_BYTES];
    uint64_t      at = 0;

    (void)state;
    while (inode_write(drive, f, page, sizeof page, at) == 0)
        at += sizeof page;
    assert_int_equal(at, CAPACITY);
    assert_int_equal(inode_allocate(drive, f, at, 1), -ENOSPC);
    assert_int_equal(inode_write(drive, f, page, sizeof page, 0), 0);   /* In place. */
    assert_int_equal(inode_truncate(drive, f, 10), 0);
    assert_int_equal(drive_used(drive), DRIVE_PAGE_BYTES);
    drive_close(drive, f);
    drive_free(drive);
}

static void faults__lost_sector_and_rot(void **state)
{
    struct drive  *drive = drive_of(3);
    struct inode *f = file(drive, "x");
    static char   page[DRIVE_PAGE_BYTES], got[DRIVE_PAGE_BYTES];
    size_t        n;

    (void)state;
    assert_false(drive_rot(drive, NULL));
    memset(page, 3, sizeof page);
    inode_write(drive, f, page, sizeof page, 0);
    inode_sync(drive, f);
    assert_true(drive_rot(drive, NULL));
    assert_int_equal(inode_read(drive, f, got, sizeof got, 0, &n), 0);
    assert_memory_not_equal(got, page, sizeof page);
    assert_true(drive_lose_sector(drive, NULL));
    assert_int_equal(inode_read(drive, f, got, sizeof got, 0, &n), -EIO);
    inode_write(drive, f, page, sizeof page, 0);
    assert_int_equal(inode_read(drive, f, got, sizeof got, 0, &n), 0);
    assert_memory_equal(got, page, sizeof page);
    drive_close(drive, f);
    drive_free(drive);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(power_cut__synced_bytes_and_names_stay),
        cmocka_unit_test(power_cut__unsynced_is_kept_lost_or_torn),
        cmocka_unit_test(sync_range__makes_only_its_pages_durable),
        cmocka_unit_test(failed_sync__later_sync_does_not_bring_it_back),
        cmocka_unit_test(rename__is_all_or_nothing),
        cmocka_unit_test(space__full_disk_refuses_and_keeps),
        cmocka_unit_test(faults__lost_sector_and_rot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
