/* proxy/target/verification.h - the times and the rate of the automatic verification of backups, of volumes and of
 * buckets alike. */
#ifndef PROXY_TARGET_VERIFICATION_H
#define PROXY_TARGET_VERIFICATION_H

enum {
    VERIFY_BYTES_PER_S = 32 * 1024 * 1024,
    VERIFY_PERIOD_DAYS = 30, /* Each stored byte is read so often, or health warns. */
    VERIFY_DUE_DAYS = 21,    /* Leaves nine days to finish. */
    VERIFY_RETRY_MINUTES = 10,
    VERIFY_RECHECK_DAYS_MAX = 7 /* Between looks at a damaged backup. */
};

#endif
