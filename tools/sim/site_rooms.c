/* tools/sim/site_rooms.c - the faults of two rooms and a witness; see site_rooms.h. */
#include "tools/sim/site_rooms.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/health/health.h"
#include "cluster/drives/rebuild.h"
#include "cluster/rooms.h"
#include "tools/sim/site_compute.h"

enum {
    LOOK_MS = 100,
    START_S = 90,
    SERVICE_S = 30, /* As the manual promises it. */
    SERVERS_S = 30, /* After that. */
    SETTLE_S = 14,  /* A host that has just started testifies against another only after three renewals. */
    ELECTION_MS_MAX = 3000,
    SECOND_FAULT_S_MAX = 30,
    REBUILD_DELAY_S = 55, /* Longer than a second fault with a start, and shorter than the first. */
    RECOVERY_S = 300,
    ROOM_DISTANCE_US = 1000,
    WITNESS_DISTANCE_US = 10000,
    UPLOAD_BYTES = 2 * REPLICA_CHUNK_BYTES,
    /* The loss of each place, each one-way cut, and each cut both ways. */
    PLACE_FAULTS = 4 * PLACES,
    MACHINE_FAULTS = 6
};

static uint64_t draw(struct rooms_run *run, uint64_t below)
{
    return rng_below(&run->base.site.sim.rng, below);
}

static void pass(struct rooms_run *run, uint64_t ms)
{
    sim_run_until(&run->base.site.sim, run->base.site.sim.now + (int64_t)ms * NS_PER_MS);
}

static bool has_failed(const struct rooms_run *run)
{
    return sim_failed(&run->base.site.sim);
}

/* --- The network, and the control store in it. --- */

/* Node 1 stands for an etcd with members in all three places. A place that reaches another has its majority.
 * So behind a cut, both rooms still have the store through the witness. */
static void follow_faults(struct rooms_run *run)
{
    struct site *site = &run->base.site;

    for (uint32_t id = SITE_FIRST; id <= site->shape.nodes; id++) {
        enum rooms_place own = place_of(site, id);
        bool has_store =
            rooms_are_linked(run, own, (own + 1) % PLACES) || rooms_are_linked(run, own, (own + 2) % PLACES);

        site->net.cut[id][SITE_STORE] = site->net.cut[SITE_STORE][id] =
            !has_store || site->sim.now < run->election_until;
        for (uint32_t other = SITE_FIRST; other <= site->shape.nodes; other++)
            site->net.cut[id][other] = run->cut[own][place_of(site, other)];
    }
    if (rooms_are_linked(run, ROOM_A, ROOM_B)) {
        run->apart_since = 0;
        run->leader = PLACES;
    } else if (!run->apart_since) {
        run->apart_since = site->sim.now;
    }
}

static void look(void *arg)
{
    struct rooms_run *run = arg;

    if (run->watch.ended)
        return;
    follow_faults(run);
    sim_after(&run->base.site.sim, LOOK_MS * NS_PER_MS, look, run);
}

static void note_change(struct rooms_run *run)
{
    run->base.changed_at = run->base.site.sim.now;
    if (draw(run, 2))
        run->election_until = run->base.changed_at + (int64_t)draw(run, ELECTION_MS_MAX) * NS_PER_MS;
    follow_faults(run);
}

/* --- Faults. --- */

static void stop_node(struct rooms_run *run, uint32_t id, bool power_cut)
{
    if (run->base.site.node[id].process) {
        site_kill(&run->base.site, id, power_cut);
        run->base.kills++;
    }
}

static void add_place_fault(struct rooms_run *run, uint64_t fault)
{
    struct site *site = &run->base.site;
    enum rooms_place one = fault % PLACES, next = (one + 1) % PLACES;
    uint64_t kind = fault / PLACES; /* 0: its loss; else a bit for each direction of its link to the next. */

    sim_note(&site->sim, "fault %u of place %u", (unsigned)kind, one + 1);
    for (uint32_t id = SITE_FIRST; kind == 0 && id <= site->shape.nodes; id++)
        if (place_of(site, id) == one)
            stop_node(run, id, true);
    run->cut[one][next] |= kind & 1;
    run->cut[next][one] |= kind >> 1;
    note_change(run);
}

static void add_machine_fault(struct rooms_run *run, uint64_t fault)
{
    uint32_t id = SITE_FIRST + (uint32_t)draw(run, run->base.site.shape.nodes - 1);

    if (fault % 3)
        stop_node(run, id, fault % 3 == 1);
    else if (run->base.site.node[id].process)
        site_freeze(&run->base.site, id, true);
    note_change(run);
}

struct faults {
    bool cut[PLACES][PLACES], off[SITE_NODES_MAX + 1];
};

