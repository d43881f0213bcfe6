/* Only a lost race is tried again, and not for ever. */
#include "control/txn.h"

#include "tests/lib/test.h"

static int lose_then_give(int *tries, int losses, int result)
{
    return ++*tries <= losses ? -E_CONDITION : result;
}

static void retry__ends_at_another_result_or_at_the_limit(void **state)
{
    int tries[3] = {0};

    (void)state;
    assert_int_equal(txn_retry(lose_then_give(&tries[0], 2, 7)), 7);
    assert_int_equal(tries[0], 3);
    assert_int_equal(txn_retry(lose_then_give(&tries[1], 0, -E_UNSURE)), -E_UNSURE);
    assert_int_equal(tries[1], 1);
    assert_int_equal(txn_retry(lose_then_give(&tries[2], TXN_TRIES_MAX, 0)), -E_CONDITION);
    assert_int_equal(tries[2], TXN_TRIES_MAX);
}

static void retry_in__gives_each_attempt_the_whole_arena(void **state)
{
    struct arena arena;
    int tries = 0;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, arena_alloc(&arena, ARENA_LIMIT_DEFAULT / 2) ? lose_then_give(&tries, 4, 0)
                                                                               : -ENOMEM);
    arena_done(&arena);
    assert_int_equal(rc, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retry__ends_at_another_result_or_at_the_limit),
        cmocka_unit_test(retry_in__gives_each_attempt_the_whole_arena),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
