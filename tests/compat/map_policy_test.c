/* The cluster's list of policies, with those for the maps of volumes. */
#include "cluster/cloud.h"
#include "tests/lib/test.h"

static void map_policy__is_read_and_not_offered(void **state)
{
    static struct cloud_plan plan;

    (void)state;
    assert_int_equal(
        cloud_set_policies(&plan, "replicated-3 ec-4-2 + replicated-3-maps ec-1-2-maps", NULL, NULL), 0);
    assert_int_equal(plan.policy_count, 4);
    for (uint32_t i = 0; i < 2; i++) {
        const struct policy *data = &plan.policies[i], *maps = &plan.policies[i + 2];

        assert_true(maps->deprecated && !data->deprecated);
        assert_int_equal(policy_fragments(maps), 3);
        assert_int_equal(policy_losses(maps), policy_losses(data));
    }
}

static void map_policy__is_no_default_and_no_storage_class(void **state)
{
    static struct cloud_plan first, named, plan;

    (void)state;
    assert_int_equal(cloud_set_policies(&first, "ec-1-2-maps ec-4-2", NULL, NULL), -EINVAL);
    assert_int_equal(cloud_set_policies(&named, "ec-4-2 ec-1-2-maps", "ec-1-2-maps", NULL), -EINVAL);
    assert_int_equal(cloud_set_policies(&plan, "ec-1-2-maps ec-1-2", "ec-1-2", NULL), 0);
    assert_int_equal(cloud_add_class(&plan, "GLACIER=ec-1-2-maps", NULL), -EINVAL);
    assert_int_equal(cloud_add_class(&plan, "GLACIER=ec-1-2", NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(map_policy__is_read_and_not_offered),
                                       cmocka_unit_test(map_policy__is_no_default_and_no_storage_class)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
