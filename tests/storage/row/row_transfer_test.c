/* A range that is copied to another piece: what clients do meanwhile, what fails, and what it costs. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include <stdio.h>

#include "base/counter.h"
#include "base/rpc_private.h"
#include "storage/gc/gc_cut.h"
#include "storage/row/row_store_private.h"
#include "storage/row/row_transfer.h"
#include "tests/lib/row_cluster.h"

enum { ROWS = 40, STEP = 4 };

static const uint8_t right[SHARD_ID_BYTES] = "right...........";

struct fixture {
    struct row_cluster *c;
    struct gc *gc;
    struct gc_piece_limits limits;
    /* Called before the export with this number, of one replica's. */
    void (*meanwhile)(struct fixture *f);
    int meanwhile_at, exports;
    struct rpc_method real;
};

static const struct ring *index_ring(void *ctx, uint32_t replicas)
{
    (void)replicas;
    return ((struct fixture *)ctx)->c->ring;
}

static struct gc_piece_limits piece_limits(void *ctx)
{
    return ((struct fixture *)ctx)->limits;
}

static struct slice name_of(char name[16], int i)
{
    return slice_of(name, (size_t)snprintf(name, 16, "%05d", i));
}

/* Text NULL: a tombstone. */
static void put(struct row_cluster *c, int i, const char *text)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    char name[16];

    value.tombstone = text == NULL;
    value.counted = text != NULL;
    value.data = pb_data(text ? slice_str(text) : SLICE_NONE);
    value.size = value.data.len;
    assert_int_equal(
        row_write(c->client, &c->shard, name_of(name, i), &value, row_cluster_soon(c), NULL, NULL, NULL), 0);
}

static void expect(struct row_cluster *c, int i, const char *text)
{
    struct row_state state;
    struct arena arena;
    char name[16];

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(
        row_read(c->client, &c->shard, name_of(name, i), ROW_FULL, row_cluster_soon(c), &arena, &state, NULL),
        0);
    assert_int_equal(state.exists, text != NULL);
    assert_true(!text || slice_is(pb_slice(state.value->data), text));
    arena_done(&arena);
}

static void expect_count(struct row_cluster *c, uint64_t count)
{
    struct shard_stats stats;

    row_cluster_quiet(c);
    assert_int_equal(shard_stats(c->client, &c->shard, row_cluster_soon(c), &stats, NULL), 0);
    assert_int_equal(stats.count, count);
    assert_int_equal(stats.bytes, 3 * count);
}

static size_t count_pieces(struct row_cluster *c)
{
    struct row_division *division = NULL;
    size_t count = 1;

    if (row_division_read(c->client, &c->shard, row_cluster_soon(c), &division) == 0) {
        assert_false(pieces_moving(division->map));
        count = division->map->n_pieces;
    }
    row_division_unref(division);
    return count;
}

static int intercept_export(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                            struct error *err)
{
    const Rs__RowExportRequest *head = (const Rs__RowExportRequest *)request->message->head;
    struct fixture *f = ctx;

    if (f->meanwhile && head->limit && !head->compare && ++f->exports == f->meanwhile_at)
        f->meanwhile(f);
    return f->real.handler(f->real.ctx, request, reply, err);
}

/* Rows are written in an order that tells nothing of their names, unless 'ascending'. */
static void set_up(struct fixture *f, struct row_cluster *c, int rows, bool ascending)
{
    struct gc_options options = {.rpc = c->rpc,
                                 .hlc = &c->hlc,
                                 .rows = c->client,
                                 .ctx = f,
                                 .index_ring = index_ring,
                                 .piece_limits = piece_limits,
                                 .repair_ms = 1,
                                 .purge_age_ms = 1,
                                 .manual = true};
    struct rpc_method *method = &c->rpc->methods[METHOD_ROW_EXPORT];
    Rs__RowValue config = RS__ROW_VALUE__INIT;

    *f = (struct fixture){.c = c, .real = *method};
    method->handler = intercept_export;
    method->ctx = f;
    assert_int_equal(gc_new(&options, &f->gc), 0);
    for (uint32_t i = 0; i < c->devices; i++)
        assert_int_equal(gc_add(f->gc, c->device[i]), 0);
    config.meta = pb_data(SLICE("conf"));
    assert_int_equal(
        row_write(c->client, &c->shard, SLICE_NONE, &config, row_cluster_soon(c), NULL, NULL, NULL), 0);
    for (int i = 0; i < rows; i++)
        put(c, ascending ? i : i * 7 % rows, "old");
    row_cluster_quiet(c);
}

