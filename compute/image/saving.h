/* Images that another service makes of disks (struct cinder_images), as that service follows them. */
#ifndef COMPUTE_IMAGE_SAVING_H
#define COMPUTE_IMAGE_SAVING_H

#include "compute/image/glance.h"

/* Borrowed until the next wait. */
struct glance_saving {
    const char *owner, *status;
    /* The ID of the disk's snapshot that fill() takes, or uses if it is there. NULL: the image is not being saved. */
    const char *snapshot_id;
};
/* -ENOENT. */
int glance_saving_get(const struct glance *glance, const char *image_id, struct glance_saving *ret);

#endif
