/* tests/proxy/object/move_test.c - storage classes: objects by another policy than their container's, from the start or
 * moved there. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include "proxy/object/upload.h"
#include "tests/lib/object_cluster.h"

enum { BIG = 700 * 1000, PART = 100 * 1000, ROUNDS = 8 };
static const struct slice copies = { (const uint8_t *)"replicated-3", 12 }, coded = { (const uint8_t *)"COLD", 4 };

static struct storage_class classes[1];

static void with_classes(struct object_cluster *f)
{
    assert_int_equal(storage_class_parse("COLD=ec-4-2", f->policies, 2, &classes[0], NULL), 0);
    f->service->options.classes = classes;
    f->service->options.class_count = 1;
}

static void class__is_a_name_and_a_policy(void **state)
{
    struct policy        policies[2];
    struct storage_class class_;

    (void)state;
    assert_int_equal(policy_parse("replicated-3", 0, &policies[0], NULL), 0);
    assert_int_equal(policy_parse("ec-4-2", 1, &policies[1], NULL), 0);
    assert_int_equal(storage_class_parse("GLACIER=ec-4-2", policies, 2, &class_, NULL), 0);
    assert_string_equal(class_.name, "GLACIER");
    assert_ptr_equal(class_.policy, &policies[1]);
    assert_int_equal(storage_class_parse("STANDARD=ec-4-2", policies, 2, &class_, NULL), -E_SYNTAX);
    assert_int_equal(storage_class_parse("GLACIER=ec-8-3", policies, 2, &class_, NULL), -E_SYNTAX);
    assert_int_equal(storage_class_parse("GLACIER", policies, 2, &class_, NULL), -E_SYNTAX);
    assert_int_equal(storage_class_parse("=ec-4-2", policies, 2, &class_, NULL), -E_SYNTAX);
    assert_int_equal(storage_class_parse("A B=ec-4-2", policies, 2, &class_, NULL), -E_SYNTAX);
    char name[STORAGE_CLASS_NAME_MAX + 10];
    memset(name, 'x', sizeof name);
    memcpy(name + STORAGE_CLASS_NAME_MAX, "=ec-4-2", 8);
    assert_int_equal(storage_class_parse(name, policies, 2, &class_, NULL), 0);
    memcpy(name + STORAGE_CLASS_NAME_MAX + 1, "=ec-4-2", 8);
    name[STORAGE_CLASS_NAME_MAX] = 'x';
    assert_int_equal(storage_class_parse(name, policies, 2, &class_, NULL), -E_SYNTAX);
}

/* Every blob of the object is stored so. */
static void stored_as(struct object_cluster *f, struct container *c, const struct version_ref *version, uint32_t policy,
                      const char *class_)
{
    struct version_ref current = { .given = false };
    struct object      o;

    assert_int_equal(object_read_version(f->service, c, SLICE("o"), version ? version : &current, ROW_FULL, f->soon, &f->arena,
                                         &o, NULL), 0);
    assert_true(slice_equal(pb_slice(o.meta->storage_class), slice_str(class_)));
    if (o.meta->upload.len) {
        Rs__PartTable *table;
        assert_int_equal(table_read(f->service, &o, f->soon, &f->arena, &table, NULL), 0);
        for (size_t i = 0; i < table->n_parts; i++)
            for (size_t e = 0; e < table->parts[i]->n_extents; e++)
                assert_int_equal(table->parts[i]->extents[e]->policy, policy);
        return;
    }
    for (size_t i = 0; i < o.value->n_extents; i++)
        assert_int_equal(o.value->extents[i]->policy, policy);
}

static int move_to(struct object_cluster *f, struct container *c, const Rs__ObjectMeta *meta, struct slice class_)
{
    struct object_move move = { .version.given = true, .modified_us = meta->modified_us, .storage_class = class_ };

    if (meta_is_null(meta))
        move.version.null_version = true;
    else
        meta_key(meta, move.version.id);
    return object_move(f->service, c, SLICE("o"), &move, f->soon, NULL);
}

