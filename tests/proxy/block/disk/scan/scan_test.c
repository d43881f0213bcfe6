/* The cleaner's reads follow what changed: each case is counted at two sizes, ten times apart. */
#include "base/counter.h"
#include "proxy/block/disk/scan/scan.h"
#include "proxy/block/disk/usage.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum {
    LEAF_BYTES = NODE_SPOTS * BLOCK_BYTES,
    RUN_BLOCKS = 8, /* The data of each leaf. */
    SMALL_LEAVES = 40,
    LARGE_LEAVES = 10 * SMALL_LEAVES,
    FEW_SNAPSHOTS = 5,
    MANY_SNAPSHOTS = 10 * FEW_SNAPSHOTS
};

struct volume {
    struct disk_cluster *f;
    struct disk_id id;
    struct disk *disk;
    uint32_t leaves;
};

/* Only maintain() cleans, so that the counts repeat. */
static void open_volume(struct volume *v)
{
    struct disk *disk;

    assert_int_equal(disk_open(v->f->service, &v->id, NULL, 0, v->f->soon, &disk, NULL), 0);
    disk->cleaner.not_before = v->f->soon;
    v->disk = disk;
}

static void write_leaf(struct volume *v, uint64_t leaf, uint32_t blocks, uint8_t value)
{
    struct buf_part part = {buf_new(blocks * BLOCK_BYTES), 0, blocks * BLOCK_BYTES};

    memset(part.buf->data, value, part.size);
    assert_int_equal(disk_write(v->disk, leaf * LEAF_BYTES, &part, 1, NULL), 0);
    buf_unref(part.buf);
}

static uint8_t read_last_block(struct disk *disk, uint64_t leaf)
{
    struct buf_part *parts;
    struct arena arena;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(disk_read(disk, leaf * LEAF_BYTES + (RUN_BLOCKS - 1) * BLOCK_BYTES, BLOCK_BYTES, &arena,
                               &parts, &count, NULL),
                     0);
    uint8_t value = parts[0].buf->data[parts[0].offset];
    buf_unref(parts[0].buf);
    arena_done(&arena);
    return value;
}

static struct disk_usage read_usage(const struct volume *v)
{
    struct disk_usage usage;

    assert_int_equal(disk_usage(v->f->service, &v->id, v->f->soon, &usage, NULL), 0);
    return usage;
}

/* Returns the nodes that scans looked at. Afterwards the volume must need no more work. */
static int64_t maintain(struct volume *v)
{
    int64_t nodes = counter_value("disk_nodes_scanned");

    v->disk = disk_close(v->disk);
    if (read_usage(v).due)
        assert_int_equal(disk_maintain(v->f->service, &v->id, read_usage(v).epoch, v->f->soon, NULL), 0);
    assert_false(read_usage(v).due);
    return counter_value("disk_nodes_scanned") - nodes;
}

static int64_t force_scan(struct volume *v)
{
    assert_int_equal(head_note_release(v->f->service, &v->disk->shard, v->f->soon, NULL), 0);
    return maintain(v);
}

static struct volume fill(struct disk_cluster *f, uint32_t leaves, bool direct)
{
    static uint8_t number;
    struct volume v = {.f = f, .id = {{++number}}, .leaves = leaves};

    f->soon = env_now(f->service->env) + 60 * NS_PER_S;
    disk_service_free(f->service);
    f->limits = (struct disk_limits){.dead_blocks = 32, .direct_blocks = direct ? RUN_BLOCKS : 0};
    f->service = disk_cluster_service(f);
    assert_int_equal(
        disk_create(f->service, &v.id, &(struct disk_shape){.size = UINT64_C(16) << 40}, f->soon, NULL), 0);
    open_volume(&v);
    for (uint32_t leaf = 0; leaf < leaves; leaf++)
        write_leaf(&v, leaf, RUN_BLOCKS, 1);
    assert_int_equal(disk_checkpoint(v.disk, NULL), 0);
    maintain(&v);
    open_volume(&v);
    return v;
}

