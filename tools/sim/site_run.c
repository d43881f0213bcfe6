/* tools/sim/site_run.c - see site_run.h. Faults begin and end one at a time, so the run knows what is true. */
#include "tools/sim/site_run.h"

#include <assert.h>
#include <stdlib.h>

#include "admin/health/health.h"
#include "base/counter.h"
#include "base/json.h"
#include "cluster/drives/rebuild.h"
#include "cluster/drives/stop.h"
#include "control/steward.h"

COUNTER(sim_large_sites, "Simulator: runs with five machines of twelve drives.");

enum {
    FEW_DRIVES = 2,
    LARGE_FIRST = 7, /* The first seed with five machines of twelve drives. */
    LARGE_EVERY = 9,
    LOOK_MS = 250,
    START_S = 60,
    NOTICE_S =
        15, /* A node that is back has been seen by all, and marks that were on their way are written. */
    READ_TRIES = 2,  /* The first may wait for a node that has only just stopped. */
    RECOVERY_S = 900 /* Then a healed cluster is OK, with its data back in place. */
};

static struct rng *rng_of(struct site_run *run)
{
    return &run->site.sim.rng;
}

static uint32_t any_storage_node(struct site_run *run)
{
    return (uint32_t)rng_between(rng_of(run), SITE_FIRST, run->site.shape.nodes);
}

/* 0: no storage node but that one serves. */
static uint32_t a_serving_node(struct site_run *run, uint32_t except)
{
    uint32_t count = run->site.shape.nodes - 1, first = any_storage_node(run) - SITE_FIRST;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t id = SITE_FIRST + (first + i) % count;

        if (id != except && site_serves(&run->site, id))
            return id;
    }
    return 0;
}

/* --- What is true. --- */

static bool is_troubled(const struct site *site, uint32_t id)
{
    for (uint32_t other = SITE_FIRST; other <= site->shape.nodes; other++)
        if (site->net.cut[id][other] || site->net.cut[other][id])
            return true;
    return !site_serves(site, id);
}

/* A node's drives serve before the node is ready, for example while it waits for other drives. */
static bool has_open_drives(const struct site_node *node)
{
    return node->process && node->process->cloud.operable && !node->loop->frozen;
}

static void track_troubles(struct site_run *run)
{
    int64_t now = run->site.sim.now;

    for (uint32_t id = SITE_FIRST; id <= run->site.shape.nodes; id++) {
        struct trouble *t = &run->node[id].trouble;

        if (is_troubled(&run->site, id)) {
            if (t->until && now > t->until + NOTICE_S * NS_PER_S)
                t->since = now;
            t->until = 0;
        } else if (!t->until) {
            t->until = now;
        }
        if (has_open_drives(&run->site.node[id]))
            run->node[id].drives_up_at = now;
        /* Others learn of a return a few seconds late. */
        int64_t seen_until = t->until && now > t->until + NOTICE_S * NS_PER_S ? 0 : now;
        if (seen_until - t->since >= run->rebuild_after_s * NS_PER_S)
            run->node[id].long_trouble_until = now;
    }
}

static void pass(struct site_run *run, int64_t ms)
{
    struct sim *sim = &run->site.sim;

    sim_run_until(sim, sim->now + ms * NS_PER_MS);
}

/* --- The rebuild's limits. --- */

/* Are the drives of several nodes down, and more of them than the limit allows? */
static bool is_outage_too_wide(const struct site_run *run)
{
    uint32_t drives = 0, drives_down = 0, nodes_down = 0;

    for (uint32_t id = SITE_FIRST; id <= run->site.shape.nodes; id++) {
        drives += run->site.shape.drives[id];
        if (run->site.sim.now <= run->node[id].drives_up_at + NOTICE_S * NS_PER_S)
            continue;
        drives_down += run->site.shape.drives[id];
        nodes_down++;
    }
    return nodes_down > 1 && drives_down * 100 > drives * run->rebuild_max_percent;
}

static void check_mark(struct site_run *run, const struct cloud *cloud, const char *ring, uint32_t drive)
{
    struct sim *sim = &run->site.sim;
    uint32_t id = cloud_find_device(cloud, (uint16_t)drive)->node;
    int64_t maintenance_since = run->node[id].maintenance_since;

    sim_note(sim, "drive %u of node %u is marked out of %s", drive, id, ring);
    if (sim->now > run->node[id].long_trouble_until + NOTICE_S * NS_PER_S &&
        sim->now > run->thawed_at + NOTICE_S * NS_PER_S)
        sim_fail(sim, "drive %u is marked out of %s, but node %u has not been away for %u s", drive, ring, id,
                 run->rebuild_after_s);
    if (maintenance_since && sim->now > maintenance_since + NOTICE_S * NS_PER_S &&
        sim->now > run->thawed_at + NOTICE_S * NS_PER_S)
        sim_fail(sim, "drive %u is marked out of %s, but node %u is in maintenance", drive, ring, id);
    if (is_outage_too_wide(run) && sim->now > run->thawed_at + NOTICE_S * NS_PER_S)
        sim_fail(sim, "drive %u is marked out of %s, but over %u%% of the drives are down", drive, ring,
                 run->rebuild_max_percent);
}