static void put_in_class(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "box", VERSIONING_OFF);
    Rs__ObjectMeta     meta = RS__OBJECT_META__INIT;
    struct object_put *put;
    uint8_t            bytes[10000];

    with_classes(f);
    assert_int_equal(object_put_new(f->service, c, SLICE("o"), BIG, f->soon, &f->arena, &put, NULL), 0);
    assert_int_equal(object_put_class(put, SLICE("WARM"), NULL), -ENOENT);
    assert_int_equal(object_put_class(put, coded, NULL), 0);
    for (uint32_t at = 0; at < BIG; at += sizeof bytes) {
        object_cluster_fill(3, at, bytes, sizeof bytes);
        assert_int_equal(object_put_bytes(put, slice_of(bytes, sizeof bytes), NULL), 0);
    }
    assert_int_equal(object_put_class(put, copies, NULL), -EINVAL);
    assert_int_equal(object_put_end(put, NULL), 0);
    meta.storage_class = pb_data(coded);
    assert_int_equal(object_put_commit(put, c, &meta, 0, NULL, f->soon, NULL), 0);
    object_put_free(put);
    stored_as(f, c, NULL, 1, "COLD");
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 3, BIG), 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 1);
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 0);
    container_unref(c);
}

static void move_there_and_back(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    Rs__ObjectMeta   *meta, *newer;

    with_classes(f);
    assert_int_equal(object_cluster_put(f, c, "o", 1, BIG, NULL, &meta), 0);
    assert_int_equal(move_to(f, c, meta, SLICE("WARM")), -ENOENT);
    assert_int_equal(move_to(f, c, meta, coded), 0);
    stored_as(f, c, NULL, 1, "COLD");
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 1);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, BIG), 0);
    assert_int_equal(move_to(f, c, meta, coded), 0);   /* Nothing to do. */
    assert_int_equal(move_to(f, c, meta, SLICE("STANDARD")), 0);
    stored_as(f, c, NULL, 0, "");
    /* What has taken its place is left alone. */
    assert_int_equal(object_cluster_put(f, c, "o", 2, 100, NULL, &newer), 0);
    assert_int_equal(move_to(f, c, meta, coded), -E_CONDITION);
    stored_as(f, c, NULL, 0, "");
    assert_int_equal(move_to(f, c, newer, coded), 0);   /* Its bytes stay in the row. */
    stored_as(f, c, NULL, 1, "COLD");
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 2, 100), 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 0);
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    assert_int_equal(move_to(f, c, newer, coded), -E_CONDITION);
    container_unref(c);
}

static void move_versions(struct object_cluster *f)
{
    struct container      *c = object_cluster_container(f, "box", VERSIONING_ENABLED);
    struct object_deletion d = { .version.given = true };
    struct object_deleted  deleted;
    struct version_ref     va = { .given = true };
    Rs__ObjectMeta        *a, *b;

    with_classes(f);
    assert_int_equal(object_cluster_put(f, c, "o", 1, BIG, NULL, &a), 0);
    assert_int_equal(object_cluster_put(f, c, "o", 2, BIG, NULL, &b), 0);
    meta_key(a, va.id);
    meta_key(b, d.version.id);
    assert_int_equal(move_to(f, c, a, coded), 0);
    stored_as(f, c, &va, 1, "COLD");
    stored_as(f, c, NULL, 0, "");
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 2);
    assert_int_equal(object_cluster_check(f, c, "o", &va, 1, BIG), 0);
    /* It becomes current again, and moves back: no row keeps the old bytes. */
    assert_int_equal(object_delete_version(f->service, c, SLICE("o"), &d, f->soon, &f->arena, &deleted, NULL), 0);
    assert_int_equal(move_to(f, c, a, copies), 0);
    object_cluster_collect(f, ROUNDS);
    stored_as(f, c, NULL, 0, "replicated-3");
    assert_int_equal(object_cluster_blobs(f), 1);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, BIG), 0);
    assert_int_equal(object_cluster_put(f, c, "o", 3, 10, NULL, NULL), 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_check(f, c, "o", &va, 1, BIG), 0);
    container_unref(c);
}

