/* proxy/block/disk/map_class.h - keeps the maps of virtual disks on the drive class of the metadata. */
#ifndef PROXY_BLOCK_DISK_MAP_CLASS_H
#define PROXY_BLOCK_DISK_MAP_CLASS_H

#include "proxy/block/disk/disk.h"

/* Is the policy's data on other drives than the metadata, with no policy there that could take its maps? */
bool disk_maps_lack_policy(struct disk_service *s, uint16_t index);
/* For simulations, whose drives have no classes: any other policy that is redundant enough takes the maps. */
void disk_maps_ignore_classes(struct disk_service *s, bool ignore);

#endif
