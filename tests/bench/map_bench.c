/* tests/bench/map_bench.c - checkpoints of a large, full virtual disk, whose map is made up. Not a test: prints numbers.
 *
 *   map_bench [TIB [SECONDS]]
 *
 * The segment table is that of a disk filled by 1 MiB writes. The blobs do not exist, and neither do most leaves:
 * only evenly spread ones are stored, and the writes go there. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/rng.h"
#include "tests/lib/disk_cluster.h"
#include "tests/lib/test.h"

enum { MIB = 1024 * 1024, RUN_BLOCKS = MIB / BLOCK_BYTES, LEAF_RUNS = NODE_SPOTS / RUN_BLOCKS };
enum { LEAVES = 262144, LEAVES_AT_ONCE = 4096, CHECKPOINTS = 9, WRITES_BETWEEN = 512, DEPTH = 32 };

static uint64_t tib = 16, seconds = 20;

struct bench {
    struct disk_cluster *f;
    struct disk *disk;
    struct rng rng;
    struct buf *data;
    uint64_t leaf_stride, writes, changes_peak;
    int64_t until, slowest;
    struct wait_group writers;
};

static double cpu_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static int64_t now(const struct bench *b)
{
    return env_now(b->f->rows->env);
}

/* --- The made-up map. --- */

static int skip_groups(void *ctx, bool exists, struct head *head, struct error *err)
{
    (void)exists;
    (void)err;
    head->next_group = ((struct disk *)ctx)->next_group;
    return 0;
}

static void make_table(struct disk *disk, uint64_t first, uint64_t segments)
{
    for (uint64_t n = 0; n < segments; n++) {
        struct group_about group = {
            .number = (first + n) / GROUP_SEGMENTS, .epoch = disk->head.epoch, .k = 1};

        put_u64be(group.blob, first + n);
        if (n % GROUP_SEGMENTS == 0)
            assert_int_equal(table_add_group(&disk->table, &group), 0);
        table_expand(&disk->table, table_group(&disk->table, group.number))[n % GROUP_SEGMENTS] =
            (struct segment){.blocks = RUN_BLOCKS,
                             .live = RUN_BLOCKS,
                             .next = RUN_BLOCKS,
                             .k = 1,
                             .state = SEGMENT_SETTLED,
                             .leaf = (uint32_t)(n / LEAF_RUNS)};
        if (n % GROUP_SEGMENTS == GROUP_SEGMENTS - 1)
            group_summarize(table_group(&disk->table, group.number));
    }
}

WAITS static void make_map(struct bench *b)
{
    struct disk *disk = b->disk;
    uint64_t segments = tib * MIB, first = disk->next_group * GROUP_SEGMENTS;

    make_table(disk, first, segments);
    disk->next_group += segments / GROUP_SEGMENTS;
    assert_int_equal(own_head_update(disk, skip_groups, disk, b->f->soon, NULL), 0);
    b->leaf_stride = segments / LEAF_RUNS / LEAVES;
    for (uint64_t i = 0; i < LEAVES; i++) {
        for (uint64_t n = i * b->leaf_stride * LEAF_RUNS; n < (i * b->leaf_stride + 1) * LEAF_RUNS; n++) {
            struct segment *s = table_change(&disk->table, first + n);

            s->live = s->next = 0; /* The checkpoint counts them. */
            assert_int_equal(delta_put(&disk->map.now, n * RUN_BLOCKS, RUN_BLOCKS, place_make(first + n, 0),
                                       b->data->data),
                             0);
        }
        if ((i + 1) % LEAVES_AT_ONCE == 0)
            assert_int_equal(disk_checkpoint(disk, NULL), 0);
    }
}

/* --- Measurements. --- */

WAITS static void write_block(struct bench *b)
{
    uint64_t block =
        rng_below(&b->rng, LEAVES) * b->leaf_stride * NODE_SPOTS + rng_below(&b->rng, NODE_SPOTS);

    assert_int_equal(
        disk_write(b->disk, block * BLOCK_BYTES, &(struct buf_part){b->data, 0, BLOCK_BYTES}, 1, NULL), 0);
}

