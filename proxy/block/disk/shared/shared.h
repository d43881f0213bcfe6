/* proxy/block/disk/shared/shared.h - a disk that several processes use at once, through its one writer.
 *
 * docs/design/shared-volumes.md has the protocol. */
#ifndef PROXY_BLOCK_DISK_SHARED_SHARED_H
#define PROXY_BLOCK_DISK_SHARED_SHARED_H

#include "proxy/block/disk/disk.h"

struct disk_user {
    bool read_only;
    /* Asked on the disk's loop before each epoch is used, and must not answer from a cache. -E_FENCED: it has lost the disk. */
    WAITS int (*admit)(void *ctx, struct error *err);
    void *ctx;
};

/* A handle for the calls under "Use" in disk.h, except disk_watch(). It keeps the size that it began with.
 * A write whose outcome stays unknown ends with -ECANCELED, and must get no answer. */
WAITS int disk_open_shared(struct disk_service *s, const struct disk_id *id, const struct disk_user *user,
                           int64_t deadline, struct disk **ret_disk, struct error *err);

/* Also answers on a second end of this process, which must outlive the service. */
void disk_service_serve(struct disk_service *s, struct rpc *seat);
/* While another process of this node runs, this one does not vouch that the node has let go of a disk. Accepts NULL. */
void disk_service_has_successor(struct disk_service *s, bool has);

#endif