static void mend_all_but(struct rooms_run *run, const struct faults *left)
{
    struct site *site = &run->base.site;

    sim_note(&site->sim, "mending");
    memcpy(run->cut, left->cut, sizeof run->cut);
    for (uint32_t id = SITE_FIRST; id <= site->shape.nodes; id++) {
        if (site->node[id].loop->frozen)
            run->base.node[id].thawed_at = site->sim.now;
        site_freeze(site, id, false);
        if (!site->node[id].process && !left->off[id])
            site_start(site, id);
    }
    note_change(run);
}

static void pass_second_fault(struct rooms_run *run)
{
    uint64_t fault = draw(run, PLACE_FAULTS + MACHINE_FAULTS);
    struct faults first;

    memcpy(first.cut, run->cut, sizeof first.cut);
    for (uint32_t id = SITE_FIRST; id <= run->base.site.shape.nodes; id++)
        first.off[id] = !run->base.site.node[id].process;
    (fault < PLACE_FAULTS ? add_place_fault : add_machine_fault)(run, fault);
    pass(run, draw(run, SECOND_FAULT_S_MAX * UINT64_C(1000)));
    mend_all_but(run, &first);
}

/* --- Waiting for the cloud. --- */

static void await(struct rooms_run *run, const char *(*find_obstacle)(struct rooms_run *run), int seconds)
{
    const char *obstacle;

    for (int ms = 0; !has_failed(run) && (obstacle = find_obstacle(run)) != NULL; ms += 5 * LOOK_MS) {
        if (ms >= seconds * 1000)
            sim_fail(&run->base.site.sim, "liveness: after %d s, %s", seconds, obstacle);
        pass(run, UINT64_C(5) * LOOK_MS);
    }
}

static const char *find_stopped_node(struct rooms_run *run)
{
    for (uint32_t id = 1; id <= run->base.site.shape.nodes; id++)
        if (!site_serves(&run->base.site, id))
            return "a node does not serve";
    return NULL;
}

static const char *find_unreachable_server(struct rooms_run *run)
{
    const char *obstacle = NULL;

    for (uint32_t i = 0; i < SITE_SERVERS && !obstacle; i++)
        obstacle = site_server_obstacle(&run->base.site, i);
    return obstacle;
}

static const char *find_verdict(struct rooms_run *run)
{
    for (uint32_t id = SITE_FIRST; id <= run->base.site.shape.nodes; id++) {
        const struct cloud *cloud = &run->base.site.node[id].process->cloud;

        if (rooms_out(&cloud->rooms->known, env_now(cloud->env)))
            return "a room is still out";
    }
    return NULL;
}

static const char *find_warning(struct rooms_run *run)
{
    static char text[FINDING_TEXT_MAX];
    struct health_report report;

    snprintf(text, sizeof text, "health does not say that a room may be lost");
    health_report(&run->base.site.node[SITE_FIRST].process->cloud, &report);
    for (const struct health_finding *f = report.findings.first; f; f = f->next)
        if (f->check == CHECK_ZONE_NEEDED || f->check == CHECK_ROOM_OUT || f->check == CHECK_STARTING)
            snprintf(text, sizeof text, "health says: %.900s", f->cause);
    bool is_tolerated = report.room_loss == ROOM_LOSS_TOLERATED;
    health_report_done(&report);
    return is_tolerated ? NULL : text;
}

/* --- The run. --- */

WAITS static int check_rings(struct cloud *cloud, void *unused)
{
    struct named_ring named;

    (void)unused;
    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++)
        if (ring_epoch(named.ring) > 1)
            sim_fail(&site_run_of(cloud)->site.sim, "ring %s is being rebuilt", named.name);
    return 0;
}

/* An upload that has begun in one room, and ends once both are back. */
static void recover(struct rooms_run *run, enum rooms_place leader)
{
    struct site *site = &run->base.site;
    struct site_write upload = {.size = UPLOAD_BYTES, .held = true, .done = true, .rc = -ENOENT};

    if (leader != PLACES && draw(run, 2))
        site_write_begin(site, rooms_node_in(run, leader), &upload);
    pass(run, LOOK_MS);
    mend_all_but(run, &(struct faults){0});
    await(run, find_stopped_node, START_S);
    await(run, find_verdict, START_S);
    upload.held = false;
    sim_run_while(&site->sim, &upload.done, TASK_FOREVER);
    if (upload.rc == 0 && !has_failed(run))
        rooms_check_copy(run, upload.number, "after an upload that outlasted the outage");
    await(run, find_warning, RECOVERY_S);
    for (uint32_t number = 0, end = run->base.objects; number < end && !has_failed(run); number++)
        rooms_check_copy(run, number, "when health says that a room may be lost");
    await(run, find_unreachable_server, START_S);
}

