/* See garbage.h. */
#include "tools/sim/garbage.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/gc/gc.h"
#include "storage/row/row_record.h"

enum {
    STEP_MS = 8000,
    FLOOD_BLOBS = 4, /* Of one row. */
    FLOOD_LOOK_EVERY = 32,
    FLOOD_LATE_MS = 3 * GC_TICK_MS,
    FLOOD_MISSED_ROWS = 2,
    FLOOD_TAKEOVER_MS =
        5 * GC_TICK_MS, /* The third replica's wait, and the passes that see the same entry. */
    EXPIRY_ROWS = 6,    /* Of one step. */
    EXPIRY_KEYS_MAX = 65536
};

struct workload {
    uint32_t steps, keys;
    bool permanent[EXPIRY_KEYS_MAX];
};

static struct workload *workload_of(struct run *run)
{
    return run_workload(run, sizeof(struct workload));
}

void garbage_free(struct run *run)
{
    free(run->workload);
}

static struct shard shard_of(const struct run *run)
{
    return (struct shard){.id = "garbage", .ring = run->cluster.index3};
}

static struct slice name_of(uint32_t key, char name[16])
{
    return slice_of(name, (size_t)snprintf(name, 16, "key-%05u", key));
}

static int64_t deadline_of(struct life *life)
{
    return env_now(&life->env.env) + STEP_MS * NS_PER_MS;
}

WAITS static int write_row(struct run *run, struct life *life, uint32_t key, Rs__RowValue *value)
{
    struct shard shard = shard_of(run);
    char name[16];

    value->counted = true;
    int rc = row_write(life->rows, &shard, name_of(key, name), value, deadline_of(life), NULL, NULL, NULL);
    run->ok += rc == 0;
    run->unknown += rc != 0;
    return rc;
}

WAITS static int read_row(struct run *run, struct life *life, uint32_t key, struct arena *arena,
                          struct row_state *ret_state)
{
    struct shard shard = shard_of(run);
    char name[16];

    return row_read(life->rows, &shard, name_of(key, name), ROW_META, deadline_of(life), arena, ret_state,
                    NULL);
}

/* --- The flood. --- */

WAITS static int write_blob(struct run *run, struct life *life, uint32_t key, struct arena *arena,
                            Rs__Extent **ret_extent)
{
    struct shard shard = shard_of(run);
    struct blob_writer *writer = NULL;
    struct buf *byte = buf_new(1);
    Rs__Extent **extents;
    size_t count;
    char name[16];

    assert(byte);
    byte->data[0] = (uint8_t)key;
    int rc = blob_writer_new(life->blobs, run->cluster.policy, &shard, name_of(key, name), deadline_of(life),
                             &writer, NULL);
    if (rc == 0)
        rc = blob_write(writer, byte, 0, 1, NULL);
    if (rc == 0)
        rc = blob_writer_finish(writer, arena, &extents, &count, NULL);
    if (rc == 0)
        *ret_extent = extents[0];
    if (writer)
        blob_writer_free(writer);
    buf_unref(byte);
    return rc;
}

WAITS int garbage_make(struct run *run, struct life *life, uint32_t key, struct arena *arena,
                       Rs__Extent **ret_extent)
{
    Rs__RowValue with = RS__ROW_VALUE__INIT, without = RS__ROW_VALUE__INIT;
    int rc = write_blob(run, life, key, arena, ret_extent);

    with.extents = ret_extent;
    with.n_extents = 1;
    if (rc == 0)
        rc = write_row(run, life, key, &with);
    return rc ? rc : write_row(run, life, key, &without);
}

struct backlog {
    uint64_t due_before_ms, behind_ms;
    uint32_t late;
};

static bool measure_backlog(void *arg, struct slice key, struct slice value)
{
    struct backlog *backlog = arg;
    struct garbage_record record;

    (void)key;
    if (garbage_record_decode(value, &record) || hlc_ms(record.ballot.time) >= backlog->due_before_ms)
        return true;
    uint64_t behind_ms = backlog->due_before_ms - hlc_ms(record.ballot.time);
    backlog->late += behind_ms > FLOOD_LATE_MS;
    if (behind_ms > backlog->behind_ms)
        backlog->behind_ms = behind_ms;
    return true;
}

