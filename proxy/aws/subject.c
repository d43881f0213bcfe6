/* proxy/aws/subject.c - see subject.h. */
#include "proxy/aws/subject.h"

#include "base/schedule/flow_usage.h"
#include "base/http/http.h"
#include "base/http/subject.h"
#include "proxy/object/bucket_flow.h"

void subject_charge_bucket(struct env *env, struct slice account, struct slice bucket)
{
    task_charge_subject(env, account_project_id(account), FLOW_SUBJECT_BUCKET, bucket);
}

void subject_set_account(struct http_request *rq, struct slice account)
{
    struct slice project = account_project_id(account);

    http_subject_set(rq,
                     (struct http_subject){.project = project.size ? arena_str(&rq->arena, project) : ""});
}

void subject_set_payer(struct http_request *rq, struct slice account)
{
    struct slice project = account_project_id(account);

    /* A large object can open its container once for each segment. */
    if (rq->state && !slice_equal(project, slice_str(http_subject_of(rq).payer)))
        http_subject_set(rq,
                         (struct http_subject){.payer = project.size ? arena_str(&rq->arena, project) : ""});
}
