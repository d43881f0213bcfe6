/* tests/proxy/block/disk/pressure_test.c - many busy disks stay within the memory that they share. */
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"

#include "base/counter.h"
#include "tests/lib/disk_cluster.h"

enum { MIB = 1024 * 1024, DISKS = 12, DEPTH = 8 };

struct load {
    struct disk_cluster *f;
    struct disk *disk[DISKS];
    uint32_t disks, writes, bytes; /* Writes of each disk, and their size. */
    uint64_t stride;
    uint32_t next, tasks;
    struct wait_group done;
    uint64_t drafts_peak, changes_peak;
};

static void note_peaks(struct load *l)
{
    uint64_t drafts = 0, changes = 0;

    for (uint32_t i = 0; i < l->disks; i++) {
        drafts += l->disk[i]->draft_bytes;
        changes += l->disk[i]->map.now.bytes + l->disk[i]->map.frozen.bytes;
    }
    l->drafts_peak = drafts > l->drafts_peak ? drafts : l->drafts_peak;
    l->changes_peak = changes > l->changes_peak ? changes : l->changes_peak;
}

static void write_task(void *arg)
{
    struct load *l = arg;

    while (l->next < l->disks * l->writes) {
        uint32_t n = l->next++;
        struct buf_part part = {buf_new(l->bytes), 0, l->bytes};

        memset(part.buf->data, (uint8_t)(n % 255 + 1), l->bytes);
        assert_int_equal(disk_write(l->disk[n % l->disks], n / l->disks * l->stride, &part, 1, NULL), 0);
        buf_unref(part.buf);
        note_peaks(l);
    }
    wait_group_done(&l->done);
}

static void open_all(struct load *l)
{
    for (uint32_t i = 0; i < l->disks; i++)
        assert_int_equal(disk_open(l->f->service, &(struct disk_id){{1, (uint8_t)i}}, NULL, 0, l->f->soon,
                                   &l->disk[i], NULL),
                         0);
}

static void check_all(struct load *l)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (uint32_t n = 0; n < l->disks * l->writes; n += 7) {
        struct buf_part *parts;
        uint32_t count;

        assert_int_equal(disk_read(l->disk[n % l->disks], n / l->disks * l->stride, l->bytes, &arena, &parts,
                                   &count, NULL),
                         0);
        for (uint32_t i = 0; i < count; i++) {
            assert_int_equal(parts[i].buf->data[parts[i].offset + parts[i].size - 1], n % 255 + 1);
            buf_unref(parts[i].buf);
        }
        arena_reset(&arena);
    }
    arena_done(&arena);
}

static void run_load(struct load *l, struct disk_limits limits)
{
    struct disk_shape shape = {.size = l->writes * l->stride};

    l->f->limits = limits;
    disk_cluster_kill(l->f);
    for (uint32_t i = 0; i < l->disks; i++)
        assert_int_equal(
            disk_create(l->f->service, &(struct disk_id){{1, (uint8_t)i}}, &shape, l->f->soon, NULL), 0);
    open_all(l);
    wait_group_add(&l->done, l->tasks);
    for (uint32_t i = 0; i < l->tasks; i++)
        assert_int_equal(env_spawn(l->f->rows->env, "writer", write_task, l), 0);
    wait_group_wait_shielded(&l->done);
    disk_cluster_kill(l->f);
    open_all(l);
    check_all(l);
    for (uint32_t i = 0; i < l->disks; i++)
        disk_close(l->disk[i]);
    assert_int_equal(counter_value("disk_write_buffer_bytes"), 0);
    assert_int_equal(counter_value("disk_map_change_bytes"), 0);
}

/* By itself each disk would keep all of its 4 MiB. */
static void pressure__write_buffers_are_shared(struct disk_cluster *f)
{
    struct load l = {.f = f,
                     .disks = DISKS,
                     .writes = 128,
                     .bytes = 32 * 1024,
                     .stride = 32 * 1024,
                     .tasks = DISKS * DEPTH};

    run_load(&l, (struct disk_limits){.buffers_bytes = 28 * MIB});
    assert_in_range(l.drafts_peak, 8 * MIB, 28 * MIB);
}

/* Each write is in a leaf of its own, which makes the checkpoint slower than the writers. */
static void pressure__map_changes_slow_writers(struct disk_cluster *f)
{
    struct load l = {
        .f = f, .disks = 1, .writes = 8000, .bytes = BLOCK_BYTES, .stride = MAP_ROOT_BYTES, .tasks = 64};
    int64_t paced = counter_value("disk_writes_paced");
    uint32_t limit = 64 * 1024;

    run_load(&l, (struct disk_limits){.delta_bytes = limit});
    assert_in_range(l.changes_peak, limit, 3 * limit);
    assert_compare(counter_value("disk_writes_paced"), >, paced);
}

static void pressure__map_changes_are_shared(struct disk_cluster *f)
{
    struct load l = {
        .f = f, .disks = 4, .writes = 3000, .bytes = BLOCK_BYTES, .stride = 4 * MIB, .tasks = 128};

    run_load(&l, (struct disk_limits){.changes_bytes = MIB});
    assert_in_range(l.changes_peak, MIB / 2, MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(pressure__write_buffers_are_shared),
        DISK_CASE(pressure__map_changes_slow_writers),
        DISK_CASE(pressure__map_changes_are_shared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
