/* proxy/block/disk/table_memory.c - see table_memory.h. */
#include "proxy/block/disk/table_memory.h"

#include "proxy/block/disk/private.h"

enum {
    ALLOWED_BYTES_PER_GIB = 4608, /* Enough to fill a disk in requests of 1 MiB. */
    FRESH_GROUPS_BYTES = 64 * 1024,
    HARMLESS_BYTES = 16 * 1024 * 1024 /* Of a table, while all tables fit their share. */
};

bool table_is_oversized(const struct disk *disk)
{
    uint64_t bytes = table_bytes(&disk->table);

    if (bytes <= HARMLESS_BYTES && !disk->service->first->tables_over)
        return false;
    return bytes > (disk->head.view.size >> 30) * ALLOWED_BYTES_PER_GIB + FRESH_GROUPS_BYTES;
}

uint64_t tables_excess_bytes(const struct disk_service *s)
{
    if (!s || !s->first->tables_over)
        return 0;
    uint64_t used = s->first->tables_bytes + s->first->cache_room + pressure_buffers_bytes(s);
    uint64_t shares = s->first->cache_share + s->o.limits.buffers_bytes;
    return used > shares ? used - shares : 0;
}