WAITS static void check_marks(struct site_run *run, struct cloud *cloud, uint32_t number, const char *ring)
{
    const Rs__RingOutage *outage;
    struct arena arena;
    uint64_t out = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (ring_outage_get(cloud->control, ring, &arena, &outage, &(uint64_t){0}) == 0) {
        for (size_t i = 0; i < outage->n_out; i++)
            out |= UINT64_C(1) << outage->out[i];
        for (uint64_t left = out & ~run->marked_out[number]; left; left &= left - 1)
            check_mark(run, cloud, ring, (uint32_t)__builtin_ctzll(left));
        run->marked_out[number] = out;
    }
    arena_done(&arena);
}

/* On the node of the control store, which is never away for long. */
WAITS static void auditor(void *arg)
{
    struct cloud *cloud = arg;
    struct named_ring named;

    while (task_sleep(NS_PER_S) == 0)
        for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++)
            check_marks(site_run_of(cloud), cloud, i, named.name);
}

static void watch_troubles(void *arg)
{
    struct site_run *run = arg;

    track_troubles(run);
    if (run->site.ready)
        sim_after(&run->site.sim, LOOK_MS * NS_PER_MS, watch_troubles, run);
}

static void start_clients(struct site_process *p)
{
    struct cloud *cloud = &p->cloud;
    int rc = cloud->plan->control ? env_spawn(cloud->env, "auditor", auditor, cloud)
                                  : env_spawn(cloud->env, "writer", site_writer, cloud);

    if (rc == 0 && cloud->plan->proxy)
        rc = env_spawn(cloud->env, "reader", site_reader, cloud);
    assert(rc == 0);
}

/* --- The operator. --- */

