/* tools/sim/site.c - see site.h. */
#include "tools/sim/site.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "admin/health/health.h"
#include "admin/node/startup.h"
#include "cluster/drives/drives.h"
#include "cluster/members/cluster_members.h"
#include "cluster/public_holder.h"
#include "control/barrier.h"
#include "tools/sim/kv_sim.h"
#include "tools/sim/site_compute.h"

enum {
    CLUSTER = 0x517E,
    DISK_BYTES = 512 * 1024 * 1024,
    PART_POWER = 6,
    CALL_S = 300,
    BURY_MS_MAX = 60 * 1000,
    RESTART_MS = 1000 /* The service manager's pause after a failed start. */
};
#define DATA "srv"
#define ADDRESS "192.0.2.1"

/* --- The machine's drives. --- */

static int no_mount(struct env *env, const char *path, enum mount_state *ret_state)
{
    (void)env;
    (void)path;
    *ret_state = MOUNT_UNKNOWN;
    return 0;
}

static uint64_t own_file_system(struct env *env, const char *path)
{
    return XXH3_64bits_withSeed(path, strlen(path), env->node_id);
}

static const char *detect_class(struct env *env, const char *path)
{
    (void)path;
    return env_sim_of(env)->speed->seek_us ? "hdd" : "";
}

static void shrink_drive(struct device_options *options)
{
    options->backend = &kv_sim;
    options->journal_segment_bytes = options->disk_segment_bytes = 256 * 1024;
    options->journal_segments = options->disk_segments = 4;
    options->volume_bytes = 8 * 1024 * 1024;
}

/* --- The machine's interface. --- */

static int link_usable(struct env *env, const char *address, struct error *err)
{
    (void)env;
    (void)address;
    (void)err;
    return 0;
}

static int link_drop(struct env *env, const char *address)
{
    (void)address;
    site_process_of(env)->node->address_until = 0;
    return 0;
}

static int link_hold(struct env *env, const char *address, int64_t stamp, bool announce, struct error *err)
{
    struct site_node *node = site_process_of(env)->node;
    struct site *site = node->site;
    uint32_t seconds = public_vote_lifetime_s(stamp, env_now(env));

    (void)announce;
    (void)link_drop(env, address);
    if (seconds == 0)
        return error_set(err, -ETIMEDOUT, "the claim is too old");
    if (site_address_holder(site))
        sim_fail(&site->sim, "node %u takes the public address, which node %u has", node->id,
                 site_address_holder(site));
    node->address_until = site->sim.now + (seconds + 1) * NS_PER_S; /* Linux may remove it a second late. */
    return 0;
}

static int link_serve(struct cloud *cloud, const char *address, bool changed, struct error *err)
{
    (void)cloud;
    (void)address;
    (void)changed;
    (void)err;
    return 0;
}

uint32_t site_address_holder(const struct site *site)
{
    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        if (site->node[id].address_until > site->sim.now)
            return id;
    return 0;
}

/* --- The platform's steps of a start. --- */

WAITS static int add_member(struct cloud *cloud, const struct site_node *node, struct error *err)
{
    static const char *const paths[SITE_DRIVES_MAX] = {DATA "/a", DATA "/b", DATA "/c", DATA "/d",
                                                       DATA "/e", DATA "/f", DATA "/g", DATA "/h",
                                                       DATA "/i", DATA "/j", DATA "/k", DATA "/l"};
    struct new_member member = {.node = RS__CLUSTER_NODE__INIT,
                                .drives = paths,
                                .drive_count = node->drives,
                                .weight = MEMBER_WEIGHT};
    char host[16], address[32];

    snprintf(host, sizeof host, "node%u", node->id);
    snprintf(address, sizeof address, "198.51.100.%u:7000", node->id);
    member.node.host = member.node.compute_name = member.node.serial = host;
    member.node.address = address;
    member.node.named = true;
    member.node.roles = node->id == SITE_STORE ? NODE_CONTROL : NODE_STORAGE | NODE_PROXY;
    if (node->id != SITE_STORE && node->site->shape.compute)
        member.node.roles |= NODE_COMPUTE;
    if (node->id > site_last_proxy(&node->site->shape))
        member.node.roles = NODE_STORAGE;
    member.node.zone = node->site->shape.zone[node->id];
    member.node.joined_ms = (uint64_t)SIM_EPOCH_S * 1000;
    int rc = members_add(cloud->control, &member, err);
    assert(rc || member.node.id == node->id);
    return rc;
}

