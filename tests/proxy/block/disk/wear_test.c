/* What is written for the map of a virtual disk, and for its defragmentation. */
#include "base/counter.h"
#include "proxy/block/disk/usage.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum {
    LEAF_BYTES = NODE_SPOTS * BLOCK_BYTES,
    LEAVES = 8,
    SIZE = LEAVES * LEAF_BYTES,
    ROOTS = 32,
    ROUNDS = 80
};

static void access_block(struct disk *disk, uint32_t root, uint32_t round, bool writes)
{
    uint64_t offset = root * MAP_ROOT_BYTES + (uint64_t)round * 3 * BLOCK_BYTES;
    struct buf_part part = {buf_new(BLOCK_BYTES), 0, BLOCK_BYTES}, *got;
    struct arena arena;
    uint32_t count;

    memset(part.buf->data, 1, BLOCK_BYTES);
    put_u64le(part.buf->data, offset);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (writes) {
        assert_int_equal(disk_write(disk, offset, &part, 1, NULL), 0);
    } else {
        assert_int_equal(disk_read(disk, offset, BLOCK_BYTES, &arena, &got, &count, NULL), 0);
        assert_memory_equal(got->buf->data + got->offset, part.buf->data, BLOCK_BYTES);
        buf_unref(got->buf);
    }
    arena_done(&arena);
    buf_unref(part.buf);
}

/* Returns the bytes of the checkpoint for each write. */
static int64_t write_below_each_root(struct disk *disk, uint32_t round)
{
    for (uint32_t root = 0; root < ROOTS; root++)
        access_block(disk, root, round, true);
    assert_int_equal(disk_pack(disk, false), 0);
    int64_t before = counter_value("disk_drive_write_bytes");
    assert_int_equal(disk_checkpoint(disk, NULL), 0);
    return (counter_value("disk_drive_write_bytes") - before) / ROOTS;
}

static void checkpoint__of_scattered_writes_is_smaller_than_they_are(struct disk_cluster *f)
{
    struct disk_shape shape = {.size = ROOTS * MAP_ROOT_BYTES};
    struct disk_id id = {{1}};
    struct disk *disk;
    int64_t bytes = 0;

    assert_int_equal(disk_create(f->service, &id, &shape, f->soon, NULL), 0);
    assert_int_equal(disk_open(f->service, &id, NULL, 0, f->soon, &disk, NULL), 0);
    disk->cleaner.not_before = f->soon;
    assert_int_equal(disk_zero(disk, 0, shape.size, true, NULL), 0); /* All spots of the nodes are in use. */
    for (uint32_t round = 0; round < 2; round++)
        write_below_each_root(disk, round);
    for (uint32_t round = 2; round < ROUNDS; round++) /* The leaves' patches overflow once. */
        bytes += write_below_each_root(disk, round);
    assert_compare(bytes / (ROUNDS - 2), <, BLOCK_BYTES / 2);
    assert_compare(disk->head.view.stored_blocks, ==, ROOTS * ROUNDS);
    disk_cluster_kill(f);
    assert_int_equal(disk_open(f->service, &id, NULL, 0, f->soon, &disk, NULL), 0);
    assert_true(disk->map.patched);
    for (uint32_t i = 0; i < ROOTS * ROUNDS; i++)
        access_block(disk, i % ROOTS, i / ROOTS, false);
    disk_close(disk);
}

static void fill_disk(struct model *m, struct disk_cluster *f)
{
    model_start(m, f, SIZE, 0);
    m->disk->cleaner.not_before = f->soon;
    for (uint32_t at = 0; at < SIZE; at += MIB)
        model_write(m, at, MIB);
    assert_int_equal(disk_checkpoint(m->disk, NULL), 0);
}

static void patch_all_leaves(struct model *m, uint32_t block)
{
    int64_t patched = counter_value("disk_nodes_patched");

    for (uint32_t at = 0; at < SIZE; at += LEAF_BYTES) {
        model_write(m, at + block * BLOCK_BYTES, BLOCK_BYTES);
        model_zero(m, at + (block + 1) * BLOCK_BYTES, BLOCK_BYTES);
    }
    assert_int_equal(disk_checkpoint(m->disk, NULL), 0);
    assert_compare(counter_value("disk_nodes_patched") - patched, ==, LEAVES);
}

static void patch__keeps_its_base_until_a_clone_is_flattened(struct disk_cluster *f)
{
    struct disk_id snapshot = {{7}};
    struct model m;

    fill_disk(&m, f);
    patch_all_leaves(&m, 0);
    assert_int_equal(clean_once(m.disk, NULL), 0);
    disk_cluster_kill(f);

    struct disk_id parent = m.id;
    struct disk_shape shape = {.size = SIZE, .parent = &parent, .snapshot = &snapshot};
    m.id.bytes[0]++;
    assert_int_equal(disk_snapshot(f->service, &parent, &snapshot, 1, f->soon, NULL), 0);
    assert_int_equal(disk_create(f->service, &m.id, &shape, f->soon, NULL), 0);
    model_open(&m);
    patch_all_leaves(&m, 1);
    model_check_all(&m);
    assert_int_equal(disk_flatten(f->service, &m.id, f->soon, NULL), 0);
    model_check_all(&m);
    model_end(&m);
}

