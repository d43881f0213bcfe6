/* Fixed samples of the records of hosts and machines (docs/formats/hosts.md) keep their meaning. */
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

static void uplink__is_a_feature(void **state)
{
    (void)state;
    assert_true(has_uplink(SLICE(SEEN_AT_7 UPLINK FEATURES_AT "\007")));
    assert_false(has_uplink(SLICE(SEEN_AT_7 "\172\007haproxy" FEATURES_AT "\007")));
}

static void rehearsal__is_a_feature(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const struct slice bytes = SLICE(SEEN_AT_7 "\172\011rehearsal" FEATURES_AT "\007");
    assert_true(host_has_feature(RECORD_UNPACK(&arena, rs__neutron_host, bytes), HOST_REHEARSAL_FEATURE));
    arena_done(&arena);
}

static void machine__has_its_node_name_and_addresses(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const struct slice bytes = SLICE("\010\002\022\002hv\032\011192.0.2.2\032\0132001:db8::2");
    const Rs__NeutronMachine *machine = RECORD_UNPACK(&arena, rs__neutron_machine, bytes);
    assert_int_equal(machine->node, 2);
    assert_string_equal(machine->host, "hv");
    assert_int_equal(machine->n_addresses, 2);
    assert_string_equal(machine->addresses[0], "192.0.2.2");
    assert_string_equal(machine->addresses[1], "2001:db8::2");
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(uplink__is_a_feature),
                                       cmocka_unit_test(rehearsal__is_a_feature),
                                       cmocka_unit_test(machine__has_its_node_name_and_addresses)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
