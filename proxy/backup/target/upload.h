/* proxy/backup/target/upload.h - sends an object to a target's bucket for backups in parts. A failed call may be repeated. */
#ifndef PROXY_BACKUP_TARGET_UPLOAD_H
#define PROXY_BACKUP_TARGET_UPLOAD_H

#include "proxy/backup/target/transfer.h"

enum { TARGET_PART_BYTES = 5 * 1024 * 1024 /* The least that S3 takes. */, TARGET_PARTS_MAX = 256 };

struct target_upload {
    struct target_pool *target;
    struct slice name;
    struct arena *arena;
    /* The rest is zero at first. */
    struct slice id; /* Of the multipart upload, while there is one. */
    const char *etag[TARGET_PARTS_MAX];
    uint32_t count;
    struct event begun; /* By the first part of target_upload_start(). */
    bool has_last;
    bool forgotten; /* The target no longer knows the upload, so a repeat is futile. */
};

WAITS int target_upload_add(struct target_upload *u, struct slice bytes, struct error *err);
/* Sends the part of this index, below 'count', of an upload that has begun. Several tasks may do so at once. */
WAITS int target_upload_put(struct target_upload *u, uint32_t index, struct slice bytes, struct error *err);
/* Sends the next part as a step of 'transfer', from a buffer of the pool, which it gives back in any case.
 * A failure ends the upload. An upload has only such parts, or none. */
WAITS int target_upload_start(struct target_upload *u, struct transfer *transfer, uint8_t *bytes, size_t size,
                              struct error *err);
/* After transfer_finish() has returned 0 for all such parts. */
WAITS int target_upload_complete(struct target_upload *u, struct error *err);
/* Sends the last part. An object without other parts takes a plain PUT. */
WAITS int target_upload_finish(struct target_upload *u, struct slice bytes, struct error *err);
WAITS void target_upload_end(struct target_upload *u); /* Aborts an unfinished upload. */

/* Aborts one page of uploads that dead processes have left. The key need not be allowed to list or abort uploads. */
WAITS void target_abort_old_uploads(struct target_client *client, const char *folder, uint64_t before_us);

#endif
