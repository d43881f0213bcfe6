/* What it costs to delete and expire versions, in rows, and what the bulk steps must leave alone. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include "base/counter.h"
#include "proxy/object/cut.h"
#include "proxy/object/replication.h"
#include "proxy/object/version.h"
#include "proxy/object/version_bulk.h"
#include "proxy/object/version_id.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_store.h"
#include "tests/lib/object_cluster.h"

enum {
    SMALL = 100,
    LARGE = 300 * 1024,
    FEW = 20,
    MANY = ROW_STEP_MAX + 12,
    REPLICAS = 3,
    /* For one deletion. A listing also passes the last tombstones, which replicas do not know to be chosen yet. */
    S3_ROWS = 60,
    SWIFT_ROWS = 120,
    SLACK =
        30 /* Rows that do not depend on the size: the head, and statistics on their way to the account. */
};

static const uint32_t sizes[] = {FEW, MANY};

struct cost {
    int64_t read, written, singly, restored;
};

WAITS static struct cost cost_since(struct object_cluster *f, struct cost before)
{
    row_cluster_quiet(f->rows);
    return (struct cost){.read = counter_value("row_reads") + counter_value("row_probes") +
                                 counter_value("row_scan_rows") - before.read,
                         .written = counter_value("row_accepts") / REPLICAS - before.written,
                         .singly = counter_value("row_updates") + counter_value("row_reads") - before.singly,
                         .restored = counter_value("version_restored") - before.restored};
}

WAITS static struct cost cost_now(struct object_cluster *f)
{
    return cost_since(f, (struct cost){0});
}

WAITS static struct version_page list(struct object_cluster *f, struct container *c)
{
    struct version_page page;

    assert_int_equal(object_list_versions(f->service, c, &(struct version_range){.limit = 1000}, f->soon,
                                          &f->arena, &page, NULL),
                     0);
    return page;
}

WAITS static void put(struct object_cluster *f, struct container *c, const char *name, uint64_t size)
{
    assert_int_equal(object_cluster_put(f, c, name, size, size, NULL, NULL), 0);
}

/* Every fifth is a delete marker. */
WAITS static void put_versions(struct object_cluster *f, struct container *c, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (i % 5 == 4)
            assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
        else
            put(f, c, "o", SMALL);
    }
}

/* The results are in the page's order. */
WAITS static struct version_deletion *delete_page(struct object_cluster *f, struct container *c,
                                                  struct version_page page, bool listed)
{
    struct version_deletion *items = arena_array(&f->arena, struct version_deletion, page.count);
    struct version_deletions all = {.items = arena_array(&f->arena, struct version_deletion *, page.count),
                                    .count = page.count,
                                    .width = 4,
                                    .step_ms = 20000};

    for (uint32_t i = 0; i < page.count; i++) {
        items[i] = (struct version_deletion){page.items[i].name, replica_ref(page.items[i].meta),
                                             .listed = listed ? &page.items[i] : NULL};
        all.items[i * 11 % page.count] = &items[i]; /* No size is a multiple of 11. */
    }
    assert_int_equal(object_delete_versions(f->service, c, &all, NULL), 0);
    for (uint32_t i = 0; i < page.count; i++)
        assert_true(items[i].ended);
    return items;
}

WAITS static void delete_all(struct object_cluster *f, struct container *c, struct version_page page,
                             bool listed)
{
    struct version_deletion *items = delete_page(f, c, page, listed);

    for (uint32_t i = 0; i < page.count; i++) {
        assert_int_equal(items[i].rc, 0);
        assert_int_equal(items[i].marker, page.items[i].meta->delete_marker);
    }
}

WAITS static uint32_t expire_page(struct object_cluster *f, struct container *c, struct version_page page)
{
    struct row_at rows[ROW_STEP_MAX];
    uint32_t done = 0;

    for (uint32_t i = 0; i < page.count; i++)
        rows[i] = (struct row_at){.name = page.items[i].name, .ballot = page.items[i].ballot};
    object_expire_unchanged(f->service, c, rows, page.count, f->soon);
    for (uint32_t i = 0; i < page.count; i++)
        done += rows[i].done;
    return done;
}

static struct version_page only(struct object_cluster *f, struct version_page page, bool current)
{
    struct version_page part = {.items = arena_array(&f->arena, struct version_item, page.count)};

    for (uint32_t i = 0; i < page.count; i++)
        if (page.items[i].current == current)
            part.items[part.count++] = page.items[i];
    return part;
}

/* --- Costs. --- */

