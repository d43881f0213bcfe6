/* Writes what a host knows of a load balancer into its report: generation, error, health and statistics. */
#include <stdlib.h>

#include "base/log.h"
#include "compute/network/agent/balancer.h"

static bool fill_report(Rs__LbReport *report, const Rs__LbReport *old, const struct balancer *b,
                        bool statistics, struct arena *arena)
{
    const struct plan *plan = b->plan;

    *report = *old;
    report->generation = b->failure.code ? old->generation : b->generation;
    report->failed_generation = b->failure.code ? b->generation : 0;
    report->error = (char *)b->failure.text;
    if (!plan)
        return true;
    report->n_down = report->n_unchecked = 0;
    report->down = arena_array(arena, char *, plan->member_count + 1);
    report->unchecked = arena_array(arena, char *, plan->member_count + 1);
    if (!report->down || !report->unchecked)
        return false;
    for (struct plan_member *m = plan->members; m < plan->members + plan->member_count; m++) {
        if (m->health == HEALTH_DOWN)
            report->down[report->n_down++] = m->id;
        else if (m->health == HEALTH_UNCHECKED && m->checker != CHECK_NONE)
            report->unchecked[report->n_unchecked++] = m->id;
    }
    if (!statistics)
        return true;
    report->n_stats = 0;
    report->stats = arena_array(arena, Rs__LbStats *, plan->listener_count + 1);
    for (struct plan_listener *l = plan->listeners;
         report->stats && l < plan->listeners + plan->listener_count; l++) {
        const Rs__LbStats *before = lb_stats(old, l->id);
        Rs__LbStats *stats = record_new(arena, &rs__lb_stats__descriptor);
        if (!stats)
            return false;
        *stats = before ? *before : *stats;
        stats->listener_id = l->id;
        stats->active_connections = l->active;
        stats->total_connections += l->unreported[COUNT_CONNECTIONS];
        stats->bytes_in += l->unreported[COUNT_IN];
        stats->bytes_out += l->unreported[COUNT_OUT];
        stats->request_errors += l->unreported[COUNT_ERRORS];
        report->stats[report->n_stats++] = stats;
    }
    return report->stats != NULL;
}

/* A report on its way. It is written by a task of its own, because traffic must not wait for the control store. */
struct report_write {
    struct network_agent *agent;
    struct arena arena;
    struct txn txn;
    struct plan_listener *counts; /* What it reports. */
    uint32_t count;
    bool sent;
    int rc;
};

WAITS static void commit_write(void *arg)
{
    struct report_write *write = arg;

    write->rc = txn_commit(&write->txn);
    write->sent = true;
    if (write->rc == 0)
        event_set(&write->agent->balancers_news);
}

void report_write_free(struct report_write *write)
{
    if (!write)
        return;
    arena_done(&write->arena);
    free(write);
}

/* Returns whether there is anything new to say. */
static bool prepare_write(struct report_write *write, struct balancer *b, const struct mirror_record *record,
                          bool statistics)
{
    static const Rs__LbReport silence = RS__LB_REPORT__INIT;
    const Rs__LbReport *old = record ? LB_REPORT_OF(record) : &silence;
    Rs__LbReport report;

    if (!fill_report(&report, old, b, statistics, &write->arena) ||
        slice_equal(record_pack(&write->arena, &report.base), record_pack(&write->arena, &old->base)))
        return false;
    write->count = statistics && b->plan ? b->plan->listener_count : 0;
    write->counts = arena_array(&write->arena, struct plan_listener, write->count + 1);
    if (!write->counts)
        return false;
    for (uint32_t i = 0; b->plan && i < write->count; i++)
        write->counts[i] = b->plan->listeners[i];
    txn_begin(&write->txn, write->agent->mirror, &write->arena);
    txn_require(&write->txn, CONTROL_IF_EXISTS, 0, "%s%s", neutron_kinds[BALANCER].prefix, b->id);
    txn_set(&write->txn, LB_REPORT, b->id, &report.base);
    return true;
}

static void finish_write(struct balancer *b)
{
    const struct report_write *write = b->write;
    bool counted = write->rc == 0 || write->rc == -E_UNSURE; /* Rather too little than twice. */

    for (uint32_t i = 0; counted && i < write->count; i++) {
        struct plan_listener *listener = plan_listener(b->plan, write->counts[i].id);
        for (int k = 0; listener && k < COUNTS; k++)
            listener->unreported[k] -= listener->unreported[k] < write->counts[i].unreported[k]
                                           ? listener->unreported[k]
                                           : write->counts[i].unreported[k];
    }
    if (write->rc && write->rc != -E_CONDITION && write->rc != b->report_rc)
        log_warn("balancer.report", "balancer=%s error=%s", b->id, error_name(write->rc));
    b->report_rc = write->rc;
    report_write_free(b->write);
    b->write = NULL;
}

bool balancer_reporting(const struct balancer *b)
{
    return b->write && !b->write->sent;
}

void balancer_report(struct network_agent *a, struct balancer *b, int64_t now)
{
    if (b->write && b->write->sent)
        finish_write(b);
    bool failing = b->report_rc && b->report_rc != -E_CONDITION,
         statistics = now - b->reported_ms >= BALANCER_STATISTICS_MS;
    if (b->write || !b->generation || (failing && !statistics))
        return;
    struct report_write *write = calloc(1, sizeof *write);
    if (!write)
        return;
    write->agent = a;
    arena_init(&write->arena, ARENA_LIMIT_DEFAULT);
    b->reported_ms = statistics ? now : b->reported_ms;
    if (prepare_write(write, b, mirror_get(a->mirror, LB_REPORT, b->id), statistics) &&
        task_spawn(a->env->sched, &a->tasks, "network.balancer_report", commit_write, write) == 0)
        b->write = write;
    else
        report_write_free(write);
}