static void take_snapshot(const struct volume *v, uint8_t number)
{
    assert_int_equal(disk_snapshot(v->f->service, &v->id, &(struct disk_id){{number}}, 1, v->f->soon, NULL),
                     0);
}

static void delete_snapshot(const struct volume *v, uint8_t number)
{
    assert_int_equal(
        disk_snapshot_delete(v->f->service, &v->id, &(struct disk_id){{number}}, v->f->soon, NULL), 0);
}

static void check_untouched(struct volume *v, uint32_t first)
{
    open_volume(v);
    for (uint32_t leaf = first; leaf < v->leaves; leaf++)
        assert_int_equal(read_last_block(v->disk, leaf), 1);
    disk_close(v->disk);
}

static void scan__does_not_follow_a_crash_or_a_small_snapshot(struct disk_cluster *f)
{
    for (uint32_t leaves = SMALL_LEAVES; leaves <= LARGE_LEAVES; leaves *= 10) {
        struct volume v = fill(f, leaves, false);
        int64_t scans = counter_value("disk_scans");

        take_snapshot(&v, 1);
        write_leaf(&v, 0, 1, 2);
        take_snapshot(&v, 2);
        write_leaf(&v, 1, 1, 2);
        disk_cluster_kill(f);
        v.disk = NULL;
        int64_t released = counter_value("disk_segments_released");
        assert_compare(maintain(&v), ==, 0);
        assert_compare(counter_value("disk_segments_released"), >, released); /* The dead writer's names. */
        delete_snapshot(&v, 1);
        assert_false(read_usage(&v).due);
        assert_compare(counter_value("disk_scans"), ==, scans);
        check_untouched(&v, 0);
    }
}

static int64_t count_after_changes(struct disk_cluster *f, uint32_t leaves, bool direct)
{
    struct volume v = fill(f, leaves, direct);

    take_snapshot(&v, 1);
    for (uint8_t i = 0; i < 20; i++)
        write_leaf(&v, 0, 2, i);
    assert_int_equal(disk_checkpoint(v.disk, NULL), 0);
    assert_int_equal(disk_zero(v.disk, LEAF_BYTES, BLOCK_BYTES, false, NULL), 0);
    int64_t nodes = force_scan(&v);
    assert_compare(read_usage(&v).needed_bytes, >=, (leaves - 1) * RUN_BLOCKS * BLOCK_BYTES);
    check_untouched(&v, 0);
    return nodes;
}

static void scan__reads_only_the_leaves_near_changes(struct disk_cluster *f)
{
    for (int direct = 0; direct < 2; direct++) {
        int64_t small = count_after_changes(f, SMALL_LEAVES, direct);

        assert_in_range(small, 1, SMALL_LEAVES / 4);
        assert_compare(count_after_changes(f, LARGE_LEAVES, direct), <=, small);
    }
}

static void scan__reads_no_patch_whose_base_stays_anyway(struct disk_cluster *f)
{
    struct volume v = fill(f, LARGE_LEAVES, false);
    uint64_t ref;

    for (uint32_t leaf = 0; leaf < LARGE_LEAVES; leaf++)
        write_leaf(&v, leaf, RUN_BLOCKS, 1);
    assert_int_equal(disk_pack(v.disk, false), 0);
    f->service->o.limits.indexes = 0; /* Then even the smallest leaves are patched. */
    assert_int_equal(disk_checkpoint(v.disk, NULL), 0);
    f->service->o.limits.indexes = INDEXES_MAX;
    assert_int_equal(map_ref(v.disk, 1, true, &ref, NULL), 0);
    assert_true(node_ref_is_patch(ref));
    assert_compare(force_scan(&v), <, SMALL_LEAVES / 4);
    check_untouched(&v, 0);
}

static int drop_charges(void *ctx, bool exists, struct head *head, struct error *err)
{
    (void)ctx;
    (void)exists;
    (void)err;
    head->retained_known = false;
    head->released = 0;
    return 0;
}

