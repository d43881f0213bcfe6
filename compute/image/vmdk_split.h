/* compute/image/vmdk_split.h - reads a disk out of the sparse extents of a split VMDK, as their files stream by.
 *
 * The work follows the extents' tables and grains, not the size of the disk. The bytes are anybody's. */
#ifndef COMPUTE_IMAGE_VMDK_SPLIT_H
#define COMPUTE_IMAGE_VMDK_SPLIT_H

#include "base/error.h"
#include "base/slice.h"

enum {
    VMDK_SECTOR = 512,
    VMDK_GRAIN_SECTORS = 128,
    VMDK_TABLE_ENTRIES = 512,
    VMDK_HEADER_BYTES = 72 /* The fields that matter here. */
};

struct vmdk_extent {
    uint64_t capacity, directory, metadata; /* In sectors. The grains follow the metadata. */
};
/* From the start of an extent's file. False: it is damaged, compressed or of an unusual layout. */
bool vmdk_extent_parse(struct slice header, uint64_t file_sectors, struct vmdk_extent *ret);

struct vmdk_stream {
    WAITS int (*read)(void *ctx, uint8_t *out, uint64_t size); /* All of it, or an error. NULL drops it. */
    WAITS int (*write)(void *ctx, uint64_t offset, struct slice bytes); /* No byte is written twice. */
    void *ctx;
};
/* 'capacity' is the disk's, and 'sizes' has a word "SIZE" or "SIZE*COUNT" for the files, all in sectors.
 * -EILSEQ, with a sentence for the owner: the input is damaged. -E_OVERLOAD: other huge extents are being read. */
WAITS int vmdk_split_read(const struct vmdk_stream *stream, uint64_t capacity, struct slice sizes,
                          struct error *err);

#endif
