/* tests/bench/disk_bench.c - virtual disks in one process: rate and CPU of the cases of fio's job files, without NBD.
 * Not a test: prints numbers.
 *
 *   disk_bench [POLICY [SIZE_MIB [SECONDS [CASE...]]]]    POLICY: replicated-3 or ec-4-2 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/rng.h"
#include "tests/bench/cpu_time.h"
#include "tests/lib/disk_cluster.h"

struct workload {
    const char *name;
    bool        write, random;
    uint32_t    bytes, depth;
};

static const struct workload workloads[] = {
    { "fill", true, false, 1 << 20, 8 },        { "randread32", false, true, 4096, 32 }, { "randread1", false, true, 4096, 1 },
    { "seqread", false, false, 1 << 20, 8 },    { "randwrite32", true, true, 4096, 32 }, { "randwrite1", true, true, 4096, 1 },
    { "seqwrite", true, false, 1 << 20, 8 },    { "write64k", true, true, 65536, 16 },   { "randread32", false, true, 4096, 32 },
    { "seqread", false, false, 1 << 20, 8 },
};

static struct {
    uint16_t policy;
    uint64_t size;
    int64_t  seconds;
    char   **cases;
    int      case_count;
} options = { 0, UINT64_C(1) << 30, 5, NULL, 0 };

struct bench {
    struct disk           *disk;
    struct env            *env;
    const struct workload *w;
    struct buf            *data;
    struct rng             rng;
    uint64_t               next, ops, failed;
    int64_t                until, latency;
    uint32_t               running;
};

WAITS static int one(struct bench *b, uint64_t offset, struct arena *arena)
{
    struct buf_part *parts, part = { b->data, 0, b->w->bytes };
    uint32_t         count;
    int              rc;

    if (b->w->write)
        return disk_write(b->disk, offset, &part, 1, NULL);
    rc = disk_read(b->disk, offset, b->w->bytes, arena, &parts, &count, NULL);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        buf_unref(parts[i].buf);
    return rc;
}

static void worker(void *arg)
{
    struct bench *b = arg;
    struct arena  arena;
    uint64_t      places = options.size / b->w->bytes;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (env_now(b->env) < b->until && (strcmp(b->w->name, "fill") != 0 || b->next < places)) {
        uint64_t at = b->w->random ? rng_below(&b->rng, places) : b->next++ % places;
        int64_t  begun = env_now(b->env);

        b->failed += one(b, at * b->w->bytes, &arena) != 0;
        b->latency += env_now(b->env) - begun;
        b->ops++;
        arena_reset(&arena);
    }
    arena_done(&arena);
    b->running--;
}

static void run_one(struct disk_cluster *f, struct bench *b)
{
    int64_t begun = env_now(b->env), batches = counter_value("disk_batches");
    double  cpu = cpu_s(), wall;

    b->next = b->ops = b->failed = 0;
    b->latency = 0;
    b->until = strcmp(b->w->name, "fill") ? begun + options.seconds * NS_PER_S : INT64_MAX;
    b->running = b->w->depth;
    rng_fill(&b->rng, b->data->data, b->w->bytes);
    for (uint32_t i = 0; i < b->w->depth; i++)
        env_spawn(f->rows->env, "bench", worker, b);
    while (b->running > 0)
        task_sleep(NS_PER_MS);
    wall = (double)(env_now(b->env) - begun) / 1e9;
    cpu = cpu_s() - cpu;
    printf("%-12s %8.0f op/s %7.1f MB/s  %7.1f us CPU/op  %8.1f us/op  failed %llu  writes a batch %.1f\n", b->w->name,
           (double)b->ops / wall, (double)b->ops * b->w->bytes / wall / 1e6, cpu * 1e6 / (double)b->ops,
           (double)b->latency / 1e3 / (double)b->ops, (unsigned long long)b->failed,
           b->w->write ? (double)b->ops / (double)(counter_value("disk_batches") - batches) : 0);
    fflush(stdout);
}

static bool wanted(const char *name)
{
    for (int i = 0; i < options.case_count; i++)
        if (!strcmp(options.cases[i], name))
            return true;
    return options.case_count == 0;
}

static void run(struct disk_cluster *f)
{
    struct disk_shape shape = { .size = options.size, .policy = options.policy };
    struct disk_id    id = { { 1 } };
    struct bench      b = { .env = f->rows->env, .data = buf_new(1 << 20) };

    f->soon = INT64_MAX;
    rng_init(&b.rng, 1, 1);
    if (disk_create(f->service, &id, &shape, f->soon, NULL) || disk_open(f->service, &id, NULL, 0, f->soon, &b.disk, NULL)) {
        fprintf(stderr, "disk_bench: the disk can't be made\n");
        return;
    }
    for (size_t i = 0; i < sizeof workloads / sizeof *workloads; i++)
        if (wanted(workloads[i].name)) {
            b.w = &workloads[i];
            run_one(f, &b);
        }
    disk_close(b.disk);
    buf_unref(b.data);
}

int main(int argc, char **argv)
{
    options.policy = argc > 1 && !strcmp(argv[1], "ec-4-2");
    if (argc > 2)
        options.size = strtoull(argv[2], NULL, 10) << 20;
    if (argc > 3)
        options.seconds = atoi(argv[3]);
    options.cases = argv + 4;
    options.case_count = argc > 4 ? argc - 4 : 0;
    row_cluster_journal_bytes = 16 << 20;
    row_cluster_volume_bytes = 1 << 30;
    log_set_level(LOG_WARN);
    disk_cluster_run(run);
    return 0;
}