static void scan__follows_the_deletion_that_frees_much(struct disk_cluster *f)
{
    for (int earlier_release = 0; earlier_release < 2; earlier_release++) {
        struct volume v = fill(f, SMALL_LEAVES, true);
        const uint64_t half = SMALL_LEAVES / 2 * RUN_BLOCKS * BLOCK_BYTES;

        take_snapshot(&v, 1);
        disk_close(v.disk);
        int64_t opens = counter_value("disk_opens");
        take_snapshot(&v, 2);
        assert_compare(counter_value("disk_opens"), ==, opens);
        open_volume(&v);
        assert_int_equal(disk_zero(v.disk, 0, SMALL_LEAVES / 2 * LEAF_BYTES, false, NULL), 0);
        maintain(&v);
        delete_snapshot(&v, 1);
        assert_false(read_usage(&v).due);
        assert_compare(read_usage(&v).snapshot_bytes, >=, half);

        int64_t cleared = counter_value("disk_segments_cleared");
        open_volume(&v);
        delete_snapshot(&v, 2);
        if (earlier_release)
            assert_int_equal(own_head_update(v.disk, drop_charges, NULL, f->soon, NULL), 0);
        assert_compare(maintain(&v), <, SMALL_LEAVES);
        assert_compare(counter_value("disk_segments_cleared") - cleared, >=, SMALL_LEAVES / 2);
        assert_compare(read_usage(&v).snapshot_bytes, ==, 0);
        check_untouched(&v, SMALL_LEAVES / 2);
    }
}

/* Returns the reads of roots, table pages and indexes. */
static int64_t count_with_snapshots(struct disk_cluster *f, uint8_t snapshots)
{
    struct volume v = fill(f, SMALL_LEAVES, false);

    for (uint8_t i = 1; i <= snapshots; i++) {
        write_leaf(&v, 0, RUN_BLOCKS, i);
        assert_int_equal(disk_checkpoint(v.disk, NULL), 0);
        take_snapshot(&v, i);
    }
    int64_t reads = counter_value("disk_passages_read");
    assert_compare(force_scan(&v), <=, SMALL_LEAVES + 4 * snapshots);
    assert_compare(counter_value("disk_passages_read") - reads, <, 2 * snapshots); /* Roots, and no tables. */

    reads = counter_value("disk_passages_read");
    open_volume(&v);
    write_leaf(&v, 0, 1, 0);
    assert_int_equal(disk_checkpoint(v.disk, NULL), 0);
    take_snapshot(&v, 0);
    delete_snapshot(&v, 1);
    v.disk = disk_close(v.disk);
    assert_int_equal(disk_revert(f->service, &v.id, &(struct disk_id){{2}}, f->soon, NULL), 0);
    reads = counter_value("disk_passages_read") - reads;

    maintain(&v);
    for (uint8_t i = 2; i <= snapshots; i++) {
        assert_int_equal(
            disk_open(f->service, &v.id, &(struct disk_id){{i}}, DISK_READ_ONLY, f->soon, &v.disk, NULL), 0);
        assert_int_equal(read_last_block(v.disk, 0), i);
        disk_close(v.disk);
    }
    check_untouched(&v, 1);
    return reads;
}

static void snapshots__cost_clients_and_checkpoints_no_reads(struct disk_cluster *f)
{
    int64_t few = count_with_snapshots(f, FEW_SNAPSHOTS);

    assert_compare(count_with_snapshots(f, MANY_SNAPSHOTS), <=, few);
}

static struct disk_id snapshot_id(uint32_t number)
{
    return (struct disk_id){{(uint8_t)number, (uint8_t)(number >> 8), 1}};
}

static void add_snapshot(const struct volume *v, uint32_t number)
{
    struct disk_id id = snapshot_id(number);

    v->f->soon = env_now(v->f->service->env) + 60 * NS_PER_S;
    assert_int_equal(disk_snapshot(v->f->service, &v->id, &id, 1, v->f->soon, NULL), 0);
}

