/* What becomes of servers whose hosts or guests die, on virtual time. */
#include <stdlib.h>

#include "base/log.h"
#include "compute/server/host_shutdown.h"
#include "compute/server/life/relocate.h"
#include "compute/server/state.h"
#include "compute/server/reach.h"
#include "tests/lib/compare.h"
#include "tests/lib/fake_servers.h"
#include "tests/lib/test.h"

static void both_leave(Rs__NovaServer *s)
{
    leaves(s);
    s->nics[1]->state = RS__NOVA_PART_STATE__NOVA_LEAVING;
}

/* --- Without the host. --- */

static void delete__completes_and_the_host_cleans_up(void **state)
{
    char why[SERVER_WHY_MAX];

    for (uint32_t count = 2; count <= 3; count++) {
        open_cloud(count, 1);
        isolate(1);
        fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
        request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE});
        pass(10);
        assert_false(server_lets(server(SERVER_ID(1)), ACT_EVACUATE, true, why));
        pass(count == 3 ? LEASE_S : SERVER_DEAD_S);
        assert_null(server(SERVER_ID(1)));
        heal();
        assert_nothing_left();
        close_cloud(state);
    }
}

static void cannot_start(Rs__NovaHost *host)
{
    host->trouble = "libvirtd does not start";
    host->trouble_at++;
}

static void delete__completes_although_the_host_reports_trouble(void **state)
{
    open_cloud(2, 1);
    isolate(1);
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
    request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE});
    for (int s = 0; s <= SERVER_DEAD_S; s += SERVER_ALIVE_S) {
        edit_host("host1", cannot_start);
        pass(SERVER_ALIVE_S);
    }
    assert_null(server(SERVER_ID(1)));
    heal();
    close_cloud(state);
}

static void detach__completes_and_the_guest_starts_without_them(void **state)
{
    open_cloud(2, 1);
    isolate(1);
    request(ask, (struct request){.id = SERVER_ID(1), .edit = both_leave});
    pass(SERVER_DEAD_S + 5);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "available");
    assert_string_equal(fake_find(FAKE_PORT, "port1")->of, "");
    heal();
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->exports, 2);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->nics, 1);
    close_cloud(state);
}

static void detach__a_later_request_does_not_keep_the_guest(void **state)
{
    open_cloud(2, 1);
    isolate(1);
    request(ask, (struct request){.id = SERVER_ID(1), .edit = both_leave});
    pass(SERVER_DEAD_S + 5);
    request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_PAUSE});
    heal();
    assert_state(SERVER_ID(1), "paused", GUEST_PAUSED);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->exports, 2);
    assert_int_equal(server(SERVER_ID(1))->n_abandoned, 0);
    close_cloud(state);
}

/* --- Automatic restart. --- */

static void on_host2(Rs__NovaServer *s)
{
    s->host_wanted = "host2";
}

static void opted_out(Rs__NovaServer *s)
{
    static Rs__RestPair pair = RS__REST_PAIR__INIT, *pairs[] = {&pair};

    pair.name = "HA_Enabled";
    pair.value = " False ";
    s->metadata = pairs;
    s->n_metadata = 1;
    on_host1(s);
}

static void apart(Rs__NovaServer *s)
{
    s->group_id = "anti-affinity";
}

static void restart__within_30_s_and_three_times_at_most(void)
{
    request(turn_on, (struct request){0});
    for (int time = 0; time <= RESTART_TIMES_MAX; time++) {
        uint32_t was = node_of(SERVER_ID(1));
        heal();
        isolate(was);
        pass(30);
        assert_int_equal(node_of(SERVER_ID(1)) == was, time == RESTART_TIMES_MAX);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        assert_string_equal(fake_find(FAKE_PORT, "port0")->host, server(SERVER_ID(1))->host);
    }
    assert_reported("three times");
}

static void restart__also_when_the_next_host_fails_as_the_last_returns(void **state)
{
    for (int in_order = 0; in_order < 2; in_order++) {
        open_cloud(3, 1);
        request(turn_on, (struct request){0});
        (in_order ? stop_node : crash_node)(2);
        pass(60);
        isolate(1);
        start_node(2);
        pass(29);
        assert_int_not_equal(node_of(SERVER_ID(1)), 1);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        close_cloud(state);
    }
}

