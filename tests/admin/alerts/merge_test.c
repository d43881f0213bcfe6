/* Goal: a proxy takes over what another has told since, and never takes back what it has cleared itself. */
#include "admin/alerts/told.h"

#include "tests/lib/test.h"

/* Each digit is a node that is down, and was told at that time. */
static struct sent_state make_state(const char *nodes, uint32_t by)
{
    struct sent_state state = {.open[CHECK_NODE_DOWN] = *nodes, .to = "hash", .by = by};

    for (const char *node = nodes; *node; node++)
        told_add(&state.told, &(struct told_problem){CHECK_NODE_DOWN, subject_node(*node - '0'), HEALTH_WARN,
                                                     .at = *node});
    return state;
}

static void expect(const char *mine, const char *stored, const char *base, const char *wanted)
{
    struct sent_state states[] = {make_state(mine, 1), make_state(stored, 2), make_state(base, 2)};
    char nodes[8] = "";

    sent_state_merge(&states[0], &states[1], &states[2], 1);
    for (size_t i = 0; i < states[0].told.count; i++)
        nodes[i] = states[0].told.problems[i].subject.id[0];
    assert_string_equal(nodes, wanted);
    assert_int_equal(states[0].open[CHECK_NODE_DOWN], wanted[0] != '\0');
    for (size_t i = 0; i < sizeof states / sizeof *states; i++)
        told_done(&states[i].told);
}

static void cleared_problems__stay_cleared(void **state)
{
    (void)state;
    expect("", "3", "3", "");
    expect("2", "23", "23", "2");
}

static void problems_of_both_sides__stay_open(void **state)
{
    (void)state;
    expect("", "1", "", "1");
    expect("23", "1", "", "231");
    expect("1", "23", "2", "13");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(cleared_problems__stay_cleared),
                                       cmocka_unit_test(problems_of_both_sides__stay_open)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
