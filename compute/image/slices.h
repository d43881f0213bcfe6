/* compute/image/slices.h - a large image is unpacked in slices, so that an interruption costs only one.
 *
 * The target disk grows by a slice when those before are complete. Its size thus tells where to resume
 * (docs/formats/disk.md). */
#ifndef COMPUTE_IMAGE_SLICES_H
#define COMPUTE_IMAGE_SLICES_H

#include <stdint.h>

struct image_slices {
    uint64_t file_bytes, disk_bytes;
};

/* Of the slice that begins at 'from'. */
uint64_t image_slice_end(const struct image_slices *slices, uint64_t from);
/* Where to go on with a target of that size. */
uint64_t image_slice_unfinished(const struct image_slices *slices, uint64_t target_bytes);

#endif
