/* proxy/backup/target/verifier.c - see verifier.h. */
#include "proxy/backup/target/verifier.h"

#include <stdlib.h>
#include <string.h>

#include "base/periodic.h"
#include "base/record.h"
#include "base/schedule/flow.h"
#include "control/recheck.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/traffic.h"
#include "proxy/backup/target/usage.h"

enum { TICK_MS = 1000, STEP_ARENA = 64 * 1024 * 1024, HEADS_MAX = 2 * (TARGETS_MAX + 1) };

struct step {
    const struct mirror_record *record;
    const char *payer; /* The target whose budget applies, or "". */
    struct verification v;
};

/* The first step of each payer and urgency. An urgent step waits only behind other urgent ones. */
struct queue {
    struct targets *targets;
    uint32_t count;
    struct step heads[HEADS_MAX];
};

static bool fits_budget(const struct queue *queue, const struct step *step)
{
    return target_may_verify(queue->targets, step->payer, step->v.step_bytes, step->v.urgent);
}

/* Returns the queue's count if there is none. */
static uint32_t find_head(const struct queue *queue, const char *payer, bool urgent)
{
    for (uint32_t i = 0; i < queue->count; i++)
        if (queue->heads[i].v.urgent == urgent && strcmp(queue->heads[i].payer, payer) == 0)
            return i;
    return queue->count;
}

static void add_step(struct queue *queue, const struct step *step)
{
    uint32_t at = find_head(queue, step->payer, step->v.urgent);

    if (at == HEADS_MAX || (at < queue->count && !verification_goes_before(&step->v, &queue->heads[at].v)))
        return;
    /* A step that may never fit must hold up no other. Health reports it. */
    if (target_budget_wanted_mib(queue->targets, step->payer, step->v.step_bytes) &&
        (step->v.step_bytes > target_verify_budget(queue->targets, step->payer) || !fits_budget(queue, step)))
        return;
    queue->heads[at] = *step;
    if (at == queue->count)
        queue->count++;
}

static const struct mirror_record *pick_head(const struct queue *queue)
{
    const struct step *next = NULL;

    for (const struct step *step = queue->heads; step < queue->heads + queue->count; step++) {
        uint32_t urgent = find_head(queue, step->payer, true);

        if (urgent < queue->count && verification_goes_before(&queue->heads[urgent].v, &step->v))
            continue;
        if ((next == NULL || verification_goes_before(&step->v, &next->v)) && fits_budget(queue, step))
            next = step;
    }
    return next ? next->record : NULL;
}

/* Checks of presence go first, and need no budget. NULL: no step may begin. */
static const struct mirror_record *find_next(const struct verifier *verifier, bool *ret_presence)
{
    int64_t requested_us = verifier->find_request ? verifier->find_request(verifier->ctx) : 0;
    int64_t now_us = env_wall(verifier->mirror->env) / NS_PER_US;
    struct queue queue = {.targets = verifier->targets};

    for (const struct mirror_record *r = verifier->mirror->first[verifier->kind]; r; r = r->after) {
        struct step step = {.record = r};

        if (!verifier->describe(verifier->ctx, r->message, &step.v))
            continue;
        *ret_presence = verification_presence_is_due(&step.v, requested_us, now_us);
        if (*ret_presence)
            return r;
        step.payer = step.v.asked ? "" : step.v.target;
        if (verification_is_due(&step.v, target_verify_days(queue.targets, step.v.target), requested_us,
                                now_us))
            add_step(&queue, &step);
    }
    return pick_head(&queue);
}

/* True: a step has stored its result, so the next one need not wait. */
WAITS static bool run_next(const struct verifier *verifier, struct recheck *recheck)
{
    bool presence = false;

    if (!recheck_is_due(recheck, verifier->mirror->env,
                        verifier->mirror->generation + targets_generation(verifier->targets)))
        return false;
    const struct mirror_record *record = find_next(verifier, &presence);
    struct arena arena;

    if (record == NULL)
        return false;
    *recheck = (struct recheck){0};
    arena_init(&arena, STEP_ARENA);
    const void *copy = record_copy(&arena, record->message);
    task_set_flow(FLOW_SYSTEM); /* The step before has charged its own project. */
    task_set_job(FLOW_JOB_VERIFICATION, FLOW_BACKGROUND);
    bool done = copy && verifier->run_step(verifier->ctx, copy, presence, &arena) == 0;
    arena_done(&arena);
    return done;
}

void verifier_run(const struct verifier *verifier)
{
    struct env *env = verifier->mirror->env;
    struct recheck recheck = {0};

    for (int rc = 0; rc == 0;) {
        if (verifier->runs_here(verifier->ctx) && run_next(verifier, &recheck))
            rc = task_sleep(NS_PER_MS);
        else
            rc = task_sleep_until(periodic_nearest_tick(env_now(env) + TICK_MS * NS_PER_MS, env->node_id));
    }
}

struct verifier_delay verifier_find_delay(struct targets *targets, const char *target, uint64_t step_bytes,
                                          int64_t verified_us, int64_t now_us)
{
    uint32_t days = verification_overdue_days(target_verify_days(targets, target));
    struct verifier_delay delay = {.wanted_mib = target_budget_wanted_mib(targets, target, step_bytes)};

    if (llabs(now_us - verified_us) > days * TRAFFIC_DAY_US)
        delay.overdue_days = days;
    if (delay.wanted_mib)
        delay.advice = "raise the budget with 'ringstack target set NAME --verify-budget SIZE'";
    else if (delay.overdue_days && !target_may_verify(targets, target, step_bytes, false))
        delay.advice = "the target's download budget is used up: raise it with 'ringstack target set NAME "
                       "--verify-budget SIZE', or give a longer --verify-every";
    return delay;
}
