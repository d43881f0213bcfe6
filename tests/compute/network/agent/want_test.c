/* tests/compute/network/agent/want_test.c - records become what a host should have. */
#include "compute/network/agent/dns.h"
#include "compute/network/agent/dns_relay.h"
#include "tests/compute/network/agent/records.h"

struct fixture {
    struct mirror       mirror;
    struct want_options options;
    struct want        *want;
};

static int begin(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    *state = f;
    f->options = (struct want_options) { .mirror = &f->mirror, .host = "one", .netns = "rs-12345678", .tunnel_ip = "192.0.2.1", .directory = "/x" };
    return mirror_init(&f->mirror, NULL, NULL, "neutron/", neutron_kinds, NEUTRON_KINDS);
}

static int end(void **state)
{
    struct fixture *f = *state;

    want_free(f->want);
    mirror_done(&f->mirror);
    free(f);
    return 0;
}

static void derive(struct fixture *f)
{
    want_free(f->want);
    f->want = want_new(&f->options);
    assert_non_null(f->want);
}

static const struct want_space *space(const struct fixture *f, enum want_type type, const char *id)
{
    const struct want_space *s = f->want->spaces;

    while (s && !(s->type == type && strcmp(s->id, id) == 0))
        s = s->next;
    return s;
}

static const struct want_link *link_of(const struct want_space *s, const char *name)
{
    const struct want_link *l = s ? s->links : NULL;

    while (l && strcmp(l->name, name) != 0)
        l = l->next;
    return l;
}

static bool has(const struct text *text, const char *part) { return text->size && memmem(text->data, text->size, part, strlen(part)) != NULL; }

static bool has_address(const struct want_space *s, const char *link, const char *ip, int bits)
{
    struct ip own;

    assert_true(ip_parse(ip, &own));
    for (const struct want_address *a = s->addresses; a; a = a->next)
        if (strcmp(a->link, link) == 0 && ip_equal(a->address, own) && a->bits == bits)
            return true;
    return false;
}

/* --- Tests. --- */

static void want__nothing_without_ports_of_this_host(void **state)
{
    struct fixture *f = *state;

    put_guests(&f->mirror);
    put_external(&f->mirror);
    f->options.host = "three";
    derive(f);
    assert_null(f->want->spaces->links);
    assert_int_equal(f->want->spaces->rules.size, 0);
    assert_null(f->want->spaces->next);
}

static void want__a_network_of_guests(void **state)
{
    struct fixture *f = *state;

    put_guests(&f->mirror);
    put_host(&f->mirror, "two", "192.0.2.2");
    derive(f);
    const struct want_space *main = space(f, WANT_MAIN, ""), *dhcp = space(f, WANT_DHCP, ID(net_a));
    assert_string_equal(link_of(main, "rst-a1a1a1a1-00")->master, "rsb-aaaaaaaa-00");
    assert_null(link_of(main, "rst-a3a3a3a3-00"));
    assert_int_equal(link_of(main, "rsx-aaaaaaaa-00")->vni, 100);
    int entries = 0;
    for (const struct want_fdb *e = main->fdb; e; e = e->next)
        entries++;
    assert_int_equal(entries, 2);   /* The port on host two, and everybody. */
    assert_true(has_address(dhcp, "rsd-aaaaaaaa-00", "10.0.0.2", 24));
    assert_true(has_address(dhcp, "rsd-aaaaaaaa-00", "169.254.169.254", 32));
    assert_true(has(&dhcp->hosts, "fa:16:3e:00:0a:01,host-10-0-0-11,10.0.0.11\n"));
    assert_false(has(&dhcp->hosts, "fa:16:3e:00:0b:01"));
    assert_true(has(&dhcp->options, "tag:s0,121,169.254.169.254/32,10.0.0.2,0.0.0.0/0,10.0.0.1\n"));
    assert_non_null(space(f, WANT_DHCP, ID(net_b)));
}

