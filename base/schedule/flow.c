/* base/schedule/flow.c - see base/schedule/flow.h. */
#include "base/schedule/flow.h"

#include <assert.h>

#include "base/hash.h"
#include "base/task_private.h"

enum { TRANSFER_SMALL_BYTES = FLOW_SMALL_BYTES + FLOW_SMALL_BYTES / 2 };

static const char *const class_names[FLOW_CLASSES] = {
    [FLOW_INTERACTIVE] = "interactive",       [FLOW_BULK] = "bulk",
    [FLOW_BACKGROUND] = "background",         [FLOW_REBUILD] = "rebuild",
    [FLOW_URGENT_REBUILD] = "urgent-rebuild",
};

static const char *const job_names[FLOW_JOBS] = {
    [FLOW_JOB_NONE] = "",
    [FLOW_JOB_REBUILD] = "rebuild",
    [FLOW_JOB_REBALANCE] = "rebalance",
    [FLOW_JOB_SCRUB] = "scrub",
    [FLOW_JOB_GARBAGE_COLLECTION] = "garbage-collection",
    [FLOW_JOB_COMPACTION] = "compaction",
    [FLOW_JOB_ROW_SYNC] = "row-sync",
    [FLOW_JOB_SHARDING] = "sharding",
    [FLOW_JOB_LIFECYCLE] = "lifecycle",
    [FLOW_JOB_REPLICATION] = "replication",
    [FLOW_JOB_POLICY_CHANGE] = "policy-change",
    [FLOW_JOB_VOLUME_CLEANING] = "volume-cleaning",
    [FLOW_JOB_VOLUME_COPY] = "volume-copy",
    [FLOW_JOB_IMPORT] = "import",
    [FLOW_JOB_BACKUP] = "backup",
    [FLOW_JOB_VERIFICATION] = "verification",
    [FLOW_JOB_RESTORE] = "restore",
};

struct flow task_flow(void)
{
    const struct task *self = task_self();

    return self ? self->flow : FLOW_SYSTEM;
}

struct flow task_set_flow(struct flow flow)
{
    struct task *self = task_self();

    assert(self && flow.flow_class < FLOW_CLASSES && flow.job < FLOW_JOBS);
    struct flow former = self->flow;
    self->flow = flow;
    return former;
}

struct flow task_set_class(enum flow_class flow_class)
{
    return task_set_job(task_flow().job, flow_class);
}

struct flow task_set_job(enum flow_job job, enum flow_class flow_class)
{
    struct flow flow = task_flow();

    flow.job = (uint8_t)job;
    flow.flow_class = (uint8_t)flow_class;
    flow.demoted = false;
    return task_set_flow(flow);
}

struct flow flow_of_request(struct flow flow, uint64_t bytes)
{
    if (flow.flow_class == FLOW_INTERACTIVE && bytes > FLOW_SMALL_BYTES)
        flow.flow_class = FLOW_BULK;
    return flow;
}

struct flow flow_of_transfer(struct flow flow, uint64_t bytes)
{
    if (flow.flow_class != FLOW_INTERACTIVE || bytes <= TRANSFER_SMALL_BYTES)
        return flow;
    flow.flow_class = FLOW_BULK;
    flow.demoted = flow.project != 0;
    return flow;
}

uint32_t flow_project_key(struct slice project_id)
{
    if (project_id.size == 0)
        return 0;
    uint32_t key = (uint32_t)XXH3_64bits(project_id.data, project_id.size);
    return key ? key : 1;
}

const char *flow_class_name(enum flow_class flow_class)
{
    assert(flow_class < FLOW_CLASSES);
    return class_names[flow_class];
}

const char *flow_job_name(enum flow_job job)
{
    assert(job < FLOW_JOBS);
    return job_names[job];
}
