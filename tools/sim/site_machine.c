/* tools/sim/site_machine.c - see site_machine.h. */
#include "tools/sim/site_machine.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "compute/network/agent/gate.h"
#include "compute/network/agent/stand_in.h"
#include "compute/network/agent/want.h"
#include "compute/server/hypervisor/stand_in.h"
#include "tools/sim/site.h"

enum {
    TUNNEL_NETWORK = 0x0A630000, /* 10.99.0.0 */
    KERNEL_MS_MAX = 40,
    QEMU_MS_MAX = 1500,
    WRITE_EVERY_MS = 2500,
    RECONNECT_MS = 200
};

char *site_id(enum site_record kind, uint32_t number, char out[UUID_TEXT_MAX])
{
    snprintf(out, UUID_TEXT_MAX, "%04x%04x-0000-4000-8000-000000000000", (kind + 1) & 0xffff,
             number & 0xffff);
    return out;
}

/* 'count' for an ID that is none of those. */
static uint32_t number_of(enum site_record kind, const char *id, uint32_t count)
{
    char own[UUID_TEXT_MAX];
    uint32_t number = 0;

    while (number < count && strcmp(site_id(kind, number, own), id) != 0)
        number++;
    return number;
}

struct ip site_tunnel_ip(uint32_t node)
{
    return (struct ip){4, TUNNEL_NETWORK + node};
}

static struct site_node *node_of(struct env *env)
{
    return site_process_of(env)->node;
}

/* Like a call on a worker, it is not cut short. A process that dies meanwhile has done nothing. */
WAITS static int take_time(struct env *env, uint64_t ms_max)
{
    struct sim *sim = &node_of(env)->site->sim;

    sim_pause(sim, (int64_t)rng_between(&sim->rng, 1, ms_max * 1000) * NS_PER_US);
    return env->dead ? -ECANCELED : 0;
}

void site_machine_cut_power(struct site_machine *machine)
{
    machine->off = true;
    machine->was_stopped = false;
    machine->gate = TASK_FOREVER;
    memset(machine->tap, 0, sizeof machine->tap);
    memset(machine->router, 0, sizeof machine->router);
    memset(machine->yielded, 0, sizeof machine->yielded);
    for (struct site_guest *guest = machine->guest; guest < machine->guest + SITE_SERVERS; guest++)
        *guest = (struct site_guest){.state = guest->state == GUEST_NONE ? GUEST_NONE : GUEST_OFF};
}

/* --- The kernel. --- */

static void tell_of_change(struct site *site)
{
    if (site->kernel_changed)
        site->kernel_changed(site);
}

static void hear_claim(struct site_node *node, uint32_t router, uint64_t revision)
{
    struct site_machine *m = &node->machine;

    if (m->unplugged || !m->router[router] || m->yielded[router] || !m->revision[router] ||
        revision <= m->revision[router])
        return;
    sim_note(&node->site->sim, "node %u: router %u yields to a claim", node->id, router);
    m->yielded[router] = true;
}

static void claim(struct env *env, const struct want *want, uint64_t after)
{
    struct site_node *node = node_of(env);

    if (env->dead || node->machine.unplugged)
        return;
    for (const struct want_port *port = want->ports; port; port = port->next) {
        uint32_t router = number_of(SITE_GATEWAY, port->id, SITE_ROUTERS);

        if (router == SITE_ROUTERS || port->revision <= after)
            continue;
        for (uint32_t id = SITE_FIRST; id <= node->site->shape.nodes; id++)
            if (id != node->id)
                hear_claim(&node->site->node[id], router, port->revision);
    }
}

static void load_claim_rules(struct site_machine *machine, const struct want *want)
{
    uint64_t revision[SITE_ROUTERS + 1] = {0};

    for (const struct want_port *port = want->ports; port; port = port->next)
        revision[number_of(SITE_GATEWAY, port->id, SITE_ROUTERS)] = port->revision;
    for (uint32_t i = 0; i < SITE_ROUTERS; i++) {
        machine->yielded[i] &= revision[i] == machine->revision[i];
        machine->revision[i] = revision[i];
    }
}

WAITS static int make(struct env *env, const struct want *want, uint64_t claimed)
{
    struct site_node *node = node_of(env);
    bool tap[SITE_SERVERS + 1] = {0}, router[SITE_ROUTERS + 1] = {0};
    int rc = take_time(env, KERNEL_MS_MAX);

    if (rc)
        return rc;
    load_claim_rules(&node->machine, want);
    claim(env, want, claimed);
    for (const struct want_port *port = want->ports; port; port = port->next)
        tap[number_of(SITE_PORT, port->id, SITE_SERVERS)] = true;
    for (const struct want_space *space = want->spaces; space; space = space->next)
        if (space->type == WANT_ROUTER)
            router[number_of(SITE_ROUTER, space->id, SITE_ROUTERS)] = true;
    for (uint32_t i = 0; i < SITE_ROUTERS; i++)
        if (router[i] != node->machine.router[i])
            sim_note(&node->site->sim, "node %u: router %u %s", node->id, i, router[i] ? "starts" : "stops");
    memcpy(node->machine.tap, tap, sizeof node->machine.tap);
    memcpy(node->machine.router, router, sizeof node->machine.router);
    tell_of_change(node->site);
    return 0;
}

