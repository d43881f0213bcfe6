/* proxy/block/disk/freeing.h - the time between giving up a snapshot's data and the return of its space.
 *
 * The cleaner has to scan the disk's map first, which can take hours on hard disks. So the data is given up ahead of
 * need, and writers that run out of room all the same wait for as long as the cleaner advances. */
#ifndef PROXY_BLOCK_DISK_FREEING_H
#define PROXY_BLOCK_DISK_FREEING_H

#include "proxy/block/disk/usage.h"

/* How much room writers would take during a scan of one disk, judged by the recent past. */
struct disk_forecast {
    uint16_t policy;
    double scan_s; /* 0: not started. */
    double taken_bytes;
    uint64_t room;
    int64_t measured_at;
};
void disk_forecast_start(struct disk_forecast *forecast, const struct disk_usage *usage);
/* 'room' is from disk_measure_room(). */
void disk_forecast_update(struct disk_forecast *forecast, int64_t now, uint64_t room);
/* The bytes that expendable snapshots may keep. UINT64_MAX: any amount. 'is_short': see disk_measure_shortage(). */
uint64_t disk_forecast_allowance(const struct disk_forecast *forecast, bool is_short);

struct disk_freeing {
    struct disk_id disk;
    uint64_t change, garbage; /* Of its head at the last look. Begin with 0. */
};
/* Prolongs the wait of this process's writers to the disk's drives if its cleaner, in any process, has advanced since
 * the last call. False: the disk has no more space to return. */
WAITS bool disk_follow_freeing(struct disk_service *s, struct disk_freeing *freeing);

#endif
