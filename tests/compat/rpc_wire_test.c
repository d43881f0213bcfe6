/* Fixed hellos and frame headers keep their meaning, and each frame takes the connection that docs/formats/rpc.md
 * names. The test plays node 2 on plain sockets. */
#include <stdio.h>
#include <stdlib.h>

#include "base/attention.h"
#include "base/bytes.h"
#include "base/env_kernel.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/rpc_order.h"
#include "base/rpc_private.h"
#include "base/rpc_tcp.h"
#include "tests/lib/test.h"

enum {
    CLUSTER = 0x1234,
    METHOD_FETCH = 3,
    HELLO_BYTES = 64,
    TAIL_BYTES = 8,
    LARGE = 256 * 1024,
    WAIT_S = 120
};

static const char hello_of_0_4[] = "525348454c4c4f00010000000200000034120000000000000200000001000000"
                                   "000000000000000000000000000000000000000000000000aa4e304440d143ec";
static const char hello_first[] = "525348454c4c4f00010000000300000034120000000000000200000001000000"
                                  "000000000000000077000000000000000000000000000000c359f40df0565257";
static const char hello_bulk[] = "525348454c4c4f00030000000300000034120000000000000200000001000000"
                                 "000000000000000077000000000000000100000000000000aca3738af3d49755";
static const char hello_bulk_of_other_pair[] =
    "525348454c4c4f00030000000300000034120000000000000200000001000000"
    "000000000000000079000000000000000100000000000000c40e089918ed652a";
static const char hello_of_0_6[] = "525348454c4c4f00030000000600000034120000000000000200000001000000"
                                   "0000000000000000770000000000000000000000000000004e19fa500e3c0b8c";
static const char hello_stream_of_0_4[] = "525348454c4c4f00010000000200000034120000000000000200000001000000"
                                          "0100000055555555555555555555555555555555000000004d35ce7bbc223d21";
static const char hello_answer[] = "525348454c4c4f00030000000600000034120000000000000100000002000000"
                                   "000000000000000000000000000000000000000000000000b1cda28bd0c8b09f";
static const char hello_answer_at_0_6[] = "525348454c4c4f00060000000600000034120000000000000100000002000000"
                                          "000000000000000000000000000000000000000000000000a240e8d4eab2cd1e";
static const char hello_answer_to_stream[] =
    "525348454c4c4f00010000000600000034120000000000000100000002000000"
    "000000000000000000000000000000000000000000000000dcd67ebcae4b8d0c";
static const char header_with_flow[] = "5253520101000300000000000000000000000000020000003412000000000000"
                                       "05000000000000000600000000000000e8030000010000007478310000000000"
                                       "0000000000000000000000000000000000000000000000000000000000000000"
                                       "00000000000000008877665544332211ddccbbaa020300008ffbe1b30370ad60";
static const char header_demoted[] = "5253520101000300000000000000000000000000020000003412000000000000"
                                     "05000000000000000600000000000000e8030000010000007478310000000000"
                                     "0000000000000000000000000000000000000000000000000000000000000000"
                                     "00000000000000008877665544332211ddccbbaa010001003bd13a3ab6197e07";
static const char ping_link_shared[] = "5253520103000000000000000000000000000000020000003412000000000000"
                                       "0100000000000000000000000000000000000000010000000000000000000000"
                                       "0000000000000000000000000000000000000000000000000000000000000000"
                                       "00000000000000000000000000000000000000000000000011d6fc02a95e9542";

static struct {
    struct env *env;
    struct rpc *rpc;
    struct rpc_tcp *tcp;
    struct rpc_fan fan;
    struct conn *first, *bulk;
    _Atomic uint32_t cluster_version;
    uint32_t streams;
    void (*body)(void);
} t;

static struct rpc_header unpack_sample(const char *sample, uint8_t bytes[RPC_FRAME_HEADER_BYTES])
{
    struct rpc_header header;

    assert_true(hex_decode(bytes, RPC_FRAME_HEADER_BYTES, slice_str(sample)));
    assert_int_equal(rpc_header_unpack(slice_of(bytes, RPC_FRAME_HEADER_BYTES), &header), 0);
    return header;
}

