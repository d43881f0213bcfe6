/* tools/sim/site_servers.c - see site_servers.h. */
#include "tools/sim/site_servers.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "compute/network/agent/agent.h"
#include "tools/sim/site_compute.h"
#include "tools/sim/site_watch.h"

enum {
    START_S = 90,
    REST_S = 60,
    LINK_MS = 5000, /* As the manual promises it. */
    BROKEN_S = 180, /* At most. After five minutes an evacuation ends in ERROR, as the manual says. */
    FAULTS_IN_A_ROW = 3,
    POWER_CUT_EVERY = 8, /* Seeds. */
    DEAF_HOST_EVERY = 16,
    CRASHES_MAX = 3 /* Of one server. After more it stays off, as the manual says. */
};

struct servers_run {
    struct site site; /* First. */
    struct site_watch watch;
    uint64_t kills;
};

static uint64_t draw(struct servers_run *run, uint64_t below)
{
    return rng_below(&run->site.sim.rng, below);
}

static void pass(struct servers_run *run, uint64_t ms)
{
    sim_run_until(&run->site.sim, run->site.sim.now + (int64_t)ms * NS_PER_MS);
}

static uint32_t any_host(struct servers_run *run)
{
    return SITE_FIRST + (uint32_t)draw(run, run->site.shape.nodes - 1);
}

/* --- Faults of one host. --- */

static void end_process(struct servers_run *run, uint32_t id, bool power_cut)
{
    if (run->site.node[id].process) {
        site_kill(&run->site, id, power_cut);
        run->kills++;
    }
}

static void kill_node(struct servers_run *run, uint32_t id)
{
    end_process(run, id, false);
}

static void cut_power(struct servers_run *run, uint32_t id)
{
    end_process(run, id, true);
}

static void freeze(struct servers_run *run, uint32_t id)
{
    if (run->site.node[id].process)
        site_freeze(&run->site, id, true);
}

static void revive(struct servers_run *run, uint32_t id)
{
    site_freeze(&run->site, id, false);
    if (!run->site.node[id].process)
        site_start(&run->site, id);
}

static void set_port(struct servers_run *run, uint32_t id, bool cut)
{
    sim_note(&run->site.sim, "node %u: its switch port is %s", id, cut ? "down" : "up");
    for (uint32_t other = 1; other <= run->site.shape.nodes; other++)
        if (other != id)
            run->site.net.cut[id][other] = run->site.net.cut[other][id] = cut;
}

static void isolate(struct servers_run *run, uint32_t id)
{
    set_port(run, id, true);
}

/* From some of the others, in one direction or both. */
static void cut_unevenly(struct servers_run *run, uint32_t id)
{
    bool one_way = draw(run, 4) == 0;

    for (uint32_t other = 1; other <= run->site.shape.nodes; other++) {
        if (other == id || draw(run, 2))
            continue;
        sim_note(&run->site.sim, "node %u is cut off from node %u%s", id, other, one_way ? ", one way" : "");
        run->site.net.cut[id][other] = true;
        run->site.net.cut[other][id] |= !one_way;
    }
}

static void pull_cable(struct servers_run *run, uint32_t id)
{
    sim_note(&run->site.sim, "node %u: its external cable is pulled", id);
    run->site.node[id].machine.unplugged = true;
}

static void plug_cable(struct servers_run *run, uint32_t id)
{
    sim_note(&run->site.sim, "node %u: its external cable is back", id);
    run->site.node[id].machine.unplugged = false;
}

static void crash_guest(struct servers_run *run, uint32_t id)
{
    struct site_node *node = &run->site.node[id];
    uint32_t first = (uint32_t)draw(run, SITE_SERVERS);

    for (uint32_t i = 0; i < SITE_SERVERS; i++) {
        uint32_t server = (first + i) % SITE_SERVERS;

        if (node->machine.guest[server].state == GUEST_RUNNING &&
            run->site.server[server].crashes < CRASHES_MAX) {
            site_crash_guest(node, server);
            return;
        }
    }
}

