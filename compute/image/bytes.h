/* compute/image/bytes.h - an image's bytes as a virtual disk: written from front to end, then read through its snapshot.
 *
 * The snapshot has the disk's id. The disk is as long as the image, up to the next whole sector. What is zero is not stored. All as tasks. */
#ifndef COMPUTE_IMAGE_BYTES_H
#define COMPUTE_IMAGE_BYTES_H

#include "proxy/block/disk/disk.h"

enum {
    SINK_PIECE_BYTES = 2 * BUF_SIZE_MAX,         /* Written at once. */
    SINK_WRITES = 2,                             /* Pieces on their way to the devices, while the next one is filled. */
    SINK_BYTES = (SINK_WRITES + 1) * SINK_PIECE_BYTES,
    SOURCE_READ_BYTES = 1024 * 1024,
    IMAGE_CHECKSUM_MAX = 33, IMAGE_HASH_MAX = 129
};

struct image_sums {
    uint64_t size;
    char     checksum[IMAGE_CHECKSUM_MAX];       /* MD5, as Glance's 'checksum', */
    char     hash[IMAGE_HASH_MAX];               /* and SHA-512, in hexadecimal digits. */
};

/* --- Writing. --- */
struct image_sink;
/* 'size': bytes to come; 0 when that is not known. Nothing is stored yet. -ENOMEM. */
int image_sink_new(struct env *env, struct disk_service *disks, const struct disk_id *disk, uint16_t policy, uint64_t size,
                   struct image_sink **ret_sink);
/* Before the first byte: the disk that the sink makes gets a key. */
void      image_sink_encrypt(struct image_sink *sink);
/* Before the first byte: goes on with the disk of an earlier attempt, if there is one. The caller gives all bytes again, for the sums.
 * Only pieces that differ from the disk's are written. */
WAITS int image_sink_resume(struct image_sink *sink, struct error *err);
/* Where the next bytes go. Then 'n' of them were filled. */
WAITS int image_sink_room(struct image_sink *sink, uint8_t **ret_data, size_t *ret_capacity, struct error *err);
void      image_sink_filled(struct image_sink *sink, size_t n);
WAITS int image_sink_write(struct image_sink *sink, struct slice bytes, struct error *err);   /* Both in one. */
/* Before the first byte: the 'size' that image_sink_new() did not know. */
void      image_sink_expect(struct image_sink *sink, uint64_t size);
/* Adds zeros at a cost that does not grow with their number, so the sums may end up "". Not after image_sink_resume(). */
WAITS int image_sink_skip(struct image_sink *sink, uint64_t size, struct error *err);
/* The next bytes go to 'offset', which may lie before others. Offsets and sizes are then whole sectors, and the last offset is the size
 * that was expected. The sums may end up "". */
WAITS int image_sink_seek(struct image_sink *sink, uint64_t offset, struct error *err);
/* Everything is durable, and the snapshot made. */
WAITS int image_sink_end(struct image_sink *sink, struct image_sums *ret_sums, struct error *err);
/* Accepts NULL; returns NULL. The disk stays, also when it was never finished: it is the caller's to delete. */
WAITS struct image_sink *image_sink_free(struct image_sink *sink);

/* The sums of what a disk's snapshot has already. */
WAITS int image_sums_of(struct env *env, struct disk_service *disks, const struct disk_id *disk, uint64_t size, struct image_sums *ret_sums,
                        struct error *err);

/* --- Reading. Zero-initialise; close always. --- */
struct image_source {
    struct disk     *disk;
    struct disk_gather *gather;
    uint64_t         at, end;                    /* In the image. */
    uint64_t         read;                       /* So far was read; a multiple of DISK_SECTOR. */
    struct arena     arena;
    struct buf_part *part;
    uint32_t         count, next;
};
WAITS int  image_source_open(struct disk_service *disks, const struct disk_id *disk, uint64_t offset, uint64_t size, int64_t deadline,
                             struct image_source *ret_source, struct error *err);
/* The next bytes, borrowed until the next call; empty: the end. */
WAITS int  image_source_next(struct image_source *source, struct slice *ret_bytes, struct error *err);
WAITS void image_source_close(struct image_source *source);

#endif
