/* tests/storage/gc/gc_fixture.h - a cluster of rows and blobs whose background work the test drives. */
#ifndef TESTS_STORAGE_GC_FIXTURE_H
#define TESTS_STORAGE_GC_FIXTURE_H

#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/record.h"
#include "base/rpc_private.h"
#include "storage/blob/blob.h"
#include "storage/blob/blob_store.h"
#include "storage/gc/gc_private.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_store_private.h"
#include "tests/lib/row_cluster.h"

struct fixture {
    struct row_cluster *c;
    struct policy policy;
    struct blob_client *blobs;
    struct gc *gc;
    bool ring_changes; /* In the middle of the next search for a blob. */
};

static inline const struct ring *index_ring(void *ctx, uint32_t replicas)
{
    struct fixture *f = ctx;

    return replicas == ring_replicas(f->c->ring) ? f->c->ring : NULL;
}

static inline const struct policy *find_policy(void *ctx, uint16_t index)
{
    (void)index;
    return &((struct fixture *)ctx)->policy;
}

static inline const struct ring *find_ring(void *ctx, uint16_t index)
{
    (void)index;
    return ((struct fixture *)ctx)->c->ring;
}

static inline bool device_up(void *ctx, uint16_t device)
{
    return ((struct fixture *)ctx)->c->device[device]->state == DEVICE_IN_SERVICE;
}

/* And another task asks about a blob, which lets go of the old one. */
static inline void change_ring(struct fixture *f)
{
    struct ring *old = f->c->ring;

    f->ring_changes = false;
    assert_int_equal(ring_undo(old, ring_epoch(old) + 1, &f->c->ring, NULL), 0);
    f->c->shard.ring = f->c->ring;
    ring_unref(old);
    gc_forget_rings(f->gc);
}

static inline size_t heirs(void *ctx, struct slice name, uint8_t prefix[ROW_NAME_MAX])
{
    if (((struct fixture *)ctx)->ring_changes)
        change_ring(ctx);
    struct slice mark = SLICE("heir:");
    memcpy(prefix, mark.data, mark.size);
    memcpy(prefix + 5, name.data, name.size);
    return 5 + name.size;
}

static inline void setup_with(struct fixture *f, struct row_cluster *c, uint32_t orphan_ms)
{
    struct blob_directory directory = {
        .ctx = f, .policy = find_policy, .ring = find_ring, .device_up = device_up};
    struct gc_options options = {.rpc = c->rpc,
                                 .hlc = &c->hlc,
                                 .rows = c->client,
                                 .ctx = f,
                                 .index_ring = index_ring,
                                 .grace_ms = 1,
                                 .purge_age_ms = 1,
                                 .repair_ms = 1,
                                 .heirs = heirs,
                                 .orphan_age_ms = orphan_ms,
                                 .orphan_settle_ms = orphan_ms,
                                 .orphan_pass_ms = orphan_ms,
                                 .manual = true};

    *f = (struct fixture){.c = c};
    assert_int_equal(policy_parse("replicated-3", 0, &f->policy, NULL), 0);
    f->blobs = blob_client_new(c->rpc, &c->hlc, &directory);
    options.blobs = f->blobs;
    assert_int_equal(gc_new(&options, &f->gc), 0);
    for (uint32_t i = 0; i < c->devices; i++)
        assert_int_equal(gc_add(f->gc, c->device[i]), 0);
}

static inline void setup(struct fixture *f, struct row_cluster *c)
{
    setup_with(f, c, 0);
}

static inline void teardown(struct fixture *f)
{
    gc_free(f->gc);
    blob_client_free(f->blobs);
}

/* Time passes, so that everything is due. */
static inline void later(struct fixture *f, int rounds)
{
    row_cluster_quiet(f->c);
    for (int i = 0; i < rounds; i++) {
        task_sleep(5 * NS_PER_MS);
        gc_run(f->gc);
        row_cluster_quiet(f->c);
    }
}

static inline int put(struct row_cluster *c, const char *name, const char *meta, Rs__Extent **extents,
                      size_t count, uint64_t expires_s)
{
    Rs__RowValue v = RS__ROW_VALUE__INIT;

    v.counted = true;
    v.size = 7;
    v.meta = (ProtobufCBinaryData){.len = strlen(meta), .data = (uint8_t *)(uintptr_t)meta};
    v.extents = extents;
    v.n_extents = count;
    v.expires_s = expires_s;
    return row_write(c->client, &c->shard, slice_str(name), &v, row_cluster_soon(c), NULL, NULL, NULL);
}

static inline int erase(struct row_cluster *c, const char *name)
{
    Rs__RowValue v = RS__ROW_VALUE__INIT;

    v.tombstone = true;
    return row_write(c->client, &c->shard, slice_str(name), &v, row_cluster_soon(c), NULL, NULL, NULL);
}

static inline bool exists(struct row_cluster *c, const char *name)
{
    struct row_state state;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(
        row_read(c->client, &c->shard, slice_str(name), ROW_META, row_cluster_soon(c), &arena, &state, NULL),
        0);
    arena_done(&arena);
    return state.exists;
}

static inline bool count_keys(void *arg, struct slice key, struct slice value)
{
    (void)key;
    (void)value;
    ++*(uint32_t *)arg;
    return true;
}

/* Keys of a kind in a device's index. */
static inline uint32_t keys(struct device *device, uint8_t kind)
{
    uint8_t end = kind + 1;
    uint32_t count = 0;

    assert_int_equal(kv_scan(device->kv, slice_of(&kind, 1), slice_of(&end, 1), false, count_keys, &count),
                     0);
    return count;
}

static inline size_t write_blob(struct fixture *f, struct arena *arena, const char *owner,
                                Rs__Extent ***ret_extents)
{
    struct blob_writer *w;
    struct buf *buf = buf_new(8192);
    size_t count;
    struct error err = {0};

    memset(buf->data, 'b', 8192);
    assert_int_equal(blob_writer_new(f->blobs, &f->policy, &f->c->shard, slice_str(owner),
                                     row_cluster_soon(f->c), &w, &err),
                     0);
    assert_int_equal(blob_write(w, buf, 0, 8192, &err), 0);
    assert_int_equal(blob_writer_finish(w, arena, ret_extents, &count, &err), 0);
    blob_writer_free(w);
    buf_unref(buf);
    return count;
}

static inline int read_blob(struct fixture *f, Rs__Extent **extents, size_t count)
{
    struct blob_reader *r;
    struct buf_part part = {0};
    int rc = blob_reader_new(f->blobs, extents, count, 0, 8192, row_cluster_soon(f->c), &r, NULL);

    if (rc)
        return rc;
    rc = blob_read(r, &part, NULL);
    if (rc == 0)
        buf_unref(part.buf);
    blob_reader_free(r);
    return rc;
}

static inline void with_fixture(struct row_cluster *c, void *test)
{
    struct fixture f;

    setup(&f, c);
    ((void (*)(struct row_cluster *, struct fixture *))test)(c, &f);
    teardown(&f);
}

static inline void run_gc_case(void **test)
{
    row_cluster_run(3, 3, with_fixture, *test);
}

/* A case on three devices, between setup() and teardown(). */
#define NAMED_GC_CASE(name, test) ((struct CMUnitTest){#name, run_gc_case, NULL, NULL, (void *)(test)})
#define GC_CASE(test) NAMED_GC_CASE(test, test)

#endif