static void tear_down(struct fixture *f)
{
    row_cluster_quiet(f->c);
    f->c->rpc->methods[METHOD_ROW_EXPORT] = f->real;
    gc_free(f->gc);
}

/* The second half of the rows goes to 'right', or back from there. 'meanwhile' runs when three pages are copied. */
static int move(struct fixture *f, bool split, void (*meanwhile)(struct fixture *f))
{
    struct row_cluster *c = f->c;
    struct pieces_move plan = {.source = split ? c->shard.id : right,
                               .target = split ? right : c->shard.id,
                               .from = SLICE("00020"),
                               .fresh = split,
                               .device = RING_NONE,
                               .step = STEP};
    struct row_state config;
    struct arena arena;

    f->meanwhile = meanwhile;
    f->exports = 0;
    f->meanwhile_at = 4;
    row_cluster_quiet(c);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(
        row_read(c->client, &c->shard, SLICE_NONE, ROW_META, row_cluster_soon(c), &arena, &config, NULL), 0);
    arena_done(&arena);
    int rc = row_pieces_move(c->client, &c->shard, config.ballot, &plan, TASK_FOREVER);
    assert_true(!meanwhile || f->exports >= f->meanwhile_at);
    f->meanwhile = NULL;
    return rc;
}

static void run_jobs(struct fixture *f, int rounds)
{
    for (int i = 0; i < rounds; i++) {
        row_cluster_quiet(f->c);
        task_sleep(2 * NS_PER_MS);
        gc_run(f->gc);
    }
}

/* --- Meanwhile. --- */

/* Rows 21 and 22 have been copied, 37 and 38 not yet. */
static void change_rows(struct fixture *f)
{
    int64_t waited = counter_value("row_pieces_waited");

    put(f->c, 21, "new");
    put(f->c, 22, NULL);
    put(f->c, 37, "new");
    put(f->c, 38, NULL);
    expect(f->c, 21, "new");
    expect_count(f->c, ROWS - 2);
    assert_int_equal(counter_value("row_pieces_waited"), waited);
}

static void expect_changed_rows(struct row_cluster *c)
{
    for (int i = 0; i < ROWS; i++) {
        const char *text = i == 21 || i == 37 ? "new" : "old";

        expect(c, i, i == 22 || i == 38 ? NULL : text);
    }
    expect_count(c, ROWS - 2);
}

static void write_beside_a_split(struct row_cluster *c, void *arg)
{
    struct fixture f;

    (void)arg;
    set_up(&f, c, ROWS, false);
    assert_int_equal(move(&f, true, change_rows), 0);
    assert_int_equal(count_pieces(c), 2);
    expect_changed_rows(c); /* The source has not forgotten its rows yet. */
    for (uint32_t i = 0; i < c->devices; i++)
        row_cluster_reopen(c->device[i]);
    expect_count(c, ROWS - 2);
    run_jobs(&f, 2);
    expect_count(c, ROWS - 2);
    tear_down(&f);
}

static void write_beside_a_merge(struct row_cluster *c, void *arg)
{
    struct fixture f;

    (void)arg;
    set_up(&f, c, ROWS, false);
    assert_int_equal(move(&f, true, NULL), 0);
    assert_int_equal(move(&f, false, NULL), -EAGAIN); /* The target still has its old rows. */
    run_jobs(&f, 2);
    assert_int_equal(move(&f, false, change_rows), 0);
    assert_int_equal(count_pieces(c), 1);
    expect_changed_rows(c);
    tear_down(&f);
}

static void transfer__takes_what_is_written_meanwhile_and_counts_it_once(void **state)
{
    (void)state;
    row_cluster_run(3, 3, write_beside_a_split, NULL);
    row_cluster_run(3, 3, write_beside_a_merge, NULL);
}

static void change_and_purge(struct fixture *f)
{
    int64_t purged = counter_value("purge_done");

    change_rows(f);
    put(f->c, 3, NULL);
    for (int i = 0; counter_value("purge_done") == purged; i++) {
        assert_true(i < 1000);
        for (uint32_t at = 0; at < f->c->devices; at++)
            gc_purge(f->gc->worker[at * GC_JOBS + GC_PURGE]);
        task_sleep(2 * NS_PER_MS);
    }
    put(f->c, 3, "old");
}

static void purge_beside_a_split(struct row_cluster *c)
{
    struct fixture f;

    set_up(&f, c, ROWS, false);
    assert_int_equal(move(&f, true, change_and_purge), 0);
    expect_changed_rows(c);
    tear_down(&f);
}

static void put_blob(struct row_cluster *c, const char *blob)
{
    Rs__Extent extent = RS__EXTENT__INIT, *extents = &extent;
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    extent.blob = pb_data(slice_str(blob));
    value.extents = &extents;
    value.n_extents = 1;
    assert_int_equal(
        row_write(c->client, &c->shard, SLICE("00021"), &value, row_cluster_soon(c), NULL, NULL, NULL), 0);
}