WAITS static void page_through(struct object_cluster *f, struct container *c, struct version_page all)
{
    struct version_range range = {.limit = 5};
    struct cost before = cost_now(f);

    for (uint32_t at = 0; at < all.count; at += range.limit) {
        struct version_page page;

        assert_int_equal(object_list_versions(f->service, c, &range, f->soon, &f->arena, &page, NULL), 0);
        assert_int_equal(page.count, range.limit);
        assert_int_equal(page.more, at + range.limit < all.count);
        for (uint32_t i = 0; i < page.count; i++)
            assert_memory_equal(page.items[i].meta->version.data, all.items[at + i].meta->version.data,
                                VERSION_BYTES);
        range.after = SLICE("o");
        range.after_version_given = true;
        range.after_version = version_position(page.items[page.count - 1].meta);
    }
    assert_in_range(cost_since(f, before).read, 0, 2 * REPLICAS * all.count + SLACK);
}

WAITS static void one_name(struct object_cluster *f)
{
    for (int i = 0; i < 2; i++) {
        struct container *c = object_cluster_container(f, i ? "many" : "few", VERSIONING_ENABLED);

        put_versions(f, c, sizes[i]);
        struct version_page page = list(f, c);
        assert_int_equal(page.count, sizes[i]);
        page_through(f, c, page);
        struct cost before = cost_now(f);
        delete_all(f, c, page, false);
        struct cost cost = cost_since(f, before);
        assert_int_equal(cost.restored, 0);
        assert_in_range(cost.written, sizes[i], sizes[i] + SLACK);
        assert_in_range(cost.read, sizes[i], (1 + REPLICAS) * sizes[i] + SLACK);
        assert_in_range(cost.singly, 0, SLACK / 2);
        assert_int_equal(list(f, c).count, 0);
        assert_int_equal(object_cluster_bytes(f, c), 0);
        struct version_deletion *again = delete_page(f, c, page, false);
        for (uint32_t at = 0; at < page.count; at++)
            assert_int_equal(again[at].rc, -ENOENT);
        container_unref(c);
    }
}

WAITS static void check_cost(struct object_cluster *f, struct cost before, uint32_t count, uint32_t rows_each)
{
    struct cost cost = cost_since(f, before);

    assert_in_range(cost.written, rows_each * count, rows_each * count + SLACK);
    assert_in_range(cost.read, count, (1 + 2 * REPLICAS) * count + SLACK);
    assert_in_range(cost.singly, 0, SLACK / 2);
}

/* The larger size has more inline data than one message takes. */
WAITS static void lifecycle(struct object_cluster *f)
{
    for (uint32_t count = FEW; count <= 4 * FEW; count *= 4) {
        struct container *c = object_cluster_container(f, count == FEW ? "few" : "many", VERSIONING_ENABLED);

        for (uint32_t i = 0; i < count; i++)
            put(f, c, arena_printf(&f->arena, "o%u", i), ROW_INLINE_MAX);
        struct version_page page = list(f, c);
        struct cost before = cost_now(f);
        assert_int_equal(expire_page(f, c, page), count);
        check_cost(f, before, count, 2);
        assert_int_equal(object_cluster_bytes(f, c), count * ROW_INLINE_MAX);
        for (uint32_t i = 0; i < count; i++) {
            const char *name = arena_str(&f->arena, page.items[i].name);
            struct version_ref version = replica_ref(page.items[i].meta);

            assert_int_equal(object_cluster_check(f, c, name, NULL, 0, 0), -ENOENT);
            assert_int_equal(object_cluster_check(f, c, name, &version, ROW_INLINE_MAX, ROW_INLINE_MAX), 0);
        }
        page = list(f, c);
        before = cost_now(f);
        delete_all(f, c, only(f, page, false), true);
        check_cost(f, before, count, 1);
        before = cost_now(f);
        delete_all(f, c, only(f, page, true), true);
        check_cost(f, before, count, 3);
        assert_int_equal(list(f, c).count, 0);
        assert_int_equal(object_cluster_bytes(f, c), 0);
        container_unref(c);
    }
}

static bool always(void *ctx)
{
    (void)ctx;
    return true;
}

