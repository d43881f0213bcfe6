/* storage/disk_log/disk_log_share.h - projects get equal parts of a journal, however many disks they write to. */
#ifndef STORAGE_DISK_LOG_SHARE_H
#define STORAGE_DISK_LOG_SHARE_H

#include "storage/disk_log/disk_log_private.h"

enum { DLOG_SHARE_SLOTS = 127 }; /* Projects that meet in one slot have one share. */

/* The committer's. Begins as zeros. */
struct dlog_shares {
    uint64_t share;                   /* Of the latest commit, in bytes. */
    uint64_t bytes[DLOG_SHARE_SLOTS]; /* In the latest commit. */
    uint64_t debt[DLOG_SHARE_SLOTS];  /* Beyond the shares so far, since a batch is not divided. */
    bool deferred[DLOG_SHARE_SLOTS];  /* The project had more than fitted its share. */
    bool contended;                   /* Any project had. */
    int64_t began_at;                 /* Of a contended commit. */
    uint32_t backoff, skips_left;     /* Commits without a wait, after one in vain. */
};

/* Moves the batches of projects that have filled their share of the next commit to the end of the queue. For a disk,
 * that is like a delay in the network. Returns how many operations stand before them. */
uint32_t dlog_defer_excess(struct disk_log *log, struct dlog_shares *shares);
/* For each operation that the commit then takes. */
void dlog_charge_share(struct dlog_shares *shares, const struct dlog_op *op);
/* Between commits. A disk sends its next batch only when the last one is answered, so a busy project with one disk
 * would miss most commits. This waits briefly for that batch, while only the excess of other projects is queued. */
WAITS void dlog_anticipate_batch(struct disk_log *log, struct dlog_shares *shares);

#endif
