/* Parts that share a range of their source's blobs. */
#include "tests/lib/cases.h"

#include <openssl/evp.h>

#include "base/counter.h"
#include "proxy/object/checksum.h"
#include "storage/blob/blob_share.h"
#include "tests/proxy/object/upload_fixture.h"

enum { SEED = 7, PART = 300 * 1000, SIZE = 3 * PART, ROUNDS = 12 };

static struct object read_object(struct object_cluster *f, struct container *c, const char *name)
{
    struct object object;

    assert_int_equal(object_read(f->service, c, slice_str(name), ROW_FULL, f->soon, &f->arena, &object, NULL),
                     0);
    object.name = slice_str(name);
    return object;
}

static void expect_digests(struct object_cluster *f, const struct object_put *put, enum checksum_kind kind,
                           uint64_t offset, uint32_t size)
{
    uint8_t *bytes = arena_alloc(&f->arena, size), md5[16], value[CHECKSUM_BYTES_MAX];
    struct checksum sum;

    object_cluster_fill(SEED, offset, bytes, size);
    assert_int_equal(EVP_Digest(bytes, size, md5, NULL, EVP_md5(), NULL), 1);
    assert_memory_equal(object_put_md5(put), md5, sizeof md5);
    checksum_init(&sum, kind);
    checksum_add(&sum, bytes, size);
    checksum_end(&sum, value);
    assert_true(slice_equal(object_put_checksum_value(put), slice_of(value, checksum_size(kind))));
}

/* -EXDEV: it would have to write the bytes. */
static int share_part(struct upload *u, uint32_t number, const struct container *from,
                      const struct object *source, uint64_t offset, uint32_t size)
{
    struct object_cluster *f = u->f;
    uint64_t written = counter_value("blob_chunks_written");
    struct object_put *put = NULL;
    struct upload_row row;

    assert_int_equal(upload_read(f->service, u->c, slice_str(u->name), u->id, f->soon, &f->arena, &row, NULL),
                     0);
    enum checksum_kind kind = (enum checksum_kind)row.upload->meta->checksum_kind;
    assert_int_equal(upload_put_new(f->service, u->c, &row, number, size, f->soon, &f->arena, &put, NULL), 0);
    assert_int_equal(object_put_checksum(put, kind, NULL), 0);
    int rc = upload_put_share(put, from, source->name, source, offset, NULL);
    if (rc == 0) {
        expect_digests(f, put, kind, offset, size);
        rc = commit_part(u, &row, number, put);
    }
    object_put_free(put);
    assert_int_equal(counter_value("blob_chunks_written"), written);
    return rc;
}

/* Shares all parts of `step` bytes, and leaves the upload open. */
static void share_all(struct upload *u, struct container *from, const char *name, uint32_t step)
{
    struct object source = read_object(u->f, from, name);

    row_cluster_quiet(u->f->rows);
    for (uint32_t at = 0; at < SIZE; at += step)
        assert_int_equal(share_part(u, at / step + 1, from, &source, at, SIZE - at < step ? SIZE - at : step),
                         0);
}

static void copy_in_parts(struct object_cluster *f, struct container *c, const char *from, const char *to,
                          uint32_t step)
{
    struct upload u;

    begin(f, c, to, CHECKSUM_NONE, false, &u);
    share_all(&u, c, from, step);
    assert_int_equal(complete(&u), 0);
}

static void copy_whole(struct object_cluster *f, struct container *from, const char *name,
                       struct container *c, const char *to)
{
    struct object source = read_object(f, from, name);
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    struct object_put *put;

    assert_int_equal(
        object_put_new(f->service, c, slice_str(to), source.size, f->soon, &f->arena, &put, NULL), 0);
    assert_true(object_put_share(put, from, source.name, &source));
    assert_int_equal(object_put_commit(put, c, &meta, 0, NULL, f->soon, NULL), 0);
    object_put_free(put);
}

static struct container *with_plain_source(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);

    assert_int_equal(object_cluster_put(f, c, "source", SEED, SIZE, NULL, NULL), 0);
    row_cluster_quiet(f->rows);
    return c;
}

static struct container *with_source_in_parts(struct object_cluster *f, enum checksum_kind kind)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload u;

    begin(f, c, "source", kind, true, &u);
    for (uint32_t at = 0; at < SIZE; at += PART)
        assert_int_equal(send_part(&u, at / PART + 1, SEED, at, PART), 0);
    assert_int_equal(complete(&u), 0);
    row_cluster_quiet(f->rows);
    return c;
}

static void collect(struct object_cluster *f, uint32_t blobs_left)
{
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), blobs_left);
}

