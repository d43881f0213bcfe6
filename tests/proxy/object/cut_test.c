/* tests/proxy/object/cut_test.c - what a cut shows, holds and costs. The simulator's rows-cuts have the races. */
#include "tests/lib/cases.h"

#include "base/bytes.h"
#include "base/counter.h"
#include "proxy/object/cut.h"
#include "proxy/object/stored.h"
#include "proxy/object/upload.h"
#include "storage/blob/blob_store.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_rings.h"
#include "tests/lib/object_cluster.h"

enum { SMALL = 1000, LARGE = 40000, ROUNDS = 4 };

static struct container begin_cut(struct object_cluster *f, const struct container *c)
{
    struct container view = *c;

    assert_int_equal(container_cut_begin(f->service, &view, 0, &f->arena), 0);
    row_cluster_quiet(f->rows);
    return view;
}

static void put(struct object_cluster *f, struct container *c, const char *name, uint64_t seed, uint64_t size)
{
    assert_int_equal(object_cluster_put(f, c, name, seed, size, NULL, NULL), 0);
}

static uint32_t count_versions(struct object_cluster *f, struct container *c)
{
    struct version_range range = {.limit = 10};
    struct version_page page;

    assert_int_equal(object_list_versions(f->service, c, &range, f->soon, &f->arena, &page, NULL), 0);
    return page.count;
}

static struct shard_stats stats_of(struct object_cluster *f, struct container *c)
{
    struct shard_stats stats;

    row_cluster_quiet(f->rows);
    assert_int_equal(container_stats(f->service, c, f->soon, &stats, NULL), 0);
    return stats;
}

/* What repair and the search for orphans ask. */
static bool is_named(struct object_cluster *f, const struct object *object, const char *name)
{
    const Rs__Extent *extent = object->value->extents[0];
    struct blob_owner owner = {.name = slice_str(name),
                               .kind = {.k = (uint8_t)extent->k, .m = (uint8_t)extent->m}};
    bool named = false;

    memcpy(owner.shard, object->shard, SHARD_ID_BYTES);
    assert_int_equal(gc_blob_named(f->gc, extent->blob.data, &owner, &named), 0);
    return named;
}

static int add_type(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *io_expires_s)
{
    (void)ctx, (void)arena;
    meta->content_type = pb_data(SLICE("text/plain"));
    *io_expires_s = 0;
    return 0;
}

static void holds_bytes_until_its_end(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct object old;

    put(f, c, "deleted", 1, LARGE);
    put(f, c, "edited", 2, LARGE);
    put(f, c, "replaced", 3, LARGE);
    struct container view = begin_cut(f, c);
    assert_int_equal(object_delete(f->service, c, SLICE("deleted"), f->soon, NULL), 0);
    assert_int_equal(object_update(f->service, c, SLICE("edited"), add_type, NULL, f->soon, &f->arena, NULL),
                     0);
    put(f, c, "replaced", 4, LARGE);
    put(f, c, "replaced", 5, SMALL);
    for (char name[] = "aa"; name[1] <= 'z'; name[1]++) /* More than a page, before all older names. */
        put(f, c, name, 6, 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 3);
    assert_int_equal(stats_of(f, c).bytes, LARGE + SMALL);
    assert_int_equal(count_versions(f, &view), 3);
    assert_int_equal(object_cluster_check(f, &view, "replaced", NULL, 3, LARGE), 0);
    assert_int_equal(object_cluster_check(f, &view, "aa", NULL, 6, 0), -ENOENT);
    assert_int_equal(
        object_read(f->service, &view, SLICE("deleted"), ROW_FULL, f->soon, &f->arena, &old, NULL), 0);
    object_cluster_compare(f, &old, 1, LARGE);
    assert_true(is_named(f, &old, "deleted"));

    container_cut_end(f->service, &view);
    object_cluster_collect(f, ROUNDS);
    assert_false(is_named(f, &old, "deleted"));
    assert_int_equal(object_cluster_blobs(f), 1);
    assert_int_equal(object_cluster_check(f, c, "edited", NULL, 2, LARGE), 0);
    container_unref(c);
}

