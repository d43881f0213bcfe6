/* proxy/backup/volume/restore_room.c - see restore_room.h. */
#include "proxy/backup/volume/restore_room.h"

#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/usage.h"

/* A restore leaves this fraction of the room that it found, or so many bytes if that is less. */
enum { LEFT_PART = 8, LEFT_BYTES_MAX = 1024 * 1024 * 1024 };
enum {
    CAUSE_PART = 16,    /* A restore that has taken less of that room is not to blame for a shortage. */
    GARBAGE_WAIT_S = 15 /* For the space of what was just deleted. */
};

WAITS int restore_room_start(struct restore_room *room, struct disk_service *disks,
                             const struct disk_id *disk, int64_t deadline, struct error *err)
{
    struct disk_usage usage;
    int rc = disk_usage(disks, disk, deadline, &usage, err);

    if (rc)
        return rc;
    *room = (struct restore_room){.disks = disks, .policy = usage.policy};
    return 0;
}

static bool lacks_room(const struct restore_room *room)
{
    if (room->written <= room->at_start / CAUSE_PART)
        return false;
    uint64_t left = disk_measure_room(room->disks, room->policy);

    /* Room also vanishes in an outage, so a drive must really be nearly full. */
    return left < LEFT_BYTES_MAX && left < room->at_start / LEFT_PART &&
           disk_measure_shortage(room->disks, room->policy).urgent;
}

WAITS int restore_room_take(struct restore_room *room, uint64_t bytes, struct error *err)
{
    if (room->at_start == 0 || room->at_start >= DISK_ROOM_UNKNOWN)
        room->at_start = disk_measure_room(room->disks, room->policy);
    for (int waited_s = 0; lacks_room(room); waited_s++) {
        disk_expect_room(room->disks);
        if (waited_s == GARBAGE_WAIT_S)
            return error_set(err, -E_LIMIT, RESTORE_NO_ROOM);
        if (task_sleep(NS_PER_S) != 0)
            return -ECANCELED;
    }
    room->written += bytes;
    return 0;
}
