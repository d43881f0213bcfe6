/* tests/base/http/server_limit_test.c - slow clients, too many of them, and the
 * end of the server. Time-outs are the server's own, shortened. */
#include "base/conn_private.h"
#include "tests/base/http/fixture.h"

/* --- Time. --- */

static void test_slow_head(struct fixture *f)
{
    struct client c;

    open_client(f, &c);
    client_send(&c, "GET / HT");
    assert_int_equal(client_answer(&c, false, NULL, NULL), 408);
    client_read_to_end(&c);
    client_close(&c);
    open_client(f, &c);   /* Not even a byte: closed without a word. */
    client_read_to_end(&c);
    assert_int_equal(c.size, 0);
    client_close(&c);
}

static void test_idle(struct fixture *f)
{
    struct client c;

    open_client(f, &c);
    client_send(&c, GET("/a"));
    assert_int_equal(client_answer(&c, false, NULL, NULL), 200);
    client_read_to_end(&c);
    assert_int_equal(c.size, c.taken);
    client_close(&c);
}

static void server__idle_connections_are_closed(void **state)
{
    struct fixture warm = { .limits.idle_timeout_ms = 20 };
    struct fixture cold = { .limits.idle_timeout_ms = 270 };   /* After the buffer was given back. */
    (void)state;
    run(&warm, test_idle);
    run(&cold, test_idle);
}

static void test_slow_body(struct fixture *f)
{
    struct client c;

    open_client(f, &c);
    client_send(&c, "PUT /a HTTP/1.1\r\n" HOST "Content-Length: 10\r\n\r\nhalf");
    assert_int_equal(client_answer(&c, false, NULL, NULL), 408);
    assert_int_equal(f->body_rc, -ETIMEDOUT);
    client_read_to_end(&c);
    client_close(&c);
    open_client(f, &c);
    client_send(&c, "PUT /a HTTP/1.1\r\n" HOST "Transfer-Encoding: chunked\r\n\r\n5\r\nhello");
    assert_int_equal(client_answer(&c, false, NULL, NULL), 408);
    client_read_to_end(&c);
    client_close(&c);
}

static void test_slow_reader(struct fixture *f)
{
    struct client c;

    open_client(f, &c);
    client_send(&c, GET("/endless"));
    while (f->write_rc == 0)
        task_sleep(NS_PER_MS);   /* The server's own time-out is what is waited for. */
    assert_int_equal(f->write_rc, -ETIMEDOUT);
    client_close(&c);
}

/* What a stalled client finds afterwards is what a slow client must read before the server can see all of its progress. */
static void test_unsent_bytes(struct fixture *f)
{
    struct client c;

    open_client(f, &c);
    assert_int_equal(setsockopt(c.conn->pfd.fd, SOL_SOCKET, SO_RCVBUF, &(int) { 128 * 1024 }, sizeof(int)), 0);
    client_send(&c, GET("/endless"));
    while (f->write_rc == 0)
        task_sleep(NS_PER_MS);
    client_read_to_end(&c);
    assert_in_range(c.size, 1, 3 * HTTP_SEND_PIECE_BYTES);
    client_close(&c);
}

enum { STEADY_TIMEOUT_MS = 1000, STEADY_READ_BYTES = 32 * 1024, STEADY_PAUSE_MS = 30 };

/* The client takes a piece in a quarter of the timeout, and the handler's one write in three timeouts. */
static void test_steady_reader(struct fixture *f)
{
    struct client c;
    size_t        size;

    open_client(f, &c);
    assert_int_equal(setsockopt(c.conn->pfd.fd, SOL_SOCKET, SO_RCVBUF, &(int) { 64 * 1024 }, sizeof(int)), 0);
    client_send(&c, GET("/one-write"));
    assert_int_equal(client_head(&c, NULL), 200);
    while (c.size < c.taken + ONE_WRITE_BYTES) {
        assert_int_equal(conn_read(c.conn, c.text + c.size, STEADY_READ_BYTES, client_deadline(&c), &size), 0);
        assert_int_not_equal(size, 0);
        c.size += size;
        task_sleep((int64_t)size * STEADY_PAUSE_MS * NS_PER_MS / STEADY_READ_BYTES);
    }
    assert_one_write(c.text + c.taken);
    assert_int_equal(f->write_rc, 0);
    client_close(&c);
}

