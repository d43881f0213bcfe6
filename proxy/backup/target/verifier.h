/* proxy/backup/target/verifier.h - the scheduler of automatic verification, for every kind of backup.
 *
 * A kind describes its records and carries out a step. The scheduler runs one step of the kind at a time, within the
 * budget of each target. A step that does not fit yet holds up those behind it, or small steps would use up the
 * budget again and again. */
#ifndef PROXY_BACKUP_TARGET_VERIFIER_H
#define PROXY_BACKUP_TARGET_VERIFIER_H

#include "control/mirror.h"
#include "proxy/backup/target/target.h"
#include "proxy/backup/target/verification.h"

/* Only 'run_step' may wait. */
struct verifier {
    struct targets *targets;
    const struct mirror *mirror;
    int kind; /* Of the backups' records in the mirror. */
    bool (*runs_here)(void *ctx);
    /* False: the backup cannot be verified now. Otherwise its target exists, or it is in the cluster. */
    bool (*describe)(void *ctx, const void *record, struct verification *ret);
    int64_t (*find_request)(void *ctx); /* For verification_is_due(). May be NULL. */
    /* Stores the result in the backup's record, of which 'record' is a copy. */
    WAITS int (*run_step)(void *ctx, const void *record, bool presence, struct arena *arena);
    void *ctx;
};
/* On the mirror's loop, until the task is cancelled. */
WAITS void verifier_run(const struct verifier *verifier);

/* What health says about a backup whose verification is late. */
struct verifier_delay {
    uint32_t wanted_mib;   /* Not 0: the target's budget is too small, and must be this large. */
    uint32_t overdue_days; /* Not 0: the backup was not verified for so long. */
    const char *advice;    /* NULL: the budget is not in the way. */
};
struct verifier_delay verifier_find_delay(struct targets *targets, const char *target, uint64_t step_bytes,
                                          int64_t verified_us, int64_t now_us);

#endif