static void replace_blob(struct fixture *f)
{
    put_blob(f->c, "the second blob.");
}

static bool count_garbage_of_source(void *arg, struct slice key, struct slice value)
{
    struct garbage_record record;

    (void)key;
    *(int *)arg +=
        garbage_record_decode(value, &record) == 0 && memcmp(record.shard, right, SHARD_ID_BYTES) != 0;
    return true;
}

/* On the same drive, an entry of the target would replace the source's. */
static void replace_beside_a_split(struct row_cluster *c)
{
    struct fixture f;
    int entries = 0;

    set_up(&f, c, ROWS, false);
    put_blob(c, "the first blob..");
    assert_int_equal(move(&f, true, replace_blob), 0);
    row_cluster_quiet(c);
    assert_int_equal(
        kv_scan(c->device[0]->kv, SLICE("g"), SLICE("h"), false, count_garbage_of_source, &entries), 0);
    assert_int_equal(entries, 1);
    tear_down(&f);
}

/* --- Failures. --- */

static void lose_a_replica(struct fixture *f)
{
    row_cluster_down(row_cluster_holder(f->c, 0));
    change_rows(f);
}

/* The replica that is down at first has missed a row, and so has one of the others. */
static void split_with_a_replica_down(struct row_cluster *c, void *later)
{
    struct fixture f;

    set_up(&f, c, ROWS, false);
    row_cluster_down(row_cluster_holder(c, 1));
    put(c, 30, "bad");
    put(c, 30, "old");
    row_cluster_quiet(c);
    row_cluster_up(row_cluster_holder(c, 1));
    if (!later)
        row_cluster_down(row_cluster_holder(c, 0));
    assert_int_equal(move(&f, true, later ? lose_a_replica : change_rows), 0);
    assert_int_equal(count_pieces(c), 2);
    expect_changed_rows(c);
    row_cluster_up(row_cluster_holder(c, 0));
    tear_down(&f);
}

static void transfer__needs_only_a_quorum(void **state)
{
    row_cluster_run(3, 3, split_with_a_replica_down, NULL);
    row_cluster_run(3, 3, split_with_a_replica_down, state);
}

static void lose_the_logs(struct fixture *f)
{
    change_rows(f);
    for (uint32_t i = 0; i < 2; i++)
        row_change_log_close(f->c->device[i]->rows->exports, f->c->shard.id);
}

static int refuse_install(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                          struct error *err)
{
    (void)ctx, (void)request, (void)reply, (void)err;
    return -ENODEV;
}

static void lose_the_target(struct fixture *f)
{
    change_rows(f);
    f->c->rpc->methods[METHOD_ROW_INSTALL].handler = refuse_install;
}

static void give_up(struct row_cluster *c, void *target)
{
    struct fixture f;

    set_up(&f, c, ROWS, false);
    assert_int_equal(move(&f, true, target ? lose_the_target : lose_the_logs), -E_UNAVAILABLE);
    assert_int_equal(count_pieces(c), 1);
    run_jobs(&f, 2);
    expect_changed_rows(c);
    tear_down(&f);
}

static void transfer__leaves_the_rows_where_they_are_without_a_quorum(void **state)
{
    row_cluster_run(3, 3, give_up, NULL);
    row_cluster_run(3, 3, give_up, state);
}

/* --- Costs. --- */

static void settle(struct fixture *f)
{
    for (int64_t moves = -1; moves != counter_value("row_pieces_moves");) {
        moves = counter_value("row_pieces_moves");
        run_jobs(f, 3);
    }
}

static void fill_past_the_limit(struct row_cluster *c, void *ascending)
{
    int64_t before = counter_value("row_pieces_moved_rows");
    struct fixture f;

    set_up(&f, c, 120, ascending != NULL);
    f.limits.rows = 100;
    settle(&f);
    assert_int_equal(count_pieces(c), 2);
    assert_int_equal(counter_value("row_pieces_moved_rows") - before, ascending ? 1 : 60);
    expect_count(c, 120);
    tear_down(&f);
}

static void split__moves_half_of_the_rows_once_or_one_if_names_ascend(void **state)
{
    row_cluster_run(3, 3, fill_past_the_limit, NULL);
    row_cluster_run(3, 3, fill_past_the_limit, state);
}

