/* What a disk says has changed since a snapshot: all that did, and little else. */
#include "tests/lib/test.h"

#include <stdlib.h>

#include "base/rng.h"
#include "tests/lib/cases.h"
#include "tests/lib/disk_cluster.h"

enum { MIB = 1024 * 1024, SIZE = 64 * MIB, BLOCKS = SIZE / BLOCK_BYTES };

struct fixture {
    struct disk_cluster *f;
    struct disk_id       id;
    struct disk         *disk;
    struct rng           rng;
    uint8_t              changed[BLOCKS];   /* Since which snapshot, by bits: 1 << n. */
    uint8_t              data[BLOCKS];      /* Bit n: it had some in that snapshot; bit 7: it has now. */
};

static void reopen(struct fixture *x)
{
    assert_int_equal(disk_open(x->f->service, &x->id, NULL, 0, x->f->soon, &x->disk, NULL), 0);
}

static void note(struct fixture *x, uint64_t offset, uint64_t size, bool data)
{
    for (uint64_t b = offset / BLOCK_BYTES; b * BLOCK_BYTES < offset + size; b++) {
        x->changed[b] = 0xff;
        x->data[b] = (uint8_t)((x->data[b] & 0x7f) | data << 7);
    }
}

static void write(struct fixture *x, uint64_t offset, uint32_t size)
{
    struct buf_part part = { buf_new(size), 0, size };

    rng_fill(&x->rng, part.buf->data, size);
    assert_int_equal(disk_write(x->disk, offset, &part, 1, NULL), 0);
    buf_unref(part.buf);
    note(x, offset, size, true);
}

static void change(struct fixture *x, int times)
{
    for (int i = 0; i < times; i++) {
        uint32_t size = BLOCK_BYTES * (uint32_t)(1 + rng_below(&x->rng, 40));
        uint64_t at = rng_below(&x->rng, (SIZE - size) / BLOCK_BYTES) * BLOCK_BYTES;

        if (rng_chance(&x->rng, 1, 5)) {
            assert_int_equal(disk_zero(x->disk, at, size, false, NULL), 0);
            note(x, at, size, false);
        } else {
            write(x, at, size);
        }
    }
}

static void snapshot(struct fixture *x, int n)
{
    struct disk_id id = id_of((uint8_t)(100 + n));

    assert_int_equal(disk_snapshot(x->f->service, &x->id, &id, 1, x->f->soon, NULL), 0);
    for (int b = 0; b < BLOCKS; b++) {
        x->changed[b] &= (uint8_t)~(1 << n);
        x->data[b] = (uint8_t)((x->data[b] & ~(1 << n)) | x->data[b] >> 7 << n);
    }
}

/* Of 'disk', which is as the model is now. At most 'more' blocks may be said to have changed that did not. */
static void check(struct fixture *x, struct disk *disk, int n, uint32_t more)
{
    struct disk_id     since = id_of((uint8_t)(100 + n));
    struct disk_extent extents[16];
    struct error       err = { 0 };
    uint32_t           count, wrong = 0;

    for (uint64_t at = 0; at < SIZE;) {
        if (disk_extents(disk, &since, at, SIZE - at, extents, 16, &count, &err))
            fail_msg("since %d: %s", n, err.text);
        for (uint32_t i = 0; i < count; at += extents[i++].size)
            for (uint64_t b = at / BLOCK_BYTES; b < (at + extents[i].size) / BLOCK_BYTES; b++) {
                bool dirty = extents[i].flags & DISK_DIRTY, zeros = !(x->data[b] >> 7) && !(x->data[b] >> n & 1);
                bool did = (x->changed[b] >> n & 1) && !zeros;

                if (did && !dirty)
                    fail_msg("block %llu changed since %d, and nobody says so", (unsigned long long)b, n);
                assert_true(dirty || extents[i].flags == 0);
                wrong += dirty && !did;
            }
    }
    assert_in_range(wrong, 0, more);
}

static void changes(struct disk_cluster *f)
{
    struct fixture   *x = calloc(1, sizeof *x);
    struct disk_shape shape = { .size = SIZE };
    struct disk_id    third = id_of(102), none = id_of(99);
    struct disk_extent extent;
    struct disk      *old;
    uint32_t          count;

    *x = (struct fixture) { .f = f, .id = id_of(1) };
    rng_init(&x->rng, 1, 1);
    assert_int_equal(disk_create(f->service, &x->id, &shape, f->soon, NULL), 0);
    reopen(x);
    change(x, 60);
    snapshot(x, 0);
    check(x, x->disk, 0, 0);
    change(x, 20);
    snapshot(x, 1);
    check(x, x->disk, 0, 0);
    check(x, x->disk, 1, 0);
    assert_int_equal(disk_checkpoint(x->disk, NULL), 0);
    check(x, x->disk, 1, 0);
    change(x, 5);
    snapshot(x, 2);

    /* A snapshot compared with older ones, while the disk goes on. */
    assert_int_equal(disk_open(f->service, &x->id, &third, DISK_READ_ONLY, f->soon, &old, NULL), 0);
    check(x, old, 0, 0);
    check(x, old, 1, 0);
    check(x, old, 2, 0);
    disk_close(old);
    change(x, 5);
    disk_cluster_kill(f);
    reopen(x);
    for (int n = 0; n < 3; n++)
        check(x, x->disk, n, 0);
    assert_int_equal(disk_extents(x->disk, &none, 0, SIZE, &extent, 1, &count, NULL), -ENOENT);
    disk_close(x->disk);
    free(x);
}

int main(void)
{
    const struct CMUnitTest tests[] = { TEST_CASE("extents__since_a_snapshot_have_what_changed", .on_disks = changes) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
