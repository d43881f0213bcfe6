/* proxy/aws/subject.c - see subject.h. */
#include "proxy/aws/subject.h"

#include "base/flow_usage.h"
#include "base/http/http.h"
#include "base/http/subject.h"

/* Empty for an account of no project. */
static struct slice find_project(struct slice account)
{
    struct slice prefix = slice_cut(&account, '_');

    return slice_is(prefix, "AUTH") || slice_is(prefix, "SERVICE") ? account : SLICE_NONE;
}

void subject_charge_bucket(struct env *env, struct slice account, struct slice bucket)
{
    task_charge_subject(env, find_project(account), FLOW_SUBJECT_BUCKET, bucket);
}

void subject_set_account(struct http_request *rq, struct slice account)
{
    struct slice project = find_project(account);

    http_subject_set(rq,
                     (struct http_subject){.project = project.size ? arena_str(&rq->arena, project) : ""});
}