static void run_scan(struct scan *scan)
{
    struct disk *disk = scan->disk;

    assert_int_equal(credit_take(&disk->checkpoint_lock, 1, TASK_FOREVER), 0);
    assert_int_equal(credit_take(&disk->clean_lock, 1, TASK_FOREVER), 0);
    assert_int_equal(scan_run(scan, NULL), 0);
    credit_give(&disk->clean_lock, 1);
    credit_give(&disk->checkpoint_lock, 1);
}

static int ignore_segment(void *ctx, const struct group_about *group, const struct blob_ref *segment)
{
    (void)ctx;
    (void)group;
    (void)segment;
    return 0;
}

static void scan__costs_each_snapshot_only_its_own_changes(struct disk_cluster *f)
{
    enum { WRITES = 2 };
    struct volume v = fill(f, 1, false);
    struct rng rng;

    rng_init(&rng, 1, 1);
    v.disk->cleaner.not_before = TASK_FOREVER;
    for (uint32_t count = 1; count <= 500; count++) {
        for (int i = 0; i < WRITES; i++)
            write_leaf(&v, rng_below(&rng, map_leaves(disk_size(v.disk))), 1, 1);
        if (count % 150 == 10)
            assert_int_equal(disk_zero(v.disk, 0, disk_size(v.disk) / 8, true, NULL), 0);
        add_snapshot(&v, count);
        if (count != 20 && count != 200 && count != 500)
            continue;
        struct scan scan = {.disk = v.disk};
        int64_t reads = counter_value("disk_passages_read"), nodes = counter_value("disk_nodes_scanned");
        int64_t leaves = counter_value("disk_leaves_scanned");
        run_scan(&scan);
        scan_done(&scan);
        assert_compare(counter_value("disk_passages_read") - reads, <, 2 * count);
        assert_compare(counter_value("disk_nodes_scanned") - nodes, <, 3 * WRITES * count);
        assert_in_range(counter_value("disk_leaves_scanned") - leaves, 1, 4 * WRITES * count);

        reads = counter_value("disk_passages_read");
        assert_int_equal(needs_each(f->service, &v.id, ignore_segment, NULL), 0);
        assert_compare(counter_value("disk_passages_read") - reads, <, 4 * count);
    }
    disk_close(v.disk);
}

/* After a revert, a block may be charged to another of the snapshots that need it. */
static void compare_with_full_scan(struct disk *disk, bool reverted)
{
    struct retained charges[2] = {0};
    struct scan quick = {.disk = disk, .retained = &charges[0]};
    struct scan full = {.disk = disk, .kind = SCAN_EVERYTHING, .retained = &charges[1]};

    run_scan(&quick);
    run_scan(&full);
    for (uint32_t i = 0; i < quick.count * GROUP_SEGMENTS; i++) {
        const struct scan_group *g = quick.group[i / GROUP_SEGMENTS];
        const struct scan_segment *q = &g->segment[i % GROUP_SEGMENTS];
        const struct scan_segment *all = &scan_find(&full, &g->key)->segment[i % GROUP_SEGMENTS];

        assert_int_equal(scan_needed(q), scan_needed(all));
        if (q->needed)
            assert_memory_equal(q->needed, all->needed, (q->blocks + 7) / 8);
    }
    assert_int_equal(charges[0].count, charges[1].count);
    for (const struct retained_charge *a = charges[0].charge; a < charges[0].charge + charges[0].count; a++)
        for (const struct retained_charge *b = charges[1].charge; b < charges[1].charge + charges[1].count;
             b++)
            if (memcmp(&a->snapshot, &b->snapshot, sizeof a->snapshot) == 0 && !reverted)
                assert_int_equal(a->blocks, b->blocks);
    free(charges[0].charge);
    free(charges[1].charge);
    scan_done(&quick);
    scan_done(&full);
}

