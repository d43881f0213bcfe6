/* The pacer for the sum of downloads yields to a queue that all addresses meet, and not to one client's delay. */
#include "base/schedule/conn_uplink.h"

#include "base/conn_private.h"
#include "tests/lib/test.h"

enum { CLIENTS_MAX = 8, STEP_BYTES = 30000, TICK_US = 250, ALL_SLOW = 0xff };

/* A slow client never acknowledges, and the others do at once. */
struct world {
    struct conn_uplink uplink;
    struct conn_path paths[CLIENTS_MAX];
    int64_t now;
    uint32_t holds;
    struct tcp_progress progress;
};

/* The only connection, whose progress the test supplies. */
static const struct conn conn;

static void set_up(struct world *world)
{
    *world = (struct world){.uplink.all.turn.available = 1, .now = 100 * NS_PER_S};
    for (uint32_t i = 0; i < CLIENTS_MAX; i++) {
        world->paths[i].address.s6_addr[15] = (uint8_t)(1 + i);
        world->paths[i].pacing.weight = 1.0 / CLIENTS_MAX;
    }
}

static const struct link_pacer *pacer_of(const struct world *world)
{
    return &world->uplink.all.pacing.pacer;
}

static void write_step(struct world *world, uint32_t client, bool slow)
{
    struct conn_path *path = &world->paths[client];

    world->now += TICK_US * NS_PER_US;
    if (!conn_uplink_enter(&world->uplink, path, world->now))
        return;
    while (conn_uplink_poll(&world->uplink, &conn, world->now, world->progress) > world->now) {
        world->now += TICK_US * NS_PER_US;
        world->holds++;
    }
    conn_uplink_note_write(&world->uplink, path, &conn, world->now, STEP_BYTES,
                           &(struct tcp_progress){.sent = slow ? STEP_BYTES : 0});
}

/* The clients take turns. 'slow' has a bit for each. */
static void download(struct world *world, uint32_t clients, uint32_t slow, int64_t ms)
{
    int64_t end = world->now + ms * NS_PER_MS;

    for (uint32_t step = 0; world->now < end; step++)
        write_step(world, step % clients, slow >> (step % clients) & 1);
}

static bool has_cut(const struct world *world)
{
    return pacer_of(world)->cut_at != 0;
}

static void uplink__applies_only_to_several_addresses(void **state)
{
    struct world world;

    (void)state;
    set_up(&world);
    assert_false(conn_uplink_enter(&world.uplink, &world.paths[0], world.now));
    assert_false(conn_uplink_enter(&world.uplink, &world.paths[0], world.now));
    assert_true(conn_uplink_enter(&world.uplink, &world.paths[1], world.now));
    assert_true(conn_uplink_enter(&world.uplink, &world.paths[1], world.now));
    assert_false(conn_uplink_enter(&world.uplink, &world.paths[1], world.now + NS_PER_S));
}

static void uplink__yields_to_a_queue_that_all_meet(void **state)
{
    struct world world;

    (void)state;
    set_up(&world);
    download(&world, CLIENTS_MAX, ALL_SLOW, 100);
    assert_true(has_cut(&world));
    assert_true(conn_uplink_limit_step(&world.uplink, LINK_STEP_BYTES_MAX) < LINK_STEP_BYTES_MAX);

    world.now += NS_PER_S;
    download(&world, CLIENTS_MAX, 0, 10);
    assert_int_equal(conn_uplink_limit_step(&world.uplink, LINK_STEP_BYTES_MAX), LINK_STEP_BYTES_MAX);
}

static void uplink__ignores_two_slow_clients(void **state)
{
    struct world world;

    (void)state;
    for (uint32_t clients = 2; clients <= CLIENTS_MAX; clients++) {
        set_up(&world);
        download(&world, clients, 0x3, 1000);
        assert_false(has_cut(&world));
        assert_int_equal(world.holds, 0);
    }
}

/* A writer that waits for its socket sees its probe only after the acknowledgement. */
static void uplink__ignores_a_client_with_a_backlog(void **state)
{
    struct world world;

    (void)state;
    set_up(&world);
    world.progress = (struct tcp_progress){.unsent = STEP_BYTES, .round_trip = 20 * NS_PER_MS};
    write_step(&world, 1, false);
    for (int step = 0; step < 20; step++) {
        write_step(&world, 0, false);
        world.now += 10 * NS_PER_MS;
    }
    assert_false(has_cut(&world));
}

static void uplink__forgets_a_delay_that_nobody_confirms(void **state)
{
    struct world world;

    (void)state;
    set_up(&world);
    write_step(&world, 1, false);
    download(&world, 1, ALL_SLOW, 10);
    assert_int_equal(pacer_of(&world)->late_probes, 1);
    uint64_t row = pacer_of(&world)->row_acked;
    download(&world, 1, ALL_SLOW, 100);
    assert_true(pacer_of(&world)->row_acked > row);
    assert_false(has_cut(&world));
}

static void uplink__lets_an_address_take_back_its_delay(void **state)
{
    struct world world;

    (void)state;
    set_up(&world);
    write_step(&world, 1, false);
    download(&world, 1, ALL_SLOW, 10);
    assert_int_equal(pacer_of(&world)->late_probes, 1);
    download(&world, 1, 0, 3);
    assert_int_equal(pacer_of(&world)->late_probes, 0);
}

static void uplink__weighs_as_much_as_its_addresses(void **state)
{
    struct world world;

    (void)state;
    set_up(&world);
    download(&world, CLIENTS_MAX, 0, 1500);
    assert_float_equal(pacer_of(&world)->weight, 1, 0.001);
    download(&world, CLIENTS_MAX / 2, 0, 2000);
    assert_float_equal(pacer_of(&world)->weight, 0.5, 0.001);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uplink__applies_only_to_several_addresses),
        cmocka_unit_test(uplink__yields_to_a_queue_that_all_meet),
        cmocka_unit_test(uplink__ignores_two_slow_clients),
        cmocka_unit_test(uplink__ignores_a_client_with_a_backlog),
        cmocka_unit_test(uplink__forgets_a_delay_that_nobody_confirms),
        cmocka_unit_test(uplink__lets_an_address_take_back_its_delay),
        cmocka_unit_test(uplink__weighs_as_much_as_its_addresses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
