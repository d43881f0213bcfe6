/* storage/node/watchdog.h - takes a drive that hangs out of service, and back in when it answers again. */
#ifndef STORAGE_NODE_WATCHDOG_H
#define STORAGE_NODE_WATCHDOG_H

#include "storage/device/device.h"

#define DRIVE_HANGS "it hangs" /* Begins the failure of a drive that may still answer. */

/* Zeros to begin with. It counts ticks, not time, so that a paused process does not blame its drives. */
struct watchdog {
    int64_t oldest;         /* Start of the oldest system call at the last tick. */
    uint32_t stalled_ticks; /* For which that call has been the oldest. */
    uint32_t good_ticks;    /* Since the last stall, or the last change of state. */
    uint32_t hangs;         /* Recent ones: each doubles the time for which the drive must prove itself. */
};

/* Call every DEVICE_CHECK_MS, from a task that does no I/O itself. */
void watchdog_tick(struct watchdog *watchdog, struct device *device);

#endif
