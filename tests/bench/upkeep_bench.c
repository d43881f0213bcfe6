/* tests/bench/upkeep_bench.c - what the background work of volumes costs, at two sizes that are ten times apart.
 *
 *   upkeep_bench [CASE]...
 *
 * The real code runs on three simulated machines with two hard disks each, so counts and times repeat exactly.
 * Times leave out the CPU. Prints a Markdown table. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/private.h"
#include "tools/sim/cluster.h"
#include "tools/sim/meter.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

enum { DRIVES = 6, MACHINES = 3, HARD_DISK = 0, TEN_GBIT = 2, REPLICATED = 0, ERASURE_CODED = 1 };
enum { DEPTH = 32, START_S = 5, QUIET_S = 25, STEP_S = 36000, SAMPLE_MS = 20, FILL_BYTES = 256 * 1024 };

struct bench;
typedef int (*step_fn)(struct bench *b);

/* Requests at random offsets, or in order if 'stride' is set. */
struct load {
    uint64_t count, stride;
    uint32_t bytes, depth, pause_ms;
    bool reads;
};

struct bench {
    struct cluster cluster;
    char size_text[32];
    struct disk_shape shape;
    struct disk_limits limits;
    struct disk *disk;
    struct load load;
    uint64_t begun, memory_peak;
    uint32_t snapshots, segment_blocks;
    struct wait_group requests;
    step_fn step;
    int rc;
    bool done;
};

static const struct disk_id volume = {{1}};

/* --- Steps, which run in a task of the first node. --- */

static struct life *life_of(const struct bench *b)
{
    return b->cluster.node[1].life;
}

static int64_t deadline_of(const struct bench *b)
{
    return b->cluster.sim.now + STEP_S * NS_PER_S;
}

WAITS static int open_volume(struct bench *b)
{
    return disk_open(life_of(b)->disks, &volume, NULL, 0, deadline_of(b), &b->disk, NULL);
}

WAITS static int create_volume(struct bench *b)
{
    int rc = disk_create(life_of(b)->disks, &volume, &b->shape, deadline_of(b), NULL);

    return rc ? rc : open_volume(b);
}

WAITS static int close_volume(struct bench *b)
{
    b->disk = disk_close(b->disk);
    return 0;
}

WAITS static int reopen_volume(struct bench *b)
{
    close_volume(b);
    return open_volume(b);
}

WAITS static int checkpoint_volume(struct bench *b)
{
    return disk_checkpoint(b->disk, NULL);
}

WAITS static int allocate_volume(struct bench *b)
{
    return disk_zero(b->disk, 0, b->shape.size, true, NULL);
}

WAITS static int discard_and_reopen(struct bench *b)
{
    int rc = disk_zero(b->disk, 0, b->shape.size, false, NULL);

    return rc ? rc : reopen_volume(b);
}

static struct disk_id name_snapshot(uint32_t number)
{
    struct disk_id id = {{2}};

    put_u32be(id.bytes + 1, number);
    return id;
}

WAITS static int make_snapshot(struct bench *b)
{
    struct disk_id id = name_snapshot(++b->snapshots);

    return disk_snapshot(life_of(b)->disks, &volume, &id, 1, deadline_of(b), NULL);
}

WAITS static int delete_first_snapshot(struct bench *b)
{
    struct disk_id id = name_snapshot(1);

    return disk_snapshot_delete(life_of(b)->disks, &volume, &id, deadline_of(b), NULL);
}

WAITS static int read_at(struct bench *b, uint64_t offset)
{
    struct buf_part *parts;
    struct arena arena;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = disk_read(b->disk, offset, b->load.bytes, &arena, &parts, &count, NULL);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        buf_unref(parts[i].buf);
    arena_done(&arena);
    return rc;
}

WAITS static int write_at(struct bench *b, uint64_t offset)
{
    struct buf_part part = {buf_new(b->load.bytes), 0, b->load.bytes};

    if (!part.buf)
        return -ENOMEM;
    memset(part.buf->data, 'v', part.size);
    meter_count_guest_write(offset, part.size);
    int rc = disk_write(b->disk, offset, &part, 1, NULL);
    buf_unref(part.buf);
    return rc;
}