static void run_episode(struct rooms_run *run, uint64_t fault)
{
    struct site *site = &run->base.site;
    struct site_write upload = {.size = UPLOAD_BYTES};
    enum rooms_place leader = PLACES;
    bool has_second = draw(run, 3), is_early = has_second && draw(run, 2);

    pass(run, SETTLE_S * UINT64_C(1000));
    site_write_begin(site, rooms_node_in(run, (enum rooms_place)draw(run, ROOMS)), &upload);
    pass(run, draw(run, 40));
    add_place_fault(run, fault);
    if (is_early) {
        pass(run, draw(run, 10000));
    } else {
        pass(run, SERVICE_S * UINT64_C(1000));
        leader = rooms_check_service(run);
        await(run, find_unreachable_server, SERVERS_S);
    }
    if (has_second && !has_failed(run)) {
        pass_second_fault(run);
        pass(run, SERVICE_S * UINT64_C(1000));
        leader = rooms_check_service(run);
    }
    sim_run_while(&site->sim, &upload.done, TASK_FOREVER);
    if (!has_failed(run))
        recover(run, leader);
}

static void start_clients(struct site_process *p)
{
    if (p->plan.proxy && (env_spawn(p->cloud.env, "writer", site_writer, &p->cloud) ||
                          env_spawn(p->cloud.env, "reader", site_reader, &p->cloud)))
        abort();
}

static void kernel_changed(struct site *site)
{
    site_watch_routers(&((struct rooms_run *)site)->watch);
}

WAITS static int furnish(struct cloud *cloud, void *unused)
{
    json_t *limits = json_pack("{s:i, s:i}", "after_seconds", REBUILD_DELAY_S, "max_percent", 100),
           *answer = NULL;
    int rc = rebuild_set(cloud, limits, &answer, &(struct error){0});

    json_decref(limits);
    json_decref(answer);
    if (rc == 0)
        rc = site_make_containers(cloud, unused);
    return rc ? rc : site_make_servers(cloud, unused);
}

static void begin(struct rooms_run *run)
{
    struct site *site = &run->base.site;

    for (uint32_t id = 1; id <= site->shape.nodes; id++)
        site_start(site, id);
    await(run, find_stopped_node, START_S);
    await(run, find_warning, START_S);
    if (!has_failed(run) && site_call(site, SITE_FIRST, furnish, NULL))
        sim_fail(&site->sim, "a new cluster refuses its operator");
    await(run, find_unreachable_server, START_S);
    if (has_failed(run))
        return;
    site_watch_start(&run->watch, site);
    site->kernel_changed = kernel_changed;
    rooms_check_costs(run);
    site->ready = start_clients;
    for (uint32_t id = SITE_FIRST; id <= site->shape.nodes; id++)
        start_clients(site->node[id].process);
    look(run);
}

/* Two machines in each room, most often. A room of one machine has two drives. */
static struct site_shape shape_of(uint64_t seed)
{
    static const uint32_t machines[][ROOMS] = {{2, 2}, {1, 1}, {2, 2}, {3, 1}, {1, 2}};
    const uint32_t *in = machines[seed % (sizeof machines / sizeof *machines)];
    struct site_shape shape = {.nodes = SITE_STORE, .policies = "replicated-4", .compute = true};

    for (uint32_t room = 0; room < ROOMS; room++) {
        for (uint32_t i = 0; i < in[room]; i++) {
            shape.zone[++shape.nodes] = room + 1;
            shape.drives[shape.nodes] = in[room] == 1 ? 2 : 1;
        }
    }
    shape.zone[++shape.nodes] = RING_WITNESS_ZONE;
    shape.drives[shape.nodes] = 1;
    return shape;
}

static void set_distances(struct site *site)
{
    for (uint32_t from = SITE_FIRST; from <= site->shape.nodes; from++) {
        for (uint32_t to = SITE_FIRST; to <= site->shape.nodes; to++) {
            bool of_witness = place_of(site, from) == WITNESS || place_of(site, to) == WITNESS;

            if (place_of(site, from) != place_of(site, to))
                site->net.distance_us[from][to] = of_witness ? WITNESS_DISTANCE_US : ROOM_DISTANCE_US;
        }
    }
}

void site_rooms_run(uint64_t seed, uint32_t steps, bool verbose, struct sim_result *ret_result)
{
    struct rooms_run *run = calloc(1, sizeof *run);
    struct site_shape shape = shape_of(seed);

    assert(run);
    struct site *site = &run->base.site;
    site_init(site, seed, &shape, verbose);
    set_distances(site);
    run->base.acknowledged = rooms_note_write;
    run->leader = PLACES;
    begin(run);
    for (uint32_t step = 0; step < steps && !has_failed(run); step++)
        run_episode(run, step == 0 ? seed % PLACE_FAULTS : draw(run, PLACE_FAULTS));
    if (!has_failed(run))
        rooms_check_witness(run);
    if (!has_failed(run))
        site_call(site, SITE_FIRST, check_rings, NULL);
    run->watch.ended = true;
    site_run_end(&run->base, ret_result);
}
