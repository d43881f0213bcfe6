/* A ring changes under real devices: epochs, copying, leaving, restarts. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "storage/gc/gc.h"
#include "storage/gc/gc_repair.h"
#include "storage/row/row_move.h"
#include "storage/row/row_rings.h"
#include "storage/row/row_store_private.h"
#include "tests/lib/row_cluster.h"

enum { DEVICES = 4, REPLICAS = 3, ROWS = 100 };

struct fixture {
    struct row_cluster *c;
    struct row_rings   *rings;
    struct row_mover   *mover[DEVICES];
    uint64_t            whole[DEVICES];
    bool                lost[DEVICES], limited;
    uint16_t            from, to;      /* Who holds the shard, and who does not. */
};

static int report(void *ctx, uint16_t device, uint32_t replicas, const struct row_progress *progress)
{
    struct fixture *f = ctx;

    assert_int_equal(replicas, REPLICAS);
    if (progress->done)
        f->whole[device] = progress->epoch;
    return 0;
}

static bool is_lost(void *ctx, uint16_t device)
{
    return ((struct fixture *)ctx)->lost[device];
}

static void start_movers(struct fixture *f)
{
    for (uint32_t i = 0; i < DEVICES; i++) {
        struct row_mover_options options = { .device = f->c->device[i], .rows = f->c->client, .ctx = f, .report = report, .lost = is_lost };

        f->c->device[i]->rings = f->rings;
        assert_int_equal(row_mover_new(&options, &f->mover[i]), 0);
    }
}

static void stop_movers(struct fixture *f)
{
    for (uint32_t i = 0; i < DEVICES; i++)
        f->mover[i] = row_mover_free(f->mover[i]);
}

static void setup(struct fixture *f, struct row_cluster *c)
{
    struct ring_set set;

    *f = (struct fixture) { .c = c, .rings = row_rings_new() };
    assert_non_null(f->rings);
    assert_int_equal(row_rings_set(f->rings, c->ring), 0);
    row_client_follow(c->client, f->rings);
    ring_lookup(c->ring, shard_partition(&c->shard), &set);
    f->from = set.device[1];
    f->to = (uint16_t)(0 + 1 + 2 + 3 - set.device[0] - set.device[1] - set.device[2]);
    start_movers(f);
}

static void teardown(struct fixture *f)
{
    stop_movers(f);
    row_client_follow(f->c->client, NULL);
    for (uint32_t i = 0; i < DEVICES; i++)
        f->c->device[i]->rings = NULL;
    row_rings_free(f->rings);
}

/* The ring in which 'to' takes over from 'from' wherever it can. */
static struct ring *joint(struct fixture *f, uint16_t from, uint16_t to)
{
    const struct ring *ring = row_rings_view(f->rings, REPLICAS)->ring;
    uint32_t           partitions = ring_partitions(ring);
    struct ring_device device[DEVICES];
    uint16_t           slots[64 * REPLICAS], joining[64 * REPLICAS];
    struct ring_spec   spec = { .epoch = ring_epoch(ring) + 1, .hash_seed = ring_hash_seed(ring), .replicas = REPLICAS,
                                .part_power = (uint8_t)ring_part_power(ring), .full = partitions, .devices = device,
                                .device_count = DEVICES, .device = slots, .joining = joining };
    struct ring       *next;

    assert_true(partitions <= 64);
    for (uint16_t i = 0; i < DEVICES; i++)
        device[i] = *ring_device(ring, i);
    for (uint32_t p = 0; p < partitions; p++) {
        struct ring_set set;
        bool            has = false;

        ring_lookup(ring, p, &set);
        for (int r = 0; r < REPLICAS; r++)
            has = has || set.device[r] == to;
        for (int r = 0; r < REPLICAS; r++) {
            slots[p * REPLICAS + r] = set.device[r];
            joining[p * REPLICAS + r] = !has && set.device[r] == from ? to : RING_NONE;
        }
    }
    assert_int_equal(ring_new(&spec, &next, NULL), 0);
    return next;
}

static void publish(struct fixture *f, struct ring *ring)
{
    assert_int_equal(row_rings_set(f->rings, ring), 0);
    ring_unref(ring);
}

static void settle(struct fixture *f)
{
    const struct ring *ring = row_rings_view(f->rings, REPLICAS)->ring;
    struct ring       *next;

    assert_int_equal(ring_settle(ring, ring_epoch(ring) + 1, NULL, &next, NULL), 0);
    publish(f, next);
}

