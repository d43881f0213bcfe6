/* admin/health/disk_maintenance.h - one proxy cleans the virtual disks that nobody has open, and sums up the
 * space of all disks. */
#ifndef ADMIN_HEALTH_DISK_MAINTENANCE_H
#define ADMIN_HEALTH_DISK_MAINTENANCE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "admin/health/outage_room.h"
#include "base/error.h"
#include "base/task.h"

struct cloud;

/* Before copies or parity; see struct disk_usage. */
struct disk_totals {
    bool known; /* A pass over all disks has ended. */
    uint64_t needed_bytes, snapshot_bytes, reclaimable_bytes;
    struct outage_room outage;
};

/* On a proxy, once it has its disk service. */
int disk_maintenance_start(struct cloud *cloud);
WAITS void disk_maintenance_stop(struct cloud *cloud);

/* On any node. */
WAITS int disk_maintenance_totals(struct cloud *cloud, struct disk_totals *ret_totals, struct error *err);
/* The call between nodes that answers it. */
int disk_maintenance_report(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);

#endif
