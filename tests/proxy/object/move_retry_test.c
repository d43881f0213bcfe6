/* The move of a large object repeats only steps that are safe and may yet succeed. */
#include "base/resume.h"
#include "proxy/object/upload.h"
#include "tests/lib/cases.h"
#include "tests/lib/object_cluster.h"

enum { SIZE = BLOB_SIZE_MAX + 1024 * 1024, PAUSES_MAX = RESUME_PATIENCE_S * 1000 / RESUME_PAUSE_MS };

static int proposals, pauses;
static bool damaged;
static struct container *delete_from;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names. */
__typeof__(version_edit) __real_version_edit, __wrap_version_edit;
__typeof__(resume_await_retry) __wrap_resume_await_retry;
__typeof__(body_open_stored) __real_body_open_stored, __wrap_body_open_stored;

int __wrap_body_open_stored(struct object_service *s, Rs__Extent *const *extents, size_t count,
                            uint64_t offset, uint64_t size, int64_t deadline, struct object_body *ret_body,
                            struct error *err)
{
    if (!damaged || offset == 0 || size == 1) /* Only the copy of the second blob fails. */
        return __real_body_open_stored(s, extents, count, offset, size, deadline, ret_body, err);
    if (delete_from)
        assert_int_equal(object_delete(s, delete_from, SLICE("o"), deadline, NULL), 0);
    delete_from = NULL;
    return -E_UNAVAILABLE;
}

int __wrap_version_edit(struct object_service *s, struct container *c, struct slice name,
                        const struct version_ref *version, value_edit edit, void *ctx, int64_t deadline,
                        struct arena *arena, Rs__ObjectMeta **ret_meta, struct error *err)
{
    if (++proposals == 1)
        return -E_UNSURE;
    return __real_version_edit(s, c, name, version, edit, ctx, deadline, arena, ret_meta, err);
}

bool __wrap_resume_await_retry(struct env *env, int rc, uint32_t patience_s, int64_t *io_until)
{
    *io_until = env_now(env) + patience_s * NS_PER_S;
    return resume_is_interruption(rc) && ++pauses < PAUSES_MAX;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct container *store_object(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);

    proposals = pauses = 0;
    assert_int_equal(object_cluster_put(f, c, "o", 1, SIZE, NULL, NULL), 0);
    return c;
}

static int move_object(struct object_cluster *f, const struct container *c)
{
    struct container changed = *c;

    changed.data_policy = &f->policies[1];
    return object_move(f->service, &changed, SLICE("o"), &(struct object_move){.same_class = true}, f->soon,
                       NULL);
}

static void move__proposes_its_copies_once(struct object_cluster *f)
{
    struct container *c = store_object(f);

    assert_int_equal(move_object(f, c), -E_UNSURE);
    assert_int_equal(proposals, 1);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, SIZE), 0);
    container_unref(c);
}

static void move__gives_up_on_missing_data(struct object_cluster *f)
{
    struct container *c = store_object(f);

    damaged = true;
    assert_int_equal(move_object(f, c), -E_UNAVAILABLE);
    assert_int_equal(pauses, RESUME_MISSES_MAX);
    pauses = 0;
    delete_from = c;
    assert_int_equal(move_object(f, c), -E_CONDITION);
    assert_int_equal(pauses, 1);
    damaged = false;
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {OBJECT_CASE(move__proposes_its_copies_once),
                                       OBJECT_CASE(move__gives_up_on_missing_data)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