static void scatter_leaf(struct model *m, uint32_t leaf)
{
    for (uint32_t at = 0; at < LEAF_BYTES; at += 16 * BLOCK_BYTES)
        model_write(m, leaf * LEAF_BYTES + at, BLOCK_BYTES);
}

static void defragment__keeps_its_place_over_a_scan_and_a_close(struct disk_cluster *f)
{
    struct model m;

    fill_disk(&m, f);
    assert_int_equal(clean_once(m.disk, NULL), 0);
    m.disk->cleaner.not_before = f->soon;
    for (uint32_t leaf = 0; leaf < LEAVES; leaf++)
        scatter_leaf(&m, leaf);
    m.disk->cleaner.resting = true;
    assert_int_equal(defragment(m.disk, NULL), 0);
    struct defragment_pass pass = m.disk->usage.pass;
    assert_in_range(pass.leaf, 1, LEAVES - 1); /* The budget has run out. */
    m.disk->cleaner.resting = false;
    assert_int_equal(clean_once(m.disk, NULL), 0);
    disk_close(m.disk);
    model_open(&m);
    assert_compare(m.disk->usage.pass.leaf, ==, pass.leaf);
    assert_compare(m.disk->usage.pass.unordered, ==, pass.unordered);
    model_check_all(&m);
    model_end(&m);
}

static uint32_t fullest_room_percent;

static bool uneven_room(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    (void)ctx;
    *ret_total = UINT64_C(1) << 40;
    *ret_room = *ret_total / 100 * (device == 0 ? fullest_room_percent : 50);
    return true;
}

static uint64_t count_defragmented(struct model *m, struct disk_service *s, uint32_t room_percent)
{
    uint64_t before = counter_value("disk_blocks_defragmented");

    fullest_room_percent = room_percent;
    s->o.directory.device_room = uneven_room;
    memset(s->room, 0, sizeof s->room); /* The room is measured again at once. */
    m->disk->cleaner.resting = true;
    assert_int_equal(defragment(m->disk, NULL), 0);
    return counter_value("disk_blocks_defragmented") - before;
}

static void defragment__leaves_each_drive_its_margin(struct disk_cluster *f)
{
    struct model m;

    fill_disk(&m, f);
    assert_int_equal(clean_once(m.disk, NULL), 0);
    m.disk->cleaner.not_before = f->soon;
    for (uint32_t leaf = 0; leaf < LEAVES; leaf++)
        scatter_leaf(&m, leaf);
    assert_compare(count_defragmented(&m, f->service, 9), ==, 0);
    assert_compare(count_defragmented(&m, f->service, 14), ==, 0);
    assert_compare(count_defragmented(&m, f->service, 16), >, 0);
    model_check_all(&m);
    model_end(&m);
}

static void pressure__stores_no_segment_for_each_slow_write(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, SIZE, 1);
    m.disk->cleaner.not_before = f->soon;
    f->service->o.limits.buffers_bytes = BLOCK_BYTES;
    int64_t before = counter_value("disk_drive_write_bytes");
    for (uint32_t i = 0; i < ROUNDS; i++) {
        model_write(&m, (uint64_t)i * BLOCK_BYTES, BLOCK_BYTES);
        pressure_tick(m.disk);
    }
    assert_compare(m.disk->indexes, >, 0);
    assert_compare(counter_value("disk_drive_write_bytes") - before, <, 4 * ROUNDS * BLOCK_BYTES);
    model_end(&m);
}

static void open__reads_compressed_table_pages_at_once(struct disk_cluster *f)
{
    enum { GROUPS = 4, SEGMENTS = GROUPS * GROUP_SEGMENTS };
    struct model m;

    f->limits = (struct disk_limits){.direct_blocks = 1, .table_page_bytes = NODE_UNIT};
    disk_cluster_kill(f);
    model_start(&m, f, MIB, 0);
    m.disk->cleaner.not_before = f->soon;
    for (uint64_t i = 0; i < SEGMENTS; i++)
        model_write(&m, i * BLOCK_BYTES, BLOCK_BYTES);
    assert_int_equal(disk_checkpoint(m.disk, NULL), 0);
    assert_compare(m.disk->bases, >, GROUPS);
    assert_compare(m.disk->base[0].size, <, NODE_UNIT / 2);
    disk_close(m.disk);
    int64_t reads = counter_value("disk_reads_repeated");
    model_open(&m);
    assert_compare(counter_value("disk_reads_repeated") - reads, ==, 2); /* The roots, and the pages. */
    model_check_all(&m);
    model_end(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(checkpoint__of_scattered_writes_is_smaller_than_they_are),
        DISK_CASE(patch__keeps_its_base_until_a_clone_is_flattened),
        DISK_CASE(defragment__leaves_each_drive_its_margin),
        DISK_CASE(defragment__keeps_its_place_over_a_scan_and_a_close),
        DISK_CASE(open__reads_compressed_table_pages_at_once),
        DISK_CASE(pressure__stores_no_segment_for_each_slow_write),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
