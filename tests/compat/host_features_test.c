/* Fixed samples of a network host's features (docs/formats/hosts.md) keep their meaning. */
#include "base/record.h"
#include "compute/network/agent/dns.h"
#include "compute/network/host.h"
#include "tests/lib/test.h"

#define SEEN_AT_7 "\110\007"
#define UPLINK "\172\006uplink"
#define FEATURES_AT "\200\001"

static bool has_uplink(struct slice bytes)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    bool found = host_has_feature(RECORD_UNPACK(&arena, rs__neutron_host, bytes), DNS_UPLINK_FEATURE);
    arena_done(&arena);
    return found;
}

static void uplink__counts_only_from_the_last_heartbeat(void **state)
{
    (void)state;
    assert_true(has_uplink(SLICE(SEEN_AT_7 UPLINK FEATURES_AT "\007")));
    assert_false(has_uplink(SLICE(SEEN_AT_7 UPLINK FEATURES_AT "\006")));
    assert_false(has_uplink(SLICE(SEEN_AT_7 "\172\007haproxy" FEATURES_AT "\007")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(uplink__counts_only_from_the_last_heartbeat)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
