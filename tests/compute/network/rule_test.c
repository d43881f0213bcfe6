/* What rules of security groups may say, and which are the same. */
#include "compute/network/rule.h"
#include "tests/lib/test.h"

static struct arena arena;

static Rs__NeutronRule rule(const char *ethertype, const char *protocol, int64_t min, int64_t max)
{
    Rs__NeutronRule r = RS__NEUTRON_RULE__INIT;

    r.direction = "ingress";
    r.ethertype = (char *)(uintptr_t)ethertype;
    r.protocol = (char *)(uintptr_t)protocol;
    r.has_min = min != INT64_MIN;
    r.has_max = max != INT64_MIN;
    r.port_min = r.has_min ? min : 0;
    r.port_max = r.has_max ? max : 0;
    return r;
}
#define NONE INT64_MIN

static void protocols__have_names_and_numbers(void **state)
{
    (void)state;
    assert_int_equal(rule_protocol("tcp"), 6);
    assert_int_equal(rule_protocol("TCP"), 6);
    assert_int_equal(rule_protocol("132"), 132);
    assert_int_equal(rule_protocol("ipv6-icmp"), 58);
    assert_int_equal(rule_protocol(""), RULE_ANY);
    assert_int_equal(rule_protocol("0"), RULE_ANY);
    assert_int_equal(rule_protocol("any"), RULE_ANY);
    assert_int_equal(rule_protocol("256"), -1);
    assert_int_equal(rule_protocol("-1"), -1);
    assert_int_equal(rule_protocol("bad"), -1);
}

static void ports__fit_their_protocol(void **state)
{
    static const struct { const char *ethertype, *protocol; int64_t min, max; const char *wrong; } cases[] = {
        { "IPv4", "tcp", 22, 22, NULL }, { "IPv4", "tcp", NONE, NONE, NULL }, { "IPv4", "17", 0, 65535, NULL }, { "IPv4", "icmp", 11, NONE, NULL },
        { "IPv4", "icmp", 255, 255, NULL }, { "IPv6", "icmpv6", 3, 2, NULL }, { "IPv4", "tcp", -16, 80, "Invalid value for port -16" },
        { "IPv4", "tcp", 80, 79, "port_range_min must be <= port_range_max" }, { "IPv4", "tcp", 80, 65536, "Invalid value for port 65536" },
        { "IPv4", "tcp", NONE, 6, "port_range_min must be <= port_range_max" }, { "IPv4", "tcp", 6, NONE, "port_range_min must be" },
        { "IPv4", "icmp", 1, 256, "Invalid value for ICMP code" }, { "IPv4", "icmp", 300, 1, "Invalid value for ICMP type" },
        { "IPv4", "icmp", NONE, 6, "ICMP type (port-range-min) is missing" }, { "IPv4", "gre", 1, 1, "only supported for TCP" },
        { "IPv4", "", 1, 1, "Must also specify protocol" }, { "IPv4", "ipv6-icmp", NONE, NONE, "Invalid ethertype" },
        { "IPv4", "58", NONE, NONE, "Invalid ethertype" }, { "IPv4", "x", NONE, NONE, "not supported" },
    };

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Rs__NeutronRule r = rule(cases[i].ethertype, cases[i].protocol, cases[i].min, cases[i].max);
        const char     *wrong = rule_check(&arena, &r);
        if (cases[i].wrong == NULL)
            assert_null(wrong);
        else
            assert_true(wrong && strstr(wrong, cases[i].wrong));
    }
    arena_done(&arena);
}

static void texts__get_their_one_form(void **state)
{
    Rs__NeutronRule r = rule("IPv6", "ICMP", NONE, NONE), v4 = rule("IPv4", "", NONE, NONE);

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    r.remote_ip_prefix = "2001:DB8::1/64";
    assert_null(rule_check(&arena, &r));
    assert_string_equal(r.protocol, "ipv6-icmp");
    assert_string_equal(r.remote_ip_prefix, "2001:db8::1/64");
    v4.remote_ip_prefix = "10.0.0.1";
    assert_null(rule_check(&arena, &v4));
    assert_string_equal(v4.remote_ip_prefix, "10.0.0.1/32");
    v4.remote_group_id = "g";
    assert_non_null(strstr(rule_check(&arena, &v4), "may be provided"));
    v4.remote_group_id = "";
    v4.remote_ip_prefix = "::/0";
    assert_non_null(strstr(rule_check(&arena, &v4), "Conflicting value ethertype"));
    v4.remote_ip_prefix = "192.168.1.1/33";
    assert_non_null(strstr(rule_check(&arena, &v4), "Invalid CIDR"));
    arena_done(&arena);
}

static void rules__are_the_same_by_what_they_let_through(void **state)
{
    Rs__NeutronRule a = rule("IPv4", "tcp", 22, 22), b = rule("IPv4", "6", 22, 22);

    (void)state;
    b.id = b.description = "another";
    assert_true(rule_same(&a, &b));
    b.port_max = 23;
    assert_false(rule_same(&a, &b));
    b = rule("IPv6", "tcp", 22, 22);
    assert_false(rule_same(&a, &b));
    b = a;
    b.remote_group_id = "g";
    assert_false(rule_same(&a, &b));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(protocols__have_names_and_numbers),
        cmocka_unit_test(ports__fit_their_protocol),
        cmocka_unit_test(texts__get_their_one_form),
        cmocka_unit_test(rules__are_the_same_by_what_they_let_through),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
