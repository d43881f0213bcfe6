/* proxy/object/changes.h - the names in a container that may have changed since a bookmark (storage/row/row_changes.h). */
#ifndef PROXY_OBJECT_CHANGES_H
#define PROXY_OBJECT_CHANGES_H

#include "proxy/object/object.h"

enum {
    CHANGED_NAMES_MAX = 1024 * 1024, /* With more, or with more bytes of them, the changes are not known. */
    CHANGED_NAMES_BYTES = 64 * 1024 * 1024
};

/* All zero: any name may have changed. */
struct container_changes {
    bool known;
    struct slice *names; /* Sorted. */
    size_t count, room;
    struct arena arena;
};

/* In the arena. Empty after any failure. */
WAITS struct slice container_bookmark(struct object_service *service, const struct container *container,
                                      struct arena *arena);
WAITS void container_changes_read(struct object_service *service, const struct container *container,
                                  struct slice bookmark, struct container_changes *ret);
/* May a name in [from, to] have changed? An empty 'to' is no bound. */
bool container_changes_within(const struct container_changes *changes, struct slice from, struct slice to);
void container_changes_done(struct container_changes *changes);

#endif