WAITS static int form(struct cloud *cloud, struct site *site, struct error *err)
{
    Rs__ClusterSettings settings = RS__CLUSTER_SETTINGS__INIT;

    settings.policies = (char *)site->shape.policies;
    settings.public_address = ADDRESS;
    settings.machines = site_last_proxy(&site->shape) - 1;
    int rc = members_settings(cloud->control, &settings, err);
    for (uint32_t id = 1; id <= site->shape.nodes && rc == 0; id++)
        rc = add_member(cloud, &site->node[id], err);
    site->formed = rc == 0;
    return rc;
}

WAITS static int open_store(struct cloud *cloud, struct error *err)
{
    struct site *site = site_process_of(cloud->env)->node->site;

    cloud->cluster_id = CLUSTER;
    if (!cloud->plan->control)
        return 0;
    int rc = control_open_embedded(cloud->env, DATA "/control", &kv_sim, &cloud->control, err);
    return rc || site->formed ? rc : form(cloud, site, err);
}

WAITS static int plug_in(struct cloud *cloud, struct error *err)
{
    (void)err;
    int rc = site_lease_open(cloud);
    if (rc || cloud->env->dead)
        return rc ? rc : -ECANCELED;
    net_sim_plug(&site_process_of(cloud->env)->node->site->net, cloud->plan->node_id, cloud->rpc);
    return site_lease_keep(cloud);
}

WAITS static int serve(struct cloud *cloud, struct error *err)
{
    struct cloud_loop *loop = &cloud->loop[0];
    const struct cloud_plan *plan = cloud->plan;
    struct object_service_options options = {.env = cloud->env,
                                             .rows = cloud->rows,
                                             .blobs = cloud->blobs,
                                             .directory = cloud->directory,
                                             .policies = plan->policies,
                                             .policy_count = plan->policy_count,
                                             .account_replicas = cloud_root_replicas(plan),
                                             .index_ring = cloud_loop_index_ring,
                                             .index_ring_ctx = loop};

    if (!plan->proxy)
        return 0;
    int rc = cloud_devices_wait(cloud);
    if (rc == 0)
        rc = readiness_start(cloud);
    if (rc == 0)
        rc = object_service_new(&options, &loop->objects, err);
    cloud->services->objects = loop->objects;
    return rc ? rc : site_compute_start(cloud, err);
}

WAITS static int publish(struct cloud *cloud, struct error *err)
{
    static const struct public_link link = {link_usable, link_hold, link_drop, link_serve};

    (void)err;
    return cloud->plan->proxy ? public_holder_start(cloud, &link) : 0;
}

/* --- Lives. --- */

static void restart_failed(void *arg)
{
    struct site_node *node = arg;

    if (!node->process || !node->process->cloud.stopping)
        return;
    site_kill(node->site, node->id, false);
    site_start(node->site, node->id);
}

