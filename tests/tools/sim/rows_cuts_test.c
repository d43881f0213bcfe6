/* tests/tools/sim/rows_cuts_test.c - a scenario whose cuts all break would pass without judging any. */
#include <string.h>

#include "base/counter.h"
#include "tests/lib/test.h"
#include "tools/sim/scenario.h"

enum { SEEDS = 6 };

static void rows_cuts__each_scenario_judges_a_cut(void **state)
{
    struct sim_result result;

    (void)state;
    for (const struct scenario *s = scenarios; s < scenarios + scenarios_count; s++) {
        int64_t before = counter_value("sim_cuts_judged");

        if (!strstr(s->name, "rows-cuts"))
            continue;
        for (uint64_t seed = 1; seed <= SEEDS && counter_value("sim_cuts_judged") == before; seed++)
            scenario_run(s, seed, s->steps, false, &result);
        assert_true(counter_value("sim_cuts_judged") > before);
    }
    assert_true(counter_value("sim_cuts_judged") > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rows_cuts__each_scenario_judges_a_cut)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