/* Two of three machines take the control store with them. */
static void restart__also_when_the_new_host_fails_before_the_old_returns(void)
{
    request(turn_on, (struct request){0});
    crash_node(1);
    pass(25);
    uint32_t second = node_of(SERVER_ID(1));
    assert_int_not_equal(second, 1);
    crash_node(second);
    isolate(STORE);
    pass(60);
    net_sim_heal(&net);
    start_node(1);
    pass(30);
    assert_int_not_equal(node_of(SERVER_ID(1)), second);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
}

static const char *status_of_migration(const char *id)
{
    return MIGRATION_OF(mirror_owned(&nova()->rest.mirror, MIGRATION, id, NULL))->status;
}

static void restart__its_migration_ends_with_a_failure_or_a_deletion(void **state)
{
    for (int deleted = 0; deleted < 2; deleted++) {
        open_cloud(3, 1);
        request(turn_on, (struct request){0});
        edit_host("host3", toggle_disabled);
        fake.broken = "host2";
        isolate(1);
        for (int s = 0; s < 30 && node_of(SERVER_ID(1)) == 1; s++)
            pass(1);
        assert_string_equal(status_of_migration(SERVER_ID(1)), "pre-migrating");
        if (deleted)
            request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE});
        pass(deleted ? 10 : 600);
        assert_string_equal(status_of_migration(SERVER_ID(1)), deleted ? "cancelled" : "error");
        if (!deleted)
            assert_reported("it did not start again: no guest starts here");
        close_cloud(state);
    }
}

static void restart__is_reported_when_it_fails_and_not_when_it_is_slow(void **state)
{
    for (int fails = 0; fails < 2; fails++) {
        open_cloud(3, 1);
        request(turn_on, (struct request){0});
        edit_host("host3", toggle_disabled);
        fake.broken = fails ? "host2" : NULL;
        fake.start_s = fails ? 0 : 400;
        isolate(1);
        pass(fails ? 40 : 300);
        assert_int_equal(server(SERVER_ID(1))->job, RS__NOVA_JOB__NOVA_EVACUATE);
        struct arena arena;
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        assert_int_equal(crash_obstacle(nova(), server(SERVER_ID(1)), &arena) != NULL, fails);
        arena_done(&arena);
        pass(60);
        assert_reported(fails ? "not started again yet: no guest starts here" : "not started again yet");
        fake.broken = NULL;
        pass(100);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        close_cloud(state);
    }
}

static void restart__goes_on_to_a_host_that_can_start_it(void **state)
{
    for (uint32_t broken = 2; broken <= 3; broken++) {
        open_cloud(3, 1);
        request(turn_on, (struct request){0});
        fake.broken = nodes[broken].name;
        isolate(1);
        pass(60);
        assert_int_equal(node_of(SERVER_ID(1)), 5 - broken);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        assert_compare(used_by(nodes[broken].name), ==, 0);
        assert_compare(server(SERVER_ID(1))->n_tried_hosts, ==, 0);
        close_cloud(state);
    }
}

static void restart__passes_over_a_host_whose_node_has_stopped(void **state)
{
    for (uint32_t stopped = 2; stopped <= 3; stopped++) {
        open_cloud(4, 1);
        request(turn_on, (struct request){0});
        edit_host("host4", toggle_disabled);
        stop_node(stopped);
        isolate(1);
        pass(30);
        assert_int_equal(node_of(SERVER_ID(1)), 5 - stopped);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        close_cloud(state);
    }
}

static void restart__a_second_try_keeps_the_group_and_fails_visibly(void **state)
{
    Rs__NovaFault fault = RS__NOVA_FAULT__INIT;
    struct arena arena;

    open_cloud(3, 1);
    request(make_group, (struct request){.id = "affinity"});
    add_server(SERVER_ID(2), together);
    add_server(SERVER_ID(3), together);
    Rs__NovaServer s = *server(SERVER_ID(2));
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_null(relocate_obstacle(nova(), &s, RS__NOVA_JOB__NOVA_EVACUATE, &arena));
    char *tried[] = {"host1"};
    s.tried_hosts = tried;
    s.n_tried_hosts = 1;
    /* What an earlier job has tried holds no new one back. */
    assert_null(relocate_obstacle(nova(), &s, RS__NOVA_JOB__NOVA_EVACUATE, &arena));
    s.job = RS__NOVA_JOB__NOVA_EVACUATE;
    const struct schedule second_try = {.mirror = &nova()->rest.mirror,
                                        .server = &s,
                                        .flavor = s.flavor,
                                        .now_us = env_wall(nova()->options.env) / NS_PER_US,
                                        .arena = &arena};
    const char *why = NULL;
    assert_null(schedule_choose(&second_try, &why));
    assert_non_null(strstr(why, "server group"));
    arena_done(&arena);
    life_settle(&s, -ENOSPC, "No valid host was found.", &fault, 1);
    assert_string_equal(s.vm_state, "error");
    close_cloud(state);
}

