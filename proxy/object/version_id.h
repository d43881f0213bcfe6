/* Where a version stands in a listing, and the two things that Swift does to versions and S3 does not.
 *
 * Swift gives an object that was written without versioning an ID when it is overwritten. And it can leave a name with
 * versions but no current one; here the head is then a hidden delete marker, which only S3 lists. */
#ifndef PROXY_OBJECT_VERSION_ID_H
#define PROXY_OBJECT_VERSION_ID_H

#include "proxy/object/object.h"

/* The content type of a hidden delete marker. */
#define HIDDEN_MARKER_TYPE "application/x-unlinked"

/* For version_range.after_version. Unlike "null", it keeps its place when the version is deleted or replaced. */
struct version_ref version_position(const Rs__ObjectMeta *meta);

bool version_is_hidden(const Rs__ObjectMeta *meta);

/* If the current object is the null version, it gets its position as its ID. -E_STALE. */
WAITS int object_name_null_version(struct object_service *service, struct container *container,
                                   struct slice name, int64_t deadline, struct error *err);

/* As object_delete_version(), but no older version becomes current. Without a version, no visible marker is added: a
 * current null version is deleted, and any other becomes noncurrent. */
WAITS int object_unlink(struct object_service *service, struct container *container, struct slice name,
                        const struct object_deletion *deletion, int64_t deadline, struct error *err);

/* Before a container is deleted: removes its hidden markers, if it has nothing else. S3 may have deleted what they hid. */
WAITS int container_drop_hidden_markers(struct object_service *service, struct container *container,
                                        int64_t deadline, struct error *err);

/* Puts a hidden marker in front of the head, if the condition holds. -ENOENT: the head has another ballot by now (delete.c). */
WAITS int object_hide(struct object_service *service, struct container *container, struct slice name,
                      struct ballot head, const struct object_condition *condition, int64_t deadline,
                      struct arena *arena, struct error *err);
/* As object_delete_version(), but -E_CONDITION if the version is the current one. */
WAITS int object_delete_noncurrent(struct object_service *service, struct container *container,
                                   struct slice name, const struct object_deletion *deletion,
                                   int64_t deadline, struct arena *arena, struct object_deleted *ret_deleted,
                                   struct error *err);

#endif
