/* A watch tells which shards have changed, with one call to each drive, and says "all" when it cannot know. */
#include "tests/lib/cases.h"

#include "base/counter.h"
#include "storage/row/row_rings.h"
#include "storage/row/shard_watch.h"
#include "tests/lib/row_cluster.h"

enum { DRIVES = 3, SHARDS = 40 };

struct fixture {
    struct row_cluster *c;
    struct row_rings *rings;
    struct shard_watch *watch;
    uint64_t stamp;
};

static struct shard shard_of(const struct fixture *f, uint32_t number)
{
    struct shard shard = {.ring = f->c->ring};

    shard_slot_first_id(number * (SHARD_SLOTS / SHARDS), shard.id);
    return shard;
}

static void write_shard(struct fixture *f, uint32_t number)
{
    struct shard shard = shard_of(f, number);
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    assert_int_equal(
        row_write(f->c->client, &shard, SLICE("a"), &value, row_cluster_soon(f->c), NULL, NULL, NULL), 0);
    row_cluster_quiet(f->c);
}

/* Bits: the shards that have changed since the last call. */
static uint64_t poll_shards(struct fixture *f)
{
    uint64_t changed = 0;

    shard_watch_poll(f->watch);
    for (uint32_t number = 0; number < SHARDS; number++) {
        struct shard shard = shard_of(f, number);

        changed |= (uint64_t)shard_watch_changed(f->watch, shard.id, f->stamp) << number;
    }
    f->stamp = shard_watch_stamp(f->watch);
    return changed;
}

#define ALL ((UINT64_C(1) << SHARDS) - 1)

static struct fixture setup(struct row_cluster *c)
{
    struct fixture f = {.c = c, .rings = row_rings_new(), .watch = shard_watch_new(c->client)};

    assert_int_equal(row_rings_set(f.rings, c->ring), 0);
    row_client_follow(c->client, f.rings);
    for (uint32_t number = 0; number < SHARDS; number++)
        write_shard(&f, number);
    assert_int_equal(poll_shards(&f), ALL);
    return f;
}

static void teardown(struct fixture *f)
{
    shard_watch_free(f->watch);
    row_client_follow(f->c->client, NULL);
    row_rings_free(f->rings);
}

static void watch__names_only_what_was_written_with_one_call_a_drive(struct row_cluster *c)
{
    struct fixture f = setup(c);
    int64_t calls = counter_value("rpc_calls_local");

    assert_int_equal(poll_shards(&f), 0);
    assert_int_equal(counter_value("rpc_calls_local") - calls, DRIVES);
    uint64_t earlier = f.stamp;
    write_shard(&f, 2);
    write_shard(&f, 5);
    assert_int_equal(poll_shards(&f), 1 << 2 | 1 << 5);
    assert_int_equal(poll_shards(&f), 0);
    f.stamp = earlier; /* Of a user who has not read them since. */
    assert_int_equal(poll_shards(&f), 1 << 2 | 1 << 5);
    teardown(&f);
}

static void watch__needs_half_of_the_replicas(struct row_cluster *c)
{
    struct fixture f = setup(c);

    row_cluster_down(c->device[0]);
    write_shard(&f, 1);
    row_cluster_up(c->device[0]);
    row_cluster_down(c->device[1]);
    assert_int_equal(poll_shards(&f), 1 << 1);
    assert_int_equal(poll_shards(&f), 0);
    row_cluster_down(c->device[2]);
    assert_int_equal(poll_shards(&f), ALL);
    assert_int_equal(poll_shards(&f), ALL);
    row_cluster_up(c->device[1]);
    row_cluster_up(c->device[2]);
    assert_int_equal(poll_shards(&f), 1 << 1); /* The drive that was away tells of it only now. */
    teardown(&f);
}

static void watch__doubts_all_after_a_restart_or_a_new_ring(struct row_cluster *c)
{
    struct fixture f = setup(c);
    struct ring *next;

    row_cluster_reopen(c->device[1]);
    assert_int_equal(poll_shards(&f), ALL);
    assert_int_equal(poll_shards(&f), 0);
    assert_int_equal(ring_undo(c->ring, ring_epoch(c->ring) + 1, &next, NULL), 0);
    assert_int_equal(row_rings_set(f.rings, next), 0);
    ring_unref(next);
    assert_int_equal(poll_shards(&f), ALL);
    assert_int_equal(poll_shards(&f), 0);
    teardown(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROW_CASE(watch__names_only_what_was_written_with_one_call_a_drive, DRIVES),
        ROW_CASE(watch__needs_half_of_the_replicas, DRIVES),
        ROW_CASE(watch__doubts_all_after_a_restart_or_a_new_ring, DRIVES),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
