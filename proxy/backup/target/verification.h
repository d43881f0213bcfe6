/* proxy/backup/target/verification.h - when a backup is due for verification, and which due backup goes first. Pure.
 *
 * Distances in time are absolute, so that a clock that was set back holds nothing up. */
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
};

/* What the record of a backup says about its verification. Times are Unix microseconds, and 0 is never. */
struct verification {
    const char *target;    /* "": the backup is in the cluster. */
    uint64_t step_bytes;   /* About what the next step downloads. */
    int64_t verified_us;   /* All that the backup needs was read or written since then. */
    int64_t tried_us;      /* The time of the last step. */
    int64_t damage_age_us; /* At the last step. */
    int64_t answered_us;   /* When a backup last succeeded, which shows that the target works. */
    int64_t taken_us;      /* The time of the backup's contents. */
    uint32_t parts_done;   /* By the verification under way. */
    bool under_way;
    bool failed;   /* The last step met an error, which says nothing about the backup. */
    bool skipped;  /* The last verification ended without some objects. */
    bool suspect;  /* Damage was found, and the backup is still in use. */
    bool unusable; /* Damage has taken the backup out of use, so the period does not apply. */
    bool asked;    /* A user waits for the result, so the budget does not apply. */
    bool urgent;   /* For target_may_verify(). */

    bool wants_presence;       /* The objects' presence is due for a check. */
    int64_t presence_tried_us; /* When such a check last failed. */
};

/* 'requested_us' is the time of the operator's latest request, which ends the pauses that began before it. */
bool verification_is_due(const struct verification *v, uint32_t period_days, int64_t requested_us,
                         int64_t now_us);
bool verification_presence_is_due(const struct verification *v, int64_t requested_us, int64_t now_us);
bool verification_goes_before(const struct verification *a, const struct verification *b);

/* Health warns of bytes that were not read for so long. */
uint32_t verification_overdue_days(uint32_t period_days);
/* Bytes a second that end a verification of everything well before health warns. */
uint64_t verification_needed_rate(uint64_t stored_bytes, uint32_t period_days);

#endif
