/* admin/usage/metering.c - the jobs that feed the ledger. See metering.h. */
#include "admin/usage/metering.h"

#include "admin/services.h"
#include "admin/usage/ledger.h"
#include "admin/usage/levels.h"
#include "base/http/sent.h"
#include "base/http/subject.h"
#include "base/json.h"
#include "base/log.h"
#include "base/timer_override.h"
#include "cluster/version.h"

enum { ACCOUNT_STEPS = 5, NOT_READY_MS = 1000, LAST_FLUSH_MS = 2000, BYTES_PER_GIB = 1 << 30 };

struct metering {
    struct cloud *cloud;
    struct ledger ledger;
    struct periodic step_job, accounts_job, last_job;
    json_t *accounts; /* levels.h */
    bool failing;
    struct {
        json_t *projects; /* As in ledger.h. */
        bool closed;
    } served[LOOPS_MAX]; /* Each is its loop's. */
};

/* --- Requests. --- */

/* The bucket's project pays, but not for an answer that a stranger can get of a private bucket. */
static struct slice find_payer(const struct http_request *rq)
{
    int status = http_reply_status(rq);
    struct slice owner = slice_str(http_subject_of(rq).payer);

    return owner.size && (status < 400 || status == 404) ? owner : rq->project;
}

static void add_amount(json_t *project, const char *meter, double more)
{
    json_t *amount = json_object_get(json_object_get(project, "amounts"), meter);

    json_real_set(amount, json_real_value(amount) + more);
}

void metering_count_request(struct cloud_loop *loop, struct http_request *rq)
{
    struct metering *m = loop->cloud->services->metering;
    size_t index = (size_t)(loop - loop->cloud->loop);
    struct slice payer = find_payer(rq);
    struct identity_project names;

    if (!m || m->served[index].closed || !payer.size || http_reply_status(rq) >= 500)
        return;
    if (!m->served[index].projects)
        m->served[index].projects = json_object();
    json_t *project = json_object_getn(m->served[index].projects, (const char *)payer.data, payer.size);
    /* The names are taken now, because the project may be gone at the next flush. */
    if (!project && identity_project(loop->cloud->services->identity, payer, &names) == 0) {
        project = json_pack("{s:s, s:s, s:{s:f, s:f}}", "name", names.name, "domain", names.domain_name,
                            "amounts", "requests", 0.0, "sent", 0.0);
        if (json_object_set_new(m->served[index].projects, names.id, project))
            return;
    }
    add_amount(project, "requests", 1);
    add_amount(project, "sent", (double)http_reply_sent(rq) / BYTES_PER_GIB);
}

struct taking {
    struct metering *metering;
    json_t *taken[LOOPS_MAX];
    bool last;
};

static int take_from_loop(struct cloud_loop *loop, void *arg)
{
    struct taking *t = arg;
    size_t index = (size_t)(loop - loop->cloud->loop);

    t->taken[index] = t->metering->served[index].projects;
    t->metering->served[index].projects = NULL;
    t->metering->served[index].closed = t->last;
    return 0;
}

WAITS static void take_served(struct metering *m, bool last)
{
    struct taking t = {.metering = m, .last = last};

    (void)cloud_on_loops(m->cloud, take_from_loop, &t);
    for (uint32_t i = 0; i < m->cloud->loop_count; i++) {
        if (cluster_at_least(m->cloud, RELEASE_0_6))
            ledger_count(&m->ledger, t.taken[i]);
        json_decref(t.taken[i]);
    }
}

/* --- Jobs. --- */

static json_t *measure(void *arg, const json_t *held)
{
    struct metering *m = arg;

    /* Services that have stopped would look empty. */
    return m->cloud->stopping ? json_deep_copy(held) : levels_measure(m->cloud, m->accounts, held);
}

WAITS static int step(void *arg)
{
    struct metering *m = arg;

    if (!m->cloud->ready)
        return NOT_READY_MS;
    take_served(m, false);
    /* A control node of the release before would start a backup for each write. */
    if (!cluster_at_least(m->cloud, RELEASE_0_6))
        return 0;
    int rc = ledger_step(&m->ledger);
    if (rc && !m->failing && !task_cancelled())
        log_info("usage.not_booked", "why=\"%s\"", error_text(rc));
    m->failing = rc != 0;
    return rc;
}

/* A job of its own, so that drives that hang do not stop the ledger. */
WAITS static int read_accounts(void *arg)
{
    struct metering *m = arg;
    bool writes = m->ledger.revision && m->ledger.writer == m->cloud->env->node_id;
    json_t *accounts = writes ? levels_read_accounts(m->cloud, m->accounts) : NULL;

    json_decref(m->accounts);
    m->accounts = accounts;
    return writes ? 0 : (int)m->ledger.step_ms;
}

int metering_start(struct cloud *cloud)
{
    int32_t step_ms = (int32_t)timer_override_s("usage-step", LEDGER_STEP_MS / 1000) * 1000;

    if (!cloud->plan->proxy)
        return 0;
    struct metering *m = cloud_alloc(cloud, sizeof *m);
    if (!m)
        return -ENOMEM;
    m->cloud = cloud;
    m->ledger = (struct ledger){
        .env = cloud->env, .control = cloud->control, .step_ms = step_ms, .measure = measure, .ctx = m};
    cloud->services->metering = m;
    int rc = cloud_job(cloud, &m->step_job, "usage.step", step, m, step_ms, RUN_AT_ONCE | RUN_UNTIL_STOP);
    if (rc)
        return rc;
    return cloud_job(cloud, &m->accounts_job, "usage.accounts", read_accounts, m, ACCOUNT_STEPS * step_ms,
                     RUN_AT_ONCE | RUN_UNTIL_STOP);
}

WAITS static int flush_last(void *arg)
{
    struct metering *m = arg;

    (void)ledger_flush(&m->ledger);
    return PERIODIC_END;
}

void metering_stop(struct cloud *cloud)
{
    struct metering *m = cloud->services->metering;

    if (!m)
        return;
    periodic_stop(&m->step_job);
    periodic_stop(&m->accounts_job);
    take_served(m, true);
    /* The wait is short, because the control store is gone already when a whole cluster stops. */
    if (json_object_size(m->ledger.counts) + json_object_size(m->ledger.batch) > 0 &&
        cloud_job(cloud, &m->last_job, "usage.flush", flush_last, m, LAST_FLUSH_MS, RUN_AT_ONCE) == 0)
        (void)wait_group_wait(&m->last_job.running, cloud_deadline(cloud, LAST_FLUSH_MS));
    periodic_stop(&m->last_job);
    ledger_done(&m->ledger);
    json_decref(m->accounts);
    m->accounts = NULL;
}
