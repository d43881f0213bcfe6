/* base/schedule/flow_usage.h - counts what each project, subject, job and class uses of drives and links.
 *
 * Each loop counts in its own env->usage, so 'env' must be that of the calling loop. base/schedule/flow_report.h reads the
 * counts. */
#ifndef BASE_SCHEDULE_FLOW_USAGE_H
#define BASE_SCHEDULE_FLOW_USAGE_H

#include "base/env.h"
#include "base/schedule/flow.h"

enum flow_resource { FLOW_DRIVE_READ, FLOW_DRIVE_WRITE, FLOW_LINK, FLOW_RESOURCES };

/* The kind is in the low bits of a subject, which travels between nodes: add only at the end. */
enum flow_subject_kind {
    FLOW_SUBJECT_NONE,
    FLOW_SUBJECT_VOLUME, /* Named by the ID of its disk. Also a server's own disk. */
    FLOW_SUBJECT_BUCKET, /* Named by its name. Also a Swift container. */
    FLOW_SUBJECT_IMAGE,  /* Named by its ID. */
    FLOW_SUBJECT_KINDS
};

/* Counts one operation that waited 'waited_ns' in the resource's queue. A link's bytes count at the sender. */
void flow_usage_add(struct env *env, enum flow_resource resource, struct flow flow, uint64_t bytes,
                    int64_t waited_ns);

/* Returns 'flow' with this project and no subject. The loop remembers the project's ID for reports. */
struct flow flow_for_project(struct env *env, struct flow flow, struct slice project_id);
/* Returns 'flow' with this subject and the project that owns the subject. The loop remembers both for reports. */
struct flow flow_for_subject(struct env *env, struct flow flow, struct slice project_id,
                             enum flow_subject_kind kind, struct slice name);
/* That subject's key alone. 'project' is the flow_project_key() of its owner. */
uint64_t flow_subject_key(uint32_t project, enum flow_subject_kind kind, struct slice name);

/* --- For the task of a client's request. Its class and job stay. --- */

void task_charge_project(struct slice project_id); /* The requester's; empty: not known. */
/* The requester's project goes on paying. The subject's owner pays for a request without a project. */
void task_charge_subject(struct env *env, struct slice owner_id, enum flow_subject_kind kind,
                         struct slice name);
void task_charge_volume(struct env *env, const char *owner_id,
                        const char *disk_id); /* Its owner always pays. */
void task_charge_like(struct flow flow);      /* Takes the project and the subject of 'flow'. */

/* Counts a group commit for each of its requests.
 *
 * The drive's queue counts the whole write for the committing task's flow. That is the most urgent request's, so a
 * database would otherwise be shown with the bytes of its noisy neighbour.
 * Call it for each request, right after the write that was counted for 'payer'. The request's project, subject and
 * job then have one write of 'bytes'. The counts of classes stay those of the drive. */
void flow_share_write(struct env *env, struct flow payer, struct flow request, uint64_t bytes, bool is_first);

#endif
