/* Row repair reads in proportion to what differs, and walks a shard only for what the accept logs do not tell. */
#include "base/task_each.h"
#include "storage/row/row_stats.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/storage/gc/gc_fixture.h"

enum { WRITERS = 64, HOUR_MS = 3600 * 1000, AWAY = 2 };

struct writing {
    struct row_cluster *c;
    uint32_t step;
    const char *value;
};

static void write_one(void *arg, uint32_t at)
{
    const struct writing *w = arg;
    char name[16];

    snprintf(name, sizeof name, "row-%06u", at * w->step);
    assert_int_equal(put(w->c, name, w->value, NULL, 0, 0), 0);
}

static void write_rows(struct row_cluster *c, uint32_t count, uint32_t step, const char *value)
{
    task_each(c->env->sched, "writer", count, WRITERS, write_one, &(struct writing){c, step, value});
    row_cluster_quiet(c);
}

static void miss_rows(struct row_cluster *c, uint32_t count, uint32_t step)
{
    row_cluster_down(row_cluster_holder(c, AWAY));
    write_rows(c, count, step, "missed");
    row_cluster_up(row_cluster_holder(c, AWAY));
}

static bool is_level(struct row_cluster *c)
{
    struct shard_record record[3];

    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(gc_shard_record(c->device[i], c->shard.id, &record[i]), 0);
    return record[0].hash == record[1].hash && record[0].hash == record[2].hash;
}

/* Entries and gaps, on all drives. Each drive has one key besides. */
static uint32_t count_log_keys(struct row_cluster *c)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < 3; i++)
        count += keys(c->device[i], ROW_KEY_ACCEPT_LOG) - 1;
    return count;
}

struct cost {
    int64_t rows, entries, batches, walks, hash_calls;
};

static struct cost cost_so_far(void)
{
    return (struct cost){counter_value("repair_rows_read") + counter_value("row_scan_rows"),
                         counter_value("accept_log_entries_read"), counter_value("repair_batches"),
                         counter_value("repair_walks"), counter_value("repair_hash_calls")};
}

static struct cost run_passes(struct fixture *f, int passes)
{
    struct cost before = cost_so_far();

    later(f, passes);
    struct cost after = cost_so_far();
    return (struct cost){after.rows - before.rows, after.entries - before.entries,
                         after.batches - before.batches, after.walks - before.walks,
                         after.hash_calls - before.hash_calls};
}

/* --- By the logs. --- */

static void miss_some_of(struct row_cluster *c, void *arg)
{
    enum { MISSED = 300 };
    uint32_t size = *(const uint32_t *)arg;
    struct fixture f;

    setup(&f, c);
    write_rows(c, size, 1, "first");
    assert_int_equal(run_passes(&f, 1).rows, 0);
    assert_int_equal(count_log_keys(c), 0);
    row_cluster_down(row_cluster_holder(c, AWAY));
    write_rows(c, MISSED, size / MISSED, "missed");
    assert_int_equal(run_passes(&f, 2).rows, 0);
    row_cluster_up(row_cluster_holder(c, AWAY));
    for (uint32_t i = 0; i < 3; i++)
        row_cluster_reopen(c->device[i]);

    struct cost cost = run_passes(&f, 1);
    print_message("%u rows, %d missed: %lld rows and %lld log entries read, in %lld batches\n", size, MISSED,
                  (long long)cost.rows, (long long)cost.entries, (long long)cost.batches);
    assert_true(is_level(c));
    assert_int_equal(cost.rows, MISSED);
    assert_int_equal(cost.batches, (MISSED + ROW_SYNC_BATCH - 1) / ROW_SYNC_BATCH);
    assert_compare(cost.entries, <=, 8 * MISSED);
    assert_int_equal(count_log_keys(c), 0);
    teardown(&f);
}

static void repair__reads_only_the_missed_rows_at_any_size(void **state)
{
    (void)state;
    row_cluster_run(3, 3, miss_some_of, &(uint32_t){600});
    row_cluster_run(3, 3, miss_some_of, &(uint32_t){6000});
}

/* The logs have several pages, which end at other slots on the replica that was away. */
static void repair__finds_a_few_missed_writes_among_many(struct row_cluster *c, struct fixture *f)
{
    write_rows(c, 3000, 1, "first");
    miss_rows(c, 5, 5000);
    write_rows(c, 4000, 7, "second");
    miss_rows(c, 3, 100001);
    struct cost cost = run_passes(f, 1);
    assert_true(is_level(c));
    assert_compare(cost.rows, <=, 8);
    assert_int_equal(count_log_keys(c), 0);
}

