/* tests/base/http/websocket_test.c - frames in any pieces, and a relay in both directions. */
#include "tests/base/http/client.h"

#include "base/http/websocket.h"

/* --- Frames. --- */

struct told {
    char     data[512];
    size_t   size;
    int      event[16];
    uint32_t events;
    int      rc;
};

/* All events but MORE and DATA, and all data, when 'frames' come in pieces of 'piece' bytes. */
static struct told tell(const void *frames, size_t size, size_t piece)
{
    struct websocket_parser parser = { 0 };
    struct told             told = { 0 };
    uint8_t                 bytes[1024];

    assert_true(size <= sizeof bytes);
    memcpy(bytes, frames, size);
    for (size_t at = 0; at < size;) {
        size_t       end = at + piece < size ? at + piece : size, used;
        struct slice data;
        do {
            int event = websocket_parse(&parser, bytes + at, end - at, &used, &data);
            if (event < 0) {
                told.rc = event;
                return told;
            }
            assert_true(used > 0 && used <= end - at);
            at += used;
            if (event == WEBSOCKET_DATA) {
                memcpy(told.data + told.size, data.data, data.size);
                told.size += data.size;
            } else if (event != WEBSOCKET_MORE) {
                told.event[told.events++] = event;
                told.size += parser.control_size;
                memcpy(told.data + told.size - parser.control_size, parser.control, parser.control_size);
            }
        } while (at < end);
    }
    return told;
}

static void parse__pieces_do_not_matter(void **state)
{
    /* "Hel" and "lo" in two fragments with a ping between them, an empty frame, a close; the mask of RFC 6455, 5.7. */
    static const char frames[] = "\x01\x83\x37\xfa\x21\x3d\x7f\x9f\x4d" "\x89\x82\x37\xfa\x21\x3d\x5f\x93"
                                 "\x80\x82\x37\xfa\x21\x3d\x5b\x95" "\x82\x80\0\0\0\0" "\x88\x82\0\0\0\0\x03\xe8";
    (void)state;
    for (size_t piece = 1; piece < sizeof frames; piece++) {
        struct told told = tell(frames, sizeof frames - 1, piece);
        assert_int_equal(told.rc, 0);
        assert_int_equal(told.events, 2);
        assert_int_equal(told.event[0], WEBSOCKET_PING);
        assert_int_equal(told.event[1], WEBSOCKET_CLOSE);
        assert_int_equal(told.size, 9);
        assert_memory_equal(told.data, "Helhilo\x03\xe8", 9);
    }
}

static void parse__lengths(void **state)
{
    char frame[8 + 300] = "\x82\xfe\x01\x2c\0\0\0\0";
    (void)state;
    memset(frame + 8, 'x', 300);
    assert_int_equal(tell(frame, sizeof frame, 7).size, 300);
    struct websocket_parser parser = { 0 };
    uint8_t                 large[] = "\x82\xff\0\0\0\x01\0\0\0\0\0\0\0\0";
    size_t                  used;
    struct slice            data;
    assert_int_equal(websocket_parse(&parser, large, 14, &used, &data), WEBSOCKET_MORE);
    assert_true(parser.left == UINT64_C(1) << 32);
}

static void parse__what_no_client_may_send(void **state)
{
    static const struct { const char *bytes; size_t size; } bad[] = {
        { "\x82\x01\0\0\0\0", 6 },                  /* Not masked. */
        { "\xc2\x81\0\0\0\0x", 7 },                 /* An extension. */
        { "\x83\x80\0\0\0\0", 6 },                  /* No such opcode. */
        { "\x80\x80\0\0\0\0", 6 },                  /* Continues nothing. */
        { "\x02\x80\0\0\0\0\x82\x80\0\0\0\0", 12 }, /* A message inside another one. */
        { "\x09\x80\0\0\0\0", 6 },                  /* A ping in pieces. */
        { "\x89\xfe\0\x7e\0\0\0\0", 8 },            /* A ping of 126 bytes. */
        { "\x82\xff\x80\0\0\0\0\0\0\0\0\0\0\0", 14 },
    };
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_equal(tell(bad[i].bytes, bad[i].size, 100).rc, -E_SYNTAX);
}

