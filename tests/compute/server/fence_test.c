/* Hosts die and are cut off, on virtual time. At every step, a host that counts as fenced has a closed gate. */
#include <stdlib.h>

#include "base/log.h"
#include "base/rpc_private.h"
#include "compute/server/life/lease_private.h"
#include "compute/server/life/relocate.h"
#include "tests/lib/compare.h"
#include "tests/lib/fake_cluster.h"
#include "tests/lib/test.h"

enum { SEEDS = 4 };

static void forced_down(Rs__NovaHost *host)
{
    host->forced_down = true;
}

static void started_by_0_2(Rs__NovaHost *host)
{
    host->started_at++;
}

static void fence__holds_under_random_partitions(void **state)
{
    uint32_t verdicts = 0;

    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        open_cloud(3 + seed % 2, seed);
        for (int round = 0; round < 30; round++) {
            for (uint32_t a = 1; a <= STORE; a++)
                for (uint32_t b = 1; b <= STORE; b++)
                    net.cut[a][b] = rng_chance(&world.sim.rng, 1, 8);
            if (round % 4 < 2)
                isolate(1 + (uint32_t)round / 4 % hosts);
            pass(1 + (int)rng_below(&world.sim.rng, 35));
            for (uint32_t n = 1; n <= hosts; n++)
                verdicts += is_fenced(n);
        }
        heal();
        pass_connected(10);
        close_cloud(state);
    }
    assert_compare(verdicts, >=, SEEDS);
}

static void fence__holds_when_nodes_restart_in_partitions(void **state)
{
    uint32_t verdicts = 0;

    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        open_cloud(3 + seed % 2, seed);
        for (int round = 0; round < 8; round++) {
            uint32_t lost = 1 + (uint32_t)rng_below(&world.sim.rng, hosts), witness = 1 + lost % hosts;
            isolate(lost);
            pass(15 + (int)rng_below(&world.sim.rng, 12));
            if (rng_chance(&world.sim.rng, 1, 2))
                cut(witness, STORE);
            crash_node(witness);
            start_slowly(witness);
            net.cut[lost][witness] = net.cut[witness][lost] = false;
            pass(1 + (int)rng_below(&world.sim.rng, 30));
            verdicts += is_fenced(lost);
            net_sim_heal(&net);
            nodes[witness].waits = false;
            pass(LEASE_STABLE_S + 10);
            pass_connected(1);
        }
        close_cloud(state);
    }
    assert_compare(verdicts, >=, SEEDS);
}

/* A switch reboots, and its ports return one by one. */
static void fence__not_a_host_that_returns_within_a_lease_of_the_others(void **state)
{
    for (uint32_t seed = 1; seed <= 3 * SEEDS; seed++) {
        open_cloud(3 + seed % 2, seed);
        for (uint32_t n = 1; n <= STORE; n++)
            isolate(n);
        pass(LEASE_OUTAGE_S + (int)rng_below(&world.sim.rng, 80));
        net_sim_heal(&net);
        isolate(1 + seed % hosts);
        pass(1 + (int)rng_below(&world.sim.rng, LEASE_S - LEASE_RENEW_S));
        net_sim_heal(&net);
        for (int s = 0; s < 30; s++) {
            for (uint32_t n = 1; n <= hosts; n++)
                assert_false(is_fenced(n));
            pass(1);
        }
        pass_connected(5);
        close_cloud(state);
    }
}

static void fence__a_host_that_stays_off_after_a_power_cut(void)
{
    isolate(1);
    for (uint32_t n = 1; n <= 3; n++)
        crash_node(n);
    start_node(2);
    start_node(3);
    pass(LEASE_BOOT_S - 5);
    assert_false(is_fenced(1));
    pass(10);
    assert_true(is_fenced(1));
}

static void fence__a_power_cut_after_an_orderly_restart(void **state)
{
    for (int through_0_2 = 0; through_0_2 < 2; through_0_2++) {
        open_cloud(3, 1);
        stop_node(2);
        if (through_0_2)
            edit_host("host2", started_by_0_2);
        start_node(2);
        const Rs__NovaLeaseNote *note = nodes[2].lease->found;
        assert_true(note->brief);
        assert_compare(note->n_wards, ==, 2);
        pass(10);
        isolate(1);
        for (uint32_t n = 1; n <= 3; n++)
            crash_node(n);
        start_node(2);
        start_node(3);
        pass(LEASE_BOOT_S + 5);
        assert_int_equal(is_fenced(1), !through_0_2);
        close_cloud(state);
    }
}

