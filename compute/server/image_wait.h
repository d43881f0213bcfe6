/* compute/server/image_wait.h - an image of a server waits until its root disk is restored. */
#ifndef COMPUTE_SERVER_IMAGE_WAIT_H
#define COMPUTE_SERVER_IMAGE_WAIT_H

/* The server's 'step' meanwhile. IMAGE_FILL then only checks the disk, so the host need not freeze the guest. */
enum { IMAGE_AWAITS_ROOT = 1 };

#endif
