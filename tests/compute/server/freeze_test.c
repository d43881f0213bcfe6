/* Goal: a guest that was frozen is thawed, whoever dies, and a freeze that was cut short is never reported as whole.
 * Method: the freezer on virtual time, over a guest that only remembers. */
#include "compute/server/freeze.h"

#include "compute/server/hypervisor/hypervisor.h"
#include "compute/server/private.h"
#include "tests/lib/test.h"
#include "tools/sim/env_sim.h"

#define ID "00000000-0000-4000-8000-000000000001"

static struct world {
    struct sim sim;
    struct drive *drive;
    struct env_sim env;
    struct nova nova;
    bool frozen, deaf, answer_lost, dead;
    enum guest_state state;
    uint32_t thaws;
    void (*scenario)(void);
    bool done;
} world;

int guest_freeze(struct hypervisor *h, const char *id, bool freeze, struct error *err)
{
    (void)h, (void)id;
    if (world.dead)
        return -ECANCELED;
    world.thaws += !freeze;
    if (world.deaf || world.state != GUEST_RUNNING)
        return error_set(err, -ENOSYS, "no answer");
    world.frozen = freeze;
    return freeze && world.answer_lost ? -ETIMEDOUT : 0;
}

int guest_get_state(struct hypervisor *h, const char *id, enum guest_state *ret, struct error *err)
{
    (void)h, (void)id, (void)err;
    *ret = world.state;
    return 0;
}

WAITS static void pass(int64_t seconds)
{
    assert_int_equal(task_sleep(seconds * NS_PER_S), 0);
}

WAITS static int freeze(void)
{
    return freezer_freeze(&world.nova, ID, &(struct error){0});
}

/* The process ends without reaching the guest. */
WAITS static void crash_and_restart(void)
{
    world.dead = true;
    freezer_stop(&world.nova);
    world.dead = false;
    assert_int_equal(freezer_start(&world.nova, &(struct error){0}), 0);
}

WAITS static void thaw__in_time_is_whole_and_leaves_nothing(void)
{
    assert_int_equal(freeze(), 0);
    pass(FREEZE_MAX_S - 2);
    assert_true(world.frozen);
    assert_true(freezer_thaw(&world.nova, ID));
    assert_false(world.frozen);
    crash_and_restart();
    pass(100);
    assert_int_equal(world.thaws, 1);
}

WAITS static void proxy_dies__the_host_thaws(void)
{
    assert_int_equal(freeze(), 0);
    pass(FREEZE_MAX_S + 2);
    assert_false(world.frozen);
    assert_false(freezer_thaw(&world.nova, ID));
}

WAITS static void node_dies__its_next_process_thaws(void)
{
    assert_int_equal(freeze(), 0);
    crash_and_restart();
    pass(1);
    assert_false(world.frozen);
    assert_false(freezer_thaw(&world.nova, ID));
}

WAITS static void node_stops__it_thaws_first(void)
{
    assert_int_equal(freeze(), 0);
    freezer_stop(&world.nova);
    assert_false(world.frozen);
}

WAITS static void freeze_unanswered__is_undone(void)
{
    world.answer_lost = true;
    assert_int_equal(freeze(), -ETIMEDOUT);
    pass(2);
    assert_false(world.frozen);
}

WAITS static void thaw_fails__is_repeated_also_after_a_long_pause(void)
{
    assert_int_equal(freeze(), 0);
    world.deaf = true;
    assert_true(freezer_thaw(&world.nova, ID));
    pass(600);
    world.deaf = false;
    world.state = GUEST_PAUSED;
    pass(7200);
    assert_true(world.frozen);
    world.state = GUEST_RUNNING;
    pass(10);
    assert_false(world.frozen);
}

WAITS static void no_agent__is_left_alone_soon(void)
{
    world.deaf = true;
    assert_int_equal(freeze(), -ENOSYS);
    pass(120);
    uint32_t thaws = world.thaws;
    pass(600);
    assert_int_equal(world.thaws, thaws);
}

WAITS static void play(void *arg)
{
    (void)arg;
    assert_int_equal(env_mkdir(&world.env.env, "srv/host"), 0);
    assert_int_equal(freezer_start(&world.nova, &(struct error){0}), 0);
    world.scenario();
    freezer_stop(&world.nova);
    world.done = true;
}

static void run(void (*scenario)(void))
{
    world = (struct world){.state = GUEST_RUNNING, .scenario = scenario};
    sim_init(&world.sim, 1);
    world.drive = drive_new(rng_fork(&world.sim.rng), 1 << 20);
    drive_mount(world.drive, "srv");
    env_sim_init(&world.env, &world.sim, world.drive, 1);
    world.nova.options.env = &world.env.env;
    world.nova.host.directory = "srv/host";
    world.nova.hypervisor = (struct hypervisor *)&world;
    assert_int_equal(env_spawn(&world.env.env, "test", play, NULL), 0);
    sim_run_until(&world.sim, world.sim.now + 10000 * NS_PER_S);
    assert_true(world.done);
    drive_free(world.drive);
    sim_done(&world.sim);
}

static void run_scenario(void **state)
{
    run((void (*)(void)) * state);
}

#define SCENARIO(function)                                                                                   \
    {                                                                                                        \
        .name = #function, .test_func = run_scenario, .initial_state = (void *)(function)                    \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCENARIO(thaw__in_time_is_whole_and_leaves_nothing),
        SCENARIO(proxy_dies__the_host_thaws),
        SCENARIO(node_dies__its_next_process_thaws),
        SCENARIO(node_stops__it_thaws_first),
        SCENARIO(freeze_unanswered__is_undone),
        SCENARIO(thaw_fails__is_repeated_also_after_a_long_pause),
        SCENARIO(no_agent__is_left_alone_soon),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
