/* See fake_cluster.h. */
#include "tests/lib/fake_cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "compute/server/life/lease_private.h"
#include "tests/lib/test.h"
#include "tools/sim/kv_sim.h"

enum { STEP_MS = 100, DISK_BYTES = 64 << 20 };

struct node nodes[STORE + 1];
struct net_sim net;
uint32_t hosts;

struct nova *nova(void)
{
    return &world.process->nova;
}

bool is_open(uint32_t n)
{
    return nodes[n].gate > env_now(nova()->options.env);
}

bool is_fenced(uint32_t n)
{
    return host_is_fenced(&nova()->rest.mirror, nodes[n].name);
}

void pass(int seconds)
{
    for (int step = 0; step < seconds * 1000 / STEP_MS; step++) {
        sim_run_until(&world.sim, world.sim.now + STEP_MS * NS_PER_MS);
        for (uint32_t n = 1; n <= hosts; n++) {
            assert_false(is_fenced(n) && is_open(n));
            /* The ledger aborts when a guest starts that still runs elsewhere. */
            for (uint32_t i = 0; i < fake.count && !is_open(n); i++)
                if (fake.things[i].kind == FAKE_GUEST && strcmp(fake.things[i].host, nodes[n].name) == 0)
                    fake.things[i].state = GUEST_OFF;
        }
    }
}

void pass_connected(int seconds)
{
    for (int s = 0; s < seconds; s++) {
        pass(1);
        for (uint32_t n = 1; n <= hosts; n++)
            assert_true(is_open(n));
    }
}

static void boot(void *arg)
{
    static const struct rest_api api = {
        .name = "nova", .records = "nova/", .path = "/v2.1", .kinds = nova_kinds, .kind_count = NOVA_KINDS};
    static const struct policy policy = {.name = "replicated-3", .k = 1, .m = 2, .is_default = true};
    struct node *node = arg;
    struct process *p = node->process;
    struct env *env = &p->env.env;
    struct error err = {0};
    const struct nova_host_options host = {.name = node->name,
                                           .directory = p->directory,
                                           .migrate_ip = "10.0.0.1",
                                           .network = (struct network_agent *)&node->gate,
                                           .disk_gb = 1000,
                                           .keep = true};
    const struct lease_options lease = {
        .env = env, .rpc = node->rpc, .directory = "srv", .netns = (const char *)&node->gate};

    if (env->node_id != STORE) {
        assert_int_equal(lease_open(&lease, &node->lease), 0);
        assert_int_equal(lease_keep(node->lease), 0);
    }
    while (node->waits)
        if (task_sleep(STEP_MS * NS_PER_MS))
            return;
    snprintf(p->directory, sizeof p->directory, "srv/%s", node->name);
    p->nova.options =
        (struct nova_options){.env = env, .rpc = node->rpc, .policies = &policy, .policy_count = 1};
    if (env->node_id == STORE) {
        assert_int_equal(control_open_embedded(env, "srv/control", &kv_sim, &p->control, &err), 0);
        control_serve(p->control, node->rpc);
    } else {
        assert_int_equal(control_open_remote(node->rpc, STORE, &p->control, &err), 0);
    }
    assert_int_equal(rest_start(&p->nova.rest, &api, env, p->control, NULL, &p->nova, &err), 0);
    assert_int_equal(life_start(&p->nova, &err), 0);
    nova_use_lease(&p->nova, node->lease);
    if (env->node_id != STORE)
        assert_int_equal(nova_host_start(&p->nova, &host, &err), fake.hypervisor_failure);
}

void start_node(uint32_t n)
{
    struct node *node = &nodes[n];

    node->process = calloc(1, sizeof *node->process);
    env_sim_init(&node->process->env, &world.sim, node->drive, n);
    node->rpc = rpc_new(&node->process->env.env, 1);
    net_sim_plug(&net, n, node->rpc);
    spawn(&node->process->env.env, boot, node);
    sim_run_until(&world.sim, world.sim.now + NS_PER_S);
}

