/* Damaged records: the replica abstains, gets them back from the others, and stays in service up to a bound. */
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"

#include <stdio.h>

#include "base/counter.h"
#include "base/record.h"
#include "storage/gc/gc_restore.h"
#include "storage/row/row_store_private.h"
#include "tests/lib/row_cluster.h"

static const struct ring *index_ring(void *ctx, uint32_t replicas)
{
    struct row_cluster *c = ctx;

    return replicas == ring_replicas(c->ring) ? c->ring : NULL;
}

WAITS static void restore(struct row_cluster *c, struct device *device)
{
    struct gc_options options = {
        .rpc = c->rpc, .hlc = &c->hlc, .rows = c->client, .ctx = c, .index_ring = index_ring, .manual = true};
    struct gc *gc;

    assert_int_equal(gc_new(&options, &gc), 0);
    gc->device.device = device;
    gc_restore(gc, &gc->device);
    gc_free(gc);
}

WAITS static void put(struct row_cluster *c, const char *name, const char *data, uint64_t expires_s)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    value.data = pb_data(slice_str(data));
    value.size = value.data.len;
    value.counted = true;
    value.expires_s = expires_s;
    assert_int_equal(
        row_write(c->client, &c->shard, slice_str(name), &value, row_cluster_soon(c), NULL, NULL, NULL), 0);
    row_cluster_quiet(c);
}

WAITS static void spoil(struct row_cluster *c, struct device *device, enum row_key_kind kind,
                        const char *name)
{
    struct kv_batch *batch = kv_batch_new();
    struct row_key key;

    assert_int_equal(
        kv_batch_put(batch, row_key_make(&key, kind, c->shard.id, slice_str(name)), SLICE("junk")), 0);
    assert_int_equal(kv_write(device->kv, batch), 0);
    kv_batch_free(batch);
    row_cache_clear(&device->rows->rows);
    memset(device->rows->cache, 0, sizeof device->rows->cache);
}

/* What this replica alone has; "abstains" if it does. */
WAITS static void expect(struct row_cluster *c, struct device *device, const char *name, const char *data)
{
    struct row_found found;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_store_read(device->rows, c->shard.id, slice_str(name), ROW_FULL, (struct ballot){0}, true,
                            &arena, &found);
    assert_true(rc == 0 || rc == -ENODEV);
    assert_string_equal(rc ? "abstains" : arena_str(&arena, found.data), data);
    arena_done(&arena);
    assert_int_equal(device->state, DEVICE_IN_SERVICE);
}

WAITS static int prepare(struct row_cluster *c, struct device *device, const char *name, struct ballot ballot)
{
    struct arena arena;
    struct row_op op = {.kind = ROW_OP_PREPARE,
                        .shard = c->shard.id,
                        .name = slice_str(name),
                        .replicas = ring_replicas(c->ring),
                        .ballot = ballot,
                        .arena = &arena};

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_store_submit(device->rows, &op);
    arena_done(&arena);
    return rc;
}

WAITS static void expect_same_sums(struct row_cluster *c, struct device *one, struct device *other)
{
    struct shard_record a, b;

    assert_int_equal(gc_shard_record(one, c->shard.id, &a), 0);
    assert_int_equal(gc_shard_record(other, c->shard.id, &b), 0);
    assert_compare(a.hash, ==, b.hash);
    assert_compare(a.count, ==, b.count);
    assert_compare(a.bytes, ==, b.bytes);
    assert_compare(a.replicas, ==, b.replicas);
    assert_null(one->rows->damage.first);
}