/* An object of so many parts, of the value 7. */
static const Rs__ObjectMeta *upload(struct object_cluster *f, struct container *c, uint32_t count, uint32_t size)
{
    Rs__ObjectMeta          meta = RS__OBJECT_META__INIT, *made;
    Rs__Upload              begun = RS__UPLOAD__INIT;
    struct upload_row       row = { .upload = &begun, .name = SLICE("o") };
    struct complete_part   *parts = arena_array(&f->arena, struct complete_part, count);
    struct complete_request rq = { .parts = parts, .count = count, .size = UINT64_MAX };
    uint8_t                *bytes = arena_alloc(&f->arena, size);
    uint32_t                wrong;

    f->service->options.part_size_min = 1;
    begun.meta = &meta;
    meta.storage_class = pb_data(coded);
    assert_int_equal(upload_create(f->service, c, SLICE("o"), &begun, f->soon, &f->arena, row.id, NULL), 0);
    for (uint32_t i = 0; i < count; i++) {
        struct object_put *put;
        Rs__Part           part = RS__PART__INIT;

        object_cluster_fill(7, (uint64_t)i * size, bytes, size);
        assert_int_equal(upload_put_new(f->service, c, &row, i + 1, size, f->soon, &f->arena, &put, NULL), 0);
        assert_int_equal(object_put_bytes(put, slice_of(bytes, size), NULL), 0);
        assert_int_equal(object_put_end(put, NULL), 0);
        parts[i].number = i + 1;
        memcpy(parts[i].etag, object_put_md5(put), 16);
        assert_int_equal(upload_put_commit(put, c, &part, f->soon, NULL), 0);
        object_put_free(put);
    }
    assert_int_equal(upload_complete(f->service, c, SLICE("o"), row.id, &rq, f->soon, &f->arena, &made, &wrong, NULL), 0);
    stored_as(f, c, NULL, 1, "COLD");
    assert_int_equal(move_to(f, c, made, SLICE("STANDARD")), 0);
    stored_as(f, c, NULL, 0, "");
    /* Whoever completes it once more is told the same. */
    assert_int_equal(upload_complete(f->service, c, SLICE("o"), row.id, &rq, f->soon, &f->arena, &made, &wrong, NULL), 0);
    return made;
}

static void move_uploads(struct object_cluster *f)
{
    struct container     *c = object_cluster_container(f, "box", VERSIONING_OFF);
    const Rs__ObjectMeta *meta;

    with_classes(f);
    meta = upload(f, c, 3, PART);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 3);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 7, 3 * PART), 0);
    assert_int_equal(move_to(f, c, meta, coded), 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 3);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 7, 3 * PART), 0);
    /* With a table that has a row of its own. */
    meta = upload(f, c, 240, 10);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 241);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 7, 2400), 0);
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    object_cluster_collect(f, 2 * ROUNDS);
    assert_int_equal(object_cluster_blobs(f), 0);
    container_unref(c);
}

static int count_bytes(void *ctx, uint64_t bytes)
{
    *(uint64_t *)ctx += bytes;
    return 0;
}

static void move_to_successor(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "box", VERSIONING_OFF);
    uint64_t           copied = 0;
    struct object_move move = { .same_class = true, .progress = count_bytes, .ctx = &copied };
    Rs__ObjectMeta    *meta;

    assert_int_equal(object_cluster_put(f, c, "o", 1, BIG, NULL, &meta), 0);
    f->policies[0].successor = &f->policies[1];
    for (int pass = 0; pass < 2; pass++)
        assert_int_equal(object_move(f->service, c, SLICE("o"), &move, f->soon, NULL), 0);
    stored_as(f, c, NULL, 1, "");
    assert_int_equal(move_to(f, c, meta, copies), 0);
    assert_int_equal(object_move(f->service, c, SLICE("o"), &move, f->soon, NULL), 0);
    stored_as(f, c, NULL, 1, "replicated-3");
    assert_int_equal(copied, BIG);
    container_unref(c);
}

struct interruption {
    struct object_cluster *f;
    struct container      *rival;    /* Not NULL: another move runs to its end there. */
    const Rs__ObjectMeta  *meta;
    uint64_t               copied, after;
    bool                   over;
};

static int interrupt_move(void *ctx, uint64_t bytes)
{
    struct interruption *i = ctx;

    i->copied += bytes;
    if (i->copied <= i->after)
        return 0;
    return i->rival ? move_to(i->f, i->rival, i->meta, coded) : -ECANCELED;
}

static int lose_part(void *ctx, const struct row_entry *entry, uint32_t number, struct slice suffix)
{
    struct object_cluster *f = ctx;

    (void)suffix;
    return number == 2 ? blob_delete(f->blobs, entry->value->extents[0], f->soon, NULL) : 0;
}

