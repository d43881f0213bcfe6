/* The announcements after a bond has changed its link, on virtual time. */
#include "compute/network/agent/carrier.h"

#include "base/log.h"
#include "compute/network/agent/stand_in.h"
#include "tests/lib/test.h"
#include "tools/sim/env_sim.h"

enum { DUE = 5, HOUR_S = 3600 };

struct fixture {
    struct env_sim env;
    struct carriers carriers;
    uint32_t failures, calls; /* So many calls fail, and the rest succeed. */
};

static bool has_link(struct env *env)
{
    (void)env;
    return true;
}

static bool announce(void *ctx)
{
    struct fixture *f = ctx;

    return ++f->calls > f->failures;
}

WAITS static void run(void *arg)
{
    struct fixture *f = arg;

    carriers_run(&f->env.env, &f->carriers, announce, f);
}

static uint32_t calls_in_an_hour(uint32_t failures)
{
    static const struct network_stand_in kernel = {.has_link = has_link};
    static struct fixture f;
    struct sim sim;

    f = (struct fixture){.failures = failures};
    network_stand_in = &kernel;
    carriers_init(&f.carriers, "public=bond1");
    f.carriers.announcements = DUE;
    sim_init(&sim, 1);
    env_sim_init(&f.env, &sim, NULL, 1);
    assert_int_equal(env_spawn(&f.env.env, "carriers", run, &f), 0);
    sim_run_until(&sim, HOUR_S * NS_PER_S);
    f.carriers.count = 0; /* Ends the task. */
    sim_run_until(&sim, sim.now + NS_PER_S);
    sim_done(&sim);
    return f.calls;
}

static void announce__a_failure_does_not_count(void **state)
{
    (void)state;
    assert_int_equal(calls_in_an_hour(100), 100 + DUE);
}

static void announce__failures_have_a_limit(void **state)
{
    (void)state;
    assert_int_equal(calls_in_an_hour(UINT32_MAX), ANNOUNCE_FAILURES_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(announce__a_failure_does_not_count),
                                       cmocka_unit_test(announce__failures_have_a_limit)};

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
