/* Listings pass over no chosen tombstone or delete marker, while everything else still sees them. */
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

#include "storage/gc/gc_shelve.h"
#include "storage/row/row_notice.h"
#include "storage/row/row_verify.h"

enum { ROWS = 200, MARKER_EVERY = 4, SPARE_ROWS = 3 * (ROW_NOTICE_ROWS + 2) };
enum {
    MARKERS_KIND = ROW_KEY_HEAD - ROW_SHELF_MARKERS,
    TOMBSTONES_KIND = ROW_KEY_HEAD - ROW_SHELF_TOMBSTONES
};

static bool always(void *ctx)
{
    (void)ctx;
    return true;
}

static void allow_shelves(struct row_cluster *c)
{
    for (uint32_t i = 0; i < c->devices; i++)
        row_store_gate_shelves(c->device[i]->rows, always, NULL);
}

static const char *name_of(uint32_t number)
{
    static char name[16];

    snprintf(name, sizeof name, "%04u/x", number);
    return name;
}

WAITS static void put_all(struct row_cluster *c)
{
    for (uint32_t i = 0; i <= ROWS; i++)
        assert_int_equal(put(c, name_of(i), "live", NULL, 0, 0), 0);
    row_cluster_quiet(c);
}

/* The last row stays. */
WAITS static void delete_all(struct row_cluster *c)
{
    for (uint32_t i = 0; i < ROWS; i++) {
        Rs__RowValue value = RS__ROW_VALUE__INIT;

        value.tombstone = i % MARKER_EVERY != 0;
        value.meta = pb_data(SLICE("gone"));
        assert_int_equal(row_write(c->client, &c->shard, slice_str(name_of(i)), &value, row_cluster_soon(c),
                                   NULL, NULL, NULL),
                         0);
    }
    row_cluster_quiet(c);
}

/* The page has every 'step'th name. Returns the rows that were read for it. */
WAITS static int64_t expect_page(struct row_cluster *c, struct row_range range, uint32_t count, uint32_t step)
{
    int64_t before = counter_value("row_scan_rows") + counter_value("row_reads");
    struct row_page page;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_list(c->client, &c->shard, &range, row_cluster_soon(c), &arena, &page, NULL), 0);
    assert_int_equal(page.count, count);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t from_end = range.reverse ? i : count - 1 - i;

        assert_true(slice_starts(slice_str(name_of(ROWS - from_end * step)), page.entries[i].name));
    }
    arena_done(&arena);
    return counter_value("row_scan_rows") + counter_value("row_reads") - before;
}

WAITS static void expect_cheap_pages(struct row_cluster *c)
{
    uint32_t entries = ROWS / MARKER_EVERY + 1;

    for (int reverse = 0; reverse < 2; reverse++) {
        struct row_range range = {.limit = 1, .reverse = reverse};

        assert_in_range(expect_page(c, range, 1, 1), 1, SPARE_ROWS);
        range.delimiter = SLICE("/");
        assert_in_range(expect_page(c, range, 1, 1), 1, SPARE_ROWS);
        range = (struct row_range){.limit = entries, .reverse = reverse, .uncounted = true};
        assert_in_range(expect_page(c, range, entries, MARKER_EVERY), 1, 3 * entries + SPARE_ROWS);
    }
}

WAITS static void expect_all_rows(struct row_cluster *c)
{
    for (int reverse = 0; reverse < 2; reverse++)
        expect_page(c, (struct row_range){.limit = 2 * ROWS, .reverse = reverse, .with_tombstones = true},
                    ROWS + 1, 1);
}

static uint32_t shelved(struct device *device)
{
    return keys(device, MARKERS_KIND) + keys(device, TOMBSTONES_KIND);
}

WAITS static void sweep(struct fixture *f)
{
    for (uint32_t i = 0; i < f->gc->count; i++)
        while (f->gc->worker[i]->job == GC_PURGE && gc_shelve(f->gc->worker[i]))
            continue;
}

static void delete_while_down(struct row_cluster *c)
{
    allow_shelves(c);
    put_all(c);
    row_cluster_down(row_cluster_holder(c, 0));
    delete_all(c);
    expect_cheap_pages(c);
    row_cluster_reopen(row_cluster_holder(c, 1));
    row_cluster_reopen(row_cluster_holder(c, 2));
    expect_cheap_pages(c);
    expect_all_rows(c);

    /* The replica that is back has all rows still. */
    row_cluster_up(row_cluster_holder(c, 0));
    task_sleep(ROW_BAD_MS * NS_PER_MS);
    assert_in_range(expect_page(c, (struct row_range){.limit = 1}, 1, 1), 1, SPARE_ROWS);
    row_cluster_down(row_cluster_holder(c, 1));
    expect_page(c, (struct row_range){.limit = ROWS}, 1, 1);
}

