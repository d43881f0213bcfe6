/* tests/proxy/object/stray_test.c - what writers leave that die between two steps, and that it goes. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include "proxy/object/put_private.h"
#include "proxy/object/upload.h"
#include "tests/lib/object_cluster.h"

enum { SIZE = 1000, ROUNDS = 4 };

/* Writes a row as it is given, or removes it. */
static void leave(struct object_cluster *f, struct container *c, struct slice name, const Rs__RowValue *value)
{
    struct held held;

    assert_int_equal(held_container(f->service, c->shard.id, c->policy, c->shard.config, &held, NULL), 0);
    assert_int_equal(row_write(f->rows->client, &held.shard, name, value, f->soon, NULL, NULL, NULL), 0);
    held_drop(&held);
}

static struct row_state row_at(struct object_cluster *f, struct container *c, struct slice name)
{
    struct row_state row;
    struct held      held;

    assert_int_equal(held_container(f->service, c->shard.id, c->policy, c->shard.config, &held, NULL), 0);
    assert_int_equal(row_read(f->rows->client, &held.shard, name, ROW_FULL, f->soon, &f->arena, &row, NULL), 0);
    held_drop(&held);
    return row;
}

static void null_version(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_ENABLED);
    Rs__ObjectMeta    meta = RS__OBJECT_META__INIT;
    Rs__RowValue      value = RS__ROW_VALUE__INIT;
    struct row_name   name;
    uint8_t           key[VERSION_BYTES] = { 0, 1, 2 };

    assert_int_equal(object_cluster_put(f, c, "o", 1, SIZE, NULL, NULL), 0);
    meta.version = pb_data(slice_of(key, sizeof key));
    meta.null_version = true;
    value.meta = pb_data(record_pack(&f->arena, &meta.base));
    value.size = 77;
    leave(f, c, name_version(&name, SLICE("o"), key), &value);
    assert_int_equal(object_cluster_bytes(f, c), SIZE + 77);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_bytes(f, c), SIZE);
    assert_false(row_at(f, c, name_slice(&name)).exists);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, SIZE), 0);
    container_unref(c);
}

static void copied_version(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "box", VERSIONING_ENABLED);
    struct version_ref first = { .given = true };
    struct row_state   head;
    struct row_name    name;
    Rs__ObjectMeta    *meta;

    assert_int_equal(object_cluster_put(f, c, "o", 1, SIZE, NULL, &meta), 0);
    meta_key(meta, first.id);
    head = row_at(f, c, SLICE("o"));
    head.value->counted = false;
    leave(f, c, name_version(&name, SLICE("o"), first.id), head.value);
    assert_int_equal(object_cluster_bytes(f, c), 2 * SIZE);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_bytes(f, c), SIZE);
    assert_true(row_at(f, c, name_slice(&name)).exists);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, SIZE), 0);
    /* Replaced and current again, it is whole and counts once. */
    assert_int_equal(object_cluster_put(f, c, "o", 2, SIZE, NULL, NULL), 0);
    assert_int_equal(object_cluster_bytes(f, c), 2 * SIZE);
    assert_int_equal(object_cluster_check(f, c, "o", &first, 1, SIZE), 0);
    container_unref(c);
}

static int set_type(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    (void)arena;
    (void)expires_s;
    meta->content_type = pb_data(slice_str(ctx));
    return 0;
}