static void resume_after_loss(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct object     o;

    with_classes(f);
    struct interruption i = { f, NULL, upload(f, c, 5, PART), .after = 3 * PART };
    struct object_move  move = { .modified_us = i.meta->modified_us, .storage_class = coded, .progress = interrupt_move, .ctx = &i };
    assert_int_equal(object_move(f->service, c, SLICE("o"), &move, f->soon, NULL), -ECANCELED);
    assert_int_equal(object_read_version(f->service, c, SLICE("o"), &move.version, ROW_FULL, f->soon, &f->arena, &o, NULL), 0);
    struct held held;
    assert_int_equal(held_container(f->service, c->shard.id, c->policy, c->shard.config, &held, NULL), 0);
    assert_int_equal(upload_each_part(f->service, &held.shard, o.value->extents[1]->blob.data, 0, f->soon, &f->arena, lose_part, f, NULL), 0);
    held_drop(&held);
    assert_int_equal(move_to(f, c, i.meta, coded), 0);
    object_cluster_collect(f, ROUNDS);
    stored_as(f, c, NULL, 1, "COLD");
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 7, 5 * PART), 0);
    container_unref(c);
}

static void resume_parts(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);

    with_classes(f);
    for (int rival = 0; rival < 2; rival++) {
        struct interruption i = { f, rival ? c : NULL, upload(f, c, 5, PART), .after = 3 * PART };
        struct object_move  move = { .modified_us = i.meta->modified_us, .storage_class = coded, .progress = interrupt_move, .ctx = &i };

        assert_int_equal(object_move(f->service, c, SLICE("o"), &move, f->soon, NULL), rival ? -E_CONDITION : -ECANCELED);
        object_cluster_collect(f, ROUNDS);
        i.copied = 0;
        assert_int_equal(object_move(f->service, c, SLICE("o"), &move, f->soon, NULL), 0);
        assert_int_equal(i.copied, rival ? 0 : 2 * PART);
        object_cluster_collect(f, ROUNDS);
        stored_as(f, c, NULL, 1, "COLD");
        assert_int_equal(object_cluster_check(f, c, "o", NULL, 7, 5 * PART), 0);
    }
    container_unref(c);
}

/* The drives are away from 'after' on, until the move waits for them. */
static int interrupt_drives(void *ctx, uint64_t bytes)
{
    struct interruption *i = ctx;

    i->copied += bytes;
    i->over = i->over || bytes == 0;
    for (uint32_t d = 0; i->copied > i->after && d < i->f->rows->devices; d++)
        (i->over ? row_cluster_up : row_cluster_down)(i->f->rows->device[d]);
    return 0;
}

static void resume_blobs(struct object_cluster *f)
{
    struct container   *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct interruption i = { f, .after = BLOB_SIZE_MAX };
    Rs__ObjectMeta     *meta;

    with_classes(f);
    f->soon += 600 * NS_PER_S;
    assert_int_equal(object_cluster_put(f, c, "o", 1, BLOB_SIZE_MAX + BIG, NULL, &meta), 0);
    struct object_move move = { .modified_us = meta->modified_us, .storage_class = coded, .progress = interrupt_drives, .ctx = &i };
    assert_int_equal(object_move(f->service, c, SLICE("o"), &move, f->soon, NULL), 0);
    assert_true(i.over);
    assert_in_range(i.copied, BLOB_SIZE_MAX + BIG, BLOB_SIZE_MAX + 4 * BIG);
    object_cluster_collect(f, ROUNDS);
    stored_as(f, c, NULL, 1, "COLD");
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, BLOB_SIZE_MAX + BIG), 0);
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("move__adopts_no_part_that_was_lost", .on_objects = resume_after_loss),
        TEST_CASE("move__keeps_the_parts_of_an_earlier_move", .on_objects = resume_parts),
        TEST_CASE("move__keeps_its_blobs_through_an_outage", .on_objects = resume_blobs),
        cmocka_unit_test(class__is_a_name_and_a_policy),
        TEST_CASE("put__stores_by_its_class", .on_objects = put_in_class),
        TEST_CASE("move__stores_the_bytes_anew_and_frees_the_old_ones", .on_objects = move_there_and_back),
        TEST_CASE("move__to_a_removed_policy_copies_once_to_its_successor", .on_objects = move_to_successor),
        TEST_CASE("move__of_versions", .on_objects = move_versions),
        TEST_CASE("move__of_multipart_objects", .on_objects = move_uploads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
