/* tests/compute/network/agent/delta_test.c - from one ruleset to another by what differs. */
#include "compute/network/agent/delta.h"
#include "tests/lib/test.h"

#define OLD                                                                                        \
    "table inet rs\ndelete table inet rs\ntable inet rs {\n chain zone {\n  x\n }\n}\n"             \
    "table bridge rs {\n set m {\n  type ipv4_addr\n }\n chain a {\n  accept\n }\n chain b {\n  drop\n }\n}\n"

static void check(const char *old, const char *new, int rc, const char *expected)
{
    struct text out = { .limit = 4096 };

    assert_int_equal(rules_delta(slice_str(old), slice_str(new), &out), rc);
    if (rc == 0)
        assert_true(slice_equal(text_slice(&out), slice_str(expected)));
    text_done(&out);
}

static void delta__the_same(void **state)
{
    (void)state;
    check(OLD, OLD, 0, "");
}

static void delta__changed_new_and_gone(void **state)
{
    (void)state;
    check(OLD, "table inet rs {\n chain zone {\n  x\n }\n}\ntable bridge rs {\n set m {\n  type ipv4_addr\n }\n chain a {\n  drop\n }\n chain c {\n  accept\n }\n}\n", 0,
          "flush chain bridge rs a\nflush chain bridge rs b\n"
          "table bridge rs {\n chain a {\n  drop\n }\n chain c {\n  accept\n }\n}\n"
          "delete chain bridge rs b\n");
}

static void delta__counters_are_not_flushed(void **state)
{
    (void)state;
    check("table inet m {\n counter c {\n  packets 0 bytes 0\n }\n chain a {\n  x\n }\n}\n", "table inet m {\n chain a {\n  x\n }\n}\n", 0, "delete counter inet m c\n");
    check("table inet m {\n ct timeout t {\n  x\n }\n chain a {\n  x\n }\n}\n", "table inet m {\n chain a {\n  x\n }\n}\n", 0, "delete ct timeout inet m t\n");
}

static void delta__what_it_does_not_know_is_loaded_whole(void **state)
{
    (void)state;
    check("", OLD, -E_SYNTAX, NULL);
    check(OLD, "table bridge rs {\n", -E_SYNTAX, NULL);
    check(OLD, "table bridge rs {\n  accept\n}\n", -E_SYNTAX, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delta__the_same), cmocka_unit_test(delta__changed_new_and_gone), cmocka_unit_test(delta__counters_are_not_flushed),
        cmocka_unit_test(delta__what_it_does_not_know_is_loaded_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
