/* proxy/block/disk/survey.h - what a virtual disk says of itself, for when its record is lost or out of date. */
#ifndef PROXY_BLOCK_DISK_SURVEY_H
#define PROXY_BLOCK_DISK_SURVEY_H

#include "proxy/block/disk/disk.h"

#define DISK_HEAD_ROW SLICE("\0bh") /* Every disk's shard has it. */

struct disk_survey_snapshot {
    struct disk_id id;
    uint64_t size, created_us;
};

struct disk_survey {
    uint64_t size;
    uint16_t policy;
    bool compress;
    struct disk_wrapped_key key;
    struct disk_survey_snapshot
        *snapshot; /* In the arena; without deleted ones that stay for their clones. */
    uint32_t snapshots;
};

/* -ENOENT: there is no such disk, or it was deleted. */
WAITS int disk_survey(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct arena *arena,
                      struct disk_survey *ret, struct error *err);
bool disk_survey_has_snapshot(const struct disk_survey *disk, const char *uuid);

#endif
