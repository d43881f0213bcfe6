/* A fixed sample of the message with a node's counts keeps its meaning (docs/formats/top-sample.md). */
#include "admin/top/sample.h"
#include "cluster/members/access.h"
#include "tests/lib/test.h"

static const char fixed[] = "{\"classes\":[{},{\"counts\":[[1,2,3],[10,20,30]],\"drives\":[9000,[2,0,0,0,0,0,"
                            "0,0,1]],\"links\":[0,[3]]}],"
                            "\"names\":{\"8000000000000012\":[\"p\",\"photos\"]},\"projects\":{\"a\":[[1],["
                            "10]],\"b\":[[0,2,3],[0,20,30]]},"
                            "\"volumes\":{},\"buckets\":{\"8000000000000012\":[[1],[10]]},\"images\":{},"
                            "\"jobs\":{\"3\":[[1],[10]],\"ff\":[[9],[9]]}}";

static void top_sample__of_two_nodes_add_up(void **state)
{
    struct top_sample *sample = top_sample_new();
    json_t *message = json_loads(fixed, 0, NULL);

    (void)state;
    top_sample_add_message(sample, message);
    json_t *again = top_sample_encode(sample);
    top_sample_add_message(sample, again);
    top_sample_rank(sample, 1);
    const struct flow_class_usage *bulk = &sample->classes[FLOW_BULK];
    assert_int_equal(bulk->counts.operations[FLOW_DRIVE_WRITE], 4);
    assert_int_equal(bulk->counts.bytes[FLOW_LINK], 60);
    assert_int_equal(bulk->waits[FLOW_AT_DRIVES].sum_ns, 18000);
    assert_int_equal(flow_waits_p99_us(&bulk->waits[FLOW_AT_DRIVES]), 10);
    assert_int_equal(flow_waits_count(&bulk->waits[FLOW_AT_LINKS]), 6);
    assert_int_equal(sample->lists[TOP_PROJECTS].count, 1);
    assert_int_equal(sample->lists[TOP_PROJECTS].at[0].key, 0xb);
    assert_int_equal(sample->lists[TOP_BUCKETS].at[0].counts.bytes[FLOW_DRIVE_READ], 20);
    assert_int_equal(flow_subject_kind(sample->lists[TOP_BUCKETS].at[0].key), FLOW_SUBJECT_BUCKET);
    assert_int_equal(sample->lists[TOP_JOBS].at[0].key, FLOW_JOB_SCRUB);
    assert_true(json_equal(sample->names, json_object_get(message, "names")));
    json_decref(message);
    json_decref(again);
    top_sample_free(sample);
}

static void top_sample__has_the_moves_of_each_node(void **state)
{
    static const char with_move[] =
        "{\"sharding\":[{\"action\":\"split\",\"account\":\"AUTH_p\",\"container\":\"photos\","
        "\"subject\":\"shard 7\",\"node\":2,\"rows_copied\":5,\"rows_expected\":9,\"error\":\"\"}]}";
    struct top_sample *sample = top_sample_new();
    json_t *older = json_loads(fixed, 0, NULL), *newer = json_loads(with_move, 0, NULL);

    (void)state;
    top_sample_add_message(sample, older);
    top_sample_add_message(sample, newer);
    json_t *again = top_sample_encode(sample);
    assert_true(json_equal(json_object_get(again, "sharding"), json_object_get(newer, "sharding")));
    json_decref(older);
    json_decref(newer);
    json_decref(again);
    top_sample_free(sample);
}

static void top_sample__keys_and_method_stay(void **state)
{
    (void)state;
    assert_int_equal(METHOD_TOP, 55);
    assert_int_equal(flow_subject_key(flow_project_key(SLICE("p")), FLOW_SUBJECT_BUCKET, SLICE("photos")),
                     0x81e376670f6b6062);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(top_sample__of_two_nodes_add_up),
        cmocka_unit_test(top_sample__has_the_moves_of_each_node),
        cmocka_unit_test(top_sample__keys_and_method_stay),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
