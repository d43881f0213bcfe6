/* See gate.h. Frames pass while a ticket, an element with a time-out, is in an nftables set.
 *
 * Time-outs are relative, so a process that stalls before the kernel has one would get too late a deadline.
 * Hence two transactions: the first adds a ticket, and the second makes it count if the first was prompt.
 * They also stand still while the machine is suspended, so the rule has a deadline by the wall clock too. */
#include "compute/network/agent/gate.h"

#include <net/if.h>
#include <nftables/libnftables.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "compute/network/agent/private.h"
#include "compute/network/agent/space.h"
#include "compute/network/agent/stand_in.h"

#define TABLE "bridge rs_gate"
#define UNTIL "until "
#define SHUT "meta mark set " GATE_MARK "\n"

enum { COMMANDS_BYTES = 1024, POLL_MS = 50 };

struct gate_job {
    struct env *env;
    const char *netns;
    struct network_agent *agent; /* May be NULL. */
    void (*inside)(struct gate_job *job);
    char commands[COMMANDS_BYTES];
    int64_t until;
    struct if_nameindex *links;
    struct error *err;
    int rc;
};

static void run_inside(void *arg)
{
    struct gate_job *job = arg;
    int back;

    job->rc =
        job->netns && !space_exists(job->netns) ? -ENOENT : space_enter(job->netns ? job->netns : "", &back);
    if (job->rc)
        return;
    job->inside(job);
    space_leave(back);
}

/* It does not queue behind a round, which may take longer than the gate stays open. */
WAITS static int run_job(struct gate_job *job)
{
    int rc = env_work(job->env, WORK_IO, run_inside, job);

    return rc ? rc : job->rc;
}

static void commit(struct gate_job *job)
{
    job->rc = ruleset_run_counted(slice_str(job->commands),
                                  job->agent ? &job->agent->maker.gate_commits : NULL, job->err);
}

WAITS static int add_ticket(struct gate_job *job, uint32_t ticket, int64_t until)
{
    int64_t began = env_now(job->env);
    long long ms = (until - began) / NS_PER_MS;
    int size = snprintf(job->commands, sizeof job->commands,
                        "add table " TABLE "\n"
                        "add set " TABLE " tickets { type mark; flags timeout; }\n");

    if (ms < POLL_MS) /* Less than a jiffy would mean no time-out. */
        return run_job(job);
    snprintf(job->commands + size, sizeof job->commands - (size_t)size,
             "add element " TABLE " tickets { %u timeout %lldms }\n", ticket, ms);
    int rc = run_job(job);
    if (rc == 0 && env_now(job->env) - began > GATE_LATE_MS * NS_PER_MS)
        return error_set(job->err, -ETIMEDOUT, "nftables was too slow");
    return rc;
}

/* By the clock that nftables reads, which is neither the cluster's nor that of a preloaded library. */
static long long kernel_seconds_at(struct env *env, int64_t when)
{
    struct timespec wall = {0};

    syscall(SYS_clock_gettime, CLOCK_REALTIME, &wall);
    int64_t left = when - env_now(env);
    return wall.tv_sec + (wall.tv_nsec + (left > 0 ? left : 0)) / NS_PER_S + 1;
}

WAITS static int use_ticket(struct gate_job *job, uint32_t ticket, int64_t until)
{
    snprintf(job->commands, sizeof job->commands,
             "add chain " TABLE " gate { type filter hook forward priority -400; }\n"
             "flush chain " TABLE " gate\n"
             "table " TABLE " {\n chain gate {\n"
             "  meta time < %lld meta mark & 0 | %u @tickets accept comment \"" UNTIL "%lld\"\n"
             "  iifname \"rst-*\" " SHUT "  oifname \"rst-*\" " SHUT "  iifname \"rsr-*\" " SHUT
             "  oifname \"rsr-*\" " SHUT " }\n}\n",
             kernel_seconds_at(job->env, until), ticket, (long long)until);
    return run_job(job);
}

