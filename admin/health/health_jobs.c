/* admin/health/health_jobs.c - the check of stalled jobs; see told_faults.h. */
#include "admin/health/health_judging.h"
#include "admin/health/told_faults.h"
#include "admin/services.h"
#include "base/printable.h"
#include "base/progress.h"
#include "base/record.h"
#include "base/text.h"
#include "base/timer_override.h"
#include "cluster/cloud_private.h"

enum { NAMED_MAX = 100 /* For each node. */ };

/* Names and errors hold text of users and targets, and may have been cut within a character. */
static char *make_printable(char *text)
{
    return printable_copy(text, strlen(text) + 1, slice_str(text));
}

int health_tell_jobs(const struct rpc_request *request, struct arena *arena, Rs__ProxyFailuresReply *reply)
{
    struct stalled_job *jobs = arena_array(arena, struct stalled_job, NAMED_MAX);
    /* A mere compute host must not learn the names of buckets. */
    bool trusted = request->roles & (NODE_CONTROL | NODE_PROXY | NODE_STORAGE);

    reply->stalled = arena_array(arena, Rs__StalledJob *, NAMED_MAX);
    if (!jobs || !reply->stalled)
        return -ENOMEM;
    uint32_t stalled_after_s = timer_override_s("stalled", PROGRESS_STALLED_S);
    uint32_t count = progress_list_stalled(rpc_env(request->rpc), stalled_after_s, jobs, NAMED_MAX);
    for (uint32_t i = 0; i < count; i++) {
        Rs__StalledJob *told = record_new(arena, &rs__stalled_job__descriptor);

        if (!told)
            return -ENOMEM;
        told->job = (char *)(uintptr_t)jobs[i].job;
        told->seconds = jobs[i].seconds;
        told->code = jobs[i].code;
        if (jobs[i].detail.action)
            told->action = (char *)(uintptr_t)jobs[i].detail.action;
        if (trusted) {
            told->account = jobs[i].detail.account;
            told->container = jobs[i].detail.container;
            told->subject = make_printable(jobs[i].subject);
            told->error = make_printable(jobs[i].error);
        }
        reply->stalled[reply->n_stalled++] = told;
    }
    return 0;
}

void health_take_jobs(struct told_faults *told, uint32_t node, const Rs__ProxyFailuresReply *reply)
{
    struct arena *arena = &told->arena;
    struct told_job **end = &told->jobs;

    while (*end)
        end = &(*end)->next;
    for (size_t i = 0; i < reply->n_stalled && i < NAMED_MAX; i++) {
        const Rs__StalledJob *stalled = reply->stalled[i];
        const struct told_job job = {NULL,
                                     node,
                                     stalled->seconds,
                                     arena_str(arena, slice_str(stalled->job)),
                                     arena_str(arena, slice_str(stalled->subject)),
                                     arena_str(arena, slice_str(stalled->error)),
                                     stalled->code,
                                     arena_str(arena, slice_str(stalled->action)),
                                     arena_str(arena, slice_str(stalled->account)),
                                     arena_str(arena, slice_str(stalled->container))};

        if (!job.job || !job.subject || !job.error || !job.action || !job.account || !job.container ||
            !(*end = arena_new(arena, struct told_job)))
            return;
        **end = job;
        end = &(*end)->next;
    }
}

static const char *advise(const struct told_job *t)
{
    if (!t->error[0])
        return "look for a drive, link or target that hangs; if there is none, restart that node";
    if (!t->action[0])
        return "remove the cause of the error; the job then goes on by itself";
    if (t->code == -E_LIMIT)
        return "raise the setting shard-rows on all storage nodes, or move objects to another bucket";
    if (t->code == -ENOSPC)
        return "delete data, or add a drive with 'ringstack cluster add-drive PATH'";
    return "bring back or replace what the other checks name, and the job goes on by itself; "
           "if they name nothing, read 'journalctl -u ringstack' on that node";
}

/* Only a proxy knows the names of projects. */
static void describe_owner(const struct judging *j, struct slice account, char *out, size_t capacity)
{
    struct identity *identity = j->plan->proxy && j->cloud->services ? j->cloud->services->identity : NULL;
    struct slice prefix = SLICE("AUTH_");
    struct identity_project project;

    if (!slice_starts(account, prefix))
        snprintf(out, capacity, "account %.*s", SLICE_ARG(account));
    else if (identity && identity_project(identity, slice_from(account, prefix.size), &project) == 0)
        snprintf(out, capacity, "project %s", project.name);
    else
        snprintf(out, capacity, "project %.*s", SLICE_ARG(slice_from(account, prefix.size)));
}

static void describe_job(const struct judging *j, const struct told_job *t, char out[CAUSE_MAX])
{
    const char *work = t->action[0] ? t->action : t->job;
    char owner[PROGRESS_NAME_MAX + sizeof "account "];

    if (!t->container[0]) {
        snprintf(out, CAUSE_MAX, "%s%s%s", work, t->subject[0] ? " of " : "", t->subject);
        return;
    }
    describe_owner(j, slice_str(t->account), owner, sizeof owner);
    snprintf(out, CAUSE_MAX, "%s of bucket %s in %s (%s)", work, t->container, owner, t->subject);
}

void health_check_jobs(const struct judging *j)
{
    char job[CAUSE_MAX];

    for (const struct told_job *t = j->facts->told ? j->facts->told->jobs : NULL; t; t = t->next) {
        describe_job(j, t, job);
        found(j, CHECK_JOB_STALLED, HEALTH_WARN,
              subject_on(t->node, subject_named(KIND_JOB, "%u/%s/%s", t->node, t->job, t->subject)),
              advise(t), "the %s on node %u has made no progress for %u minutes%s%s", job, t->node,
              t->seconds / 60, t->error[0] ? ": " : "", t->error);
    }
}