WAITS static void boot(void *arg)
{
    static const node_step steps[PLATFORM_STEPS] = {[PLATFORM_OPEN_STORE] = open_store,
                                                    [PLATFORM_CONNECT] = plug_in,
                                                    [PLATFORM_SERVE] = serve,
                                                    [PLATFORM_PUBLISH] = publish};
    struct site_process *p = arg;
    struct site *site = p->node->site;
    struct error err = {0};
    int rc = node_start(&p->cloud, steps, &err);

    if (p->env.env.dead)
        return;
    if (rc) {
        sim_note(&site->sim, "node %u cannot start: %s: %s", p->node->id, error_name(rc), err.text);
        p->cloud.stopping = true;
        sim_after(&site->sim, RESTART_MS * NS_PER_MS, restart_failed, p->node);
        return;
    }
    p->cloud.ready = true;
    sim_note(&site->sim, "node %u is ready", p->node->id);
    if (site->ready)
        site->ready(p);
}

void site_start(struct site *site, uint32_t id)
{
    struct site_node *node = &site->node[id];
    struct site_process *p = calloc(1, sizeof *p);

    assert(p && !node->process);
    env_sim_init(&p->env, &site->sim, node->disk, id);
    env_sim_use_loop(&p->env, node->loop);
    p->env.speed = &site->hardware.drive;
    p->node = node;
    p->plan.node_id = id;
    p->plan.cluster_id = CLUSTER;
    p->plan.control = id == SITE_STORE;
    p->plan.storage = id != SITE_STORE;
    p->plan.proxy = p->plan.storage && id <= site_last_proxy(&site->shape);
    p->plan.compute = p->plan.proxy && site->shape.compute;
    p->plan.control_node = SITE_STORE;
    p->plan.stored = true;
    p->plan.data = DATA;
    p->plan.part_power = PART_POWER;
    if (node_init(&p->cloud, &p->plan, &site->upcalls) != 0)
        abort();
    p->cloud.env = &p->env.env;
    p->cloud.loop[0] = (struct cloud_loop){.cloud = &p->cloud, .env = p->cloud.env};
    p->cloud.loop_count = 1;
    node->process = p;
    node->machine.off = node->machine.was_stopped = false;
    site_set_clock(site, id, node->wall_ahead, node->drift_ppm);
    sim_trace(&site->sim, "start", id, 0, 0);
    if (env_spawn(p->cloud.env, "boot", boot, p) != 0)
        abort();
}

WAITS static bool await_tasks(struct site_process *p)
{
    struct sim *sim = &p->node->site->sim;

    for (int ms = 0; p->env.env.group.count > 0; ms++) {
        if (ms == BURY_MS_MAX) {
            sim_fail(sim, "liveness: task '%s' of a dead node does not end",
                     task_name(p->env.env.group.first));
            return false;
        }
        sim_pause(sim, NS_PER_MS);
    }
    return true;
}

WAITS static void bury(void *arg)
{
    struct site_process *p = arg;
    struct cloud *cloud = &p->cloud;

    if (!await_tasks(p))
        return;
    health_stop(cloud);
    site_compute_stop(cloud);
    barrier_stop(cloud->barrier);
    cloud_devices_close(cloud);
    control_close(cloud->control);
    node_free_loops(cloud);
    barrier_free(cloud->barrier);
    rpc_free(cloud->rpc);
    node_done(cloud);
    p->node->site->dying--;
    free(p);
}

void site_kill(struct site *site, uint32_t id, bool power_cut)
{
    struct site_node *node = &site->node[id];
    struct site_process *p = node->process;

    assert(p);
    sim_note(&site->sim, "node %u: %s", id, power_cut ? "power cut" : "killed");
    sim_trace(&site->sim, "kill", id, power_cut, 0);
    node->process = NULL;
    node->loop->frozen = false;
    if (power_cut) {
        node->address_until = 0;
        site_machine_cut_power(&node->machine);
    }
    net_sim_plug(&site->net, id, NULL);
    p->cloud.stopping = true;
    env_sim_kill(&p->env, power_cut);
    site->dying++;
    if (task_spawn(node->loop->sched, &node->buriers, "bury", bury, p) != 0)
        abort();
}

void site_heal_network(struct site *site)
{
    net_sim_heal(&site->net);
    hardware_limit_links(&site->hardware, &site->net);
}

