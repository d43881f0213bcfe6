/* compute/image/qcow2.h - writes a disk as a qcow2 image (version 3, uncompressed, no backing file).
 *
 * qemu-img needs a file that it can extend. This writes the image front to back into an image sink. */
#ifndef COMPUTE_IMAGE_QCOW2_H
#define COMPUTE_IMAGE_QCOW2_H

#include "compute/image/bytes.h"

/* 'disk' must not change meanwhile. Holes take no space. -E_LIMIT: the image would exceed 'size_max' bytes. */
WAITS int qcow2_write(struct disk *disk, struct image_sink *sink, uint64_t size_max, struct error *err);

#endif
