/* Servers leave a host that is drained or reboots, and are spread again, on virtual time. */
#include "base/log.h"
#include "compute/server/host_shutdown.h"
#include "compute/server/life/relocate.h"
#include "tests/lib/compare.h"
#include "tests/lib/fake_servers.h"
#include "tests/lib/test.h"

/* --- Drain. --- */

static void toggle_drain(void *arg)
{
    struct request *r = arg;

    r->made = nova_set_drain(nova(), "host1", !host_is_draining(&nova()->rest.mirror, "host1"), NULL) == 0;
    r->done = true;
}

static void drain__moves_what_it_can_and_is_undone(void)
{
    request(make_group, (struct request){.id = "affinity"});
    add_server(SERVER_ID(2), together);
    add_server(SERVER_ID(3), together);
    add_server(SERVER_ID(4), on_host1);
    request(ask, (struct request){.id = SERVER_ID(3), .job = RS__NOVA_JOB__NOVA_STOP});
    request(ask, (struct request){.id = SERVER_ID(4), .job = RS__NOVA_JOB__NOVA_SUSPEND});
    request(toggle_drain, (struct request){0});
    pass(20);
    assert_reported("\"total\": 4, \"left\": 1, \"moving\": false");
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
    assert_int_equal(node_of(SERVER_ID(2)), node_of(SERVER_ID(3)));
    assert_state(SERVER_ID(3), "stopped", GUEST_OFF);
    add_server(SERVER_ID(5), on_host1);
    assert_int_equal(used_by("host1"), flavor.ram);
    request(toggle_drain, (struct request){0});
    add_server(SERVER_ID(6), on_host1);
    pass(10);
    assert_int_equal(node_of(SERVER_ID(6)), 1);
}

static void drain__gives_up_on_a_server_until_it_is_begun_anew(void **state)
{
    open_cloud(2, 1);
    fake.slow = true;
    request(toggle_drain, (struct request){0});
    for (int i = 0; i < 4; i++) {
        pass(3);
        fake.move = FAKE_STAYS;
    }
    fake.slow = false;
    pass(5);
    assert_reported("failed twice");
    request(toggle_drain, (struct request){0});
    request(toggle_drain, (struct request){0});
    pass(5);
    assert_int_equal(node_of(SERVER_ID(1)), 2);
    close_cloud(state);
}

static void drain__goes_on_by_restarts_when_the_host_fails(void)
{
    isolate(1);
    request(toggle_drain, (struct request){0});
    pass(30);
    request(turn_on, (struct request){0});
    assert_reported("\"moving\": true, \"blocked\": []");
    pass(10);
    assert_reported("\"total\": 1, \"left\": 0");
}

static void drain__an_emptied_host_gives_up_its_routers_when_it_stops(void)
{
    request(toggle_drain, (struct request){0});
    pass(20);
    stop_node(1);
    assert_true(!is_open(1) && host_gate_is_closed(&nova()->rest.mirror, "host1"));
    start_node(1);
    pass_connected(10);
}

/* --- Reboots. --- */

static struct nova *host_nova(uint32_t n)
{
    return &nodes[n].process->nova;
}

static void leave(uint32_t n)
{
    for (int s = 0; nova_host_leave(host_nova(n), 0); s++) {
        assert_in_range(s, 0, 60);
        pass(1);
    }
}

static void leave__moves_running_servers_and_ends_with_the_next_start(void)
{
    add_server(SERVER_ID(2), on_host1);
    add_server(SERVER_ID(3), on_host1);
    request(ask, (struct request){.id = SERVER_ID(3), .job = RS__NOVA_JOB__NOVA_STOP});
    leave(1);
    assert_compare(node_of(SERVER_ID(1)), !=, 1);
    assert_compare(node_of(SERVER_ID(2)), !=, 1);
    assert_compare(node_of(SERVER_ID(3)), ==, 1);
    stop_node(1);
    start_node(1);
    add_server(SERVER_ID(4), on_host1);
    pass(20);
    assert_int_equal(node_of(SERVER_ID(4)), 1);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
}

static void leave__gives_up_when_all_hosts_leave(void)
{
    nova_host_leave(host_nova(2), 0);
    nova_host_leave(host_nova(3), 0);
    pass(2);
    leave(1);
    assert_int_equal(node_of(SERVER_ID(1)), 1);
}

static void leave__gives_up_when_the_others_go_off_during_a_migration(void)
{
    fake.slow = true;
    nova_host_leave(host_nova(1), 0);
    pass(4);
    assert_int_equal(server(SERVER_ID(1))->job, RS__NOVA_JOB__NOVA_MIGRATE_LIVE);
    isolate(1);
    leave(1);
}

static int spread_result;
static void spread_once(void *arg)
{
    struct request *r = arg;
    struct error err = {0};
    json_t *move;

    spread_result = nova_spread(nova(), &move, &err);
    spread_result = move ? -EINPROGRESS : spread_result;
    json_decref(move);
    r->made = r->done = true;
}

static uint32_t spread(void)
{
    uint32_t moves = 0;

    for (int s = 0; s == 0 || spread_result; s++) {
        assert_in_range(s, 0, 100);
        request(spread_once, (struct request){0});
        moves += spread_result == -EINPROGRESS;
        pass(1);
    }
    return moves;
}

static void spread__evens_out_the_hosts_with_the_fewest_moves(void)
{
    static const char *const ids[] = {SERVER_ID(2), SERVER_ID(3), SERVER_ID(4), SERVER_ID(5), SERVER_ID(6)};

    edit_host("host2", toggle_disabled);
    edit_host("host3", toggle_disabled);
    for (size_t i = 0; i < REST_COUNT(ids); i++)
        add_server(ids[i], NULL);
    assert_int_equal(spread(), 0);
    edit_host("host2", toggle_disabled);
    edit_host("host3", toggle_disabled);
    assert_int_equal(spread(), 4);
    for (uint32_t n = 1; n <= 3; n++)
        assert_int_equal(used_by(nodes[n].name), 2 * flavor.ram);
    assert_int_equal(spread(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_CASE(drain__moves_what_it_can_and_is_undone),
        cmocka_unit_test(drain__gives_up_on_a_server_until_it_is_begun_anew),
        CLOUD_CASE(drain__goes_on_by_restarts_when_the_host_fails),
        CLOUD_CASE(drain__an_emptied_host_gives_up_its_routers_when_it_stops),
        CLOUD_CASE(leave__moves_running_servers_and_ends_with_the_next_start),
        CLOUD_CASE(leave__gives_up_when_all_hosts_leave),
        CLOUD_CASE(leave__gives_up_when_the_others_go_off_during_a_migration),
        CLOUD_CASE(spread__evens_out_the_hosts_with_the_fewest_moves),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