static void repair__reads_a_row_once_that_was_written_often(struct row_cluster *c, struct fixture *f)
{
    write_rows(c, 10, 1, "first");
    for (int i = 0; i < 20; i++)
        miss_rows(c, 1, 1);
    assert_int_equal(run_passes(f, 1).rows, 1);
    assert_true(is_level(c));
}

static struct cost run_pass_of(struct fixture *f, uint32_t repair_ms)
{
    for (uint32_t i = 0; i < f->gc->count; i++) {
        f->gc->worker[i]->o.repair_ms = repair_ms;
        f->gc->worker[i]->device.repair.at = 0;
    }
    return run_passes(f, 1);
}

static void repair__reads_nothing_for_writes_on_their_way(struct row_cluster *c, struct fixture *f)
{
    write_rows(c, 100, 1, "first");
    for (uint32_t pass = 1; pass <= 3; pass++) {
        miss_rows(c, pass, 1);
        assert_int_equal(run_pass_of(f, HOUR_MS).rows, 0);
    }
    assert_int_equal(run_pass_of(f, 1).rows, 3);
    assert_true(is_level(c));
}

static void repair__goes_on_between_the_others_while_a_replica_is_away(struct row_cluster *c,
                                                                       struct fixture *f)
{
    for (int i = 0; i < 12; i++) { /* Each time in other slots. */
        miss_rows(c, 100, 1);
        task_sleep(ACCEPT_LOG_SLOT_MS * NS_PER_MS);
    }
    row_cluster_down(row_cluster_holder(c, 1));
    assert_int_equal(run_passes(f, 1).walks, 0);
    assert_int_equal(keys(row_cluster_holder(c, AWAY), ROW_KEY_HEAD), 100);

    /* What was compared stays in the logs, but is not read again. */
    write_rows(c, 200, 1, "third");
    assert_compare(run_passes(f, 1).entries, <, 1200);
    row_cluster_up(row_cluster_holder(c, 1));
    assert_int_equal(run_passes(f, 1).walks, 0);
    assert_true(is_level(c));
}

/* No drive has room for another cursor, and only the pass with this number is the shard's turn. */
static struct cost run_crowded_pass(struct fixture *f, uint8_t pass)
{
    for (uint32_t i = 0; i < f->gc->count; i++) {
        struct gc_device *d = &f->gc->worker[i]->device;

        for (uint32_t at = 0; at < GC_LAGGING_SHARDS; at++)
            d->lag[at] = (struct gc_lag){.until = INT64_MAX};
        d->repair.pass = pass;
    }
    return run_passes(f, 1);
}

static void repair__without_a_cursor_reads_level_logs_only_in_their_turn(struct row_cluster *c,
                                                                         struct fixture *f)
{
    enum { OLD = 2000 };
    uint8_t turn = c->shard.id[SHARD_ID_BYTES - 1];

    later(f, 1);
    row_cluster_down(row_cluster_holder(c, AWAY));
    for (int i = 0; i < 10; i++) {
        write_rows(c, OLD / 10, 1, "missed");
        task_sleep(ACCEPT_LOG_SLOT_MS * NS_PER_MS);
    }
    assert_compare(run_crowded_pass(f, turn + 1).entries, <, OLD);

    /* A difference does not wait for the turn. */
    row_cluster_up(row_cluster_holder(c, AWAY));
    row_cluster_down(row_cluster_holder(c, 1));
    assert_int_equal(run_crowded_pass(f, turn + 1).walks, 0);
    assert_int_equal(keys(row_cluster_holder(c, AWAY), ROW_KEY_HEAD), OLD / 10);
    assert_compare(run_crowded_pass(f, turn).entries, >=, OLD);
}

