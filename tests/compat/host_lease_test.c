/* Fixed samples of the records in docs/design/fencing.md keep their meaning. */
#include "tests/lib/test.h"

#include "proto/server.pb-c.h"

static void lease__of_a_fenced_host(void **state)
{
    static const uint8_t sample[] = "\x0a\x01h\x10\x01\x1a\x02\x02\x03\x20\x01\x2a\x01\x09\x30\x01";
    Rs__NovaLease *lease = rs__nova_lease__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_string_equal(lease->host, "h");
    assert_true(lease->node == 1 && lease->n_witnesses == 2 && lease->witnesses[1] == 3);
    assert_true(lease->stopped && lease->fenced && lease->n_expired == 1 && lease->expired[0] == 9);
    rs__nova_lease__free_unpacked(lease, NULL);
}

static void host__that_knows_leases(void **state)
{
    static const uint8_t sample[] = "\x78\x07\xc0\x01\x07\xc8\x01\x05\xd0\x01\x03";
    Rs__NovaHost *host = rs__nova_host__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_true(host->started_at == 7 && host->leases_at == 7);
    assert_true(host->drain_revision == 5 && host->drain_total == 3);
    rs__nova_host__free_unpacked(host, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lease__of_a_fenced_host),
        cmocka_unit_test(host__that_knows_leases),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
