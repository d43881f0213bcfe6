/* cluster/readiness.h - whether clients should be sent to this process (docs/design/failover.md). */
#ifndef CLUSTER_READINESS_H
#define CLUSTER_READINESS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct cloud;
struct cloud_plan;

struct readiness {
    atomic_bool alone;  /* The proxy is sidelined, or reaches neither the store nor most storage nodes. */
    atomic_bool behind; /* It does not reach the store, while others do. */
    bool learned;       /* The other nodes were asked for the revision of the credentials. */
    int64_t outage;     /* When the store last seemed down for all. */
};

/* On a proxy that shares its control store: makes its barrier, and keeps struct readiness up to date. */
WAITS int readiness_start(struct cloud *cloud);
bool readiness_current(const struct cloud *cloud); /* Has its barrier passed lately? */
bool readiness_ready(const struct cloud *cloud);
bool readiness_has_drives(const struct cloud_plan *plan, uint32_t node); /* Majorities are of such nodes. */

#endif