static void restart__of_an_unfinished_build_rewrites_the_lease(void)
{
    isolate(2);
    request(create, (struct request){.id = SERVER_ID(2), .edit = on_host2});
    pass(30);
    assert_true(is_fenced(2));
    assert_compare(node_of(SERVER_ID(2)), ==, 2);
    uint64_t revision = host_lease(&nova()->rest.mirror, "host2")->mod_revision;
    request(turn_on, (struct request){0});
    pass(5);
    assert_compare(host_lease(&nova()->rest.mirror, "host2")->mod_revision, >, revision);
}

static void restart__keeps_groups_and_wishes(void)
{
    request(make_group, (struct request){.id = "affinity"});
    request(make_group, (struct request){.id = "anti-affinity"});
    add_server(SERVER_ID(2), opted_out);
    add_server(SERVER_ID(3), together);
    add_server(SERVER_ID(4), together);
    add_server(SERVER_ID(5), apart);
    add_server(SERVER_ID(6), apart);
    add_server(SERVER_ID(7), apart);
    isolate(1);
    request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_STOP});
    pass(40);
    assert_reported("automatic restart is off");
    request(turn_on, (struct request){0});
    pass(5);
    assert_state(SERVER_ID(1), "stopped", GUEST_OFF);
    assert_int_equal(node_of(SERVER_ID(3)), node_of(SERVER_ID(4)));
    assert_int_equal(used_by("host1"), 2 * flavor.ram);
    assert_reported("opted out");
    assert_reported("'server group'");
}

static void restart__waits_for_room(void)
{
    request(turn_on, (struct request){0});
    edit_host("host3", toggle_disabled);
    flavor.ram = 3800;
    add_server(SERVER_ID(2), on_host2);
    assert_reported("\"shortfall_mib\": 512");
    isolate(1);
    pass(40);
    assert_reported("'resources'");
    edit_host("host3", toggle_disabled);
    pass(5);
    assert_int_equal(node_of(SERVER_ID(1)), 3);
}

static void restart__an_affinity_group_needs_room_for_all(void)
{
    request(turn_on, (struct request){0});
    request(make_group, (struct request){.id = "affinity"});
    edit_host("host3", toggle_disabled);
    flavor.ram = 1500;
    add_server(SERVER_ID(2), together);
    add_server(SERVER_ID(3), together);
    add_server(SERVER_ID(4), on_host2);
    isolate(1);
    pass(30);
    edit_host("host3", toggle_disabled);
    pass(5);
    assert_compare(node_of(SERVER_ID(2)), ==, 3);
    assert_compare(node_of(SERVER_ID(3)), ==, 3);
}

static void restart__not_when_half_of_the_hosts_fail(void **state)
{
    open_cloud(4, 1);
    add_server(SERVER_ID(2), on_host2);
    isolate(1);
    isolate(2);
    pass(30);
    request(turn_on, (struct request){0});
    pass(10);
    assert_reported("half of the hosts");
    assert_compare(node_of(SERVER_ID(1)), ==, 1);
    assert_compare(node_of(SERVER_ID(2)), ==, 2);
    close_cloud(state);
}

static void restart__whichever_end_of_a_migration_dies(void **state)
{
    for (uint32_t dead = 1; dead <= 2; dead++) {
        open_cloud(3, 1);
        request(turn_on, (struct request){0});
        edit_host("host3", toggle_disabled);
        isolate(dead);
        request(ask,
                (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_MIGRATE_LIVE, .edit = moves});
        pass(30);
        assert_int_equal(server(SERVER_ID(1))->job, RS__NOVA_JOB__NOVA_NOTHING);
        assert_int_equal(node_of(SERVER_ID(1)), 3 - dead);
        assert_int_equal(used_by(nodes[dead].name), 0);
        close_cloud(state);
    }
}

/* --- Guests that end by themselves. --- */