/* pass() fails if the host counts as fenced while its gate is open. */
static void fence__a_long_promise_outlasts_the_witness(void)
{
    pass(LEASE_STOPPED_S);
    cut(1, STORE);
    stop_node(1);
    for (uint32_t n = 2; n <= 3; n++) {
        crash_node(n);
        start_node(n);
    }
    pass_connected(LEASE_STOPPED_S - 30);
    pass(60);
    assert_true(is_fenced(1));
}

static void rewrite_lease_task(void *arg)
{
    struct request *r = arg;
    struct arena arena;
    struct txn txn;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &nova()->rest.mirror, &arena);
    Rs__NovaLease *lease = txn_edit(&txn, HOST_LEASE, r->id);
    lease->tight = false;
    txn_set(&txn, HOST_LEASE, r->id, &lease->base);
    r->made = txn_commit(&txn) == 0;
    r->done = true;
    arena_done(&arena);
}

/* Writes of a host whose gate is not tight. */
static void rewrite_lease(uint32_t n, int times)
{
    while (times--) {
        pass(LEASE_RENEW_S + 1);
        request(rewrite_lease_task, (struct request){.id = nodes[n].name});
    }
    pass(LEASE_RENEW_S + 1);
}

static void fence__a_long_promise_outlasts_writes_behind_an_open_gate(void)
{
    pass(LEASE_STOPPED_S);
    cut(1, STORE);
    stop_node(1);
    rewrite_lease(1, 4);
    for (uint32_t n = 2; n <= 3; n++) {
        crash_node(n);
        start_node(n);
    }
    rewrite_lease(1, 2);
    pass_connected(LEASE_STOPPED_S - 70);
    pass(90);
    assert_true(is_fenced(1));
}

/* The host names a returned witness by two writes in a row, and the witness must count both. */
static void fence__soon_after_a_witness_has_inherited_a_long_promise(void **state)
{
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        open_cloud(3, seed);
        cut(1, STORE);
        stop_node(1);
        stop_node(3);
        heal();
        start_node(1);
        pass(20 + (int)seed);
        start_node(3);
        pass(2);
        assert_int_equal(LEASE_OF(host_lease(&nova()->rest.mirror, "host2"))->n_witnesses, 2);
        isolate(2);
        pass(LEASE_S + 10);
        assert_true(is_fenced(2));
        close_cloud(state);
    }
}

/* Each restart of a witness within five minutes of the last would otherwise inherit the promise anew. */
static void fence__a_long_promise_ends_when_its_host_is_back(void)
{
    cut(1, STORE);
    stop_node(1);
    heal();
    start_node(1);
    pass_connected(30);
    crash_node(1);
    for (uint32_t n = 2; n <= 3; n++) {
        crash_node(n);
        start_node(n);
    }
    pass(LEASE_BOOT_S + 10);
    assert_true(is_fenced(1));
}

static void fence__a_start_may_take_five_minutes(void)
{
    crash_node(1);
    start_slowly(1);
    pass_connected(LEASE_STOPPED_S - 30);
    nodes[1].waits = false;
    pass_connected(60);
    crash_node(1);
    start_slowly(1);
    pass(LEASE_STOPPED_S + 5);
    assert_true(is_fenced(1));
}

static void fence__not_for_restarts_while_the_store_is_down(void **state)
{
    for (uint32_t restarted = 1; restarted <= 3; restarted++) {
        open_cloud(3, restarted);
        isolate(STORE);
        for (uint32_t n = 1; n <= restarted; n++) {
            (n == 2 ? stop_node : crash_node)(n);
            start_slowly(n);
        }
        pass_connected(LEASE_STOPPED_S + 60);
        net_sim_heal(&net);
        for (uint32_t n = 1; n <= restarted; n++)
            nodes[n].waits = false;
        pass_connected(60);
        assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
        close_cloud(state);
    }
}

static void fence__a_crash_loop_until_a_process_lasts(void)
{
    pass(LEASE_STABLE_S);
    for (int crash = 0; crash <= LEASE_CRASHES_MAX; crash++) {
        pass_connected(5);
        crash_node(1);
        start_node(1);
    }
    for (int crash = 0; crash < 5; crash++) {
        pass(5);
        crash_node(1);
        start_node(1);
    }
    assert_true(is_fenced(1));
    pass(LEASE_STABLE_S + 2);
    pass_connected(30);
}

