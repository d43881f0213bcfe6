/* tests/base/http/turn_test.c - tenants take turns, and nobody keeps others out. */
#include "base/http/turn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env_kernel.h"
#include "base/schedule/flow.h"
#include "tests/lib/test.h"

enum { REQUESTS_MAX = 64 };

struct fixture {
    struct env       *env;
    struct turns      turns;
    char              order[REQUESTS_MAX + 1];   /* Tenants, as they got their turns. */
    uint32_t          count;
    struct wait_group all;
};
struct request {
    struct fixture *f;
    const char     *tenant;
    int             code;
};

static void ask(void *arg)
{
    struct request *rq = arg;
    struct fixture *f = rq->f;
    struct turn     turn = { 0 };

    rq->code = turn_begin(&f->turns, &turn, slice_str(rq->tenant), env_now(f->env));
    if (rq->code == 0) {
        f->order[f->count++] = rq->tenant[0];
        task_yield();
    }
    turn_end(&f->turns, &turn);
    wait_group_done(&f->all);
}

static void run_all(struct fixture *f, struct request *rq, uint32_t count)
{
    wait_group_add(&f->all, count);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(env_spawn(f->env, "request", ask, &rq[i]), 0);
}

static void turns__go_round_the_tenants(struct fixture *f)
{
    struct request rq[12];
    struct turn    mine = { 0 };

    f->turns.seats = 1;
    for (int i = 0; i < 12; i++)
        rq[i] = (struct request) { f, i < 8 ? "a" : i < 11 ? "b" : "c", -1 };
    assert_int_equal(turn_begin(&f->turns, &mine, SLICE("a"), env_now(f->env)), 0);
    run_all(f, rq, 12);
    while (f->turns.requests < 13)
        task_yield();
    assert_int_equal(f->count, 0);   /* The only seat is taken. */
    turn_end(&f->turns, &mine);
    assert_int_equal(wait_group_wait(&f->all, TASK_FOREVER), 0);
    assert_string_equal(f->order, "abcababaaaaa");
    assert_int_equal(f->turns.taken[TURN_SMALL], 0);
    assert_int_equal(f->turns.tenants, 0);
}

static void turns__are_for_work_only(struct fixture *f)
{
    struct request rq = { f, "b", -1 };
    struct turn    mine = { 0 };

    f->turns.seats = 1;
    assert_int_equal(turn_begin(&f->turns, &mine, SLICE("a"), env_now(f->env)), 0);
    turn_pause(&f->turns, &mine);   /* As when the client is slow. */
    run_all(f, &rq, 1);
    assert_int_equal(wait_group_wait(&f->all, TASK_FOREVER), 0);
    assert_int_equal(rq.code, 0);
    turn_resume(&f->turns, &mine, env_now(f->env));
    assert_true(mine.seated);
    turn_pause(&f->turns, &mine);
    turn_pause(&f->turns, &mine);
    assert_int_equal(f->turns.taken[TURN_SMALL], 0);
    turn_end(&f->turns, &mine);
    turn_end(&f->turns, &mine);
    assert_int_equal(f->turns.requests, 0);
}

static void turns__nobody_waits_for_ever(struct fixture *f)
{
    struct turn first = { 0 }, late = { 0 }, resumed = { 0 };
    int64_t     long_ago = env_now(f->env) - (TURN_WAIT_MS + 1) * NS_PER_MS;

    f->turns.seats = 1;
    assert_int_equal(turn_begin(&f->turns, &resumed, SLICE("c"), env_now(f->env)), 0);
    turn_pause(&f->turns, &resumed);
    assert_int_equal(turn_begin(&f->turns, &first, SLICE("a"), env_now(f->env)), 0);
    assert_int_equal(turn_begin(&f->turns, &late, SLICE("b"), long_ago), -E_OVERLOAD);
    turn_resume(&f->turns, &resumed, long_ago);   /* Goes on without a seat. */
    assert_false(resumed.seated || resumed.queued);
    turn_end(&f->turns, &first);
    turn_end(&f->turns, &resumed);
    assert_int_equal(f->turns.taken[TURN_SMALL], 0);
    assert_null(f->turns.next[TURN_SMALL]);
}

static void turns__who_has_more_than_his_share_is_refused(struct fixture *f)
{
    struct turn turn[REQUESTS_MAX], other = { 0 }, more = { 0 };
    uint32_t    n = REQUESTS_MAX / 4 * 3;

    f->turns.seats = REQUESTS_MAX;
    f->turns.requests_max = REQUESTS_MAX;
    for (uint32_t i = 0; i < n; i++)
        assert_int_equal(turn_begin(&f->turns, &turn[i], SLICE("greedy"), env_now(f->env)), 0);
    assert_int_equal(turn_begin(&f->turns, &other, SLICE("modest"), env_now(f->env)), 0);
    assert_int_equal(turn_begin(&f->turns, &more, SLICE("greedy"), env_now(f->env)), -E_OVERLOAD);
    turn_end(&f->turns, &other);
    for (uint32_t i = 0; i < n; i++)
        turn_end(&f->turns, &turn[i]);
    assert_int_equal(f->turns.requests + f->turns.tenants + f->turns.taken[TURN_SMALL], 0);
}

