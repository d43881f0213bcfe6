/* tests/proxy/block/nbd/server_test.c - the server over real sockets, its disk in memory. */
#include "tests/proxy/block/nbd/client.h"

#include "base/counter.h"

/* A test, and what its server is made of: fields of struct fixture. */
#define TEST(name, ...)                                                                                                \
    static void test_##name(struct fixture *f);                                                                        \
    static void server__##name(void **state)                                                                           \
    {                                                                                                                  \
        (void)state;                                                                                                   \
        run((struct fixture) { .test = test_##name, __VA_ARGS__ });                                                    \
    }                                                                                                                  \
    static void test_##name(struct fixture *f)

static void fill(uint8_t *data, size_t size, uint32_t seed)
{
    for (size_t i = 0; i < size; i++)
        data[i] = (uint8_t)((seed = seed * 1103515245 + 12345) >> 16);
}

/* Every way that a payload takes: out of the buffer, across its end, past it. */
TEST(keeps_what_is_written)
{
    static const uint32_t sizes[] = { 512, 4096, 512, NBD_INPUT_NEED_MAX, NBD_INPUT_NEED_MAX + 512, 28672, 4096, 1 << 20, (1 << 20) + 512,
                                      4096, 5 << 20, 512 };
    uint8_t *data = malloc(5 << 20), *back = malloc(5 << 20);

    for (int mode = CLIENT_SIMPLE; mode <= CLIENT_EXTENDED; mode++) {
        struct client c;
        uint64_t      offset = 512;
        client_open(&c, f->env, mode == CLIENT_STRUCTURED ? f->unix_address : f->address, mode, "disk");
        assert_int_equal(c.size, 16 << 20);
        for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
            fill(data, sizes[i], (uint32_t)i + 77 * mode);
            assert_int_equal(client_do(&c, NBD_CMD_WRITE, offset, sizes[i], data), 0);
            assert_memory_equal(f->disk->data + offset, data, sizes[i]);
            assert_int_equal(client_do(&c, NBD_CMD_READ, offset, sizes[i], back), 0);
            assert_memory_equal(back, data, sizes[i]);
            offset += sizes[i];
        }
        assert_int_equal(client_do(&c, NBD_CMD_FLUSH, 0, 0, NULL), 0);
        assert_int_equal(client_do(&c, NBD_CMD_CACHE, 0, 1 << 20, NULL), 0);
        assert_int_equal(f->disk->prefetched, (mode + 1) << 20);
        assert_int_equal(client_do(&c, NBD_CMD_TRIM, 0, 1 << 20, NULL), 0);
        assert_int_equal(client_do(&c, NBD_CMD_WRITE_ZEROES, 1 << 20, 1 << 20, NULL), 0);
        memset(data, 0, 2 << 20);
        assert_memory_equal(f->disk->data, data, 2 << 20);
        client_close(&c);
    }
    free(data);
    free(back);
}

/* Small writes that come together stay in the buffer that they came in. */
TEST(takes_many_requests_at_once)
{
    enum { COUNT = 500, SIZE = 4096 };
    uint8_t      *stream = malloc(COUNT * 2 * (SIZE + 64)), *p = stream, data[SIZE];
    struct client c;
    bool          seen[2 * COUNT] = { false };

    client_open(&c, f->env, f->address, CLIENT_STRUCTURED, "disk");
    for (uint32_t i = 0; i < COUNT; i++) {
        p += client_encode(&c, p, NBD_CMD_WRITE, 0, 2 * i, i * SIZE, SIZE);
        fill(p, SIZE, i);
        p += SIZE;
        for (uint32_t j = 0; j < i % 7 + 1; j++)   /* Dead bytes in the buffer. */
            p += client_encode(&c, p, NBD_CMD_FLUSH, 0, 2 * i + 1, 0, 0);
    }
    /* It answers while we still send; both ends have socket buffers for that. */
    assert_int_equal(client_try_send(&c, stream, (size_t)(p - stream)), 0);
    for (uint32_t replies = 0, left = COUNT; left > 0; replies++) {
        uint64_t cookie;
        assert_int_equal(client_reply(&c, &cookie, NULL, 0), 0);
        assert_true(cookie < 2 * COUNT);
        left -= cookie % 2 == 0;
        assert_false(cookie % 2 == 0 && seen[cookie]);
        seen[cookie] = true;
    }
    for (uint32_t i = 0; i < COUNT; i++) {
        fill(data, SIZE, i);
        assert_memory_equal(f->disk->data + i * SIZE, data, SIZE);
    }
    client_close(&c);
    free(stream);
}

TEST(answers_in_any_order)
{
    struct event  gate = { 0 };
    struct client c;
    uint8_t       data[4096];
    uint64_t      cookie;

    client_open(&c, f->env, f->address, CLIENT_STRUCTURED, "disk");
    f->disk->gate = &gate;
    client_ask(&c, NBD_CMD_READ, 0, 1, 0, 4096);
    client_ask(&c, NBD_CMD_FLUSH, 0, 2, 0, 0);
    assert_int_equal(client_reply(&c, &cookie, data, sizeof data), 0);
    assert_int_equal(cookie, 2);
    event_set(&gate);
    assert_int_equal(client_reply(&c, &cookie, data, sizeof data), 0);
    assert_int_equal(cookie, 1);
    client_close(&c);
}

TEST(bounds_what_is_in_flight)
{
    struct event  gate = { 0 };
    struct client c;
    uint8_t      *data = malloc(1 << 20);
    uint64_t      cookie;

    client_open(&c, f->env, f->address, CLIENT_STRUCTURED, "disk");
    f->disk->gate = &gate;
    for (uint32_t i = 0; i < NBD_REQUESTS_MAX + 10; i++)
        client_ask(&c, NBD_CMD_READ, 0, i, 0, 512);
    assert_int_equal(task_sleep(50 * NS_PER_MS), 0);
    assert_int_equal(f->disk->requests, NBD_REQUESTS_MAX);
    event_set(&gate);
    for (uint32_t i = 0; i < NBD_REQUESTS_MAX + 10; i++)
        assert_int_equal(client_reply(&c, &cookie, data, 512), 0);

    event_clear(&gate);
    f->disk->requests = 0;
    for (uint32_t i = 0; i < NBD_SHARE_MAX / (1 << 20) + 5; i++)
        client_ask(&c, NBD_CMD_READ, 0, i, 0, 1 << 20);
    assert_int_equal(task_sleep(50 * NS_PER_MS), 0);
    assert_int_equal(f->disk->requests, NBD_SHARE_MAX / (1 << 20));
    event_set(&gate);
    for (uint32_t i = 0; i < NBD_SHARE_MAX / (1 << 20) + 5; i++)
        assert_int_equal(client_reply(&c, &cookie, data, 1 << 20), 0);
    client_close(&c);
    free(data);
}

/* With so many busy connections, 32 MiB are more than the share of one. */
TEST(large_requests_take_turns, .size = DISK_REQUEST_MAX)
{
    enum { CONNECTIONS = 16, ASKING = 11, BUSY = CONNECTIONS - ASKING - 1, AT_ONCE = 2 };
    struct event  gate = { 0 };
    struct client c[CONNECTIONS];
    uint8_t      *data = malloc(DISK_REQUEST_MAX);
    uint64_t      cookie;

    for (uint32_t i = 0; i < CONNECTIONS; i++)
        client_open(&c[i], f->env, f->unix_address, CLIENT_STRUCTURED, "disk");
    f->disk->gate = &gate;
    for (uint32_t i = ASKING + 1; i < CONNECTIONS; i++)
        client_ask(&c[i], NBD_CMD_READ, 0, i, 0, 4096);
    while (f->disk->requests < BUSY)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    for (uint32_t i = 0; i < ASKING; i++)
        client_ask(&c[i], NBD_CMD_READ, 0, i, 0, DISK_REQUEST_MAX);
    client_ask(&c[ASKING], NBD_CMD_READ, 0, 77, 0, 4096);   /* It does not stand behind them. */
    assert_int_equal(task_sleep(50 * NS_PER_MS), 0);
    assert_int_equal(f->disk->requests, BUSY + AT_ONCE + 1);
    event_set(&gate);
    for (uint32_t i = ASKING; i < CONNECTIONS; i++)
        assert_int_equal(client_reply(&c[i], &cookie, data, 4096), 0);
    for (uint32_t i = 0; i < ASKING; i++)
        assert_int_equal(client_reply(&c[i], &cookie, data, DISK_REQUEST_MAX), 0);
    for (uint32_t i = 0; i < CONNECTIONS; i++)
        client_close(&c[i]);
    free(data);
}

TEST(a_handshake_has_a_deadline, .handshake_ms = 50)
{
    struct client c;

    client_connect(&c, f->env, f->address);
    assert_int_equal(client_go(&c, NBD_OPT_INFO, "disk"), NBD_REP_ACK);
    assert_int_equal(client_try_send(&c, "IHAVE", 5), 0);
    assert_true(client_at_end(&c));
    client_close(&c);
}

TEST(who_stalls_is_dropped, .transfer_ms = 50)
{
    struct client c;
    uint8_t       data[4096] = { 0 };
    int64_t       dropped = counter_value("nbd_dropped");

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    assert_int_equal(task_sleep(100 * NS_PER_MS), 0);   /* To ask nothing is no stalling. */
    client_ask(&c, NBD_CMD_WRITE, 0, 1, 0, 8192);
    assert_int_equal(client_try_send(&c, data, sizeof data), 0);
    assert_true(client_at_end(&c));
    client_close(&c);
    assert_int_equal(counter_value("nbd_dropped"), dropped + 1);

    client_open(&c, f->env, f->unix_address, CLIENT_SIMPLE, "disk");
    for (int i = 0; i < 4; i++)
        client_ask(&c, NBD_CMD_READ, 0, 1, 0, 8 << 20);   /* And never takes it. */
    for (int i = 0; i < 1000 && nbd_connections(f->server, &f->disk->id) > 0; i++)
        assert_int_equal(task_sleep(5 * NS_PER_MS), 0);
    assert_int_equal(nbd_connections(f->server, &f->disk->id), 0);
    client_close(&c);
    assert_int_equal(counter_value("nbd_dropped"), dropped + 2);
}

TEST(who_is_slow_stays, .transfer_ms = 1000)
{
    enum { STEP = 128 * 1024, STEPS = 16 };
    static uint8_t data[STEP];
    struct client  c;
    int64_t        dropped = counter_value("nbd_dropped");

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    client_ask(&c, NBD_CMD_WRITE, 0, 1, 0, STEP * STEPS);
    for (int i = 0; i < STEPS; i++) {
        assert_int_equal(task_sleep(100 * NS_PER_MS), 0);
        assert_int_equal(client_try_send(&c, data, sizeof data), 0);
    }
    assert_false(client_at_end(&c));
    assert_int_equal(counter_value("nbd_dropped"), dropped);
    client_close(&c);
}

TEST(errors_leave_the_connection)
{
    uint8_t data[4096] = { 0 };

    for (int mode = CLIENT_SIMPLE; mode <= CLIENT_EXTENDED; mode++) {
        struct client c;
        client_open(&c, f->env, f->address, mode, "disk");
        assert_int_equal(client_do(&c, NBD_CMD_WRITE, 16 << 20, 4096, data), NBD_ENOSPC);
        assert_int_equal(client_do(&c, NBD_CMD_READ, 1, 512, data), NBD_EINVAL);
        assert_int_equal(client_do(&c, 99, 0, 512, data), NBD_EINVAL);
        f->disk->fail = -E_FENCED;
        assert_int_equal(client_do(&c, NBD_CMD_WRITE, 0, 4096, data), NBD_ESHUTDOWN);
        f->disk->fail = -ENOSPC;
        assert_int_equal(client_do(&c, NBD_CMD_TRIM, 0, 4096, NULL), NBD_ENOSPC);
        f->disk->fail = -E_CORRUPT;
        assert_int_equal(client_do(&c, NBD_CMD_READ, 0, 4096, data), NBD_EIO);
        f->disk->fail = 0;
        assert_int_equal(client_do(&c, NBD_CMD_READ, 0, 4096, data), 0);
        client_close(&c);
    }
}

TEST(violations_end_the_connection)
{
    struct client c;

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    assert_int_equal(client_try_send(&c, "This is no request at all.  ", 28), 0);
    assert_true(client_at_end(&c));
    client_close(&c);
    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    client_ask(&c, NBD_CMD_WRITE, 0, 1, 0, DISK_REQUEST_MAX + 512);
    assert_true(client_at_end(&c));
    client_close(&c);
}

/* What was cut short is not answered: the client asks again on its next connection. */
TEST(a_cancelled_request_ends_the_connection)
{
    struct client c;
    uint8_t       data[512];

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    f->disk->fail = -ECANCELED;
    client_ask(&c, NBD_CMD_READ, 0, 1, 0, 512);
    assert_false(client_try_read(&c, data, sizeof data));
    client_close(&c);
}

TEST(disconnect_waits_for_what_is_in_flight)
{
    struct event  gate = { 0 };
    struct client c;
    uint8_t       data[4096] = { 1 };
    uint64_t      cookie;

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    f->disk->gate = &gate;
    client_ask(&c, NBD_CMD_WRITE, 0, 1, 0, sizeof data);
    assert_int_equal(client_try_send(&c, data, sizeof data), 0);
    client_ask(&c, NBD_CMD_DISC, 0, 0, 0, 0);
    assert_int_equal(task_sleep(5 * NS_PER_MS), 0);
    assert_int_equal(nbd_connections(f->server, &f->disk->id), 1);
    event_set(&gate);
    assert_int_equal(client_reply(&c, &cookie, NULL, 0), 0);
    assert_true(client_at_end(&c));
    client_close(&c);
    assert_int_equal(f->disk->data[0], 1);
}

/* As with a lazy disk whose target is away. */
static void leave_stuck_reads(struct fixture *f, uint32_t reads, bool says_goodbye)
{
    struct event  gate = { 0 };
    struct client c;

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    f->disk->gate = &gate;
    for (uint32_t i = 0; i < reads; i++)
        client_ask(&c, NBD_CMD_READ, 0, i, 0, 512);
    if (says_goodbye)
        client_ask(&c, NBD_CMD_DISC, 0, 0, 0, 0);
    client_close(&c);
    for (int64_t deadline = soon(f->env); f->disk->opened && env_now(f->env) < deadline;)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    assert_int_equal(f->disk->opened, 0);
    f->disk->gate = NULL;
}

TEST(a_hang_up_ends_a_full_queue_of_stuck_reads, .transfer_ms = 50)
{
    leave_stuck_reads(f, NBD_REQUESTS_MAX + 10, false);
}

TEST(a_disconnect_ends_a_stuck_read, .transfer_ms = 50)
{
    leave_stuck_reads(f, 1, true);
}

struct opener {
    struct fixture *f;
    struct client   c;
    bool            open;
};

static void open_again(void *arg)
{
    struct opener *o = arg;

    client_open(&o->c, o->f->env, o->f->address, CLIENT_SIMPLE, "disk");
    o->open = true;
}

/* A client whose connection broke asks again, and then goes on: nothing old may come after that. */
TEST(a_new_connection_waits_for_what_a_dead_one_does)
{
    struct opener o = { .f = f };
    struct client c;
    uint8_t       data[512] = { 1 };

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    wait_group_add(&f->disk->hold, 1);
    client_ask(&c, NBD_CMD_WRITE, 0, 1, 0, sizeof data);
    assert_int_equal(client_try_send(&c, data, sizeof data), 0);
    assert_int_equal(task_sleep(5 * NS_PER_MS), 0);
    client_close(&c);
    assert_int_equal(task_sleep(5 * NS_PER_MS), 0);
    assert_int_equal(env_spawn(f->env, "open", open_again, &o), 0);
    assert_int_equal(task_sleep(20 * NS_PER_MS), 0);
    assert_false(o.open);
    wait_group_done(&f->disk->hold);
    while (!o.open)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    assert_int_equal(f->disk->data[0], 1);
    client_close(&o.c);
}

TEST(what_waits_for_its_turn_dies_with_the_connection, .export = { .limits = { .write_bytes = 1 } })   /* An hour each. */
{
    struct client c;
    uint8_t       data[512] = { 1 };

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    for (uint32_t i = 0; i < 10; i++) {
        client_ask(&c, NBD_CMD_WRITE, 0, i, i * 512, sizeof data);
        assert_int_equal(client_try_send(&c, data, sizeof data), 0);
    }
    assert_int_equal(task_sleep(10 * NS_PER_MS), 0);
    assert_int_equal(f->disk->requests, 1);
    client_close(&c);
    while (nbd_connections(f->server, &f->disk->id) > 0)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    assert_int_equal(f->disk->requests, 1);
}

/* Only opening takes the disk. */
TEST(looking_opens_nothing)
{
    struct client c;

    client_connect(&c, f->env, f->address);
    assert_int_equal(client_go(&c, NBD_OPT_INFO, "disk"), NBD_REP_ACK);
    assert_int_equal(c.size, 16 << 20);
    assert_int_equal(client_option(&c, NBD_OPT_STRUCTURED_REPLY, NULL, 0), NBD_REP_ACK);
    assert_int_equal(client_context(&c, "disk", "base:allocation"), NBD_REP_ACK);
    assert_int_equal(client_go(&c, NBD_OPT_GO, "other"), NBD_REP_ERR_UNKNOWN);
    assert_int_equal(f->disk->opened, 0);
    assert_int_equal(nbd_connections(f->server, &f->disk->id), 0);
    assert_int_equal(client_go(&c, NBD_OPT_GO, "disk"), NBD_REP_ACK);
    assert_int_equal(f->disk->writers, 1);
    assert_int_equal(nbd_connections(f->server, &f->disk->id), 1);
    client_close(&c);
}

/* As a guest's disk on the host that it is moving to. */
TEST(late_exports_take_the_disk_with_the_first_request)
{
    struct client c;
    uint8_t       data[DISK_BLOCK];

    f->export.late = true;
    client_open(&c, f->env, f->address, CLIENT_STRUCTURED, "disk");
    assert_int_equal(c.size, f->disk->size);
    assert_int_equal(client_do(&c, NBD_CMD_FLUSH, 0, 0, NULL), NBD_OK);
    assert_int_equal(f->disk->opened, 0);
    assert_int_equal(client_do(&c, NBD_CMD_READ, 0, sizeof data, data), NBD_OK);
    assert_int_equal(f->disk->opened, 1);
    assert_int_equal(f->disk->writers, 1);
    client_close(&c);
    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");   /* One that never asks leaves nothing behind. */
    client_close(&c);
}

TEST(a_late_export_is_opened_when_its_turn_has_come)
{
    struct client c;
    uint8_t       data[DISK_BLOCK];

    f->export.late = true;
    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    f->export.late = false;
    for (int i = 0; i < 3000 && f->disk->opened == 0; i++)
        task_sleep(20 * NS_PER_MS);
    assert_int_equal(f->disk->opened, 1);
    assert_int_equal(client_do(&c, NBD_CMD_READ, 0, sizeof data, data), NBD_OK);
    client_close(&c);
}

static int find_evacuated(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    (void)ctx, (void)name, (void)ret, (void)err;
    return -EBUSY;
}

TEST(a_late_open_is_authorised_again)
{
    struct client c;

    f->export.late = true;
    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    f->server->options.find = find_evacuated;
    client_ask(&c, NBD_CMD_TRIM, 0, 1, 0, 512);
    assert_true(client_at_end(&c));
    assert_int_equal(f->disk->requests, 0);
    client_close(&c);
}

static int find_once(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    struct fixture *f = ctx;

    f->server->options.find = find_evacuated;
    return fixture_find(f, name, ret, err);
}

TEST(a_guest_evacuated_during_the_open_is_refused)
{
    struct client c;

    client_connect(&c, f->env, f->unix_address);
    LIST_FIRST(&f->server->connections)->client.guest = true;
    f->server->options.find = find_once;
    assert_int_equal(client_go(&c, NBD_OPT_GO, "disk"), NBD_REP_ERR_POLICY);
    client_close(&c);
}

/* A local guest is evacuated to host 2, which reconnects; then to host 3, and back. */
TEST(a_guest_ends_its_predecessor)
{
    static const uint32_t nodes[] = { 0, 2, 2, 3, 0 };
    struct client         before = { 0 }, c;

    for (size_t i = 0; i < sizeof nodes / sizeof nodes[0]; i++) {
        client_connect(&c, f->env, f->unix_address);
        struct nbd_client *client = &LIST_FIRST(&f->server->connections)->client;
        client->node = nodes[i];
        client->guest = nodes[i] == 0;
        client->way = nodes[i] ? NBD_BY_HOST : NBD_BY_SOCKET;
        assert_int_equal(client_go(&c, NBD_OPT_GO, "disk"), NBD_REP_ACK);
        assert_int_equal(client_do(&c, NBD_CMD_TRIM, 0, 512, NULL), 0);
        if (i > 0) {
            assert_true(client_at_end(&before));
            client_close(&before);
        }
        before = c;
    }
    client_close(&before);
}

TEST(read_only_exports)
{
    struct client c;
    uint8_t       data[512] = { 0 };

    f->export.read_only = true;
    client_open(&c, f->env, f->address, CLIENT_STRUCTURED, "disk");
    assert_true(c.flags & NBD_READ_ONLY);
    assert_int_equal(f->disk->writers, 0);
    assert_int_equal(client_do(&c, NBD_CMD_WRITE, 0, 512, data), NBD_EPERM);
    assert_int_equal(client_do(&c, NBD_CMD_READ, 0, 512, data), 0);
    client_close(&c);
}

TEST(snapshots_as_exports)
{
    struct client c;
    uint8_t       data[512];

    memset(f->disk->data, 1, 512);
    double_mark(f->disk, 0, 512, true);
    double_snapshot(f->disk, 0x5a);
    memset(f->disk->data, 2, 512);
    f->export.at_snapshot = true;
    f->export.snapshot = f->disk->snapshot;
    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    assert_true(c.flags & NBD_READ_ONLY);
    assert_int_equal(client_do(&c, NBD_CMD_READ, 0, 512, data), 0);
    assert_int_equal(data[0], 1);
    client_close(&c);
}

#define DIRTY "qemu:dirty-bitmap:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a"

/* Which blocks changed since a snapshot, for an incremental backup. */
TEST(tells_what_changed_since_a_snapshot)
{
    struct client c;
    uint8_t       data[4096] = { 1 }, status[100];
    uint64_t      cookie;

    double_snapshot(f->disk, 0x5a);
    client_connect(&c, f->env, f->address);
    c.mode = CLIENT_STRUCTURED;
    client_option(&c, NBD_OPT_STRUCTURED_REPLY, NULL, 0);
    assert_int_equal(client_context(&c, "disk", "qemu:dirty-bitmap:00000000000000000000000000000000"), NBD_REP_ACK);
    assert_int_equal(client_go(&c, NBD_OPT_GO, "disk"), NBD_REP_ERR_INVALID);   /* It has no such snapshot. */
    assert_int_equal(client_context(&c, "disk", DIRTY), NBD_REP_ACK);
    assert_int_equal(client_go(&c, NBD_OPT_GO, "disk"), NBD_REP_ACK);
    assert_int_equal(client_do(&c, NBD_CMD_WRITE, 4096, 4096, data), 0);
    client_ask(&c, NBD_CMD_BLOCK_STATUS, 0, 1, 0, 1 << 20);
    memset(status, 0, sizeof status);
    assert_int_equal(client_reply(&c, &cookie, status, sizeof status), 0);
    assert_memory_equal(status, "\0\0\0\0" "\0\0\x10\0\0\0\0\0" "\0\0\x10\0\0\0\0\1" "\0\x0f\xe0\0\0\0\0\0", 28);
    client_ask(&c, NBD_CMD_BLOCK_STATUS, NBD_REQ_ONE, 1, 4096 + 512, 512);
    assert_int_equal(client_reply(&c, &cookie, status, 12), 0);
    assert_memory_equal(status, "\0\0\0\0" "\0\0\2\0\0\0\0\1", 12);
    client_close(&c);
}

TEST(status_with_extended_headers)
{
    struct client c;
    uint8_t       data[4096] = { 1 }, status[200], head[32];
    uint64_t      cookie;

    double_snapshot(f->disk, 0x5a);
    client_connect(&c, f->env, f->address);
    c.mode = CLIENT_EXTENDED;
    client_option(&c, NBD_OPT_EXTENDED_HEADERS, NULL, 0);
    assert_int_equal(client_option(&c, NBD_OPT_SET_META_CONTEXT,
                                   "\0\0\0\4disk\0\0\0\2\0\0\0\x0f" "base:allocation\0\0\0\x32" DIRTY, 4 + 4 + 4 + 4 + 15 + 4 + 50), NBD_REP_ACK);
    assert_int_equal(client_go(&c, NBD_OPT_GO, "disk"), NBD_REP_ACK);
    assert_true(c.flags & NBD_BLOCK_STATUS_PAYLOAD);
    assert_int_equal(client_do(&c, NBD_CMD_WRITE, 0, 4096, data), 0);
    client_ask(&c, NBD_CMD_BLOCK_STATUS, 0, 1, 0, 16 << 20);
    assert_int_equal(client_reply(&c, &cookie, status, sizeof status), 0);
    assert_memory_equal(status, "\0\0\0\0\0\0\0\2" "\0\0\0\0\0\0\x10\0\0\0\0\0\0\0\0\0" "\0\0\0\0\0\xff\xf0\0\0\0\0\0\0\0\0\3", 40);
    assert_memory_equal(status + 40, "\0\0\0\1\0\0\0\2" "\0\0\0\0\0\0\x10\0\0\0\0\0\0\0\0\1" "\0\0\0\0\0\xff\xf0\0\0\0\0\0\0\0\0\0", 40);

    /* Of one context, by a payload. */
    client_encode(&c, head, NBD_CMD_BLOCK_STATUS, NBD_PAYLOAD_LEN, 2, 0, 12);
    assert_int_equal(client_try_send(&c, head, 32), 0);
    assert_int_equal(client_try_send(&c, "\0\0\0\0\0\0\x10\0\0\0\0\1", 12), 0);
    assert_int_equal(client_reply(&c, &cookie, status, 24), 0);
    assert_memory_equal(status, "\0\0\0\1\0\0\0\1" "\0\0\0\0\0\0\x10\0\0\0\0\0\0\0\0\1", 24);
    assert_int_equal(client_try_send(&c, head, 32), 0);
    assert_int_equal(client_try_send(&c, "\0\0\0\0\0\0\x10\0\0\0\0\7", 12), 0);
    assert_int_equal(client_reply(&c, &cookie, status, 24), NBD_EINVAL);
    client_close(&c);
}

static void stopper(void *arg)
{
    struct fixture *f = arg;

    f->server = nbd_stop(f->server, soon(f->env));
}

TEST(a_stop_lets_requests_end)
{
    struct event  gate = { 0 };
    struct client idle, busy, shaking;
    uint8_t       data[4096];
    uint64_t      cookie;

    client_open(&idle, f->env, f->address, CLIENT_SIMPLE, "disk");
    client_open(&busy, f->env, f->unix_address, CLIENT_SIMPLE, "disk");
    client_connect(&shaking, f->env, f->address);
    f->disk->gate = &gate;
    client_ask(&busy, NBD_CMD_READ, 0, 5, 0, sizeof data);
    assert_int_equal(task_sleep(5 * NS_PER_MS), 0);
    assert_int_equal(env_spawn(f->env, "stop", stopper, f), 0);
    assert_true(client_at_end(&idle));
    assert_true(client_at_end(&shaking));
    client_close(&idle);
    client_close(&shaking);
    client_ask(&busy, NBD_CMD_READ, 0, 6, 0, sizeof data);   /* Comes too late. */
    event_set(&gate);
    assert_int_equal(client_reply(&busy, &cookie, data, sizeof data), 0);
    assert_int_equal(cookie, 5);
    assert_true(client_at_end(&busy));
    client_close(&busy);
    while (f->server)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
}

TEST(a_stop_has_a_deadline)
{
    struct event  gate = { 0 };   /* Never set. */
    struct client c;

    client_open(&c, f->env, f->address, CLIENT_SIMPLE, "disk");
    f->disk->gate = &gate;
    client_ask(&c, NBD_CMD_READ, 0, 5, 0, 4096);
    assert_int_equal(task_sleep(5 * NS_PER_MS), 0);
    f->server = nbd_stop(f->server, env_now(f->env) + 20 * NS_PER_MS);
    assert_true(client_at_end(&c));
    client_close(&c);
}

TEST(limits_are_shared_and_change)
{
    struct client a, b;
    uint8_t       data[512];

    f->export.limits.total_iops = 100;
    client_open(&a, f->env, f->address, CLIENT_SIMPLE, "disk");
    client_open(&b, f->env, f->address, CLIENT_SIMPLE, "disk");
    int64_t began = env_now(f->env);
    for (int i = 0; i < 15; i++) {   /* 10 may go at once. */
        assert_int_equal(client_do(&a, NBD_CMD_READ, 0, 512, data), 0);
        assert_int_equal(client_do(&b, NBD_CMD_READ, 0, 512, data), 0);
    }
    assert_true(env_now(f->env) - began >= 180 * NS_PER_MS);
    nbd_set_limits(f->server, &f->disk->id, &(struct nbd_limits) { 0 });
    int64_t limited = counter_value("nbd_limited");
    for (int i = 0; i < 100; i++)
        assert_int_equal(client_do(&a, NBD_CMD_READ, 0, 512, data), 0);
    assert_int_equal(counter_value("nbd_limited"), limited);
    client_close(&a);
    client_close(&b);
}

TEST(has_so_many_connections)
{
    static struct client clients[NBD_CONNECTIONS_MAX];
    struct client        extra = { .env = f->env };

    for (uint32_t i = 0; i < NBD_CONNECTIONS_MAX; i++)
        client_connect(&clients[i], f->env, f->unix_address);
    assert_int_equal(conn_connect(f->env, f->unix_address, soon(f->env), &extra.conn, NULL), 0);
    assert_true(client_at_end(&extra));
    client_close(&extra);
    for (uint32_t i = 0; i < NBD_CONNECTIONS_MAX; i++)
        client_close(&clients[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(server__keeps_what_is_written),
        cmocka_unit_test(server__takes_many_requests_at_once),
        cmocka_unit_test(server__answers_in_any_order),
        cmocka_unit_test(server__bounds_what_is_in_flight),
        cmocka_unit_test(server__large_requests_take_turns),
        cmocka_unit_test(server__a_handshake_has_a_deadline),
        cmocka_unit_test(server__who_stalls_is_dropped),
        cmocka_unit_test(server__who_is_slow_stays),
        cmocka_unit_test(server__errors_leave_the_connection),
        cmocka_unit_test(server__violations_end_the_connection),
        cmocka_unit_test(server__a_cancelled_request_ends_the_connection),
        cmocka_unit_test(server__disconnect_waits_for_what_is_in_flight),
        cmocka_unit_test(server__a_hang_up_ends_a_full_queue_of_stuck_reads),
        cmocka_unit_test(server__a_disconnect_ends_a_stuck_read),
        cmocka_unit_test(server__a_new_connection_waits_for_what_a_dead_one_does),
        cmocka_unit_test(server__what_waits_for_its_turn_dies_with_the_connection),
        cmocka_unit_test(server__looking_opens_nothing),
        cmocka_unit_test(server__late_exports_take_the_disk_with_the_first_request),
        cmocka_unit_test(server__a_late_export_is_opened_when_its_turn_has_come),
        cmocka_unit_test(server__a_late_open_is_authorised_again),
        cmocka_unit_test(server__a_guest_evacuated_during_the_open_is_refused),
        cmocka_unit_test(server__a_guest_ends_its_predecessor),
        cmocka_unit_test(server__read_only_exports),
        cmocka_unit_test(server__snapshots_as_exports),
        cmocka_unit_test(server__tells_what_changed_since_a_snapshot),
        cmocka_unit_test(server__status_with_extended_headers),
        cmocka_unit_test(server__a_stop_lets_requests_end),
        cmocka_unit_test(server__a_stop_has_a_deadline),
        cmocka_unit_test(server__limits_are_shared_and_change),
        cmocka_unit_test(server__has_so_many_connections),
    };
    return cmocka_run_group_tests_name("nbd_server", tests, NULL, NULL);
}
