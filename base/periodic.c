/* base/periodic.c - see periodic.h. */
#include "base/periodic.h"

#include <assert.h>

#include "base/schedule/flow.h"

static bool uses_grid;

void periodic_use_grid(void)
{
    uses_grid = true;
}

int64_t periodic_nearest_tick(int64_t time, uint32_t node)
{
    enum { NODE_SHIFT_MS = 37 };
    const int64_t grid = PERIODIC_GRID_MS * NS_PER_MS;
    int64_t late = time + grid / 2;

    return late - (late + (int64_t)node * NODE_SHIFT_MS * NS_PER_MS) % grid;
}

/* Waking a loop costs more than most jobs do on an idle node. */
WAITS static int rest(const struct periodic *p, int pause_ms)
{
    if (!uses_grid || pause_ms < PERIODIC_GRID_MS)
        return task_sleep(pause_ms * NS_PER_MS);
    return task_sleep_until(periodic_nearest_tick(env_now(p->env) + pause_ms * NS_PER_MS, p->env->node_id));
}

static bool goes_on(const struct periodic *p)
{
    return !p->stopping && !(p->job.until && *p->job.until) && !task_cancelled();
}

WAITS static void periodic_task(void *arg)
{
    struct periodic *p = arg;
    int pause_ms = p->job.at_once ? 0 : p->job.interval_ms;

    p->task = task_self();
    while (pause_ms != PERIODIC_END && goes_on(p)) {
        if (pause_ms > 0 && (rest(p, pause_ms) != 0 || !goes_on(p)))
            break;
        task_set_flow(FLOW_SYSTEM); /* Neither that of whoever started the job, nor that of the last run. */
        int result = p->job.run(p->job.ctx);

        p->runs++;
        if (result < 0)
            p->failures++;
        else
            p->succeeded_at = env_now(p->env);
        pause_ms = result > 0 ? result : p->job.interval_ms;
    }
    p->task = NULL;
    wait_group_done(&p->running);
}

int periodic_start(struct periodic *periodic, struct env *env, const struct periodic_job *job)
{
    assert(!periodic_running(periodic) && job->interval_ms > 0);
    *periodic = (struct periodic){.job = *job, .env = env};
    int rc = env_spawn(env, job->name, periodic_task, periodic);
    if (rc == 0)
        wait_group_add(&periodic->running, 1);
    return rc;
}

void periodic_cancel(struct periodic *periodic)
{
    periodic->stopping = true;
    if (periodic->task)
        task_cancel(periodic->task);
}

void periodic_stop(struct periodic *periodic)
{
    assert(!periodic->task || periodic->task != task_self());
    periodic_cancel(periodic);
    wait_group_wait_shielded(&periodic->running);
}