static void header__carries_the_flow(void **state)
{
    uint8_t bytes[RPC_FRAME_HEADER_BYTES], *packed;
    struct rpc_header header = unpack_sample(header_with_flow, bytes);
    struct rpc_frame frame;

    (void)state;
    assert_string_equal(header.trace, "tx1");
    assert_int_equal(header.flow.subject, 0x1122334455667788);
    assert_int_equal(header.flow.project, 0xaabbccdd);
    assert_int_equal(header.flow.flow_class, FLOW_BACKGROUND);
    assert_int_equal(header.flow.job, FLOW_JOB_SCRUB);
    assert_int_equal(rpc_frame_pack(&header, SLICE_NONE, NULL, &frame, &packed), 0);
    assert_memory_equal(packed, bytes, sizeof bytes);
    free(packed);
}

static void header__carries_the_flags(void **state)
{
    uint8_t bytes[RPC_FRAME_HEADER_BYTES];
    struct rpc_header ping = unpack_sample(ping_link_shared, bytes);

    (void)state;
    assert_int_equal(ping.kind, RPC_PING);
    assert_int_equal(ping.epoch, RPC_PING_LINK_SHARED);
    assert_true(unpack_sample(header_demoted, bytes).flow.demoted);
    assert_false(unpack_sample(header_with_flow, bytes).flow.demoted);
}

static void add_payload(struct rpc_message *message, uint32_t bytes)
{
    struct buf *buf = buf_new(bytes);

    memset(buf->data, 0, bytes);
    assert_int_equal(rpc_message_add(message, buf, 0, bytes), 0);
    buf_unref(buf);
}

static int on_fetch(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                    struct error *err)
{
    (void)ctx;
    (void)err;
    add_payload(reply, (uint32_t)request->epoch);
    return 0;
}

/* False: the connection was closed. */
WAITS static bool receive(struct conn *conn, uint8_t *to, size_t size)
{
    for (size_t n = 0; size > 0; to += n, size -= n) {
        int rc = conn_read(conn, to, size, t.fan.deadline, &n);

        assert_int_not_equal(rc, -ETIMEDOUT);
        if (rc != 0 || n == 0)
            return false;
    }
    return true;
}

WAITS static struct conn *exchange_hellos(const char *hello, const char *answer)
{
    uint8_t bytes[HELLO_BYTES];
    char text[2 * HELLO_BYTES + 1];
    struct conn *conn;

    snprintf(text, sizeof text, "127.0.0.1:%u", rpc_tcp_port(t.tcp));
    assert_int_equal(conn_connect(t.env, text, t.fan.deadline, &conn, NULL), 0);
    assert_true(hex_decode(bytes, sizeof bytes, slice_str(hello)));
    assert_int_equal(conn_write(conn, &(struct iovec){bytes, sizeof bytes}, 1, t.fan.deadline), 0);
    assert_true(receive(conn, bytes, sizeof bytes));
    hex_encode(text, bytes, sizeof bytes);
    assert_string_equal(text, answer);
    return conn;
}

WAITS static struct conn *greet(const char *hello)
{
    return exchange_hellos(hello, t.cluster_version ? hello_answer_at_0_6 : hello_answer);
}

/* Frames are told apart by their epochs. 0: the connection was closed. */
WAITS static uint64_t next_epoch(struct conn *conn)
{
    static uint8_t bytes[LARGE + TAIL_BYTES];
    struct rpc_header header;

    do {
        if (!receive(conn, bytes, RPC_FRAME_HEADER_BYTES))
            return 0;
        assert_int_equal(rpc_header_unpack(slice_of(bytes, RPC_FRAME_HEADER_BYTES), &header), 0);
        assert_true(receive(conn, bytes, header.payload_size + TAIL_BYTES));
    } while (header.kind == RPC_PING);
    return header.epoch;
}

static void call(struct rpc_fan *fan, uint64_t epoch, enum flow_class flow_class, uint32_t project,
                 uint32_t bytes)
{
    struct rpc_message *message = rpc_message_new();
    struct flow former = task_set_flow((struct flow){.project = project, .flow_class = (uint8_t)flow_class});

    add_payload(message, bytes);
    rpc_fan_send(fan, 0, 2, METHOD_FETCH, epoch, message);
    rpc_message_unref(message);
    task_set_flow(former);
}