static void delete_and_collect(struct object_cluster *f, struct container *c, const char *name,
                               uint32_t blobs_left)
{
    assert_int_equal(object_delete(f->service, c, slice_str(name), f->soon, NULL), 0);
    collect(f, blobs_left);
}

static void check(struct object_cluster *f, struct container *c, const char *name)
{
    struct object object = read_object(f, c, name);

    object_cluster_compare(f, &object, SEED, SIZE);
    for (uint64_t at = 1; at < SIZE; at += 99991)
        object_cluster_compare_range(f, &object, SEED, at, (SIZE - at) / 2);
}

static void range__outlives_a_source_that_goes_while_the_upload_is_open(struct object_cluster *f)
{
    struct container *from = with_plain_source(f), *to = object_cluster_container(f, "to", VERSIONING_OFF);
    struct upload u;

    begin(f, to, "copy", CHECKSUM_SHA256, true, &u);
    share_all(&u, from, "source", PART);
    delete_and_collect(f, from, "source", 1);
    assert_int_equal(container_delete(f->service, from->account, from->name, f->soon, NULL), 0);
    assert_int_equal(complete(&u), 0);
    collect(f, 1);
    check(f, to, "copy");
    delete_and_collect(f, to, "copy", 0);
    container_unref(from);
    container_unref(to);
}

static void range__crosses_parts_and_is_copied_again_in_any_way(struct object_cluster *f)
{
    static const char *const names[] = {"source", "whole", "parts", "parts again", "whole again", "last"};
    struct container *c = with_source_in_parts(f, CHECKSUM_NONE);

    copy_whole(f, c, names[0], c, names[1]);
    copy_in_parts(f, c, names[1], names[2], SIZE / 2 + 1);
    copy_in_parts(f, c, names[2], names[3], PART + 7);
    copy_whole(f, c, names[3], c, names[4]);
    for (size_t i = 0; i < 4; i++) {
        delete_and_collect(f, c, names[i], 3);
        check(f, c, names[i + 1]);
    }
    copy_in_parts(f, c, names[4], names[5], SIZE);
    delete_and_collect(f, c, names[4], 3);
    check(f, c, names[5]);
    delete_and_collect(f, c, names[5], 0);
    container_unref(c);
}

static void range__mixes_with_sent_parts_and_keeps_only_its_blobs(struct object_cluster *f)
{
    enum { SKIP = 1000, SENT = 2000 };
    struct container *c = with_source_in_parts(f, CHECKSUM_NONE);
    struct object source = read_object(f, c, "source");
    struct upload u;

    begin(f, c, "copy", CHECKSUM_NONE, false, &u);
    assert_int_equal(share_part(&u, 1, c, &source, 0, PART - SKIP), 0);
    assert_int_equal(send_part(&u, 2, SEED, PART - SKIP, SENT), 0);
    row_cluster_quiet(f->rows);
    assert_int_equal(share_part(&u, 3, c, &source, PART + SKIP, PART - SKIP), 0);
    assert_int_equal(send_part(&u, 4, SEED, 2 * (uint64_t)PART, PART), 0);
    assert_int_equal(complete(&u), 0);
    delete_and_collect(f, c, "source", 4);
    check(f, c, "copy");
    container_unref(c);
}

static void range__goes_with_an_abort_or_a_newer_part(struct object_cluster *f)
{
    struct container *c = with_source_in_parts(f, CHECKSUM_NONE);
    struct upload aborted, replaced;

    begin(f, c, "aborted", CHECKSUM_NONE, false, &aborted);
    share_all(&aborted, c, "source", PART);
    assert_int_equal(abort_upload(&aborted), 0);
    collect(f, 3);
    check(f, c, "source");
    begin(f, c, "source", CHECKSUM_NONE, false, &replaced);
    share_all(&replaced, c, "source", PART);
    replaced.count--;
    assert_int_equal(send_part(&replaced, 3, SEED, 2 * (uint64_t)PART, PART), 0);
    assert_int_equal(complete(&replaced), 0);
    collect(f, 3);
    check(f, c, "source");
    delete_and_collect(f, c, "source", 0);
    container_unref(c);
}

/* Without the blobs, only stored digests can be right. */
static void range__that_is_a_stored_part_is_not_read(struct object_cluster *f)
{
    struct container *c = with_source_in_parts(f, CHECKSUM_CRC32C);
    struct object source = read_object(f, c, "source");
    struct upload same, other;
    Rs__PartTable *table;

    begin(f, c, "same", CHECKSUM_CRC32C, true, &same);
    begin(f, c, "other", CHECKSUM_CRC32, true, &other);
    share_all(&other, c, "source", PART);
    assert_int_equal(table_read(f->service, &source, f->soon, &f->arena, &table, NULL), 0);
    for (size_t i = 0; i < table->n_parts; i++)
        assert_int_equal(blob_delete(f->blobs, table->parts[i]->extents[0], f->soon, NULL), 0);
    share_all(&same, c, "source", PART);
    assert_int_equal(share_part(&same, 4, c, &source, 1, PART), -E_UNAVAILABLE);
    container_unref(c);
}