static void want__rules_of_groups(void **state)
{
    struct fixture *f = *state;

    put_guests(&f->mirror);
    derive(f);
    const struct text *rules = &f->want->spaces->rules;
    assert_true(has(rules, "ether type ip ip saddr 10.0.0.0/8 meta l4proto 6 th dport 22-22 accept"));
    assert_true(has(rules, "ether type ip ip saddr @m4-" ID(web) " meta l4proto 6 th dport 80-80 accept"));
    assert_true(has(rules, "10.0.0.13/32, "));   /* A member on another host. */
    assert_true(has(rules, "\"rst-a1a1a1a1-00\" : goto s-rst-a1a1a1a1-00"));
}

static void more_pairs(Rs__NeutronPort *port)
{
    static Rs__NeutronAddressPair pair = RS__NEUTRON_ADDRESS_PAIR__INIT, *pairs[] = { &pair };

    pair.ip = "10.9.0.0/16";
    pair.mac = "fa:16:3e:99:99:99";
    port->address_pairs = pairs;
    port->n_address_pairs = 1;
}

static void want__open_ports_and_address_pairs(void **state)
{
    struct fixture *f = *state;

    put_guests(&f->mirror);
    put_port(&f->mirror, &(struct port) { .id = ID(a1), .network = ID(net_a), .mac = "fa:16:3e:00:0a:01", .ip = "10.0.0.11", .host = "one", .open = true });
    put_port(&f->mirror, &(struct port) { .id = ID(a2), .network = ID(net_a), .mac = "fa:16:3e:00:0a:02", .ip = "10.0.0.12", .host = "one", .group = ID(web),
                                          .more = more_pairs });
    derive(f);
    const struct text *rules = &f->want->spaces->rules;
    assert_false(has(rules, "s-rst-a1a1a1a1-00"));
    assert_true(has(rules, "ether saddr fa:16:3e:99:99:99 goto s-rst-a2a2a2a2-00-1"));
    assert_true(has(rules, "ip saddr 10.9.0.0/16 accept"));
}

static void more_options(Rs__NeutronPort *port)
{
    static Rs__NeutronDhcpOption good = RS__NEUTRON_DHCP_OPTION__INIT, evil = RS__NEUTRON_DHCP_OPTION__INIT, odd = RS__NEUTRON_DHCP_OPTION__INIT;
    static Rs__NeutronDhcpOption *options[] = { &good, &evil, &odd };

    good.name = "bootfile-name", good.value = "pxelinux.0", good.ip_version = 4;
    evil.name = "150", evil.value = "x\ndhcp-script=/bin/sh", evil.ip_version = 4;
    odd.name = "x,tag:other", odd.value = "y", odd.ip_version = 4;
    port->dhcp_options = options;
    port->n_dhcp_options = 3;
    port->dns_name = "web\n1.2.3.4 bank";
}

static void want__texts_of_users_stay_in_their_line(void **state)
{
    struct fixture *f = *state;

    put_guests(&f->mirror);
    put_port(&f->mirror, &(struct port) { .id = ID(a1), .network = ID(net_a), .mac = "fa:16:3e:00:0a:01", .ip = "10.0.0.11", .host = "one", .more = more_options });
    derive(f);
    const struct want_space *dhcp = space(f, WANT_DHCP, ID(net_a));
    assert_true(has(&dhcp->options, "tag:p-a1a1a1a1-00,option:bootfile-name,pxelinux.0\n"));
    assert_false(has(&dhcp->options, "dhcp-script"));
    assert_false(has(&dhcp->options, "tag:other"));
    assert_false(has(&dhcp->names, "bank"));
}

