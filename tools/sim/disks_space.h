/* tools/sim/disks_space.h - whether the drives hold no more of virtual disks than their users can read.
 *
 * What is needed is counted from the maps and what is stored from the drives' indexes, so the cleaner's own
 * accounts play no part. */
#ifndef TOOLS_SIM_DISKS_SPACE_H
#define TOOLS_SIM_DISKS_SPACE_H

#include "proxy/block/disk/disk.h"
#include "tools/sim/scenario.h"

struct space_user {
    struct disk_id disk, snapshot;
    bool is_snapshot;
    bool deleted; /* Its maps count while clones keep them, but not its blocks. */
};

/* Blocks that are stored beyond that percentage of the needed ones and the constant; negative: it can't be told
 * now. */
WAITS int disks_space_excess(struct run *run, struct life *life, const struct space_user *users,
                             uint32_t count, uint32_t percent);
/* As the proxy does that looks after closed disks. */
WAITS int disks_space_maintain(struct run *run, struct life *life, const struct disk_id *id);

#endif