static void end_process(void *arg)
{
    struct node *node = arg;
    struct process *p = node->process;

    if (node->crashing && p->nova.life)
        node->lease->serving_since = 0;
    if (p->nova.life) {
        life_stop(&p->nova);
        rest_stop(&p->nova.rest);
    }
    node->lease = lease_close(node->lease);
    net_sim_plug(&net, p->env.env.node_id, NULL);
    env_sim_kill(&p->env, false);
    while (p->env.env.group.count)
        sim_pause(&world.sim, NS_PER_MS);
    control_close(p->control);
    rpc_free(node->rpc);
    free(p);
    node->process = NULL;
}

void stop_node(uint32_t n)
{
    spawn(NULL, end_process, &nodes[n]);
    for (int s = 0; s < 60 && nodes[n].process; s++)
        sim_run_until(&world.sim, world.sim.now + NS_PER_S);
    assert_null(nodes[n].process);
}

void crash_node(uint32_t n)
{
    nodes[n].crashing = true;
    stop_node(n);
    nodes[n].crashing = false;
}

void start_slowly(uint32_t n)
{
    nodes[n].waits = true;
    start_node(n);
}

void cut(uint32_t a, uint32_t b)
{
    net.cut[a][b] = net.cut[b][a] = true;
}

void isolate(uint32_t n)
{
    for (uint32_t other = 1; other <= STORE; other++)
        cut(n, other);
}

void heal(void)
{
    net_sim_heal(&net);
    pass(60);
}

/* With server 1 on host1. */
void open_cloud(uint32_t count, uint64_t seed)
{
    memset(&fake, 0, sizeof fake);
    memset(&world, 0, sizeof world);
    sim_init(&world.sim, seed);
    net_sim_init(&net, &world.sim);
    task_group_init(&world.group, world.sim.sched);
    for (uint32_t n = 1; n <= STORE; n++) {
        nodes[n] =
            (struct node){.drive = drive_new(rng_fork(&world.sim.rng), DISK_BYTES), .gate = TASK_FOREVER};
        snprintf(nodes[n].name, sizeof nodes[n].name, "host%u", n);
        drive_mount(nodes[n].drive, "srv");
    }
    start_node(STORE);
    world.process = nodes[STORE].process;
    start_node(1);
    flavor.id = "1";
    flavor.vcpus = flavor.disk = 1;
    flavor.ram = 512;
    fake_add(FAKE_VOLUME, VOLUME_ID);
    fake_add(FAKE_PORT, "port1");
    request(create, (struct request){.id = SERVER_ID(1)});
    settle(SERVER_ID(1));
    hosts = count;
    for (uint32_t n = 2; n <= hosts; n++)
        start_node(n);
    pass(15);
}

void close_cloud(void **state)
{
    (void)state;
    net_sim_heal(&net);
    for (uint32_t n = 1; n <= STORE; n++) {
        if (nodes[n].process)
            stop_node(n);
        drive_free(nodes[n].drive);
    }
    sim_run_until(&world.sim, world.sim.now + 60 * NS_PER_S);
    sim_done(&world.sim);
}

static void (*host_edit)(Rs__NovaHost *host);

static void edit_task(void *arg)
{
    struct request *r = arg;
    struct arena arena;
    struct txn txn;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &nova()->rest.mirror, &arena);
    Rs__NovaHost *host = txn_edit(&txn, SERVER_HOST, r->id);
    host_edit(host);
    txn_set(&txn, SERVER_HOST, r->id, &host->base);
    r->made = txn_commit(&txn) == 0;
    r->done = true;
    arena_done(&arena);
}

void edit_host(const char *name, void (*edit)(Rs__NovaHost *host))
{
    host_edit = edit;
    request(edit_task, (struct request){.id = name});
}

void run_in_cloud(void **test)
{
    open_cloud(3, 1);
    ((void (*)(void)) * test)();
    close_cloud(test);
}