/* --- The relay: a server in front of one that says everything again. --- */

struct scene {
    bool             client_ends;   /* Else the other side does. */
    struct env      *env;
    struct listener *echo;
    int              rc;
};

static void echo_run(void *arg)
{
    struct scene *s = arg;
    struct conn  *conn;
    char          bytes[64];
    size_t        size;

    assert_int_equal(listener_accept(s->echo, &conn), 0);
    while (conn_read(conn, bytes, sizeof bytes, TASK_FOREVER, &size) == 0 && size > 0 && bytes[0] != 'Q')
        assert_int_equal(conn_write(conn, &(struct iovec) { bytes, size }, 1, TASK_FOREVER), 0);
    conn_free(conn);
}

static void relay(void *ctx, struct http_request *rq)
{
    struct scene *s = ctx;
    struct conn  *other;
    char          address[32];

    if (!websocket_asked(rq)) {
        http_reply_begin(rq, 400);
        http_reply_empty(rq);
        return;
    }
    snprintf(address, sizeof address, "127.0.0.1:%u", listener_port(s->echo));
    assert_int_equal(conn_connect(s->env, address, TASK_FOREVER, &other, NULL), 0);
    s->rc = websocket_relay(rq, other);
    conn_free(other);
}

static void expect(struct client *c, const char *bytes, size_t size)
{
    while (c->size - c->taken < size && client_more(c))
        ;
    assert_true(c->size - c->taken >= size);
    assert_memory_equal(c->text + c->taken, bytes, size);
    c->taken += size;
}

static void test_relay(struct env *env, void *arg)
{
    struct scene              *s = arg;
    struct http_server_options options = { .name = "other" };
    struct http_server        *server = http_server_new(env, &options, relay, s);
    struct client              c;
    struct slice               head = SLICE_NONE;

    s->env = env;
    assert_int_equal(listener_new(env, "127.0.0.1:0", &s->echo, NULL), 0);
    assert_int_equal(env_spawn(env, "echo", echo_run, s), 0);
    assert_int_equal(http_server_listen(server, "127.0.0.1:0", NULL), 0);
    client_open(&c, env, http_server_port(server), NULL);
    /* The first frame comes in one piece with the request. */
    static const char first[] = "GET / HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n"
                                "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: base64, binary\r\n"
                                "\r\n\x82\x82\0\0\0\0hi";
    assert_int_equal(client_try_send(&c, first, sizeof first - 1), 0);
    assert_int_equal(client_head(&c, &head), 101);
    assert_true(slice_equal(client_header(head, "Sec-WebSocket-Accept"), SLICE("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")));   /* RFC 6455, 1.3 */
    assert_true(slice_equal(client_header(head, "Sec-WebSocket-Protocol"), SLICE("binary")));
    expect(&c, "\x82\x02hi", 4);
    assert_int_equal(client_try_send(&c, "\x89\x81\0\0\0\0p", 7), 0);
    expect(&c, "\x8a\x01p", 3);
    if (s->client_ends)
        assert_int_equal(client_try_send(&c, "\x88\x82\0\0\0\0\x03\xe8", 8), 0);
    else
        assert_int_equal(client_try_send(&c, "\x82\x81\0\0\0\0Q", 7), 0);   /* Ends the other side. */
    expect(&c, "\x88\x02\x03\xe8", 4);
    client_read_to_end(&c);
    assert_int_equal(c.taken, c.size);   /* One close is all. */
    client_close(&c);
    s->echo = listener_free(s->echo);
    http_server_stop(server, env_now(env) + 10 * NS_PER_S);
    http_server_free(server);
    assert_int_equal(s->rc, 0);
}

static void relay__both_ways_until_one_ends(void **state)
{
    (void)state;
    for (int client_ends = 0; client_ends < 2; client_ends++) {
        struct scene s = { .rc = 1, .client_ends = client_ends };
        assert_int_equal(kernel_main(&(struct kernel_options) { .io_threads = 1, .cpu_threads = 1 }, test_relay, &s), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parse__pieces_do_not_matter),
        cmocka_unit_test(parse__lengths),
        cmocka_unit_test(parse__what_no_client_may_send),
        cmocka_unit_test(relay__both_ways_until_one_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
