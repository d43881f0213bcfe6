/* A policy change shows its progress within a large object, and keeps that progress through a long outage. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/counter.h"
#include "proxy/object/migration.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/object_cluster.h"

enum { MIB = 1024 * 1024, SIZE = BLOB_SIZE_MAX + 4 * MIB, OUTAGE_S = 1200, SAVE_S = 3 };

/* Jumps of the clock stand for the time that passes. */
static _Atomic int64_t skipped_ns;

int clock_gettime(clockid_t clock,
                  struct timespec *ret) /* NOLINT(readability-inconsistent-declaration-parameter-name) */
{
    if (syscall(SYS_clock_gettime, clock, ret))
        return -1;
    ret->tv_sec += clock == CLOCK_MONOTONIC ? skipped_ns / NS_PER_S : 0;
    return 0;
}

struct trial {
    struct object_cluster *f;
    uint64_t shown_bytes;
    bool saved, interrupted;
    struct wait_group outage;
};

static Rs__ContainerMigration *read_state(struct object_cluster *f)
{
    struct migration_page page;

    assert_int_equal(migration_list(f->service, SLICE_NONE, &f->arena, &page, NULL), 0);
    assert_int_equal(page.count, 1);
    return page.state[0];
}

static void await_retries(int64_t count)
{
    for (int looks = 0; counter_value("transfer_steps_repeated") < count; looks++) {
        assert_compare(looks, <, 6000);
        assert_int_equal(task_sleep(10 * NS_PER_MS), 0);
        skipped_ns += NS_PER_S / 10;
    }
}

static void end_outage_later(void *arg)
{
    struct trial *t = arg;

    await_retries(1);
    skipped_ns += OUTAGE_S * NS_PER_S;
    await_retries(2);
    for (uint32_t d = 0; d < t->f->rows->devices; d++)
        row_cluster_up(t->f->rows->device[d]);
    wait_group_done(&t->outage);
}

/* The worker asks for its limit after each piece. */
static uint64_t steer(void *arg)
{
    struct trial *t = arg;

    if (!t->saved && counter_value("move_bytes") >= SIZE / 2) {
        t->saved = true;
        skipped_ns += SAVE_S * NS_PER_S;
    }
    if (t->interrupted || counter_value("move_bytes") <= BLOB_SIZE_MAX)
        return UINT64_MAX;
    t->interrupted = true;
    t->shown_bytes = read_state(t->f)->moved_bytes;
    for (uint32_t d = 0; d < t->f->rows->devices; d++)
        row_cluster_down(t->f->rows->device[d]);
    wait_group_add(&t->outage, 1);
    assert_int_equal(env_spawn(t->f->rows->env, "outage", end_outage_later, t), 0);
    return UINT64_MAX;
}

static void migration__shows_and_keeps_its_progress(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct trial t = {.f = f};

    f->soon += NS_PER_S * OUTAGE_S * 3;
    assert_int_equal(object_cluster_put(f, c, "o", 1, SIZE, NULL, NULL), 0);
    assert_int_equal(migration_begin(f->service, c, &f->policies[1], NULL), 0);
    container_unref(c);
    assert_int_equal(migration_work(&(struct migration_worker){f->service, steer, &t}, NULL), 1);
    assert_in_range(t.shown_bytes, SIZE / 2, SIZE);
    assert_in_range(counter_value("move_bytes"), SIZE, SIZE + 8 * MIB);
    wait_group_wait_shielded(&t.outage);
    assert_compare(read_state(f)->moved, ==, 1);
    assert_compare(read_state(f)->moved_bytes, ==, SIZE);
    c = object_cluster_open(f, "box");
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, SIZE), 0);
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {OBJECT_CASE(migration__shows_and_keeps_its_progress)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
