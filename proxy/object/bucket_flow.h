/* proxy/object/bucket_flow.h - charges a background job's work to a bucket and its project. */
#ifndef PROXY_OBJECT_BUCKET_FLOW_H
#define PROXY_OBJECT_BUCKET_FLOW_H

#include "base/schedule/flow_usage.h"

/* Empty for an account of no project. */
static inline struct slice account_project_id(struct slice account)
{
    struct slice prefix = slice_cut(&account, '_');

    return slice_is(prefix, "AUTH") || slice_is(prefix, "SERVICE") ? account : SLICE_NONE;
}

/* Returns the task's former flow. */
static inline struct flow task_set_bucket(struct env *env, struct slice account, struct slice bucket)
{
    struct slice project = account_project_id(account);

    return task_set_flow(flow_for_subject(env, task_flow(), project, FLOW_SUBJECT_BUCKET, bucket));
}

#endif
