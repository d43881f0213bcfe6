/* See gate.h. Frames pass while a ticket, an element with a time-out, is in an nftables set.
 *
 * Time-outs are relative, so a process that stalls before the kernel has one would get too late a deadline.
 * Hence two transactions: the first adds a ticket, and the second makes it count if the first was prompt. */
#include "compute/network/agent/gate.h"

#include <stdio.h>

#include "compute/network/agent/private.h"
#include "compute/network/agent/space.h"

#define TABLE "bridge rs_gate"

enum { COMMANDS_BYTES = 1024, POLL_MS = 50 };

struct gate_job {
    struct network_agent *agent;
    char commands[COMMANDS_BYTES];
    struct error *err;
    int rc;
};

static void run_inside(void *arg)
{
    struct gate_job *job = arg;
    const char *space = job->agent->options.netns;
    int back;

    job->rc = space && !space_exists(space) ? -ENOENT : space_enter(space ? space : "", &back);
    if (job->rc)
        return;
    job->rc = ruleset_run(slice_str(job->commands), job->err);
    if (job->rc == 0)
        atomic_fetch_add(&job->agent->maker.gate_commits, 1);
    space_leave(back);
}

/* It does not queue behind a round, which may take longer than the gate stays open. */
WAITS static int run_job(struct gate_job *job)
{
    int rc = env_work(job->agent->env, WORK_IO, run_inside, job);

    return rc ? rc : job->rc;
}

WAITS static int add_ticket(struct gate_job *job, uint32_t ticket, int64_t until)
{
    int64_t began = env_now(job->agent->env);
    long long ms = (until - began) / NS_PER_MS;
    int size = snprintf(job->commands, sizeof job->commands,
                        "add table " TABLE "\n"
                        "add set " TABLE " tickets { type mark; flags timeout; }\n");

    if (ms < POLL_MS) /* Less than a jiffy would mean no time-out. */
        return run_job(job);
    snprintf(job->commands + size, sizeof job->commands - (size_t)size,
             "add element " TABLE " tickets { %u timeout %lldms }\n", ticket, ms);
    int rc = run_job(job);
    if (rc == 0 && env_now(job->agent->env) - began > GATE_LATE_MS * NS_PER_MS)
        return error_set(job->err, -ETIMEDOUT, "nftables was too slow");
    return rc;
}

WAITS static int use_ticket(struct gate_job *job, uint32_t ticket)
{
    snprintf(job->commands, sizeof job->commands,
             "add chain " TABLE " gate { type filter hook forward priority -400; }\n"
             "flush chain " TABLE " gate\n"
             "table " TABLE " {\n chain gate {\n"
             "  meta mark & 0 | %u @tickets accept\n"
             "  iifname \"rst-*\" drop\n  oifname \"rst-*\" drop\n"
             "  iifname \"rsr-*\" drop\n  oifname \"rsr-*\" drop\n }\n}\n",
             ticket);
    return run_job(job);
}

int network_gate_set(struct network_agent *agent, int64_t until, struct error *err)
{
    struct gate_job job = {
        .agent = agent, .err = err, .commands = "add table " TABLE "\ndelete table " TABLE "\n"};
    const char *path;

    if (until == TASK_FOREVER) {
        int rc = run_job(&job);
        return rc == -ENOENT ? 0 : rc;
    }
    uint32_t ticket = (uint32_t)env_random64(agent->env);
    int rc = add_ticket(&job, ticket, until);
    if (rc == -ENOENT && network_agent_namespace(agent, &path, err) == 0)
        rc = add_ticket(&job, ticket, until);
    return rc ? rc : use_ticket(&job, ticket);
}

/* A mirror that has a new heartbeat of this host has every earlier change too. */
int network_gate_catch_up(struct network_agent *agent, int64_t deadline)
{
    int rc = 0;

    agent->heartbeat_wanted = env_now(agent->env);
    while (rc == 0 && agent->alive < agent->heartbeat_wanted)
        rc = env_now(agent->env) < deadline ? task_sleep(POLL_MS * NS_PER_MS) : -ETIMEDOUT;
    uint64_t concerned = agent->concerned;
    while (rc == 0 && (!agent->want || agent->generation < concerned))
        rc = waitq_wait(&agent->moved, deadline);
    return rc;
}

void network_gate_watch(struct network_agent *agent, bool (*is_closed)(void *ctx, const char *host),
                        void *ctx)
{
    agent->gate_is_closed = is_closed;
    agent->gate_ctx = ctx;
}
