/* proxy/block/backup/restore_room.c - see restore_room.h. */
#include "proxy/block/backup/restore_room.h"

#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/usage.h"

/* A restore leaves this fraction of the room that it found, or so many bytes if that is less. */
enum { LEFT_PART = 8, LEFT_BYTES_MAX = 1024 * 1024 * 1024 };

WAITS int restore_room_start(struct restore_room *room, struct disk_service *disks,
                             const struct disk_id *disk, int64_t deadline, struct error *err)
{
    struct disk_usage usage;
    int rc = disk_usage(disks, disk, deadline, &usage, err);

    if (rc)
        return rc;
    *room = (struct restore_room){
        .disks = disks, .policy = usage.policy, .at_start = disk_measure_room(disks, usage.policy)};
    return 0;
}

int restore_room_take(struct restore_room *room, uint64_t bytes, struct error *err)
{
    /* Room also vanishes in an outage, which is no reason to give up. */
    bool is_cause = room->written > room->at_start / 2;

    room->written += bytes;
    if (!is_cause)
        return 0;
    uint64_t left = disk_measure_room(room->disks, room->policy);
    if (left >= LEFT_BYTES_MAX || left >= room->at_start / LEFT_PART)
        return 0;
    disk_expect_room(room->disks);
    return error_set(err, -E_LIMIT,
                     "the drives have too little room for the restore; delete data or add drives");
}