void site_freeze(struct site *site, uint32_t id, bool frozen)
{
    if (site->node[id].loop->frozen == frozen)
        return;
    sim_note(&site->sim, "node %u: %s", id, frozen ? "frozen" : "goes on");
    sim_trace(&site->sim, "freeze", id, frozen, 0);
    site->node[id].loop->frozen = frozen;
}

void site_set_clock(struct site *site, uint32_t id, int64_t ahead_ns, int64_t drift_ppm)
{
    struct site_node *node = &site->node[id];

    node->wall_ahead = ahead_ns;
    node->drift_ppm = drift_ppm;
    if (!node->process)
        return;
    node->process->env.wall_ahead = ahead_ns;
    node->process->env.drift_ppm = drift_ppm;
}

bool site_serves(const struct site *site, uint32_t id)
{
    const struct site_node *node = &site->node[id];

    return node->process && node->process->cloud.ready && !node->loop->frozen;
}

/* --- Calls. --- */

struct call {
    struct cloud *cloud;
    int (*fn)(struct cloud *cloud, void *arg);
    void *arg;
    int rc;
    bool done;
};

WAITS static void call_task(void *arg)
{
    struct call *call = arg;

    call->rc = call->fn(call->cloud, call->arg);
    call->done = true;
}

int site_call(struct site *site, uint32_t id, int (*fn)(struct cloud *cloud, void *arg), void *arg)
{
    assert(site_serves(site, id));
    struct call call = {.cloud = &site->node[id].process->cloud, .fn = fn, .arg = arg};

    if (sim_failed(&site->sim))
        return -ECANCELED;
    if (env_spawn(call.cloud->env, "call", call_task, &call) != 0)
        abort();
    if (sim_run_while(&site->sim, &call.done, site->sim.now + CALL_S * NS_PER_S))
        return call.rc;
    sim_fail(&site->sim, "liveness: a call to node %u has no answer after %d s", id, CALL_S);
    return -ETIMEDOUT;
}

/* --- The whole. --- */

void site_init(struct site *site, uint64_t seed, const struct site_shape *shape, bool verbose)
{
    assert(shape->nodes <= SITE_NODES_MAX);
    memset(site, 0, sizeof *site);
    site->shape = *shape;
    site->upcalls = services_upcalls;
    site->upcalls.find_mount = no_mount;
    site->upcalls.file_system_id = own_file_system;
    site->upcalls.detect_class = detect_class;
    site->upcalls.tune_drive = shrink_drive;
    sim_init(&site->sim, seed);
    site->sim.verbose = verbose;
    net_sim_init(&site->net, &site->sim);
    site->hardware = hardware_draw(seed);
    hardware_limit_links(&site->hardware, &site->net);
    site_machines_stand_in(true);
    for (uint32_t id = 1; id <= shape->nodes; id++) {
        struct site_node *node = &site->node[id];

        *node = (struct site_node){
            .site = site,
            .id = id,
            .drives = shape->drives[id],
            .loop = sim_add_loop(&site->sim),
            .disk = drive_new(rng_fork(&site->sim.rng), (uint64_t)DISK_BYTES * (1 + shape->drives[id] / 3))};
        drive_mount(node->disk, DATA);
        site_machine_cut_power(&node->machine);
        task_group_init(&node->buriers, node->loop->sched);
    }
}

void site_done(struct site *site)
{
    assert(!sim_failed(&site->sim));
    site->ready = NULL;
    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        if (site->node[id].process)
            site_kill(site, id, false);
    while (site->dying > 0 && !sim_failed(&site->sim))
        sim_run_until(&site->sim, site->sim.now + NS_PER_S);
    if (sim_failed(&site->sim))
        return;
    sim_run_until(&site->sim, site->sim.now + CALL_S * NS_PER_S); /* Frames on the way arrive nowhere. */
    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        drive_free(site->node[id].disk);
    sim_done(&site->sim);
    site_machines_stand_in(false);
}