static void want__a_router(void **state)
{
    struct fixture *f = *state;

    put_guests(&f->mirror);
    put_external(&f->mirror);
    put_router(&f->mirror, "one");
    put_floating(&f->mirror, ID(a1), "10.0.0.11");
    derive(f);
    const struct want_space *router = space(f, WANT_ROUTER, ID(r)), *machine = space(f, WANT_MACHINE, "");
    assert_true(has_address(router, "rsr-e0e0e0e0-00", "172.24.4.10", 24));
    assert_true(has_address(router, "rsr-e0e0e0e0-00", "172.24.4.50", 32));
    assert_true(has_address(machine, "rs12345678.eeee", "172.24.4.1", 24));
    assert_true(has(&router->rules, "dnat to ip daddr map { 172.24.4.50 : 10.0.0.11 }"));
    assert_true(has(&router->rules, "snat to 172.24.4.10"));
    assert_true(has(&router->conf, "enable-ra"));
    put_router(&f->mirror, "two");
    derive(f);
    assert_null(space(f, WANT_ROUTER, ID(r)));
    assert_null(space(f, WANT_MACHINE, ""));
}

static void want__a_router_counts_under_labels(void **state)
{
    struct fixture        *f = *state;
    Rs__NeutronMeterLabel  label = RS__NEUTRON_METER_LABEL__INIT;
    Rs__NeutronMeterRule   all = RS__NEUTRON_METER_RULE__INIT, but = RS__NEUTRON_METER_RULE__INIT, *rules[] = { &all, &but };

    put_guests(&f->mirror);
    put_external(&f->mirror);
    put_router(&f->mirror, "one");
    all.direction = but.direction = "egress";
    all.remote_ip_prefix = "0.0.0.0/0", but.remote_ip_prefix = "192.0.2.0/24", but.excluded = true;
    label.id = ID(web), label.project_id = "another", label.rules = rules, label.n_rules = 2;
    record_put(&f->mirror, METER_LABEL, label.id, &label.base);
    derive(f);
    assert_false(space(f, WANT_ROUTER, ID(r))->metered);
    label.shared = true;
    record_put(&f->mirror, METER_LABEL, label.id, &label.base);
    derive(f);
    const struct want_space *router = space(f, WANT_ROUTER, ID(r));
    assert_true(router->metered);
    assert_true(has(&router->rules, " chain o-" ID(web) " {\n  meta nfproto ipv4 ip daddr 192.0.2.0/24 return\n"
                                    "  meta nfproto ipv4 counter name \"o-" ID(web) "\" return\n }\n"));
    assert_true(has(&router->rules, "oifname \"rsr-e0e0e0e0-00\" jump o-" ID(web)));
}

static void want__does_not_depend_on_the_order_of_records(void **state)
{
    struct fixture *f = *state, *g;
    void           *other = NULL;

    put_guests(&f->mirror);
    derive(f);
    begin(&other);
    g = other;
    put_port(&g->mirror, &(struct port) { .id = ID(b1), .network = ID(net_b), .mac = "fa:16:3e:00:0b:01", .ip = "10.0.0.11", .host = "one", .group = ID(web) });
    put_port(&g->mirror, &(struct port) { .id = ID(a2), .network = ID(net_a), .mac = "fa:16:3e:00:0a:02", .ip = "10.0.0.99", .host = "one", .group = ID(web) });
    put_guests(&g->mirror);
    derive(g);
    const struct want_space *a = f->want->spaces, *b = g->want->spaces;
    for (; a && b; a = a->next, b = b->next) {
        assert_true(a->hash == b->hash);
        assert_true(slice_equal(text_slice(&a->rules), text_slice(&b->rules)));
        assert_true(slice_equal(text_slice(&a->hosts), text_slice(&b->hosts)));
    }
    assert_null(a);
    assert_null(b);
    end(&other);
}

static void limit_port(Rs__NeutronPort *port) { port->qos_policy_id = "slow"; }

