/* Senders of one window, on sockets whose progress the test dictates. */
#include "tests/lib/test.h"

#define conn_read_progress tell_progress
#include "base/schedule/conn_window.c" // NOLINT(bugprone-suspicious-include): with the progress below.

#include "tests/lib/cases.h"

enum { SENDERS = 3, SEGMENT_BYTES = 1448, ROOM_BYTES = 1 << 24, PATIENCE_S = 60 };

static struct conn conns[SENDERS];
static struct conn_sender senders[SENDERS];
static struct tcp_progress sockets[SENDERS];

bool tell_progress(const struct conn *conn, struct tcp_progress *ret_progress)
{
    *ret_progress = sockets[conn - conns];
    ret_progress->acked = sockets[conn - conns].acked++; /* No peer stalls, however slowly the test runs. */
    return true;
}

static void join_all(struct env *env)
{
    for (int i = 0; i < SENDERS; i++) {
        conns[i].kernel = kernel_of(env);
        sockets[i] = (struct tcp_progress){.peer_window = ROOM_BYTES, .segment_bytes = SEGMENT_BYTES};
        conn_window_join_uplink(&senders[i], &conns[i]);
    }
}

static void leave_all(void)
{
    for (int i = 0; i < SENDERS; i++)
        conn_window_leave(&senders[i]);
    assert_null(windows);
}

WAITS static int send_step(int sender, int64_t patience_ns)
{
    size_t bytes = ROOM_BYTES;
    int rc = conn_window_await_step(&senders[sender], FLOW_SYSTEM,
                                    env_now(&conns[sender].kernel->env) + patience_ns, &bytes);

    sockets[sender].unacked += rc == 0 ? (uint32_t)bytes : 0;
    conn_window_finish_step(&senders[sender], rc == 0 ? bytes : 0);
    return rc;
}

WAITS static void fill_window(int sender)
{
    while (is_open(windows))
        assert_int_equal(send_step(sender, 0), 0);
}

static uint64_t look(struct env *env)
{
    count_in_flight(windows, env_now(env));
    return windows->in_flight;
}

WAITS static void count_bytes_in_flight(struct env *env, void *arg)
{
    (void)arg;
    join_all(env);
    fill_window(0);
    assert_int_equal(send_step(1, 0), 0); /* Out of turn. */
    assert_int_equal(look(env), sockets[0].unacked + sockets[1].unacked);

    sockets[1].unacked = 0; /* These overtake the first sender's. */
    assert_int_equal(look(env), 0);

    uint32_t backlog = sockets[0].unacked; /* Does not count again with the next step. */
    assert_int_equal(send_step(0, 0), 0);
    assert_in_range(look(env), sockets[0].unacked - backlog, sockets[0].unacked - backlog / 2);
    sockets[0].unacked = 0;

    sockets[2].peer_window = 0; /* A slow reader, also once it has room again. */
    assert_int_equal(send_step(2, 0), 0);
    assert_int_equal(look(env), 0);
    sockets[2].peer_window = ROOM_BYTES;
    assert_int_equal(send_step(2, 0), 0);
    assert_int_equal(look(env), 0);

    assert_int_equal(send_step(1, 0), 0); /* A dead peer. */
    assert_int_equal(look(env), sockets[1].unacked);
    sockets[1].acked = senders[1].acked;
    senders[1].moved_at -= (STALL_MS + 1) * NS_PER_MS;
    assert_int_equal(look(env), 0);
    assert_int_equal(send_step(1, 0), 0);
    sockets[1].acked = senders[1].acked;
    assert_int_equal(look(env), 0);
    leave_all();
}

struct wait {
    int sender, rc;
    struct task *task;
    struct event ended;
};

WAITS static void wait_task(void *arg)
{
    struct wait *wait = arg;

    wait->task = task_self();
    wait->rc = send_step(wait->sender, PATIENCE_S * NS_PER_S);
    event_set(&wait->ended);
}

WAITS static void cancel_the_watcher(struct env *env, void *arg)
{
    struct wait first = {.sender = 1}, second = {.sender = 2};

    (void)arg;
    join_all(env);
    fill_window(0);
    sockets[0].unacked = ROOM_BYTES;
    assert_int_equal(look(env), ROOM_BYTES);
    assert_int_equal(env_spawn(env, "first", wait_task, &first), 0);
    assert_int_equal(env_spawn(env, "second", wait_task, &second), 0);
    while (windows->waiting.count < 2)
        assert_int_equal(task_yield(), 0);
    task_cancel(first.task);
    assert_int_equal(event_wait(&first.ended, TASK_FOREVER), 0);
    assert_int_equal(first.rc, -ECANCELED);
    assert_false(second.ended.set);

    sockets[0].unacked = 0;
    assert_int_equal(event_wait(&second.ended, env_now(env) + PATIENCE_S / 2 * NS_PER_S), 0);
    assert_int_equal(second.rc, 0);
    leave_all();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("window__counts_only_bytes_in_the_common_queue", .on_kernel = count_bytes_in_flight),
        TEST_CASE("window__serves_waiters_after_its_watcher_is_cancelled", .on_kernel = cancel_the_watcher)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