WAITS static void gc_restore__brings_back_every_kind_of_record(struct row_cluster *c)
{
    struct device *weak = row_cluster_holder(c, 0), *other = row_cluster_holder(c, 1);
    struct row_page page;
    struct arena arena;

    put(c, "head", "one", 0);
    put(c, "data", "two", 0);
    put(c, "whole", "three", 0);
    spoil(c, weak, ROW_KEY_HEAD, "head");
    spoil(c, weak, ROW_KEY_DATA, "data");
    expect(c, weak, "head", "abstains");
    expect(c, weak, "data", "abstains");
    expect(c, weak, "whole", "three");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_list(c->client, &c->shard, &(struct row_range){.limit = 10}, row_cluster_soon(c),
                              &arena, &page, NULL),
                     0);
    assert_int_equal(page.count, 3);
    arena_done(&arena);
    restore(c, weak);
    expect(c, weak, "head", "one");
    expect(c, weak, "data", "two");
    expect_same_sums(c, weak, other);

    spoil(c, weak, ROW_KEY_SHARD, "");
    expect(c, weak, "whole", "abstains");
    put(c, "new", "four", 0);
    restore(c, weak);
    expect(c, weak, "new", "four");
    expect_same_sums(c, weak, other);

    spoil(c, weak, ROW_KEY_SHARD, "");
    expect(c, weak, "whole", "abstains");
    restore(c, weak); /* Without a write, the others tell which ring it is on. */
    expect_same_sums(c, weak, other);

    spoil(c, weak, ROW_KEY_HEAD, ""); /* A configuration that the others do not have. */
    expect(c, weak, "whole", "abstains");
    restore(c, weak);
    expect(c, weak, "whole", "three");
    expect_same_sums(c, weak, other);
}

/* As in the target of a split that only one replica has heard of. */
WAITS static void gc_restore__rebuilds_the_record_of_a_shard_that_no_other_replica_has(struct row_cluster *c)
{
    struct device *weak = row_cluster_holder(c, 0), *other = row_cluster_holder(c, 1);

    assert_int_equal(prepare(c, weak, "row", (struct ballot){hlc_next(&c->hlc), 1}), 0);
    spoil(c, weak, ROW_KEY_SHARD, "");
    expect(c, weak, "row", "abstains");
    row_cluster_down(other);
    restore(c, weak);
    expect(c, weak, "row", "abstains");
    row_cluster_up(other);
    restore(c, weak);
    expect(c, weak, "row", "");
    assert_null(weak->rows->damage.first);
}

WAITS static void gc_restore__waits_for_a_quorum_of_the_others_and_fences_lost_promises(struct row_cluster *c)
{
    struct device *weak = row_cluster_holder(c, 0), *holder = row_cluster_holder(c, 1);
    struct device *laggard = row_cluster_holder(c, 2);

    put(c, "row", "old", 0);
    row_cluster_down(laggard);
    put(c, "row", "new", 0);
    row_cluster_up(laggard);
    struct ballot promise = {hlc_next(&c->hlc) + hlc_of_ms(20000), 9};
    assert_int_equal(prepare(c, weak, "row", promise), 0);
    spoil(c, weak, ROW_KEY_HEAD, "row");
    row_cluster_reopen(weak);
    row_cluster_down(holder);
    assert_int_equal(prepare(c, weak, "row", (struct ballot){promise.time + 1, 9}), -ENODEV);
    restore(c, weak);
    expect(c, weak, "row", "abstains");
    row_cluster_up(holder);
    restore(c, weak);
    expect(c, weak, "row", "new");
    /* The proposer who holds the lost promise can get no other. */
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(prepare(c, row_cluster_holder(c, i), "row", promise), -E_OUTBID);
}

/* An accept that reaches this replica only. */
WAITS static int accept_on(struct row_cluster *c, struct device *device, const char *name, const char *data,
                           struct ballot ballot)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct row_proposal packed = {.buf = NULL};

    value.data = pb_data(slice_str(data));
    value.size = value.data.len;
    value.counted = true;
    assert_int_equal(row_proposal_pack(&packed, &value, NULL), 0);
    struct row_op op = {.kind = ROW_OP_ACCEPT,
                        .shard = c->shard.id,
                        .name = slice_str(name),
                        .replicas = ring_replicas(c->ring),
                        .ballot = ballot,
                        .digest = packed.digest,
                        .flags = packed.flags,
                        .size = packed.size,
                        .meta = slice_of(packed.buf->data, packed.meta_size),
                        .data = slice_of(packed.buf->data + packed.meta_size, packed.data_size)};
    int rc = row_store_submit(device->rows, &op);
    row_proposal_done(&packed);
    return rc;
}

