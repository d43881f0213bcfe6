/* Making and checking symbolic links (proxy/object/symlink.h). */
#ifndef PROXY_SWIFT_SYMLINK_H
#define PROXY_SWIFT_SYMLINK_H

#include "proxy/swift/put.h"

/* "/v1/account/container/object", percent-encoded. `account` is that of the link itself. */
struct slice symlink_path(struct arena *arena, const struct symlink *link, struct slice account);
/* Replaces the names of a link by those of its target. */
int symlink_resolve(struct call *c, const struct symlink *link, struct object_path *path);
/* 409 unless the object has the ETag that a static link wants. */
int symlink_check_etag(struct call *c, struct slice wanted, const Rs__ObjectMeta *meta);
/* Gives `to` the link headers of `from`, in place of its own. */
int symlink_carry(struct arena *arena, const Rs__ObjectMeta *from, Rs__ObjectMeta *to);
/* The same for a copy, which is checked as a new link is. */
WAITS int symlink_copy(struct upload *upload, const Rs__ObjectMeta *from);
/* Makes an upload a link, as the request's X-Symlink-Target* headers say. */
WAITS int symlink_prepare(struct upload *upload);

#endif
