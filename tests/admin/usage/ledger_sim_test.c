/* The ledger's sums are right after a month of faults, and its records are bounded.
 *
 * Method: three proxies keep the ledger in a simulated control store, over a network that loses answers. Proxies and
 * the store are killed, the whole cloud is switched off, and cluster time steps. The test integrates the projects'
 * levels itself, at each change. SEED=N replays one month, and SEEDS=N runs more. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/usage/ledger.h"
#include "admin/usage/month.h"
#include "admin/usage/report.h"
#include "base/json.h"
#include "base/log.h"
#include "base/rpc.h"
#include "control/pages.h"
#include "tests/lib/test.h"
#include "tools/sim/env_sim.h"
#include "tools/sim/kv_sim.h"
#include "tools/sim/net_sim.h"

#define MINUTE (60 * NS_PER_S)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

enum { STORE = 1, NODES = 4, PROJECTS = 4, MONTH = 2026 * 12 + 9, DISK_BYTES = 1 << 30 };

struct life {
    struct env_sim env;
    struct world *world;
    struct rpc *rpc;
    struct control *control;
    struct ledger ledger;
};

struct world {
    struct sim sim;
    struct net_sim net;
    struct task_group group;
    struct drive *disk[NODES + 1];
    struct life *life[NODES + 1];
    uint32_t nodes, dying, kills, steps, failed_steps;
    int64_t step_ms, clock_error, integrated_at;
    bool done;
    struct project {
        bool exists;
        double cpus, cpu_hours, requests; /* The last two within MONTH. */
    } project[PROJECTS];
    json_t *report;
    int32_t month_to_read;
    uint32_t keys;
};

static const char *const ids[PROJECTS] = {"p0", "p1", "p2", "p3"};

static int64_t true_time(const struct world *w)
{
    return SIM_EPOCH_S * NS_PER_S + w->sim.now;
}

static int64_t within_month(int64_t time)
{
    int64_t from = month_first_day(MONTH) * DAY, to = month_first_day(MONTH + 1) * DAY;

    return time < from ? from : time > to ? to : time;
}

static void integrate(struct world *w)
{
    int64_t span = within_month(true_time(w)) - within_month(w->integrated_at);

    for (struct project *p = w->project; p < w->project + PROJECTS; p++)
        p->cpu_hours += p->exists ? p->cpus * (double)span / HOUR : 0;
    w->integrated_at = true_time(w);
}

static json_t *project_json(int i, const char *meter, double amount)
{
    return json_pack("{s:o, s:s, s:{s:f}}", "name", json_sprintf("team-%d", i), "domain", "Default",
                     "amounts", meter, amount);
}

static json_t *measure(void *arg, const json_t *held)
{
    struct world *w = arg;
    json_t *projects = json_object();

    (void)held;
    for (int i = 0; i < PROJECTS; i++)
        if (w->project[i].exists)
            json_object_set_new(projects, ids[i], project_json(i, "cpu", w->project[i].cpus));
    return projects;
}

/* --- Nodes. --- */

WAITS static void run_store(void *arg)
{
    struct life *life = arg;
    struct error err = {0};

    if (control_open_embedded(&life->env.env, "srv/control", &kv_sim, &life->control, &err) ||
        life->env.env.dead)
        return;
    control_serve(life->control, life->rpc);
    net_sim_plug(&life->world->net, STORE, life->rpc);
}

WAITS static void run_proxy(void *arg)
{
    struct life *life = arg;

    do
        life->world->failed_steps += ledger_step(&life->ledger) != 0;
    while (task_sleep(life->ledger.step_ms * NS_PER_MS) == 0);
}

static void start(struct world *w, uint32_t node)
{
    struct life *life = w->life[node] = calloc(1, sizeof *life);
    struct error err;

    env_sim_init(&life->env, &w->sim, w->disk[node], node);
    life->env.wall_ahead = w->clock_error;
    life->env.drift_ppm = 0;
    life->world = w;
    life->rpc = rpc_new(&life->env.env, 9);
    if (node != STORE) {
        net_sim_plug(&w->net, node, life->rpc);
        assert_int_equal(control_open_remote(life->rpc, STORE, &life->control, &err), 0);
        life->ledger = (struct ledger){.env = &life->env.env,
                                       .control = life->control,
                                       .step_ms = w->step_ms,
                                       .measure = measure,
                                       .ctx = w};
    }
    assert_int_equal(env_spawn(&life->env.env, "node", node == STORE ? run_store : run_proxy, life), 0);
}

