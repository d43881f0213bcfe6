/* tests/storage/repair/share_test.c - repair and scrub get a share by their class, and have no rate of their own. */
#include "storage/repair/mend_private.h"
#include "storage/repair/scrub.h"
#include "tests/storage/repair/outage.h"

enum { MIB = 1024 * 1024, SENDER = 0, SLOW = 1, QUICK = 2 };

struct fixture {
    const char *policy;
    void (*test)(struct world *w);
    struct world w;
};

WAITS static void run_task(void *arg)
{
    struct fixture *f = arg;

    setup(&f->w);
    f->test(&f->w);
    teardown(&f->w);
}

static void run(void **state)
{
    struct fixture *f = *state;

    f->w = (struct world){.t = test_env_new(), .name = f->policy, .devices = 3};
    test_env_run(f->w.t, run_task, f);
    test_env_free(f->w.t);
}

static int note_class(struct mend_transfer *t, uint32_t from, uint32_t to)
{
    assert_true(from < to);
    *(enum flow_class *)t->ctx = task_flow().flow_class;
    return 0;
}

/* Of the transfer of the third replica. Both arguments have a bit for each replica. */
WAITS static enum flow_class find_class(struct mend *mend, uint32_t have, uint32_t leaving)
{
    enum flow_class seen = FLOW_CLASSES;
    struct mend_look look = {.kind.k = 1,
                             .fragments = 3,
                             .slots = 3,
                             .end = 1,
                             .target = {0, 1, 2},
                             .held = {have & 1, have & 2},
                             .here = 1,
                             .have = have,
                             .leaving = leaving};
    struct mend_transfer transfer = {.mend = mend,
                                     .d = mend->device[SENDER],
                                     .look = &look,
                                     .want = 4,
                                     .sources = 1,
                                     .step = note_class,
                                     .ctx = &seen};

    assert_int_equal(mend_transfer_run(&transfer), 0);
    assert_int_equal(task_flow().flow_class, FLOW_INTERACTIVE);
    return seen;
}

WAITS static void the_share_rises_as_redundancy_falls(struct world *w)
{
    struct mend *mend = outage_mend(w, (struct mend_options){.manual = true});

    assert_int_equal(find_class(mend, 3, 4), FLOW_BACKGROUND);
    assert_int_equal(find_class(mend, 3, 0), FLOW_REBUILD);
    assert_int_equal(find_class(mend, 1, 0), FLOW_URGENT_REBUILD);
    mend_free(mend);
}

WAITS static void only_the_operator_limits_repair(struct world *w)
{
    struct mend *mend = outage_mend(w, (struct mend_options){.manual = true});
    int64_t began = env_now(&w->t->env);

    for (int i = 0; i < 2; i++)
        assert_int_equal(mend_pace(mend, UINT64_C(1) << 40), 0);
    assert_int_equal(mend->pace_at, 0);
    mend_limit(mend, MIB);
    assert_int_equal(mend_pace(mend, UINT64_C(100) * MIB), 0);
    assert_true(mend->pace_at >= began + 100 * NS_PER_S);
    mend_free(mend);
}

struct sleeper {
    struct mend *mend;
    bool done;
};

WAITS static void pace_sleeper(void *arg)
{
    struct sleeper *sleeper = arg;

    assert_int_equal(mend_pace(sleeper->mend, MIB), 0);
    sleeper->done = true;
}

WAITS static void a_new_limit_reaches_sleeping_repairs(struct world *w)
{
    static const uint64_t limits[] = {0, UINT64_MAX, MIB};
    struct mend *mend = outage_mend(w, (struct mend_options){.manual = true});

    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        struct sleeper sleeper = {.mend = mend};

        mend_limit(mend, 1);
        assert_int_equal(mend_pace(mend, MIB), 0);
        int64_t turn = mend->pace_at; /* In twelve days. */
        assert_int_equal(env_spawn(&w->t->env, "sleeper", pace_sleeper, &sleeper), 0);
        AWAIT(mend->pace_at > turn);
        mend_limit(mend, 1);
        assert_true(mend->pace_at > turn && !sleeper.done);
        mend_limit(mend, limits[i]);
        AWAIT(sleeper.done);
    }
    mend_free(mend);
}

