/* Which connections to nodes are paced. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <sys/socket.h>

#include "base/schedule/conn_bulk.h"
#include "base/counter.h"
#include "base/env_kernel.h"
#include "tests/lib/cases.h"

enum { PEERS = 2, FRAME_BYTES = 1024, PATIENCE_S = 60 };

/* Hides that the peers are on the loopback, where nothing is paced. */
int getpeername(int fd, __SOCKADDR_ARG addr, socklen_t *len)
{
    (void)fd, (void)addr;
    *len = 0;
    errno = ENOTCONN;
    return -1;
}

WAITS static int64_t count_paced_bytes(struct conn *conn)
{
    static char frame[FRAME_BYTES];
    int64_t before = counter_value("link_paced_bytes");

    assert_int_equal(
        conn_write_bulk(conn, 1, FLOW_SYSTEM, &(struct iovec){frame, sizeof frame}, 1, PATIENCE_S * NS_PER_S),
        0);
    return counter_value("link_paced_bytes") - before;
}

WAITS static void write_beside_a_busy_peer(struct env *env, void *arg)
{
    struct listener *listener = NULL;
    struct conn *peers[PEERS];
    char address[32];

    (void)arg;
    assert_int_equal(listener_new(env, "127.0.0.1:0", &listener, NULL), 0);
    snprintf(address, sizeof address, "127.0.0.1:%u", listener_port(listener));
    for (int i = 0; i < PEERS; i++)
        assert_int_equal(conn_connect(env, address, env_now(env) + PATIENCE_S * NS_PER_S, &peers[i], NULL),
                         0);
    assert_int_equal(count_paced_bytes(peers[1]), 0);
    for (int i = 0; i < PEERS; i++) {
        conn_note_peer_link_shared(peers[0]);
        assert_int_equal(count_paced_bytes(peers[i]), FRAME_BYTES);
    }
    for (int i = 0; i < PEERS; i++)
        conn_free(peers[i]);
    listener_free(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("bulk__paces_all_nodes_while_one_is_busy", .on_kernel = write_beside_a_busy_peer)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