static void change_at_random(struct volume *v, struct rng *rng)
{
    uint64_t leaf = rng_below(rng, 4) + rng_below(rng, 2) * (NODE_SPOTS - 2);
    uint64_t zeroed[] = {BLOCK_BYTES, LEAF_BYTES + 2 * BLOCK_BYTES, 2 * MAP_ROOT_BYTES};

    if (rng_chance(rng, 1, 5))
        assert_int_equal(
            disk_zero(v->disk, leaf * LEAF_BYTES, zeroed[rng_below(rng, 3)], rng_chance(rng, 1, 2), NULL), 0);
    else
        write_leaf(v, leaf, (uint32_t)rng_between(rng, 1, RUN_BLOCKS), 1);
    if (rng_chance(rng, 1, 4))
        assert_int_equal(disk_pack(v->disk, false), 0);
    if (rng_chance(rng, 1, 30))
        assert_int_equal(disk_checkpoint(v->disk, NULL), 0);
}

static void scan__of_a_series_marks_exactly_what_its_snapshots_need(struct disk_cluster *f)
{
    for (uint32_t seed = 1; seed <= 3; seed++) {
        struct volume v = fill(f, 4, true);
        struct rng rng;

        rng_init(&rng, seed, 1);
        f->service->o.limits.dead_blocks = DEAD_BLOCKS; /* So no segment is left out. */
        for (uint32_t count = 1; count <= 60; count++) {
            for (uint64_t n = rng_below(&rng, 5); n > 0; n--)
                change_at_random(&v, &rng);
            add_snapshot(&v, count);
            if (count % 30 == 0)
                compare_with_full_scan(v.disk, count > 30);
            if (count < 30 || count % 7)
                continue;
            struct disk_id earlier = snapshot_id(count - (uint32_t)rng_between(&rng, 1, 6));
            disk_close(v.disk);
            assert_int_equal(disk_revert(f->service, &v.id, &earlier, f->soon, NULL), 0);
            open_volume(&v);
        }
        disk_close(v.disk);
    }
}

/* The second round cleans the bundle that the first has made. */
static void scan__reads_only_the_leaves_of_an_old_segment(struct disk_cluster *f)
{
    enum { OLD_LEAVES = 16, OLD_BLOCKS = 128, DISCARDED = 7, ROUNDS = 2, YOUNG_BLOCKS = 1000 };

    for (uint32_t leaves = YOUNG_BLOCKS / 10; leaves <= YOUNG_BLOCKS; leaves *= 10) {
        struct volume v = fill(f, 0, false);

        f->service->o.limits.direct_blocks = OLD_BLOCKS + 1;
        v.leaves = OLD_LEAVES;
        for (uint32_t leaf = 0; leaf < OLD_LEAVES; leaf++)
            write_leaf(&v, leaf, OLD_BLOCKS, 1);
        assert_int_equal(disk_pack(v.disk, false), 0);
        for (uint32_t leaf = 0; leaf < leaves; leaf++)
            write_leaf(&v, OLD_LEAVES + leaf, YOUNG_BLOCKS / leaves, 1);
        for (uint64_t round = 1; round <= ROUNDS; round++) {
            assert_int_equal(disk_zero(v.disk, 0, round * DISCARDED * LEAF_BYTES, false, NULL), 0);
            assert_int_equal(disk_checkpoint(v.disk, NULL), 0);
            assert_in_range(force_scan(&v), 1, 2 * OLD_LEAVES);
            assert_compare(read_usage(&v).reclaimable_bytes, <, 2 * OLD_BLOCKS * BLOCK_BYTES);
            open_volume(&v);
        }
        disk_close(v.disk);
        check_untouched(&v, ROUNDS * DISCARDED);
    }
}

static void scan__trusts_no_index_that_lacks_a_block(void **state)
{
    static const uint8_t sums[2 * sizeof(uint32_t)];
    uint8_t leaves = 0;
    struct scan_reach reach = {.leaves = &leaves, .leaf_count = 8};
    struct text records = {.limit = BLOCK_BYTES};

    (void)state;
    record_put_at(&records, NODE_SPOTS - 1, 2, place_make(GROUP_SEGMENTS, 0), sums);
    record_put_at(&records, 3 * NODE_SPOTS, 1, place_make(GROUP_SEGMENTS + 1, 2), sums);
    assert_true(scan_reach_records(&reach, GROUP_SEGMENTS, 2, text_slice(&records)));
    assert_int_equal(leaves, 3);
    assert_false(scan_reach_records(&reach, GROUP_SEGMENTS, 3, text_slice(&records)));
    assert_false(scan_reach_records(&reach, GROUP_SEGMENTS, 1, text_slice(&records)));
    text_done(&records);
}

