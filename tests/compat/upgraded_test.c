/* The record of the features that all nodes have had (docs/formats/members.md) stands in for a node that is down. */
#include "cluster/upgraded.h"
#include "tests/lib/cloud_model.h"
#include "tests/lib/test.h"

#define KEY SLICE("upgraded/features")
#define SAMPLE SLICE("469653091")

enum { RELEASE_0_3 = NODE_READS_BUNDLES - 1 };

WAITS static bool passes_with(struct cloud_model *m, uint32_t features_of_node_3)
{
    m->cloud.detector->view[2].features = features_of_node_3;
    model_pass(10);
    return upgraded_all_have(&m->cloud, NODE_READS_BUNDLES);
}

static void record__is_written_once_all_were_seen(struct cloud_model *m)
{
    assert_int_equal(upgraded_start(&m->cloud), 0);
    assert_false(passes_with(m, 0));
    assert_false(passes_with(m, RELEASE_0_3));
    assert_false(passes_with(m, 0));
    assert_true(passes_with(m, NODE_FEATURES));
    assert_true(passes_with(m, 0));
    assert_false(passes_with(m, RELEASE_0_3));
}

static void sample__speaks_for_a_node_that_was_never_heard(struct cloud_model *m)
{
    assert_int_equal(control_put(m->cloud.control, KEY, SAMPLE, NULL), 0);
    assert_int_equal(upgraded_start(&m->cloud), 0);
    assert_true(passes_with(m, 0));
    assert_true(passes_with(m, NODE_FEATURES));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(record__is_written_once_all_were_seen, "abc"),
        CLOUD_MODEL_TEST(sample__speaks_for_a_node_that_was_never_heard, "abc"),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