static uint32_t count_actions(const char *id, const char *name)
{
    uint32_t count = 0;

    for (const struct mirror_record *r = NULL; (r = mirror_owned(&nova()->rest.mirror, ACTION, id, r));)
        count += strcmp(MIRROR_MESSAGE(r, Rs__NovaAction)->action, name) == 0;
    return count;
}

/* --- A host on which no guest starts. --- */

static void assert_runs_elsewhere(void)
{
    assert_int_not_equal(node_of(SERVER_ID(1)), 1);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_string_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->host, server(SERVER_ID(1))->host);
    assert_string_equal(fake_find(FAKE_PORT, "port0")->host, server(SERVER_ID(1))->host);
    assert_int_equal(used_by("host1"), 0);
    assert_int_equal(used_by("host2") + used_by("host3"), flavor.ram);
    assert_int_equal(server(SERVER_ID(1))->n_tried_hosts, 0);
}

static void run_job(const char *id, Rs__NovaJob job, void (*edit)(Rs__NovaServer *s))
{
    request(ask, (struct request){.id = id, .job = job, .edit = edit});
    settle(id);
}

static void hard(Rs__NovaServer *s)
{
    s->hard = true;
}

static void start__goes_on_to_another_host(void **state)
{
    enum { STARTED, REBOOTED, CRASHED, POWER_CUT, WAYS };

    for (int way = 0; way < WAYS; way++) {
        open_cloud(3, 1);
        fake.broken = "host1";
        if (way == STARTED) {
            run_job(SERVER_ID(1), RS__NOVA_JOB__NOVA_STOP, NULL);
            run_job(SERVER_ID(1), RS__NOVA_JOB__NOVA_START, NULL);
        } else if (way == REBOOTED) {
            run_job(SERVER_ID(1), RS__NOVA_JOB__NOVA_REBOOT, hard);
        } else if (way == CRASHED) {
            fake_guest_becomes(SERVER_ID(1), GUEST_CRASHED);
        } else {
            crash_node(1);
            fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
            start_node(1);
        }
        pass(20);
        assert_runs_elsewhere();
        close_cloud(state);
    }
}

static void start__from_the_shelf_goes_on_to_another_host(void **state)
{
    for (uint32_t broken = 2; broken <= 3; broken++) {
        open_cloud(3, 1);
        run_job(SERVER_ID(1), RS__NOVA_JOB__NOVA_SHELVE, NULL);
        edit_host("host1", toggle_disabled);
        fake.broken = nodes[broken].name;
        run_job(SERVER_ID(1), RS__NOVA_JOB__NOVA_UNSHELVE, NULL);
        assert_runs_elsewhere();
        close_cloud(state);
    }
}

static void start__of_a_server_that_opted_out_fails_where_it_is(void)
{
    add_server(SERVER_ID(2), opted_out);
    run_job(SERVER_ID(2), RS__NOVA_JOB__NOVA_STOP, NULL);
    fake.broken = "host1";
    run_job(SERVER_ID(2), RS__NOVA_JOB__NOVA_START, NULL);
    assert_int_equal(node_of(SERVER_ID(2)), 1);
    assert_state(SERVER_ID(2), "stopped", GUEST_OFF);
    assert_non_null(strstr(server(SERVER_ID(2))->fault->message, "no guest starts"));
}

static void start__on_the_only_host_is_reported_and_repeated(void **state)
{
    open_cloud(1, 1);
    fake.broken = "host1";
    crash_node(1);
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
    start_node(1);
    pass(900);
    assert_reported("it did not start again: no guest starts here");
    fake.broken = NULL;
    pass(RETRY_DOWN_S + 2);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_reported("\"crashed\": []");
    close_cloud(state);
}

static void start__outlasts_a_fault_of_all_hosts(void)
{
    char why[SERVER_WHY_MAX];

    fake.broken = "host";
    crash_node(1);
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
    start_node(1);
    pass(900);
    assert_reported("it has not started again yet");
    assert_true(server_lets(server(SERVER_ID(1)), ACT_HARD_REBOOT, false, why));
    fake.broken = NULL;
    pass(RETRY_DOWN_S + 2);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_reported("\"crashed\": []");
}