static int write_row(struct row_cluster *c, uint32_t i, uint64_t size)
{
    Rs__RowValue v = RS__ROW_VALUE__INIT;
    char         name[16];

    v.size = size;
    v.counted = size != 0;
    v.tombstone = size == 0;
    snprintf(name, sizeof name, "row-%03u", i);
    return row_write(c->client, &c->shard, slice_str(name), &v, row_cluster_soon(c), NULL, NULL, NULL);
}

static uint64_t read_row(struct row_cluster *c, uint32_t i)
{
    struct row_state state;
    struct arena     arena;
    char             name[16];
    uint64_t         size;

    snprintf(name, sizeof name, "row-%03u", i);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_read(c->client, &c->shard, slice_str(name), ROW_META, row_cluster_soon(c), &arena, &state, NULL), 0);
    size = state.exists ? state.value->size : 0;
    arena_done(&arena);
    return size;
}

/* Live rows of the shard on one device, as its own index counts them. */
static int64_t rows_on(struct fixture *f, uint16_t device)
{
    struct shard_state state;

    assert_int_equal(shard_load(f->c->device[device]->rows, f->c->shard.id, &state), 0);
    return state.record.count;
}

#define WAIT_FOR(condition)                                                                        \
    for (int tries_ = 0; !(condition); tries_++) {                                                 \
        assert_true(tries_ < 4000);                                                                \
        task_sleep(5 * NS_PER_MS);                                                                 \
    }

static void moves(struct row_cluster *c)
{
    struct fixture f;

    setup(&f, c);
    for (uint32_t i = 0; i < ROWS; i++)
        assert_int_equal(write_row(c, i, i + 1), 0);
    assert_int_equal(write_row(c, 7, 0), 0);
    assert_int_equal(rows_on(&f, f.to), 0);

    publish(&f, joint(&f, f.from, f.to));
    WAIT_FOR(f.whole[f.to] == 2);
    assert_int_equal(rows_on(&f, f.to), ROWS - 1);
    assert_int_equal(write_row(c, 8, 1000), 0);

    settle(&f);
    assert_int_equal(write_row(c, 9, 1001), 0);
    WAIT_FOR(rows_on(&f, f.from) == 0);
    for (uint32_t i = 0; i < ROWS; i++)
        assert_int_equal(read_row(c, i), i == 7 ? 0 : i == 8 ? 1000 : i == 9 ? 1001 : i + 1);
    teardown(&f);
}

/* The survivor missed the last write. */
static void recovers(struct row_cluster *c)
{
    struct device *survivor = row_cluster_holder(c, 0), *other = row_cluster_holder(c, 2);
    struct fixture f;

    setup(&f, c);
    for (uint32_t i = 0; i < ROWS; i++)
        assert_int_equal(write_row(c, i, i + 1), 0);
    assert_int_equal(write_row(c, 7, 0), 0);
    WAIT_FOR(rows_on(&f, survivor->id) == ROWS - 1);
    row_cluster_down(survivor);
    assert_int_equal(write_row(c, 8, 1000), 0);
    row_cluster_up(survivor);
    row_cluster_down(c->device[f.from]);
    row_cluster_down(other);

    f.lost[f.from] = true;   /* The other one may come back, and has the write. */
    publish(&f, joint(&f, f.from, f.to));
    task_sleep(ROW_MOVE_RETRY_MS * NS_PER_MS / 2);
    assert_int_equal(rows_on(&f, f.to), 0);
    f.lost[other->id] = true;
    WAIT_FOR(f.whole[f.to] == 2);
    settle(&f);
    for (uint32_t i = 0; i < ROWS; i++)
        assert_int_equal(read_row(c, i), i == 7 ? 0 : i + 1);
    assert_int_equal(write_row(c, 8, 2000), 0);
    teardown(&f);
}

