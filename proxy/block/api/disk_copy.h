/* proxy/block/api/disk_copy.h - copies of plain disks into encrypted ones, which cannot be clones. */
#ifndef PROXY_BLOCK_API_DISK_COPY_H
#define PROXY_BLOCK_API_DISK_COPY_H

#include "proxy/backup/volume/backup.h"
#include "proxy/block/api/cinder.h"

enum { DISK_COPY_PIECE_BYTES = 4 * 1024 * 1024 }; /* Stored positions count these. */

/* 0: it has. -ENOENT: it has not. */
WAITS int disk_has_snapshot(struct disk_service *disks, const struct disk_id *id,
                            const struct disk_id *snapshot, int64_t deadline, struct error *err);
/* As cinder_disk_take_image(), from any snapshot (reimage.c). */
WAITS int cinder_disk_take_snapshot(struct cinder *cinder, const char *disk_id, const struct disk_id *source,
                                    const struct disk_id *snapshot, const struct backup_watch *watch,
                                    int64_t deadline, struct error *err);
/* Makes an encrypted disk of this shape with the contents of the image's disk. No record changes. -EAGAIN: the time is
 * over, and the next call goes on. Once it has returned 0, later calls leave the disk alone. */
WAITS int cinder_disk_encrypt_image(struct cinder *cinder, const char *disk_id,
                                    const struct disk_shape *shape, const struct disk_id *image,
                                    int64_t deadline, struct error *err);
/* -ENOENT: the disk does not exist, or the function above has not finished it. */
WAITS int disk_check_copied(struct disk_service *disks, const char *disk_id, int64_t deadline,
                            struct error *err);

#endif