/* Leaves the first two replicas up. The second lacks the row. */
static void differ_in(struct row_cluster *c, const char *name)
{
    row_cluster_up(row_cluster_holder(c, AWAY));
    row_cluster_down(row_cluster_holder(c, 1));
    assert_int_equal(put(c, name, "missed", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    row_cluster_up(row_cluster_holder(c, 1));
    row_cluster_down(row_cluster_holder(c, AWAY));
}

/* Returns the number of log entries that it took. */
static int64_t expect_agreed_count(struct row_cluster *c, uint64_t count)
{
    int64_t before = cost_so_far().entries, deadline = row_cluster_soon(c);
    struct shard_stats stats;
    bool agreed;

    task_sleep((ROW_STATS_QUIET_MS + 2 * ACCEPT_LOG_SLOT_MS) * NS_PER_MS);
    assert_int_equal(shard_stats_agreed(c->client, &c->shard, deadline, deadline, &stats, &agreed, NULL), 0);
    assert_true(agreed);
    assert_int_equal(stats.count, count);
    return cost_so_far().entries - before;
}

static void sums__look_for_a_difference_from_the_newest_write_backwards(struct row_cluster *c)
{
    enum { OLD = 500 };

    differ_in(c, "old");
    task_sleep(ROW_STATS_QUIET_MS * NS_PER_MS);
    write_rows(c, OLD, 1, "first");
    expect_agreed_count(c, OLD + 1);
    differ_in(c, "new");
    assert_compare(expect_agreed_count(c, OLD + 2), <, 10);
}

static void repair__compares_unchanged_shards_with_a_call_for_each_pair_of_drives(struct row_cluster *c,
                                                                                  struct fixture *f)
{
    enum { SHARDS = 100 };

    for (uint32_t i = 0; i < SHARDS; i++) {
        c->shard.id[0] = (uint8_t)i;
        assert_int_equal(put(c, "row", "first", NULL, 0, 0), 0);
    }
    later(f, 1);
    int64_t compared = counter_value("repair_shards_compared");
    struct cost cost = run_passes(f, 1);
    assert_int_equal(counter_value("repair_shards_compared") - compared, 3 * SHARDS);
    assert_int_equal(cost.hash_calls, 3 * 2);
    assert_int_equal(cost.rows + cost.entries, 0);
}

static void repair__leaves_no_log_of_a_forgotten_shard(struct row_cluster *c)
{
    write_rows(c, 10, 1, "first");
    assert_compare(count_log_keys(c), >, 0);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(row_store_forget(c->device[i]->rows, c->shard.id), 0);
    assert_int_equal(count_log_keys(c), 0);
}

/* --- By a walk. --- */

static uint32_t count_gaps(struct row_cluster *c)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < 3; i++) {
        struct accept_log_page page;

        assert_int_equal(accept_log_read(c->device[i]->rows, c->shard.id, 0, ACCEPT_LOG_END, 1, &page), 0);
        count += page.gap || page.lossy;
        text_done(&page.entries);
    }
    return count;
}

static void expect_one_walk(struct fixture *f)
{
    assert_false(is_level(f->c));
    assert_int_equal(run_passes(f, 3).walks, 1);
    assert_true(is_level(f->c));
}

static void repair__gives_up_a_log_that_outgrows_its_shard(struct row_cluster *c, struct fixture *f)
{
    for (uint32_t i = 0; i < f->gc->count; i++)
        f->gc->worker[i]->log_entries_min = 50;
    write_rows(c, 20, 1, "first");
    later(f, 1);
    row_cluster_down(row_cluster_holder(c, AWAY));
    for (int i = 0; i < 10; i++)
        write_rows(c, 20, 1, "missed");
    later(f, 1);
    assert_int_equal(count_gaps(c), 2);
    assert_int_equal(count_log_keys(c), 2);
    row_cluster_up(row_cluster_holder(c, AWAY));
    expect_one_walk(f);
    assert_int_equal(count_gaps(c), 0);
}

static void repair__gives_up_the_overlong_log_of_a_lone_survivor(struct row_cluster *c, struct fixture *f)
{
    for (uint32_t i = 0; i < f->gc->count; i++)
        f->gc->worker[i]->log_entries_min = 50;
    row_cluster_down(row_cluster_holder(c, AWAY));
    for (int i = 0; i < 10; i++)
        write_rows(c, 20, 1, "missed");
    row_cluster_down(row_cluster_holder(c, 1));
    assert_int_equal(run_passes(f, 1).walks, 0);
    assert_int_equal(count_gaps(c), 1);
    assert_int_equal(keys(row_cluster_holder(c, 0), ROW_KEY_ACCEPT_LOG), 2);
    row_cluster_up(row_cluster_holder(c, 1));
    row_cluster_up(row_cluster_holder(c, AWAY));
    later(f, 3);
    assert_true(is_level(c));
    assert_int_equal(count_gaps(c), 0);
}

static void keep_no_log(struct row_cluster *c, void *arg)
{
    struct fixture f;

    (void)arg;
    setup(&f, c);
    for (int i = 0; i < 3; i++) {
        write_rows(c, 300, 1, "again");
        later(&f, 1);
        assert_int_equal(keys(row_cluster_holder(c, 0), ROW_KEY_ACCEPT_LOG), 1);
    }
    teardown(&f);
}

static void repair__leaves_an_only_replica_no_log(void **state)
{
    (void)state;
    row_cluster_run(1, 1, keep_no_log, NULL);
}

static bool delete_key(void *batch, struct slice key, struct slice value)
{
    (void)value;
    return kv_batch_delete(batch, key) == 0;
}

static bool spoil_entries(void *batch, struct slice key, struct slice value)
{
    (void)value;
    return key.size == 1 || kv_batch_put(batch, key, SLICE("rotten beyond repair")) == 0;
}

