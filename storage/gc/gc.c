/* storage/gc/gc.c - the tasks of a device's background work, their classes, and what the jobs share. */
#include "storage/gc/gc_private.h"

#include <stdlib.h>

#include "base/task_each.h"
#include "storage/blob/blob_store.h"
#include "storage/row/row_store_private.h"

/* --- What the jobs share. --- */

uint64_t gc_wall_ms(const struct gc *gc)
{
    int64_t wall = env_wall_certain(gc->env);

    return wall < 0 ? 0 : (uint64_t)(wall / NS_PER_MS);
}

uint64_t gc_due_before(const struct gc *gc, uint64_t age_ms)
{
    uint64_t now = gc_wall_ms(gc);

    return now > age_ms ? now - age_ms + 1 : 0;
}

bool gc_device_up(const struct gc *gc, uint16_t device)
{
    const struct row_client *rows = gc->o.rows;

    return device != RING_NONE && (!rows->device_up || rows->device_up(rows->device_ctx, device));
}

WAITS void gc_each(struct gc *gc, uint32_t count, uint32_t width, gc_each_fn *fn, void *arg)
{
    task_each(gc->env->sched, "gc", count, width, fn, arg);
}

bool gc_shard(struct gc *gc, const uint8_t *id, uint32_t replicas, struct shard *ret_shard)
{
    const struct ring *ring;

    if (replicas > RING_SET_MAX)
        return false;
    ring = gc->ring[replicas] ? gc->ring[replicas] : gc->o.index_ring(gc->o.ctx, replicas);
    if (!ring)
        return false;
    if (!gc->ring[replicas])
        gc->ring[replicas] = ring_ref((struct ring *)(uintptr_t)ring);
    *ret_shard = (struct shard) { .ring = ring };
    memcpy(ret_shard->id, id, SHARD_ID_BYTES);
    return true;
}

uint8_t gc_slot(const struct shard *shard, uint16_t device)
{
    struct ring_set set;

    ring_lookup(shard->ring, shard_partition(shard), &set);
    for (uint8_t i = 0; i < set.count; i++)
        if (set.device[i] == device || set.joining[i] == device)
            return i;
    return ROW_REPLICAS_MAX;
}

struct copying {
    struct arena    *arena;
    struct gc_entry *entries;
    uint32_t         count, limit;
    bool             failed;
};

static bool copy_entry(void *arg, struct slice key, struct slice value)
{
    struct copying  *c = arg;
    struct gc_entry *e = &c->entries[c->count];

    e->key = arena_dup(c->arena, key);
    e->value = arena_dup(c->arena, value);
    if (!e->key.data || !e->value.data) {
        c->failed = c->count == 0;
        return false;
    }
    return ++c->count < c->limit;
}

WAITS int gc_entries(struct device *device, struct slice from, struct slice to, uint32_t limit, struct arena *arena,
                     struct gc_entry **ret_entries, uint32_t *ret_count)
{
    struct copying c = { .arena = arena, .limit = limit, .entries = arena_array(arena, struct gc_entry, limit) };
    int            rc = c.entries ? kv_scan(device->kv, from, to, false, copy_entry, &c) : -ENOMEM;

    if (rc == 0 && c.failed)
        rc = -ENOMEM;
    if (rc)
        return rc;
    *ret_entries = c.entries;
    *ret_count = c.count;
    return 0;
}

bool gc_shard_is_dormant(const struct gc *gc, uint64_t rows, uint64_t newest_time)
{
    return rows == 0 && hlc_ms(newest_time) + gc->o.purge_age_ms < gc_wall_ms(gc);
}

WAITS int gc_shard_record(struct device *device, const uint8_t *id, struct shard_record *ret_record)
{
    struct row_key key;
    struct slice   value, k = row_key_make(&key, ROW_KEY_SHARD, id, SLICE_NONE);
    struct arena   arena;
    int            rc;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    rc = kv_get(device->kv, k, &arena, &value);
    if (rc == 0)
        rc = shard_record_decode(k, value, ret_record);
    arena_done(&arena);
    return rc;
}

bool gc_names(const Rs__RowValue *value, struct slice blob)
{
    for (size_t i = 0; i < value->n_extents; i++)
        if (slice_equal(slice_of(value->extents[i]->blob.data, value->extents[i]->blob.len), blob))
            return true;
    return false;
}

/* --- The tasks. --- */

void gc_forget_rings(struct gc *gc)
{
    for (uint32_t i = 0; i <= RING_SET_MAX; i++)
        gc->ring[i] = ring_unref(gc->ring[i]);
}

/* In one task, since both go by what it has learned of writers. */
WAITS static bool gc_orphans_and_strays(struct gc *gc)
{
    struct gc_device *d = &gc->device;
    bool              more = gc_orphans(gc, d);

    if (d->device->state == DEVICE_IN_SERVICE)
        gc_strays(gc, d);
    return more;
}

