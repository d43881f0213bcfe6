/* tools/sim/neighbours_load.c - the requests of neighbours.h. Each sets its flow as a front end does. */
#include "tools/sim/neighbours.h"

#include <assert.h>
#include <string.h>

#include "base/schedule/flow.h"
#include "storage/repair/mend.h"
#include "storage/repair/scrub.h"
#include "tools/sim/objects_workload.h"
#include "tools/sim/meter.h"

enum {
    LOAD_S = 600,
    SMALL_KEY = 0,
    SMALL_OBJECT_BYTES = 2 * ROW_INLINE_MAX, /* Not in the index, which takes no drive time here. */
    READ_BLOCKS = 1024,                      /* The start of the database. Small writes go behind it. */
    READ_STRIDE = 389,                       /* Meets each block once, and starts no read-ahead. */
    PAUSE_US = 5000,
    PAUSE_SEEKS = 20, /* Small requests leave most of a hard disk's time to others. */
    POLL_MS = 2
};

WAITS static void run_stream(void *arg)
{
    struct load *load = arg;
    struct run *run = load->world->run;

    while (!load->stopping && (load->requests == 0 || load->begun < load->requests)) {
        int rc = load->request(load, load->begun++);

        if (rc) {
            sim_fail(&run->cluster.sim, "without any fault, a request of project %u ended with %s",
                     load->project, error_name(rc));
            break;
        }
    }
    load->done = --load->running == 0;
}

void load_start(struct neighbours *world, struct load *load)
{
    load->world = world;
    if (!load->life)
        load->life = world->proxy;
    for (; load->running < load->streams; load->running++)
        if (env_spawn(&load->life->env.env, "stream", run_stream, load) != 0)
            sim_fail(&world->run->cluster.sim, "a client does not start");
}

void load_await(struct load *load)
{
    struct sim *sim = &load->world->run->cluster.sim;

    if (!sim_run_while(sim, &load->done, sim->now + LOAD_S * NS_PER_S))
        sim_fail(sim, "liveness: the requests of project %u do not end", load->project);
}

void load_stop(struct load *load)
{
    load->stopping = true;
    load_await(load);
}

static void set_flow(const struct load *load, uint64_t bytes)
{
    task_set_flow(flow_of_request((struct flow){.project = load->project}, bytes));
}

/* --- Volumes. --- */

WAITS static int write_volume(struct load *load, struct disk *disk, uint64_t offset, uint32_t size)
{
    struct buf_part part = {.buf = buf_new(size), .size = size};

    assert(part.buf);
    memset(part.buf->data, 'v', size);
    set_flow(load, size);
    meter_count_guest_write(0, part.size);
    int rc = disk_write(disk, offset, &part, 1, &(struct error){0});
    buf_unref(part.buf);
    return rc;
}

WAITS static int read_volume(struct load *load, struct disk *disk, uint64_t offset, uint32_t size)
{
    struct buf_part *parts;
    struct arena arena;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    set_flow(load, size);
    int rc = disk_read(disk, offset, size, &arena, &parts, &count, &(struct error){0});
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        buf_unref(parts[i].buf);
    arena_done(&arena);
    return rc;
}

WAITS int load_open_volumes(struct load *load, uint32_t number)
{
    struct neighbours *world = load->world;
    struct disk **disks[] = {&world->database, &world->source, &world->target};
    int64_t deadline = env_now(&load->life->env.env) + LOAD_S * NS_PER_S;
    struct error err = {0};

    (void)number;
    set_flow(load, SMALL_OBJECT_BYTES);
    int rc = objects_put(world->run, load->life, SMALL_KEY, SMALL_OBJECT_BYTES);
    for (size_t i = 0; i < sizeof disks / sizeof *disks && rc == 0; i++) {
        struct disk_id id = {{(uint8_t)(i + 1)}};

        /* A volume's own tasks work for the project that opened it. */
        task_set_flow(
            (struct flow){.project = disks[i] == &world->database ? PROJECT_DATABASE : PROJECT_BULK});
        rc = disk_create(load->life->disks, &id, &(struct disk_shape){.size = UINT64_C(1) << 40}, deadline,
                         &err);
        if (rc == 0)
            rc = disk_open(load->life->disks, &id, NULL, 0, deadline, disks[i], &err);
    }
    for (uint32_t offset = 0; offset < READ_BLOCKS * DISK_BLOCK && rc == 0; offset += MIB)
        rc = write_volume(load, world->database, offset, MIB);
    return rc;
}

WAITS int load_close_volumes(struct load *load, uint32_t number)
{
    (void)number;
    disk_close(load->world->database);
    disk_close(load->world->source);
    disk_close(load->world->target);
    return 0;
}

WAITS int load_fill_source(struct load *load, uint32_t number)
{
    return write_volume(load, load->world->source, (uint64_t)number * MIB, MIB);
}

WAITS int load_copy(struct load *load, uint32_t number)
{
    int rc = read_volume(load, load->world->source, (uint64_t)number * MIB, MIB);

    if (rc == 0)
        rc = write_volume(load, load->world->target, (uint64_t)number * MIB, MIB);
    load->bytes += MIB;
    return rc;
}

