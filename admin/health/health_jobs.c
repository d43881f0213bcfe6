/* admin/health/health_jobs.c - see health_jobs.h. */
#include "admin/health/health_jobs.h"

#include "admin/health/health_judging.h"
#include "base/json.h"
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
        if (trusted) {
            told->subject = make_printable(jobs[i].subject);
            told->error = make_printable(jobs[i].error);
        }
        reply->stalled[reply->n_stalled++] = told;
    }
    return 0;
}

void health_take_jobs(json_t *list, uint32_t node, const Rs__ProxyFailuresReply *reply)
{
    for (size_t i = 0; i < reply->n_stalled && i < NAMED_MAX; i++) {
        const Rs__StalledJob *told = reply->stalled[i];

        json_array_append_new(list, json_pack("{s:I, s:s, s:s, s:s, s:I}", "node", (json_int_t)node, "job",
                                              told->job, "subject", told->subject, "error", told->error,
                                              "seconds", (json_int_t)told->seconds));
    }
}

void health_check_jobs(const struct judging *j)
{
    for (size_t i = 0; i < json_array_size(j->facts->stalled_jobs); i++) {
        const json_t *job = json_array_get(j->facts->stalled_jobs, i);
        const char *subject = json_text_of(job, "subject"), *error = json_text_of(job, "error");
        uint32_t node = (uint32_t)json_number_of(job, "node");

        found(j, CHECK_JOB_STALLED, HEALTH_WARN,
              subject_on(node, subject_named("job", "%u/%s/%s", node, json_text_of(job, "job"), subject)),
              error[0] ? "remove the cause of the error; the job then goes on by itself"
                       : "look for a drive, link or target that hangs; if there is none, restart that node",
              "the %s%s%s on node %u has made no progress for %lld minutes%s%s", json_text_of(job, "job"),
              subject[0] ? " of " : "", subject, node, (long long)json_number_of(job, "seconds") / 60,
              error[0] ? ": " : "", error);
    }
}