static void holds_deleted_versions(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);
    struct object_deletion deletion = {.version.given = true};
    struct object_deleted deleted;
    Rs__ObjectMeta *meta = NULL;
    struct object old;

    assert_int_equal(object_cluster_put(f, c, "o", 1, LARGE, NULL, &meta), 0);
    memcpy(deletion.version.id, meta->version.data, VERSION_BYTES);
    put(f, c, "o", 2, SMALL);
    struct container view = begin_cut(f, c);
    assert_int_equal(
        object_delete_version(f->service, c, SLICE("o"), &deletion, f->soon, &f->arena, &deleted, NULL), 0);
    put(f, c, "o", 3, SMALL);
    put(f, c, "o", 4, SMALL);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(count_versions(f, &view), 2);
    assert_int_equal(object_cluster_check(f, &view, "o", NULL, 2, SMALL), 0);
    assert_int_equal(object_read_version(f->service, &view, SLICE("o"), &deletion.version, ROW_FULL, f->soon,
                                         &f->arena, &old, NULL),
                     0);
    object_cluster_compare(f, &old, 1, LARGE);
    assert_true(is_named(f, &old, "o"));

    struct container next = begin_cut(f, c);
    assert_int_equal(container_cut_check(f->service, &view), -E_CONFLICT);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 0);
    assert_int_equal(count_versions(f, &next), 3);
    container_unref(c);
}

static void outlives_expiry_and_its_container(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct shard shard = c->shard;
    struct object old;

    put(f, c, "o", 1, LARGE);
    assert_int_equal(object_read(f->service, c, SLICE("o"), ROW_META, f->soon, &f->arena, &old, NULL), 0);
    struct container view = begin_cut(f, c);
    struct row_at due = {.name = SLICE("o"), .ballot = old.ballot};
    object_delete_unchanged(f->service, c, &due, 1, f->soon);
    assert_false(due.done);
    shard.ring = f->rows->ring;
    shard.config = (struct ballot){0};
    assert_int_equal(object_expire(NULL, f->rows->client, &shard, due.name, due.ballot, f->soon), 0);
    assert_int_equal(container_delete(f->service, c->account, c->name, f->soon, NULL), 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_check(f, &view, "o", NULL, 1, LARGE), 0);
    assert_int_equal(row_cut_end(f->rows->client, &shard, view.cut, f->soon), 0); /* Nobody sweeps. */
    object_cluster_collect(f, 2 * ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 0);
    container_unref(c);
}

static void gives_way_on_full_drives(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);

    put(f, c, "o", 1, SMALL);
    struct container view = begin_cut(f, c);
    for (uint32_t i = 0; i < f->rows->devices; i++)
        f->rows->device[i]->full = f->rows->device[i]->exhausted = true;
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    assert_int_equal(container_cut_check(f->service, &view), -ESTALE);
    for (uint32_t i = 0; i < f->rows->devices; i++)
        f->rows->device[i]->full = f->rows->device[i]->exhausted = false;
    container_unref(c);
}

static int end_lease(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                     struct error *err)
{
    (void)ctx, (void)arena, (void)err;
    now->value->pieces->cut_until_s -= ROW_CUT_LEASE_S + 1;
    *ret_value = now->value;
    return 0;
}

static void ends_without_its_owner(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct shard *shard = &f->rows->shard;

    memcpy(shard->id, c->shard.id, SHARD_ID_BYTES);
    put(f, c, "o", 1, LARGE);
    struct container view = begin_cut(f, c);
    put(f, c, "o", 2, SMALL);
    for (int renews = 1; renews >= 0; renews--) {
        assert_int_equal(row_update(f->rows->client, shard, SLICE_NONE, end_lease, NULL, f->soon, &f->arena,
                                    NULL, NULL, NULL),
                         0);
        if (renews)
            assert_int_equal(container_cut_renew(f->service, &view), 0);
        object_cluster_collect(f, 2 * ROUNDS);
        assert_int_equal(object_cluster_blobs(f), renews);
    }
    assert_int_equal(container_cut_renew(f->service, &view), -ESTALE);
    container_unref(c);
}

static void frees_the_space_of_full_drives(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    Rs__RowValue huge = RS__ROW_VALUE__INIT;

    memcpy(f->rows->shard.id, c->shard.id, SHARD_ID_BYTES);
    huge.size = UINT32_MAX;
    assert_int_equal(
        row_write(f->rows->client, &f->rows->shard, SLICE("o"), &huge, f->soon, NULL, NULL, NULL), 0);
    struct container view = begin_cut(f, c);
    put(f, c, "o", 1, 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(container_cut_check(f->service, &view), 0);
    for (int round = 0; round < ROUNDS; round++) {
        row_cluster_holder(f->rows, 0)->full = true;
        object_cluster_collect(f, 1);
    }
    assert_int_equal(container_cut_check(f->service, &view), -ESTALE);
    container_unref(c);
}

static int64_t count_operations(void)
{
    return counter_value("row_reads") + counter_value("row_lists") + counter_value("row_updates") +
           counter_value("row_writes");
}

static int64_t cost_of_write(struct object_cluster *f, const struct container *c)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct shard shard = c->shard;
    int64_t before = count_operations();

    shard.ring = f->rows->ring;
    assert_int_equal(row_write(f->rows->client, &shard, SLICE("o"), &value, f->soon, NULL, NULL, NULL), 0);
    row_cluster_quiet(f->rows);
    return count_operations() - before;
}

