/* tests/control/barrier_test.c - after a barrier, a mirror has what others wrote before it. */
#include <stdio.h>

#include "base/counter.h"
#include "base/log.h"
#include "control/barrier.h"
#include "control/txn.h"
#include "proto/identity.pb-c.h"
#include "tests/lib/compare.h"
#include "tests/lib/control_face.h"
#include "tests/lib/test.h"

static const struct mirror_kind kind = {"thing/", &rs__identity_role__descriptor, NULL, NULL};

static struct {
    struct control_face *face;
    struct barrier *barrier;
    struct mirror mirror;
    struct task_group tasks;
    const struct control_ops *real;
    struct control_ops ops;
    struct event flowing; /* While it is clear, the mirror's watch delivers nothing. */
    bool compact;         /* The barrier's watch loses its next change. */
} t;

static int watch_next(struct control_watch *watch, int64_t deadline, struct control_change *ret)
{
    int rc = t.real->watch_next(watch, deadline, ret);

    if (rc)
        return rc;
    if (watch->prefix.size)
        return event_wait(&t.flowing, TASK_FOREVER);
    rc = t.compact ? -E_COMPACTED : 0;
    t.compact = false;
    return rc;
}

static void follow(void *arg)
{
    mirror_follow(arg);
}

static int wait_ms(int64_t ms)
{
    int64_t now = env_now(t.face->env);

    return barrier_wait(t.barrier, now, now + ms * NS_PER_MS);
}

static void pass(void *arg)
{
    (void)arg;
    assert_int_equal(wait_ms(60000), 0);
}

static void put(const char *key)
{
    assert_int_equal(control_put(t.face->control, slice_str(key), SLICE(""), NULL), 0);
}

static void set_up(struct control_face *f)
{
    memset(&t, 0, sizeof t);
    t.face = f;
    t.real = f->control->ops;
    t.ops = *t.real;
    t.ops.watch_next = watch_next;
    f->control->ops = &t.ops;
    event_set(&t.flowing);
    assert_int_equal(barrier_new(f->control, &t.barrier), 0);
    assert_int_equal(mirror_init(&t.mirror, f->env, f->control, "test/", &kind, 1), 0);
    assert_int_equal(mirror_load(&t.mirror), 0);
    task_group_init(&t.tasks, f->env->sched);
    assert_int_equal(task_spawn(f->env->sched, &t.tasks, "follow", follow, &t.mirror), 0);
    pass(NULL);
}

static void tear_down(void)
{
    barrier_stop(t.barrier);
    barrier_free(t.barrier);
    task_group_close(&t.tasks);
    mirror_done(&t.mirror);
}

static void expect_held_until_it_flows(uint32_t records)
{
    assert_int_equal(wait_ms(t.compact ? 200 : 70), -ETIMEDOUT);
    event_set(&t.flowing);
    pass(NULL);
    assert_int_equal(t.mirror.count, records);
    event_clear(&t.flowing);
}

static void barrier__waits_for_the_changes_of_a_mirror_and_no_others(struct control_face *f)
{
    const struct control_op nothing = {.kind = CONTROL_DELETE, .key = SLICE("none")};

    set_up(f);
    event_clear(&t.flowing);
    put("other/key");
    pass(NULL);
    /* In etcd that changes only a marker, which no watch sees. */
    assert_int_equal(control_txn(f->control, NULL, 0, &nothing, 1, NULL, NULL), 0);
    pass(NULL);
    put("test/thing/a");
    expect_held_until_it_flows(1);
    assert_int_equal(control_delete(f->control, SLICE("test/thing/a"), NULL), 0);
    expect_held_until_it_flows(0);

    t.compact = true;
    put("test/thing/b");
    expect_held_until_it_flows(1);
    event_set(&t.flowing);
    t.compact = true;
    put("other/key");
    pass(NULL);
    tear_down();
}

static void barrier__is_shared_and_passes_a_large_change(struct control_face *f)
{
    enum { CALLERS = 100 };
    struct large_reservation lock;

    set_up(f);
    txn_reserve(&t.mirror, &lock);
    int64_t rounds = counter_value("control_barriers");
    env_parallel(f->env, "caller", CALLERS, pass, NULL);
    assert_in_range(counter_value("control_barriers") - rounds, 1, 5);
    assert_compare(t.mirror.held_steps, >, 0);
    tear_down();
}

static void lease__ends_before_a_writer_answers(struct control_face *f)
{
    set_up(f);
    event_clear(&t.flowing);
    put("test/thing/a");
    task_sleep(BARRIER_OUTLAST_MS * NS_PER_MS);
    assert_false(barrier_lease(t.barrier));
    event_set(&t.flowing);
    pass(NULL);
    assert_true(barrier_lease(t.barrier));
    assert_int_equal(t.mirror.count, 1);
    tear_down();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTROL_FACE_TESTS(barrier__waits_for_the_changes_of_a_mirror_and_no_others),
        CONTROL_FACE_TEST(barrier__is_shared_and_passes_a_large_change, CONTROL_FACE_EMBEDDED),
        CONTROL_FACE_TEST(lease__ends_before_a_writer_answers, CONTROL_FACE_EMBEDDED),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