static void discard(struct client *c, size_t bytes)
{
    for (size_t size; bytes > 0; bytes -= size) {
        assert_int_equal(conn_read(c->conn, c->text, bytes < STEADY_READ_BYTES ? bytes : STEADY_READ_BYTES, client_deadline(c), &size), 0);
        assert_int_not_equal(size, 0);
    }
}

/* To the server, a client that reads slowly from a large buffer takes nothing for a long time. */
static void test_slowed_reader(struct fixture *f)
{
    struct client c;

    open_client(f, &c);
    client_send(&c, GET("/endless"));
    discard(&c, 16 * 1024 * 1024);
    task_sleep(2 * STEADY_TIMEOUT_MS * NS_PER_MS);
    assert_int_equal(f->write_rc, 0);
    client_close(&c);
}

static void test_one_chunk(struct fixture *f)
{
    static const char line[] = "300000\r\n", tail[] = "\r\n0\r\n\r\n";
    struct client     c;

    open_client(f, &c);
    client_send(&c, "GET /one-chunk HTTP/1.1\r\n" HOST "Connection: close\r\n\r\n");
    assert_int_equal(client_head(&c, NULL), 200);
    client_read_to_end(&c);
    assert_memory_equal(c.text + c.taken, line, strlen(line));
    assert_one_write(c.text + c.taken + strlen(line));
    assert_string_equal(c.text + c.taken + strlen(line) + ONE_WRITE_BYTES, tail);
    client_close(&c);
}

/* --- Overload and stopping. --- */

static void test_overload(struct fixture *f)
{
    struct client a, b;
    struct slice  head;

    open_client(f, &a);
    client_send(&a, GET("/hang"));
    assert_int_equal(event_wait(&f->entered, client_deadline(&a)), 0);
    open_client(f, &b);
    client_send(&b, GET("/a"));
    assert_int_equal(client_answer(&b, false, &head, NULL), 503);
    assert_true(slice_equal(client_header(head, "Retry-After"), SLICE("1")));
    event_set(&f->release);
    assert_int_equal(client_answer(&a, false, NULL, NULL), 200);
    client_send(&b, GET("/a"));   /* The connection was kept, and there is room again. */
    assert_int_equal(client_answer(&b, false, NULL, NULL), 200);
    client_close(&a);
    client_close(&b);
}

#define GET_AS(tenant, path) "GET " path " HTTP/1.1\r\n" HOST "X-Tenant: " tenant "\r\n\r\n"

static void test_turns(struct fixture *f)
{
    struct client reader, writer, busy, spare, other;

    open_client(f, &reader);   /* One that takes no answer, and one that sends no body: neither keeps the only turn. */
    client_send(&reader, GET_AS("slow", "/endless"));
    open_client(f, &writer);
    client_send(&writer, "PUT /a HTTP/1.1\r\n" HOST "X-Tenant: slow\r\nContent-Length: 10\r\n\r\nhalf");
    open_client(f, &other);
    client_send(&other, GET_AS("quick", "/a"));
    assert_int_equal(client_answer(&other, false, NULL, NULL), 200);
    open_client(f, &busy);     /* One that works does. */
    client_send(&busy, GET_AS("busy", "/hang"));
    assert_int_equal(event_wait(&f->entered, client_deadline(&busy)), 0);
    event_clear(&f->entered);
    open_client(f, &spare);    /* A second one takes the spare turn. */
    client_send(&spare, GET_AS("busy", "/hang"));
    assert_int_equal(event_wait(&f->entered, client_deadline(&spare)), 0);
    uint32_t handled = f->handled;
    client_send(&other, GET_AS("quick", "/a"));
    while (f->handled == handled)
        task_yield();
    assert_int_equal(http_server_requests(f->server), 5);
    event_set(&f->release);
    assert_int_equal(client_answer(&busy, false, NULL, NULL), 200);
    assert_int_equal(client_answer(&other, false, NULL, NULL), 200);
    client_close(&reader);
    client_close(&writer);
    assert_int_equal(client_answer(&spare, false, NULL, NULL), 200);
    client_close(&spare);
    client_close(&busy);
    client_close(&other);
}

