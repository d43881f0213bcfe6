/* admin/health/outage_room.h - would the volumes still fit if they were overwritten while one machine is away? */
#ifndef ADMIN_HEALTH_OUTAGE_ROOM_H
#define ADMIN_HEALTH_OUTAGE_ROOM_H

#include "storage/blob/blob.h"

enum { OUTAGE_FILL_PERCENT_MAX = 85 };

/* Of the virtual disks of one policy, before copies or parity. */
struct outage_data {
    uint64_t writable_bytes; /* What guests can overwrite. */
    uint64_t garbage_bytes;
};

struct outage_room {
    uint32_t away_node, fullest_node; /* A node of each of the two machines. */
    uint32_t fill_percent; /* That the fullest would reach. 0: no outage adds to it, or it is unknown. */
};

/* The worst case. 'data' is by policy index. */
struct outage_room outage_room_estimate(const struct blob_directory *directory,
                                        const struct outage_data data[POLICIES_MAX]);

#endif