WAITS static void expect_read(struct row_cluster *c, struct device *away, struct device *also_away,
                              const char *data)
{
    struct row_state state;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    row_cluster_down(away);
    row_cluster_down(also_away);
    assert_int_equal(
        row_read(c->client, &c->shard, SLICE("row"), ROW_FULL, row_cluster_soon(c), &arena, &state, NULL), 0);
    assert_true(state.exists);
    assert_string_equal(arena_str(&arena, pb_slice(state.value->data)), data);
    row_cluster_quiet(c);
    row_cluster_up(away);
    row_cluster_up(also_away);
    arena_done(&arena);
}

enum { S, A, B, C, D, FIVE };

WAITS static void gc_restore__a_value_that_it_makes_readable_stays(struct row_cluster *c)
{
    struct device *on[FIVE];

    for (uint32_t i = 0; i < FIVE; i++)
        on[i] = row_cluster_holder(c, i);
    put(c, "row", "v0", 0);
    struct ballot first = {hlc_next(&c->hlc) + hlc_of_ms(1000), 9}, second = {first.time + 1, 9};
    assert_int_equal(accept_on(c, on[A], "row", "v1", first), 0);
    assert_int_equal(accept_on(c, on[B], "row", "v1", first), 0);
    assert_int_equal(prepare(c, on[S], "row", second), 0);
    assert_int_equal(prepare(c, on[C], "row", second), 0);
    assert_int_equal(prepare(c, on[D], "row", second), 0);
    assert_int_equal(accept_on(c, on[D], "row", "v2", second), 0);
    spoil(c, on[S], ROW_KEY_HEAD, "row");
    expect(c, on[S], "row", "abstains");
    row_cluster_down(on[D]);
    restore(c, on[S]);
    row_cluster_up(on[D]);
    expect_read(c, on[C], on[D], "v1");
    expect_read(c, on[A], on[B], "v1");
    assert_int_equal(accept_on(c, on[S], "row", "v2", second), -E_OUTBID);
}

static struct ballot years_ahead(struct row_cluster *c)
{
    return (struct ballot){hlc_next(&c->hlc) + hlc_of_ms(UINT64_C(1000) * 86400 * 1000), 9};
}

WAITS static void gc_restore__does_not_spread_a_failed_write_that_is_ahead(struct row_cluster *c)
{
    struct ballot ahead = years_ahead(c);
    struct device *on[FIVE];

    for (uint32_t i = 0; i < FIVE; i++)
        on[i] = row_cluster_holder(c, i);
    assert_int_equal(accept_on(c, on[A], "row", "failed", ahead), 0);
    assert_int_equal(accept_on(c, on[B], "row", "failed", ahead), 0);
    put(c, "row", "acknowledged", 0);
    spoil(c, on[S], ROW_KEY_HEAD, "row");
    expect(c, on[S], "row", "abstains");
    restore(c, on[S]);
    expect(c, on[S], "row", "abstains");
    expect(c, on[C], "row", "acknowledged");
    expect(c, on[D], "row", "acknowledged");

    /* On a quorum of the others, a value that is ahead is the row's value. */
    ahead.time += hlc_of_ms(1000);
    for (uint32_t i = A; i <= C; i++)
        assert_int_equal(accept_on(c, on[i], "row", "chosen", ahead), 0);
    restore(c, on[S]);
    expect(c, on[S], "row", "chosen");
}