WAITS static void bury(void *arg)
{
    struct life *life = arg;

    while (life->env.env.group.count > 0)
        sim_pause(&life->world->sim, NS_PER_MS);
    ledger_done(&life->ledger);
    control_close(life->control);
    rpc_free(life->rpc);
    life->world->dying--;
    free(life);
}

static void kill_node(struct world *w, uint32_t node)
{
    net_sim_plug(&w->net, node, NULL);
    env_sim_kill(&w->life[node]->env, true);
    w->dying++;
    w->kills++;
    assert_int_equal(task_spawn(w->sim.sched, &w->group, "bury", bury, w->life[node]), 0);
    w->life[node] = NULL;
}

static void set_clock(struct world *w, int64_t error)
{
    w->clock_error = error;
    w->steps++;
    for (uint32_t node = 1; node <= w->nodes; node++)
        if (w->life[node])
            w->life[node]->env.wall_ahead = error;
}

static struct world *world_new(uint64_t seed, uint32_t proxies, int64_t step_ms)
{
    struct world *w = calloc(1, sizeof *w);

    sim_init(&w->sim, seed);
    net_sim_init(&w->net, &w->sim);
    task_group_init(&w->group, w->sim.sched);
    w->nodes = 1 + proxies;
    w->step_ms = step_ms;
    w->sim.now = (month_first_day(MONTH) - 2) * DAY - SIM_EPOCH_S * NS_PER_S;
    for (int i = 0; i < PROJECTS; i++)
        w->project[i] = (struct project){.exists = true, .cpus = 4};
    for (uint32_t node = 1; node <= w->nodes; node++) {
        w->disk[node] = drive_new(rng_fork(&w->sim.rng), DISK_BYTES);
        drive_mount(w->disk[node], "srv");
        start(w, node);
    }
    return w;
}

static void world_free(struct world *w)
{
    for (uint32_t node = 1; node <= w->nodes; node++)
        kill_node(w, node);
    sim_run_until(&w->sim, w->sim.now + HOUR);
    assert_int_equal(w->dying, 0);
    assert_string_equal(w->sim.failure, "");
    for (uint32_t node = 1; node <= w->nodes; node++)
        drive_free(w->disk[node]);
    sim_done(&w->sim);
    json_decref(w->report);
    free(w);
}

/* --- Load, faults and the verdict. --- */

static int64_t draw(struct world *w, int64_t below)
{
    return (int64_t)rng_below(&w->sim.rng, (uint64_t)below);
}

static void wait_idle(struct world *w, int64_t span)
{
    sim_run_until(&w->sim, w->sim.now + span);
    integrate(w);
}

static void serve_requests(struct world *w, uint32_t node, int i, double count)
{
    json_t *served = json_pack("{s:o}", ids[i], project_json(i, "requests", count));

    ledger_count(&w->life[node]->ledger, served);
    json_decref(served);
    w->project[i].requests += within_month(true_time(w)) == true_time(w) ? count : 0;
}

static void work(struct world *w, int64_t span)
{
    for (int64_t end = w->sim.now + span; w->sim.now < end;) {
        uint32_t node = 2 + (uint32_t)draw(w, w->nodes - 1);
        int i = (int)draw(w, PROJECTS);

        wait_idle(w, 1 + draw(w, 10 * MINUTE));
        if (!w->life[node] || !w->project[i].exists)
            continue;
        serve_requests(w, node, i, (double)(50 + draw(w, 100)));
        if (draw(w, 10) == 0)
            w->project[i].cpus = (double)draw(w, 17);
    }
}

static void switch_off(struct world *w, int64_t span, int64_t clock_error)
{
    for (uint32_t node = 1; node <= w->nodes; node++)
        kill_node(w, node);
    wait_idle(w, span);
    w->clock_error = clock_error;
    for (uint32_t node = 1; node <= w->nodes; node++)
        start(w, node);
}

