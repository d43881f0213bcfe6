/* The images that last only as long as a machine import. They get no checksums after their upload. */
#ifndef COMPUTE_IMAGE_IMPORT_TAG_H
#define COMPUTE_IMAGE_IMPORT_TAG_H

#include "compute/image/decode.h"
#include "proto/image.pb-c.h"

static inline bool image_has_import_tag(const Rs__GlanceImage *image)
{
    for (size_t i = 0; i < image->n_tags; i++)
        if (slice_starts(slice_str(image->tags[i]), SLICE(DECODE_TAG_PREFIX)))
            return true;
    return false;
}

/* Without the tag, the holes of a sparse upload would be hashed. */
static inline bool image_needs_import_tag(const Rs__GlanceImage *image)
{
    return image_has_import_tag(image) && !image->checksum[0] && strcmp(image->status, "queued") != 0;
}

#endif
