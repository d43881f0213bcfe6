/* Periodic jobs, on virtual time. */
#include "base/schedule/flow.h"
#include "base/periodic.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"
#include "tools/sim/env_sim.h"

enum { INTERVAL_MS = 100, RUNS_MAX = 8 };

struct fixture {
    struct sim sim;
    struct env_sim env;
    struct periodic periodic;
    void (*test)(struct fixture *f);
    const int *results; /* Of the runs, in turn. */
    int64_t began, ran_ms[RUNS_MAX];
    bool until, done;
};

static int run_job(void *arg)
{
    struct fixture *f = arg;

    assert_in_range(f->periodic.runs, 0, RUNS_MAX - 1);
    /* A run inherits the flow neither of the starter nor of the run before it. */
    assert_int_equal(task_set_job(FLOW_JOB_SCRUB, FLOW_BACKGROUND).job, FLOW_JOB_NONE);
    f->ran_ms[f->periodic.runs] = (f->sim.now - f->began) / NS_PER_MS;
    return f->results ? f->results[f->periodic.runs] : 0;
}

WAITS static int hang(void *arg)
{
    (void)arg;
    return task_sleep_until(TASK_FOREVER);
}

static void start(struct fixture *f, int (*run)(void *ctx), bool at_once)
{
    struct periodic_job job = {.name = "job",
                               .run = run,
                               .ctx = f,
                               .interval_ms = INTERVAL_MS,
                               .at_once = at_once,
                               .until = &f->until};

    task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);
    f->began = f->sim.now;
    assert_int_equal(periodic_start(&f->periodic, &f->env.env, &job), 0);
}

WAITS static void results_set_the_pause(struct fixture *f)
{
    static const int results[] = {0, 30, -EIO, PERIODIC_END};

    f->results = results;
    start(f, run_job, true);
    task_sleep(NS_PER_S);
    assert_memory_equal(f->ran_ms, ((int64_t[]){0, 100, 130, 230}), 4 * sizeof(int64_t));
    assert_int_equal(f->periodic.runs, 4);
    assert_int_equal(f->periodic.failures, 1);
    assert_false(periodic_running(&f->periodic));
}

WAITS static void the_flag_ends_it(struct fixture *f)
{
    start(f, run_job, false);
    task_sleep(250 * NS_PER_MS);
    f->until = true;
    task_sleep(NS_PER_S);
    assert_int_equal(f->periodic.runs, 2);
    assert_int_equal(f->ran_ms[0], INTERVAL_MS);
    assert_false(periodic_running(&f->periodic));
}

WAITS static void a_stop_ends_it_at_any_point(struct fixture *f)
{
    periodic_stop(&f->periodic);
    start(f, run_job, true);
    periodic_stop(&f->periodic);
    assert_int_equal(f->periodic.runs, 0);

    start(f, hang, true);
    task_sleep(NS_PER_S);
    periodic_stop(&f->periodic);
    assert_int_equal(f->periodic.failures, 1);
    assert_int_equal(f->periodic.succeeded_at, 0);
    assert_int_equal(f->sim.now - f->began, NS_PER_S);
}

WAITS static void test_task(void *arg)
{
    struct fixture *f = arg;

    f->test(f);
    f->done = true;
}

static void run(void **state)
{
    struct fixture *f = *state;

    sim_init(&f->sim, 1);
    env_sim_init(&f->env, &f->sim, NULL, 1);
    assert_int_equal(env_spawn(&f->env.env, "test", test_task, f), 0);
    assert_true(sim_run_while(&f->sim, &f->done, 60 * NS_PER_S));
    sim_done(&f->sim);
}

/* clang-format off */
#define CASE(name) {#name, run, NULL, NULL, &(struct fixture){.test = (name)}}
/* clang-format on */

static void a_tick_is_near_and_shared(void **unused)
{
    const int64_t grid = PERIODIC_GRID_MS * NS_PER_MS, first = periodic_nearest_tick(NS_PER_S, 2);

    (void)unused;
    for (int64_t time = NS_PER_S; time < 2 * NS_PER_S; time += 7 * NS_PER_MS + 1) {
        int64_t tick = periodic_nearest_tick(time, 2);

        assert_compare(tick, >, time - grid / 2);
        assert_compare(tick, <=, time + grid / 2);
        assert_compare((tick - first) % grid, ==, 0);
        assert_int_not_equal(periodic_nearest_tick(time, 3), tick);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {CASE(results_set_the_pause), CASE(the_flag_ends_it),
                                       CASE(a_stop_ends_it_at_any_point),
                                       cmocka_unit_test(a_tick_is_near_and_shared)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
