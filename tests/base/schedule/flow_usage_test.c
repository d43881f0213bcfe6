/* What flows used: the window, the heaviest users, names and waits. */
#include <stdio.h>

#include "base/schedule/flow_report.h"
#include "base/schedule/flow_usage.h"
#include "tests/lib/test.h"

static int64_t now;

static int64_t read_clock(struct env *unused)
{
    (void)unused;
    return now;
}

static const struct env_ops ops = {.now = read_clock};
static struct env env = {.ops = &ops};

struct reading {
    uint64_t keys[FLOW_GROUPS];
    struct flow_counts counts[FLOW_GROUPS];
    struct flow_class_usage classes[FLOW_CLASSES];
};

static void add_user(void *arg, enum flow_group group, uint64_t key, const struct flow_counts *counts)
{
    struct reading *reading = arg;

    if (key == reading->keys[group])
        flow_counts_add(&reading->counts[group], counts);
}

static struct reading read_flow(struct flow flow)
{
    struct reading reading = {.keys = {flow.project, flow.subject, flow.job}};

    flow_usage_read_window(&env, reading.classes, add_user, &reading);
    return reading;
}

static struct flow name_bucket(const char *project, uint32_t number)
{
    char name[16];

    snprintf(name, sizeof name, "b%u", number);
    return flow_for_subject(&env, FLOW_SYSTEM, slice_str(project), FLOW_SUBJECT_BUCKET, slice_str(name));
}

static int start(void **state)
{
    (void)state;
    now = 100 * NS_PER_S;
    env.usage = flow_usage_new();
    return env.usage == NULL;
}

static int stop(void **state)
{
    (void)state;
    env.usage = flow_usage_free(env.usage);
    return 0;
}

static void flow_usage__window_has_the_last_whole_seconds_and_totals_have_all(void **state)
{
    struct flow flow = name_bucket("p", 0);
    struct flow_class_usage totals[FLOW_CLASSES] = {0};

    (void)state;
    flow.job = FLOW_JOB_LIFECYCLE;
    for (uint32_t i = 0; i < 20; i++) {
        now += NS_PER_S;
        flow_usage_add(&env, FLOW_DRIVE_WRITE, flow, 1000, 0);
    }
    for (uint32_t group = 0; group < FLOW_GROUPS; group++)
        assert_int_equal(read_flow(flow).counts[group].bytes[FLOW_DRIVE_WRITE], FLOW_WINDOW_S * 1000);
    now += FLOW_WINDOW_S * NS_PER_S;
    assert_int_equal(read_flow(flow).counts[FLOW_BY_SUBJECT].operations[FLOW_DRIVE_WRITE], 1);
    now += NS_PER_S;
    assert_int_equal(read_flow(flow).counts[FLOW_BY_SUBJECT].operations[FLOW_DRIVE_WRITE], 0);
    flow_usage_read_totals(&env, totals);
    assert_int_equal(totals[FLOW_INTERACTIVE].counts.bytes[FLOW_DRIVE_WRITE], 20 * 1000);
}

static void flow_usage__a_heavy_user_that_comes_late_outlasts_a_crowd(void **state)
{
    struct flow heavy = name_bucket("heavy", 0);

    (void)state;
    for (uint32_t i = 0; i < 100000; i++) {
        flow_usage_add(&env, FLOW_LINK, name_bucket("crowd", i), 100, 0);
        if (i >= 50000 && i % 50 == 0)
            flow_usage_add(&env, FLOW_LINK, heavy, 100, 0);
    }
    now += NS_PER_S;
    assert_in_range(read_flow(heavy).counts[FLOW_BY_SUBJECT].operations[FLOW_LINK], 990, 1000);
    assert_int_equal(read_flow(name_bucket("crowd", 0)).counts[FLOW_BY_PROJECT].operations[FLOW_LINK],
                     100000);
}

static void flow_usage__names_in_use_outlast_the_others(void **state)
{
    struct flow busy = name_bucket("p", 7), idle = name_bucket("q", 7);
    const char *project = NULL, *name = NULL;

    (void)state;
    assert_int_equal(flow_subject_kind(busy.subject), FLOW_SUBJECT_BUCKET);
    for (uint32_t i = 0; i < 10 * FLOW_NAMES_MAX; i++) {
        now += 2 * NS_PER_MS;
        name_bucket("crowd", i);
        flow_usage_add(&env, FLOW_LINK, busy, 1, 0);
    }
    assert_false(flow_usage_find_name(&env, idle.subject, &project, &name));
    assert_true(flow_usage_find_name(&env, busy.project, &project, &name));
    assert_true(flow_usage_find_name(&env, busy.subject, &project, &name));
    assert_string_equal(project, "p");
    assert_string_equal(name, "b7");
}

static void flow_usage__p99_is_at_most_a_quarter_too_high(void **state)
{
    (void)state;
    for (int64_t us = 4; us < 100000000; us += us / 7 + 1) {
        now += FLOW_WINDOW_S * NS_PER_S;
        for (uint32_t i = 0; i < 98; i++)
            flow_usage_add(&env, FLOW_DRIVE_READ, FLOW_SYSTEM, 1, 0);
        flow_usage_add(&env, FLOW_DRIVE_WRITE, FLOW_SYSTEM, 1, us * NS_PER_US);
        flow_usage_add(&env, FLOW_DRIVE_WRITE, FLOW_SYSTEM, 1, 1000 * NS_PER_S);
        now += NS_PER_S;
        struct reading reading = read_flow(FLOW_SYSTEM);
        const struct flow_waits *waits = reading.classes[FLOW_INTERACTIVE].waits;
        assert_in_range(flow_waits_p99_us(&waits[FLOW_AT_DRIVES]), us, us + us / 4);
        assert_int_equal(flow_waits_count(&waits[FLOW_AT_LINKS]), 0);
    }
}

static void flow_usage__a_group_commit_counts_for_each_request(void **state)
{
    struct flow small = name_bucket("p", 0), large = name_bucket("q", 0);

    (void)state;
    flow_usage_add(&env, FLOW_DRIVE_WRITE, small, 2010, 0);
    flow_share_write(&env, small, large, 1000, true);
    flow_share_write(&env, small, small, 10, false);
    flow_share_write(&env, small, large, 1000, false);
    now += NS_PER_S;
    for (uint32_t group = FLOW_BY_PROJECT; group <= FLOW_BY_SUBJECT; group++) {
        assert_int_equal(read_flow(small).counts[group].bytes[FLOW_DRIVE_WRITE], 10);
        assert_int_equal(read_flow(small).counts[group].operations[FLOW_DRIVE_WRITE], 1);
        assert_int_equal(read_flow(large).counts[group].bytes[FLOW_DRIVE_WRITE], 2000);
        assert_int_equal(read_flow(large).counts[group].operations[FLOW_DRIVE_WRITE], 2);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(flow_usage__a_group_commit_counts_for_each_request, start, stop),
        cmocka_unit_test_setup_teardown(flow_usage__window_has_the_last_whole_seconds_and_totals_have_all,
                                        start, stop),
        cmocka_unit_test_setup_teardown(flow_usage__a_heavy_user_that_comes_late_outlasts_a_crowd, start,
                                        stop),
        cmocka_unit_test_setup_teardown(flow_usage__names_in_use_outlast_the_others, start, stop),
        cmocka_unit_test_setup_teardown(flow_usage__p99_is_at_most_a_quarter_too_high, start, stop),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
