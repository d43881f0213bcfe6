/* A client's socket buffers follow its rate. */
#include "base/schedule/conn_buffers.h"

#include <netinet/tcp.h>

#include "base/conn_private.h"
#include "base/conn_tcp.h"
#include "tests/lib/test.h"

enum { STEP_BYTES = 30000, KIB = 1024 };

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
    struct conn conn = {.pfd.fd = socket(AF_INET, SOCK_STREAM, 0)};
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
    const struct CMUnitTest tests[] = {cmocka_unit_test(buffers__follow_the_rate)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