/* Somebody marked a version as coming back to the head when that was over already. */
static void late_mark(struct object_cluster *f)
{
    struct container      *c = object_cluster_container(f, "box", VERSIONING_ENABLED);
    struct object_deletion d = { .version.given = true };
    struct object_deleted  deleted;
    ProtobufCAllocator     allocator = arena_allocator_of(&f->arena);
    struct row_state       row;
    struct row_name        name;
    Rs__ObjectMeta        *meta;

    assert_int_equal(object_cluster_put(f, c, "o", 1, SIZE, NULL, &meta), 0);
    meta_key(meta, d.version.id);
    assert_int_equal(object_cluster_put(f, c, "o", 2, SIZE, NULL, NULL), 0);
    row = row_at(f, c, name_version(&name, SLICE("o"), d.version.id));
    meta = rs__object_meta__unpack(&allocator, row.value->meta.len, row.value->meta.data);
    meta->returning = true;
    row.value->meta = pb_data(record_pack(&f->arena, &meta->base));
    leave(f, c, name_slice(&name), row.value);
    assert_int_equal(object_update_version(f->service, c, SLICE("o"), &d.version, set_type, "text/y", f->soon, &f->arena, &meta,
                                           NULL), 0);
    assert_true(slice_equal(pb_slice(meta->content_type), SLICE("text/y")));
    assert_false(meta->returning);
    leave(f, c, name_slice(&name), row.value);
    assert_int_equal(object_delete_version(f->service, c, SLICE("o"), &d, f->soon, &f->arena, &deleted, NULL), 0);
    assert_int_equal(object_cluster_check(f, c, "o", &d.version, 1, SIZE), -ENOENT);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 2, SIZE), 0);
    container_unref(c);
}

/* An object of one part; '*ret_row' is its upload's row as it was open. */
static void make_upload(struct object_cluster *f, struct container *c, uint8_t id[UPLOAD_ID_BYTES], struct row_name *name,
                        struct row_state *ret_row, struct row_name *part_name)
{
    Rs__ObjectMeta          meta = RS__OBJECT_META__INIT, *made;
    Rs__Upload              upload = RS__UPLOAD__INIT;
    Rs__Part                part = RS__PART__INIT;
    struct upload_row       row = { .upload = &upload, .name = SLICE("o") };
    struct complete_part    parts[1] = { { .number = 1 } };
    struct complete_request rq = { .parts = parts, .count = 1, .size = UINT64_MAX };
    struct object_put      *put;
    uint32_t                wrong;

    upload.meta = &meta;
    assert_int_equal(upload_create(f->service, c, SLICE("o"), &upload, f->soon, &f->arena, id, NULL), 0);
    memcpy(row.id, id, UPLOAD_ID_BYTES);
    assert_int_equal(upload_put_new(f->service, c, &row, 1, 4, f->soon, &f->arena, &put, NULL), 0);
    assert_int_equal(object_put_bytes(put, SLICE("part"), NULL), 0);
    assert_int_equal(object_put_end(put, NULL), 0);
    memcpy(parts[0].etag, object_put_md5(put), 16);
    assert_int_equal(upload_put_commit(put, c, &part, f->soon, NULL), 0);
    memcpy(part_name->bytes, put->name.data, put->name.size);
    part_name->size = put->name.size;
    object_put_free(put);
    *ret_row = row_at(f, c, name_upload(name, SLICE("o"), id));
    assert_int_equal(upload_complete(f->service, c, SLICE("o"), id, &rq, f->soon, &f->arena, &made, &wrong, NULL), 0);
}

static void upload_rows(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct row_state  upload, part;
    struct row_name   name, part_name;
    uint8_t           id[UPLOAD_ID_BYTES];

    make_upload(f, c, id, &name, &upload, &part_name);
    part = row_at(f, c, name_slice(&part_name));
    assert_int_equal(object_cluster_bytes(f, c), 4);
    leave(f, c, name_slice(&name), upload.value);
    assert_int_equal(object_cluster_bytes(f, c), 8);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_bytes(f, c), 4);
    assert_false(row_at(f, c, name_slice(&name)).exists);
    assert_true(row_at(f, c, name_slice(&part_name)).exists);
    /* The part comes once more when nobody has the object any more. */
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    object_cluster_collect(f, ROUNDS);
    assert_false(row_at(f, c, name_slice(&part_name)).exists);
    leave(f, c, name_slice(&part_name), part.value);
    object_cluster_collect(f, ROUNDS);
    assert_false(row_at(f, c, name_slice(&part_name)).exists);
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("stray__null_version_that_no_head_names_goes", .on_objects = null_version),
        TEST_CASE("stray__copy_of_the_current_version_counts_once", .on_objects = copied_version),
        TEST_CASE("stray__mark_of_a_version_that_does_not_return_hinders_nobody", .on_objects = late_mark),
        TEST_CASE("stray__upload_of_a_finished_object_and_late_parts_go", .on_objects = upload_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
