/* ring/rooms.c - see rooms.h. */
#include "ring/rooms.h"

#include "ring/tolerance.h"

bool ring_find_rooms(const struct ring *ring, uint32_t ret_zone[ROOMS])
{
    const struct ring_device *first[ROOMS] = {NULL}; /* A drive of each room. */
    bool has_witness = false;

    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *drive = ring_device(ring, (uint16_t)id);
        uint32_t room = 0;

        has_witness = has_witness || ring_is_witness(drive);
        if (!drive || ring_is_witness(drive) || drive->weight == 0)
            continue;
        while (room < ROOMS && first[room] && !ring_same_domain(first[room], drive, RING_ZONE))
            room++;
        if (room == ROOMS)
            return false;
        first[room] = drive;
    }
    if (!has_witness || !first[1] || first[0]->region != first[1]->region)
        return false;
    bool rising = first[0]->zone < first[1]->zone;
    ret_zone[0] = first[!rising]->zone;
    ret_zone[1] = first[rising]->zone;
    return true;
}