WAITS static void send_requests(void *arg)
{
    struct bench *b = arg;
    const struct load *load = &b->load;

    while (b->begun < load->count && b->rc == 0) {
        uint64_t offset = b->begun++ * load->stride;
        int64_t next = b->cluster.sim.now + load->pause_ms * NS_PER_MS;

        if (!load->stride)
            offset = rng_below(&b->cluster.sim.rng, b->shape.size / load->bytes) * load->bytes;
        int rc = load->reads ? read_at(b, offset) : write_at(b, offset);
        if (rc == 0 && next > b->cluster.sim.now)
            rc = task_sleep_until(next);
        if (rc)
            b->rc = rc;
    }
    wait_group_done(&b->requests);
}

WAITS static int apply_load(struct bench *b)
{
    b->begun = 0;
    for (uint32_t i = 0; i < b->load.depth && b->rc == 0; i++) {
        b->rc = env_spawn(&life_of(b)->env.env, "requests", send_requests, b);
        wait_group_add(&b->requests, b->rc == 0);
    }
    wait_group_wait_shielded(&b->requests);
    return b->rc;
}

static int skip_groups(void *disk, bool exists, struct head *head, struct error *err)
{
    (void)exists;
    (void)err;
    head->next_group = ((const struct disk *)disk)->next_group;
    return 0;
}

/* Gives the volume the segment table of a full one. No map names these segments, and their blobs do not exist. */
WAITS static int invent_table(struct bench *b)
{
    struct disk *disk = b->disk;
    uint16_t blocks = (uint16_t)b->segment_blocks;

    disk->cleaner.not_before = deadline_of(b);
    for (uint64_t at = 0; at < b->shape.size; at += (uint64_t)GROUP_SEGMENTS * blocks * BLOCK_BYTES) {
        struct group_about about = {.number = disk->next_group++, .epoch = disk->head.epoch, .k = 1};

        rng_fill(&b->cluster.sim.rng, about.blob, sizeof about.blob);
        int rc = table_add_group(&disk->table, &about);
        if (rc)
            return rc;
        struct group *group = table_group(&disk->table, about.number);
        for (uint32_t i = 0; i < GROUP_SEGMENTS; i++)
            table_expand(&disk->table, group)[i] =
                (struct segment){.blocks = blocks,
                                 .live = blocks,
                                 .next = blocks,
                                 .k = 1,
                                 .state = SEGMENT_SETTLED,
                                 .leaf = (uint32_t)((at / BLOCK_BYTES + (uint64_t)i * blocks) / NODE_SPOTS)};
        group_summarize(group);
        table_compact(&disk->table, group);
    }
    int rc = own_head_update(disk, skip_groups, disk, deadline_of(b), NULL);
    return rc ? rc : checkpoint_volume(b);
}

/* --- Running and measuring them. --- */

WAITS static void step_task(void *arg)
{
    struct bench *b = arg;

    b->rc = b->step(b);
    b->done = true;
}

static void sample_memory(struct bench *b)
{
    const struct disk_service *s = life_of(b)->disks;
    uint64_t bytes = nodes_bytes(s->nodes);

    for (const struct disk *disk = s->disks; disk; disk = disk->next)
        bytes += disk->draft_bytes + disk->map.now.bytes + disk->map.frozen.bytes + table_bytes(&disk->table);
    if (b->memory_peak < bytes)
        b->memory_peak = bytes;
}

static void run_step(struct bench *b, step_fn step)
{
    struct sim *sim = &b->cluster.sim;
    int64_t deadline = deadline_of(b);

    b->step = step;
    b->done = false;
    b->rc = env_spawn(&life_of(b)->env.env, "step", step_task, b);
    while (!b->done && !sim_failed(sim) && sim->now < deadline) {
        sim_run_while(sim, &b->done, sim->now + SAMPLE_MS * NS_PER_MS);
        sample_memory(b);
    }
    if (b->done && b->rc == 0)
        return;
    fprintf(stderr, "upkeep_bench: a step at %s failed after %llu requests: %s %s\n", b->size_text,
            (unsigned long long)b->begun, error_name(b->done ? b->rc : -ETIMEDOUT), sim->failure);
    exit(1);
}

