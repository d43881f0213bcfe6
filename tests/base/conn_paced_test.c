/* tests/base/conn_paced_test.c - a patient write lasts as long as the peer takes bytes. */
#include "base/conn_paced.h"

#include <sys/socket.h>
#include <unistd.h>

#include "base/conn_private.h"
#include "base/env_kernel.h"
#include "tests/lib/test.h"

enum { PIECE_BYTES = 512, READS = 20, PAUSE_MS = 50, TIMEOUT_MS = 400 };

struct reader {
    int fd, reads;
};

/* Too little for the socket to report room. */
WAITS static void read_slowly(void *arg)
{
    struct reader *reader = arg;
    char piece[PIECE_BYTES];

    while (reader->reads < READS && task_sleep(PAUSE_MS * NS_PER_MS) == 0) {
        assert_int_equal(read(reader->fd, piece, sizeof piece), sizeof piece);
        reader->reads++;
    }
}

WAITS static void write_to_slow_reader(struct env *env, void *arg)
{
    (void)arg;
    char piece[PIECE_BYTES] = {0};
    struct conn *conn;
    int fd[2], rc;

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fd), 0);
    assert_int_equal(conn_of_socket(kernel_of(env), fd[0], &(struct sockaddr_storage){0}, &conn), 0);
    struct reader reader = {.fd = fd[1]};
    assert_int_equal(env_spawn(env, "reader", read_slowly, &reader), 0);
    do
        rc = conn_write_patiently(conn, &(struct iovec){piece, sizeof piece}, 1, TIMEOUT_MS * NS_PER_MS);
    while (rc == 0);
    assert_int_equal(rc, -ETIMEDOUT);
    assert_int_equal(reader.reads, READS);
    conn_free(conn);
    close(fd[1]);
}

static void conn__a_patient_write_times_out_only_when_the_peer_stops(void **state)
{
    (void)state;
    assert_int_equal(kernel_main(&(struct kernel_options){0}, write_to_slow_reader, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(conn__a_patient_write_times_out_only_when_the_peer_stops)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