WAITS static void fetch(uint32_t bytes)
{
    struct rpc_header header = {.kind = RPC_REQUEST,
                                .method = METHOD_FETCH,
                                .from = 2,
                                .to = 1,
                                .cluster_id = CLUSTER,
                                .epoch = bytes,
                                .left_ms = RPC_LEFT_FOREVER};
    struct rpc_frame frame;
    uint8_t *packed, tail[TAIL_BYTES];

    assert_int_equal(rpc_frame_pack(&header, SLICE_NONE, NULL, &frame, &packed), 0);
    put_u64le(tail, frame.tail);
    struct iovec iov[] = {{packed, frame.head.size}, {tail, sizeof tail}};
    assert_int_equal(conn_write(t.first, iov, 2, t.fan.deadline), 0);
    free(packed);
}

WAITS static void pair__small_frames_pass_unread_bulk_frames(void)
{
    t.first = greet(hello_first);
    t.bulk = greet(hello_bulk);
    for (int i = 0; i < 40; i++)
        call(&t.fan, 1, FLOW_BULK, 1, LARGE);
    call(&t.fan, 2, FLOW_INTERACTIVE, 1, 4096);
    call(&t.fan, 3, FLOW_BULK, 1, 100);
    call(&t.fan, 6, FLOW_BULK, 1, 20000);
    t.fan.in_order = true;
    call(&t.fan, 4, FLOW_INTERACTIVE, 1, 100);
    call(&t.fan, 5, FLOW_BULK, 2, LARGE);
    assert_int_equal(next_epoch(t.first), 2);
    assert_int_equal(next_epoch(t.first), 3);
    assert_int_equal(next_epoch(t.bulk), 1);
    assert_int_equal(next_epoch(t.bulk), 6);
    assert_int_equal(next_epoch(t.bulk), 5);
    for (int i = 1; i < 40; i++)
        assert_int_equal(next_epoch(t.bulk), 1);
    assert_int_equal(next_epoch(t.bulk), 4);
}

WAITS static void pair__large_reply_waits_for_its_own_bulk_connection(void)
{
    t.first = greet(hello_first);
    fetch(LARGE);
    fetch(4096);
    assert_int_equal(next_epoch(t.first), 4096);
    struct conn *stray = greet(hello_bulk_of_other_pair);
    assert_int_equal(next_epoch(stray), 0);
    conn_free(stray);
    t.bulk = greet(hello_bulk);
    assert_int_equal(next_epoch(t.bulk), LARGE);
}

WAITS static void pair__breaks_as_one(void)
{
    const struct rpc_reply *reply;

    t.first = greet(hello_first);
    t.bulk = greet(hello_bulk);
    call(&t.fan, 1, FLOW_INTERACTIVE, 1, 1);
    assert_int_equal(next_epoch(t.first), 1);
    t.bulk = conn_free(t.bulk);
    int64_t before_silence = env_now(t.env) + RPC_TCP_SILENCE_MS * NS_PER_MS * 2 / 3;
    assert_int_equal(rpc_fan_next(&t.fan, before_silence, &reply), 0);
    assert_int_equal(reply->code, -E_CLOSED);
    assert_int_equal(next_epoch(t.first), 0);
}

WAITS static void queue__drops_expired_requests(void)
{
    struct rpc_fan brief;

    t.first = greet(hello_first);
    rpc_fan_open(&brief, t.rpc, env_now(t.env) + 50 * NS_PER_MS);
    call(&brief, 1, FLOW_BULK, 1, LARGE);
    call(&t.fan, 2, FLOW_BULK, 1, LARGE);
    assert_int_equal(task_sleep_until(brief.deadline), 0);
    t.bulk = greet(hello_bulk);
    assert_int_equal(next_epoch(t.bulk), 2);
    rpc_fan_close(&brief);
}

WAITS static void expect_refusal(const char *hello, const char *words)
{
    struct attention raised[ATTENTION_SUBJECTS_MAX];

    attention_clear(ATTENTION_OLD_RELEASE, "2");
    t.first = greet(hello);
    assert_int_equal(next_epoch(t.first), 0);
    t.first = conn_free(t.first);
    attention_list(ATTENTION_OLD_RELEASE, raised);
    assert_true(raised[0].last_s && strstr(raised[0].detail, words));
}