static void start__is_repeated_in_time_however_long_it_has_failed(void **state)
{
    for (int failing_s = 300; failing_s < 300 + AGENT_RETRY_LAST_MS / 1000; failing_s += RETRY_DOWN_S) {
        open_cloud(3, 1);
        fake.broken = "host";
        fake_guest_becomes(SERVER_ID(1), GUEST_CRASHED);
        pass(failing_s);
        fake.broken = NULL;
        pass(RETRY_DOWN_S + 2);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        close_cloud(state);
    }
}

static void start__waits_until_its_host_is_no_longer_fenced(void)
{
    isolate(1);
    pass(30);
    crash_node(1);
    fake.links_stay = true;
    net_sim_heal(&net);
    start_node(1);
    pass(10);
    assert_true(is_fenced(1));
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
    fake.links_stay = false;
    pass(3);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 2);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
}

static void start__with_a_fault_of_the_server_fails_once_where_it_is(void)
{
    fake.fails = -EINVAL;
    fake.fails_in = "guest_start";
    fake_guest_becomes(SERVER_ID(1), GUEST_CRASHED);
    pass(60);
    assert_int_equal(node_of(SERVER_ID(1)), 1);
    assert_int_equal(count_actions(SERVER_ID(1), "crash"), 1);
    assert_reported("it did not start again: guest_start fails");
}

static void crash__restarts_three_times_within_an_hour(void)
{
    for (uint32_t time = 1; time <= RESTART_TIMES_MAX; time++) {
        fake_guest_becomes(SERVER_ID(1), GUEST_CRASHED);
        pass(3);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1 + time);
        assert_int_equal(count_actions(SERVER_ID(1), "crash"), time);
    }
    fake_guest_becomes(SERVER_ID(1), GUEST_CRASHED);
    pass(60);
    assert_state(SERVER_ID(1), "stopped", GUEST_CRASHED);
    assert_reported("not restarted any more");
}

static void crash__no_restart_after_a_shutdown_or_an_opt_out(void)
{
    add_server(SERVER_ID(2), opted_out);
    fake_guest_becomes(SERVER_ID(1), GUEST_OFF);
    fake_guest_becomes(SERVER_ID(2), GUEST_CRASHED);
    pass(30);
    crash_node(1);
    start_node(1);
    pass(30);
    assert_state(SERVER_ID(1), "stopped", GUEST_OFF);
    assert_state(SERVER_ID(2), "stopped", GUEST_CRASHED);
    assert_compare(count_actions(SERVER_ID(1), "crash"), ==, 0);
    assert_compare(count_actions(SERVER_ID(2), "crash"), ==, 1);
}

static void opted_in(Rs__NovaServer *s)
{
    s->n_metadata = 0;
}

/* Release 0.4 has only the message, and this release does not depend on its words. */
static void disguise_crashes(const char *id, bool as_older)
{
    for (const struct mirror_record *r = NULL; (r = mirror_owned(&nova()->rest.mirror, ACTION, id, r));) {
        Rs__NovaAction *action = (Rs__NovaAction *)(uintptr_t)r->message;

        if (strcmp(action->action, "crash") != 0)
            continue;
        assert_int_equal(action->crash_outcome, RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_LEFT_OFF);
        if (as_older)
            action->crash_outcome = RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_UNSTATED;
        else
            action->message[0] = 't';
    }
}

static void crash_after_three_without_restart(void **state, bool as_older)
{
    open_cloud(3, 1);
    add_server(SERVER_ID(2), opted_out);
    for (uint32_t time = 1; time <= RESTART_TIMES_MAX; time++) {
        fake_guest_becomes(SERVER_ID(2), GUEST_CRASHED);
        pass(3);
        assert_state(SERVER_ID(2), "stopped", GUEST_CRASHED);
        run_job(SERVER_ID(2), RS__NOVA_JOB__NOVA_START, time == RESTART_TIMES_MAX ? opted_in : NULL);
    }
    disguise_crashes(SERVER_ID(2), as_older);
    fake_guest_becomes(SERVER_ID(2), GUEST_CRASHED);
    pass(3);
    assert_state(SERVER_ID(2), "active", GUEST_RUNNING);
    close_cloud(state);
}

static void crash__only_restarts_count_towards_the_limit(void **state)
{
    crash_after_three_without_restart(state, false);
    crash_after_three_without_restart(state, true);
}

static int64_t never_silent(const void *ctx, uint32_t node)
{
    (void)ctx, (void)node;
    return TASK_FOREVER;
}