static void turns__of_transfers_leave_the_seats_of_small_requests(struct fixture *f)
{
    struct turn upload = { 0 }, second = { 0 }, small = { 0 };
    int64_t     long_ago = env_now(f->env) - (TURN_WAIT_MS + 1) * NS_PER_MS;   /* Any wait is over at once. */

    f->turns.seats = 1;
    task_set_class(FLOW_BULK);
    assert_int_equal(turn_begin(&f->turns, &upload, SLICE("a"), long_ago), 0);
    assert_int_equal(turn_begin(&f->turns, &second, SLICE("a"), long_ago), 0);
    assert_false(second.seated || second.queued);
    turn_end(&f->turns, &second);
    task_set_class(FLOW_INTERACTIVE);
    assert_int_equal(turn_begin(&f->turns, &small, SLICE("a"), long_ago), 0);
    turn_end(&f->turns, &upload);
    turn_end(&f->turns, &small);
    assert_int_equal(f->turns.taken[TURN_SMALL] | f->turns.taken[TURN_TRANSFER], 0);
}

static void turns__of_one_tenant_leave_room_for_another(struct fixture *f)
{
    struct turn turn[REQUESTS_MAX + 1], other = { 0 };
    int64_t     long_ago = env_now(f->env) - (TURN_WAIT_MS + 1) * NS_PER_MS;
    uint32_t    n = 0;

    f->turns.requests_max = REQUESTS_MAX;
    f->turns.seats = 2 * REQUESTS_MAX;
    f->turns.assured = 1;
    while (n <= REQUESTS_MAX && turn_begin(&f->turns, &turn[n], SLICE("greedy"), long_ago) == 0)
        n++;
    assert_int_equal(n, REQUESTS_MAX);
    f->turns.seats = n;
    assert_int_equal(turn_begin(&f->turns, &other, SLICE("modest"), long_ago), 0);
    assert_int_equal(f->turns.spares[TURN_SMALL], 1);
    turn_end(&f->turns, &other);
    while (n > 0)
        turn_end(&f->turns, &turn[--n]);
    assert_int_equal(f->turns.taken[TURN_SMALL] | f->turns.spares[TURN_SMALL], 0);
}

static void turns__of_one_loop_may_exceed_its_part_of_the_limit(struct fixture *f)
{
    struct turn      turn[REQUESTS_MAX], more = { 0 };
    _Atomic uint32_t all = 0;

    f->turns.loops = 4;
    f->turns.seats = f->turns.loops * REQUESTS_MAX;
    f->turns.requests_of_all_loops = &all;
    while (all < REQUESTS_MAX / 2)
        assert_int_equal(turn_begin(&f->turns, &turn[all++], SLICE("alone"), env_now(f->env)), 0);
    all = REQUESTS_MAX + 1;
    assert_int_equal(turn_begin(&f->turns, &more, SLICE("alone"), env_now(f->env)), -E_OVERLOAD);
    for (uint32_t i = 0; i < REQUESTS_MAX / 2; i++)
        turn_end(&f->turns, &turn[i]);
}

/* 'q': four requests and one MiB a second; nobody else has a limit. */
static struct turn_rate rate_of(void *ctx, struct slice tenant)
{
    (*(int *)ctx)++;
    return slice_equal(tenant, SLICE("q")) ? (struct turn_rate) { 4, 1, 0 } : (struct turn_rate) { 0, 0, 20 };
}

static int begin_and_end(struct fixture *f, struct slice tenant, uint64_t bytes, int64_t now)
{
    struct turn turn = { 0 };
    int         rc = turn_begin(&f->turns, &turn, tenant, now);

    turn_bytes(&f->turns, &turn, bytes, now);
    turn_end(&f->turns, &turn);
    return rc;
}

