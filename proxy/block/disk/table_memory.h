/* proxy/block/disk/table_memory.h - keeps segment tables within the memory budget (docs/design/memory.md). */
#ifndef PROXY_BLOCK_DISK_TABLE_MEMORY_H
#define PROXY_BLOCK_DISK_TABLE_MEMORY_H

#include "proxy/block/disk/disk.h"

/* Whether large writes should share segments, because a segment for each has made the table too large. */
bool table_is_oversized(const struct disk *disk);

/* What the tables take beyond the memory that the disks' own cache and buffers give up. On any loop. Accepts NULL. */
uint64_t tables_excess_bytes(const struct disk_service *s);

#endif
