/* base/schedule/flow.h - whose work a task does, and how urgent the work is (docs/design/scheduling.md).
 *
 * A task inherits the flow of the task that spawns it. The flow follows visits, and RPC carries it to the handler and
 * back with the reply. Event loops, worker pools, drives and links order their queues by it. So a task that outlives
 * its spawner's request, or that works for many requests, must set a flow of its own. */
#ifndef BASE_SCHEDULE_FLOW_H
#define BASE_SCHEDULE_FLOW_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

/* The numbers of classes and jobs are in RPC frames: add only at the end. */
enum flow_class {
    FLOW_INTERACTIVE,    /* Small requests that a client waits for, and the control plane. */
    FLOW_BULK,           /* Large transfers, and work that writers will soon wait for. */
    FLOW_BACKGROUND,     /* Nobody waits for it. */
    FLOW_REBUILD,        /* Restores redundancy. */
    FLOW_URGENT_REBUILD, /* The same, where one more failure would lose data. */
    FLOW_CLASSES
};

enum flow_job {
    FLOW_JOB_NONE, /* A client's request, or the control plane. */
    FLOW_JOB_REBUILD,
    FLOW_JOB_REBALANCE,
    FLOW_JOB_SCRUB,
    FLOW_JOB_GARBAGE_COLLECTION,
    FLOW_JOB_COMPACTION,
    FLOW_JOB_ROW_SYNC,
    FLOW_JOB_SHARDING,
    FLOW_JOB_LIFECYCLE,
    FLOW_JOB_REPLICATION,
    FLOW_JOB_POLICY_CHANGE,
    FLOW_JOB_VOLUME_CLEANING,
    FLOW_JOB_VOLUME_COPY,
    FLOW_JOB_IMPORT,
    FLOW_JOB_BACKUP,
    FLOW_JOB_VERIFICATION,
    FLOW_JOB_RESTORE,
    FLOW_JOBS
};

enum { FLOW_SMALL_BYTES = 128 * 1024 }; /* The largest read or write of a client that is interactive. */

/* All zeros: the cloud's own interactive work. */
struct flow {
    uint64_t subject;   /* A hash that stands for the volume, bucket or image; 0: none. */
    uint32_t project;   /* flow_project_key(); 0: the cloud itself. */
    uint8_t flow_class; /* enum flow_class */
    uint8_t job;        /* enum flow_job */
    bool
        demoted; /* By flow_of_transfer(). Small requests wait for it, so it passes its project's other bulk work. */
};

#define FLOW_SYSTEM ((struct flow){0})

struct flow task_flow(void); /* FLOW_SYSTEM outside of tasks. */
/* The three setters return the task's former flow, for the caller to put back. */
struct flow task_set_flow(struct flow flow);
struct flow task_set_class(enum flow_class flow_class);
struct flow task_set_job(enum flow_job job, enum flow_class flow_class);

/* The flow for a client's request of 'bytes': a large request is not interactive. */
struct flow flow_of_request(struct flow flow, uint64_t bytes);
/* The same for one frame or drive operation, which may hold headers and several small requests. It keeps
 * unmarked transfers out of the interactive class. */
struct flow flow_of_transfer(struct flow flow, uint64_t bytes);

uint32_t flow_project_key(struct slice project_id); /* 0 only for an empty ID. */
const char *flow_class_name(enum flow_class flow_class);
const char *flow_job_name(enum flow_job job);

#endif