WAITS static int await_idle_drives(struct bench *b)
{
    int64_t operations;
    int rc;

    (void)b;
    do {
        operations = meter_get().reads + meter_get().writes;
        rc = task_sleep(QUIET_S * NS_PER_S);
    } while (rc == 0 && operations != meter_get().reads + meter_get().writes);
    return rc;
}

/* The time is the client's. The counts include the background work, until the drives are idle. */
static void measure(struct bench *b, const char *name, step_fn step)
{
    int64_t began = b->cluster.sim.now;

    meter_reset();
    b->memory_peak = 0;
    run_step(b, step);
    double seconds = (double)(b->cluster.sim.now - began) / NS_PER_S;
    if (b->segment_blocks == 0) /* An invented table cannot be cleaned. */
        run_step(b, await_idle_drives);
    struct meter m = meter_get();
    printf("| %s | %s | %.2f | %lld | %.1f | %lld | %.1f |", name, b->size_text, seconds, (long long)m.reads,
           (double)m.read_bytes / MIB, (long long)m.writes, (double)m.written_bytes / MIB);
    if (m.guest_bytes)
        printf(" %.1f", (double)m.disk_bytes / (double)m.guest_bytes);
    printf(" | %.1f |\n", (double)b->memory_peak / MIB);
    fflush(stdout);
}

static void start_nodes(struct bench *b)
{
    for (uint32_t node = 1; node <= DRIVES; node++)
        if (!b->cluster.node[node].life)
            cluster_start(&b->cluster, node);
    sim_run_until(&b->cluster.sim, b->cluster.sim.now + START_S * NS_PER_S);
    if (cluster_up(&b->cluster) == DRIVES)
        return;
    fprintf(stderr, "upkeep_bench: the nodes do not start\n");
    exit(1);
}

static void crash_node(struct bench *b)
{
    cluster_kill(&b->cluster, 1, false);
    start_nodes(b);
}

static void start_cluster(struct bench *b, uint64_t drive_bytes, uint64_t volume_bytes)
{
    struct cluster_options options = {.nodes = DRIVES,
                                      .row_replicas = 5,
                                      .objects = true,
                                      .disks = true,
                                      .timed = true,
                                      .hosts = true,
                                      .disk_bytes = drive_bytes,
                                      .journal_segment_bytes = MIB / 2,
                                      .journal_segments = 3,
                                      .volume_bytes = drive_bytes / 16 < GIB ? drive_bytes / 16 : GIB};
    bool large = volume_bytes >= 1024 * GIB;

    cluster_init(&b->cluster, 1, &options, false);
    assert(b->cluster.node[1].machine == b->cluster.node[1 + MACHINES].machine);
    b->cluster.hardware = hardware_make(HARD_DISK, TEN_GBIT, 1);
    b->cluster.hardware.drive =
        (struct drive_speed){.bytes_per_s = 180000000, .seek_us = 8000, .channels = 1};
    b->cluster.disk_limits = b->limits;
    hardware_limit_links(&b->cluster.hardware, &b->cluster.net);
    start_nodes(b);
    b->shape.size = volume_bytes;
    snprintf(b->size_text, sizeof b->size_text, "%.4g %s",
             (double)volume_bytes / (double)(large ? 1024 * GIB : MIB), large ? "TiB" : "MiB");
    run_step(b, create_volume);
}

static void fill_volume(struct bench *b, uint32_t bytes, uint64_t stride)
{
    b->load =
        (struct load){.count = b->shape.size / stride, .stride = stride, .bytes = bytes, .depth = DEPTH};
    run_step(b, apply_load);
    run_step(b, checkpoint_volume);
    run_step(b, await_idle_drives);
}

/* --- The cases. 'scale' is 1 or 10. --- */

static uint64_t size_large_volume(uint32_t scale)
{
    return 16 * MIB * scale / 10 * MIB;
}

