/* Legacy versioning: overwritten objects are copied to an archive container, as "<length><name>/<timestamp>".
 *
 * X-Versions-Location (stack mode): DELETE brings the newest copy back.
 * X-History-Location (history mode): DELETE archives the object too, and adds a delete marker. */
#ifndef PROXY_SWIFT_ARCHIVE_H
#define PROXY_SWIFT_ARCHIVE_H

#include "proxy/swift/call.h"

struct archive_setting {
    struct slice container; /* Empty: none. Borrowed from the container. */
    bool history;
};
struct archive_setting archive_of(const struct container *container);
/* Sets changes->documents if the request's headers name or remove an archive. */
int archive_changes(struct call *c, struct config_changes *changes);

/* Both are for a caller who may write to `container`; the archive's own ACLs are not consulted.
 * With an archive, *ret_us becomes the new version's time, which sorts after the old one's. */
WAITS int archive_before_put(struct call *c, const struct container *container, struct slice name,
                             uint64_t *ret_us);
/* *ret_done: an older copy took the object's place, so there is nothing left to delete. */
WAITS int archive_before_delete(struct call *c, const struct container *container, struct slice name,
                                bool *ret_done);

#endif
