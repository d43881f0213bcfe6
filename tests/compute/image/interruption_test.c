/* An unpacking is safe from a proxy that has lost the lock. A checksum waits long only for an outage. */
#include "compute/image/view.c" // NOLINT(bugprone-suspicious-include)
/* The disk module has private names that the image module uses too. */
#define INDEXES_MAX DISK_INDEXES_MAX
#define view disk_view
#include "tests/lib/cases.h"
#include "tests/lib/disk_model.h"

enum { PAUSES_MAX = 200 };

static int pauses, info_result;
static bool damaged;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names. */
__typeof__(disk_read) __real_disk_read, __wrap_disk_read;
__typeof__(disk_info) __real_disk_info, __wrap_disk_info;
__typeof__(resume_await_retry) __wrap_resume_await_retry;

int __wrap_disk_read(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena,
                     struct buf_part **ret_parts, uint32_t *ret_count, struct error *err)
{
    if (damaged && offset > 0)
        return -E_UNAVAILABLE;
    return __real_disk_read(disk, offset, size, arena, ret_parts, ret_count, err);
}

int __wrap_disk_info(struct disk_service *s, const struct disk_id *id, int64_t deadline,
                     struct disk_info *ret_info, struct error *err)
{
    return info_result ? info_result : __real_disk_info(s, id, deadline, ret_info, err);
}

bool __wrap_resume_await_retry(struct env *env, int rc, uint32_t patience_s, int64_t *io_until)
{
    *io_until = env_now(env) + patience_s * NS_PER_S;
    return resume_is_interruption(rc) && ++pauses < PAUSES_MAX;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void unpacking__skips_only_complete_slices(struct disk_cluster *f)
{
    static struct glance g;
    const uint64_t gib = 1 << 30;
    const struct image_slices slices = {gib, 3 * gib};
    struct model m;
    uint64_t from = 0;

    g.options = (struct glance_options){.env = f->rows->env, .disks = f->service};
    model_start(&m, f, MIB, 0);
    model_write(&m, 0, MIB);
    assert_int_equal(disk_resize(f->service, &m.id, gib, f->soon, NULL), 0);
    m.disk = disk_close(m.disk);
    /* The successor begins, and then the first proxy declares its slice complete. */
    assert_int_equal(prepare_target(&g, &m.id, &slices, 0, false, &from, NULL), 0);
    assert_int_equal(grow_target(&g, &m.id, gib, 2 * gib, NULL), 0);
    assert_int_equal(prepare_target(&g, &m.id, &slices, 0, false, &from, NULL), 0);
    assert_int_equal(from, gib);
    assert_int_equal(disk_open(f->service, &m.id, NULL, 0, f->soon, &m.disk, NULL), 0);
    model_check(&m, 0, MIB);
    model_end(&m);
}

static int count_pauses(struct model *m, int info)
{
    struct image_sums sums;

    pauses = 0;
    info_result = info;
    assert_int_equal(image_sums_of(m->f->rows->env, m->f->service, &m->id, m->size, &sums, NULL),
                     -E_UNAVAILABLE);
    info_result = 0;
    return pauses;
}

static void checksum__gives_up_on_missing_data(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, UINT64_C(2) * MIB, 0);
    assert_int_equal(disk_snapshot(f->service, &m.id, &m.id, 1, f->soon, NULL), 0);
    damaged = true;
    assert_int_equal(count_pauses(&m, -E_UNAVAILABLE), PAUSES_MAX);
    assert_int_equal(count_pauses(&m, 0), RESUME_MISSES_MAX);
    assert_int_equal(count_pauses(&m, -ENOENT), 1);
    damaged = false;
    model_end(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {DISK_CASE(unpacking__skips_only_complete_slices),
                                       DISK_CASE(checksum__gives_up_on_missing_data)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
