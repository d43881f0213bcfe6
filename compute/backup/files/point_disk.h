/* One disk of a recovery point, to read anywhere without restoring it. One task at a time. */
#ifndef COMPUTE_BACKUP_FILES_POINT_DISK_H
#define COMPUTE_BACKUP_FILES_POINT_DISK_H

#include "compute/backup/private.h"

struct point_disk {
    uint64_t size;
    struct disk *snapshot;               /* Of a snapshot or an image, */
    struct cinder_backup_reader *backup; /* or this. */
};

WAITS int point_disk_open(struct recovery *recovery, const Rs__RecoveryPart *part, struct point_disk *ret,
                          struct error *err);
/* The range is within the disk, and in whole sectors. */
WAITS int point_disk_read(struct point_disk *disk, uint64_t offset, uint32_t size, uint8_t *to,
                          struct error *err);
WAITS void point_disk_close(struct point_disk *disk); /* Also one that is zeroed, or did not open. */

#endif