/* One request for each version: newest first as S3 does it, then from the middle as Swift does. */
WAITS static void one_by_one(struct object_cluster *f)
{
    for (uint32_t i = 0; i < f->rows->devices; i++)
        row_store_gate_shelves(f->rows->device[i]->rows, always, NULL);
    for (uint32_t count = FEW; count <= 4 * FEW; count *= 4) {
        struct container *c = object_cluster_container(f, count == FEW ? "few" : "many", VERSIONING_ENABLED);

        put_versions(f, c, count);
        struct version_page page = list(f, c);
        for (uint32_t i = 0; i < count; i++) {
            bool swift = i >= count / 2;
            uint32_t at = swift ? count / 2 + (i + count / 4) % (count / 2) : i;
            struct object_deletion deletion = {.version = replica_ref(page.items[at].meta)};
            struct object_deleted deleted;
            struct cost before = cost_now(f);

            assert_int_equal(swift ? object_unlink(f->service, c, SLICE("o"), &deletion, f->soon, NULL)
                                   : object_delete_version(f->service, c, SLICE("o"), &deletion, f->soon,
                                                           &f->arena, &deleted, NULL),
                             0);
            struct cost cost = cost_since(f, before);
            assert_in_range(cost.written, 1, 10);
            assert_in_range(cost.read, 1, swift ? SWIFT_ROWS : S3_ROWS);
        }
        assert_int_equal(list(f, c).count, 0);
        container_unref(c);
    }
}

WAITS static void blobs_of_versions(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);

    put(f, c, "o", LARGE);
    put(f, c, "o", LARGE);
    put_versions(f, c, 2 * FEW);
    object_cluster_collect(f, 3);
    struct version_page page = list(f, c);
    const struct version_item *oldest = &page.items[page.count - 1];
    struct version_ref version = replica_ref(oldest->meta);
    struct object object;
    assert_int_equal(
        object_read_version(f->service, c, SLICE("o"), &version, ROW_META, f->soon, &f->arena, &object, NULL),
        0);
    struct shard shard = {.ring = f->rows->ring};
    struct row_name row;
    memcpy(shard.id, c->shard.id, SHARD_ID_BYTES);
    for (int deleted = 0; deleted < 2; deleted++) {
        struct cost before = cost_now(f);
        bool named;

        assert_int_equal(object_rows_name(f->rows->client, &shard, name_version(&row, SLICE("o"), version.id),
                                          object.value->extents[0], f->soon, &named),
                         0);
        assert_int_equal(named, !deleted);
        assert_in_range(cost_since(f, before).read, 1, FEW);
        if (!deleted)
            delete_all(f, c, (struct version_page){&page.items[page.count - 1], 1, false}, true);
    }
    int64_t probed = counter_value("row_probe_rows");
    object_cluster_collect(f, 3);
    assert_int_equal(object_cluster_blobs(f), 1);
    assert_in_range(counter_value("row_probe_rows") - probed, 1, FEW);
    container_unref(c);
}

/* --- What is not the plain case. --- */

static int hold(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    (void)ctx, (void)arena, (void)expires_s;
    meta->legal_hold = true;
    return 0;
}

WAITS static void held(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);

    put_versions(f, c, 4);
    put(f, c, "p", SMALL);
    struct version_page page = list(f, c);
    for (uint32_t i = 2; i <= 4; i += 2) { /* After the listing: a noncurrent version, and the head of "p". */
        struct version_ref version = replica_ref(page.items[i].meta);
        assert_int_equal(object_update_version(f->service, c, page.items[i].name, &version, hold, NULL,
                                               f->soon, &f->arena, NULL, NULL),
                         0);
    }
    struct version_deletion *items = delete_page(f, c, page, true);
    for (uint32_t i = 0; i < page.count; i++)
        assert_int_equal(items[i].rc, i == 2 || i == 4 ? -EPERM : 0);
    put(f, c, "o", SMALL);
    page = only(f, list(f, c), false);
    assert_int_equal(page.count, 1);
    assert_int_equal(delete_page(f, c, page, true)->rc, -EPERM);
    assert_int_equal(delete_page(f, c, page, false)->rc, -EPERM);
    assert_int_equal(object_cluster_bytes(f, c), 3 * SMALL);
    container_unref(c);
}

WAITS static void undelete(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);

    put(f, c, "a", LARGE);
    put(f, c, "c", SMALL);
    struct version_page objects = list(f, c);
    put(f, c, "c", SMALL + 1);
    assert_int_equal(expire_page(f, c, objects), 1); /* "c" has changed since. */
    assert_int_equal(object_delete(f->service, c, SLICE("b"), f->soon, NULL), 0);
    object_cluster_collect(f, 3);
    struct version_page page = list(f, c);
    delete_all(f, c, only(f, page, true), false);
    assert_int_equal(object_cluster_check(f, c, "a", NULL, LARGE, LARGE), 0);
    assert_int_equal(object_cluster_check(f, c, "c", NULL, SMALL, SMALL), 0);
    assert_int_equal(list(f, c).count, 2);
    assert_int_equal(object_cluster_bytes(f, c), LARGE + SMALL);
    delete_all(f, c, only(f, page, false), true); /* They are current by now. */
    assert_int_equal(list(f, c).count, 0);
    object_cluster_collect(f, 3);
    assert_int_equal(object_cluster_blobs(f), 0);
    container_unref(c);
}