static bool never(void *ctx)
{
    (void)ctx;
    return false;
}

static void range__is_refused_where_sharing_is_unsafe(struct object_cluster *f)
{
    struct container *c = with_plain_source(f), foreign = *c;
    struct object source = read_object(f, c, "source");
    struct upload u;

    f->service->options.share_size_min = 1;
    begin(f, c, "copy", CHECKSUM_NONE, false, &u);
    assert_int_equal(share_part(&u, 1, c, &source, 0, SIZE / 16 - 1), -EXDEV);
    foreign.account = SLICE("another project");
    assert_int_equal(share_part(&u, 1, &foreign, &source, 0, SIZE), -EXDEV);
    f->service->options.all_upgraded = never;
    assert_int_equal(share_part(&u, 1, c, &source, 0, SIZE), -EXDEV);
    f->service->options.all_upgraded = NULL;
    assert_int_equal(object_cluster_put(f, c, "source", SEED + 1, 1, NULL, NULL), 0);
    assert_int_equal(share_part(&u, 1, c, &source, 0, SIZE), -EXDEV);
    collect(f, 0);
    container_unref(c);
}

static void range__keeps_no_more_than_a_quota_counts(struct object_cluster *f)
{
    struct container *c = with_source_in_parts(f, CHECKSUM_NONE);
    struct object source = read_object(f, c, "source");
    uint64_t quota = 100 * (uint64_t)SIZE;
    struct upload u;

    assert_int_equal(account_update(f->service, c->account, &(struct config_changes){.quota_bytes = &quota},
                                    f->soon, &f->arena, NULL),
                     0);
    begin(f, c, "copy", CHECKSUM_NONE, false, &u);
    row_cluster_quiet(f->rows);
    assert_int_equal(share_part(&u, 1, c, &source, 1, PART - 1), -EXDEV);
    assert_int_equal(share_part(&u, 1, c, &source, PART, PART), 0);
    container_unref(c);
}

static void range__of_a_high_part_number_has_few_spans(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload u;

    begin(f, c, "source", CHECKSUM_NONE, false, &u);
    for (uint32_t at = 0; at < SIZE; at += SIZE / 4)
        assert_int_equal(send_part(&u, u.count + 1, SEED, at, SIZE / 4), 0);
    assert_int_equal(complete(&u), 0);
    row_cluster_quiet(f->rows);
    struct object source = read_object(f, c, "source");
    begin(f, c, "copy", CHECKSUM_NONE, false, &u);
    assert_int_equal(share_part(&u, 1000, c, &source, 0, SIZE), 0);
    assert_int_equal(share_part(&u, 1001, c, &source, 0, SIZE), -EXDEV);
    container_unref(c);
}

static void range__moves_to_another_policy_as_bytes_of_its_own(struct object_cluster *f)
{
    struct container *c = with_plain_source(f);
    struct upload u;

    copy_in_parts(f, c, "source", "copy", PART);
    struct object_move move = {.modified_us = read_object(f, c, "copy").meta->modified_us,
                               .storage_class = SLICE("ec-4-2")};
    assert_int_equal(object_move(f->service, c, SLICE("copy"), &move, f->soon, NULL), 0);
    delete_and_collect(f, c, "source", 3);
    check(f, c, "copy");
    struct object moved = read_object(f, c, "copy");
    begin(f, c, "back", CHECKSUM_NONE, false, &u);
    assert_int_equal(share_part(&u, 1, c, &moved, 0, PART), -EXDEV);
    container_unref(c);
}

static void range__follows_the_successor_of_a_policy_that_is_being_removed(struct object_cluster *f)
{
    struct container *c = with_plain_source(f);
    struct object old = read_object(f, c, "source");
    struct upload u;

    f->policies[0].successor = &f->policies[1];
    begin(f, c, "copy", CHECKSUM_NONE, false, &u);
    assert_int_equal(share_part(&u, 1, c, &old, 0, SIZE), -EXDEV);
    assert_int_equal(object_cluster_put(f, c, "source", SEED, SIZE, NULL, NULL), 0);
    copy_in_parts(f, c, "source", "copy", PART);
    check(f, c, "copy");
    container_unref(c);
}