/* A replica that missed a write has that row's entries under another ballot, and takes them over later. */
WAITS static void judge_backlog(struct run *run, struct life *life)
{
    uint64_t now_ms = (uint64_t)(env_wall(&life->env.env) / NS_PER_MS);
    struct backlog backlog = {.due_before_ms = now_ms - 4 * (uint64_t)run->scenario->options.gc_ms};

    if (kv_scan(life->device->kv, SLICE("g"), SLICE("h"), false, measure_backlog, &backlog) == 0 &&
        (backlog.late > FLOOD_MISSED_ROWS * FLOOD_BLOBS || backlog.behind_ms > FLOOD_TAKEOVER_MS))
        sim_fail(&run->cluster.sim, "liveness: garbage collection is %llu ms behind on node %u",
                 (unsigned long long)backlog.behind_ms, life->node->id);
}

WAITS void garbage_flood_step(struct run *run, struct life *life, uint32_t client)
{
    uint32_t key = client % run->scenario->keys;
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    Rs__Extent *extents[FLOOD_BLOBS];
    struct arena arena;
    int rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    value.extents = extents;
    while (rc == 0 && value.n_extents < FLOOD_BLOBS)
        rc = write_blob(run, life, key, &arena, &extents[value.n_extents++]);
    if (rc == 0)
        rc = write_row(run, life, key, &value);
    arena_done(&arena);
    if (rc)
        sim_fail(&run->cluster.sim, "without any fault, an overwrite ended with %s", error_name(rc));
    if (++workload_of(run)->steps % FLOOD_LOOK_EVERY == 0)
        judge_backlog(run, life);
}

WAITS int garbage_flood_verify(struct run *run, struct life *life, uint32_t key)
{
    struct blob_reader *reader = NULL;
    struct row_state row;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = read_row(run, life, key, &arena, &row);
    if (rc == 0 && row.exists)
        rc = blob_reader_new(life->blobs, row.value->extents, row.value->n_extents, 0, FLOOD_BLOBS,
                             deadline_of(life), &reader, NULL);
    for (int i = 0; rc == 0 && reader && i < FLOOD_BLOBS; i++) {
        struct buf_part part = {0};

        rc = blob_read(reader, &part, NULL);
        if (rc == 0 && (!part.buf || part.size != 1 || part.buf->data[part.offset] != (uint8_t)key))
            sim_fail(&run->cluster.sim, "key %u has wrong bytes", key);
        if (rc == 0)
            buf_unref(part.buf);
    }
    if (reader)
        blob_reader_free(reader);
    arena_done(&arena);
    return rc;
}

/* --- Expiry. --- */

WAITS void garbage_expiry_step(struct run *run, struct life *life, uint32_t client)
{
    struct workload *w = workload_of(run);
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    uint32_t first = w->keys;
    bool written[EXPIRY_ROWS];

    (void)client;
    if (first + EXPIRY_ROWS > EXPIRY_KEYS_MAX)
        return;
    w->keys += EXPIRY_ROWS;
    value.expires_s = (uint64_t)(env_wall(&life->env.env) / NS_PER_S) + 1;
    for (uint32_t i = 0; i < EXPIRY_ROWS; i++)
        written[i] = write_row(run, life, first + i, &value) == 0;
    value.expires_s = 0;
    /* Only after an acknowledged write: one of unknown outcome might still take effect later. */
    for (uint32_t i = 0; i < EXPIRY_ROWS && !task_cancelled(); i += 2) {
        task_sleep((int64_t)rng_below(run_rng(run), 700) * NS_PER_MS);
        w->permanent[first + i] = written[i] && write_row(run, life, first + i, &value) == 0;
    }
}

WAITS int garbage_expiry_verify(struct run *run, struct life *life, uint32_t key)
{
    const struct workload *w = workload_of(run);
    int rc = 0;

    for (; key < w->keys && rc == 0; key += run->scenario->keys) {
        struct row_state row;
        struct arena arena;

        if (!w->permanent[key])
            continue;
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = read_row(run, life, key, &arena, &row);
        if (rc == 0 && (!row.exists || row.value->expires_s))
            sim_fail(&run->cluster.sim, "key %u was written again without an expiry time, and is gone", key);
        arena_done(&arena);
    }
    return rc;
}

static bool count_key(void *arg, struct slice key, struct slice value)
{
    (void)key;
    (void)value;
    ++*(int *)arg;
    return true;
}

WAITS int garbage_expiry_left(struct run *run, struct life *life)
{
    int left = 0, rc = 0;

    (void)life;
    for (uint32_t i = 1; i <= run->scenario->options.nodes && rc == 0; i++) {
        const struct life *other = run->cluster.node[i].life;

        if (other && other->up && other->device->state == DEVICE_IN_SERVICE)
            rc = kv_scan(other->device->kv, SLICE("x"), SLICE("y"), false, count_key, &left);
    }
    return rc ? rc : left;
}
