/* Relays outlive upgrades, so the record that a reloading node leaves for them keeps its layout. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "proxy/block/nbd/detour.h"

static void detour__the_sample_holds_for_its_time(void **state)
{
    struct nbd_detour d;

    (void)state;
    assert_false(nbd_detour_read("tests/compat", 4999, &d));
    assert_false(nbd_detour_read("tests/compat", 5000 + NBD_DETOUR_MS, &d));
    assert_true(nbd_detour_read("tests/compat", 5000, &d));
    assert_compare(d.cluster, ==, 0x7e57);
    assert_compare(d.node, ==, 1);
    assert_compare(d.count, ==, 2);
    assert_compare(d.proxies[1].node, ==, 3);
    assert_string_equal(d.proxies[1].address, "192.0.2.3:6200");
    assert_string_equal(d.ca, "ca.pem");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(detour__the_sample_holds_for_its_time)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
