/* tests/proxy/object/changes_test.c - the change logs name every change, or say that they cannot. */
#include "tests/lib/cases.h"

#include "proxy/object/changes.h"
#include "storage/row/row_change_log.h"
#include "storage/row/row_pieces.h"
#include "tests/lib/object_cluster.h"

enum { UNKNOWN = -1 };

static void put(struct object_cluster *f, struct container *c, const char *name)
{
    assert_int_equal(object_cluster_put(f, c, name, 1, 10, NULL, NULL), 0);
}

static struct slice bookmark_of(struct object_cluster *f, const struct container *c)
{
    row_cluster_quiet(f->rows);
    memcpy(f->rows->shard.id, c->shard.id, SHARD_ID_BYTES);
    return container_bookmark(f->service, c, &f->arena);
}

/* 'name' must be among them. */
static int count_changes(struct object_cluster *f, const struct container *c, struct slice bookmark,
                         const char *name)
{
    struct container_changes changes;

    container_changes_read(f->service, c, bookmark, &changes);
    int count = changes.known ? (int)changes.count : UNKNOWN;
    assert_true(container_changes_within(&changes, slice_str(name), slice_str(name)));
    assert_int_equal(container_changes_within(&changes, SLICE("~"), SLICE_NONE), !changes.known);
    container_changes_done(&changes);
    return count;
}

static void need_every_replica(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);

    put(f, c, "unchanged");
    for (uint32_t slot = 0; slot < 3; slot++) {
        struct slice bookmark = bookmark_of(f, c);
        struct device *device = row_cluster_holder(f->rows, slot);

        row_cluster_down(device);
        put(f, c, "a");
        assert_int_equal(bookmark_of(f, c).size, 0);
        assert_int_equal(count_changes(f, c, bookmark, "a"), UNKNOWN);
        row_cluster_up(device);
        assert_int_equal(count_changes(f, c, bookmark, "a"), 1);
        for (size_t size = 0; size < bookmark.size; size++)
            assert_int_equal(count_changes(f, c, slice_of(bookmark.data, size), "a"), UNKNOWN);
        row_cluster_reopen(device);
        assert_true(bookmark_of(f, c).size > 0);
        assert_int_equal(count_changes(f, c, bookmark, "a"), UNKNOWN);
    }
    container_unref(c);
}

static void end_at_a_split_and_cover_all_pieces(struct object_cluster *f)
{
    static const uint8_t piece[SHARD_ID_BYTES] = {7};
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    const struct pieces_move move = {
        .source = c->shard.id, .target = piece, .from = SLICE("m"), .fresh = true, .step = 10};
    struct slice bookmark = bookmark_of(f, c);

    assert_int_equal(row_pieces_move(f->rows->client, &f->rows->shard, c->shard.config, &move, f->soon), 0);
    put(f, c, "x");
    assert_int_equal(count_changes(f, c, bookmark, "x"), UNKNOWN);
    bookmark = bookmark_of(f, c);
    put(f, c, "a");
    assert_int_equal(object_delete(f->service, c, SLICE("x"), f->soon, NULL), 0);
    assert_int_equal(count_changes(f, c, bookmark, "x"), 2);
    container_unref(c);
}

static void span_replies_and_void_older_bookmarks(struct object_cluster *f)
{
    enum { NAME_BYTES = 1000, COUNT = ROW_CHANGE_REPLY_BYTES / NAME_BYTES + 9 };
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct slice older = bookmark_of(f, c);
    const char *name = "first";

    put(f, c, name);
    struct slice bookmark = bookmark_of(f, c);
    for (int i = 0; i < COUNT; i++)
        put(f, c, name = arena_printf(&f->arena, "%0*d", NAME_BYTES, i));
    assert_int_equal(count_changes(f, c, bookmark, name), COUNT);
    assert_int_equal(count_changes(f, c, older, "first"), UNKNOWN);
    container_unref(c);
}

static void overflow_only_for_the_busy_shard(struct object_cluster *f)
{
    static const uint8_t busy[SHARD_ID_BYTES] = {2}, quiet[SHARD_ID_BYTES] = {1}, name[ROW_NAME_MAX];
    struct row_log_position busy_at, quiet_at;
    struct row_change_logs *logs = NULL;
    struct slice names;

    assert_int_equal(row_change_log_open(&logs, f->rows->env, busy, &busy_at), 0);
    assert_int_equal(row_change_log_open(&logs, f->rows->env, quiet, &quiet_at), 0);
    row_change_log_add(logs, quiet, SLICE("q"));
    for (int i = 0; i < ROW_CHANGE_LOGS_BYTES / ROW_NAME_MAX; i++)
        row_change_log_add(logs, busy, slice_of(name, sizeof name));
    assert_int_equal(row_change_log_read(logs, busy, busy_at, &names), -ENODATA);
    assert_int_equal(row_change_log_read(logs, quiet, quiet_at, &names), 0);
    assert_true(slice_equal(names, SLICE("\0\1q")));
    for (int i = 0; i < ROW_CHANGE_LOGS_MAX; i++)
        assert_int_equal(
            row_change_log_open(&logs, f->rows->env, (uint8_t[SHARD_ID_BYTES]){3, i >> 8, i}, &busy_at), 0);
    assert_int_equal(row_change_log_read(logs, quiet, quiet_at, &names), -ENODATA);
    row_change_logs_free(logs);
}

#define CASE(test) TEST_CASE("changes__" #test, .on_objects = (test))

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(need_every_replica),
        CASE(end_at_a_split_and_cover_all_pieces),
        CASE(span_replies_and_void_older_bookmarks),
        CASE(overflow_only_for_the_busy_shard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
