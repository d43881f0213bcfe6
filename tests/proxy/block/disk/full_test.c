/* Discarding on full drives, behind writes that the journals have refused. */
#include "base/counter.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"
#include "tests/lib/test.h"

enum { SIZE = 8 * MIB, WRITERS = 4, WRITE_BYTES = 128 * 1024, REFUSED_AT = SIZE / 2 };

struct writers {
    struct disk *disk;
    uint32_t next;
    struct wait_group done;
};

/* The file system has room, so the reserve is raised until only three quarters of it are free. */
static void set_full(struct disk_cluster *f, bool full)
{
    for (uint32_t i = 0; i < f->rows->devices; i++) {
        struct device *device = f->rows->device[i];

        assert_int_equal(device_space_refresh(device), 0);
        device->reserve_bytes = full ? device->free_bytes / 3 * 4 : MIB;
        assert_int_equal(device_space_refresh(device), 0);
        assert_true(device->full == full);
    }
}

static void refused_write(void *arg)
{
    struct writers *w = arg;
    struct buf_part part = {buf_new(WRITE_BYTES), 0, WRITE_BYTES};
    uint64_t offset = REFUSED_AT + (uint64_t)w->next++ * WRITE_BYTES;

    memset(part.buf->data, 1, WRITE_BYTES);
    assert_int_equal(disk_write(w->disk, offset, &part, 1, NULL), -ENOSPC);
    buf_unref(part.buf);
    wait_group_done(&w->done);
}

static void discard(struct disk_cluster *f, uint64_t offset, uint64_t end)
{
    int64_t refusals = counter_value("disk_writes_no_space");
    struct model m;

    disk_service_free(f->service);
    f->limits = (struct disk_limits){.batch_blocks = WRITE_BYTES / BLOCK_BYTES};
    f->service = disk_cluster_service(f);
    model_start(&m, f, SIZE, 0);
    for (uint32_t at = 0; at < SIZE; at += MIB)
        model_write(&m, at, MIB);
    model_write(&m, 0, BLOCK_BYTES);

    struct writers w = {.disk = m.disk};
    set_full(f, true);
    wait_group_add(&w.done, WRITERS);
    for (int i = 0; i < WRITERS; i++)
        assert_int_equal(env_spawn(f->rows->env, "writer", refused_write, &w), 0);
    wait_group_wait_shielded(&w.done);
    assert_compare(m.disk->space.abandoned, ==, WRITERS);
    assert_compare(counter_value("disk_writes_no_space"), ==, refusals + WRITERS);

    memset(m.bytes + REFUSED_AT, 1, (size_t)WRITERS * WRITE_BYTES); /* They commit before the discard. */
    model_zero(&m, offset, end - offset);
    model_check_all(&m);
    disk_cluster_kill(f);
    set_full(f, false);
    model_open(&m);
    model_check_all(&m);
    model_end(&m);
}

static void whole_blocks(struct disk_cluster *f)
{
    discard(f, REFUSED_AT + BLOCK_BYTES, SIZE);
}

static void part_of_a_block(struct disk_cluster *f)
{
    discard(f, REFUSED_AT + DISK_SECTOR, SIZE - DISK_SECTOR);
}

static void run(void **state)
{
    disk_cluster_run((void (*)(struct disk_cluster *)) * state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        {"full__a_discard_passes_refused_writes", run, NULL, NULL, whole_blocks},
        {"full__so_does_one_that_begins_and_ends_inside_blocks", run, NULL, NULL, part_of_a_block},
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
