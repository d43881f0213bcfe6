/* cluster/file_system.h - tells which drives share a file system, and whether a drive's is mounted; compares and removes paths. */
#ifndef CLUSTER_FILE_SYSTEM_H
#define CLUSTER_FILE_SYSTEM_H

#include "base/env.h"

/* The same for all paths on one file system of one running kernel, whichever process asks. 0: unknown. */
WAITS uint64_t file_system_id(struct env *env, const char *path);
/* Do both paths lead to one file? This function and the next one block the thread. */
bool file_system_same_path(const char *a, const char *b);
/* Removes a directory with all below it, and follows no link. -1 and errno after a failure. */
int file_system_remove_tree(const char *path);

/* Begins the reason of a drive that may only need mounting. Health looks for it, also in other nodes'. */
#define DRIVE_NOT_MOUNTED "it is not mounted"

enum mount_state {
    MOUNT_UNKNOWN, /* A plain directory, or nothing. */
    MOUNT_PRESENT, /* A file system is mounted at the path. */
    MOUNT_AWAITED  /* /etc/fstab lists one at or above the path that is not mounted. */
};
enum mount_state file_system_mount_blocking(const char *path);
WAITS int file_system_mount(struct env *env, const char *path, enum mount_state *ret_state);

#endif
