/* tools/sim/hardware.h - how fast the drives and links of a run are. */
#ifndef SIM_HARDWARE_H
#define SIM_HARDWARE_H

#include "tools/sim/net_sim.h"

enum { HARDWARE_DRIVE_KINDS = 3, HARDWARE_LINK_KINDS = 3, DRIVE_CHANNELS_MAX = 16 };

/* A drive serves reads and writes in the order of their arrival, striped over its channels. */
struct drive_speed {
    uint64_t bytes_per_s; /* Of all channels together; 0: no limit. */
    uint32_t seek_us;     /* For an operation that does not begin where the last one ended. */
    uint32_t channels;
};

/* The work that one drive has accepted. Begins as zeros. */
struct drive_backlog {
    int64_t free_at[DRIVE_CHANNELS_MAX];
    uint64_t head_file, head_offset;
};

/* All zeros: no limits. */
struct hardware {
    struct drive_speed drive;
    uint64_t link_bytes_per_s;
};

/* Drives: hard disk, SATA SSD, NVMe. Links: 250 Mbit/s, 1 Gbit/s, 10 Gbit/s. The seed varies the drive's speed. */
struct hardware hardware_make(uint32_t drive_kind, uint32_t link_kind, uint64_t seed);
struct hardware hardware_draw(uint64_t seed);
void hardware_limit_links(const struct hardware *hardware, struct net_sim *net);

/* Returns when the operation ends. 'file' is any number that tells files apart. */
int64_t drive_backlog_add(struct drive_backlog *backlog, const struct drive_speed *speed, int64_t now,
                          uint64_t file, uint64_t offset, uint64_t size);

#endif