static void try_quiet_database(struct bench *b, uint32_t scale)
{
    start_cluster(b, 64 * GIB, 13 * MIB * scale);
    fill_volume(b, MIB, MIB);
    b->load = (struct load){
        .count = b->shape.size / BLOCK_BYTES / 2, .bytes = BLOCK_BYTES, .depth = 1, .pause_ms = 20};
    measure(b, "Overwrite half, 50 times 4 KiB a second", apply_load);
}

static void try_scattered_volume(struct bench *b, uint32_t scale)
{
    start_cluster(b, 64 * GIB, size_large_volume(scale));
    fill_volume(b, BLOCK_BYTES, GIB);
    b->load = (struct load){.count = 100, .stride = GIB, .bytes = BLOCK_BYTES, .depth = 1};
    run_step(b, apply_load);
    crash_node(b);
    measure(b, "Open after a crash", open_volume);
    run_step(b, make_snapshot);
    run_step(b, apply_load);
    run_step(b, close_volume);
    crash_node(b);
    run_step(b, open_volume);
    run_step(b, await_idle_drives);
    measure(b, "Delete the only snapshot", delete_first_snapshot);
    run_step(b, close_volume);
    crash_node(b);
    run_step(b, open_volume);
    measure(b, "Discard all, close and open", discard_and_reopen);
}

static void try_long_journal(struct bench *b, uint32_t scale)
{
    start_cluster(b, 64 * GIB, size_large_volume(10));
    b->load = (struct load){.count = DRAFT_BLOCKS / 10 * (uint64_t)scale, .bytes = BLOCK_BYTES, .depth = 1};
    snprintf(b->size_text, sizeof b->size_text, "%llu writes", (unsigned long long)b->load.count);
    run_step(b, apply_load);
    crash_node(b);
    measure(b, "Open and replay the journal", open_volume);
}

/* Leaves some writes after the last one. */
static void make_snapshots(struct bench *b, uint32_t count)
{
    b->shape.policy = ERASURE_CODED;
    start_cluster(b, 64 * GIB, size_large_volume(10));
    b->load = (struct load){.count = 4, .bytes = BLOCK_BYTES, .depth = 4};
    run_step(b, apply_load);
    while (b->snapshots < count) {
        run_step(b, make_snapshot);
        run_step(b, apply_load);
    }
    run_step(b, await_idle_drives);
}

static void try_indexes(struct bench *b, uint32_t scale)
{
    make_snapshots(b, (INDEXES_MAX / 10 - 1) * scale);
    snprintf(b->size_text, sizeof b->size_text, "%u indexes", b->disk->indexes);
    crash_node(b);
    measure(b, "Open after a crash", open_volume);
}

/* The map's changes get the memory that each of several hundred busy volumes would. */
static void try_large_map(struct bench *b, uint32_t scale)
{
    b->limits.delta_bytes = 64 * 1024;
    start_cluster(b, 64 * GIB, 1024 * GIB * scale);
    run_step(b, allocate_volume);
    fill_volume(b, BLOCK_BYTES, MAP_ROOT_BYTES);
    b->load = (struct load){.count = 5000, .bytes = BLOCK_BYTES, .depth = 1};
    measure(b, "5,000 random writes, little memory", apply_load);
}

static void try_snapshots(struct bench *b, uint32_t scale)
{
    make_snapshots(b, 50 * scale - 1);
    snprintf(b->size_text, sizeof b->size_text, "%u snapshots", 50 * scale);
    measure(b, "Make a snapshot", make_snapshot);
    measure(b, "Close and open", reopen_volume);
    measure(b, "Delete a snapshot", delete_first_snapshot);
}

static void open_full_volume(struct bench *b, uint32_t scale, uint32_t segment_blocks, const char *name)
{
    b->segment_blocks = segment_blocks;
    start_cluster(b, 64 * GIB, size_large_volume(scale));
    run_step(b, invent_table);
    run_step(b, close_volume);
    measure(b, name, open_volume);
}

static void try_small_table(struct bench *b, uint32_t scale)
{
    open_full_volume(b, scale, DRAFT_BLOCKS, "Open, filled by small writes");
}

static void try_large_table(struct bench *b, uint32_t scale)
{
    open_full_volume(b, scale, MIB / BLOCK_BYTES, "Open, filled by 1 MiB writes");
}