static void want__limits_of_a_policy(void **state)
{
    struct fixture       *f = *state;
    Rs__NeutronQosPolicy  policy = RS__NEUTRON_QOS_POLICY__INIT;
    Rs__NeutronQosRule    out = RS__NEUTRON_QOS_RULE__INIT, in = RS__NEUTRON_QOS_RULE__INIT, *rules[] = { &out, &in };

    put_guests(&f->mirror);
    out.direction = "egress", out.max_kbps = 1000;
    in.direction = "ingress", in.max_kbps = 8000, in.max_burst_kbps = 800;
    policy.id = "slow", policy.rules = rules, policy.n_rules = 2;
    record_put(&f->mirror, QOS_POLICY, "slow", &policy.base);
    put_port(&f->mirror, &(struct port) { .id = ID(a1), .network = ID(net_a), .mac = "fa:16:3e:00:0a:01", .ip = "10.0.0.11", .host = "one", .more = limit_port });
    derive(f);
    const struct want_space *main = space(f, WANT_MAIN, "");
    const struct want_link  *tap = link_of(main, "rst-a1a1a1a1-00"), *wait = link_of(main, "rsi-a1a1a1a1-00");
    assert_true(tap->kbps == 8000 && tap->burst == 100000);
    assert_string_equal(tap->wait, wait->name);
    assert_true(wait->kind == WANT_WAIT && wait->kbps == 1000 && wait->burst == 20000);   /* The least burst. */
    assert_int_equal(link_of(main, "rst-a2a2a2a2-00")->kbps, 0);
}

static void of_another_project(Rs__NeutronPort *port)
{
    port->project_id = "other";
}

static void want__one_project_cannot_fill_the_rules_with_names(void **state)
{
    struct fixture   *f = *state;
    Rs__NeutronSubnet subnet = RS__NEUTRON_SUBNET__INIT;
    char              id[64], ip[32], subnet_id[] = ID(net_a), *servers[] = { "192.0.2.53" };

    put_guests(&f->mirror);
    subnet_id[0] = '4';
    subnet.id = subnet_id, subnet.network_id = ID(net_a), subnet.ip_version = 4, subnet.cidr = "10.0.0.0/16", subnet.enable_dhcp = true;
    subnet.dns_nameservers = servers, subnet.n_dns_nameservers = 1;
    record_put(&f->mirror, SUBNET, subnet_id, &subnet.base);
    for (int i = 256; i < 8000; i++) {
        snprintf(id, sizeof id, "%08x-0000-4000-8000-000000000000", i);
        snprintf(ip, sizeof ip, "10.0.%d.%d", i / 256, i % 256);
        put_port(&f->mirror, &(struct port) { .id = id, .network = ID(net_a), .mac = "fa:16:3e:00:0c:01", .ip = ip,
                                              .host = i == 256 ? "one" : "two", .more = of_another_project });
    }
    derive(f);
    assert_in_range(f->want->spaces->rules.size, DNS_PROJECT_BYTES_MAX / 2, DNS_PROJECT_BYTES_MAX);
    assert_true(has(&f->want->spaces->rules, " chain n-a1a1a1a1-00-16 {"));
}

static void relay__a_full_host_admits_the_first_queries_of_a_network(void **state)
{
    (void)state;
    assert_true(dns_relay_admits(31, 8192));
    assert_false(dns_relay_admits(32, 8192));
    assert_true(dns_relay_admits(511, 8191));
    assert_false(dns_relay_admits(512, 512));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(want__nothing_without_ports_of_this_host, begin, end),
        cmocka_unit_test_setup_teardown(want__a_network_of_guests, begin, end),
        cmocka_unit_test_setup_teardown(want__rules_of_groups, begin, end),
        cmocka_unit_test_setup_teardown(want__open_ports_and_address_pairs, begin, end),
        cmocka_unit_test_setup_teardown(want__texts_of_users_stay_in_their_line, begin, end),
        cmocka_unit_test_setup_teardown(want__one_project_cannot_fill_the_rules_with_names, begin, end),
        cmocka_unit_test_setup_teardown(want__a_router, begin, end),
        cmocka_unit_test_setup_teardown(want__a_router_counts_under_labels, begin, end),
        cmocka_unit_test_setup_teardown(want__limits_of_a_policy, begin, end),
        cmocka_unit_test_setup_teardown(want__does_not_depend_on_the_order_of_records, begin, end),
        cmocka_unit_test(relay__a_full_host_admits_the_first_queries_of_a_network),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