WAITS static void hello__of_0_4_is_refused(void)
{
    expect_refusal(hello_of_0_4,
                   "node 2 runs release 0.4 or earlier, which cannot work beside 0.6; stop all");
}

WAITS static void hello__of_0_5_is_refused_once_the_cluster_has_reached_0_6(void)
{
    t.cluster_version = 6;
    expect_refusal(hello_first, "node 2 runs release 0.5, but the cluster has reached 0.6; install 0.6");
    expect_refusal(hello_of_0_4,
                   "node 2 runs release 0.4 or earlier, but the cluster has reached 0.6; install");
    t.first = greet(hello_of_0_6);
    fetch(4096);
    assert_int_equal(next_epoch(t.first), 4096);
    assert_false(rpc_tcp_has_older_peer(t.tcp));
}

WAITS static void peer_of_0_5__is_dropped_when_the_version_becomes_known(void)
{
    t.first = greet(hello_first);
    fetch(4096);
    assert_int_equal(next_epoch(t.first), 4096);
    assert_true(rpc_tcp_has_older_peer(t.tcp));
    t.cluster_version = 6;
    fetch(4096);
    assert_int_equal(next_epoch(t.first), 0);
}

WAITS static void stream__of_an_old_relay_is_served(void)
{
    t.cluster_version = 6;
    t.first = exchange_hellos(hello_stream_of_0_4, hello_answer_to_stream);
    assert_int_equal(next_epoch(t.first), 0);
    assert_int_equal(t.streams, 1);
}

static void count_stream(void *ctx, struct conn *conn, uint32_t node, const struct rpc_credential *credential,
                         const uint8_t tag[RPC_STREAM_TAG_BYTES])
{
    (void)ctx;
    (void)credential;
    t.streams += node == 2 && tag[0] == 0x55;
    conn_free(conn);
}

WAITS static void run_node(struct env *env, void *arg)
{
    (void)arg;
    t.env = env;
    t.rpc = rpc_new(env, CLUSTER);
    rpc_register(t.rpc, METHOD_FETCH, "fetch", NULL, NULL, on_fetch, NULL);
    t.cluster_version = 0;
    const struct rpc_tcp_options options = {
        .listen = "127.0.0.1:0", .stream = count_stream, .cluster_version = &t.cluster_version};
    assert_int_equal(rpc_tcp_new(t.rpc, CLUSTER, &options, &t.tcp, NULL), 0);
    rpc_fan_open(&t.fan, t.rpc, env_now(env) + WAIT_S * NS_PER_S);
    t.body();
    rpc_fan_close(&t.fan);
    t.first = conn_free(t.first);
    t.bulk = conn_free(t.bulk);
    rpc_tcp_close(t.tcp);
    while (env->group.count > 1)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    rpc_free(t.rpc);
}

static void run(void **state)
{
    t.body = *(void (**)(void)) * state;
    log_set_level(LOG_ERROR);
    assert_int_equal(kernel_main(&(struct kernel_options){.node_id = 1}, run_node, NULL), 0);
    buf_trim();
}

#define ON_NODE(body)                                                                                        \
    {                                                                                                        \
        .name = #body, .test_func = run, .initial_state = &(void (*)(void))                                  \
        {                                                                                                    \
            body                                                                                             \
        }                                                                                                    \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(header__carries_the_flow),
        cmocka_unit_test(header__carries_the_flags),
        ON_NODE(pair__small_frames_pass_unread_bulk_frames),
        ON_NODE(pair__large_reply_waits_for_its_own_bulk_connection),
        ON_NODE(pair__breaks_as_one),
        ON_NODE(queue__drops_expired_requests),
        ON_NODE(hello__of_0_4_is_refused),
        ON_NODE(hello__of_0_5_is_refused_once_the_cluster_has_reached_0_6),
        ON_NODE(peer_of_0_5__is_dropped_when_the_version_becomes_known),
        ON_NODE(stream__of_an_old_relay_is_served),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
