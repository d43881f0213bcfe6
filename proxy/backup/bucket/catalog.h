/* proxy/backup/bucket/catalog.h - copies of the series' records at their target (docs/formats/protection.md).
 *
 * Only its record leads to a series' snapshots, and an older control store that is restored lacks the newer ones. */
#ifndef PROXY_BACKUP_BUCKET_CATALOG_H
#define PROXY_BACKUP_BUCKET_CATALOG_H

#include "proxy/backup/bucket/bucket_backup.h"

/* All borrowed. */
struct bucket_catalog {
    struct control *control; /* Has the recovery key's sealer. */
    struct targets *targets;
    const char *target;
    const struct job_lock *lock; /* As a bucket_series'. */
};

WAITS int bucket_catalog_put(const struct bucket_catalog *catalog, const Rs__ProtectedBucket *record,
                             struct error *err);
WAITS int bucket_catalog_delete(const struct bucket_catalog *catalog, const char *series, struct error *err);

typedef WAITS int (*bucket_catalog_visit)(void *ctx, const Rs__ProtectedBucket *record);
typedef bool (*bucket_catalog_wants)(void *ctx, const char *series);
/* Reads the wanted copies that one listing shows, which may not be all. Leaves out a copy that is damaged.
 * An error of 'visit' ends the call. */
WAITS int bucket_catalog_each(const struct bucket_catalog *catalog, bucket_catalog_wants wants,
                              bucket_catalog_visit visit, void *ctx, struct error *err);
/* The same for the copy of one series, if the target has it. It rests on no listing. */
WAITS int bucket_catalog_get(const struct bucket_catalog *catalog, const char *series,
                             bucket_catalog_visit visit, void *ctx, struct error *err);

#endif