static void change_logs(struct row_cluster *c, kv_visit change)
{
    static const uint8_t range[] = {ROW_KEY_ACCEPT_LOG, ROW_KEY_ACCEPT_LOG + 1};
    struct kv_batch *batch = kv_batch_new();

    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(
            kv_scan(c->device[i]->kv, slice_of(range, 1), slice_of(range + 1, 1), false, change, batch), 0);
        assert_int_equal(kv_write(c->device[i]->kv, batch), 0);
    }
    kv_batch_free(batch);
}

static void repair__marks_a_gap_in_the_shards_of_an_earlier_release(struct row_cluster *c, struct fixture *f)
{
    write_rows(c, 20, 1, "first");
    miss_rows(c, 5, 1);
    change_logs(c, delete_key);
    for (uint32_t i = 0; i < 3; i++)
        row_cluster_reopen(c->device[i]);
    assert_int_equal(count_gaps(c), 3);
    expect_one_walk(f);
    assert_int_equal(count_gaps(c), 0);
}

/* Release 0.5 writes rows, and leaves the keys of the log as they are. */
static void repair__marks_a_gap_after_a_step_back_to_an_earlier_release(struct row_cluster *c)
{
    struct kv_batch *batch = kv_batch_new();
    struct slice mark[3];
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    write_rows(c, 20, 1, "first");
    for (uint32_t i = 0; i < 3; i++) {
        row_cluster_reopen(c->device[i]);
        assert_int_equal(kv_get(c->device[i]->kv, SLICE("m"), &arena, &mark[i]), 0);
    }
    assert_int_equal(count_gaps(c), 0);
    write_rows(c, 20, 1, "unlogged");
    change_logs(c, delete_key);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(kv_batch_put(batch, SLICE("m"), mark[i]), 0);
        assert_int_equal(kv_write(c->device[i]->kv, batch), 0);
        row_cluster_reopen(c->device[i]);
    }
    assert_int_equal(count_gaps(c), 3);
    arena_done(&arena);
    kv_batch_free(batch);
}

static void repair__walks_a_shard_whose_logs_are_damaged(struct row_cluster *c, struct fixture *f)
{
    write_rows(c, 20, 1, "first");
    miss_rows(c, 5, 1);
    change_logs(c, spoil_entries);
    expect_one_walk(f);
    assert_int_equal(count_gaps(c), 0);
}

static void repair__walks_for_a_difference_that_no_log_explains(struct row_cluster *c, struct fixture *f)
{
    write_rows(c, 20, 1, "first");
    miss_rows(c, 5, 1);
    change_logs(c, delete_key);
    expect_one_walk(f);
}

static bool never(void *ctx)
{
    (void)ctx;
    return false;
}

static void repair__makes_no_new_call_before_the_upgrade_is_complete(struct row_cluster *c, struct fixture *f)
{
    row_sync_follow_version(c->client, never, NULL);
    c->rpc->methods[METHOD_ACCEPT_LOG].handler = NULL;
    write_rows(c, 300, 1, "first");
    miss_rows(c, 5, 1);
    int64_t calls = counter_value("repair_hash_calls");
    expect_one_walk(f);
    assert_int_equal(counter_value("repair_hash_calls"), calls);
    assert_int_equal(count_gaps(c), 3);
    assert_compare(count_log_keys(c), <=, 3 + 5); /* With what the walk has copied. */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(repair__reads_only_the_missed_rows_at_any_size),
        GC_CASE(repair__finds_a_few_missed_writes_among_many),
        GC_CASE(repair__reads_a_row_once_that_was_written_often),
        GC_CASE(repair__reads_nothing_for_writes_on_their_way),
        GC_CASE(repair__goes_on_between_the_others_while_a_replica_is_away),
        GC_CASE(repair__without_a_cursor_reads_level_logs_only_in_their_turn),
        ROW_CASE(sums__look_for_a_difference_from_the_newest_write_backwards, 3),
        GC_CASE(repair__compares_unchanged_shards_with_a_call_for_each_pair_of_drives),
        ROW_CASE(repair__leaves_no_log_of_a_forgotten_shard, 3),
        GC_CASE(repair__gives_up_a_log_that_outgrows_its_shard),
        GC_CASE(repair__gives_up_the_overlong_log_of_a_lone_survivor),
        cmocka_unit_test(repair__leaves_an_only_replica_no_log),
        ROW_CASE(repair__marks_a_gap_after_a_step_back_to_an_earlier_release, 3),
        GC_CASE(repair__marks_a_gap_in_the_shards_of_an_earlier_release),
        GC_CASE(repair__walks_a_shard_whose_logs_are_damaged),
        GC_CASE(repair__walks_for_a_difference_that_no_log_explains),
        GC_CASE(repair__makes_no_new_call_before_the_upgrade_is_complete),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