static void fence__stays_until_the_host_has_cleaned_up(void)
{
    isolate(1);
    pass(30);
    fake.links_stay = true;
    heal();
    assert_true(is_fenced(1));
    fake.links_stay = false;
    pass(2);
    pass_connected(10);
}

static void fence__a_host_that_stops_with_its_guests_closes_its_gate(void)
{
    nodes[2].process->nova.host.keep = false;
    stop_node(2);
    assert_true(!is_open(2) && host_gate_is_closed(&nova()->rest.mirror, "host2"));
    start_node(2);
    pass(2);
    pass_connected(30);
    assert_false(host_gate_is_closed(&nova()->rest.mirror, "host2"));
}

/* A node that has lost its compute role answers a plea with -ENOSYS. */
static void fence__a_witness_without_the_call_does_not_vouch(void)
{
    cut(1, STORE);
    for (uint32_t n = 2; n <= 3; n++)
        nodes[n].rpc->methods[METHOD_HOST_VOUCH].handler = NULL;
    pass(LEASE_S + 10);
    assert_true(is_fenced(1) && !is_open(1));
}

static void fence__not_for_an_outage_of_the_store(void)
{
    isolate(STORE);
    pass_connected(120);
    stop_node(3);
    pass_connected(120);
    net_sim_heal(&net);
    start_node(3);
    pass_connected(60);
    cut(1, STORE);
    pass_connected(120);
}

static void fence__a_stopped_node_has_five_minutes(void)
{
    stop_node(1);
    pass_connected(LEASE_STOPPED_S - 10);
    start_node(1);
    pass_connected(30);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
    stop_node(1);
    pass(LEASE_STOPPED_S + 10);
    assert_true(is_fenced(1));
    start_node(1);
    pass(2);
    pass_connected(30);
}

static void fence__a_start_that_fails_keeps_the_lease_of_a_stop(void)
{
    stop_node(1);
    fake.hypervisor_failure = -E_UNAVAILABLE;
    start_node(1);
    pass_connected(LEASE_STOPPED_S - 10);
    pass(LEASE_S);
    assert_true(is_fenced(1));
}

static void fence__not_a_host_that_was_forced_down_before_it_had_a_lease(void **state)
{
    open_cloud(2, 1);
    edit_host("host1", forced_down);
    start_node(++hosts);
    pass_connected(60);
    close_cloud(state);
}

static void fence__never_with_fewer_than_three_hosts(void **state)
{
    for (uint32_t count = 1; count < 3; count++) {
        open_cloud(count, 1);
        isolate(1);
        pass_connected(100);
        close_cloud(state);
    }
}

static void fence__not_by_a_lease_that_an_older_release_left(void)
{
    isolate(1);
    edit_host("host1", started_by_0_2);
    pass(100);
    assert_false(is_fenced(1));
}

static void fence__not_the_last_host_when_its_witness_stops(void)
{
    isolate(2);
    pass(30);
    stop_node(3);
    isolate(STORE);
    pass(60);
    assert_true(is_open(1));
}

/* As host1's network agent sees it, whose last probe was answered so long ago. */
static enum gate_state gate_of(uint32_t n, int seconds)
{
    struct nova *first = &nodes[1].process->nova;

    return fake.gate_of(first, nodes[n].name, env_now(first->options.env) - seconds * NS_PER_S);
}

static void fence__routers_without_a_node_wait_for_the_gate(void **state)
{
    open_cloud(4, 1);
    cut(2, STORE);
    pass(30);
    assert_int_equal(gate_of(2, 0), GATE_ATTENDED);
    heal();
    stop_node(2);
    assert_int_equal(gate_of(2, 3), GATE_UNATTENDED);
    start_node(2);
    assert_int_equal(gate_of(2, 0), GATE_ATTENDED);
    crash_node(2);
    pass(12);
    assert_int_equal(gate_of(2, 12), GATE_ATTENDED);
    assert_int_equal(gate_of(2, 3), GATE_UNATTENDED);
    pass(LEASE_S);
    assert_int_equal(gate_of(2, 3), GATE_CLOSED);
    close_cloud(state);
}

static void evacuate__waits_for_the_fence_of_a_host_that_is_forced_down(void)
{
    edit_host("host1", forced_down);
    request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_EVACUATE, .edit = moves});
    pass(10);
    assert_string_equal(server(SERVER_ID(1))->host, "host1");
    const char *why = restart_obstacle(nova(), server(SERVER_ID(1)), NULL);
    assert_true(why && strstr(why, "its evacuation waits"));
    pass(20);
    assert_string_not_equal(server(SERVER_ID(1))->host, "host1");
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
}

