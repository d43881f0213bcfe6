/* tests/storage/blob/blob_world.h - devices, a ring and a blob client in one process, on a temporary directory. Include it once, in a
 * test program. */
#ifndef TESTS_STORAGE_BLOB_WORLD_H
#define TESTS_STORAGE_BLOB_WORLD_H

#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "ring/ring.h"
#include "storage/blob/blob.h"
#include "storage/blob/blob_store_private.h"
#include "storage/device/pace.h"
#include "storage/row/row_store.h"
#include "tests/storage/env_posix.h"

enum { DEVICES = 40 };

struct world {
    struct test_env        *t;
    struct hlc              hlc;
    struct rpc             *rpc;
    struct storage_service *service;
    struct device          *device[DEVICES];
    struct ring            *ring;
    struct policy           policy;
    struct blob_directory   directory;
    struct blob_client     *client;
    struct arena            arena;
    bool                    down[DEVICES];   /* As the client sees it. */
    bool                    paced;           /* The test says which devices are slow. */
    const char             *name;
    void                  (*ready_test)(struct world *w);
    uint32_t                devices, tasks;
    uint32_t                zones;           /* The devices are dealt to so many; 0: one. */
    bool                    full[DEVICES];   /* As the client sees it. */
    bool                    urgent, use_reserve;   /* Of put(). */
};

static const struct policy *get_policy(void *ctx, uint16_t index)
{
    (void)index;
    return &((struct world *)ctx)->policy;
}
static const struct ring *get_ring(void *ctx, uint16_t index)
{
    (void)index;
    return ((struct world *)ctx)->ring;
}
static bool is_up(void *ctx, uint16_t device)
{
    return !((struct world *)ctx)->down[device];
}

static bool is_full(void *ctx, uint16_t device)
{
    return ((struct world *)ctx)->full[device];
}

static void make_ring(struct world *w)
{
    struct ring_device devices[DEVICES];
    uint8_t            replicas = policy_fragments(&w->policy);
    uint16_t           table[16 * 32];
    struct ring_spec   spec = { .epoch = 5, .hash_seed = 1, .part_power = 4, .replicas = replicas, .full = 16,
                                .devices = devices, .device_count = w->devices, .device = table };
    struct error       err = { 0 };

    if (w->devices == 0)
        abort();
    for (uint16_t i = 0; i < w->devices; i++)
        devices[i] = (struct ring_device) { .id = i, .port = 1, .region = 1, .zone = (uint16_t)(1 + (w->zones ? i % w->zones : 0)), .node = 1,
                                            .weight = 1, .host = "h", .name = "d" };
    for (uint32_t p = 0; p < 16; p++)
        for (uint32_t r = 0; r < replicas; r++)
            table[p * replicas + r] = (uint16_t)((p + r) % w->devices);
    if (ring_new(&spec, &w->ring, &err))
        fail_msg("ring: %s", err.text);
}

WAITS static void setup(struct world *w)
{
    struct error err = { 0 };

    hlc_init(&w->hlc, &w->t->env);
    arena_init(&w->arena, 1 << 24);
    assert_int_equal(policy_parse(w->name, 0, &w->policy, NULL), 0);
    make_ring(w);
    w->rpc = rpc_new(&w->t->env, 1);
    assert_int_equal(storage_service_new(w->rpc, &w->hlc, &w->service), 0);
    for (uint16_t i = 0; i < w->devices; i++) {
        char                  path[128];
        struct device_options o = { .id = i, .path = path, .cluster_id = 1, .journal_segment_bytes = 64 * 1024,
                                    .volume_bytes = 64 << 20 };

        snprintf(path, sizeof path, "%s/d%u", w->t->dir, i);
        if (device_open(&w->t->env, &w->hlc, &o, &w->device[i], &err))
            fail_msg("device: %s", err.text);
        assert_int_equal(storage_service_add(w->service, w->device[i]), 0);
    }
    w->directory = (struct blob_directory) { .ctx = w, .policy = get_policy, .ring = get_ring, .device_up = is_up, .device_full = is_full };
    w->client = blob_client_new(w->rpc, &w->hlc, &w->directory);
    w->tasks = sched_tasks(w->t->env.sched);
}

/* Each ends when its device is closed. */
static uint32_t count_run_timers(const struct world *w)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < w->devices; i++)
        count += w->device[i] && w->device[i]->blobs && w->device[i]->blobs->expires_runs;
    return count;
}

WAITS static void teardown(struct world *w)
{
    blob_client_free(w->client);
    while (sched_tasks(w->t->env.sched) > w->tasks + count_run_timers(w))   /* Calls that nobody waits for. */
        task_sleep(NS_PER_MS);
    for (uint32_t i = 0; i < w->devices; i++)
        device_close(w->device[i]);
    while (sched_tasks(w->t->env.sched) > 1)
        task_sleep(NS_PER_MS);
    storage_service_free(w->service);
    rpc_free(w->rpc);
    ring_unref(w->ring);
    arena_done(&w->arena);
}

