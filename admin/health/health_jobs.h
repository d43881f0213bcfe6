/* admin/health/health_jobs.h - the stalled jobs of all nodes (base/progress.h). health_requests.c carries them. */
#ifndef ADMIN_HEALTH_HEALTH_JOBS_H
#define ADMIN_HEALTH_HEALTH_JOBS_H

#include <jansson.h>

#include "base/rpc.h"
#include "proto/health.pb-c.h"

struct judging;

/* Adds this node's stalled jobs to the reply. */
int health_tell_jobs(const struct rpc_request *request, struct arena *arena, Rs__ProxyFailuresReply *reply);
/* Appends {"node", "job", "subject", "error", "seconds"} for each job of a node's reply. */
void health_take_jobs(json_t *list, uint32_t node, const Rs__ProxyFailuresReply *reply);
void health_check_jobs(const struct judging *j);

#endif