/* Writes a blob. If the sender has it, removes the other replica and counts that. */
WAITS static void lose_replica(struct world *w, int64_t lacking[3])
{
    Rs__Extent **extents;
    uint32_t chunks;
    size_t count;

    if (put(w, 1000, 0, &extents, &count))
        abort();
    const uint32_t *drives = extents[0]->devices;
    if (drives[0] != SENDER && drives[1] != SENDER)
        return;
    uint32_t other = drives[drives[0] == SENDER];
    assert_int_equal(blob_store_delete(w->device[other]->blobs, extents[0]->blob.data, &chunks), 0);
    lacking[other]++;
}

WAITS static void a_slow_receiver_leaves_workers_to_others(struct world *w)
{
    int64_t lacking[3] = {0}, before = outage_repaired();

    while (lacking[SLOW] <= MEND_WORKERS)
        lose_replica(w, lacking);
    for (int64_t ahead = lacking[QUICK]; lacking[QUICK] == ahead;)
        lose_replica(w, lacking);
    /* Under a limit, even short transfers go through the window. */
    struct mend *mend = outage_mend(w, (struct mend_options){.bytes_per_s = UINT32_MAX});
    mend->window[SLOW].flying = UINT32_MAX;
    AWAIT(outage_repaired() - before == lacking[QUICK]);
    mend->window[SLOW].flying = 0;
    waitq_wake_all(&mend->window[SLOW].q);
    AWAIT(outage_repaired() - before == lacking[QUICK] + lacking[SLOW]);
    mend_free(mend);
}

/* Far enough ahead that a scrub which plans a pause never wakes up. */
static int64_t read_future_clock(struct env *env)
{
    (void)env;
    return INT64_MAX / 2;
}

WAITS static void a_requested_scrub_makes_no_pause(struct world *w)
{
    struct scrub_status status;
    struct scrub *scrub;
    Rs__Extent **extents;
    size_t count;
    struct env env = w->t->env;
    struct env_ops ops = *env.ops;

    ops.now = read_future_clock;
    env.ops = &ops;
    task_group_init(&env.group, env.sched);
    assert_int_equal(put(w, UINT64_C(3) * MIB, 0, &extents, &count), 0);
    assert_int_equal(scrub_new(&(struct scrub_options){.env = &env}, &scrub), 0);
    assert_int_equal(scrub_add(scrub, w->device[0]), 0);
    scrub_start(scrub);
    AWAIT(scrub_status(scrub, 0, &status) && status.bytes_read && !status.reading);
    scrub_free(scrub);
    task_group_close(&env.group);
}

WAITS static void waiting_for_a_share_marks_no_drive_slow(struct world *w)
{
    struct paces *paces = forget_paces(w);
    struct pace_view view;
    const uint16_t drive = 0;
    struct flow former = task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);

    for (int i = 0; i < 2 * PACE_HEDGE_BURST; i++) {
        pace_late(paces, drive, PACE_BLOB_READ, env_now(&w->t->env));
        assert_int_equal(pace_may_hedge(paces), i < PACE_HEDGE_BURST);
    }
    assert_int_equal(pace_patience(paces, PACE_BLOB_READ, &drive, 1), PACE_HEDGE_YIELDING_MS * NS_PER_MS);
    task_set_flow(former);
    assert_false(pace_look(paces, drive, &view));
    assert_true(pace_may_hedge(paces));
}

WAITS static void a_job_holds_the_index_lock_as_interactive(struct world *w)
{
    struct flow former = task_set_job(FLOW_JOB_COMPACTION, FLOW_BACKGROUND);

    assert_int_equal(index_lock(w->device[0]->blobs), 0);
    assert_int_equal(task_flow().flow_class, FLOW_INTERACTIVE);
    index_unlock(w->device[0]->blobs);
    assert_int_equal(task_set_flow(former).flow_class, FLOW_BACKGROUND);
}

#define CASE(fn, name)                                                                                       \
    {                                                                                                        \
        "share__" #fn, run, NULL, NULL, &(struct fixture)                                                    \
        {                                                                                                    \
            .policy = (name), .test = (fn)                                                                   \
        }                                                                                                    \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {CASE(the_share_rises_as_redundancy_falls, "replicated-3"),
                                       CASE(only_the_operator_limits_repair, "replicated-3"),
                                       CASE(a_new_limit_reaches_sleeping_repairs, "replicated-3"),
                                       CASE(a_slow_receiver_leaves_workers_to_others, "replicated-2"),
                                       CASE(a_requested_scrub_makes_no_pause, "replicated-3"),
                                       CASE(waiting_for_a_share_marks_no_drive_slow, "replicated-3"),
                                       CASE(a_job_holds_the_index_lock_as_interactive, "replicated-3")};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