struct order {
    int (*call)(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
    json_t *request, *answer;
};

WAITS static int carry_out(struct cloud *cloud, void *arg)
{
    struct order *order = arg;

    return order->call(cloud, order->request, &order->answer, &(struct error){0});
}

/* Takes the request. */
static int tell(struct site_run *run, uint32_t id, struct order order)
{
    int rc = site_call(&run->site, id, carry_out, &order);

    json_decref(order.request);
    json_decref(order.answer);
    return rc;
}

WAITS static int may_stop(struct cloud *cloud, void *arg)
{
    uint32_t id = *(const uint32_t *)arg;
    json_t *besides = NULL;
    struct error err = {0};
    int rc = stop_check(cloud, id, &besides, &err);

    sim_note(&site_run_of(cloud)->site.sim, "node %u says of stopping node %u: %s", cloud->plan->node_id, id,
             rc ? err.text : "yes");
    json_decref(besides);
    return rc;
}

static void kill_node(struct site_run *run, uint32_t id, bool power_cut)
{
    site_kill(&run->site, id, power_cut);
    run->kills++;
    run->changed_at = run->site.sim.now;
    track_troubles(run);
}

static void stop_if_allowed(struct site_run *run)
{
    uint32_t id = a_serving_node(run, 0), asked = a_serving_node(run, id);

    /* A yes for a node that the asked one cannot reach says nothing of the data. */
    if (!id || !asked || run->site.net.cut[asked][id] || run->site.net.cut[id][asked])
        return;
    if (!run->site.node[asked].process->cloud.detector->view[id - 1].up ||
        site_call(&run->site, asked, may_stop, &id) != 0)
        return;
    uint32_t count = run->objects;
    int rc = -EAGAIN;
    kill_node(run, id, false);
    for (int i = 0; i < READ_TRIES && rc; i++)
        rc = site_call(&run->site, asked, site_read_all, &count);
    if (rc)
        sim_fail(&run->site.sim, "node %u allowed node %u to stop, and cannot read everything without it",
                 asked, id);
}

static void toggle_maintenance(struct site_run *run)
{
    uint32_t id = any_storage_node(run);
    bool on = !run->node[id].maintenance_since;

    if (!site_serves(&run->site, SITE_STORE))
        return;
    run->node[id].maintenance_since = 0;
    json_t *request = json_pack("{s:b, s:i, s:b}", "on", on, "node", (int)id, "force", true);
    if (tell(run, SITE_STORE, (struct order){rebuild_maintenance, request, NULL}) == 0 && on)
        run->node[id].maintenance_since = run->site.sim.now;
}

/* --- Faults. --- */

static void thaw(struct site_run *run, uint32_t id)
{
    if (run->site.node[id].loop->frozen)
        run->thawed_at = run->node[id].thawed_at = run->site.sim.now;
    site_freeze(&run->site, id, false);
}

static void revive(struct site_run *run, uint32_t id)
{
    thaw(run, id);
    if (!run->site.node[id].process)
        site_start(&run->site, id);
}

/* From some of the others, in one direction or both. */
static void cut_off(struct site_run *run, uint32_t id)
{
    bool from_all = rng_chance(rng_of(run), 1, 2), one_way = rng_chance(rng_of(run), 1, 4);

    for (uint32_t other = 1; other <= run->site.shape.nodes; other++) {
        if (other == id || (!from_all && rng_chance(rng_of(run), 1, 2)))
            continue;
        sim_note(&run->site.sim, "node %u is cut off from node %u%s", id, other, one_way ? ", one way" : "");
        run->site.net.cut[id][other] = true;
        run->site.net.cut[other][id] |= !one_way;
    }
}

static void add_fault(struct site_run *run, uint32_t id)
{
    static const enum sim_fault kinds[] = {FAULT_KILL, FAULT_POWER, FAULT_FREEZE, FAULT_PARTITION,
                                           FAULT_CLOCK};
    struct rng *rng = rng_of(run);
    enum sim_fault kind;

    do
        kind = kinds[rng_below(rng, sizeof kinds / sizeof *kinds)];
    while (!(run->scenario->faults & kind));
    if (kind == FAULT_PARTITION)
        cut_off(run, id);
    else if (kind == FAULT_CLOCK)
        site_set_clock(&run->site, id, ((int64_t)rng_below(rng, 7200) - 3600) * NS_PER_S,
                       (int64_t)rng_below(rng, 1000) - 500);
    else if (run->site.node[id].process && kind == FAULT_FREEZE)
        site_freeze(&run->site, id, true);
    else if (run->site.node[id].process)
        kill_node(run, id, kind == FAULT_POWER);
}

static void heal(struct site_run *run)
{
    sim_note(&run->site.sim, "healing");
    site_heal_network(&run->site);
    for (uint32_t id = 1; id <= run->site.shape.nodes; id++) {
        site_set_clock(&run->site, id, 0, 0);
        revive(run, id);
    }
}

static void restart_store(struct site_run *run)
{
    kill_node(run, SITE_STORE, rng_chance(rng_of(run), 1, 2));
    pass(run, (int64_t)rng_below(rng_of(run), 5000));
    site_start(&run->site, SITE_STORE);
}

static void step(struct site_run *run)
{
    struct rng *rng = rng_of(run);
    uint64_t choice = rng_below(rng, 16);

    if (choice < 5)
        add_fault(run, any_storage_node(run));
    else if (choice < 8)
        revive(run, any_storage_node(run));
    else if (choice < 10)
        heal(run);
    else if (choice < 14)
        stop_if_allowed(run);
    else if (choice < 15)
        toggle_maintenance(run);
    else
        restart_store(run);
    run->changed_at = run->site.sim.now;
    track_troubles(run);
    pass(run, (int64_t)rng_below(rng, rng_chance(rng, 1, 3) ? 60000 : 6000));
}

/* --- The beginning and the end. --- */

static bool all_serve(const struct site *site)
{
    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        if (!site_serves(site, id))
            return false;
    return true;
}

static void await_nodes(struct site_run *run)
{
    struct sim *sim = &run->site.sim;

    for (int64_t until = sim->now + START_S * NS_PER_S; !all_serve(&run->site) && !sim_failed(sim);) {
        if (sim->now > until)
            sim_fail(sim, "liveness: not all nodes serve after %d s", START_S);
        pass(run, LOOK_MS);
    }
}

static void begin(struct site_run *run)
{
    struct site *site = &run->site;

    run->rebuild_after_s = (uint32_t)rng_between(rng_of(run), 20, 60);
    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        site_start(site, id);
    await_nodes(run);
    if (sim_failed(&site->sim))
        return;
    json_t *limits = json_pack("{s:i,s:i}", "after_seconds", (int)run->rebuild_after_s, "max_percent",
                               (int)run->rebuild_max_percent);
    if (tell(run, SITE_STORE, (struct order){rebuild_set, limits, NULL}) ||
        tell(run, SITE_STORE, (struct order){health_note_backup, NULL, NULL}) ||
        site_call(site, SITE_FIRST, site_make_containers, NULL))
        sim_fail(&site->sim, "a new cluster refuses its operator");
    site->ready = start_clients;
    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        start_clients(site->node[id].process);
    watch_troubles(run);
}

/* The site has one control node and makes no backups, and is told so. */
static bool is_of_the_site(enum health_check check)
{
    return check == CHECK_RECOVERY_KEY_MISSING || check == CHECK_SINGLE_CONTROL_NODE;
}

/* Returns whether some node is not well, and says why. */
static bool find_complaint(struct site_run *run, struct error *ret_why)
{
    bool found = false;

    for (uint32_t id = 1; id <= run->site.shape.nodes && !found; id++) {
        struct cloud *cloud = &run->site.node[id].process->cloud;
        struct health_report report;

        health_report(cloud, &report);
        for (const struct health_finding *f = report.findings.first; f && !found; f = f->next) {
            found = !is_of_the_site(f->check);
            error_set(ret_why, -EAGAIN, "node %u says %s: %s", id, f->name, f->cause);
        }
        health_report_done(&report);
        if (!found && !readiness_ready(cloud))
            found = error_set(ret_why, -EAGAIN, "node %u is not ready", id);
    }
    if (!found && !site_address_holder(&run->site))
        found = error_set(ret_why, -EAGAIN, "nobody has the public address");
    return found;
}

static void end(struct site_run *run)
{
    struct sim *sim = &run->site.sim;
    struct error why = {0};

    heal(run);
    run->changed_at = sim->now;
    await_nodes(run);
    if (sim_failed(sim))
        return;
    for (uint32_t id = SITE_FIRST; id <= run->site.shape.nodes; id++)
        run->node[id].maintenance_since = 0;
    if (tell(run, SITE_STORE, (struct order){rebuild_maintenance, json_pack("{s:b}", "on", false), NULL}))
        sim_fail(sim, "maintenance cannot be ended");
    pass(run, NOTICE_S * 1000);
    for (int64_t until = sim->now + RECOVERY_S * NS_PER_S; !sim_failed(sim) && find_complaint(run, &why);
         pass(run, 2000))
        if (sim->now > until)
            sim_fail(sim, "%d s after the last fault, %s", RECOVERY_S, why.text);
    uint32_t count = run->objects;
    if (!sim_failed(sim) && site_call(&run->site, any_storage_node(run), site_read_all, &count) != 0)
        sim_fail(sim, "health is OK, and an object cannot be read");
}

/* Three to five storage nodes, and an erasure code where they tolerate the loss of one with it. */
static struct site_shape draw_shape(uint64_t seed)
{
    struct rng rng;

