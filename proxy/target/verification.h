/* proxy/target/verification.h - when backups are verified, of volumes and of buckets alike. Pure.
 *
 *   CURRENT -- expiry --> EXPIRED -- progress --> UNDER_WAY -- error --> FAILED
 *                                                     |------- skip ---> SKIPPED
 *                                                     '------- damage -> DAMAGED
 *
 * A record stores no state, but what has happened since its last verification passed. The record's owner starts at
 * CURRENT, and makes a move for each such event. */
#ifndef PROXY_TARGET_VERIFICATION_H
#define PROXY_TARGET_VERIFICATION_H

#include <stdbool.h>
#include <stdint.h>

#define VERIFY_MINUTE_US INT64_C(60000000)

enum {
    VERIFY_PERIOD_DAYS = 30, /* Each stored byte is read so often, or health warns. */
    VERIFY_DUE_DAYS = 21,    /* Leaves nine days to finish. */
    VERIFY_RETRY_MINUTES = 10,
    VERIFY_SKIPPED_DAYS = 3,    /* The next verification reads all again. */
    VERIFY_RECHECK_DAYS_MAX = 7 /* Between looks at a damaged backup. */
};

enum verify_state {
    VERIFY_CURRENT, /* All was read or written within VERIFY_DUE_DAYS. */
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
    int64_t verified_us;   /* All was read or written since then. */
    int64_t tried_us;      /* The time of the last step. */
    int64_t damage_age_us; /* At that step. */
    bool requested;        /* The operator has asked since that step, which ends a pause. */
    bool target_answered;  /* A backup has succeeded since that step. */
};

void verification_move(struct verification *v, enum verify_event event);
bool verification_has_expired(int64_t verified_us, int64_t now_us);
/* The next step is due after this time. */
int64_t verification_due_us(const struct verification *v, int64_t now_us);

static inline bool verification_is_due(const struct verification *v, int64_t now_us)
{
    return now_us > verification_due_us(v, now_us);
}

#endif
