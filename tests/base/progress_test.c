/* Stalled jobs and estimates, on virtual time. */
#include "base/estimate.h"
#include "base/progress.h"
#include "tests/lib/test.h"
#include "tools/sim/env_sim.h"

enum { MINUTE_S = 60, STALLED_MINUTES = PROGRESS_STALLED_S / MINUTE_S };

struct fixture {
    struct sim sim;
    struct env_sim env;
    void (*test)(struct fixture *f);
    struct stalled_job seen;
    struct credit turns;
    bool done;
};

WAITS static void pass_minutes(int64_t minutes)
{
    task_sleep(minutes * MINUTE_S * NS_PER_S);
}

static bool is_named(struct fixture *f)
{
    return progress_list_stalled(&f->env.env, PROGRESS_STALLED_S, &f->seen, 1) > 0;
}

static void begin(struct fixture *f)
{
    progress_begin(&f->env.env, "backup", "volume %d", 7);
}

static bool fail_attempt(uint32_t retry_s)
{
    return progress_end(-EIO, &(struct error){.text = "it broke"}, retry_s);
}

static void add_a_byte(void *unused)
{
    (void)unused;
    progress_add_bytes(1);
}

WAITS static void a_slow_job_is_not_named_but_a_hung_one_is(struct fixture *f)
{
    begin(f);
    for (int i = 0; i < 100; i++) {
        env_spawn(&f->env.env, "helper", add_a_byte, NULL);
        pass_minutes(STALLED_MINUTES - 1);
        assert_false(is_named(f));
    }
    pass_minutes(1);
    assert_true(is_named(f));
    assert_string_equal(f->seen.subject, "volume 7");
    assert_int_equal(f->seen.seconds, PROGRESS_STALLED_S);
    progress_end(0, NULL, 0);
    assert_false(is_named(f));
}

WAITS static void starting_over_is_no_progress(struct fixture *f)
{
    for (int i = 0; i < PROGRESS_FUTILE_MAX + STALLED_MINUTES; i++) {
        begin(f);
        progress_reach(5);
        progress_add_bytes(1000);
        progress_sleep(NS_PER_S);
        assert_int_equal(fail_attempt(PROGRESS_RETRY_S), i == 0);
        pass_minutes(1);
    }
    assert_true(is_named(f));
    assert_string_equal(f->seen.error, "it broke");
    begin(f);
    progress_add_bytes(1000);
    assert_true(is_named(f));
    progress_add_bytes(1);
    assert_false(is_named(f));
    progress_end(0, NULL, 0);
}

WAITS static void resuming_is_progress(struct fixture *f)
{
    for (uint64_t i = 1; i < 100; i++) {
        begin(f);
        progress_reach(i);
        assert_true(fail_attempt(PROGRESS_RETRY_S));
        pass_minutes(1);
        assert_false(is_named(f));
    }
}

WAITS static void rare_attempts_are_named_until_they_cease(struct fixture *f)
{
    for (int i = 1; i <= PROGRESS_FUTILE_MAX; i++) {
        begin(f);
        assert_false(is_named(f));
        fail_attempt(90 * MINUTE_S);
        pass_minutes(60);
        assert_int_equal(is_named(f), i == PROGRESS_FUTILE_MAX);
    }
    pass_minutes(31);
    assert_false(is_named(f));
}

WAITS static void wait_then_hang(void *arg)
{
    struct fixture *f = arg;

    begin(f);
    progress_await_turn(&f->turns);
    progress_sleep(60 * NS_PER_S * MINUTE_S);
    pass_minutes(STALLED_MINUTES + 2);
    progress_end(0, NULL, 0);
}

WAITS static void turns_and_pauses_do_not_count(struct fixture *f)
{
    credit_init(&f->turns, 0, 1);
    env_spawn(&f->env.env, "job", wait_then_hang, f);
    pass_minutes(60);
    assert_false(is_named(f));
    credit_give(&f->turns, 1);
    for (int i = 1; i < 60 + STALLED_MINUTES; i++) {
        pass_minutes(1);
        assert_false(is_named(f));
    }
    pass_minutes(2);
    assert_true(is_named(f));
    pass_minutes(2);
}

WAITS static void a_split_that_starts_over_is_named_though_its_container_grows(struct fixture *f)
{
    for (uint64_t i = 1; i <= PROGRESS_FUTILE_MAX + STALLED_MINUTES; i++) {
        begin(f);
        assert_int_equal(progress_list_described(&f->env.env, &f->seen, 1), i > 1);
        progress_describe("split", SLICE("AUTH_p"), SLICE("a\033b"), 1000);
        progress_add_rows(1000 * i);
        fail_attempt(PROGRESS_RETRY_S);
        pass_minutes(1);
    }
    assert_true(is_named(f));
    assert_int_equal(f->seen.code, -EIO);
    assert_string_equal(f->seen.detail.container, "a?b");
    assert_int_equal(f->seen.detail.rows_expected, f->seen.detail.rows_done);
    pass_minutes(2);
    assert_int_equal(progress_list_described(&f->env.env, &f->seen, 1), 0);
}

WAITS static void test_task(void *arg)
{
    struct fixture *f = arg;

    progress_forget_failed(&f->env.env);
    f->test(f);
    f->done = true;
}

static void run(void **state)
{
    struct fixture *f = *state;

    sim_init(&f->sim, 1);
    env_sim_init(&f->env, &f->sim, NULL, 1);
    assert_int_equal(env_spawn(&f->env.env, "test", test_task, f), 0);
    assert_true(sim_run_while(&f->sim, &f->done, NS_PER_S * 48 * 3600));
    sim_done(&f->sim);
}

static void an_estimate_needs_work_that_finishes(void **unused)
{
    struct estimate estimate;

    (void)unused;
    estimate_begin(&estimate, 0);
    assert_int_equal(estimate_seconds(&estimate, 50, NS_PER_S), -1);
    estimate_add(&estimate, 10, 100 * NS_PER_S);
    assert_int_equal(estimate_seconds(&estimate, 50, 100 * NS_PER_S), 501);
    assert_int_equal(estimate_seconds(&estimate, 50, 200 * NS_PER_S), 1001);
    estimate_add(&estimate, 0, 500 * NS_PER_S);
    assert_int_equal(estimate_seconds(&estimate, 50, 500 * NS_PER_S), -1);
}

/* clang-format off */
#define CASE(name) {#name, run, NULL, NULL, &(struct fixture){.test = (name)}}
/* clang-format on */

int main(void)
{
    const struct CMUnitTest tests[] = {CASE(a_slow_job_is_not_named_but_a_hung_one_is),
                                       CASE(starting_over_is_no_progress),
                                       CASE(a_split_that_starts_over_is_named_though_its_container_grows),
                                       CASE(resuming_is_progress),
                                       CASE(rare_attempts_are_named_until_they_cease),
                                       CASE(turns_and_pauses_do_not_count),
                                       cmocka_unit_test(an_estimate_needs_work_that_finishes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
