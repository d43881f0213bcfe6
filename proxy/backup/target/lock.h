/* proxy/backup/target/lock.h - the Object Lock of single objects at a target. Names end with a NUL. */
#ifndef PROXY_BACKUP_TARGET_LOCK_H
#define PROXY_BACKUP_TARGET_LOCK_H

#include "proxy/backup/target/pool.h"

struct retention {
    uint64_t until_us; /* 0: there is none. */
    bool compliance;
    uint64_t written_us; /* Of the object that has it, by the target's clock. 0: not known. */
};

/* The lock that an object has. */
WAITS int target_retention_read(struct target_pool *pool, struct slice name, struct arena *arena,
                                struct retention *ret, struct error *err);
/* What the bucket's default retention gives an object that is written before tomorrow's call.
 * -E_SYNTAX: the target locks objects, and does not say until when. */
WAITS int target_retention_needed(struct target_pool *pool, struct retention *ret, struct error *err);
/* That time with some slack, which spares the next calls their work. */
uint64_t target_retention_slack(struct target_pool *pool, struct retention needed);
/* Never shortens or weakens a lock. */
WAITS int target_retention_extend(struct target_pool *pool, struct slice name, struct retention wanted,
                                  struct arena *arena, struct error *err);

#endif
