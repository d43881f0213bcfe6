/* How the requests to a target slow down when it throttles, and speed up again. */
#include "proxy/backup/target/brake.h"

#include "base/env.h"
#include "tests/lib/test.h"

enum { REQUESTS = 16 };
#define START (100 * NS_PER_S)

static uint32_t count_passing(const struct target_brake *brake, int64_t now)
{
    uint32_t passing = 0;

    for (uint64_t ticket = brake->left; ticket < brake->entered; ticket++)
        passing += target_brake_delay(brake, ticket, false, now) == 0;
    return passing;
}

static void enter_all(struct target_brake *brake)
{
    for (int i = 0; i < REQUESTS; i++)
        target_brake_enter(brake);
}

static void refusals__halve_once_a_round_and_pause(void **state)
{
    struct target_brake brake = {0};

    (void)state;
    enter_all(&brake);
    target_brake_serve(&brake, START);
    assert_int_equal(count_passing(&brake, START), REQUESTS);
    for (int i = 0; i < 3; i++)
        assert_true(target_brake_refuse(&brake, START - 1, NS_PER_S, START));
    assert_int_equal(target_brake_delay(&brake, 0, true, START), NS_PER_S);
    assert_int_equal(count_passing(&brake, START + NS_PER_S), REQUESTS / 2);
    assert_true(target_brake_refuse(&brake, START + NS_PER_S, NS_PER_S, START + NS_PER_S));
    assert_int_equal(count_passing(&brake, START + 2 * NS_PER_S), REQUESTS / 4);
    assert_int_equal(target_brake_delay(&brake, REQUESTS - 1, true, START + 2 * NS_PER_S), 0);
}

static void window__grows_while_requests_hang(void **state)
{
    struct target_brake brake = {0};

    (void)state;
    enter_all(&brake);
    target_brake_serve(&brake, START);
    assert_true(target_brake_refuse(&brake, START, NS_PER_S, START));
    assert_int_equal(count_passing(&brake, START + (1 + BRAKE_DOUBLING_S) * NS_PER_S), REQUESTS);
}

static void outage__is_no_throttling_but_its_retry_after_holds(void **state)
{
    struct target_brake brake = {0};
    int64_t later = START + 60 * NS_PER_S;

    (void)state;
    enter_all(&brake);
    target_brake_serve(&brake, START);
    assert_false(target_brake_refuse(&brake, later, 0, later));
    assert_int_equal(count_passing(&brake, later), REQUESTS);
    assert_false(target_brake_refuse(&brake, later, NS_PER_S, later));
    assert_int_equal(count_passing(&brake, later), 0);
    assert_int_equal(count_passing(&brake, later + NS_PER_S), REQUESTS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refusals__halve_once_a_round_and_pause),
        cmocka_unit_test(window__grows_while_requests_hang),
        cmocka_unit_test(outage__is_no_throttling_but_its_retry_after_holds),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