static void test_connections_max(struct fixture *f)
{
    struct client a, b, c;
    struct slice  head;

    open_client(f, &a);
    client_send(&a, GET("/a"));
    assert_int_equal(client_answer(&a, false, NULL, NULL), 200);
    open_client(f, &b);
    client_send(&b, GET("/a"));
    assert_int_equal(client_answer(&b, false, NULL, NULL), 200);
    open_client(f, &c);
    assert_int_equal(client_answer(&c, false, &head, NULL), 503);
    assert_non_null(client_header(head, "Retry-After").data);
    client_read_to_end(&c);
    client_close(&c);
    client_close(&b);
    while (http_server_connections(f->server) == 2)
        task_yield();
    open_client(f, &c);
    client_send(&c, GET("/a"));
    assert_int_equal(client_answer(&c, false, NULL, NULL), 200);
    client_close(&c);
    client_close(&a);
}

static void stop_task(void *arg)
{
    struct fixture *f = arg;
    http_server_stop(f->server, env_now(f->env) + 10 * NS_PER_S);
}

static void test_graceful_stop(struct fixture *f)
{
    struct client idle, busy, late;
    struct slice  head;
    uint16_t      port = http_server_port(f->server);
    char          address[32];

    open_client(f, &idle);
    client_send(&idle, GET("/a"));
    assert_int_equal(client_answer(&idle, false, NULL, NULL), 200);
    open_client(f, &busy);
    client_send(&busy, GET("/hang") GET("/a"));
    assert_int_equal(event_wait(&f->entered, client_deadline(&busy)), 0);
    assert_int_equal(env_spawn(f->env, "stop", stop_task, f), 0);
    client_read_to_end(&idle);   /* Idle connections end at once, */
    snprintf(address, sizeof address, "127.0.0.1:%u", port);
    assert_int_not_equal(conn_connect(f->env, address, client_deadline(&idle), &late.conn, NULL), 0);
    event_set(&f->release);      /* and requests are finished. */
    assert_int_equal(client_answer(&busy, false, &head, NULL), 200);
    assert_true(slice_equal(client_header(head, "Connection"), SLICE("close")));
    assert_int_equal(client_answer(&busy, false, &head, NULL), -1);
    client_close(&idle);
    client_close(&busy);
}

static void test_drain(struct fixture *f)
{
    struct client kept, fresh;
    struct slice  head;

    open_client(f, &kept);
    client_send(&kept, GET("/a"));
    assert_int_equal(client_answer(&kept, false, NULL, NULL), 200);
    open_client(f, &fresh);
    while (http_server_connections(f->server) < 2)
        task_yield();
    http_server_drain(f->server, 5000);
    client_send(&kept, GET("/a"));    /* It was told that it may. */
    assert_int_equal(client_answer(&kept, false, &head, NULL), 200);
    assert_true(slice_equal(client_header(head, "Connection"), SLICE("close")));
    client_read_to_end(&kept);
    client_send(&fresh, GET("/a"));   /* So was who was accepted. */
    assert_int_equal(client_answer(&fresh, false, &head, NULL), 200);
    assert_true(slice_equal(client_header(head, "Connection"), SLICE("close")));
    client_close(&kept);
    client_close(&fresh);
}

static void test_stop_deadline(struct fixture *f)
{
    struct client c;

    open_client(f, &c);
    client_send(&c, GET("/hang"));
    assert_int_equal(event_wait(&f->entered, client_deadline(&c)), 0);
    http_server_stop(f->server, env_now(f->env));
    assert_int_equal(http_server_connections(f->server), 0);
    client_read_to_end(&c);
    client_close(&c);
}

#define GET_FOR(project, path) "GET " path " HTTP/1.1\r\n" HOST "X-Project: " project "\r\n\r\n"
enum { CROWD = 16 };

