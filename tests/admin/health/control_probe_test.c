/* Goal: the status calls answer soon in an outage of the control store, and never take a slow store for one.
 * Method: on virtual time, a model of a cluster reaches its store through node 2, which is unplugged for a while. */
#include "tests/lib/test.h"

#include "admin/api/drive_lists.h"
#include "admin/handlers.h"
#include "admin/health/control_probe.h"
#include "admin/health/health.h"
#include "proxy/object/event_queue.h"
#include "tests/lib/cloud_model.h"

enum { SOON_MS = CONTROL_PROBE_PATIENCE_MS + 200, SLOW_S = 6, FOREVER_S = 3600 };

typedef int status_call(struct cloud *, const json_t *, json_t **, struct error *);
/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names. */
__typeof__(event_queues_report) __wrap_event_queues_report, __wrap_event_queues_report_replication;

static struct control *store;
static int64_t away_until;

/* As without a quorum of rows. */
WAITS int __wrap_event_queues_report(struct event_queues *queues, int64_t deadline,
                                     struct event_report *reports, uint32_t *ret_count)
{
    (void)queues;
    (void)reports;
    (void)ret_count;
    (void)task_sleep_until(deadline);
    return -E_UNAVAILABLE;
}

WAITS int __wrap_event_queues_report_replication(struct event_queues *queues, int64_t deadline,
                                                 struct event_report *reports, uint32_t *ret_count)
{
    return __wrap_event_queues_report(queues, deadline, reports, ret_count);
}

WAITS static void plug_task(void *arg)
{
    struct cloud_model *m = arg;

    while (task_sleep(10 * NS_PER_MS) == 0)
        if (!m->net.port[2].rpc && m->sim.now >= away_until)
            net_sim_plug(&m->net, 2, m->node[2].rpc);
}

static void silence_store(struct cloud_model *m, int64_t seconds)
{
    away_until = m->sim.now + seconds * NS_PER_S;
    net_sim_plug(&m->net, 2, NULL);
}

WAITS static void begin(struct cloud_model *m)
{
    static struct event_queues queues;
    struct cloud *cloud = &m->cloud;

    store = cloud->control;
    assert_int_equal(control_open_remote(m->node[2].rpc, 1, &cloud->control, NULL), 0);
    assert_int_equal(env_spawn(cloud->env, "plug", plug_task, m), 0);
    m->plan.proxy = cloud->operable = false; /* The model has no services. */
    cloud->services->events = &queues;
    assert_int_equal(health_start(cloud), 0);
}

WAITS static void end(struct cloud_model *m)
{
    health_stop(&m->cloud);
    m->cloud.services->events = NULL;
    control_close(m->cloud.control);
    m->cloud.control = store;
}

static void miss_questions(struct cloud_model *m, uint32_t node, int64_t count)
{
    model_set_node_up(m, node, false);
    m->cloud.detector->view[node - 1].silent_ns = (count - 1) * NS_PER_S;
    m->cloud.detector->view[node - 1].silent_since = m->sim.now;
}

WAITS static void expect_outage(struct cloud_model *m, status_call *call, int64_t least_ms, int64_t most_ms)
{
    int64_t began = m->sim.now;
    json_t *answer = NULL;
    struct error err;
    int rc = call(&m->cloud, NULL, &answer, &err);
    char *text = json_dumps(answer, 0);

    assert_in_range((m->sim.now - began) / NS_PER_MS, least_ms, most_ms);
    assert_non_null(rc ? strstr(err.text, "control store") : strstr(text, "control_store_down"));
    free(text);
    json_decref(answer);
}

WAITS static void expect_slow_answer(struct cloud_model *m)
{
    silence_store(m, SLOW_S);
    assert_int_equal(health_ask_control(&m->cloud, NULL), 0);
    assert_true(m->sim.now >= away_until);
}

static void majority_gone(struct cloud_model *m)
{
    status_call *calls[] = {cluster_status, health_call, ring_status_with_disks, healing_status_with_disks};

    begin(m);
    silence_store(m, FOREVER_S);
    miss_questions(m, 2, 2);
    miss_questions(m, 3, 2);
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++)
        expect_outage(m, calls[i], CONTROL_PROBE_PATIENCE_MS, SOON_MS);
    end(m);
}

static void slow_store(struct cloud_model *m)
{
    begin(m);
    expect_slow_answer(m);
    miss_questions(m, 2, 2);
    expect_slow_answer(m);
    miss_questions(m, 3, 1);
    expect_slow_answer(m);
    miss_questions(m, 3, 2);
    m->plan.etcd_own = false;
    expect_slow_answer(m);
    end(m);
}

static void members_outlive_their_nodes(struct cloud_model *m)
{
    begin(m);
    miss_questions(m, 2, 2);
    miss_questions(m, 3, 2);
    assert_int_equal(health_ask_control(&m->cloud, NULL), 0);
    model_pass(6);
    expect_slow_answer(m);
    end(m);
}

static void members_hang_on_running_nodes(struct cloud_model *m)
{
    begin(m);
    silence_store(m, 30);
    expect_outage(m, health_call, CONTROL_CALL_MS - SOON_MS, CONTROL_CALL_MS + SOON_MS);
    model_pass(10);
    expect_outage(m, health_call, CONTROL_PROBE_PATIENCE_MS, SOON_MS);
    model_pass(30); /* Nobody asks, so the background job must find that the store is back. */
    expect_slow_answer(m);
    end(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(majority_gone, "aabbcc"),
        CLOUD_MODEL_TEST(slow_store, "aabbcc"),
        CLOUD_MODEL_TEST(members_outlive_their_nodes, "aabbcc"),
        CLOUD_MODEL_TEST(members_hang_on_running_nodes, "aabbcc"),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