static void repair_hypervisor(void *node)
{
    ((struct site_node *)node)->machine.broken = false;
}

static void break_hypervisor(struct servers_run *run, uint32_t id)
{
    sim_note(&run->site.sim, "node %u: no guest starts any more", id);
    run->site.node[id].machine.broken = true;
    sim_after(&run->site.sim, BROKEN_S * NS_PER_S, repair_hypervisor, &run->site.node[id]);
    if (draw(run, 2))
        crash_guest(run, id);
}

WAITS static int stop_host(struct cloud *cloud, void *unused)
{
    (void)unused;
    nova_host_stop(cloud->services->nova);
    network_agent_leave(site_process_of(cloud->env)->host.agent);
    return 0;
}

static void stop_in_order(struct servers_run *run, uint32_t id)
{
    if (!site_serves(&run->site, id))
        return;
    int64_t away_at = run->watch.host[id].away_at;
    sim_note(&run->site.sim, "node %u stops in order", id);
    site_call(&run->site, id, stop_host, NULL);
    run->site.node[id].machine.was_stopped = run->site.sim.now - away_at > SITE_LEASE_S * NS_PER_S;
    kill_node(run, id);
}

/* As an upgrade does. */
static void restart_in_order(struct servers_run *run, uint32_t id)
{
    if (!site_serves(&run->site, id))
        return;
    stop_in_order(run, id);
    pass(run, draw(run, 30000));
    revive(run, id);
}

/* Another host's routers look for a place at about the same time. */
static void stop_beside_failover(struct servers_run *run, uint32_t id)
{
    uint32_t other = any_host(run);
    bool stop_first = draw(run, 2);

    if (stop_first)
        stop_in_order(run, id);
    pass(run, draw(run, 10000));
    if (other != id)
        (draw(run, 2) ? pull_cable : cut_power)(run, other);
    pass(run, 1000 + draw(run, 2500));
    stop_in_order(run, id);
}

/* It is back at about the time that its routers move. */
static void wiggle_cable(struct servers_run *run, uint32_t id)
{
    pull_cable(run, id);
    pass(run, 1500 + draw(run, 1000));
    plug_cable(run, id);
}

/* It loses the other hosts, and the control store a moment later. */
static void isolate_slowly(struct servers_run *run, uint32_t id)
{
    sim_note(&run->site.sim, "node %u is cut off from the other hosts", id);
    for (uint32_t other = SITE_FIRST; other <= run->site.shape.nodes; other++)
        if (other != id)
            run->site.net.cut[id][other] = run->site.net.cut[other][id] = true;
    pass(run, draw(run, 4000));
    isolate(run, id);
}

/* It looks switched off to the other hosts, while its kernel still answers on the external network. */
static void die_and_isolate(struct servers_run *run, uint32_t id)
{
    bool cut_first = draw(run, 2), unplugged = draw(run, 2);

    if (cut_first)
        isolate(run, id);
    pass(run, draw(run, 2000));
    (draw(run, 2) ? kill_node : freeze)(run, id);
    pass(run, draw(run, cut_first ? 1 : 4000));
    isolate(run, id);
    if (!unplugged)
        return;
    pull_cable(run, id);
    pass(run, 3000 + draw(run, 8000));
    plug_cable(run, id);
}

static void mend(struct servers_run *run, uint32_t id)
{
    set_port(run, id, false);
    run->site.node[id].machine.unplugged = run->site.node[id].machine.broken = false;
    revive(run, id);
}

/* --- Faults of all. 'last' returns after the others, within a lease period. --- */

static void reboot_switch(struct servers_run *run, uint32_t last)
{
    for (uint32_t id = SITE_FIRST; id <= run->site.shape.nodes; id++)
        set_port(run, id, true);
    pass(run, 2000 + draw(run, 60000));
    sim_note(&run->site.sim, "the switch is back, but for the port of node %u", last);
    site_heal_network(&run->site);
    set_port(run, last, true);
    pass(run, SITE_LEASE_S * UINT64_C(1000) - 1 - draw(run, draw(run, 2) ? SITE_LEASE_S * 1000 : 3000));
    set_port(run, last, false);
}