WAITS static struct container *switch_to(struct object_cluster *f, struct container *c,
                                         enum versioning versioning)
{
    assert_int_equal(
        container_update(f->service, c, &(struct config_changes){.versioning = &versioning}, f->soon, NULL),
        0);
    container_unref(c);
    return object_cluster_open(f, "box");
}

WAITS static void null_versions(struct object_cluster *f)
{
    const struct version_ref null = {.given = true, .null_version = true};
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);

    put(f, c, "o", SMALL);
    c = switch_to(f, c, VERSIONING_ENABLED);
    assert_int_equal(expire_page(f, c, list(f, c)), 1);
    assert_int_equal(object_cluster_check(f, c, "o", &null, SMALL, SMALL), 0);
    delete_all(f, c, list(f, c), false);
    assert_int_equal(object_cluster_bytes(f, c), 0);
    put(f, c, "kept", SMALL);
    c = switch_to(f, c, VERSIONING_SUSPENDED);
    put(f, c, "null", SMALL + 1);
    assert_int_equal(expire_page(f, c, list(f, c)), 2);
    struct version_page markers = only(f, list(f, c), true);
    assert_true(markers.count == 2 && markers.items[0].meta->null_version &&
                markers.items[1].meta->null_version);
    assert_int_equal(object_cluster_bytes(f, c), SMALL);
    container_unref(c);
}

/* As a lifecycle rule does, some time after its listing. */
WAITS static void expect_spared(struct object_cluster *f, struct container *c,
                                const struct version_item *listed)
{
    struct version_deletion item = {listed->name, replica_ref(listed->meta), .listed = listed},
                            *items = &item;
    struct version_deletions all = {
        .items = &items, .count = 1, .by_lifecycle = true, .width = 1, .step_ms = 20000};

    assert_int_equal(object_delete_versions(f->service, c, &all, NULL), 0);
    assert_int_equal(item.rc, -ENOENT);
}

WAITS static void changed_since_listing(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);

    put(f, c, "o", SMALL);
    put(f, c, "o", SMALL + 1);
    struct version_page page = list(f, c);
    delete_all(f, c, only(f, page, true), false); /* The user rolls back. */
    expect_spared(f, c, &page.items[1]);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, SMALL, SMALL), 0);
    delete_all(f, c, list(f, c), false);

    c = switch_to(f, c, VERSIONING_SUSPENDED);
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    page = list(f, c);
    put(f, c, "o", SMALL + 2); /* In place of the null marker. */
    expect_spared(f, c, &page.items[0]);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, SMALL + 2, SMALL + 2), 0);
    container_unref(c);
}

WAITS static void during_cut(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);

    put_versions(f, c, 4);
    struct version_page page = list(f, c);
    struct container view = *c;
    assert_int_equal(container_cut_begin(f->service, &view, 0, &f->arena), 0);
    row_cluster_quiet(f->rows);
    assert_int_equal(expire_page(f, c, only(f, page, true)), 0);
    struct cost before = cost_now(f);
    delete_all(f, c, page, false);
    assert_int_equal(cost_since(f, before).restored, 0);
    assert_int_equal(list(f, c).count, 0);
    assert_int_equal(list(f, &view).count, 4);
    assert_int_equal(container_cut_check(f->service, &view), 0);
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("delete__of_a_names_versions_writes_one_row_each", .on_objects = one_name),
        TEST_CASE("expiry__of_objects_versions_and_markers_goes_in_bulk", .on_objects = lifecycle),
        TEST_CASE("delete__of_one_version_does_not_read_the_others", .on_objects = one_by_one),
        TEST_CASE("collection__of_a_versions_blob_does_not_read_the_others", .on_objects = blobs_of_versions),
        TEST_CASE("delete__leaves_what_object_lock_holds", .on_objects = held),
        TEST_CASE("delete__of_current_versions_brings_back_those_before", .on_objects = undelete),
        TEST_CASE("expiry__spares_a_version_that_has_changed_since_its_listing",
                  .on_objects = changed_since_listing),
        TEST_CASE("expiry__keeps_one_null_version", .on_objects = null_versions),
        TEST_CASE("delete__leaves_a_cut_whole", .on_objects = during_cut),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
