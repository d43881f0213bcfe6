/* admin/health/health_requests.h - the failing probes and requests of all proxies, for the verdict of any node. */
#ifndef ADMIN_HEALTH_HEALTH_REQUESTS_H
#define ADMIN_HEALTH_HEALTH_REQUESTS_H

#include "base/error.h"

struct cloud;
struct rpc;
struct told_faults;

void health_requests_init(struct cloud *cloud, struct rpc *rpc);

/* Asks the nodes for their faults. A node that does not answer within a second adds nothing. NULL: no memory. */
WAITS struct told_faults *health_requests_gather(struct cloud *cloud);
void told_faults_free(struct told_faults *told); /* Accepts NULL. */

#endif
