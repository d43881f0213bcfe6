/* admin/health/health_reach.h - names the servers that a stopped node, a lost link or missing drives affect. */
#ifndef ADMIN_HEALTH_HEALTH_REACH_H
#define ADMIN_HEALTH_HEALTH_REACH_H

#include "admin/health/health_checks.h"

/* On a proxy that is ready. 'failures' is of health_requests_gather(), or NULL. */
json_t *health_reach_gather(struct cloud *cloud, const json_t *failures);
/* 'servers' is of health_reach_gather(), or NULL. */
void health_reach(const json_t *servers, health_finding_fn found, const void *arg);

#endif
