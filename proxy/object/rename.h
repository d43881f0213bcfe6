/* proxy/object/rename.h - the first half of a rename: an object's copy under another name in its container. */
#ifndef PROXY_OBJECT_RENAME_H
#define PROXY_OBJECT_RENAME_H

#include "proxy/object/object.h"

/* As a container's quota of bytes: no quota refuses a write, not even the account's. */
#define QUOTA_WAIVED (UINT64_MAX - 1)

struct object_rename {
    struct slice from, to;
    const struct object *source;      /* Read with ROW_FULL, and with its key if it needs one. */
    struct put_encryption encryption; /* ENCRYPTION_NONE: as the container says. */
    struct slice mark; /* The same in each attempt, to find an upload that an earlier one left. */
};

/* The copy has the source's ETag, parts, metadata, tags, ACL, class and expiry. That of a manifest or a symlink is one
 * too. No quota refuses the copy, because the caller deletes the source next. -E_CONDITION: the name is taken.
 * -E_STALE. */
WAITS int object_rename_copy(struct object_service *service, struct container *container,
                             const struct object_rename *rename, struct error *err);

/* -EDQUOT: so many more bytes would pass the quota of the container or its account. */
WAITS int container_check_room(struct object_service *service, struct container *container, uint64_t bytes,
                               int64_t deadline, struct error *err);

#endif