static void fail_to_split(struct row_cluster *c, void *arg)
{
    struct rpc_method *install = &c->rpc->methods[METHOD_ROW_INSTALL], real = *install;
    int64_t before = counter_value("row_pieces_kept");
    struct fixture f;

    (void)arg;
    set_up(&f, c, ROWS, false);
    install->handler = refuse_install;
    f.limits.rows = ROWS - 1;
    for (uint32_t i = 0; i < f.gc->count; i++)
        f.gc->worker[i]->o.repair_ms = GC_REPAIR_MS;
    for (int look = 0; look < 5; look++) {
        for (uint32_t i = 0; i < f.gc->count; i++)
            f.gc->worker[i]->device.focus.at = 0;
        run_jobs(&f, 1);
    }
    assert_int_equal(counter_value("row_pieces_kept") - before, 1);
    *install = real;
    tear_down(&f);
}

static void retire_a_piece(struct row_cluster *c, void *arg)
{
    struct fixture f;

    (void)arg;
    set_up(&f, c, ROWS, false);
    assert_int_equal(move(&f, true, NULL), 0);
    run_jobs(&f, 2);
    assert_int_equal(move(&f, false, NULL), 0);
    assert_false(gc_piece_is_retired(c->device[0], right));
    run_jobs(&f, 2);
    assert_true(gc_piece_is_retired(c->device[0], right));
    tear_down(&f);
}

static void split__is_tried_less_often_while_it_fails_and_leaves_no_work(void **state)
{
    (void)state;
    row_cluster_run(3, 3, fail_to_split, NULL);
    row_cluster_run(3, 3, retire_a_piece, NULL);
}

/* On three drives, n pieces may have n times the limit each. */
static void grow_the_limit(struct row_cluster *c)
{
    struct fixture f;

    set_up(&f, c, 120, false);
    f.limits = (struct gc_piece_limits){.rows = 10, .grows = true};
    settle(&f);
    assert_in_range(count_pieces(c), 3, 5);
    f.limits.grows = false;
    settle(&f);
    assert_true(count_pieces(c) >= 10);
    expect_count(c, 120);
    tear_down(&f);
}

/* --- Listings. --- */

static struct {
    struct rpc_method real;
    struct fixture *fixture;
    int from_start;
} ranges;

/* Merges the pieces when the page comes to the second one. */
static int intercept_range(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                           struct error *err)
{
    const Rs__RowRangeRequest *head = (const Rs__RowRangeRequest *)request->message->head;
    struct fixture *f = ranges.fixture;

    ranges.from_start += head->from.len == 0;
    if (f && memcmp(head->shard.data, right, SHARD_ID_BYTES) == 0 && head->meta) {
        ranges.fixture = NULL;
        assert_int_equal(move(f, false, NULL), 0);
    }
    return ranges.real.handler(ctx, request, reply, err);
}

static void list_beside_a_merge(struct row_cluster *c)
{
    struct row_page page;
    struct fixture f;
    struct arena arena;
    char name[16];

    set_up(&f, c, ROWS, false);
    assert_int_equal(move(&f, true, NULL), 0);
    run_jobs(&f, 2);
    ranges.real = c->rpc->methods[METHOD_ROW_RANGE];
    ranges.fixture = &f;
    c->rpc->methods[METHOD_ROW_RANGE].handler = intercept_range;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_list(c->client, &c->shard, &(struct row_range){.limit = 100},
                              row_cluster_soon(c) + 20 * NS_PER_S, &arena, &page, NULL),
                     0);
    assert_int_equal(page.count, ROWS);
    for (int i = 0; i < ROWS; i++)
        assert_true(slice_equal(page.entries[i].name, name_of(name, i)));
    assert_int_equal(count_pieces(c), 1);
    assert_in_range(ranges.from_start, 2, 3); /* One round of a quorum. */
    arena_done(&arena);
    tear_down(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(transfer__takes_what_is_written_meanwhile_and_counts_it_once),
        NAMED_ROW_CASE(transfer__brings_back_no_row_whose_tombstone_is_due, purge_beside_a_split, 3, 3),
        NAMED_ROW_CASE(transfer__leaves_replaced_blobs_to_the_source, replace_beside_a_split, 3, 3),
        cmocka_unit_test(split__is_tried_less_often_while_it_fails_and_leaves_no_work),
        cmocka_unit_test(transfer__needs_only_a_quorum),
        cmocka_unit_test(transfer__leaves_the_rows_where_they_are_without_a_quorum),
        cmocka_unit_test(split__moves_half_of_the_rows_once_or_one_if_names_ascend),
        NAMED_ROW_CASE(split__waits_for_more_rows_when_pieces_share_their_drives, grow_the_limit, 3, 3),
        NAMED_ROW_CASE(page__goes_on_where_it_was_when_the_map_changes, list_beside_a_merge, 3, 3),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
