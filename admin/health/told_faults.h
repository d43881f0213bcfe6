/* admin/health/told_faults.h - the faults that only a node itself can see, and tells the others for their verdicts:
 * failing probes and requests, stalled jobs (base/progress.h), paths that drop large packets (path_monitor.h), and
 * what needs a person (base/attention.h). */
#ifndef ADMIN_HEALTH_TOLD_FAULTS_H
#define ADMIN_HEALTH_TOLD_FAULTS_H

#include "admin/health/path_monitor.h"
#include "base/rpc.h"
#include "proto/health.pb-c.h"

struct judging;

enum {
    TOLD_PATHS_MAX = 64,
    TOLD_ACTIONS_MAX = 64
}; /* Of all nodes together. Further ones show as these end. */

struct told_action {
    uint32_t node;
    char id[192], cause[512], fix[256];
};

/* As ProxyFailure of proto/health.proto. */
struct told_failure {
    struct told_failure *next;
    uint32_t node, seconds, requests;
    const char *subject, *cause;
};

struct told_job {
    struct told_job *next;
    uint32_t node, seconds;
    const char *job, *subject, *error;
    int code;
    const char *action, *account, *container; /* Of a split or merge; else empty. */
};

struct told_faults {
    struct arena arena; /* Holds the two lists. */
    struct told_failure *failures;
    struct told_job *jobs;
    uint32_t path_count, action_count;
    struct broken_path paths[TOLD_PATHS_MAX];
    struct told_action actions[TOLD_ACTIONS_MAX];
};

/* health_jobs.c */
int health_tell_jobs(const struct rpc_request *request, struct arena *arena, Rs__ProxyFailuresReply *reply);
void health_take_jobs(struct told_faults *told, uint32_t node, const Rs__ProxyFailuresReply *reply);
void health_check_jobs(const struct judging *j);

/* health_paths.c */
int health_tell_paths(const struct cloud *cloud, struct arena *arena, Rs__ProxyFailuresReply *reply);
void health_take_paths(struct told_faults *told, uint32_t node, const Rs__ProxyFailuresReply *reply);
/* Also before the node is operable, since such a path can keep it from starting. */
void health_check_paths(const struct judging *j);

/* health_actions.c. 'roles' are the asker's. */
int health_tell_actions(uint32_t roles, int64_t now_s, struct arena *arena, Rs__ProxyFailuresReply *reply);
void health_take_actions(struct told_faults *told, uint32_t node, const Rs__ProxyFailuresReply *reply);
void health_check_actions(const struct judging *j);

#endif