static void scan__reads_no_leaf_after_a_whole_discard(struct disk_cluster *f)
{
    for (uint32_t leaves = SMALL_LEAVES; leaves <= LARGE_LEAVES; leaves *= 10) {
        struct volume v = fill(f, leaves, false);
        int64_t nodes = counter_value("disk_nodes_scanned"), cleared = counter_value("disk_segments_cleared");

        assert_int_equal(disk_zero(v.disk, 0, (uint64_t)leaves * LEAF_BYTES, false, NULL), 0);
        assert_int_equal(clean_once(v.disk, NULL), 0);
        assert_compare(counter_value("disk_nodes_scanned") - nodes, <=, 2);
        assert_compare(counter_value("disk_segments_cleared"), >, cleared);
        disk_close(v.disk);
    }
}

static void scan__of_a_deleted_parent_follows_the_deletion_of_a_clones_snapshot(struct disk_cluster *f)
{
    struct volume parent = fill(f, SMALL_LEAVES, false), clone = {.f = f, .id = {{0, 1}}};
    struct disk_shape shape = {
        .size = disk_size(parent.disk), .parent = &parent.id, .snapshot = &(struct disk_id){{1}}};
    const uint64_t data = SMALL_LEAVES * RUN_BLOCKS * BLOCK_BYTES;

    take_snapshot(&parent, 1);
    parent.disk = disk_close(parent.disk);
    assert_int_equal(disk_create(f->service, &clone.id, &shape, f->soon, NULL), 0);
    assert_int_equal(disk_delete(f->service, &parent.id, f->soon, NULL), 0);
    take_snapshot(&clone, 2);
    open_volume(&clone);
    for (uint32_t leaf = 1; leaf < SMALL_LEAVES; leaf++)
        write_leaf(&clone, leaf, RUN_BLOCKS, 2);
    maintain(&clone);
    maintain(&parent);
    assert_compare(read_usage(&parent).needed_bytes, >=, data);
    delete_snapshot(&clone, 2);
    maintain(&parent);
    assert_compare(read_usage(&parent).needed_bytes, <, data / 4);
}

static void scan__holds_up_no_writer(struct disk_cluster *f)
{
    struct volume v = fill(f, SMALL_LEAVES, false);
    int64_t throttled = counter_value("disk_writes_throttled");
    uint32_t phase = reader_enter(v.disk); /* The scan waits for this read. */

    v.disk->cleaner.not_before = 0;
    for (uint32_t leaf = 0; leaf < SMALL_LEAVES; leaf++) {
        write_leaf(&v, leaf, RUN_BLOCKS, 1);
        clean_if_due(v.disk);
    }
    assert_true(v.disk->cleaning);
    assert_compare(counter_value("disk_writes_throttled"), ==, throttled);
    reader_leave(v.disk, phase);
    disk_close(v.disk);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(scan__does_not_follow_a_crash_or_a_small_snapshot),
        DISK_CASE(scan__reads_only_the_leaves_near_changes),
        DISK_CASE(scan__follows_the_deletion_that_frees_much),
        DISK_CASE(snapshots__cost_clients_and_checkpoints_no_reads),
        DISK_CASE(scan__reads_no_patch_whose_base_stays_anyway),
        DISK_CASE(scan__reads_no_leaf_after_a_whole_discard),
        DISK_CASE(scan__of_a_deleted_parent_follows_the_deletion_of_a_clones_snapshot),
        DISK_CASE(scan__costs_each_snapshot_only_its_own_changes),
        DISK_CASE(scan__of_a_series_marks_exactly_what_its_snapshots_need),
        DISK_CASE(scan__reads_only_the_leaves_of_an_old_segment),
        cmocka_unit_test(scan__trusts_no_index_that_lacks_a_block),
        DISK_CASE(scan__holds_up_no_writer),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