/* A client that does not know of the change counts the old replicas. */
static void refuses(struct row_cluster *c)
{
    struct row_client *old = row_client_new(c->rpc, &c->hlc);
    struct row_rings  *behind = row_rings_new();
    Rs__RowValue       v = RS__ROW_VALUE__INIT;
    struct fixture     f;
    int64_t            refused;

    setup(&f, c);
    assert_int_equal(row_rings_set(behind, c->ring), 0);
    row_client_follow(old, behind);
    assert_int_equal(write_row(c, 1, 5), 0);
    publish(&f, joint(&f, f.from, f.to));
    WAIT_FOR(f.whole[f.to] == 2);
    refused = counter_value("row_epoch_refused");
    assert_int_equal(row_write(old, &c->shard, SLICE("row-001"), &v, env_now(c->env) + 300 * NS_PER_MS, NULL, NULL, NULL),
                     -E_UNAVAILABLE);
    assert_true(counter_value("row_epoch_refused") >= refused + REPLICAS);
    assert_int_equal(read_row(c, 1), 5);
    /* Once it has the ring, it goes on. */
    assert_int_equal(row_rings_set(behind, row_rings_view(f.rings, REPLICAS)->ring), 0);
    v.size = 6;
    assert_int_equal(row_write(old, &c->shard, SLICE("row-001"), &v, row_cluster_soon(c), NULL, NULL, NULL), 0);
    assert_int_equal(read_row(c, 1), 6);
    teardown(&f);
    row_client_free(old);
    row_rings_free(behind);
}

/* What was adopted is durable: a store that ran back would not be followed. */
static void remembers(struct row_cluster *c)
{
    struct row_rings *first = row_rings_new();
    struct fixture    f;

    setup(&f, c);
    assert_int_equal(row_rings_set(first, c->ring), 0);
    publish(&f, joint(&f, f.from, f.to));
    WAIT_FOR(f.whole[f.to] == 2);
    stop_movers(&f);
    for (uint32_t i = 0; i < DEVICES; i++) {
        row_cluster_reopen(c->device[i]);
        assert_int_equal(c->device[i]->rows->epoch[REPLICAS], 2);
        assert_int_equal(row_store_adopt(c->device[i]->rows, row_rings_view(first, REPLICAS)), -E_STALE);
    }
    /* And the device that joins is filled again from where it was, and reported. */
    f.whole[f.to] = 0;
    start_movers(&f);
    WAIT_FOR(f.whole[f.to] == 2);
    teardown(&f);
    row_rings_free(first);
}

/* It left, the others deleted and purged, and it comes back with what it had kept. */
static void comes_back(struct row_cluster *c)
{
    struct fixture f;

    setup(&f, c);
    assert_int_equal(write_row(c, 1, 5), 0);
    assert_int_equal(write_row(c, 2, 5), 0);
    f.mover[f.from] = row_mover_free(f.mover[f.from]);   /* It sleeps through what follows. */
    publish(&f, joint(&f, f.from, f.to));
    WAIT_FOR(f.whole[f.to] == 2);
    settle(&f);
    assert_int_equal(write_row(c, 1, 0), 0);
    WAIT_FOR(rows_on(&f, f.to) == 1);
    assert_int_equal(rows_on(&f, f.from), 2);

    publish(&f, joint(&f, f.to, f.from));
    assert_int_equal(row_store_adopt(c->device[f.from]->rows, row_rings_view(f.rings, REPLICAS)), 0);
    assert_int_equal(rows_on(&f, f.from), 0);   /* Empty, before it is asked for anything. */
    struct row_mover_options options = { .device = c->device[f.from], .rows = c->client, .ctx = &f, .report = report };
    assert_int_equal(row_mover_new(&options, &f.mover[f.from]), 0);
    WAIT_FOR(f.whole[f.from] == 4);
    assert_int_equal(rows_on(&f, f.from), 1);
    settle(&f);
    assert_int_equal(read_row(c, 1), 0);
    assert_int_equal(read_row(c, 2), 5);
    teardown(&f);
}

/* A shard whose sum says that rows are left, and none is: it goes all the same, and the ring can be adopted. */
static void drifted(struct row_cluster *c)
{
    struct shard_record record = { .count = 1, .hash = 77, .replicas = REPLICAS };
    uint8_t             id[SHARD_ID_BYTES] = { 0xee }, bytes[SHARD_RECORD_BYTES];
    struct kv_batch    *batch = kv_batch_new();
    struct row_key      key;
    bool                any = false;
    struct slice        name = row_key_make(&key, ROW_KEY_SHARD, id, SLICE_NONE);

    assert_non_null(batch);
    shard_record_encode(&record, name, bytes);
    assert_int_equal(kv_batch_put(batch, name, slice_of(bytes, sizeof bytes)), 0);
    assert_int_equal(kv_write(c->device[0]->kv, batch), 0);
    kv_batch_free(batch);
    assert_int_equal(row_store_holds(c->device[0]->rows, &any), 0);
    assert_true(any);
    assert_int_equal(row_store_forget(c->device[0]->rows, id), 0);
    assert_int_equal(row_store_holds(c->device[0]->rows, &any), 0);
    assert_false(any);
}

