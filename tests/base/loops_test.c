/* Several event loops: visits, shared state, calls between them and their lanes to other nodes. `make test-threads`
 * runs this under ThreadSanitizer. */
#include "base/loops.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/env_kernel.h"
#include "base/rpc_tcp.h"
#include "tests/lib/test.h"

COUNTER(test_rounds, "Of all loops.");
GAUGE(test_visited, "Each loop has its part.");

enum { LOOPS = 4, TASKS = 8, ROUNDS = 64, CLUSTER = 7, METHOD_ECHO = 3, METHOD_HANG };

struct node {
    struct rpc *end[LOOPS];
    struct rpc_tcp *tcp[LOOPS];
};

struct world {
    struct env *env;
    struct loops *loops;
    WAITS void (*body)(struct world *w);
    struct node node[2];
    struct wait_group running;
    uint64_t own[LOOPS]; /* Each belongs to its loop. */
    uint64_t *shared;    /* The control loop's: two equal numbers. */
    atomic_uint wrong, hanging, unwound;
};

struct job {
    struct world *w;
    uint32_t loop;
    WAITS void (*fn)(struct world *w, uint32_t loop);
};

static struct env *env_of(struct world *w, uint32_t loop)
{
    return loops_env(w->loops, loop);
}

static void expect(struct world *w, bool holds)
{
    w->wrong += !holds; /* cmocka's checks work on the first thread only. */
}

WAITS static void job_task(void *arg)
{
    struct job job = *(struct job *)arg;
    struct task_visit visit;

    free(arg);
    job.fn(job.w, job.loop);
    task_visit(&visit, job.w->env);
    wait_group_done(&job.w->running);
    task_visit_end(&visit);
}

WAITS static void start_on_all(struct world *w, WAITS void (*fn)(struct world *w, uint32_t loop))
{
    struct task_visit visit;

    for (uint32_t i = 0; i < LOOPS * TASKS; i++) {
        struct job *job = malloc(sizeof *job);

        *job = (struct job){w, i % LOOPS, fn};
        wait_group_add(&w->running, 1);
        task_visit(&visit, env_of(w, i % LOOPS));
        expect(w, env_spawn(env_of(w, i % LOOPS), "job", job_task, job) == 0);
        task_visit_end(&visit);
    }
}

WAITS static void main_task(void *arg)
{
    struct world *w = arg;

    w->body(w);
    kernel_stop(w->env);
}

static struct world run(WAITS void (*body)(struct world *w))
{
    struct world w = {.body = body};

    assert_int_equal(kernel_new(NULL, &w.env, NULL), 0);
    assert_int_equal(loops_new(w.env, LOOPS, &w.loops, NULL), 0);
    assert_int_equal(env_spawn(w.env, "main", main_task, &w), 0);
    kernel_run(w.env);
    loops_halt(w.loops);
    for (int i = 0; i < 2 * LOOPS; i++) {
        rpc_tcp_close(w.node[i / LOOPS].tcp[i % LOOPS]);
        rpc_free(w.node[i / LOOPS].end[i % LOOPS]);
    }
    loops_free(w.loops);
    kernel_free(w.env);
    assert_int_equal(atomic_load(&w.wrong), 0);
    assert_int_equal(w.running.count, 0);
    assert_int_equal(buf_live_bytes(), 0);
    return w;
}

/* --- Visits and shared state. --- */

WAITS static void visit_others(struct world *w, uint32_t loop)
{
    struct task_visit outer, inner;

    task_set_trace("visitor");
    for (uint32_t i = 0; i < ROUNDS; i++) {
        uint32_t there = (loop + i) % LOOPS, further = (there + i / LOOPS) % LOOPS;

        task_visit(&outer, env_of(w, there));
        expect(w, task_loop() == there && task_yield() == 0 && strcmp(task_trace(), "visitor") == 0);
        task_visit(&inner, env_of(w, further));
        w->own[task_loop()]++;
        task_visit_end(&inner);
        w->own[task_loop()]++;
        task_visit_end(&outer);
        expect(w, task_loop() == loop);
        counter_inc(test_rounds);
    }
}

