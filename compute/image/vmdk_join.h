/* compute/image/vmdk_join.h - makes one VMDK file of the sparse extents of a split disk, as they stream by.
 *
 * The input is the metadata of each extent, and then the grains of each. The output has one header, directory and run of
 * grain tables, and then the same grains. The bytes are anybody's. */
#ifndef COMPUTE_IMAGE_VMDK_JOIN_H
#define COMPUTE_IMAGE_VMDK_JOIN_H

#include "base/error.h"
#include "base/slice.h"

enum { VMDK_SECTOR = 512, VMDK_GRAIN_SECTORS = 128 };
#define VMDK_JOIN_SECTORS_MAX (UINT64_C(1) << 34) /* 8 TiB, the largest disk of VMware Workstation. */

struct vmdk_extent {
    uint64_t capacity, directory, metadata; /* In sectors. The grains follow the metadata. */
};
/* From the first sector of an extent's file. False: it is damaged, compressed or of an unusual layout. */
bool vmdk_extent_parse(struct slice header, uint64_t file_sectors, struct vmdk_extent *ret);

struct vmdk_stream {
    WAITS int (*read)(void *ctx, uint8_t *out, size_t size); /* All of it, or an error. */
    WAITS int (*write)(void *ctx, struct slice bytes);
    void *ctx;
};
/* Reads and writes all that precedes the grains, of which the caller then copies '*ret_grain_bytes'.
 * 'sizes' is "DISK FILE...", in sectors. -EILSEQ, with a sentence for the owner: the input is damaged. */
WAITS int vmdk_join(const struct vmdk_stream *stream, struct slice sizes, uint64_t *ret_grain_bytes,
                    struct error *err);

#endif
