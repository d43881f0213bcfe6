/* cluster/drives/drive_poll.h - a fresh look at the drives that this node takes to be out of service.
 *
 * The failure detector polls once a second, so a drive that has just started or returned still counts as out. Requests can
 * live with that. A report that calls data unreadable, or a plan that gives drives up, cannot. */
#ifndef CLUSTER_DRIVES_DRIVE_POLL_H
#define CLUSTER_DRIVES_DRIVE_POLL_H

#include <stdint.h>

#include "base/task.h"

struct cloud;

enum { DRIVE_POLL_MS = 2000 };

/* Asks all such drives of other nodes at once, and counts those in service that say so within 'wait_ms'. From any loop. */
WAITS void drive_poll_absent(struct cloud *cloud, int64_t wait_ms);

#endif
