/* proxy/backup/volume/restore_room.h - ends a restore that does not fit, before it takes the room of other writers. */
#ifndef PROXY_BACKUP_VOLUME_RESTORE_ROOM_H
#define PROXY_BACKUP_VOLUME_RESTORE_ROOM_H

#include "proxy/block/disk/disk.h"

#define RESTORE_NO_ROOM "the drives have too little room for the restore; delete data or add drives"

struct restore_room {
    struct disk_service *disks;
    uint16_t policy;
    uint64_t at_start, written; /* Bytes. */
};

WAITS int restore_room_start(struct restore_room *room, struct disk_service *disks,
                             const struct disk_id *disk, int64_t deadline, struct error *err);
/* Before each write. -E_LIMIT: the restore must end, and another attempt would fill the drives again. */
WAITS int restore_room_take(struct restore_room *room, uint64_t bytes, struct error *err);

#endif