static void write_again_and_purge(struct row_cluster *c, void *arg)
{
    struct device *device = c->device[0];
    struct row_verified done;
    struct row_key cursor;
    struct fixture f;
    uint32_t verified = 0;

    (void)arg;
    allow_shelves(c);
    delete_all(c);
    assert_in_range(shelved(device), c->devices == 1 ? ROWS : ROWS - ROW_NOTICE_ROWS, ROWS);
    row_cluster_reopen(device);
    for (row_verify_begin(&cursor); cursor.size; verified += done.rows)
        assert_int_equal(row_verify(device, &cursor, &done), 0);
    assert_int_equal(verified, ROWS + 1); /* With the shard's record. */
    assert_null(device->rows->damage.first);

    struct row_op late = {.kind = ROW_OP_PREPARE,
                          .shard = c->shard.id,
                          .name = slice_str(name_of(1)),
                          .replicas = c->devices,
                          .ballot = {1, 1}};
    assert_int_equal(row_store_submit(device->rows, &late), -E_OUTBID);
    put_all(c);
    assert_int_equal(shelved(device), 0);
    assert_int_equal(keys(device, ROW_KEY_HEAD), ROWS + 1);
    assert_int_equal(keys(device, ROW_KEY_TOMB), 0);

    delete_all(c);
    setup(&f, c);
    later(&f, 3);
    teardown(&f);
    assert_int_equal(keys(device, TOMBSTONES_KIND), 0);
    assert_int_equal(keys(device, MARKERS_KIND) + keys(device, ROW_KEY_HEAD), ROWS / MARKER_EVERY + 1);
    assert_int_equal(row_store_forget(device->rows, c->shard.id), 0);
    assert_int_equal(shelved(device) + keys(device, ROW_KEY_SHELVES), 0);
}

static void shelve__keeps_the_rules_of_a_row(void **state)
{
    (void)state;
    row_cluster_run(3, 3, write_again_and_purge, NULL);
    row_cluster_run(1, 1, write_again_and_purge, NULL);
}

static void sweep_old_rows(struct row_cluster *c, struct fixture *f)
{
    struct device *first = row_cluster_holder(c, 0);

    put_all(c);
    delete_all(c);
    sweep(f);
    assert_int_equal(shelved(first), 0); /* Release 0.5 may come back to the drive. */
    assert_false(first->rows->shelving);

    struct row_op unchosen = {.kind = ROW_OP_ACCEPT,
                              .shard = c->shard.id,
                              .name = SLICE("0100/unchosen"),
                              .replicas = 3,
                              .ballot = row_next_ballot(c->client, (struct ballot){0}),
                              .digest = row_digest_of(SLICE_NONE, SLICE_NONE),
                              .flags = ROW_FLAG_TOMBSTONE};
    for (uint32_t i = 0; i < c->devices; i++)
        row_cluster_reopen(c->device[i]);
    allow_shelves(c);
    row_cluster_down(row_cluster_holder(c, 2));
    assert_true(expect_page(c, (struct row_range){.limit = 1}, 1, 1) > ROWS);
    assert_int_equal(row_store_submit(first->rows, &unchosen), 0);
    sweep(f);
    assert_int_equal(shelved(first), ROWS);
    assert_int_equal(keys(first, ROW_KEY_HEAD), 2);
    expect_cheap_pages(c);
}

static void sweep_unnoticed(struct row_cluster *c, struct fixture *f)
{
    put_all(c);
    delete_all(c);
    allow_shelves(c);
    sweep(f);
    for (uint32_t i = 0; i < c->devices; i++)
        assert_int_equal(shelved(c->device[i]), ROWS);
    expect_all_rows(c);
}

/* A write that waits until a lookup has missed the heads, and lands before that goes on to the shelves. */
static struct race {
    struct kv_backend backend;
    const struct kv_backend *real;
    bool missed, written;
} race;

WAITS static int write_after_miss(struct kv *kv, struct kv_batch *batch)
{
    while (!race.missed)
        task_sleep(NS_PER_MS);
    return race.real->write(kv, batch);
}

WAITS static int miss_before_write(struct kv *kv, const struct slice *key, uint32_t count,
                                   struct arena *arena, struct slice *ret_value)
{
    kv->backend = race.real;
    assert_int_equal(kv_read(kv, key, count, arena, ret_value), -ENOENT);
    race.missed = true;
    while (!race.written)
        task_sleep(NS_PER_MS);
    return -ENOENT;
}

WAITS static void put_again(void *c)
{
    assert_int_equal(put(c, "name", "again", NULL, 0, 0), 0);
    race.written = true;
}

