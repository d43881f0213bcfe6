/* cluster/readiness.h - whether clients should be sent to this process (docs/design/failover.md). */
#ifndef CLUSTER_READINESS_H
#define CLUSTER_READINESS_H

#include <stdbool.h>
#include <stdint.h>

struct cloud;
struct cloud_plan;

/* On a proxy with a barrier: keeps cloud->alone and cloud->behind up to date. */
int readiness_start(struct cloud *cloud);
bool readiness_current(const struct cloud *cloud); /* Has its barrier passed lately? */
bool readiness_ready(const struct cloud *cloud);
bool readiness_has_drives(const struct cloud_plan *plan, uint32_t node); /* Majorities are of such nodes. */

#endif
