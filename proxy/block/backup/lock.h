/* proxy/block/backup/lock.h - the Object Lock of single objects at a target. Names end with a NUL. */
#ifndef PROXY_BLOCK_BACKUP_LOCK_H
#define PROXY_BLOCK_BACKUP_LOCK_H

#include "proxy/block/backup/backup.h"

struct retention {
    uint64_t until_us; /* 0: there is none. */
    bool compliance;
    uint64_t written_us; /* Of the object that has it, by the target's clock. 0: not known. */
};

/* What the bucket's default retention gives an object that is written before tomorrow's call.
 * -E_SYNTAX: the target locks objects, and does not say until when. */
WAITS int backup_retention_needed(const struct backups *b, struct retention *ret, struct error *err);
/* That time with some slack, which spares the next calls their work. */
uint64_t backup_retention_slack(const struct backups *b, struct retention needed);
/* Never shortens or weakens a lock. */
WAITS int backup_retention_extend(const struct backups *b, struct slice name, struct retention wanted,
                                  struct arena *arena, struct error *err);

#endif
