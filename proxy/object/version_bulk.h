/* Deleting and expiring many versions at once.
 *
 * The steps are those of version.h, each taken for many names in one call to the replicas
 * (storage/row/row_bulk.h). Whatever is not the plain case goes through object_delete_version(): a version that
 * is locked or changes meanwhile, one that a notification rule wants, and all while a backup has a cut. */
#ifndef PROXY_OBJECT_VERSION_BULK_H
#define PROXY_OBJECT_VERSION_BULK_H

#include "proxy/object/object.h"

/* Zero-initialise. After -E_STALE, pass the same one again. */
struct version_deletion {
    struct slice name;
    struct version_ref version; /* Given. */
    bool bypass_governance;
    const struct version_item *listed; /* The version in a recent listing, which spares two reads; or NULL. */
    /* Results. */
    bool ended;
    int rc;            /* Once it has ended: as of object_delete_version(). */
    bool marker;       /* It was a delete marker. */
    uint64_t doubt_us; /* Not 0: a write may have deleted the version that was modified then. */
};

struct version_deletions {
    struct version_deletion **items; /* They get sorted. */
    uint32_t count;
    bool by_lifecycle;
    uint32_t width;  /* Names at once, of those that go one by one. */
    int64_t step_ms; /* For each step. */
};

/* Deletes the versions for good. A current version goes last, so that none comes back only to be deleted.
 * -E_STALE, -ECANCELED, -ENOMEM: some have not ended. Otherwise 'err' describes the last item that failed. */
WAITS int object_delete_versions(struct object_service *service, struct container *container,
                                 const struct version_deletions *deletions, struct error *err);

/* A lifecycle rule's expiry with versioning: puts a delete marker in front of each object whose row still has that
 * ballot. At most ROW_STEP_MAX. What is not done is left to object_delete_version(). */
WAITS void object_expire_unchanged(struct object_service *service, struct container *container,
                                   struct row_at *rows, uint32_t count, int64_t deadline);

#endif
