/* Copies that share blobs: the bytes go with their last user. */
#include "tests/lib/cases.h"

#include <stdio.h>

#include "tests/lib/object_cluster.h"

enum { SIZE = 300 * 1000, ROUNDS = 6 };

static struct container *container_with_source(struct object_cluster *f, const char *name,
                                               enum versioning versioning)
{
    struct container *c = object_cluster_container(f, name, versioning);

    assert_int_equal(object_cluster_put(f, c, "source", 1, SIZE, NULL, NULL), 0);
    return c;
}

static struct object read_object(struct object_cluster *f, struct container *c, const char *name)
{
    struct object object;

    assert_int_equal(object_read(f->service, c, slice_str(name), ROW_FULL, f->soon, &f->arena, &object, NULL),
                     0);
    return object;
}

/* -EXDEV: it would have to write the bytes. */
static int share(struct object_cluster *f, struct container *from, const char *from_name,
                 const struct object *source, struct container *to, const char *name,
                 const struct object_condition *condition)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    struct object_put *put;
    struct arena arena;
    int rc = -EXDEV;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(
        object_put_new(f->service, to, slice_str(name), source->size, f->soon, &arena, &put, NULL), 0);
    if (object_put_share(put, from, slice_str(from_name), source))
        rc = object_put_commit(put, to, &meta, 0, condition, f->soon, NULL);
    object_put_free(put);
    arena_done(&arena);
    return rc;
}

static void copy(struct object_cluster *f, struct container *from, const char *from_name,
                 struct container *to, const char *name)
{
    struct object source = read_object(f, from, from_name);

    assert_int_equal(share(f, from, from_name, &source, to, name, NULL), 0);
}

static void delete_and_collect(struct object_cluster *f, struct container *c, const char *name,
                               uint32_t blobs_left)
{
    assert_int_equal(object_delete(f->service, c, slice_str(name), f->soon, NULL), 0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_blobs(f), blobs_left);
}

static void share__blobs_go_with_the_last_object_that_uses_them(struct object_cluster *f)
{
    struct container *a = container_with_source(f, "a", VERSIONING_OFF);
    struct container *b = object_cluster_container(f, "b", VERSIONING_OFF);

    copy(f, a, "source", b, "first");
    delete_and_collect(f, b, "first", 1);
    assert_int_equal(object_cluster_check(f, a, "source", NULL, 1, SIZE), 0);
    copy(f, a, "source", a, "source");
    copy(f, a, "source", b, "first");
    delete_and_collect(f, a, "source", 1);
    assert_int_equal(container_delete(f->service, a->account, a->name, f->soon, NULL), 0);
    copy(f, b, "first", b, "second");
    delete_and_collect(f, b, "first", 1);
    assert_int_equal(object_cluster_check(f, b, "second", NULL, 1, SIZE), 0);
    delete_and_collect(f, b, "second", 0);
    container_unref(a);
    container_unref(b);
}

static void share__outlives_the_noncurrent_version_it_was_made_from(struct object_cluster *f)
{
    struct container *a = container_with_source(f, "a", VERSIONING_ENABLED);
    struct object source = read_object(f, a, "source");
    struct object_deletion deletion = {.version.given = true};
    struct object_deleted deleted;

    delete_and_collect(f, a, "source", 1);
    assert_int_equal(share(f, a, "source", &source, a, "copy", NULL), 0);
    memcpy(deletion.version.id, source.meta->version.data, VERSION_BYTES);
    assert_int_equal(
        object_delete_version(f->service, a, SLICE("source"), &deletion, f->soon, &f->arena, &deleted, NULL),
        0);
    object_cluster_collect(f, ROUNDS);
    assert_int_equal(object_cluster_check(f, a, "copy", NULL, 1, SIZE), 0);
    container_unref(a);
}

static void share__that_is_refused_leaves_no_holder(struct object_cluster *f)
{
    struct container *a = container_with_source(f, "a", VERSIONING_OFF);
    struct object source = read_object(f, a, "source");
    struct object_condition missing = {.must_be_missing = true};

    assert_int_equal(share(f, a, "source", &source, a, "source", &missing), -E_CONDITION);
    struct container foreign = *a;
    foreign.account = SLICE("another project");
    assert_int_equal(share(f, &foreign, "source", &source, a, "copy", NULL), -EXDEV);
    delete_and_collect(f, a, "source", 0);
    assert_int_equal(share(f, a, "source", &source, a, "copy", NULL), -EXDEV);
    container_unref(a);
}

static void share__ends_when_the_row_of_holders_is_full(struct object_cluster *f)
{
    struct container *a = container_with_source(f, "a", VERSIONING_OFF);
    struct object source = read_object(f, a, "source");
    char name[OBJECT_NAME_MAX + 1];
    int count = 0, rc;

    do {
        snprintf(name, sizeof name, "%0*d", OBJECT_NAME_MAX, count);
        rc = share(f, a, "source", &source, a, name, NULL);
    } while (rc == 0 && ++count < 200);
    assert_int_equal(rc, -EXDEV);
    assert_in_range(count, 110, 125);
    container_unref(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        OBJECT_CASE(share__blobs_go_with_the_last_object_that_uses_them),
        OBJECT_CASE(share__outlives_the_noncurrent_version_it_was_made_from),
        OBJECT_CASE(share__that_is_refused_leaves_no_holder),
        OBJECT_CASE(share__ends_when_the_row_of_holders_is_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