/* GET by part number and GetObjectAttributes have only the request's arena. */
static void range__leaves_the_longest_part_list_small_enough_for_a_request(struct object_cluster *f)
{
    struct container *c = with_source_in_parts(f, CHECKSUM_SHA256);
    struct object source = read_object(f, c, "source");
    struct arena scratch, request;
    Rs__PartTable *table;
    struct upload u;

    begin(f, c, "copy", CHECKSUM_SHA256, true, &u);
    assert_int_equal(share_part(&u, 1, c, &source, 0, SIZE), 0);
    assert_int_equal(complete(&u), 0);
    struct object copy = read_object(f, c, "copy");
    arena_init(&scratch, PARTS_ARENA);
    table = RECORD_UNPACK(&scratch, rs__part_table, pb_slice(copy.value->data));
    Rs__PartEntry *part = table->parts[0];
    assert_int_equal(part->n_extents, 3);
    table->parts = arena_array(&scratch, Rs__PartEntry *, PART_NUMBER_MAX);
    for (table->n_parts = 0; table->n_parts < PART_NUMBER_MAX; table->n_parts++)
        table->parts[table->n_parts] = part;
    copy.value->data = pb_data(record_pack(&scratch, &table->base));

    arena_init(&request, ARENA_LIMIT_DEFAULT);
    assert_int_equal(object_parts(f->service, &copy, f->soon, &request, &table, NULL), 0);
    assert_int_equal(table->n_parts, PART_NUMBER_MAX);
    const Rs__PartEntry *last = table->parts[PART_NUMBER_MAX - 1];
    assert_true(last->size == SIZE && slice_equal(pb_slice(last->etag), pb_slice(part->etag)) &&
                slice_equal(pb_slice(last->checksum), pb_slice(part->checksum)));
    arena_done(&request);
    arena_done(&scratch);
    container_unref(c);
}

static void range__of_a_blob_whose_owner_has_no_name_is_corrupt(struct object_cluster *f)
{
    struct container *c = with_plain_source(f);
    struct object source = read_object(f, c, "source");
    struct blob_share_owner nameless = {.name = SLICE("")};
    struct blob_holder holder;

    blob_holder_init(&holder, f->blobs, c->shard.id, SLICE("part"));
    assert_int_equal(blob_share_join_span(f->rows->client, f->rows->ring, &holder, &nameless,
                                          source.value->extents[0], 0, PART, f->soon, &f->arena),
                     -E_CORRUPT);
    blob_holder_done(&holder);
    container_unref(c);
}

static void expect_holder(struct object_cluster *f, const struct object *source, const struct container *c)
{
    uint8_t shard[SHARD_ID_BYTES];

    assert_int_equal(blob_share_holder(f->rows->client, f->rows->ring, source->name,
                                       pb_slice(source->value->extents[0]->blob), f->soon, shard),
                     0);
    assert_memory_equal(shard, c->shard.id, SHARD_ID_BYTES);
}

/* The removal of a policy has to move that bucket. */
static void range__leads_from_its_blob_to_the_bucket_that_needs_it(struct object_cluster *f)
{
    struct container *c = with_plain_source(f), *last = object_cluster_container(f, "last", VERSIONING_OFF);
    struct object source = read_object(f, c, "source");

    copy_in_parts(f, c, "source", "parts", PART);
    delete_and_collect(f, c, "source", 1);
    expect_holder(f, &source, c);
    copy_whole(f, c, "parts", last, "whole");
    delete_and_collect(f, c, "parts", 1);
    expect_holder(f, &source, last);
    delete_and_collect(f, last, "whole", 0);
    container_unref(c);
    container_unref(last);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        OBJECT_CASE(range__outlives_a_source_that_goes_while_the_upload_is_open),
        OBJECT_CASE(range__crosses_parts_and_is_copied_again_in_any_way),
        OBJECT_CASE(range__mixes_with_sent_parts_and_keeps_only_its_blobs),
        OBJECT_CASE(range__goes_with_an_abort_or_a_newer_part),
        OBJECT_CASE(range__that_is_a_stored_part_is_not_read),
        OBJECT_CASE(range__is_refused_where_sharing_is_unsafe),
        OBJECT_CASE(range__keeps_no_more_than_a_quota_counts),
        OBJECT_CASE(range__of_a_high_part_number_has_few_spans),
        OBJECT_CASE(range__moves_to_another_policy_as_bytes_of_its_own),
        OBJECT_CASE(range__follows_the_successor_of_a_policy_that_is_being_removed),
        OBJECT_CASE(range__leaves_the_longest_part_list_small_enough_for_a_request),
        OBJECT_CASE(range__of_a_blob_whose_owner_has_no_name_is_corrupt),
        OBJECT_CASE(range__leads_from_its_blob_to_the_bucket_that_needs_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