WAITS static int set_gate(struct env *env, int64_t until)
{
    int rc = take_time(env, KERNEL_MS_MAX);

    if (rc)
        return rc;
    node_of(env)->machine.gate = until;
    tell_of_change(node_of(env)->site);
    return 0;
}

static int64_t gate_deadline(struct env *env)
{
    return node_of(env)->machine.gate;
}

/* It closes as late as a real one may. */
bool site_gate_passes(const struct site_node *node)
{
    int64_t gate = node->machine.gate;

    return !node->machine.off && gate != 0 && gate > node->site->sim.now - GATE_LATE_MS * NS_PER_MS;
}

bool site_router_forwards(const struct site_node *node, uint32_t router)
{
    return node->machine.router[router] && !node->machine.yielded[router] && site_gate_passes(node);
}

static void echo_send(struct env *env, struct ip to)
{
    const struct site *site = node_of(env)->site;
    uint32_t own = env->node_id, other = (uint32_t)(to.number - TUNNEL_NETWORK);

    assert(other <= site->shape.nodes);
    if (!site->node[other].machine.off && !site->net.cut[own][other] && !site->net.cut[other][own])
        site_process_of(env)->host.echoes |= 1U << other;
}

static bool echo_receive(struct env *env, struct ip *ret_from)
{
    uint32_t *echoes = &site_process_of(env)->host.echoes;

    if (!*echoes)
        return false;
    *ret_from = site_tunnel_ip((uint32_t)__builtin_ctz(*echoes));
    *echoes &= *echoes - 1;
    return true;
}

static bool has_link(struct env *env)
{
    return !node_of(env)->machine.unplugged;
}

/* --- The hypervisor. --- */

static uint32_t server_of(const char *id)
{
    uint32_t server = number_of(SITE_SERVER, id, SITE_SERVERS);

    assert(server < SITE_SERVERS);
    return server;
}

/* As the NBD server asks for each connection. */
WAITS static int ask_for_disk(struct site_process *p, uint32_t server, struct error *err)
{
    char id[UUID_TEXT_MAX], disk[UUID_TEXT_MAX];
    bool late = false;

    return nova_guest_disk(p->cloud.services->nova, p->host.name, site_id(SITE_SERVER, server, id),
                           slice_str(site_id(SITE_DISK, server, disk)), &late, err);
}

static void watch(struct env *env, const struct hypervisor_options *options)
{
    site_process_of(env)->host.hypervisor = options;
}

WAITS static int start(struct env *env, const struct guest *wanted, struct error *err)
{
    struct site_node *node = node_of(env);
    uint32_t server = server_of(wanted->id);
    struct site_guest *guest = &node->machine.guest[server];
    int rc = take_time(env, QEMU_MS_MAX);

    if (rc || guest->state == GUEST_RUNNING)
        return rc;
    if (node->machine.broken)
        return error_set(err, -EIO, "QEMU ends at once");
    rc = ask_for_disk(site_process_of(env), server, err);
    if (env->dead)
        return -ECANCELED;
    if (rc)
        return error_set(err, -EIO, "QEMU cannot open its disk");
    *guest = (struct site_guest){.state = GUEST_RUNNING, .boot = ++node->site->server[server].boots};
    sim_note(&node->site->sim, "node %u: guest %u boots", node->id, server);
    sim_trace(&node->site->sim, "boot", node->id, server, 0);
    return 0;
}

WAITS static int stop(struct env *env, const char *id, bool forget)
{
    struct site_node *node = node_of(env);
    uint32_t server = server_of(id);
    struct site_guest *guest = &node->machine.guest[server];
    int rc = take_time(env, QEMU_MS_MAX);

    if (rc || guest->state == GUEST_NONE)
        return rc;
    sim_note(&node->site->sim, "node %u: guest %u is %s", node->id, server, forget ? "removed" : "stopped");
    if (guest->state == GUEST_RUNNING && !guest->forfeit)
        sim_fail(&node->site->sim,
                 "guest %u is destroyed on node %u, which was back within a lease period of the others",
                 server, node->id);
    *guest = (struct site_guest){.state = forget ? GUEST_NONE : GUEST_OFF};
    return 0;
}

WAITS static int get_state(struct env *env, const char *id, enum guest_state *ret)
{
    int rc = take_time(env, KERNEL_MS_MAX);

    *ret = node_of(env)->machine.guest[server_of(id)].state;
    return rc;
}

WAITS static int list(struct env *env, struct arena *arena, const char ***ret_ids, uint32_t *ret_count)
{
    int rc = take_time(env, KERNEL_MS_MAX);
    char id[UUID_TEXT_MAX];

    *ret_ids = arena_array(arena, const char *, SITE_SERVERS);
    *ret_count = 0;
    assert(*ret_ids);
    for (uint32_t i = 0; i < SITE_SERVERS; i++)
        if (node_of(env)->machine.guest[i].state != GUEST_NONE)
            (*ret_ids)[(*ret_count)++] = arena_str(arena, slice_str(site_id(SITE_SERVER, i, id)));
    return rc;
}

