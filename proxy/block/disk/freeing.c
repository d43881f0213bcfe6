/* proxy/block/disk/freeing.c - see freeing.h. */
#include "proxy/block/disk/freeing.h"

#include <assert.h>
#include <math.h>

#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/retained.h"
#include "storage/blob/blob_room.h"

enum {
    SCAN_BYTES_PER_S = 700 * 1000 * 1000, /* Of a disk's data, when each leaf of its map costs a seek. */
    ROOM_PART = 2,   /* Snapshots may keep this fraction of the room that a scan would leave, ... */
    TRIFLE_PART = 16 /* ... and always this fraction of the present room. */
};

/* Room that goes faster has left with a machine or a drive, and says nothing about writers. */
static const double WRITE_BYTES_PER_S_MAX = 10e9;

void disk_forecast_start(struct disk_forecast *forecast, const struct disk_usage *usage)
{
    double bytes = (double)(usage->needed_bytes + usage->changed_bytes + BLOCK_BYTES);

    *forecast = (struct disk_forecast){
        .policy = usage->policy, .scan_s = bytes / SCAN_BYTES_PER_S, .room = DISK_ROOM_UNKNOWN};
}

/* What was taken fades over the time of a scan, so a burst counts with its bytes and not with its rate. */
void disk_forecast_update(struct disk_forecast *forecast, int64_t now, uint64_t room)
{
    assert(forecast->scan_s > 0);
    if (room >= DISK_ROOM_UNKNOWN)
        return;
    if (forecast->room < DISK_ROOM_UNKNOWN) {
        double seconds = (double)(now - forecast->measured_at) / NS_PER_S;
        double taken = fmin((double)forecast->room - (double)room, seconds * WRITE_BYTES_PER_S_MAX);

        forecast->taken_bytes = fmax(0, forecast->taken_bytes + taken) / (1 + seconds / forecast->scan_s);
    }
    forecast->room = room;
    forecast->measured_at = now;
}

uint64_t disk_forecast_allowance(const struct disk_forecast *forecast, bool is_short)
{
    double room = (double)forecast->room, left = room - forecast->taken_bytes;

    if (!is_short && left > room / ROOM_PART)
        return UINT64_MAX;
    return (uint64_t)fmax(left / ROOM_PART, room / TRIFLE_PART) + DISK_PINNED_BYTES_MIN;
}

/* A cleaner that fails after each scan changes the head too, but has nothing new to scan and frees nothing. */
static bool has_advanced(const struct disk_freeing *freeing, const struct head *head)
{
    bool scans = retained_count_released(head, &head->usage) || head->usage.changed;

    return head->change != freeing->change && (scans || head->usage.garbage != freeing->garbage);
}

bool disk_follow_freeing(struct disk_service *s, struct disk_freeing *freeing)
{
    struct head head = {0};
    struct shard shard;

    if (disk_shard(s, &freeing->disk, &shard, NULL))
        return true;
    int rc = disk_head_read(s, &shard, disk_call_deadline(s), &head, NULL);
    disk_shard_drop(&shard);
    if (rc)
        return rc != -ENOENT;
    bool cleans = clean_wanted(s, &head, &head.usage, false);
    if (cleans && has_advanced(freeing, &head) && disk_measure_shortage(s, head.policy).bytes)
        blob_note_freeing(s->o.blobs, head.policy);
    freeing->change = head.change;
    freeing->garbage = head.usage.garbage;
    bool has_more = cleans || retained_count_released(&head, &head.usage);
    head_done(&head);
    return has_more;
}