static bool lacks_nothing(const void *ctx, uint32_t node)
{
    (void)ctx, (void)node;
    return false;
}

static void reach__names_a_halted_host_at_once(void **state)
{
    open_cloud(3, 1);
    nodes[1].process->nova.host.keep = false;
    stop_node(1);
    json_t *list = nova_unreachable_servers(nova(), &(struct reach_sight){never_silent, lacks_nothing, NULL});
    assert_int_equal(json_array_size(list), 1);
    assert_string_equal(json_string_value(json_object_get(json_array_get(list, 0), "why")),
                        "that host has shut its guests down");
    json_decref(list);
    close_cloud(state);
}

static void crash__a_paused_server_boots_when_its_guest_is_lost(void **state)
{
    for (int rebooted = 0; rebooted < 2; rebooted++) {
        open_cloud(3, 1);
        request(ask, (struct request){.id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_PAUSE});
        crash_node(1);
        start_node(1);
        pass(30);
        assert_state(SERVER_ID(1), "paused", GUEST_PAUSED);
        if (rebooted)
            crash_node(1);
        fake_find(FAKE_GUEST, SERVER_ID(1))->state = rebooted ? GUEST_OFF : GUEST_CRASHED;
        if (rebooted)
            start_node(1);
        pass(SERVER_ALIVE_S + 5);
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        close_cloud(state);
    }
}

static void crash__and_a_shutdown_count_also_while_the_node_is_stopped(void)
{
    static const char *const ids[] = {SERVER_ID(1), SERVER_ID(2), SERVER_ID(3)};

    add_server(SERVER_ID(2), opted_out);
    add_server(SERVER_ID(3), on_host1);
    stop_node(1);
    for (size_t i = 0; i < REST_COUNT(ids); i++) {
        fake_find(FAKE_GUEST, ids[i])->state = i ? GUEST_CRASHED : GUEST_OFF;
        fake_find(FAKE_GUEST, ids[i])->ended_itself = true;
    }
    start_node(1);
    pass(10);
    assert_state(SERVER_ID(1), "stopped", GUEST_OFF);
    assert_string_equal(server(SERVER_ID(2))->vm_state, "stopped");
    assert_state(SERVER_ID(3), "active", GUEST_RUNNING);
    assert_compare(count_actions(SERVER_ID(2), "crash"), ==, 1);
    assert_compare(count_actions(SERVER_ID(3), "crash"), ==, 1);
}

static void crash__of_a_resized_server_while_the_node_is_stopped(void)
{
    run_job(SERVER_ID(1), RS__NOVA_JOB__NOVA_RESIZE, moves);
    uint32_t node = node_of(SERVER_ID(1));
    stop_node(node);
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_CRASHED;
    fake_find(FAKE_GUEST, SERVER_ID(1))->ended_itself = true;
    start_node(node);
    pass(10);
    assert_state(SERVER_ID(1), "resized", GUEST_RUNNING);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->state, GUEST_RUNNING);
}

static void crash__is_not_reported_while_the_next_host_starts_it(void)
{
    fake.broken = "host1";
    fake.start_s = 3;
    fake_guest_becomes(SERVER_ID(1), GUEST_CRASHED);
    for (int s = 0; s < 60; s++) {
        pass(1);
        if (node_of(SERVER_ID(1)) != 1)
            assert_null(crash_obstacle(nova(), server(SERVER_ID(1)), NULL));
    }
    assert_runs_elsewhere();
}

/* --- Outages of the whole cluster. --- */

static void outage__of_the_store_strands_no_server(void)
{
    isolate(STORE);
    pass(90);
    heal();
    for (int s = 0; s < 30; s++) {
        json_t *report = nova_hosts_report(&nodes[1].process->nova);

        assert_int_equal(json_array_size(json_object_get(report, "hosts")), 3);
        for (size_t i = 0; i < 3; i++)
            assert_int_equal(json_array_size(json_object_get(
                                 json_array_get(json_object_get(report, "hosts"), i), "stranded")),
                             0);
        json_decref(report);
        pass(1);
    }
}

static void shutdown__a_host_that_stays_off_is_replaced_within_a_minute(void)
{
    request(turn_on, (struct request){0});
    for (uint32_t n = 1; n <= 3; n++) {
        nodes[n].process->nova.life->halting = true;
        nova_host_expect_shutdown(&nodes[n].process->nova);
    }
    for (uint32_t n = 3; n >= 1; n--) { /* The host with the server is the slowest. */
        stop_node(n);
        pass(5);
    }
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
    start_node(2);
    start_node(3);
    pass(40);
    assert_int_equal(node_of(SERVER_ID(1)), 1);
    pass(20);
    assert_int_not_equal(node_of(SERVER_ID(1)), 1);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
}