WAITS static void visits_body(struct world *w)
{
    start_on_all(w, visit_others);
    wait_group_wait_shielded(&w->running);
}

static void a_visitor_runs_as_a_task_of_its_host(void **state)
{
    (void)state;
    struct world w = run(visits_body);

    for (int i = 0; i < LOOPS; i++)
        assert_int_equal(w.own[i], 2 * TASKS * ROUNDS);
    assert_int_equal(counter_value("test_rounds"), LOOPS * TASKS * ROUNDS);
}

WAITS static void gauge_body(struct world *w)
{
    struct task_visit visit;

    for (uint32_t i = 0; i < LOOPS; i++) {
        task_visit(&visit, env_of(w, i));
        gauge_set(test_visited, 1);
        task_visit_end(&visit);
    }
}

static void a_visitor_sets_the_gauge_of_its_host(void **state)
{
    (void)state;
    run(gauge_body);
    assert_int_equal(counter_value("test_visited"), LOOPS);
}

/* Every other one ends its visits by itself, so that the cancellation meets it at any point. */
WAITS static void visit_until_cancelled(void *arg)
{
    struct job *job = arg;
    struct task_visit outer, inner;
    int rc = 0;

    while (rc == 0) {
        task_visit(&outer, env_of(job->w, job->loop % LOOPS));
        task_visit(&inner, env_of(job->w, job->loop / LOOPS % LOOPS));
        rc = job->loop / LOOPS / LOOPS % 2 ? task_yield() : task_park(TASK_FOREVER);
        task_visit_end(&inner);
        task_visit_end(&outer);
    }
    expect(job->w, rc == -ECANCELED && task_cancelled());
    job->w->unwound++;
}

WAITS static void cancel_body(struct world *w)
{
    struct job jobs[LOOPS * TASKS];
    struct task_group group;

    for (uint32_t round = 0; round < ROUNDS; round++) {
        task_group_init(&group, w->env->sched);
        for (uint32_t i = 0; i < LOOPS * TASKS; i++) {
            jobs[i] = (struct job){.w = w, .loop = i};
            expect(w, task_spawn(w->env->sched, &group, "visitor", visit_until_cancelled, &jobs[i]) == 0);
        }
        for (uint32_t i = 0; i <= round; i++)
            (void)task_yield();
        task_group_close(&group);
    }
}

static void a_cancellation_follows_a_visitor(void **state)
{
    (void)state;
    struct world w = run(cancel_body);

    assert_int_equal(atomic_load(&w.unwound), ROUNDS * LOOPS * TASKS);
}

WAITS static void read_shared(struct world *w, uint32_t loop)
{
    (void)loop;
    while (w->shared[0] < ROUNDS) {
        expect(w, w->shared[0] == w->shared[1]);
        (void)task_yield();
    }
}

WAITS static void shared_body(struct world *w)
{
    w->shared = calloc(2, sizeof *w->shared);
    start_on_all(w, read_shared);
    for (uint64_t i = 1; i <= ROUNDS; i++) {
        task_exclusive();
        w->shared[0] = UINT64_MAX;
        free(w->shared);
        w->shared = malloc(2 * sizeof *w->shared);
        w->shared[0] = w->shared[1] = i;
        (void)task_yield();
    }
    wait_group_wait_shielded(&w->running);
    free(w->shared);
}

static void no_loop_sees_half_of_an_exclusive_change(void **state)
{
    (void)state;
    run(shared_body);
}

WAITS static void wait_elsewhere(struct world *w, uint32_t loop)
{
    struct task_visit visit;

    task_visit(&visit, env_of(w, (loop + 1) % LOOPS));
    w->unwound += task_sleep_until(TASK_FOREVER) == -ECANCELED;
    task_visit_end(&visit);
}

