/* compute/image/locate.h - finds the disk in an image: in the file itself, or in an OVA archive.
 *
 * The bytes are anybody's. Errors are those of inspect.h, with a sentence for the image's owner, or the reader's. */
#ifndef COMPUTE_IMAGE_LOCATE_H
#define COMPUTE_IMAGE_LOCATE_H

#include "compute/image/inspect.h"

#define GLANCE_SIZE_MAX (UINT64_C(1) << 40) /* Bytes of an image: Glance's default. */

/* A range of an image's bytes. */
struct image_file {
    WAITS int (*read)(void *ctx, uint64_t offset, uint8_t *out, size_t size, struct error *err);
    void *ctx;
    uint64_t offset, size;
};

struct image_disk {
    uint64_t offset, length; /* Of the disk's file in the image. */
    struct image_inside inside;
    const char *foreign; /* What image_foreign_format() says of that file. */
    bool dirty; /* A qcow2 file that was not closed. Its refcounts lag behind, which loses no data. */
    bool uefi;  /* An OVA says that it boots by UEFI. */
};

/* The formats are as Glance calls them. In an OVA the disk's own header counts, not 'disk_format'. */
WAITS int image_locate(const struct image_file *file, const char *disk_format, const char *container_format,
                       struct image_disk *ret_disk, struct error *err);

/* By the first bytes of a file. */
const char *image_format_by_mark(struct slice head); /* NULL: they announce none. */
/* The name of a compression, an archive or a disk format that is not read here; NULL: none of these. */
const char *image_foreign_format(struct slice head);
bool image_is_tar(struct slice head);
bool image_is_compressed(struct slice head);

enum { OVA_MEMBERS_MAX = 2048 };
/* Calls each() for the files of an OVA, of which only the headers are read. */
WAITS int ova_list(const struct image_file *file,
                   void (*each)(void *ctx, const char *name, const struct image_file *member), void *ctx,
                   struct error *err);
/* An href is a URL, but some writers do not escape it. */
bool ova_names_member(const char *href, const char *name);

/* --- For the readers of each format. --- */

/* 'offset' is in the range. -E_SYNTAX: the range ends before. */
WAITS int image_file_read(const struct image_file *file, uint64_t offset, uint8_t *out, size_t size,
                          struct error *err);
WAITS int vhdx_inspect(const struct image_file *file, struct image_inside *ret, struct error *err);
/* Where the block allocation table is, and the size of a block. */
WAITS int vhdx_find_table(const struct image_file *file, uint64_t *ret_offset, uint64_t *ret_block_bytes,
                          struct error *err);
/* Narrows '*ret_disk_file' to the archive's one disk. */
WAITS int ova_find_disk(const struct image_file *file, struct image_file *ret_disk_file, bool *ret_uefi,
                        struct error *err);

#endif