static void disabled(Rs__NovaHost *host)
{
    host->disabled = true;
}

static void on_host1(Rs__NovaServer *s)
{
    s->host_wanted = "host1";
}

static void to_any_host(Rs__NovaServer *s)
{
    s->step = 0;
}

static void evacuate__waits_for_a_stopped_node_only_if_no_other_fits(void **state)
{
    for (uint32_t round = 0; round < 4; round++) {
        uint32_t stopped = 2 + round % 2, other = 5 - stopped;
        bool only = round >= 2;

        open_cloud(3, 1);
        isolate(1);
        pass(30);
        if (only)
            edit_host(nodes[other].name, disabled);
        stop_node(stopped);
        request(ask, (struct request){
                         .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_EVACUATE, .edit = to_any_host});
        pass(10);
        start_node(stopped);
        pass(10);
        assert_string_equal(server(SERVER_ID(1))->host, nodes[only ? stopped : other].name);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        close_cloud(state);
    }
}

/* Host 1 returns, and stays fenced for longer than a job is tried. */
static void return_fenced(void)
{
    fake.links_stay = true;
    net_sim_heal(&net);
    pass(200);
    assert_true(is_fenced(1));
}

static void fenced__a_job_keeps_its_tries(void)
{
    isolate(1);
    pass(30);
    request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_START});
    return_fenced();
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
    fake.broken = "host1";
    fake.links_stay = false;
    pass(2);
    fake.broken = NULL;
    pass(5);
    assert_string_equal(server(SERVER_ID(1))->host, "host1");
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 2);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
}

static void fenced__neither_a_build_nor_a_detach_boots_a_guest(void)
{
    isolate(1);
    request(create, (struct request){.id = SERVER_ID(2), .edit = on_host1});
    pass(30);
    request(ask, (struct request){.id = SERVER_ID(1), .edit = leaves});
    pass(5);
    return_fenced();
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
    assert_string_equal(server(SERVER_ID(2))->host, "host1");
    assert_null(fake_find(FAKE_GUEST, SERVER_ID(2)));
    fake.links_stay = false;
    pass(5);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_state(SERVER_ID(2), "active", GUEST_RUNNING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fence__holds_under_random_partitions),
        cmocka_unit_test(fence__holds_when_nodes_restart_in_partitions),
        cmocka_unit_test(fence__not_a_host_that_returns_within_a_lease_of_the_others),
        CLOUD_CASE(fence__a_host_that_stays_off_after_a_power_cut),
        cmocka_unit_test(fence__a_power_cut_after_an_orderly_restart),
        CLOUD_CASE(fence__a_long_promise_outlasts_the_witness),
        CLOUD_CASE(fence__a_long_promise_outlasts_writes_behind_an_open_gate),
        cmocka_unit_test(fence__soon_after_a_witness_has_inherited_a_long_promise),
        CLOUD_CASE(fence__a_long_promise_ends_when_its_host_is_back),
        CLOUD_CASE(fence__a_start_may_take_five_minutes),
        cmocka_unit_test(fence__not_for_restarts_while_the_store_is_down),
        CLOUD_CASE(fence__a_crash_loop_until_a_process_lasts),
        CLOUD_CASE(fence__stays_until_the_host_has_cleaned_up),
        CLOUD_CASE(fence__a_host_that_stops_with_its_guests_closes_its_gate),
        CLOUD_CASE(fence__a_witness_without_the_call_does_not_vouch),
        CLOUD_CASE(fence__not_for_an_outage_of_the_store),
        CLOUD_CASE(fence__a_stopped_node_has_five_minutes),
        CLOUD_CASE(fence__a_start_that_fails_keeps_the_lease_of_a_stop),
        cmocka_unit_test(fence__not_a_host_that_was_forced_down_before_it_had_a_lease),
        cmocka_unit_test(fence__never_with_fewer_than_three_hosts),
        CLOUD_CASE(fence__not_by_a_lease_that_an_older_release_left),
        CLOUD_CASE(fence__not_the_last_host_when_its_witness_stops),
        cmocka_unit_test(fence__routers_without_a_node_wait_for_the_gate),
        cmocka_unit_test(evacuate__waits_for_a_stopped_node_only_if_no_other_fits),
        CLOUD_CASE(fenced__a_job_keeps_its_tries),
        CLOUD_CASE(fenced__neither_a_build_nor_a_detach_boots_a_guest),
        CLOUD_CASE(evacuate__waits_for_the_fence_of_a_host_that_is_forced_down),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