WAITS static void stop_body(struct world *w)
{
    start_on_all(w, wait_elsewhere);
}

static void a_stop_unwinds_the_tasks_of_all_loops(void **state)
{
    (void)state;
    struct world w = run(stop_body);

    assert_int_equal(atomic_load(&w.unwound), LOOPS * TASKS);
}

/* --- Calls. The epoch names the loop that has to serve one. --- */

static struct rpc *route(void *ctx, const struct rpc_request *request)
{
    return ((struct node *)ctx)->end[request->epoch];
}

static struct flow flow_of_number(uint32_t number)
{
    return (struct flow){.subject = ~(uint64_t)number,
                         .project = number,
                         .flow_class = number % FLOW_CLASSES,
                         .job = number % FLOW_JOBS};
}

WAITS static int echo(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                      struct error *err)
{
    const struct buf_part *part = &request->message->parts[0];

    (void)err;
    expect(ctx, task_loop() == request->epoch && strcmp(task_trace(), "caller") == 0);
    uint32_t number;
    memcpy(&number, part->buf->data + part->offset, sizeof number);
    struct flow seen = task_flow(), sent = flow_of_number(number);
    expect(ctx, seen.subject == sent.subject && seen.project == sent.project &&
                    seen.flow_class == sent.flow_class && seen.job == sent.job);
    return rpc_message_add(reply, part->buf, part->offset, part->size);
}

WAITS static int hang(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                      struct error *err)
{
    (void)reply;
    (void)err;
    ((struct world *)ctx)->hanging++;
    return task_sleep_until(request->deadline);
}

static void open_node(struct world *w, uint32_t id, bool lanes)
{
    struct node *n = &w->node[id - 1];

    for (uint32_t i = 0; i < LOOPS; i++) {
        n->end[i] = rpc_new_as(env_of(w, i), CLUSTER, id);
        rpc_register(n->end[i], METHOD_ECHO, "echo", NULL, NULL, echo, w);
        rpc_register(n->end[i], METHOD_HANG, "hang", NULL, NULL, hang, w);
        if (i > 0)
            rpc_join(n->end[i], n->end[0]);
    }
    rpc_set_router(n->end[0], route, n);
    expect(w, rpc_tcp_new(n->end[0], CLUSTER, &(struct rpc_tcp_options){.listen = "127.0.0.1:0"}, &n->tcp[0],
                          NULL) == 0);
    for (uint32_t i = 1; i < LOOPS && lanes; i++)
        expect(w, rpc_tcp_join(n->end[i], n->tcp[0], &n->tcp[i]) == 0);
}

WAITS static void open_nodes(struct world *w, bool lanes)
{
    char address[CONN_ADDRESS_MAX];

    open_node(w, 1, lanes);
    open_node(w, 2, true);
    snprintf(address, sizeof address, "127.0.0.1:%u", rpc_tcp_port(w->node[1].tcp[0]));
    expect(w, rpc_tcp_add_peer(w->node[0].tcp[0], 2, address) == 0);
    while (!rpc_tcp_connected(w->node[0].tcp[0], 2))
        (void)task_sleep(NS_PER_MS);
}

WAITS static int call(struct world *w, uint32_t loop, uint32_t node, uint16_t method, uint32_t number)
{
    struct rpc_message *request = rpc_message_new(), *reply = NULL;
    struct buf *buf = buf_new(number % 8 ? 100 : 100000); /* Of both kinds of pool. */

    memcpy(buf->data, &number, sizeof number);
    uint32_t size = number % 8 ? sizeof number : 10000; /* For both connections of a pair. */
    memset(buf->data + sizeof number, 0, size - sizeof number);
    rpc_message_add(request, buf, 0, size);
    task_set_flow(flow_of_number(number));
    buf_unref(buf);
    task_set_trace("caller");
    int rc =
        rpc_call(w->node[0].end[loop], node, method, number % LOOPS, request, TASK_FOREVER, &reply, NULL);
    if (rc == 0)
        expect(w, reply->parts[0].size == size && memcmp(reply->parts[0].buf->data + reply->parts[0].offset,
                                                         &number, sizeof number) == 0);
    rpc_message_unref(request);
    rpc_message_unref(reply);
    return rc;
}

