/* Volume snapshots for other services. Every call can be repeated. */
#ifndef PROXY_BLOCK_API_SNAPSHOTS_H
#define PROXY_BLOCK_API_SNAPSHOTS_H

#include "proxy/block/api/cinder.h"

struct cinder_snapshot_want {
    const char *id, *project, *user, *name, *description, *trace, *volume_id;
};
/* If the volume's disk has a snapshot of this ID already (disk_snapshot()), that becomes the contents.
 * -EAGAIN: the volume is busy. -ENOENT: it is gone. -E_LIMIT: quota. */
WAITS int cinder_snapshot_begin(struct cinder *cinder, const struct cinder_snapshot_want *want,
                                struct error *err);
/* Starts the deletion. -ENOENT: the project has no such snapshot. -EINVAL: it is busy. */
WAITS int cinder_snapshot_drop(struct cinder *cinder, const char *project, const char *id, struct error *err);

#endif
