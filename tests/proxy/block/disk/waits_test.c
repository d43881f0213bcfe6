/* How many reads a client of a virtual disk waits for. */
#include "base/counter.h"
#include "storage/blob/blob_private.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum { LEAF_BYTES = NODE_SPOTS * BLOCK_BYTES, LEAVES = 600, SNAPSHOTS = 40, FETCHES = 30 };
#define LARGE_BYTES (UINT64_C(2) << 40)
#define DISCARD_BYTES (UINT64_C(2) << 30)

static const struct disk_id id = {{1}};

/* The cleaner stays off, because its reads would be counted too. */
static struct disk *open_disk(struct disk_cluster *f)
{
    struct disk *disk;

    assert_int_equal(disk_open(f->service, &id, NULL, 0, f->soon, &disk, NULL), 0);
    disk->cleaner.not_before = f->soon;
    return disk;
}

static struct disk *create_disk(struct disk_cluster *f)
{
    assert_int_equal(disk_create(f->service, &id, &(struct disk_shape){.size = LARGE_BYTES}, f->soon, NULL),
                     0);
    return open_disk(f);
}

static void write_block(struct disk *disk, uint64_t leaf, uint8_t value)
{
    struct buf_part part = {buf_new(BLOCK_BYTES), 0, BLOCK_BYTES};

    memset(part.buf->data, value, BLOCK_BYTES);
    assert_int_equal(disk_write(disk, leaf * LEAF_BYTES, &part, 1, NULL), 0);
    buf_unref(part.buf);
}

static uint8_t read_block(struct disk *disk, uint64_t leaf)
{
    struct buf_part *parts;
    struct arena arena;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(disk_read(disk, leaf * LEAF_BYTES, BLOCK_BYTES, &arena, &parts, &count, NULL), 0);
    uint8_t value = parts[0].buf->data[parts[0].offset];
    buf_unref(parts[0].buf);
    arena_done(&arena);
    return value;
}

static void check_discarded(struct disk *disk)
{
    assert_int_equal(read_block(disk, 0), 1);
    assert_int_equal(read_block(disk, 1), 2);
    for (uint32_t leaf = 2; leaf < LEAVES; leaf++)
        assert_int_equal(read_block(disk, leaf), 0);
}

static void discard__makes_no_client_wait_for_the_old_leaves(struct disk_cluster *f)
{
    struct disk *disk = create_disk(f);

    for (uint32_t leaf = 0; leaf < LEAVES; leaf++)
        write_block(disk, leaf, 1);
    assert_int_equal(disk_checkpoint(disk, NULL), 0);
    disk_close(disk);
    disk_cluster_kill(f);

    int64_t nodes = counter_value("disk_nodes_read");
    disk = open_disk(f);
    for (uint64_t at = MIB; at + DISCARD_BYTES < LARGE_BYTES; at += DISCARD_BYTES)
        assert_int_equal(disk_zero(disk, at, DISCARD_BYTES, false, NULL), 0);
    write_block(disk, 1, 2);
    assert_compare(counter_value("disk_nodes_read") - nodes, ==, 0);
    assert_compare(disk->map.now.bytes, <, MIB);

    assert_true(checkpoint_start(disk));
    while (counter_value("disk_nodes_read") == nodes)
        assert_int_equal(task_yield(), 0);
    disk_close(disk);
    disk = open_disk(f);
    assert_compare(counter_value("disk_nodes_read") - nodes, <, LEAVES);
    check_discarded(disk);

    assert_int_equal(disk_checkpoint(disk, NULL), 0);
    assert_compare(disk->head.view.stored_blocks, ==, 2);
    check_discarded(disk);
    disk_close(disk);
}

static void close__loads_no_snapshots(struct disk_cluster *f)
{
    struct disk *disk = create_disk(f);

    for (uint8_t i = 1; i <= (uint8_t)SNAPSHOTS; i++) {
        write_block(disk, 0, i);
        assert_int_equal(disk_snapshot(f->service, &id, &(struct disk_id){{i}}, 1, f->soon, NULL), 0);
    }
    int64_t reads = counter_value("disk_passages_read");
    disk_close(disk);
    disk = open_disk(f);
    assert_compare(counter_value("disk_passages_read") - reads, <=, SNAPSHOTS);
    assert_int_equal(disk_checkpoint(disk, NULL), 0);
    disk_close(disk);
    for (uint8_t i = 1; i <= (uint8_t)SNAPSHOTS; i++) {
        assert_int_equal(
            disk_open(f->service, &id, &(struct disk_id){{i}}, DISK_READ_ONLY, f->soon, &disk, NULL), 0);
        assert_int_equal(read_block(disk, 0), i);
        disk_close(disk);
    }
}

