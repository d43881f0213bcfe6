/* What volumes need of the share service, which is in a higher module (compute/share). */
#ifndef PROXY_BLOCK_API_SHARES_H
#define PROXY_BLOCK_API_SHARES_H

#include "proxy/block/api/cinder.h"

enum { SHARE_FROZEN_S = 30 /* Then the host thaws a share by itself. */ };

struct cinder_shares {
    struct rest *rest; /* Its quotas count for shares. */
    /* Freezes or thaws the file system. -ENOENT: no host has it mounted, or it was not frozen any more. */
    WAITS int (*freeze)(void *ctx, const char *id, bool thaw, struct error *err);
    WAITS void (*ensure_type)(void *ctx); /* Makes the default share type, which a new cloud lacks. */
    void *ctx;
};
void cinder_set_shares(struct cinder *cinder,
                       const struct cinder_shares *shares); /* Borrowed until a call with NULL. */

/* As cinder_find(), which finds no share. The caller has checked that the client is the share's host. */
WAITS int cinder_find_share(struct cinder *cinder, const char *id, struct nbd_export *ret, struct error *err);

/* Takes a snapshot of a share's disk while its file system is frozen. With 'ret_frozen', a share that cannot be
 * frozen gets a snapshot as after a crash. Without, that is an error. */
WAITS int cinder_share_snapshot(struct cinder *cinder, const char *id, const struct disk_id *snapshot,
                                bool *ret_frozen, struct error *err);

#endif