/* --- Small requests. --- */

WAITS static int request_small(struct load *load, uint32_t number)
{
    struct neighbours *world = load->world;

    if (load->kind == SMALL_WRITE)
        return write_volume(load, world->database, (uint64_t)(READ_BLOCKS + number) * DISK_BLOCK, DISK_BLOCK);
    if (load->kind == SMALL_READ) {
        world->next_block = (world->next_block + READ_STRIDE) % READ_BLOCKS;
        return read_volume(load, world->database, (uint64_t)world->next_block * DISK_BLOCK, DISK_BLOCK);
    }
    set_flow(load, SMALL_OBJECT_BYTES);
    return objects_verify(world->run, load->life, SMALL_KEY);
}

WAITS int load_time_small(struct load *load, uint32_t number)
{
    struct run *run = load->world->run;
    struct samples *samples = &load->world->samples[load->kind];
    uint64_t pause_us = PAUSE_US + PAUSE_SEEKS * run->cluster.hardware.drive.seek_us;
    int rc = task_sleep((int64_t)rng_below(run_rng(run), 2 * pause_us) * NS_PER_US);

    if (rc || load->stopping)
        return rc;
    int64_t began = run->cluster.sim.now;
    rc = request_small(load, number);
    samples->ns[samples->count++] = run->cluster.sim.now - began;
    load->stopping |= samples->count == SAMPLES_MAX;
    run->ok += load->kind != SMALL_GET; /* A GET is in the history. */
    return rc;
}

/* --- Objects. --- */

WAITS int load_upload(struct load *load, uint32_t number)
{
    struct neighbours *world = load->world;

    (void)number;
    set_flow(load, world->object_bytes);
    int rc = objects_put(world->run, load->life, ++world->next_key, world->object_bytes);
    load->bytes += world->object_bytes;
    return rc;
}

WAITS int load_download(struct load *load, uint32_t number)
{
    set_flow(load, load->world->object_bytes);
    int rc = objects_verify(load->world->run, load->life, 1 + number % NEIGHBOURS_STREAMS);
    load->bytes += load->world->object_bytes;
    return rc;
}

/* --- Jobs. --- */

WAITS int load_scrub(struct load *load, uint32_t number)
{
    struct scrub_status status;
    struct scrub *scrub;
    int rc = scrub_new(&(struct scrub_options){.env = &load->life->env.env, .manual = true}, &scrub);

    (void)number;
    if (rc)
        return rc;
    rc = scrub_add(scrub, load->life->device);
    task_set_job(FLOW_JOB_SCRUB, FLOW_BACKGROUND);
    scrub_run(scrub);
    if (scrub_status(scrub, 0, &status))
        load->bytes += status.bytes_read;
    scrub_free(scrub);
    return rc;
}

WAITS static int drop_fragments(void *ctx, const Rs__Extent *extent)
{
    struct load *load = ctx;
    struct neighbours *world = load->world;
    struct blob_stat stat;

    if (extent->size == SMALL_OBJECT_BYTES)
        return 0;
    int rc = blob_store_stat(load->life->device->blobs, extent->blob.data, &stat);
    for (uint32_t i = 0; i < extent->k + extent->m && rc == 0 && world->lost_count < LOST_FRAGMENTS_MAX;
         i++) {
        if (stat.chunks[i] == 0)
            continue;
        struct lost_fragment *lost = &world->lost[world->lost_count++];

        *lost = (struct lost_fragment){.index = i, .chunks = stat.chunks[i], .bytes = extent->size};
        memcpy(lost->blob, extent->blob.data, BLOB_ID_BYTES);
        rc = blob_store_drop(load->life->device->blobs, lost->blob, (uint8_t)i);
    }
    return rc;
}

static bool is_repair_queued(const struct cluster *cluster)
{
    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        struct mend_status status;

        mend_status(cluster->node[i].life->mend, &status);
        if (status.blobs_queued)
            return true;
    }
    return false;
}

WAITS int load_lose_objects(struct load *load, uint32_t number)
{
    struct run *run = load->world->run;

    (void)number;
    load->world->lost_count = 0;
    int rc = objects_each_blob(run, load->life, drop_fragments, load);
    cluster_pause_repair(&run->cluster, false);
    while (rc == 0 && !is_repair_queued(&run->cluster))
        rc = task_sleep(POLL_MS * NS_PER_MS);
    return rc;
}

WAITS int load_await_rebuild(struct load *load, uint32_t number)
{
    struct neighbours *world = load->world;
    int rc = 0;

    (void)number;
    for (uint32_t i = 0; i < world->lost_count && rc == 0;) {
        const struct lost_fragment *lost = &world->lost[i];
        struct blob_stat stat;

        if (blob_store_stat(load->life->device->blobs, lost->blob, &stat) != 0 ||
            stat.chunks[lost->index] < lost->chunks) {
            rc = task_sleep(POLL_MS * NS_PER_MS);
            continue;
        }
        load->bytes += lost->bytes;
        i++;
    }
    return rc;
}