static void read_while_unshelving(struct row_cluster *c)
{
    struct device *device = c->device[0];
    struct row_found found;
    struct arena arena;

    allow_shelves(c);
    assert_int_equal(erase(c, "name"), 0);
    assert_int_equal(shelved(device), 1);
    race = (struct race){.backend = *device->kv->backend, .real = device->kv->backend};
    race.backend.write = write_after_miss;
    device->kv->backend = &race.backend;
    assert_int_equal(env_spawn(device->rows->env, "put", put_again, c), 0);
    while (!device->rows->writing)
        task_sleep(NS_PER_MS);
    race.backend.read = miss_before_write;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_store_read(device->rows, c->shard.id, SLICE("name"), ROW_FULL, c->shard.config, true,
                                    &arena, &found),
                     0);
    assert_true(row_head_live(&found.head));
    arena_done(&arena);
}

static void list_half_shelved(struct row_cluster *c, struct fixture *f)
{
    put_all(c);
    delete_all(c);
    assert_int_equal(put(c, name_of(ROWS / 4), "live", NULL, 0, 0), 0);
    assert_int_equal(put(c, name_of(ROWS / 4 + 3 * ROWS / 8), "live", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    row_store_gate_shelves(row_cluster_holder(c, 1)->rows, always, NULL);
    sweep(f);
    assert_int_equal(shelved(row_cluster_holder(c, 1)), ROWS - 2);
    row_cluster_down(row_cluster_holder(c, 0));
    for (int kind = 0; kind < 4; kind++) {
        struct row_range range = {
            .limit = 9, .reverse = kind & 1, .delimiter = kind & 2 ? SLICE("/") : SLICE_NONE};
        int64_t before = counter_value("row_list_resolved");

        expect_page(c, range, 3, 3 * ROWS / 8);
        assert_in_range(counter_value("row_list_resolved") - before, 0, ROWS / 3);
    }
}

/* As after an upgrade: all deletions are loose, and no replica has a hint. */
WAITS static void restart_with_loose_rows(struct row_cluster *c)
{
    put_all(c);
    delete_all(c);
    for (uint32_t i = 0; i < c->devices; i++)
        row_cluster_reopen(c->device[i]);
    allow_shelves(c);
}

static void sweep_at_start(struct row_cluster *c, struct fixture *f)
{
    restart_with_loose_rows(c);
    sweep(f);
    for (uint32_t i = 0; i < c->devices; i++)
        assert_int_equal(keys(c->device[i], TOMBSTONES_KIND), ROWS - ROWS / MARKER_EVERY);
    for (uint32_t i = 0; i < f->gc->count; i++)
        assert_false(f->gc->worker[i]->job == GC_PURGE && gc_shelve(f->gc->worker[i]));
}

static void sweep_behind_short_scan(struct row_cluster *c, struct fixture *f)
{
    static uint8_t out[64 * 1024];
    struct row_scan scan = {.shard = c->shard.id,
                            .entries_only = true,
                            .limit = 1,
                            .loose_max = ROW_LOOSE_MIN,
                            .out = out,
                            .out_capacity = sizeof out};

    restart_with_loose_rows(c);
    assert_int_equal(row_store_scan(c->device[0]->rows, &scan), 0);
    assert_true(scan.more);
    sweep(f);
    assert_int_equal(shelved(c->device[0]), ROWS);
}

static void sweep_without_quorum(struct row_cluster *c, struct fixture *f)
{
    enum { WAIT_MS = 50, WAITS_MAX = 100 };
    struct device *first = row_cluster_holder(c, 0);

    put_all(c);
    delete_all(c);
    allow_shelves(c);
    row_cluster_down(row_cluster_holder(c, 1));
    row_cluster_down(row_cluster_holder(c, 2));
    sweep(f);
    assert_int_equal(shelved(first), 0);
    row_cluster_up(row_cluster_holder(c, 1));
    for (int i = 0; i < WAITS_MAX && shelved(first) < ROWS; i++) {
        task_sleep(WAIT_MS * NS_PER_MS);
        sweep(f);
    }
    assert_int_equal(shelved(first), ROWS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NAMED_ROW_CASE(shelve__spares_pages_the_deletions_while_a_replica_is_down, delete_while_down, 3, 3),
        cmocka_unit_test(shelve__keeps_the_rules_of_a_row),
        NAMED_GC_CASE(shelve__sweeps_what_a_listing_met_if_it_is_chosen, sweep_old_rows),
        NAMED_GC_CASE(shelve__sweeps_what_no_notice_covered, sweep_unnoticed),
        NAMED_ROW_CASE(shelve__finds_a_row_that_leaves_its_shelf, read_while_unshelving, 1, 1),
        NAMED_GC_CASE(shelve__lists_in_bulk_what_only_one_replica_has_shelved, list_half_shelved),
        NAMED_GC_CASE(shelve__sweeps_tombstones_once_after_a_start, sweep_at_start),
        NAMED_GC_CASE(shelve__sweeps_on_behind_a_scan_that_stopped, sweep_behind_short_scan),
        NAMED_GC_CASE(shelve__sweeps_again_when_a_quorum_is_back, sweep_without_quorum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