static bool is_host_up(const char *name)
{
    const struct mirror *mirror = &nova()->rest.mirror;

    return schedule_alive(mirror, SERVER_HOST_OF(mirror_get(mirror, SERVER_HOST, name)),
                          env_wall(mirror->env) / NS_PER_US);
}

static void return__the_host_is_up_soon_and_stays_up(void **state)
{
    for (int phase_s = 0; phase_s < SERVER_ALIVE_S; phase_s += 5) {
        for (int cut_s = 25; cut_s <= 65; cut_s += 10) {
            open_cloud(3, 0);
            pass(SERVER_ALIVE_S + phase_s);
            isolate(1);
            pass(cut_s);
            net_sim_heal(&net);
            pass(15); /* A write that began during the cut has to time out first. */
            for (int s = 0; s < SERVER_DEAD_S; s++) {
                assert_true(is_host_up("host1"));
                pass(1);
            }
            close_cloud(state);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delete__completes_and_the_host_cleans_up),
        cmocka_unit_test(delete__completes_although_the_host_reports_trouble),
        cmocka_unit_test(detach__completes_and_the_guest_starts_without_them),
        cmocka_unit_test(detach__a_later_request_does_not_keep_the_guest),
        CLOUD_CASE(restart__within_30_s_and_three_times_at_most),
        cmocka_unit_test(restart__also_when_the_next_host_fails_as_the_last_returns),
        CLOUD_CASE(restart__also_when_the_new_host_fails_before_the_old_returns),
        cmocka_unit_test(restart__its_migration_ends_with_a_failure_or_a_deletion),
        cmocka_unit_test(restart__is_reported_when_it_fails_and_not_when_it_is_slow),
        cmocka_unit_test(restart__goes_on_to_a_host_that_can_start_it),
        cmocka_unit_test(restart__passes_over_a_host_whose_node_has_stopped),
        cmocka_unit_test(restart__a_second_try_keeps_the_group_and_fails_visibly),
        CLOUD_CASE(restart__of_an_unfinished_build_rewrites_the_lease),
        CLOUD_CASE(restart__keeps_groups_and_wishes),
        CLOUD_CASE(restart__waits_for_room),
        CLOUD_CASE(restart__an_affinity_group_needs_room_for_all),
        cmocka_unit_test(restart__not_when_half_of_the_hosts_fail),
        cmocka_unit_test(restart__whichever_end_of_a_migration_dies),
        cmocka_unit_test(start__goes_on_to_another_host),
        cmocka_unit_test(start__from_the_shelf_goes_on_to_another_host),
        CLOUD_CASE(start__of_a_server_that_opted_out_fails_where_it_is),
        cmocka_unit_test(start__on_the_only_host_is_reported_and_repeated),
        CLOUD_CASE(start__outlasts_a_fault_of_all_hosts),
        cmocka_unit_test(start__is_repeated_in_time_however_long_it_has_failed),
        CLOUD_CASE(start__waits_until_its_host_is_no_longer_fenced),
        CLOUD_CASE(start__with_a_fault_of_the_server_fails_once_where_it_is),
        CLOUD_CASE(crash__restarts_three_times_within_an_hour),
        CLOUD_CASE(crash__of_a_resized_server_while_the_node_is_stopped),
        CLOUD_CASE(crash__is_not_reported_while_the_next_host_starts_it),
        CLOUD_CASE(crash__no_restart_after_a_shutdown_or_an_opt_out),
        CLOUD_CASE(crash__and_a_shutdown_count_also_while_the_node_is_stopped),
        CLOUD_CASE(outage__of_the_store_strands_no_server),
        CLOUD_CASE(shutdown__a_host_that_stays_off_is_replaced_within_a_minute),
        cmocka_unit_test(crash__only_restarts_count_towards_the_limit),
        cmocka_unit_test(reach__names_a_halted_host_at_once),
        cmocka_unit_test(crash__a_paused_server_boots_when_its_guest_is_lost),
        cmocka_unit_test(return__the_host_is_up_soon_and_stays_up),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