static void costs_only_while_it_lasts(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct container *other = object_cluster_container(f, "other", VERSIONING_OFF);

    assert_int_equal(cost_of_write(f, c), 1);
    struct container view = begin_cut(f, c);
    assert_int_equal(cost_of_write(f, other), 1);
    assert_int_equal(cost_of_write(f, c), 4);
    assert_int_equal(cost_of_write(f, c), 2);
    container_cut_end(f->service, &view);
    assert_int_equal(cost_of_write(f, c), 2); /* Each client reads the new map once. */
    assert_int_equal(cost_of_write(f, c), 1);

    struct shard_stats before = stats_of(f, c); /* A cut alone must not look like a change. */
    view = begin_cut(f, c);
    container_cut_end(f->service, &view);
    assert_int_equal(ballot_compare(stats_of(f, c).newest, before.newest), 0);
    container_unref(c);
    container_unref(other);
}

/* The proxy has not heard of the cut, and neither has one replica, which accepts the deletion. */
static void never_has_a_write_that_missed_it(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct row_client *unaware = row_client_new(f->rows->rpc, &f->rows->hlc);
    Rs__RowValue tombstone = RS__ROW_VALUE__INIT;

    put(f, c, "o", 1, SMALL);
    row_cluster_quiet(f->rows);
    memcpy(f->rows->shard.id, c->shard.id, SHARD_ID_BYTES);
    row_cluster_down(row_cluster_holder(f->rows, 0));
    struct container view = begin_cut(f, c);
    row_cluster_up(row_cluster_holder(f->rows, 0));
    row_cluster_down(row_cluster_holder(f->rows, 1));
    tombstone.tombstone = true;
    assert_int_equal(row_write(unaware, &f->rows->shard, SLICE("o"), &tombstone, f->soon, NULL, NULL, NULL),
                     0);
    assert_int_equal(container_cut_check(f->service, &view), -ESTALE);
    row_cluster_up(row_cluster_holder(f->rows, 1));
    row_cluster_quiet(f->rows);
    row_client_free(unaware);
    container_unref(c);
}

static struct container *open_box(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);

    memcpy(f->rows->shard.id, c->shard.id, SHARD_ID_BYTES);
    return c;
}

static void write_row(struct object_cluster *f, struct slice name, uint64_t size)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    value.size = size;
    assert_int_equal(row_write(f->rows->client, &f->rows->shard, name, &value, f->soon, NULL, NULL, NULL), 0);
}

static const uint8_t GROUP[UPLOAD_ID_BYTES] = {1}, SUFFIX[PART_SUFFIX_BYTES] = {1};

static void ends_before_its_parts_are_erased(struct object_cluster *f)
{
    struct container *c = open_box(f);
    struct row_name part;

    write_row(f, name_part(&part, GROUP, 1, SUFFIX), 0);
    struct container view = begin_cut(f, c);
    assert_int_equal(container_delete(f->service, c->account, c->name, f->soon, NULL), 0);
    assert_int_equal(container_cut_check(f->service, &view), -ESTALE);
    container_unref(c);
}

static void takes_no_lost_table_for_a_deletion(struct object_cluster *f)
{
    struct container *c = open_box(f);
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct version_item item = {.name = SLICE("o"), .meta = &meta, .current = true};
    struct stored_version version;

    meta.upload = pb_data(slice_of(GROUP, sizeof GROUP));
    meta.table_suffix = pb_data(slice_of(SUFFIX, sizeof SUFFIX));
    value.meta = pb_data(record_pack(&f->arena, &meta.base));
    value.counted = true;
    assert_int_equal(
        row_write(f->rows->client, &f->rows->shard, item.name, &value, f->soon, NULL, NULL, NULL), 0);
    struct container view = begin_cut(f, c);
    assert_int_equal(stored_version_read(f->service, &view, &item, f->soon, &f->arena, &version, NULL),
                     -E_UNAVAILABLE);
    container_unref(c);
}

static bool is_last_device(void *ctx, uint16_t device)
{
    return device == ((struct object_cluster *)ctx)->rows->devices - 1;
}

static void yields_to_a_full_data_drive_only_for_old_bytes(struct object_cluster *f)
{
    struct container *c = open_box(f);

    write_row(f, SLICE("old"), UINT32_MAX);
    struct container view = begin_cut(f, c);
    for (int i = 0; i < 1010; i++) /* More than a page, before the old row. */
        write_row(f, slice_str(arena_printf(&f->arena, "new-%d", i)), UINT32_MAX);
    f->service->options.directory.device_full = is_last_device;
    assert_int_equal(container_cut_renew(f->service, &view), 0);
    write_row(f, SLICE("old"), 0);
    f->service->options.directory.device_full = NULL;
    assert_int_equal(container_cut_renew(f->service, &view), 0);
    f->service->options.directory.device_full = is_last_device;
    assert_int_equal(container_cut_renew(f->service, &view), -ESTALE);
    assert_int_equal(container_cut_check(f->service, &view), -ESTALE);
    container_unref(c);
}