static void restart_store(struct servers_run *run, uint32_t unused)
{
    (void)unused;
    end_process(run, SITE_STORE, draw(run, 2));
    pass(run, draw(run, 40000));
    revive(run, SITE_STORE);
}

/* Here the last one may also stay off. */
static void black_out(struct servers_run *run, uint32_t last)
{
    for (uint32_t id = 1; id <= run->site.shape.nodes; id++)
        cut_power(run, id);
    for (uint32_t id = run->site.shape.nodes; id >= 1; id--) {
        pass(run, draw(run, 5000));
        if (id != last)
            revive(run, id);
    }
    pass(run, draw(run, SITE_LEASE_S * UINT64_C(1000)));
    if (draw(run, 2))
        revive(run, last);
}

/* --- The run. --- */

static void add_fault(struct servers_run *run)
{
    static void (*const faults[])(struct servers_run *, uint32_t) = {
        kill_node,        cut_power,        freeze,        isolate,
        isolate_slowly,   die_and_isolate,  wiggle_cable,  stop_beside_failover,
        cut_unevenly,     cut_unevenly,     pull_cable,    crash_guest,
        break_hypervisor, restart_in_order, reboot_switch, reboot_switch,
        restart_store,    black_out};
    uint32_t id = any_host(run);

    faults[draw(run, sizeof faults / sizeof *faults)](run, id);
    pass(run, draw(run, draw(run, 2) ? 40000 : 4000));
    if (draw(run, 3) == 0)
        mend(run, id);
}

static void rest(struct servers_run *run)
{
    pass(run, REST_S * UINT64_C(1000));
    site_check_servers(&run->site);
}

static bool all_serve(const struct site *site)
{
    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        if (!site_serves(site, id) || (id != SITE_STORE && site->node[id].machine.gate == TASK_FOREVER))
            return false;
    return true;
}

static bool all_are_reachable(const struct site *site)
{
    for (uint32_t i = 0; i < SITE_SERVERS; i++)
        if (!site->server[i].writes || site_server_obstacle(site, i))
            return false;
    return true;
}

static void await(struct servers_run *run, bool (*holds)(const struct site *site), const char *what)
{
    for (int s = 0; !sim_failed(&run->site.sim) && !holds(&run->site); s++) {
        if (s == START_S)
            sim_fail(&run->site.sim, "liveness: not all %s after %d s", what, START_S);
        pass(run, 1000);
    }
}

static void kernel_changed(struct site *site)
{
    site_watch_routers(&((struct servers_run *)site)->watch);
}

static void begin(struct servers_run *run)
{
    for (uint32_t id = 1; id <= run->site.shape.nodes; id++)
        site_start(&run->site, id);
    await(run, all_serve, "hosts have a lease");
    if (!sim_failed(&run->site.sim) && site_call(&run->site, SITE_FIRST, site_make_servers, NULL) != 0)
        sim_fail(&run->site.sim, "a new cluster refuses its servers");
    await(run, all_are_reachable, "servers are reachable");
    site_watch_start(&run->watch, &run->site);
    run->site.kernel_changed = kernel_changed;
}

/* Nothing is broken any more, so no finding of health excuses a server. */
static void check_recovery(struct servers_run *run, const char *since)
{
    for (uint32_t i = 0; i < SITE_SERVERS && !sim_failed(&run->site.sim); i++)
        if (site_server_obstacle(&run->site, i))
            sim_fail(&run->site.sim, "%d s after %s, server %u is not reachable, since %s", REST_S, since, i,
                     site_server_obstacle(&run->site, i));
}

