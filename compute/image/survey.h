/* compute/image/survey.h - which parts of the disk in an image may hold data.
 *
 * qemu-img takes time for each GiB of an empty VHDX, VMDK or preallocated qcow2, so it is given only those parts.
 * The tables are anybody's. Whatever is in doubt counts as data, and qemu-img judges it. */
#ifndef COMPUTE_IMAGE_SURVEY_H
#define COMPUTE_IMAGE_SURVEY_H

#include "compute/image/locate.h"

enum { SURVEY_UNITS_MAX = 65536 };
#define SURVEY_UNIT_BYTES (UINT64_C(1) << 30)

struct survey {
    bool empty[SURVEY_UNITS_MAX]; /* All false before a survey. */
};

struct survey_source {
    struct image_file file; /* The disk's. */
    /* True: the range, which is in the image as that of read(), is known to be zeros. Takes 'file.ctx'. */
    WAITS bool (*is_hole)(void *ctx, uint64_t offset, uint64_t size);
};

WAITS void survey_make(const struct survey_source *source, const struct image_inside *disk,
                       struct survey *survey);
/* The first part of the range up to 'end' that may hold data. Moves '*offset' there, and returns the part's end. */
uint64_t survey_next(const struct survey *survey, uint64_t *offset, uint64_t end);

#endif