WAITS static int set(struct gate_job *job, int64_t until)
{
    const char *path;

    if (network_stand_in)
        return network_stand_in->set_gate(job->env, until);
    job->inside = commit;
    if (until == TASK_FOREVER) {
        snprintf(job->commands, sizeof job->commands, "add table " TABLE "\ndelete table " TABLE "\n");
        int rc = run_job(job);
        return rc == -ENOENT ? 0 : rc;
    }
    uint32_t ticket = (uint32_t)env_random64(job->env);
    int rc = add_ticket(job, ticket, until);
    if (rc == -ENOENT && job->agent && network_agent_namespace(job->agent, &path, job->err) == 0)
        rc = add_ticket(job, ticket, until);
    return rc ? rc : use_ticket(job, ticket, until);
}

int network_gate_set(struct network_agent *agent, int64_t until, struct error *err)
{
    struct gate_job job = {.env = agent->env, .netns = agent->options.netns, .agent = agent, .err = err};

    return set(&job, until);
}

int network_gate_move(struct env *env, const char *netns, int64_t until, struct error *err)
{
    struct gate_job job = {.env = env, .netns = netns, .err = err};

    return set(&job, until);
}

static void read_deadline(struct gate_job *job)
{
    struct nft_ctx *nft = ruleset_open(0);

    if (!nft) {
        job->rc = -ENOMEM;
        return;
    }
    if (nft_run_cmd_from_buffer(nft, "list chain " TABLE " gate") == 0) {
        const char *comment = strstr(nft_ctx_get_output_buffer(nft), UNTIL);
        job->until = comment ? strtoll(comment + strlen(UNTIL), NULL, 10) : 0;
    } else if (nft_run_cmd_from_buffer(nft, "list tables") != 0 ||
               strstr(nft_ctx_get_output_buffer(nft), TABLE)) {
        job->rc = -EIO; /* Nothing shows that there is no gate. */
    }
    ruleset_close(nft);
}

WAITS static int64_t deadline_or(struct env *env, const char *netns, int64_t unknown)
{
    struct gate_job job = {.env = env, .netns = netns, .inside = read_deadline, .until = TASK_FOREVER};

    if (network_stand_in)
        return network_stand_in->gate_deadline(env);
    return run_job(&job) ? unknown : job.until;
}

int64_t network_gate_deadline(struct env *env, const char *netns)
{
    return deadline_or(env, netns, TASK_FOREVER);
}

bool network_gate_is_open(struct network_agent *agent)
{
    int64_t until = deadline_or(agent->env, agent->options.netns, 0);

    return until > env_now(agent->env);
}

static void list_links(struct gate_job *job)
{
    job->links = if_nameindex();
    job->rc = job->links ? 0 : -errno;
}

static bool is_leftover(const struct network_agent *agent, const char *name)
{
    if (strncmp(name, "rst-", 4) != 0 && strncmp(name, "rsr-", 4) != 0)
        return false;
    for (const struct want_link *link = agent->want->spaces->links; link; link = link->next)
        if (strcmp(link->name, name) == 0)
            return false;
    return true;
}

int network_gate_check_links(struct network_agent *agent, struct error *err)
{
    struct gate_job job = {.env = agent->env, .netns = agent->options.netns, .inside = list_links};
    int rc = run_job(&job);

    if (!job.links)
        return rc == -ENOENT ? 0 : rc;
    for (const struct if_nameindex *link = job.links; rc == 0 && link->if_name; link++)
        if (is_leftover(agent, link->if_name))
            rc = error_set(err, -EBUSY, "the link %s of a port that has left is still there", link->if_name);
    if_freenameindex(job.links);
    return rc;
}

/* A mirror that has a new heartbeat of this host has every earlier change too. */
int network_gate_catch_up(struct network_agent *agent, int64_t deadline, struct error *err)
{
    int rc = 0;

    agent->heartbeat_wanted = env_now(agent->env);
    while (rc == 0 && agent->alive < agent->heartbeat_wanted)
        rc = env_now(agent->env) < deadline ? task_sleep(POLL_MS * NS_PER_MS) : -ETIMEDOUT;
    uint64_t concerned = agent->concerned;
    while (rc == 0 && (!agent->want || agent->generation < concerned))
        rc = waitq_wait(&agent->moved, deadline);
    return rc || network_stand_in ? rc : network_gate_check_links(agent, err);
}

void network_gate_watch(struct network_agent *agent, gate_state_fn state_of, void *ctx)
{
    agent->gate_of = state_of;
    agent->gate_ctx = ctx;
}
