/* proxy/backup/volume/batch.h - which requests read a part, and how a backup keeps them few and short. Pure.
 *
 * A *batch* is a run of chunks that a restore puts together in memory, so that the disk gets large writes however
 * many backups the blocks come from. A *range* is one request for it. */
#ifndef PROXY_BACKUP_VOLUME_BATCH_H
#define PROXY_BACKUP_VOLUME_BATCH_H

#include "proxy/backup/volume/format.h"

enum { BATCH_ENTRIES_MAX = 8192, BATCH_RANGES_MAX = 1024 };

struct batch_plan {
    uint32_t entries, ranges;
    uint32_t bytes; /* Of all ranges, with what is outdated in them. */
    struct batch_range {
        uint32_t offset, size;
        uint16_t backup;
    } range[BATCH_RANGES_MAX];
    uint16_t range_of[BATCH_ENTRIES_MAX];
};

/* Plans the first batch of entries that are in the order of an index. It has at least one chunk. */
void batch_plan(const struct chunk_entry *entry, uint32_t count, struct batch_plan *ret);

/* Chooses the blocks that a backup stores again to keep the part's restore cheap. The arrays have the blocks of each
 * chunk as bits. 'changed' NULL: the changes are not known. 'new_blocks' of them have data. -ENOMEM. */
int batch_choose_rewrites(const struct part_index *parent, const uint16_t *changed, uint32_t new_blocks,
                          uint16_t ret_rewritten[BACKUP_PART_CHUNKS]);

#endif