WAITS static void call_all(struct world *w, uint32_t loop)
{
    for (uint32_t i = 0; i < ROUNDS; i++)
        expect(w, call(w, loop, 1 + i / LOOPS % 2, METHOD_ECHO, i) == 0);
    expect(w, call(w, loop, 3, METHOD_ECHO, 0) == -E_UNAVAILABLE);
}

/* How many calls to the second node were relayed. */
WAITS static int64_t call_round(struct world *w)
{
    int64_t before = counter_value("rpc_calls_relayed");

    start_on_all(w, call_all);
    wait_group_wait_shielded(&w->running);
    return counter_value("rpc_calls_relayed") - before - (int64_t)(LOOPS - 1) * TASKS;
}

WAITS static void relay_body(struct world *w)
{
    open_nodes(w, false);
    expect(w, call_round(w) == (LOOPS - 1) * TASKS * ROUNDS / 2);
}

static void the_control_loop_relays_for_loops_without_lanes(void **state)
{
    (void)state;
    run(relay_body);
}

WAITS static void lanes_body(struct world *w)
{
    int64_t deadline = env_now(w->env) + 60 * NS_PER_S;

    open_nodes(w, true);
    while (call_round(w) > 0 && env_now(w->env) < deadline) {
    }
    expect(w, call_round(w) == 0);
}

static void data_loops_open_lanes_and_then_need_no_relay(void **state)
{
    (void)state;
    run(lanes_body);
}

WAITS static void call_and_hang(struct world *w, uint32_t loop)
{
    w->unwound += call(w, loop, 1 + loop % 2, METHOD_HANG, loop + 1) != 0;
}

WAITS static void hanging_body(struct world *w)
{
    open_nodes(w, true);
    start_on_all(w, call_and_hang);
    while (w->hanging < LOOPS * TASKS)
        (void)task_sleep(NS_PER_MS);
}

static void a_stop_frees_the_calls_on_their_way(void **state)
{
    (void)state;
    struct world w = run(hanging_body);

    assert_int_equal(atomic_load(&w.unwound), LOOPS * TASKS);
}

static void look_at_signals(void *arg)
{
    sigset_t blocked;

    pthread_sigmask(SIG_SETMASK, NULL, &blocked);
    expect(arg, sigismember(&blocked, SIGTERM) && !sigismember(&blocked, SIGSEGV));
}

WAITS static void visit_threads(struct world *w)
{
    struct task_visit visit;

    task_visit(&visit, env_of(w, 1));
    look_at_signals(w);
    expect(w, env_work(env_of(w, 1), WORK_IO, look_at_signals, w) == 0);
    task_visit_end(&visit);
}

static void loops_and_workers_take_only_the_signals_of_their_faults(void **state)
{
    (void)state;
    struct world w = run(visit_threads);

    assert_int_equal(atomic_load(&w.wrong), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_visitor_runs_as_a_task_of_its_host),
        cmocka_unit_test(a_visitor_sets_the_gauge_of_its_host),
        cmocka_unit_test(a_cancellation_follows_a_visitor),
        cmocka_unit_test(no_loop_sees_half_of_an_exclusive_change),
        cmocka_unit_test(a_stop_unwinds_the_tasks_of_all_loops),
        cmocka_unit_test(the_control_loop_relays_for_loops_without_lanes),
        cmocka_unit_test(data_loops_open_lanes_and_then_need_no_relay),
        cmocka_unit_test(a_stop_frees_the_calls_on_their_way),
        cmocka_unit_test(loops_and_workers_take_only_the_signals_of_their_faults),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