static void open__reads_few_of_many_indexes(struct disk_cluster *f)
{
    enum { INDEXES = 180, PER_OPEN = 20, OVERWRITTEN = INDEXES };
    struct disk *disk = create_disk(f);
    int64_t reads = 0;

    for (uint32_t i = 0; i < INDEXES; i++) {
        write_block(disk, i, 1);
        write_block(disk, OVERWRITTEN, (uint8_t)i);
        assert_int_equal(disk_pack(disk, false), 0);
        if (i % PER_OPEN != PER_OPEN - 1)
            continue;
        disk_cluster_kill(f);
        reads = -counter_value("disk_reads_repeated") - counter_value("disk_passages_read");
        disk = open_disk(f);
        reads += counter_value("disk_reads_repeated") + counter_value("disk_passages_read");
        assert_compare(disk->indexes, >, i);
        assert_int_equal(read_block(disk, OVERWRITTEN), i);
    }
    for (uint32_t i = 0; i < INDEXES; i++)
        assert_int_equal(read_block(disk, i), 1);
    disk_close(disk);
    assert_compare(reads / 2, <=, 16); /* The last open's. Each is counted twice. */
}

static void close__waits_for_no_checkpoint_of_many_roots(struct disk_cluster *f)
{
    struct disk *disk = create_disk(f);

    for (uint64_t root = 0; root < FETCHES; root++)
        write_block(disk, root * NODE_SPOTS, 1);
    assert_false(checkpoint_may_delay_close(disk, disk->map.now.count));
    assert_int_equal(disk_checkpoint(disk, NULL), 0);
    for (uint64_t leaf = 0; leaf < FETCHES; leaf++)
        write_block(disk, leaf, 1);
    assert_true(checkpoint_may_delay_close(disk, disk->map.now.count));
    disk->indexes += 4 * INDEXES_MAX; /* As after many writes beside the checkpoint of a large discard. */
    assert_false(checkpoint_may_delay_close(disk, LARGE_BYTES / LEAF_BYTES));
    disk->indexes -= 4 * INDEXES_MAX;
    disk_close(disk);
}

static bool say_yes(void *ctx, uint16_t device)
{
    (void)ctx;
    (void)device;
    return true;
}

/* Each drive in turn refuses its share of equal fetches. Returns the largest share. */
static uint32_t count_busiest_share(struct disk_cluster *f, const struct blob_ref *blob, bool hard_disks,
                                    int64_t usual_ms)
{
    struct blob_directory directory = f->service->o.directory;
    struct blob_fetch fetch[FETCHES];
    uint32_t most = 0;

    directory.device_up = say_yes;
    directory.hard_disk = hard_disks ? say_yes : NULL;
    struct blob_client *client = blob_client_new(f->rows->rpc, &f->rows->hlc, &directory);
    for (uint32_t drive = 0; drive < ring_device_end(f->rows->ring); drive++) {
        uint32_t refused = 0;

        for (uint32_t i = 0; i < FETCHES; i++)
            fetch[i] = (struct blob_fetch){.blob = *blob, .size = BLOCK_BYTES};
        client->fetch_ns[FLOW_INTERACTIVE] = usual_ms * NS_PER_MS;
        client->fetch_ns[FLOW_BULK] = NS_PER_S; /* No answer is late. */
        f->rows->device[drive]->state = DEVICE_FAILED;
        blob_fetch(client, fetch, FETCHES, f->soon);
        f->rows->device[drive]->state = DEVICE_IN_SERVICE;
        for (uint32_t i = 0; i < FETCHES; i++) {
            refused += fetch[i].code != 0 && fetch[i].code != -ENOENT;
            buf_unref(fetch[i].part.buf);
        }
        most = refused > most ? refused : most;
    }
    blob_client_free(client);
    return most;
}

static void fetch__spreads_over_hard_disks_and_busy_drives_only(struct disk_cluster *f)
{
    struct disk *disk = create_disk(f);
    struct blob_ref blob;

    write_block(disk, 0, 1);
    assert_int_equal(disk_pack(disk, false), 0);
    assert_int_equal(table_blob(&disk->table, &f->service->o.directory, disk->index[0].segment, &blob), 0);
    disk_close(disk);
    task_set_class(FLOW_BULK);
    assert_compare(count_busiest_share(f, &blob, false, 1), ==, FETCHES);
    assert_compare(count_busiest_share(f, &blob, false, 8), ==, FETCHES / 3);
    assert_compare(count_busiest_share(f, &blob, true, 1), ==, FETCHES / 3);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(discard__makes_no_client_wait_for_the_old_leaves),
        DISK_CASE(open__reads_few_of_many_indexes),
        DISK_CASE(close__loads_no_snapshots),
        DISK_CASE(close__waits_for_no_checkpoint_of_many_roots),
        DISK_CASE(fetch__spreads_over_hard_disks_and_busy_drives_only),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