WAITS static void end_outage_after_reads(void *arg)
{
    struct object_cluster *f = arg;
    int64_t enough = counter_value("row_reads") + 8;

    while (counter_value("row_reads") < enough && task_sleep(NS_PER_MS) == 0)
        continue;
    for (uint32_t slot = 0; slot < 2; slot++)
        row_cluster_up(row_cluster_holder(f->rows, slot));
}

static void outlasts_a_short_outage(struct object_cluster *f)
{
    struct container *c = open_box(f);
    struct container view = begin_cut(f, c);
    struct task_group group;

    for (uint32_t slot = 0; slot < 2; slot++)
        row_cluster_down(row_cluster_holder(f->rows, slot));
    task_group_init(&group, f->rows->env->sched);
    assert_int_equal(task_spawn(f->rows->env->sched, &group, "outage", end_outage_after_reads, f), 0);
    write_row(f, SLICE("o"), 0);
    task_group_close(&group);
    assert_int_equal(container_cut_check(f->service, &view), 0);
    container_unref(c);
}

static void gives_way_to_the_writer_of_an_unreadable_row(struct object_cluster *f)
{
    struct container *c = open_box(f);
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct row_proposal garbled;
    struct row_target target;

    value.size = 1;
    assert_int_equal(row_proposal_pack(&garbled, &value, NULL), 0);
    memset(garbled.buf->data, 0xff, garbled.meta_size);
    garbled.digest = row_digest_of(slice_of(garbled.buf->data, garbled.meta_size), SLICE_NONE);
    garbled.ballot = row_next_ballot(f->rows->client, (struct ballot){0});
    assert_int_equal(row_target_init(&target, f->rows->client, &f->rows->shard, SLICE("o"), NULL), 0);
    assert_int_equal(row_vote_here(&target, &garbled, f->soon, NULL, NULL), 0);
    row_proposal_done(&garbled);
    struct container view = begin_cut(f, c);
    write_row(f, SLICE("o"), 0);
    assert_int_equal(container_cut_check(f->service, &view), -ESTALE);
    container_unref(c);
}

static void is_found_after_its_map_was_evicted(struct object_cluster *f)
{
    struct container *c = open_box(f);
    struct container view = begin_cut(f, c);
    struct row_client *client = f->rows->client;
    struct shard other = f->rows->shard;
    struct row_state config;
    uint64_t cut = 0;

    assert_int_equal(row_read(client, &other, SLICE_NONE, ROW_META, f->soon, &f->arena, &config, NULL), 0);
    for (uint64_t i = 0; row_division_peek(client, &f->rows->shard); i++) {
        put_u64be(other.id, i);
        row_division_learn(client, &other, &config);
    }
    assert_int_equal(row_cut_find(client, &f->rows->shard, f->soon, &cut), 0);
    assert_int_equal(cut, view.cut);
    container_unref(c);
}

static void stays_with_a_write_when_the_ring_changes(struct object_cluster *f)
{
    struct row_client *client = f->rows->client;
    struct row_target target;

    client->rings = row_rings_new();
    assert_int_equal(row_rings_set(client->rings, f->rows->ring), 0);
    assert_int_equal(row_target_init(&target, client, &f->rows->shard, SLICE("o"), NULL), 0);
    target.epoch--;
    target.moves = target.cut = target.unpromised.time = 1;
    assert_int_equal(row_target_renew(&target, f->soon), 0);
    assert_true(target.moves == 1 && target.cut == 1 && target.unpromised.time == 1);
    client->rings = row_rings_free(client->rings);
}

#define CASE(test) TEST_CASE("cut__" #test, .on_objects = (test))

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(holds_bytes_until_its_end),
        CASE(holds_deleted_versions),
        CASE(outlives_expiry_and_its_container),
        CASE(ends_without_its_owner),
        CASE(frees_the_space_of_full_drives),
        CASE(gives_way_on_full_drives),
        CASE(costs_only_while_it_lasts),
        CASE(never_has_a_write_that_missed_it),
        CASE(ends_before_its_parts_are_erased),
        CASE(takes_no_lost_table_for_a_deletion),
        CASE(yields_to_a_full_data_drive_only_for_old_bytes),
        CASE(is_found_after_its_map_was_evicted),
        CASE(stays_with_a_write_when_the_ring_changes),
        CASE(outlasts_a_short_outage),
        CASE(gives_way_to_the_writer_of_an_unreadable_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
