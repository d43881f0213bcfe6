/* cluster/drives/free_space.h - erases the free space of a file system that a removed drive has to itself.
 *
 * The free space is discarded, and then reserved for filler files, which writes no data. Their blocks are read from the block
 * device, and those that still hold something are overwritten through the file. So a thin or sparse device does not grow.
 * At the end the blocks that stayed free are read too, so success is seen and not assumed. */
#ifndef CLUSTER_DRIVES_FREE_SPACE_H
#define CLUSTER_DRIVES_FREE_SPACE_H

#include "base/env.h"

struct free_space_status {
    uint32_t percent;
    char kept[ERROR_TEXT_MAX]; /* At the end: why free space can still hold data; "": it holds none. */
};

/* For a drive whose only file is device.id. It can take days, and keeps 'status' current meanwhile.
 * After -ECANCELED or a crash, the next call goes on where this one was. */
WAITS int free_space_erase(struct env *env, const char *path, struct free_space_status *status,
                           struct error *err);

#endif
