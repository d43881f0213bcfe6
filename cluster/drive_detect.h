/* cluster/drive_detect.h - tells SSDs from hard disks by what the kernel reports. */
#ifndef CLUSTER_DRIVE_DETECT_H
#define CLUSTER_DRIVE_DETECT_H

#include <sys/types.h>

#include "base/env.h"

/* "ssd", "hdd", or "" if the path's file system is not on physical disks. The strings are static. */
WAITS const char *drive_detect(struct env *env, const char *path);
/* The same of a block device, by its directory in sysfs. */
const char *drive_detect_blocking(const char *directory);
/* Is there dm-crypt at or below that block device? */
bool drive_is_encrypted_blocking(const char *directory);
/* The block device of the file system with this path; 0: it has none. Blocks. */
dev_t drive_block_device(const char *path);

#endif