WAITS static void measure_checkpoints(struct bench *b)
{
    int64_t table = counter_value("disk_table_bytes_written"), wall = 0;
    double cpu = 0;

    for (int round = 0; round < CHECKPOINTS; round++) {
        for (int i = 0; i < WRITES_BETWEEN; i++)
            write_block(b);
        wall -= now(b);
        cpu -= cpu_ms();
        assert_int_equal(disk_checkpoint(b->disk, NULL), 0);
        wall += now(b);
        cpu += cpu_ms();
    }
    printf("checkpoint of %d scattered writes: %.0f KiB of table, %.0f ms of CPU, %.0f ms\n", WRITES_BETWEEN,
           (double)(counter_value("disk_table_bytes_written") - table) / CHECKPOINTS / 1024,
           cpu / CHECKPOINTS, (double)wall / CHECKPOINTS / NS_PER_MS);
}

WAITS static void write_task(void *arg)
{
    struct bench *b = arg;

    for (int64_t begun; (begun = now(b)) < b->until; b->writes++) {
        write_block(b);
        uint64_t changes = b->disk->map.now.bytes + b->disk->map.frozen.bytes;
        b->changes_peak = changes > b->changes_peak ? changes : b->changes_peak;
        b->slowest = now(b) - begun > b->slowest ? now(b) - begun : b->slowest;
    }
    wait_group_done(&b->writers);
}

WAITS static void measure_writes(struct bench *b)
{
    int64_t checkpoints = counter_value("disk_checkpoints"),
            table = counter_value("disk_table_bytes_written");

    b->until = now(b) + (int64_t)seconds * NS_PER_S;
    wait_group_add(&b->writers, DEPTH);
    for (int i = 0; i < DEPTH; i++)
        assert_int_equal(env_spawn(b->f->rows->env, "bench", write_task, b), 0);
    wait_group_wait_shielded(&b->writers);
    printf("random 4 KiB writes: %.0f/s, slowest %.0f ms, %lld checkpoints with %.1f MiB of table, at most "
           "%.1f MiB of changes\n",
           (double)b->writes / (double)seconds, (double)b->slowest / NS_PER_MS,
           (long long)(counter_value("disk_checkpoints") - checkpoints),
           (double)(counter_value("disk_table_bytes_written") - table) / MIB, (double)b->changes_peak / MIB);
}

WAITS static void run(struct disk_cluster *f)
{
    struct disk_id id = {{1}};
    struct bench b = {.f = f, .data = buf_new(BLOCK_BYTES)};

    rng_init(&b.rng, 1, 1);
    rng_fill(&b.rng, b.data->data, BLOCK_BYTES);
    assert_int_equal(disk_create(f->service, &id, &(struct disk_shape){.size = tib << 40}, f->soon, NULL), 0);
    assert_int_equal(disk_open(f->service, &id, NULL, 0, f->soon, &b.disk, NULL), 0);
    make_map(&b);
    f->limits.delta_bytes = DELTA_BYTES / 6; /* So that a short run has several checkpoints. */
    disk_cluster_kill(f);
    int64_t begun = now(&b);
    double cpu = cpu_ms();
    assert_int_equal(disk_open(f->service, &id, NULL, 0, f->soon, &b.disk, NULL), 0);
    printf("open of %llu TiB: %.0f ms, %.0f ms of CPU, table of %.0f MiB in memory\n",
           (unsigned long long)tib, (double)(now(&b) - begun) / NS_PER_MS, cpu_ms() - cpu,
           (double)table_bytes(&b.disk->table) / MIB);
    measure_checkpoints(&b);
    measure_writes(&b);
    disk_cluster_kill(f);
    buf_unref(b.data);
}

int main(int argc, char **argv)
{
    tib = argc > 1 ? strtoull(argv[1], NULL, 10) : tib;
    seconds = argc > 2 ? strtoull(argv[2], NULL, 10) : seconds;
    if (tib == 0 || tib > DISK_SIZE_MAX >> 40 || seconds == 0) {
        fprintf(stderr, "usage: map_bench [TIB [SECONDS]]\n");
        return 2;
    }
    row_cluster_journal_bytes = 16 << 20;
    row_cluster_volume_bytes = 1 << 30;
    log_set_level(LOG_ERROR);
    disk_cluster_run(run);
    return 0;
}
