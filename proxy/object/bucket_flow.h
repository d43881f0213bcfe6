/* proxy/object/bucket_flow.h - charges a background job's work to a bucket and its project. */
#ifndef PROXY_OBJECT_BUCKET_FLOW_H
#define PROXY_OBJECT_BUCKET_FLOW_H

#include <string.h>

#include "base/flow_usage.h"

/* An account's name is a prefix such as "AUTH_", and then the project's ID. Returns the task's former flow. */
static inline struct flow task_set_bucket(struct env *env, struct slice account, struct slice bucket)
{
    const uint8_t *mark = account.size ? memchr(account.data, '_', account.size) : NULL;
    struct slice project = mark ? slice_from(account, (size_t)(mark - account.data) + 1) : account;

    return task_set_flow(flow_for_subject(env, task_flow(), project, FLOW_SUBJECT_BUCKET, bucket));
}

#endif