static void mend_all(struct servers_run *run)
{
    for (uint32_t id = SITE_FIRST; id <= run->site.shape.nodes && !sim_failed(&run->site.sim); id++)
        mend(run, id);
    rest(run);
    check_recovery(run, "all was mended");
    if (!sim_failed(&run->site.sim) && site_health_names_a_server(&run->site))
        sim_fail(&run->site.sim, "%d s after all was mended, health names a server that is reachable",
                 REST_S);
}

/* In a sound cluster, shortly after an upgrade has restarted a node. */
static void check_power_cut(struct servers_run *run)
{
    uint32_t lost = any_host(run);

    restart_in_order(run, any_host(run));
    pass(run, REST_S * UINT64_C(1000) / 2);
    for (uint32_t id = 1; id <= run->site.shape.nodes; id++)
        cut_power(run, id);
    for (uint32_t id = 1; id <= run->site.shape.nodes; id++)
        if (id != lost)
            revive(run, id);
    rest(run);
    check_recovery(run, "a power cut that left one machine off");
    mend_all(run);
}

/* In a sound cluster, where no other fault can explain a delay. An upgrade may have stopped another node. */
static void check_link_loss(struct servers_run *run)
{
    uint32_t id = any_host(run), other = any_host(run);

    if (other != id)
        stop_in_order(run, other);
    pull_cable(run, id);
    pass(run, LINK_MS);
    if (!sim_failed(&run->site.sim) && !all_are_reachable(&run->site))
        sim_fail(&run->site.sim, "a router is still down %d ms after node %u lost its link", LINK_MS, id);
    mend(run, id);
    revive(run, other);
}

/* A router's host loses both its networks, so no claim reaches it: only its own node can stop the old copy. */
static void check_deaf_host(struct servers_run *run)
{
    uint32_t id = SITE_FIRST;

    pass(run, 2 * (SITE_LEASE_S * UINT64_C(1000)));
    while (id < run->site.shape.nodes && !run->site.node[id].machine.router[0])
        id++;
    isolate(run, id);
    pull_cable(run, id);
    pass(run, 2 * (uint64_t)LINK_MS);
    mend_all(run);
}

static void run_faults(struct servers_run *run, uint32_t steps)
{
    for (uint32_t step = 1; step <= steps && !sim_failed(&run->site.sim); step++) {
        add_fault(run);
        if (step % FAULTS_IN_A_ROW != 0 && step != steps)
            continue;
        rest(run);
        mend_all(run);
    }
}

/* Three hosts, as most clusters have; with every third seed, four. */
static struct site_shape shape_of(uint64_t seed)
{
    struct site_shape shape = {.nodes = seed % 3 ? 4 : 5, .policies = "replicated-3", .compute = true};

    for (uint32_t id = SITE_FIRST; id <= shape.nodes; id++)
        shape.drives[id] = 1;
    return shape;
}

void site_servers_run(uint64_t seed, uint32_t steps, bool verbose, struct sim_result *ret_result)
{
    struct servers_run *run = calloc(1, sizeof *run);
    struct site_shape shape = shape_of(seed);

    assert(run);
    struct sim *sim = &run->site.sim;
    site_init(&run->site, seed, &shape, verbose);
    begin(run);
    check_link_loss(run);
    if (seed % POWER_CUT_EVERY == 2 && !sim_failed(sim))
        check_power_cut(run);
    if (seed % DEAF_HOST_EVERY == 3 && !sim_failed(sim))
        check_deaf_host(run);
    run_faults(run, steps);
    run->watch.ended = true;
    *ret_result = (struct sim_result){.trace = sim->trace,
                                      .frames = run->site.net.sent,
                                      .kills = run->kills,
                                      .events = sim->steps,
                                      .virtual_ns = sim->now};
    for (uint32_t i = 0; i < SITE_SERVERS; i++)
        ret_result->ok += run->site.server[i].writes;
    if (!sim_failed(sim))
        site_done(&run->site);
    ret_result->failed = sim_failed(sim);
    snprintf(ret_result->failure, sizeof ret_result->failure, "%s", sim->failure);
    if (!ret_result->failed) /* After a failure, tasks still use it. */
        free(run);
}