static void inject_fault(struct world *w, int64_t kind)
{
    static const int64_t errors[] = {-200 * DAY, -3 * DAY, -HOUR, 5 * MINUTE, 9 * HOUR, 3 * DAY, 800 * DAY};
    uint32_t node = 1 + (uint32_t)draw(w, w->nodes);

    if (kind < 2) {
        kill_node(w, node);
        work(w, draw(w, node == STORE ? 10 * MINUTE : 3 * HOUR));
        start(w, node);
    } else if (kind < 4) {
        set_clock(w, errors[draw(w, sizeof errors / sizeof *errors)]);
        work(w, 10 * MINUTE + draw(w, 8 * HOUR));
        set_clock(w, 0);
    } else {
        switch_off(w, draw(w, 20 * MINUTE), 0);
    }
}

WAITS static void read_report(void *arg)
{
    struct world *w = arg;
    struct control *control = w->life[STORE]->control;
    struct ledger_month read;
    struct arena arena;
    struct control_pages pages = {.control = control, .from = SLICE("usage"), .limit = 100, .arena = &arena};
    int rc = ledger_read(control, w->month_to_read, NULL, &read);

    assert_int_equal(rc, 0);
    json_decref(w->report);
    w->report = usage_report(w->month_to_read, &read, NULL);
    json_decref(read.days);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (w->keys = 0; control_next_page(&pages, &rc);)
        w->keys += pages.count;
    arena_done(&arena);
    w->done = true;
}

static const json_t *reported_projects(struct world *w, int32_t month)
{
    w->done = false;
    w->month_to_read = month;
    assert_int_equal(env_spawn(&w->life[STORE]->env.env, "read", read_report, w), 0);
    assert_true(sim_run_while(&w->sim, &w->done, w->sim.now + MINUTE));
    return json_object_get(w->report, "projects");
}

static double amount_of(const json_t *project, const char *meter)
{
    return json_number_value(json_object_get(json_object_get(project, "amounts"), meter));
}

static void assert_near(const json_t *project, const char *meter, double counted, double share)
{
    if (counted <= 0 || fabs(amount_of(project, meter) - counted) > share * counted)
        fail_msg("%s of %s: reported %f, counted %f", meter, json_text_of(project, "name"),
                 amount_of(project, meter), counted);
}

static void run_month(uint64_t seed)
{
    struct world *w = world_new(seed, 1 + 2 * (seed % 2), LEDGER_STEP_MS);

    w->net.drop_ppm = 5000;
    work(w, 2 * DAY);
    for (int64_t round = 0; true_time(w) < month_first_day(MONTH + 1) * DAY; round++) {
        work(w, HOUR + draw(w, 12 * HOUR));
        inject_fault(w, round % 5);
        w->project[PROJECTS - 1].exists = true_time(w) < (month_first_day(MONTH) + 20) * DAY;
    }
    work(w, HOUR);
    const json_t *projects = reported_projects(w, MONTH);
    assert_int_equal(json_array_size(projects), PROJECTS);
    for (size_t i = 0; i < PROJECTS; i++) {
        const json_t *project = json_array_get(projects, i);
        print_message("seed %llu, %s: CPU %+.3f%%, requests %+.3f%%\n", (unsigned long long)seed, ids[i],
                      100 * (amount_of(project, "cpu") / w->project[i].cpu_hours - 1),
                      100 * (amount_of(project, "requests") / w->project[i].requests - 1));
        assert_near(project, "cpu", w->project[i].cpu_hours, 0.01);
        assert_near(project, "requests", w->project[i].requests, 0.01);
    }
    assert_string_equal(json_text_of(json_array_get(projects, PROJECTS - 1), "name"), "team-3");
    assert_int_equal(json_array_size(json_object_get(json_array_get(projects, 0), "days")), 31);
    assert_true(w->kills > 40 && w->steps > 40 && w->failed_steps > 0);
    world_free(w);
}

static void ledger__sums_a_month_of_faults_within_one_percent(void **state)
{
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    uint64_t first = one ? strtoull(one, NULL, 0) : 1, seeds = many ? strtoull(many, NULL, 0) : 1;

    (void)state;
    for (uint64_t seed = first; seed < first + seeds; seed++)
        run_month(seed);
}

