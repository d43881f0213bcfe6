/* Images that another service makes of disks (struct cinder_images), as that service follows them. */
#ifndef COMPUTE_IMAGE_SAVING_H
#define COMPUTE_IMAGE_SAVING_H

#include "compute/image/glance.h"
#include "proto/image.pb-c.h"
#include "proxy/block/api/part_guard.h"

void glance_set_part_guard(struct glance *glance, struct part_guard guard);

/* Borrowed until the next wait. */
struct glance_saving {
    const char *owner, *status;
    /* The ID of the disk's snapshot that fill() takes, or uses if it is there. NULL: the image is not being saved. */
    const char *snapshot_id;
};
/* -ENOENT. */
int glance_saving_get(const struct glance *glance, const char *image_id, struct glance_saving *ret);

/* Do the project's quotas have room for an image of this size? -E_LIMIT. */
WAITS int glance_check_room(struct glance *glance, const char *project, int64_t bytes, struct error *err);
/* Adds a private image like 'saved', whose first copy names a filled disk and its snapshot. Can be repeated. -E_LIMIT. */
WAITS int glance_add_restored(struct glance *glance, const Rs__GlanceImage *saved, struct error *err);

#endif
