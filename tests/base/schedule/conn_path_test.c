/* A client's connections share one pacer, and their socket buffers follow their rates. */
#include "base/schedule/conn_path.h"

#include <netinet/tcp.h>

#include "base/schedule/conn_buffers.h"
#include "base/conn_private.h"
#include "tests/lib/test.h"

enum { STEP_BYTES = 30000, SEGMENT_BYTES = 1448, KIB = 1024 };

static struct conn conn_to(uint32_t host)
{
    struct conn conn = {.pfd.fd = socket(AF_INET, SOCK_STREAM, 0)};

    *(struct sockaddr_in *)&conn.peer =
        (struct sockaddr_in){.sin_family = AF_INET,
                             .sin_port = (uint16_t)conn.pfd.fd,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK + host)};
    return conn;
}

static bool may_write(struct conn_path *path, const struct conn *conn, int64_t ms)
{
    struct tcp_progress progress = {.segment_bytes = SEGMENT_BYTES};

    conn_path_merge_progress(path, conn, ms * NS_PER_MS, &progress);
    return link_pacer_poll(&path->pacing.pacer, ms * NS_PER_MS, &progress) <= ms * NS_PER_MS;
}

static void path__is_one_for_each_address(void **state)
{
    struct conn a = conn_to(1), b = conn_to(1), other = conn_to(2);
    struct conn_path *path = conn_path_join(&a), *other_path = conn_path_join(&other);

    (void)state;
    assert_ptr_equal(conn_path_join(&b), path);
    assert_ptr_not_equal(other_path, path);
    conn_path_leave(path, &a);
    conn_path_leave(path, &b);
    conn_path_leave(other_path, &other);
}

static void path__stays_short_behind_a_queue(void **state)
{
    struct conn first = conn_to(1), later = conn_to(1), other = conn_to(2);

    (void)state;
    assert_int_equal(conn_path_distance_ms(&first, NS_PER_MS, false), 1);
    assert_int_equal(conn_path_distance_ms(&later, 10 * NS_PER_MS, false), 1);
    assert_int_equal(conn_path_distance_ms(&other, 10 * NS_PER_MS, false), 10);
    assert_int_equal(conn_path_distance_ms(&other, 10 * NS_PER_MS, true), CONN_NEAR_MS - 1);
    assert_int_equal(conn_path_distance_ms(&later, 50 * NS_PER_MS, true), 50);
}

static void path__waits_only_briefly_for_a_silent_member(void **state)
{
    struct conn silent = conn_to(1);
    struct conn_path *path = conn_path_join(&silent);
    struct fair_item waiter;

    (void)state;
    link_pacer_start(&path->pacing.pacer, 0, 0);
    conn_path_note_write(path, &silent, 0, STEP_BYTES, &(struct tcp_progress){.sent = STEP_BYTES});
    assert_false(may_write(path, &silent, 5));
    assert_false(may_write(path, &silent, 20));
    fair_queue_push(&path->turn.waiting, &waiter, FLOW_SYSTEM, 1);
    assert_true(may_write(path, &silent, 21));
    fair_queue_remove(&path->turn.waiting, &waiter);
    conn_path_leave(path, &silent);
}

static int option_of(const struct conn *conn, int level, int name)
{
    int value = 0;

    assert_int_equal(getsockopt(conn->pfd.fd, level, name, &value, &(socklen_t){sizeof value}), 0);
    return value;
}

static void transfer_for_a_second(struct conn_buffers *buffers, struct conn *conn, size_t bytes_per_ms,
                                  bool crowded)
{
    for (int ms = 0; ms < 1000; ms++) {
        conn_buffers_note_bytes(buffers, buffers->updated_at + NS_PER_MS, bytes_per_ms);
        conn_buffers_fit_send(buffers, conn, true);
        conn_buffers_fit_receive(buffers, conn, 0, crowded);
    }
}

static void buffers__follow_the_rate(void **state)
{
    struct conn conn = conn_to(1);
    struct conn_buffers buffers = {0};

    (void)state;
    transfer_for_a_second(&buffers, &conn, KIB, true);
    assert_int_equal(buffers.unread_max, 64 * KIB);
    transfer_for_a_second(&buffers, &conn, KIB, false);
    assert_int_equal(option_of(&conn, IPPROTO_TCP, TCP_NOTSENT_LOWAT), 64 * KIB);
    assert_in_range(option_of(&conn, SOL_SOCKET, SO_RCVBUF), 256 * KIB, 1024 * KIB);
    assert_int_not_equal(option_of(&conn, SOL_SOCKET, SO_BUF_LOCK), 0);
    transfer_for_a_second(&buffers, &conn, STEP_BYTES, false);
    assert_int_equal(option_of(&conn, IPPROTO_TCP, TCP_NOTSENT_LOWAT), CONN_UNSENT_BYTES_MAX);
    assert_true(option_of(&conn, SOL_SOCKET, SO_RCVBUF) >= 2048 * KIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(path__is_one_for_each_address),
        cmocka_unit_test(path__waits_only_briefly_for_a_silent_member),
        cmocka_unit_test(path__stays_short_behind_a_queue),
        cmocka_unit_test(buffers__follow_the_rate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
