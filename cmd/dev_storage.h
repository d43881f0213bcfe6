/* cmd/dev_storage.h - the drives and policies of `ringstack dev`: those that it has, and what its options add. */
#ifndef CMD_DEV_STORAGE_H
#define CMD_DEV_STORAGE_H

#include "base/cli.h"
#include "cluster/cloud_private.h"

struct dev_storage {
    uint64_t drives;        /* 0: not given. */
    const char *policy;     /* NULL: not given. */
    struct cli_list mounts; /* Paths of drives. */
    struct cli_list classes;
    struct cli_list drive_classes;
};

/* Puts drives, policies and storage classes into the plan, and records them before any ring is made.
 * Options that the cloud cannot start with set its exit status to 2, and record nothing. */
WAITS int dev_storage_settle(struct cloud *cloud, const struct dev_storage *options, struct error *err);
/* The banner's lines about the default policy, and drives that share a disk. */
void dev_storage_announce(const struct cloud *cloud);

#endif