/* A failed write from a clock that was an hour ahead lies on a replica that stays. */
static void left_ahead(struct row_cluster *c)
{
    struct fixture f;

    setup(&f, c);
    assert_int_equal(write_row(c, 0, 1), 0);
    row_cluster_quiet(c);
    struct row_op failed = { .kind = ROW_OP_ACCEPT, .shard = c->shard.id, .name = SLICE("row-000"), .replicas = REPLICAS, .epoch = 1,
                             .ballot = { hlc_of_ms((uint64_t)(env_wall(c->env) / NS_PER_MS) + 3600 * 1000), 1 }, .data = SLICE("failed") };
    failed.digest = row_digest_of(failed.meta, failed.data);
    assert_int_equal(row_store_submit(row_cluster_holder(c, 0)->rows, &failed), 0);

    publish(&f, joint(&f, f.from, f.to));
    WAIT_FOR(f.whole[f.to] == 2);
    settle(&f);
    assert_int_equal(read_row(c, 0), 1);
    teardown(&f);
}

static bool is_limited(void *ctx)
{
    return ((struct fixture *)ctx)->limited;
}

static const struct ring *find_index_ring(void *ctx, uint32_t replicas)
{
    return replicas == REPLICAS ? row_rings_view(((struct fixture *)ctx)->rings, REPLICAS)->ring : NULL;
}

static void sync_rows(struct fixture *f, struct gc *gc)
{
    for (int pass = 0; pass < 3; pass++) {
        task_sleep(5 * NS_PER_MS);
        gc_run(gc);
    }
    WAIT_FOR(rows_on(f, f->from) == ROWS);
}

static void sync_under_limit(struct row_cluster *c)
{
    struct fixture    f;
    struct gc        *gc;
    struct gc_options options = { .rpc = c->rpc, .hlc = &c->hlc, .rows = c->client, .ctx = &f, .index_ring = find_index_ring,
                                  .repair_ms = 1, .manual = true };

    setup(&f, c);
    for (uint32_t i = 1; i < ROWS; i++)
        assert_int_equal(write_row(c, i, 1), 0);
    stop_movers(&f);
    row_cluster_quiet(c);
    c->device[f.from]->state = DEVICE_FAILED;
    assert_int_equal(write_row(c, 0, 1), 0);
    row_cluster_quiet(c);
    c->device[f.from]->state = DEVICE_IN_SERVICE;
    assert_int_equal(rows_on(&f, f.from), ROWS - 1);
    publish(&f, joint(&f, f.from, f.to));
    assert_int_equal(gc_new(&options, &gc), 0);
    gc_follow_ring_limit(gc, is_limited);
    for (uint32_t i = 0; i < DEVICES; i++) {
        assert_int_equal(row_store_adopt(c->device[i]->rows, row_rings_view(f.rings, REPLICAS)), 0);
        assert_int_equal(gc_add(gc, c->device[i]), 0);
    }
    f.limited = true;
    sync_rows(&f, gc);
    assert_true(rows_on(&f, f.to) <= 1);   /* The row that an old replica has missed. */
    int64_t walks = counter_value("repair_shards_differ");
    sync_rows(&f, gc);
    assert_int_equal(counter_value("repair_shards_differ"), walks);
    f.limited = false;
    sync_rows(&f, gc);
    WAIT_FOR(rows_on(&f, f.to) == ROWS);
    gc_free(gc);
    teardown(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NAMED_ROW_CASE(row_move__copies_from_a_minority_only_when_the_others_are_declared_lost, recovers, DEVICES, REPLICAS),
        NAMED_ROW_CASE(row_move__joining_device_gets_all_rows_and_leaving_one_drops_them, moves, DEVICES, REPLICAS),
        NAMED_ROW_CASE(row_move__a_failed_write_that_is_ahead_is_not_copied, left_ahead, DEVICES, REPLICAS),
        NAMED_ROW_CASE(row_move__anti_entropy_fills_no_joining_device_under_a_limit, sync_under_limit, DEVICES, REPLICAS),
        NAMED_ROW_CASE(row_move__older_epoch_is_refused, refuses, DEVICES, REPLICAS),
        NAMED_ROW_CASE(row_move__epoch_survives_a_restart, remembers, DEVICES, REPLICAS),
        NAMED_ROW_CASE(row_move__device_that_comes_back_joins_empty, comes_back, DEVICES, REPLICAS),
        NAMED_ROW_CASE(row_move__shard_with_a_wrong_sum_is_forgotten, drifted, DEVICES, REPLICAS),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
