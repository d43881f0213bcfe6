/* tests/base/conn_paced_test.c - a patient write lasts as long as the peer takes bytes. */
#include "base/conn_paced.h"

#include <sys/socket.h>
#include <unistd.h>

#include "base/budget.h"
#include "base/buf.h"
#include "base/conn_private.h"
#include "base/env_kernel.h"
#include "tests/lib/cases.h"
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

static const struct env_ops *real_ops;
static struct task *writer;
static uint32_t clock_reads;

/* The writer reads the clock for each wait, so the count tells its patience on a busy machine too. */
static int64_t count_clock_read(struct env *env)
{
    clock_reads += task_self() == writer;
    return real_ops->now(env);
}

WAITS static uint32_t count_waits(struct conn *conn)
{
    char piece[PIECE_BYTES] = {0};
    uint64_t sent = UINT32_MAX;
    int rc;

    do {
        clock_reads = 0;
        rc = conn_write_paced(conn, &(struct iovec){piece, sizeof piece}, 1, PIECE_BYTES, NS_PER_MS, &sent);
    } while (rc == 0);
    assert_int_equal(rc, -ETIMEDOUT);
    return clock_reads;
}

WAITS static void write_to_stalled_reader(struct env *env, void *arg)
{
    (void)arg;
    struct env_ops ops = *env->ops;
    struct buf *held[BUDGET_MIB_MIN];
    uint32_t count = 0;
    struct conn *conn;
    int fd[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fd), 0);
    assert_int_equal(conn_of_socket(kernel_of(env), fd[0], &(struct sockaddr_storage){0}, &conn), 0);
    writer = task_self();
    real_ops = env->ops;
    ops.now = count_clock_read;
    env->ops = &ops;
    uint32_t with_memory = count_waits(conn);
    while (count < BUDGET_MIB_MIN && !budget_exhausted())
        held[count++] = buf_new(BUF_SIZE_MAX);
    assert_in_range(count_waits(conn), 1, with_memory / 4);
    env->ops = real_ops;
    while (count > 0)
        buf_unref(held[--count]);
    conn_free(conn);
    close(fd[1]);
}

static void conn__a_stalled_peer_gets_no_extra_time_without_memory(void **state)
{
    (void)state;
    budget_set((uint64_t)BUDGET_MIB_MIN << 20, 1);
    assert_int_equal(kernel_main(&(struct kernel_options){0}, write_to_stalled_reader, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("conn__a_patient_write_times_out_only_when_the_peer_stops",
                  .on_kernel = write_to_slow_reader),
        cmocka_unit_test(conn__a_stalled_peer_gets_no_extra_time_without_memory)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