/* To 'percent' of what the drives hold in that policy. */
static void fill_cluster(struct bench *b, uint32_t scale, uint16_t policy, uint32_t percent)
{
    uint64_t capacity = 64 * MIB * scale, journals = 64 * MIB;
    uint64_t data_drives = policy == ERASURE_CODED ? 4 : 2;

    b->shape.policy = policy;
    start_cluster(b, capacity + journals, data_drives * capacity * percent / 100 / MIB * MIB);
    fill_volume(b, MIB, MIB);
    b->load = (struct load){.count = b->shape.size / FILL_BYTES, .bytes = FILL_BYTES, .depth = 4};
}

/* As a finished backup does with its base. */
WAITS static int drop_snapshot_data(struct bench *b)
{
    struct disk_id id = name_snapshot(b->snapshots);

    return disk_snapshot_drop_data(life_of(b)->disks, &volume, &id, deadline_of(b), NULL);
}

static void try_protected_volume(struct bench *b, uint32_t scale)
{
    fill_cluster(b, scale, ERASURE_CODED, 65);
    run_step(b, make_snapshot);
    run_step(b, drop_snapshot_data);
    measure(b, "Overwrite with a backup's base, 65% full", apply_load);
}

static void stop_machine(struct bench *b)
{
    cluster_kill(&b->cluster, MACHINES, false);
    cluster_kill(&b->cluster, 2 * MACHINES, false);
}

/* These two fills are the highest that docs/operations/sizing.md allows. */
static void try_outage_erasure_coded(struct bench *b, uint32_t scale)
{
    fill_cluster(b, scale, ERASURE_CODED, 40);
    stop_machine(b);
    measure(b, "Overwrite with a machine away, `ec-4-2` 40% full", apply_load);
}

static void try_outage_replicated(struct bench *b, uint32_t scale)
{
    fill_cluster(b, scale, REPLICATED, 81);
    stop_machine(b);
    measure(b, "Overwrite with a machine away, `replicated-3` 81% full", apply_load);
}

static void try_random_reads(struct bench *b, uint32_t scale)
{
    start_cluster(b, 64 * GIB, 32 * MIB * scale);
    fill_volume(b, MIB, MIB);
    b->load = (struct load){.count = 5000, .bytes = BLOCK_BYTES, .depth = DEPTH, .reads = true};
    measure(b, "5,000 random reads, 32 at a time", apply_load);
}

static const struct {
    const char *name;
    void (*run)(struct bench *b, uint32_t scale);
} cases[] = {
    {"database", try_quiet_database},
    {"scattered", try_scattered_volume},
    {"journal", try_long_journal},
    {"indexes", try_indexes},
    {"map", try_large_map},
    {"snapshots", try_snapshots},
    {"small-table", try_small_table},
    {"large-table", try_large_table},
    {"protected", try_protected_volume},
    {"away-ec", try_outage_erasure_coded},
    {"away-replicated", try_outage_replicated},
    {"reads", try_random_reads},
};
enum { CASES = sizeof cases / sizeof cases[0] };

static void run_case(const char *name)
{
    static struct bench b;
    uint32_t i = 0;

    while (i < CASES && strcmp(cases[i].name, name) != 0)
        i++;
    if (i == CASES) {
        fprintf(stderr, "upkeep_bench: unknown case '%s'\n", name);
        exit(2);
    }
    for (uint32_t scale = 1; scale <= 10; scale *= 10) {
        memset(&b, 0, sizeof b);
        cases[i].run(&b, scale);
        cluster_done(&b.cluster);
    }
}

int main(int argc, char **argv)
{
    log_set_level(LOG_ERROR);
    puts(
        "| Case | Size | Seconds | Reads | MiB read | Writes | MiB written | Bytes per byte | Memory, MiB |\n"
        "| --- | --- | --- | --- | --- | --- | --- | --- | --- |");
    for (int i = 1; i < argc; i++)
        run_case(argv[i]);
    for (uint32_t i = 0; i < CASES && argc == 1; i++)
        run_case(cases[i].name);
    return 0;
}