void site_crash_guest(struct site_node *node, uint32_t server)
{
    const struct hypervisor_options *options = node->process ? node->process->host.hypervisor : NULL;
    char id[UUID_TEXT_MAX];

    sim_note(&node->site->sim, "node %u: guest %u crashes", node->id, server);
    node->site->server[server].crashes++;
    node->machine.guest[server] = (struct site_guest){.state = GUEST_CRASHED};
    if (options)
        options->changed(options->ctx, site_id(SITE_SERVER, server, id), GUEST_CRASHED);
}

void site_machines_stand_in(bool on)
{
    static const struct network_stand_in kernel = {make,      claim,        set_gate, gate_deadline,
                                                   echo_send, echo_receive, has_link};
    static const struct hypervisor_stand_in qemu = {.watch = watch,
                                                    .start = start,
                                                    .stop = stop,
                                                    .get_state = get_state,
                                                    .list = list,
                                                    .vcpus = SITE_SERVERS,
                                                    .memory_mib = (uint64_t)SITE_SERVERS * SITE_GUEST_MIB};

    network_stand_in = on ? &kernel : NULL;
    hypervisor_stand_in = on ? &qemu : NULL;
}

/* --- Guests and their disks. --- */

struct connection {
    struct site_process *process;
    uint32_t server, boot;
    struct disk *disk;
};

static bool is_current(const struct connection *c)
{
    const struct site_guest *guest = &c->process->node->machine.guest[c->server];

    return guest->state == GUEST_RUNNING && guest->boot == c->boot;
}

WAITS static int check_counter(struct connection *c)
{
    struct site *site = c->process->node->site;
    uint64_t acknowledged = site->server[c->server].acknowledged;
    struct buf_part *parts;
    struct arena arena;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = disk_read(c->disk, 0, DISK_BLOCK, &arena, &parts, &count, &(struct error){0});
    if (rc == 0 && get_u64le(parts[0].buf->data + parts[0].offset) < acknowledged)
        sim_fail(&site->sim, "the disk of server %u has lost an acknowledged write", c->server);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        buf_unref(parts[i].buf);
    arena_done(&arena);
    return rc;
}

WAITS static int write_counter(struct connection *c)
{
    struct site_node *node = c->process->node;
    struct site_server *server = &node->site->server[c->server];
    struct buf_part part = {.buf = buf_new(DISK_BLOCK), .size = DISK_BLOCK};
    bool succeeded = server->writer > c->boot;
    uint64_t value = ++server->counter;

    assert(part.buf);
    memset(part.buf->data, 0, DISK_BLOCK);
    put_u64le(part.buf->data, value);
    int rc = disk_write(c->disk, 0, &part, 1, &(struct error){0});
    buf_unref(part.buf);
    if (rc)
        return rc;
    if (succeeded)
        sim_fail(&node->site->sim, "the disk of server %u has two owners: node %u writes after its successor",
                 c->server, node->id);
    if (c->boot >= server->writer) {
        server->writer = c->boot;
        server->acknowledged = value;
    }
    server->writes++;
    if (is_current(c))
        node->machine.guest[c->server].wrote_at = node->site->sim.now;
    return 0;
}

/* Until the guest ends or a request fails. */
WAITS static void use_disk(struct connection *c)
{
    struct cloud *cloud = &c->process->cloud;
    int64_t deadline = env_now(cloud->env) + NBD_HANDSHAKE_MS * NS_PER_MS;
    struct error err = {0};
    char id[UUID_TEXT_MAX];
    struct disk_id disk = disk_id_of(site_id(SITE_DISK, c->server, id));
    int rc = ask_for_disk(c->process, c->server, &err);

    if (rc || disk_open(cloud->services->disks, &disk, NULL, 0, deadline, &c->disk, &err) != 0)
        return;
    rc = check_counter(c);
    while (rc == 0 && is_current(c) && write_counter(c) == 0)
        rc = task_sleep(WRITE_EVERY_MS * NS_PER_MS);
    c->disk = disk_close(c->disk);
}

WAITS static void serve_disk(void *arg)
{
    struct connection *c = arg;

    while (task_sleep(RECONNECT_MS * NS_PER_MS) == 0) {
        c->boot = c->process->node->machine.guest[c->server].boot;
        if (is_current(c))
            use_disk(c);
    }
}

int site_serve_disks(struct env *env)
{
    struct site_process *p = site_process_of(env);
    struct connection *all = cloud_alloc(&p->cloud, SITE_SERVERS * sizeof *all);
    int rc = all ? 0 : -ENOMEM;

    for (uint32_t i = 0; i < SITE_SERVERS && rc == 0; i++) {
        all[i] = (struct connection){.process = p, .server = i};
        rc = env_spawn(env, "guest.disk", serve_disk, &all[i]);
    }
    return rc;
}
