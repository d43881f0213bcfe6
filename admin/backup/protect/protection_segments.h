/* admin/backup/protect/protection_segments.h - where to look for segments that the backup of their manifest does not hold.
 *
 * Backups of releases before 0.6 hold none. Their segments are in the backups of their own container, if anywhere. */
#ifndef ADMIN_BACKUP_PROTECT_PROTECTION_SEGMENTS_H
#define ADMIN_BACKUP_PROTECT_PROTECTION_SEGMENTS_H

#include "admin/backup/protect/protection_private.h"
#include "proxy/backup/bucket/bucket_backup.h"

/* A snapshot, with copies of its records. */
struct bucket_source {
    struct bucket_series series;
    const Rs__BucketSnapshotRef *snapshot;
};

enum { SEGMENT_SOURCES = 2 };
/* The container's backups that are nearest to that of the manifest, the likelier first. One without a 'snapshot' does
 * not exist. 'listed_us' is when a dynamic manifest was written, or 0: backups that may have only a part of its
 * segments are left out. */
int protection_find_segment_sources(struct protection *pr, const struct bucket_source *manifest,
                                    struct slice container, int64_t listed_us, struct arena *arena,
                                    struct bucket_source ret[SEGMENT_SOURCES]);

#endif
