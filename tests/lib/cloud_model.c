/* tests/lib/cloud_model.c - see cloud_model.h. */
#include "tests/lib/cloud_model.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/node/startup.h"
#include "base/log.h"
#include "base/version.h"
#include "cluster/cluster_clock.h"
#include "cluster/members/access.h"
#include "ring/builder.h"
#include "tests/lib/test.h"
#include "tools/sim/kv_sim.h"

enum { CLUSTER = 7, DISK_BYTES = 1 << 30, PART_POWER = 7, UPTIME_S = 2 * 3600, TEST_S = 24 * 3600 };
#define DATA "model"

struct running {
    struct cloud_model *model;
    const struct cloud_model_run *run;
    bool done;
};

static bool drive_up(void *ctx, uint16_t id)
{
    return ((struct cloud *)ctx)->detector->up[id];
}

static bool drive_full(void *ctx, uint16_t id)
{
    return ((struct cloud *)ctx)->detector->full[id];
}

static struct ring *make_ring(const struct cloud_plan *plan, double overload)
{
    static uint64_t epoch; /* Tolerances are remembered by a ring's address and epoch. */
    struct builder_options options = {.part_power = PART_POWER, .replicas = 3, .overload = overload};
    struct builder *builder;
    struct ring *ring;

    assert_int_equal(builder_new(&options, &builder, NULL), 0);
    for (uint32_t i = 0; i < plan->device_count; i++) {
        char name[DEVICE_NAME_BYTES];
        struct ring_device device = cloud_ring_device(&plan->devices[i], name);

        assert_int_equal(builder_add(builder, &device, NULL, NULL), 0);
    }
    assert_int_equal(builder_rebalance(builder, &(struct builder_rebalance){.seed = 1}, NULL, NULL), 0);
    assert_int_equal(ring_make(builder, ++epoch, NULL, &ring, NULL), 0);
    builder_free(builder);
    return ring;
}

void model_make_rings(struct cloud_model *model, double overload)
{
    struct cloud *cloud = &model->cloud;

    cloud_rings_done(cloud);
    cloud->rings->object[0] = make_ring(&model->plan, overload);
    cloud->rings->index[0].ring = make_ring(&model->plan, overload);
    cloud->rings->index[0].replicas = 3;
    cloud->rings->index_count = 1;
}

void model_set_node_up(struct cloud_model *model, uint32_t node, bool up)
{
    model->cloud.detector->view[node - 1].up = up;
    for (uint32_t i = 0; i < model->plan.device_count; i++)
        if (model->plan.devices[i].node == node)
            model->cloud.detector->up[i] = up;
}

void model_fill_drive(struct cloud_model *model, uint16_t drive, unsigned percent)
{
    model->cloud.detector->room[drive].total_bytes = MODEL_DRIVE_BYTES;
    model->cloud.detector->room[drive].free_bytes = MODEL_DRIVE_BYTES / 100 * (100 - percent);
    model->cloud.detector->room[drive].file_system = drive + 1u;
}

void model_pass(int64_t seconds)
{
    assert_int_equal(task_sleep(seconds * NS_PER_S), 0);
}

json_t *model_json(const char *text)
{
    char *quoted = strdup(text);

    assert_non_null(quoted);
    for (char *at = quoted; (at = strchr(at, '\''));)
        *at = '"';
    json_t *json = json_loads(quoted, 0, NULL);
    free(quoted);
    assert_non_null(json);
    return json;
}

static void add_node(struct cloud_model *m)
{
    uint32_t id = ++m->plan.node_count;
    struct model_node *node = &m->node[id];
    int64_t started_ms = (SIM_EPOCH_S - UPTIME_S) * 1000;

    assert_in_range(id, 1, MODEL_NODES_MAX);
    env_sim_init(&node->env, &m->sim, drive_new(rng_fork(&m->sim.rng), DISK_BYTES), id);
    drive_mount(node->env.disk, DATA);
    node->rpc = rpc_new(&node->env.env, CLUSTER);
    net_sim_plug(&m->net, id, node->rpc);
    node->host[0] = (char)('a' + id - 1);
    rs__cluster_node__init(&node->record);
    node->record.id = id;
    node->record.host = node->host;
    node->record.roles = NODE_CONTROL | NODE_STORAGE | NODE_PROXY;
    node->record.joined_ms = (uint64_t)started_ms;
    node->record.compute_name = node->host;
    access_note(&m->cloud, &node->record);
    m->plan.nodes[id - 1] = (struct cloud_node){.id = id, .address = node->host, .record = &node->record};
    m->cloud.detector->started_ms = started_ms;
    m->cloud.detector->view[id - 1] = (struct node_view){
        .up = true, .roles = node->record.roles, .started_ms = started_ms, .version = RINGSTACK_VERSION};
}

