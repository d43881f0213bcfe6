/* One client or project takes only its part of the activity log, of its searches, and of test alerts. */
#include "admin/activity/limits.h"

#include "admin/alerts/project_alerts.h"
#include "base/env.h"
#include "tests/lib/test.h"

static void repeats__are_counted_apart_until_their_time_ends(void **state)
{
    static struct activity_table table;

    (void)state;
    for (uint64_t round = 1; round <= 2; round++)
        for (uint64_t key = 1; key <= ACTIVITY_KEYS_MAX; key++)
            assert_int_equal(activity_count_repeat(&table, key << 32, (int64_t)key), round);
    assert_int_equal(activity_count_repeat(&table, 7, NS_PER_S), 1);
    assert_int_equal(activity_count_repeat(&table, UINT64_C(2) << 32, NS_PER_S), 3);
    assert_int_equal(activity_count_repeat(&table, 7, ACTIVITY_REPEAT_S * NS_PER_S), 2);
    assert_int_equal(activity_count_repeat(&table, 7, (ACTIVITY_REPEAT_S + 1) * NS_PER_S), 1);
}

static void share__that_is_used_up_costs_no_other_and_comes_back(void **state)
{
    static struct activity_table table;

    (void)state;
    assert_true(activity_take_share(&table, 1, ACTIVITY_BURST_BYTES, 0));
    for (uint64_t key = 2; key < 2 * (uint64_t)ACTIVITY_KEYS_MAX; key++)
        assert_true(activity_take_share(&table, key, 500, 0));
    assert_false(activity_take_share(&table, 1, 500, 0));
    assert_true(activity_take_share(&table, 1, ACTIVITY_DAILY_BYTES, 86400 * NS_PER_S));
    assert_false(activity_take_share(&table, 1, 500, 86400 * NS_PER_S));
}

static void searches__of_projects_leave_room_for_others_and_for_admins(void **state)
{
    static const char *const projects[] = {"a", "b", "c"};
    struct activity_searches searches = {0};

    (void)state;
    for (size_t i = 0; i < sizeof projects / sizeof *projects; i++) {
        for (int n = 0; n < ACTIVITY_PROJECT_SEARCHES_MAX; n++)
            assert_non_null(activity_begin_search(&searches, projects[i]));
        assert_null(activity_begin_search(&searches, projects[i]));
    }
    assert_null(activity_begin_search(&searches, "d"));
    assert_non_null(activity_begin_search(&searches, ""));
    assert_non_null(activity_begin_search(&searches, ""));
    assert_null(activity_begin_search(&searches, ""));
}

static void test_alerts__have_a_daily_limit_for_each_project(void **state)
{
    static struct test_count tested[PROJECT_ALERTS_MAX];
    struct error err = {0};
    int sent = 0;

    (void)state;
    for (int64_t now = 0; now < 86400; now += 60)
        sent += project_alerts_take_test(tested, "a", now, &err) == 0;
    assert_int_equal(sent, PROJECT_ALERTS_DAILY_TESTS);
    assert_int_equal(project_alerts_take_test(tested, "b", 86399, &err), 0);
    assert_int_equal(project_alerts_take_test(tested, "a", 86400, &err), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(repeats__are_counted_apart_until_their_time_ends),
        cmocka_unit_test(share__that_is_used_up_costs_no_other_and_comes_back),
        cmocka_unit_test(searches__of_projects_leave_room_for_others_and_for_admins),
        cmocka_unit_test(test_alerts__have_a_daily_limit_for_each_project),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