    rng_init(&rng, seed, 2);
    struct site_shape shape = {.nodes = 1 + (uint32_t)rng_between(&rng, 3, SITE_NODES_MAX - 1),
                               .policies = "replicated-3"};
    bool erasure = rng_chance(&rng, 1, 2);
    for (uint32_t id = SITE_FIRST; id <= shape.nodes; id++)
        shape.drives[id] = erasure ? FEW_DRIVES : (uint32_t)rng_between(&rng, 1, FEW_DRIVES);
    if (erasure)
        shape.policies = "replicated-3 ec-4-2";
    if (seed % LARGE_EVERY != LARGE_FIRST)
        return shape;
    shape.nodes = SITE_NODES_MAX;
    for (uint32_t id = SITE_FIRST; id <= shape.nodes; id++)
        shape.drives[id] = SITE_DRIVES_MAX;
    return shape;
}

void site_run_end(struct site_run *run, struct sim_result *ret_result)
{
    struct sim *sim = &run->site.sim;

    *ret_result = (struct sim_result){.trace = sim->trace,
                                      .ok = run->ok,
                                      .unknown = run->failed,
                                      .frames = run->site.net.sent,
                                      .kills = run->kills,
                                      .events = sim->steps,
                                      .virtual_ns = sim->now};
    if (!sim_failed(sim))
        site_done(&run->site);
    ret_result->failed = sim_failed(sim);
    snprintf(ret_result->failure, sizeof ret_result->failure, "%s", sim->failure);
    if (!ret_result->failed) /* After a failure, tasks still use it. */
        free(run);
}

void site_run(const struct scenario *scenario, uint64_t seed, uint32_t steps, bool verbose,
              struct sim_result *ret_result)
{
    struct site_run *run = calloc(1, sizeof *run);
    struct site_shape shape = draw_shape(seed);

    assert(run);
    struct sim *sim = &run->site.sim;
    counter_add(sim_large_sites, shape.drives[SITE_FIRST] == SITE_DRIVES_MAX);
    site_init(&run->site, seed, &shape, verbose);
    run->rebuild_max_percent = seed % 2 ? REBUILD_MAX_PERCENT : REBUILD_MAX_PERCENT / 2;
    run->scenario = scenario;
    sim_note(sim, "%u storage nodes with %s", shape.nodes - 1, shape.policies);
    begin(run);
    for (uint32_t i = 0; i < steps && !sim_failed(sim); i++)
        step(run);
    if (!sim_failed(sim))
        end(run);
    site_run_end(run, ret_result);
}
