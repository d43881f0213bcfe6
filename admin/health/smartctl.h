/* admin/health/smartctl.h - runs smartctl on a disk, without holding up a loop or a worker. */
#ifndef ADMIN_HEALTH_SMARTCTL_H
#define ADMIN_HEALTH_SMARTCTL_H

#include <jansson.h>
#include <limits.h>
#include <sys/types.h>

#include "admin/health/smart.h"
#include "base/env.h"

enum { SMARTCTL_STUCK_MAX = 16, SMARTCTL_TYPE_MAX = 32 };

/* How smartctl reaches a disk: "/dev/sdc" and "sat", or "/dev/bus/0" and "megaraid,4". */
struct smart_address {
    char device[DISK_TEXT_MAX], type[SMARTCTL_TYPE_MAX];
};

struct smartctl {
    struct env *env;
    int64_t timeout_s; /* Of one run. */
    /* Runs that were killed and have not ended, because the kernel still waits for their disk. Zeros: none. */
    struct stuck_run {
        pid_t pid;
        struct smart_address disk;
    } stuck[SMARTCTL_STUCK_MAX];
};

/* Looks in PATH, and then in /usr/sbin. Blocks. */
bool smartctl_find(char ret_path[PATH_MAX]);
/* Leaves a sleeping disk asleep. -ENOENT: smartctl is missing; -ETIMEDOUT: it was killed; -EBUSY: an earlier run on
 * this disk is stuck, or too many are; -E_LIMIT: it wrote too much. */
WAITS int smartctl_read(struct smartctl *smartctl, const struct smart_address *disk,
                        struct smart_reading *ret);
/* The disks that smartctl finds by itself: an array of {"name", "type"}, which is the caller's. It is NULL if the output
 * has none. Fails as smartctl_read(). */
WAITS int smartctl_scan(struct smartctl *smartctl, json_t **ret_disks);

#endif