static void form(struct cloud_model *m, const char *layout)
{
    struct cloud_plan *plan = &m->plan;
    struct cloud *cloud = &m->cloud;

    plan->node_id = 1;
    plan->control = plan->storage = plan->proxy = plan->stored = plan->etcd_own = true;
    plan->etcd.members = "managed";
    plan->data = DATA;
    assert_int_equal(cloud_set_policies(plan, "replicated-3", NULL, NULL), 0);
    for (uint16_t id = 0; layout[id]; id++) {
        uint32_t node = (uint32_t)(layout[id] - 'a' + 1);

        while (plan->node_count < node)
            add_node(m);
        plan->devices[plan->device_count++] = (struct cloud_device){
            .id = id, .node = node, .weight = 100, .host = m->node[node].host, .path = "/srv/drive"};
        cloud->detector->up[id] = true;
        model_fill_drive(m, id, 10);
    }
    cloud->env = cloud->loop[0].env = &m->node[1].env.env;
    cloud->loop_count = 1;
    cloud->rpc = m->node[1].rpc;
    cloud->directory =
        (struct blob_directory){.ctx = cloud, .device_up = drive_up, .device_full = drive_full};
    cloud->operable = cloud->ready = true;
    cloud->operable_since = env_now(cloud->env);
    model_make_rings(m, BUILDER_OVERLOAD_AUTO);
}

WAITS static void run_task(void *arg)
{
    struct running *r = arg;
    struct cloud *cloud = &r->model->cloud;
    struct error err;

    cluster_clock_init(cloud);
    assert_int_equal(control_open_embedded(cloud->env, DATA "/control", &kv_sim, &cloud->control, &err), 0);
    control_serve(cloud->control, cloud->rpc);
    r->run->test(r->model);
    r->done = true;
}

WAITS static void end_task(void *arg)
{
    struct running *r = arg;
    struct cloud_model *m = r->model;

    for (uint32_t id = 1; id <= m->plan.node_count; id++) {
        net_sim_plug(&m->net, id, NULL);
        env_sim_kill(&m->node[id].env, false);
        while (m->node[id].env.env.group.count > 0)
            sim_pause(&m->sim, NS_PER_MS);
    }
    control_close(m->cloud.control);
    r->done = true;
}

static void run_to_end(struct running *r, struct task_group *group, task_fn fn)
{
    struct sim *sim = &r->model->sim;

    r->done = false;
    assert_int_equal(task_spawn(sim->sched, group, "test", fn, r), 0);
    assert_true(sim_run_while(sim, &r->done, sim->now + TEST_S * NS_PER_S));
}

void cloud_model_run(void **state)
{
    struct cloud_model *m = calloc(1, sizeof *m);
    struct running r = {.model = m, .run = *state};
    struct task_group outside;

    assert_non_null(m);
    log_set_level(LOG_ERROR);
    sim_init(&m->sim, 1);
    net_sim_init(&m->net, &m->sim);
    task_group_init(&outside, m->sim.sched);
    assert_int_equal(node_init(&m->cloud, &m->plan, &services_upcalls), 0);
    form(m, r.run->layout);
    run_to_end(&r, &m->cloud.env->group, run_task);
    run_to_end(&r, &outside, end_task);
    sim_run_until(&m->sim, m->sim.now + NS_PER_S); /* Frames on their way are dropped. */
    for (uint32_t id = 1; id <= m->plan.node_count; id++) {
        rpc_free(m->node[id].rpc);
        drive_free(m->node[id].env.disk);
    }
    node_done(&m->cloud);
    sim_done(&m->sim);
    free(m);
}