/* Returns whether there is more to do at once. */
WAITS static bool run_job(struct gc *gc)
{
    struct gc_device *d = &gc->device;

    gc_forget_rings(gc);   /* They may have changed since the last round. */
    if (d->device->state != DEVICE_IN_SERVICE)
        return false;
    task_set_job(gc->job == GC_EXPIRY ? FLOW_JOB_LIFECYCLE : FLOW_JOB_GARBAGE_COLLECTION, gc_hurried(gc) ? FLOW_BULK : FLOW_BACKGROUND);
    switch (gc->job) {
    case GC_EXPIRY: return gc_expiry(gc);
    case GC_GARBAGE: return gc_garbage(gc);
    case GC_DEFERRED: return gc_deferred(gc);
    case GC_PURGE: return gc_purge(gc);
    case GC_BACKLOG: return gc_backlog(gc);
    case GC_ORPHANS: return gc_orphans_and_strays(gc);
    case GC_REPAIR:
        task_set_job(FLOW_JOB_ROW_SYNC, FLOW_REBUILD);
        gc_repair(gc, d);
        return false;
    default: break;
    }
    task_set_job(FLOW_JOB_SHARDING, FLOW_BULK);
    gc_pieces(gc, d);
    return false;
}

WAITS void gc_run(struct gc *gc)
{
    struct flow former = task_flow();

    for (uint32_t i = 0; i < gc->count; i++)
        run_job(gc->worker[i]);
    task_set_flow(former);
}

bool gc_hurried(const struct gc *gc)
{
    if (gc->job == GC_ORPHANS)
        return device_space_short(gc->device.device);
    if (gc->job >= (int)GC_BACKLOG_KINDS)
        return false;
    return gc->drive->trend[gc->job].hurried || (gc->job != GC_PURGE && device_space_short(gc->device.device));
}

WAITS static void gc_task(void *arg)
{
    struct gc *gc = arg;
    int64_t    rest = GC_TICK_MS * NS_PER_MS;

    gc->task = task_self();
    task_set_flow(FLOW_SYSTEM);
    while (!gc->stopping && task_sleep(rest) == 0)
        rest = run_job(gc) ? GC_REST_MIN_US * NS_PER_US : GC_TICK_MS * NS_PER_MS;
    gc->task = NULL;
    gc->running = false;
    if (gc->closer)
        task_unpark(gc->closer);
}

int gc_new(const struct gc_options *options, struct gc **ret_gc)
{
    struct gc *gc = calloc(1, sizeof *gc);

    if (!gc)
        return -ENOMEM;
    gc->o = *options;
    gc->env = rpc_env(options->rpc);
    gc->o.grace_ms = options->grace_ms ? options->grace_ms : GC_GRACE_MS;
    gc->o.purge_age_ms = options->purge_age_ms ? options->purge_age_ms : GC_PURGE_AGE_MS;
    gc->o.repair_ms = options->repair_ms ? options->repair_ms : GC_REPAIR_MS;
    gc->o.orphan_age_ms = options->orphan_age_ms ? options->orphan_age_ms : GC_ORPHAN_AGE_MS;
    gc->o.orphan_settle_ms = options->orphan_settle_ms ? options->orphan_settle_ms : GC_ORPHAN_SETTLE_MS;
    gc->o.orphan_pass_ms = options->orphan_pass_ms ? options->orphan_pass_ms : GC_ORPHAN_PASS_MS;
    gc->o.stray_age_ms = options->stray_age_ms ? options->stray_age_ms : GC_STRAY_AGE_MS;
    gc->o.stray_pass_ms = options->stray_pass_ms ? options->stray_pass_ms : GC_STRAY_PASS_MS;
    gc->o.piece_step = options->piece_step ? options->piece_step : GC_PIECE_STEP;
    gc->log_entries_min = GC_LOG_ENTRIES_MIN;
    *ret_gc = gc;
    return 0;
}

static int add_worker(struct gc *gc, struct device *device, enum gc_job job)
{
    struct gc *one;
    int        rc = gc_new(&gc->o, &one);

    if (rc)
        return rc;
    one->job = job;
    one->is_ring_limited = gc->is_ring_limited;
    one->drive = job == 0 ? one : gc->worker[gc->count - 1]->drive;
    one->device.device = device;
    one->deleter.client = gc->o.blobs;
    one->running = !gc->o.manual;
    rc = one->running ? env_spawn(gc->env, "gc", gc_task, one) : 0;
    if (rc)
        free(one);
    else
        gc->worker[gc->count++] = one;
    return rc;
}

int gc_add(struct gc *gc, struct device *device)
{
    int rc = gc->count + GC_JOBS <= GC_DEVICES_MAX * GC_JOBS ? 0 : -E_LIMIT;

    if (device->blobs)   /* The drive may have missed deletions, which repair needs a moment to notice. */
        blob_store_expect_garbage(device->blobs, gc_garbage_wait(gc) / 16, gc_garbage_wait(gc));
    for (int job = 0; job < GC_JOBS && rc == 0; job++)
        rc = add_worker(gc, device, job);
    return rc;
}

WAITS struct gc *gc_free(struct gc *gc)
{
    if (!gc)
        return NULL;
    for (uint32_t i = 0; i < gc->count; i++) {
        struct gc *one = gc->worker[i];

        one->stopping = true;
        one->closer = task_self();
        if (one->task)
            task_cancel(one->task);   /* Whatever it waits for ends; everything it does is safe to stop. */
    }
    for (uint32_t i = 0; i < gc->count; i++) {
        while (gc->worker[i]->running)
            task_park_shielded();
        if (gc->worker[i]->job == GC_BACKLOG)
            gc_backlog_withdraw(gc->worker[i]);
    }
    for (uint32_t i = 0; i < gc->count; i++) {
        gc_forget_rings(gc->worker[i]);
        free(gc->worker[i]->device.doomed);
        free(gc->worker[i]->device.reported);
        free(gc->worker[i]);
    }
    gc_forget_rings(gc);
    free(gc);
    return NULL;
}