static void test_connection_shares(struct fixture *f)
{
    struct client modest, crowd[2 * CROWD];

    open_client(f, &modest);
    client_send(&modest, GET_FOR("modest", "/a"));
    assert_int_equal(client_answer(&modest, false, NULL, NULL), 200);
    for (int i = 0; i < 2 * CROWD; i++) {
        open_client(f, &crowd[i]);
        client_send(&crowd[i], GET_FOR("greedy", "/a"));
        assert_int_equal(client_answer(&crowd[i], false, NULL, NULL), 200);
    }
    assert_int_equal(http_server_connections(f->server), CROWD);
    client_read_to_end(&crowd[0]);
    client_send(&modest, GET_FOR("modest", "/a"));
    assert_int_equal(client_answer(&modest, false, NULL, NULL), 200);
    client_close(&modest);
    for (int i = 0; i < 2 * CROWD; i++)
        client_close(&crowd[i]);
}

static void test_request_shares(struct fixture *f)
{
    struct client crowd[CROWD], *last = &crowd[CROWD - 1];

    for (uint32_t i = 0; i < CROWD; i++) {
        open_client(f, &crowd[i]);
        client_send(&crowd[i], GET_FOR("greedy", "/hang"));
        while (f->handled <= i)
            task_sleep(NS_PER_MS);
    }
    assert_int_equal(client_answer(last, false, NULL, NULL), 503);
    client_send(last, GET_FOR("modest", "/a"));
    assert_int_equal(client_answer(last, false, NULL, NULL), 200);
    event_set(&f->release);
    for (int i = 0; i < CROWD; i++)
        client_close(&crowd[i]);
}

static void test_whole_limit(struct fixture *f)
{
    struct client crowd[CROWD + 1], *last = &crowd[CROWD];

    for (uint32_t i = 0; i <= CROWD; i++) {
        open_client(f, &crowd[i]);
        client_send(&crowd[i], GET_AS("greedy", "/hang"));
        while (f->handled <= i)
            task_sleep(NS_PER_MS);
    }
    assert_int_equal(client_answer(last, false, NULL, NULL), 503);
    client_send(last, GET_AS("modest", "/a"));
    assert_int_equal(client_answer(last, false, NULL, NULL), 200);
    event_set(&f->release);
    for (int i = 0; i < CROWD; i++)
        assert_int_equal(client_answer(&crowd[i], false, NULL, NULL), 200);
    for (int i = 0; i <= CROWD; i++)
        client_close(&crowd[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SERVER_CASE(limit__the_project_with_the_most_connections_gives_way, .test = test_connection_shares, .limits.connections_max = CROWD),
        SERVER_CASE(limit__a_project_leaves_requests_to_others, .test = test_request_shares, .limits.requests_max = CROWD),
        SERVER_CASE(limit__a_tenant_gets_the_whole_limit_and_another_is_still_served, .test = test_whole_limit, .limits.requests_max = CROWD),
        SERVER_CASE(server__slow_head_is_408, .test = test_slow_head, .limits.header_timeout_ms = 20),
        cmocka_unit_test(server__idle_connections_are_closed),
        SERVER_CASE(server__slow_body_times_out, .test = test_slow_body, .limits.body_timeout_ms = 20),
        SERVER_CASE(server__slow_reader_times_out, .test = test_slow_reader, .limits.send_timeout_ms = 20),
        SERVER_CASE(server__stays_close_to_a_slow_reader, .test = test_unsent_bytes, .limits.send_timeout_ms = 200),
        SERVER_CASE(server__a_reader_has_time_for_what_it_has_buffered, .test = test_slowed_reader, .limits.send_timeout_ms = STEADY_TIMEOUT_MS),
        SERVER_CASE(server__many_parts_are_one_chunk, .test = test_one_chunk),
        SERVER_CASE(server__a_steady_reader_has_a_timeout_for_each_piece, .test = test_steady_reader, .limits.send_timeout_ms = STEADY_TIMEOUT_MS),
        SERVER_CASE(limit__requests_being_handled, .test = test_overload, .limits.requests_max = 1),
        SERVER_CASE(server__turns_are_for_work, .test = test_turns, .limits.turns = 1),
        SERVER_CASE(limit__connections, .test = test_connections_max, .limits.connections_max = 2),
        SERVER_CASE(server__stops_gracefully, .test = test_graceful_stop),
        SERVER_CASE(server__drain_answers_who_could_not_know, .test = test_drain),
        SERVER_CASE(server__stop_cancels_at_its_deadline, .test = test_stop_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