static void ledger__books_each_request_once_when_answers_are_lost(void **state)
{
    struct world *w = world_new(1, 3, LEDGER_STEP_MS);

    (void)state;
    wait_idle(w, 2 * DAY + HOUR);
    w->net.drop_ppm = 200000;
    work(w, DAY);
    w->net.drop_ppm = 0;
    wait_idle(w, HOUR);
    for (size_t i = 0; i < PROJECTS; i++)
        assert_near(json_array_get(reported_projects(w, MONTH), i), "requests", w->project[i].requests, 0);
    assert_true(w->failed_steps > 100);
    world_free(w);
}

/* With 4 CPUs, an hour is 4 CPU hours. */
static void assert_hours(struct world *w, int32_t month, double hours)
{
    assert_near(json_array_get(reported_projects(w, month), 0), "cpu", 4 * hours, 0.2 / hours);
}

static void ledger__takes_back_what_a_fast_clock_added_to_an_outage(void **state)
{
    struct world *w = world_new(1, 1, LEDGER_STEP_MS);

    (void)state;
    wait_idle(w, 2 * DAY + HOUR);
    switch_off(w, 2 * HOUR, 9 * HOUR);
    wait_idle(w, HOUR);
    assert_hours(w, MONTH, 4 + 9);
    set_clock(w, 0);
    wait_idle(w, 12 * HOUR);
    assert_hours(w, MONTH, 16);
    set_clock(w, 9 * HOUR);
    wait_idle(w, HOUR);
    assert_hours(w, MONTH, 17 + 9);
    world_free(w);
}

static void ledger__neither_counts_nor_erases_for_a_start_years_ahead(void **state)
{
    struct world *w = world_new(1, 1, LEDGER_STEP_MS);

    (void)state;
    wait_idle(w, 2 * DAY + HOUR);
    switch_off(w, MINUTE, 3000 * DAY);
    wait_idle(w, 5 * MINUTE);
    set_clock(w, 0);
    wait_idle(w, 5 * HOUR);
    assert_hours(w, MONTH - 1, 48);
    assert_hours(w, MONTH, 6);
    world_free(w);
}

static void ledger__follows_a_lasting_step_and_adds_no_hours(void **state)
{
    struct world *w = world_new(1, 1, LEDGER_STEP_MS);

    (void)state;
    wait_idle(w, 2 * DAY + HOUR);
    set_clock(w, 35 * DAY);
    wait_idle(w, 30 * HOUR);
    assert_hours(w, MONTH, 25);
    assert_hours(w, MONTH + 1, 6);
    world_free(w);
}

static void ledger__follows_only_the_part_of_a_step_that_has_lasted(void **state)
{
    struct world *w = world_new(1, 1, LEDGER_STEP_MS);

    (void)state;
    wait_idle(w, 2 * DAY + HOUR);
    set_clock(w, 5 * MINUTE);
    wait_idle(w, 22 * HOUR);
    set_clock(w, 800 * DAY);
    wait_idle(w, 4 * HOUR);
    set_clock(w, 5 * MINUTE);
    wait_idle(w, 3 * HOUR);
    assert_hours(w, MONTH, 30);
    world_free(w);
}

static void ledger__keeps_400_days_and_then_grows_no_more(void **state)
{
    struct world *w = world_new(1, 1, 12 * LEDGER_HOUR_MS);

    (void)state;
    wait_idle(w, (2 + 30 + 400) * DAY);
    assert_hours(w, MONTH, 31 * 24);
    wait_idle(w, 50 * DAY);
    assert_int_equal(json_array_size(reported_projects(w, MONTH)), 0);
    assert_int_equal(w->keys, 2 + PROJECTS * LEDGER_DAYS_KEPT);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ledger__sums_a_month_of_faults_within_one_percent),
        cmocka_unit_test(ledger__books_each_request_once_when_answers_are_lost),
        cmocka_unit_test(ledger__takes_back_what_a_fast_clock_added_to_an_outage),
        cmocka_unit_test(ledger__neither_counts_nor_erases_for_a_start_years_ahead),
        cmocka_unit_test(ledger__follows_a_lasting_step_and_adds_no_hours),
        cmocka_unit_test(ledger__follows_only_the_part_of_a_step_that_has_lasted),
        cmocka_unit_test(ledger__keeps_400_days_and_then_grows_no_more)};

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