/* Of the row's promise and the floor, once the shard's record and then the row are rebuilt. */
WAITS static struct ballot highest_after_repair(struct row_cluster *c, struct device *weak)
{
    struct row_found found;
    struct arena arena;

    spoil(c, weak, ROW_KEY_SHARD, "");
    spoil(c, weak, ROW_KEY_HEAD, "row");
    expect(c, weak, "row", "abstains");
    restore(c, weak);
    expect(c, weak, "row", "abstains");
    restore(c, weak);
    expect(c, weak, "row", "value");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_store_read(weak->rows, c->shard.id, SLICE("row"), ROW_META, (struct ballot){0}, true,
                                    &arena, &found),
                     0);
    arena_done(&arena);
    return found.highest;
}

WAITS static void gc_restore__a_vote_that_is_ahead_counts_for_its_shard_only(struct row_cluster *c)
{
    struct device *weak = row_cluster_holder(c, 0);
    struct ballot ahead = years_ahead(c);

    put(c, "row", "value", 0);
    assert_int_equal(prepare(c, weak, "row", ahead), 0);
    row_cluster_reopen(weak);
    c->shard.id[0] ^= 1;
    put(c, "row", "value", 0);
    assert_false(hlc_is_ahead(c->env, highest_after_repair(c, weak).time));
    c->shard.id[0] ^= 1;
    assert_compare(ballot_compare(highest_after_repair(c, weak), ahead), >, 0);
}

static bool count_entry(void *arg, struct slice key, struct slice value)
{
    (void)key;
    (void)value;
    ++*(int *)arg;
    return true;
}

WAITS static void gc_restore__an_only_replica_fails_that_row_until_it_is_overwritten(struct row_cluster *c)
{
    struct device *device = c->device[0];
    struct shard_stats stats;
    int expiring = 0;

    put(c, "row", "lost", UINT32_MAX);
    put(c, "other", "kept", 0);
    spoil(c, device, ROW_KEY_HEAD, "row");
    expect(c, device, "row", "abstains");
    restore(c, device);
    expect(c, device, "row", "abstains");
    expect(c, device, "other", "kept");
    put(c, "row", "rewritten", 0);
    restore(c, device);
    expect(c, device, "row", "rewritten");
    assert_int_equal(shard_stats(c->client, &c->shard, row_cluster_soon(c), &stats, NULL), 0);
    assert_int_equal(stats.count, 2);
    assert_int_equal(stats.bytes, strlen("kept") + strlen("rewritten"));
    assert_int_equal(kv_scan(device->kv, SLICE("x"), SLICE("y"), false, count_entry, &expiring), 0);
    assert_int_equal(expiring, 0);
}

WAITS static void gc_restore__too_many_condemn_the_drive(struct row_cluster *c)
{
    struct device *device = c->device[0];
    char name[16];

    for (int i = 0; i <= ROW_DAMAGE_MAX; i++) {
        assert_int_equal(device->state, DEVICE_IN_SERVICE);
        snprintf(name, sizeof name, "%d", i);
        spoil(c, device, ROW_KEY_HEAD, name);
        assert_int_equal(prepare(c, device, name, (struct ballot){hlc_next(&c->hlc), 9}), -ENODEV);
    }
    assert_int_equal(device->state, DEVICE_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROW_CASE(gc_restore__brings_back_every_kind_of_record, 3),
        ROW_CASE(gc_restore__rebuilds_the_record_of_a_shard_that_no_other_replica_has, 3),
        ROW_CASE(gc_restore__waits_for_a_quorum_of_the_others_and_fences_lost_promises, 3),
        ROW_CASE(gc_restore__a_value_that_it_makes_readable_stays, FIVE),
        ROW_CASE(gc_restore__does_not_spread_a_failed_write_that_is_ahead, FIVE),
        ROW_CASE(gc_restore__a_vote_that_is_ahead_counts_for_its_shard_only, 3),
        ROW_CASE(gc_restore__an_only_replica_fails_that_row_until_it_is_overwritten, 1),
        ROW_CASE(gc_restore__too_many_condemn_the_drive, 1),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