static uint8_t byte_at(uint64_t i)
{
    return (uint8_t)(i * 131 + (i >> 8) * 17 + (i >> 20));
}

WAITS static int64_t soon(struct world *w)
{
    return env_now(&w->t->env) + 120 * NS_PER_S;
}

/* Else a busy machine would decide which device is slow, and so where a blob goes. Returns the client's new ones. */
static struct paces *forget_paces(struct world *w)
{
    struct paces *fresh = paces_new(&w->t->env);

    assert_non_null(fresh);
    blob_client_follow(w->client, fresh);
    paces_unref(fresh);
    return fresh;
}

/* 'drives' has a bit for each. */
static inline void set_slow(struct world *w, uint32_t drives)
{
    struct paces *paces = forget_paces(w);

    w->paced = true;
    for (int round = 0; round <= PACE_SAMPLES_MIN; round++) {
        int64_t now = env_now(&w->t->env) + round * PACE_JUDGE_MS * NS_PER_MS;

        for (uint32_t id = 0; id < w->devices; id++)
            pace_took(paces, (uint16_t)id, PACE_ROW_READ, (drives >> id & 1 ? 500 : 1) * NS_PER_MS, now);
    }
    assert_true(pace_slow(paces, (uint16_t)__builtin_ctz(drives)));
}

/* Writes in pieces of 'piece' bytes; 0: whole aligned megabytes. */
WAITS static int put(struct world *w, uint64_t size, uint32_t piece, Rs__Extent ***ret_extents, size_t *ret_count)
{
    struct shard        shard = { .id = { 1, 2, 3 } };
    struct blob_writer *writer;
    struct error        err = { 0 };

    if (!w->paced)
        forget_paces(w);
    int rc = blob_writer_new(w->client, &w->policy, &shard, slice_str("an/object"), soon(w), &writer, &err);

    if (rc == 0 && w->urgent)
        blob_writer_urgent(writer);
    if (rc == 0 && w->use_reserve)
        blob_writer_use_reserve(writer);
    if (piece == 0)
        piece = 1 << 20;
    for (uint64_t at = 0; at < size && rc == 0; at += piece) {
        uint32_t    n = size - at < piece ? (uint32_t)(size - at) : piece;
        struct buf *buf = buf_new(n);

        for (uint32_t i = 0; i < n; i++)
            buf->data[i] = byte_at(at + i);
        rc = blob_write(writer, buf, 0, n, &err);
        buf_unref(buf);
    }
    if (rc == 0)
        rc = blob_writer_finish(writer, &w->arena, ret_extents, ret_count, &err);
    if (rc)
        assert_string_not_equal(err.text, "");
    if (rc)
        print_message("put: %s\n", err.text);
    blob_writer_free(writer);
    return rc;
}

WAITS static inline int get(struct world *w, Rs__Extent **extents, size_t count, uint64_t offset, uint64_t size)
{
    struct blob_reader *reader;
    struct error        err = { 0 };
    uint64_t            at = offset;
    int                 rc = blob_reader_new(w->client, extents, count, offset, size, soon(w), &reader, &err);

    if (rc)
        return rc;
    for (;;) {
        struct buf_part part;

        rc = blob_read(reader, &part, &err);
        if (rc || part.size == 0)
            break;
        for (uint32_t i = 0; i < part.size; i++, at++)
            if (part.buf->data[part.offset + i] != byte_at(at))
                fail_msg("byte %llu of %llu+%llu", (unsigned long long)at, (unsigned long long)offset,
                         (unsigned long long)size);
        buf_unref(part.buf);
    }
    blob_reader_free(reader);
    if (rc)
        assert_string_not_equal(err.text, "");
    else
        assert_int_equal(at, offset + size);
    return rc;
}

struct world_case {
    task_fn test; /* Its argument is the world. */
    const char *policy;
    uint32_t devices;
    void (*ready_test)(struct world *w); /* Instead of 'test': runs between setup() and teardown(). */
};

WAITS static inline void ready_world_task(void *arg)
{
    struct world *w = arg;

    setup(w);
    w->ready_test(w);
    teardown(w);
}

static inline void world_case_run(void **state)
{
    const struct world_case *one = *state;
    struct world w = {.t = test_env_new(), .name = one->policy, .devices = one->devices, .ready_test = one->ready_test};

    test_env_run(w.t, one->test ? one->test : ready_world_task, &w);
    test_env_free(w.t);
}

#define NAMED_WORLD_CASE(name, test, policy, devices)                                                        \
    ((struct CMUnitTest){#name, world_case_run, NULL, NULL, &(struct world_case){test, policy, devices, NULL}})
#define READY_WORLD_CASE(name, test, policy, devices)                                                        \
    ((struct CMUnitTest){#name, world_case_run, NULL, NULL, &(struct world_case){NULL, policy, devices, test}})
#define WORLD_CASE(test, policy, devices) NAMED_WORLD_CASE(test, test, policy, devices)
#define READY_CASE(test, policy, devices) READY_WORLD_CASE(test, test, policy, devices)

#endif
