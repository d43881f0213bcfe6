/* proxy/backup/target/verification.h - when backups are verified, of volumes and of buckets alike. Pure.
 *
 *   CURRENT -- expiry --> EXPIRED -- progress --> UNDER_WAY -- error --> FAILED
 *                                                     |------- skip ---> SKIPPED
 *                                                     '------- damage -> DAMAGED
 *
 * A record stores no state, but what has happened since its last verification passed. The record's owner starts at
 * CURRENT, and makes a move for each such event. */
#ifndef PROXY_BACKUP_TARGET_VERIFICATION_H
#define PROXY_BACKUP_TARGET_VERIFICATION_H

#include <stdbool.h>
#include <stdint.h>

#define VERIFY_MINUTE_US INT64_C(60000000)
#define VERIFY_UNLIMITED UINT64_MAX

enum {
    VERIFY_CLUSTER_DAYS = 21, /* The period after which the bytes of backups in the cluster are read back. */
    VERIFY_TARGET_DAYS = 70,  /* The default at a target. */
    VERIFY_DAYS_MAX = 3650,
    VERIFY_PRESENCE_DAYS = 7,      /* Between checks of the objects' presence and size. */
    VERIFY_URGENT_BYTES = 1 << 30, /* Beyond a default budget, for backups with signs of damage. */
    VERIFY_RETRY_MINUTES = 10,
    VERIFY_SKIPPED_DAYS = 3,    /* The next verification reads all again. */
    VERIFY_RECHECK_DAYS_MAX = 7 /* Between looks at a damaged backup. */
};

enum verify_state {
    VERIFY_CURRENT, /* All was read or written within the period. */
    VERIFY_EXPIRED,
    VERIFY_UNDER_WAY,
    VERIFY_FAILED,  /* The last step met an error, which says nothing of the backup. */
    VERIFY_SKIPPED, /* The last verification ended without some objects. */
    VERIFY_DAMAGED,
    VERIFY_STATES
};

enum verify_event {
    VERIFY_ON_EXPIRY,
    VERIFY_ON_PROGRESS,
    VERIFY_ON_ERROR,
    VERIFY_ON_SKIP,
    VERIFY_ON_DAMAGE,
    VERIFY_EVENTS
};

struct verification {
    enum verify_state state;
    uint32_t period_days;
    int64_t verified_us;   /* All was read or written since then. */
    int64_t tried_us;      /* The time of the last step. */
    int64_t damage_age_us; /* At that step. */
    bool requested;        /* The operator has asked since that step, which ends a pause. */
    bool target_answered;  /* A backup has succeeded since that step. */
};

void verification_move(struct verification *v, enum verify_event event);
bool verification_has_expired(const struct verification *v, int64_t now_us);
/* Health warns of bytes that were not read for so long. */
uint32_t verification_overdue_days(uint32_t period_days);
/* Bytes a second that end a verification of everything well before that. */
uint64_t verification_needed_rate(uint64_t stored_bytes, uint32_t period_days);
/* The next step is due after this time. */
int64_t verification_due_us(const struct verification *v, int64_t now_us);

static inline bool verification_is_due(const struct verification *v, int64_t now_us)
{
    return now_us > verification_due_us(v, now_us);
}

#endif
