/* Our own transactions must not hide a foreign change of the rules. */
#include "tests/lib/test.h"

#include <sched.h>

#include "compute/network/agent/ruleset.h"

static void verify__sees_a_change_after_a_counted_transaction_and_a_load(void **state)
{
    atomic_uint uncounted = 0;
    struct ruleset ruleset = {.uncounted = &uncounted};
    bool repaired = true;

    (void)state;
    assert_int_equal(unshare(CLONE_NEWNET), 0);
    assert_int_equal(ruleset_run_counted(SLICE("add table ip gate"), &uncounted, NULL), 0);
    assert_int_equal(
        ruleset_load(&ruleset, "",
                     SLICE("table ip rs\ndelete table ip rs\ntable ip rs {\n chain c {\n }\n}\n"), NULL),
        0);
    assert_int_equal(ruleset_run(SLICE("delete chain ip rs c"), NULL), 0);
    assert_int_equal(ruleset_verify(&ruleset, "", &repaired, NULL), 0);
    assert_true(repaired);
    assert_int_equal(ruleset_verify(&ruleset, "", &repaired, NULL), 0);
    assert_false(repaired);
    text_done(&ruleset.loaded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verify__sees_a_change_after_a_counted_transaction_and_a_load)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
