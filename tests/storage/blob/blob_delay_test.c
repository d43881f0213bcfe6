/* When late answers are the link's fault. */
#include "storage/blob/blob_delay.h"

#include "base/rpc_private.h"
#include "storage/blob/blob_private.h"
#include "tests/lib/cases.h"

WAITS static void one_node_answers_late(struct env *env, void *arg)
{
    static struct rpc rpc;
    static struct blob_client client;
    int64_t now = env_now(env);

    (void)arg;
    rpc.env = client.env = env;
    rpc.node = 1;
    client.rpc = &rpc;
    client.paces = paces_new(env);
    blob_note_delay(&client, 2, now - 60 * NS_PER_S, now);
    assert_true(blob_extra_time(&client) > 0);
    assert_int_equal(blob_link_extra_time(&client), 0);
    rpc.congested_until = INT64_MAX;
    assert_int_equal(blob_link_extra_time(&client), blob_extra_time(&client));
    paces_unref(client.paces);
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST_CASE("delay__of_one_node_is_the_links_only_while_a_link_is_full",
                                                 .on_kernel = one_node_answers_late)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
