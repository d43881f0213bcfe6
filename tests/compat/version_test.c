/* The stored version of the cluster (docs/formats/members.md) answers for members that are down. */
#include "cluster/version.h"

#include <stdio.h>

#include "base/version.h"
#include "cluster/drives/layout.h"
#include "tests/lib/cloud_model.h"
#include "tests/lib/test.h"

#define KEY SLICE("cluster/version")

/* An empty version: this process has never heard node 3. */
WAITS static bool is_upgraded_with(struct cloud_model *m, const char *version_of_node_3)
{
    snprintf(m->cloud.detector->view[2].version, NODE_VERSION_MAX, "%s", version_of_node_3);
    model_pass(5);
    return cluster_at_least(&m->cloud, RELEASE_0_6);
}

WAITS static void assert_stored(struct cloud_model *m, const char *text)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(control_get(m->cloud.control, KEY, &arena, &entry), 0);
    assert_true(slice_is(entry.value, text));
    arena_done(&arena);
}

static void version__rises_once_all_members_were_heard(struct cloud_model *m)
{
    assert_false(is_upgraded_with(m, ""));
    assert_int_equal(cluster_version_start(&m->cloud, NULL), 0);
    assert_false(is_upgraded_with(m, ""));
    assert_false(is_upgraded_with(m, "0.5.0"));
    assert_false(is_upgraded_with(m, ""));
    assert_true(is_upgraded_with(m, RINGSTACK_VERSION));
    assert_true(is_upgraded_with(m, ""));
    assert_stored(m, "6");
}

static void version__rises_without_a_control_node_only_with_an_external_etcd(struct cloud_model *m)
{
    m->plan.stored = m->plan.etcd_own = true;
    m->plan.control = false;
    m->plan.etcd.members = "https://etcd:2379";
    assert_int_equal(cluster_version_start(&m->cloud, NULL), 0);
    assert_false(is_upgraded_with(m, RINGSTACK_VERSION));
    m->plan.etcd_own = false;
    assert_true(is_upgraded_with(m, RINGSTACK_VERSION));
}

static void restore__takes_the_version_of_a_drive_even_from_an_earlier_copy(void **state)
{
    struct keyset dump = {.summary.time_us = 2}, copy = {.summary.time_us = 1};

    (void)state;
    keyset_put(&copy, &(struct control_entry){.key = KEY, .value = SLICE("6")});
    layout_merge(&dump, &copy);
    assert_true(keyset_find(&dump, KEY) && slice_is(keyset_find(&dump, KEY)->value, "6"));
    keyset_done(&dump);
    keyset_done(&copy);
}

static void sample__answers_at_the_start_for_a_member_that_is_down(struct cloud_model *m)
{
    assert_int_equal(control_put(m->cloud.control, KEY, SLICE("6"), NULL), 0);
    m->cloud.detector->view[2].version[0] = '\0';
    assert_int_equal(cluster_version_start(&m->cloud, NULL), 0);
    assert_true(cluster_at_least(&m->cloud, RELEASE_0_6));
}

static void version__never_falls(struct cloud_model *m)
{
    assert_int_equal(cluster_version_start(&m->cloud, NULL), 0);
    assert_true(is_upgraded_with(m, RINGSTACK_VERSION));
    assert_true(is_upgraded_with(m, "0.5.0"));
    assert_stored(m, "6");
}

static void start__is_refused_in_a_cluster_of_a_later_release(struct cloud_model *m)
{
    struct error err;

    assert_int_equal(control_put(m->cloud.control, KEY, SLICE("102"), NULL), 0);
    assert_int_equal(cluster_version_start(&m->cloud, &err), -E_CONFLICT);
    assert_string_equal(err.text,
                        "this node runs release 0.6, but the cluster has reached 1.2; install 1.2 there");
    assert_stored(m, "102");
}

static void own_release__is_that_of_the_program(void **state)
{
    (void)state;
    assert_int_equal(release_parse(RINGSTACK_VERSION), RELEASE_OWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(version__rises_once_all_members_were_heard, "abc"),
        CLOUD_MODEL_TEST(sample__answers_at_the_start_for_a_member_that_is_down, "abc"),
        CLOUD_MODEL_TEST(version__never_falls, "abc"),
        CLOUD_MODEL_TEST(start__is_refused_in_a_cluster_of_a_later_release, "abc"),
        CLOUD_MODEL_TEST(version__rises_without_a_control_node_only_with_an_external_etcd, "abc"),
        cmocka_unit_test(restore__takes_the_version_of_a_drive_even_from_an_earlier_copy),
        cmocka_unit_test(own_release__is_that_of_the_program),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
