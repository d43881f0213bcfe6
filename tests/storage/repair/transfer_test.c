/* tests/storage/repair/transfer_test.c - a bad receiver holds up no other, and is reported. Repair runs on the test's clock. */
#include "storage/repair/mend_private.h"
#include "tests/storage/repair/outage.h"

enum { MIB = 1024 * 1024, SENDER = 0, BAD = 1, GOOD = 2 };

struct fixture {
    struct env clock; /* First, for read_clock(). */
    struct env_ops ops;
    int64_t now, tick;
    struct device *doomed; /* Fails after the first step. */
    struct world w;
    struct mend *mend;
    void (*test)(struct fixture *f);
    bool healed;
    uint32_t steps, ended;
    int64_t step_s, seconds_left[4]; /* The estimate before each step. */
};

static int64_t read_clock(struct env *env)
{
    struct fixture *f = (struct fixture *)env;

    if (f->doomed && f->mend->bytes)
        f->doomed->state = DEVICE_FAILED;
    f->now += f->tick;
    return f->now;
}

WAITS static void run_task(void *arg)
{
    struct fixture *f = arg;

    setup(&f->w);
    f->mend = outage_mend(&f->w, (struct mend_options){.manual = true, .bytes_per_s = UINT64_MAX});
    f->clock = f->w.t->env;
    f->ops = *f->clock.ops;
    f->ops.now = read_clock;
    f->clock.ops = &f->ops;
    f->now = soon(&f->w);
    f->mend->env = &f->clock;
    f->test(f);
    f->mend->env = &f->w.t->env;
    mend_free(f->mend);
    teardown(&f->w);
}

static void run(void **state)
{
    struct fixture f = {.w = {.t = test_env_new(), .name = "ec-2-2", .devices = 4},
                        .test = (void (*)(struct fixture *)) * state};

    test_env_run(f.w.t, run_task, &f);
    test_env_free(f.w.t);
}

WAITS static int fake_step(struct mend_transfer *t, uint32_t from, uint32_t to)
{
    struct fixture *f = t->ctx;

    assert_true(from < to);
    f->steps++;
    if (f->step_s) {
        f->seconds_left[from] = outage_status(f->mend).seconds_left;
        f->now += f->step_s * NS_PER_S;
    }
    if (f->healed || !(t->want >> BAD & 1))
        return 0;
    f->now += MEND_STEP_MS * NS_PER_MS;
    t->lost = 1 << BAD;
    return -ETIMEDOUT;
}

WAITS static int send_fragments(struct fixture *f, uint32_t want, uint64_t bytes)
{
    struct mend_look look = {.fragments = 4, .end = 4, .bytes = bytes, .target = {0, 1, 2, 3}};
    struct mend_transfer transfer = {.mend = f->mend,
                                     .d = f->mend->device[SENDER],
                                     .look = &look,
                                     .want = want,
                                     .sources = 1,
                                     .step = fake_step,
                                     .ctx = f};

    return mend_transfer_run(&transfer);
}

WAITS static void send_to_bad(void *arg)
{
    struct fixture *f = arg;

    assert_int_equal(send_fragments(f, 1 << BAD, 4 * MIB) == 0, f->healed);
    f->ended++;
}

WAITS static void occupy_workers(struct fixture *f)
{
    f->ended = 0;
    for (int i = 0; i < MEND_WORKERS; i++)
        assert_int_equal(env_spawn(&f->w.t->env, "worker", send_to_bad, f), 0);
    AWAIT(f->ended == MEND_WORKERS);
}

WAITS static void transfer__workers_do_not_queue_for_a_silent_receiver(struct fixture *f)
{
    occupy_workers(f);
    assert_int_equal(f->steps, 2); /* One finds the silence, and one tries again. */
    assert_int_equal(send_fragments(f, 1 << BAD | 1 << GOOD, 4 * MIB), -EAGAIN);
    assert_int_equal(f->steps, 2 + 4);
    f->healed = true;
    send_to_bad(f);
    occupy_workers(f);
}

WAITS static void transfer__other_receivers_hide_no_stall(struct fixture *f)
{
    for (int i = 0; i < 3; i++) {
        assert_int_equal(outage_status(f->mend).seconds_stalled, 0);
        send_to_bad(f);
        assert_int_equal(send_fragments(f, 1 << GOOD, 4 * MIB), 0);
    }
    assert_int_equal(outage_status(f->mend).seconds_stalled, 3 * MEND_STEP_MS / 1000);
    assert_int_equal(outage_status(f->mend).stalled_device, BAD);
    f->healed = true;
    send_to_bad(f);
    assert_int_equal(outage_status(f->mend).seconds_stalled, 0);
}

WAITS static void transfer__a_rebuild_outlasts_one_of_its_targets(struct fixture *f)
{
    Rs__Extent **extents;
    struct mend_look look;
    uint64_t size = 8 * (uint64_t)policy_unit(&f->w.policy);
    uint32_t chunks;
    size_t count;

    if (put(&f->w, size, 0, &extents, &count))
        abort();
    const uint8_t *blob = extents[0]->blob.data;
    assert_int_equal(blob_store_delete(f->w.device[BAD]->blobs, blob, &chunks), 0);
    assert_int_equal(blob_store_delete(f->w.device[GOOD]->blobs, blob, &chunks), 0);
    f->doomed = f->w.device[BAD];
    f->tick = MEND_CLAIM_MS / 3 * NS_PER_MS; /* Each step renews the claims. */
    assert_true(mend_blob(f->mend, f->mend->device[SENDER], blob, true).failed);
    assert_int_equal(mend_look_again(f->mend, f->mend->device[SENDER], blob, &look), 0);
    assert_int_equal(__builtin_popcount(look.have), 3);
    outage_set(&f->w, true); /* The read needs the new fragment. */
    assert_int_equal(get(&f->w, extents, count, 0, size), 0);
}

WAITS static void transfer__a_high_limit_does_not_shorten_steps(struct fixture *f)
{
    f->mend->o.bytes_per_s = 1024 * MIB;
    f->tick = NS_PER_MS; /* The limit makes nobody wait. */
    assert_int_equal(send_fragments(f, 1 << GOOD, MIB / 4), 0);
    assert_int_equal(f->steps, 1);
}

WAITS static void transfer__the_first_step_gives_an_estimate(struct fixture *f)
{
    f->step_s = 1;
    f->mend->working = 2;
    estimate_begin(&f->mend->busy, f->now);
    assert_int_equal(send_fragments(f, 1 << GOOD, 4 * MIB), 0);
    f->mend->working = 0;
    assert_int_equal(f->seconds_left[0], -1);
    assert_in_range(f->seconds_left[1], 7, 8);
    assert_in_range(f->seconds_left[3], 5, 6);
}

#define CASE(test) ((struct CMUnitTest){#test, run, NULL, NULL, (void *)(test)})

int main(void)
{
    const struct CMUnitTest tests[] = {CASE(transfer__the_first_step_gives_an_estimate),
                                       CASE(transfer__workers_do_not_queue_for_a_silent_receiver),
                                       CASE(transfer__other_receivers_hide_no_stall),
                                       CASE(transfer__a_rebuild_outlasts_one_of_its_targets),
                                       CASE(transfer__a_high_limit_does_not_shorten_steps)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