static void rates__are_kept(struct fixture *f)
{
    int64_t now = env_now(f->env);
    int     asked = 0;

    f->turns.seats = 10;
    f->turns.rate = rate_of;
    f->turns.ctx = &asked;
    for (int i = 0; i < 4; i++)
        assert_int_equal(begin_and_end(f, SLICE("q"), 0, now), 0);
    assert_true(env_now(f->env) - now < NS_PER_S);           /* One second's worth at once; the next ones wait their quarter. */
    assert_int_equal(begin_and_end(f, SLICE("q"), 0, now), 0);
    assert_true(env_now(f->env) - now >= NS_PER_S / 4);
    assert_int_equal(begin_and_end(f, SLICE("q"), 12 << 20, now + 10 * NS_PER_S), 0);
    assert_int_equal(begin_and_end(f, SLICE("q"), 0, now + 11 * NS_PER_S), -E_OVERLOAD);   /* Ten seconds more for 12 MiB. */
    for (int i = 0; i < 100; i++)
        assert_int_equal(begin_and_end(f, SLICE("other"), 1 << 30, now + 11 * NS_PER_S), 0);
    assert_int_equal(begin_and_end(f, SLICE("q"), 0, now + 21 * NS_PER_S), 0);
    assert_true(asked <= 5);   /* Not for each request. */
    assert_int_equal(f->turns.seats, 20);
    assert_int_equal(f->turns.idle, 2);
    turns_done(&f->turns);
}

static struct turn_rate stored_rate(void *ctx, struct slice tenant)
{
    (void)tenant;
    return *(struct turn_rate *)ctx;
}

static void rates__reach_transfers_and_debts(struct fixture *f)
{
    struct turn_rate rate = { 0 };
    struct turn      turn = { 0 };
    int64_t          began = env_now(f->env), now = began;

    f->turns.seats = 10;
    f->turns.rate = stored_rate;
    f->turns.ctx = &rate;
    assert_int_equal(turn_begin(&f->turns, &turn, SLICE("q"), now), 0);
    rate = (struct turn_rate) { 100, 1, 0 };   /* A new limit reaches the transfer. */
    now += NS_PER_S;
    turn_pause(&f->turns, &turn);
    turn_resume(&f->turns, &turn, now);
    turn_bytes(&f->turns, &turn, 100 << 20, now);
    assert_int_equal(begin_and_end(f, SLICE("q"), 0, now), -E_OVERLOAD);

    rate.mib = 1000;   /* A higher one ends its wait, and the refusals. */
    turn_pause(&f->turns, &turn);
    turn_resume(&f->turns, &turn, now);
    assert_in_range(env_now(f->env) - began, NS_PER_S, 8 * NS_PER_S);
    now += NS_PER_S;
    assert_int_equal(begin_and_end(f, SLICE("q"), UINT64_C(100) << 30, now), 0);
    assert_int_equal(begin_and_end(f, SLICE("q"), 0, now), -E_OVERLOAD);

    rate.mib = 0;   /* So does its removal, while the limit of requests stays. */
    assert_int_equal(begin_and_end(f, SLICE("q"), 0, now + NS_PER_S), 0);
    turn_end(&f->turns, &turn);
    turns_done(&f->turns);
}

static void tenants__are_forgotten(struct fixture *f)
{
    int     asked = 0;
    int64_t now = env_now(f->env);
    char    name[16];

    f->turns.seats = 10;
    f->turns.rate = rate_of;
    f->turns.ctx = &asked;
    for (int i = 0; i < 2 * TURN_IDLE_MAX; i++) {
        snprintf(name, sizeof name, "%d", i);
        assert_int_equal(begin_and_end(f, slice_str(name), 0, now), 0);
        assert_true(f->turns.idle <= TURN_IDLE_MAX);
    }
    assert_int_equal(f->turns.idle, TURN_IDLE_MAX);
    for (int i = 0; i < 2 * TURN_IDLE_MAX; i++) {   /* Enough to come by every bucket. */
        snprintf(name, sizeof name, "x%d", i);
        assert_int_equal(begin_and_end(f, slice_str(name), 0, now + 2 * NS_PER_S + i * NS_PER_MS), 0);
    }
    assert_true(f->turns.idle < TURN_IDLE_MAX / 2);
    turns_done(&f->turns);
}

struct run {
    void (*fn)(struct fixture *f);
};

static void run_task(struct env *env, void *arg)
{
    struct fixture f = { .env = env, .turns.requests_max = REQUESTS_MAX };

    ((struct run *)arg)->fn(&f);
}

static void run_in_loop(void **state)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 1 };

    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}

#define IN_LOOP(test) { #test, run_in_loop, NULL, NULL, &(struct run) { test } }

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_LOOP(turns__go_round_the_tenants),
        IN_LOOP(turns__are_for_work_only),
        IN_LOOP(turns__of_transfers_leave_the_seats_of_small_requests),
        IN_LOOP(turns__of_one_tenant_leave_room_for_another),
        IN_LOOP(turns__of_one_loop_may_exceed_its_part_of_the_limit),
        IN_LOOP(turns__nobody_waits_for_ever),
        IN_LOOP(turns__who_has_more_than_his_share_is_refused),
        IN_LOOP(rates__are_kept),
        IN_LOOP(rates__reach_transfers_and_debts),
        IN_LOOP(tenants__are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
