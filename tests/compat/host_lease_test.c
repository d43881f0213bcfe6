/* Fixed samples of the records in docs/design/fencing.md keep their meaning. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "compute/server/life/lease_private.h"
#include "compute/server/life/relocate.h"
#include "proto/balancer.pb-c.h"
#include "proto/network.pb-c.h"
#include "tests/lib/fake_world.h"

static void lease__of_a_fenced_host(void **state)
{
    static const uint8_t sample[] = "\x0a\x01h\x10\x01\x1a\x02\x02\x03\x20\x01\x2a\x01\x09\x30\x01\x38\x01";
    Rs__NovaLease *lease = rs__nova_lease__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_string_equal(lease->host, "h");
    assert_compare(lease->node, ==, 1);
    assert_compare(lease->n_witnesses, ==, 2);
    assert_compare(lease->witnesses[1], ==, 3);
    assert_true(lease->stopped);
    assert_true(lease->fenced);
    assert_compare(lease->n_expired, ==, 1);
    assert_compare(lease->expired[0], ==, 9);
    assert_true(lease->closed);
    rs__nova_lease__free_unpacked(lease, NULL);
}

static void lease__with_a_tight_gate(void **state)
{
    static const uint8_t sample[] = "\x0a\x01h\x10\x01\x40\x01";
    Rs__NovaLease *lease = rs__nova_lease__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_true(lease->tight);
    assert_false(lease->stopped);
    rs__nova_lease__free_unpacked(lease, NULL);
}

static void host__that_knows_leases(void **state)
{
    static const uint8_t sample[] = "\x78\x07\xc0\x01\x07\xc8\x01\x05\xd0\x01\x03";
    Rs__NovaHost *host = rs__nova_host__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(host->started_at, ==, 7);
    assert_compare(host->leases_at, ==, 7);
    assert_compare(host->drain_revision, ==, 5);
    assert_compare(host->drain_total, ==, 3);
    rs__nova_host__free_unpacked(host, NULL);
}

static void host__with_trouble_and_without_a_link(void **state)
{
    static const uint8_t trouble[] = "\xda\x01\x01t\xe0\x01\x07\xe8\x01\x08\xf0\x01\x09",
                         link[] = "\xaa\x01\x01p\xb2\x01\x01q\xb8\x01\x07",
                         brief[] = "\x22\x05\x82\x80\x80\x80\x08\x30\x01";
    Rs__NovaHost *host = rs__nova_host__unpack(NULL, sizeof trouble - 1, trouble);
    Rs__NeutronHost *network = rs__neutron_host__unpack(NULL, sizeof link - 1, link);
    Rs__NovaLeaseNote *note = rs__nova_lease_note__unpack(NULL, sizeof brief - 1, brief);

    (void)state;
    assert_compare(strcmp(host->trouble, "t"), ==, 0);
    assert_compare(host->trouble_at, ==, 7);
    assert_compare(host->leaves_at, ==, 8);
    assert_compare(host->leave_revision, ==, 9);
    assert_compare(network->n_links_down, ==, 1);
    assert_compare(strcmp(network->links_down[0], "p"), ==, 0);
    assert_compare(strcmp(network->links_unsteady[0], "q"), ==, 0);
    assert_compare(network->links_at, ==, 7);
    assert_true(note->brief);
    assert_compare(note->n_wards, ==, 1);
    assert_compare(note->wards[0], ==, (2 | LEASE_WARD_BRIEF));
    rs__nova_host__free_unpacked(host, NULL);
    rs__neutron_host__free_unpacked(network, NULL);
    rs__nova_lease_note__free_unpacked(note, NULL);
}

static void host__with_a_report_of_a_gateway(void **state)
{
    static const uint8_t sample[] = "\xd2\x01\x0b\x0a\x01n\x10\x05\x18\x01\x22\x02\x07\x09";
    Rs__NeutronHost *host = rs__neutron_host__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_int_equal(host->n_gateways, 1);
    const Rs__NeutronGatewayReport *report = host->gateways[0];
    assert_compare(strcmp(report->network_id, "n"), ==, 0);
    assert_compare(report->silence, ==, 5);
    assert_true(report->blocked);
    assert_compare(report->n_refutes, ==, 2);
    assert_compare(report->refutes[1], ==, 9);
    rs__neutron_host__free_unpacked(host, NULL);
}

static void handover__of_a_router_and_a_load_balancer(void **state)
{
    static const uint8_t host[] = "\xc0\x01\x09\xc8\x01\x01", router[] = "\x9a\x01\x01h",
                         lb[] = "\xe2\x01\x01h";
    Rs__NeutronHost *h = rs__neutron_host__unpack(NULL, sizeof host - 1, host);
    Rs__NeutronRouter *r = rs__neutron_router__unpack(NULL, sizeof router - 1, router);
    Rs__LbBalancer *b = rs__lb_balancer__unpack(NULL, sizeof lb - 1, lb);

    (void)state;
    assert_compare(h->released, ==, 9);
    assert_true(h->stopped);
    assert_compare(strcmp(r->leaves, "h"), ==, 0);
    assert_compare(strcmp(b->leaves, "h"), ==, 0);
    rs__neutron_host__free_unpacked(h, NULL);
    rs__neutron_router__free_unpacked(r, NULL);
    rs__lb_balancer__free_unpacked(b, NULL);
}

static void server__with_an_abandoned_part(void **state)
{
    static const uint8_t sample[] = "\xd2\x05\x01v";
    Rs__NovaServer *s = rs__nova_server__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_int_equal(s->n_abandoned, 1);
    assert_string_equal(s->abandoned[0], "v");
    rs__nova_server__free_unpacked(s, NULL);
}

static void put_auto_restart(void *arg)
{
    struct request *r = arg;

    r->made = control_put(world.process->control, SLICE("nova/gate/auto-restart"), SLICE(""), NULL) == 0;
    r->done = true;
}

static void auto_restart__is_on_by_an_empty_record(void **state)
{
    (void)state;
    prepare();
    assert_false(restart_is_on(&world.process->nova.rest.mirror));
    request(put_auto_restart, (struct request){0});
    sim_run_until(&world.sim, world.sim.now + NS_PER_S);
    assert_true(restart_is_on(&world.process->nova.rest.mirror));
    close_world();
}

static void load_sample(struct lease *l, struct slice sample)
{
    struct file *file;

    *l = (struct lease){.options = {.env = &world.process->env.env, .directory = "srv"}};
    assert_int_equal(env_open(l->options.env, "srv/host-lease", FILE_CREATE, &file), 0);
    assert_int_equal(file_write(file, sample.data, sample.size, 0), 0);
    file_close(file);
    arena_init(&l->arena, ARENA_LIMIT_DEFAULT);
    lease_note_load(l);
}

static void load_note(void *arg)
{
    static const char sample[] = "\x9d\xe0\x33\xef\x17\x4c\x02\x8c"
                                 "\x0a\x02\x02\x03\x12\x01\x04\x1a\x03"
                                 "b:1\x1a\x03"
                                 "c:1\x1a\x03"
                                 "d:1\x22\x01\x02\x28\x03";
    struct request *r = arg;
    struct lease l;

    load_sample(&l, slice_of(sample, sizeof sample - 1));
    assert_compare(l.stored.count, ==, 2);
    assert_compare(l.stored.witness[1], ==, 3);
    assert_compare(l.proposed.count, ==, 1);
    assert_compare(l.proposed.witness[0], ==, 4);
    assert_compare(l.ward_count, ==, 1);
    assert_compare(l.ward[0], ==, 2);
    assert_compare(l.crashes, ==, 3);
    assert_string_equal(l.found->addresses[2], "d:1");
    arena_done(&l.arena);
    r->made = r->done = true;
}

static void note__of_a_host_between_two_sets_of_witnesses(void **state)
{
    (void)state;
    prepare();
    request(load_note, (struct request){0});
    close_world();
}

static void load_brief_note(void *arg)
{
    struct request *r = arg;
    struct lease l;

    load_sample(&l, SLICE("\x88\x8d\x9f\xdb\x26\x2b\xbf\xb4\x22\x05\x82\x80\x80\x80\x08\x30\x01"));
    assert_true(l.found->brief);
    assert_compare(l.ward_count, ==, 1);
    assert_compare(l.ward[0], ==, 2);
    arena_done(&l.arena);
    r->made = r->done = true;
}

static void note__of_release_0_5_has_a_bit_in_its_wards(void **state)
{
    (void)state;
    prepare();
    request(load_brief_note, (struct request){0});
    close_world();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lease__of_a_fenced_host),
        cmocka_unit_test(lease__with_a_tight_gate),
        cmocka_unit_test(host__that_knows_leases),
        cmocka_unit_test(host__with_trouble_and_without_a_link),
        cmocka_unit_test(host__with_a_report_of_a_gateway),
        cmocka_unit_test(handover__of_a_router_and_a_load_balancer),
        cmocka_unit_test(server__with_an_abandoned_part),
        cmocka_unit_test(auto_restart__is_on_by_an_empty_record),
        cmocka_unit_test(note__of_a_host_between_two_sets_of_witnesses),
        cmocka_unit_test(note__of_release_0_5_has_a_bit_in_its_wards),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
