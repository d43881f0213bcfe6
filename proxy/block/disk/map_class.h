/* proxy/block/disk/map_class.h - keeps the maps of virtual disks on the drive class of the metadata. */
#ifndef PROXY_BLOCK_DISK_MAP_CLASS_H
#define PROXY_BLOCK_DISK_MAP_CLASS_H

#include "proxy/block/disk/disk.h"

/* Is the policy's data on other drives than the metadata, with no policy there that could take its maps? */
bool disk_maps_lack_policy(struct disk_service *s, uint16_t index);
/* For simulations, whose drives have no classes: any other policy that is redundant enough takes the maps. */
void disk_maps_ignore_classes(struct disk_service *s, bool ignore);

/* --- For an open disk. --- */

struct map_class {
    bool has_policy, in_use; /* The map belongs in 'policy'; new segments go there. */
    uint16_t policy;
    uint32_t clean_policy;       /* One more than the policy that is known to have all nodes; 0: none. */
    uint64_t next_segment;       /* In the map's own group; 0: it has none. */
    int64_t not_before, look_at; /* For new segments; for the next pass. */
    bool moving;
    uint32_t touched; /* Leaves, by that pass since its last checkpoint. */
};

void map_class_choose(struct disk *disk); /* Where the map's next segments go. */
void map_class_note_failure(struct disk *disk);
bool map_group_outdated(const struct disk *disk,
                        uint64_t number); /* group_outdated(), for the parts of a map. */
void map_class_tick(struct disk *disk);   /* Every few seconds. */

#endif
