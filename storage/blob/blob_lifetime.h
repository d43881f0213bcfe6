/* storage/blob/blob_lifetime.h - the one limit on a transfer that keeps moving. */
#ifndef STORAGE_BLOB_LIFETIME_H
#define STORAGE_BLOB_LIFETIME_H

enum {
    /* No writer lives longer. That is 5 GiB at 10 kB/s, or 5 TiB at 85 Mbit/s. */
    BLOB_TRANSFER_MAX_S = 6 * 24 * 3600,
    /* So an older blob has no writer, even if its node cannot be asked. Clocks may be wrong by the difference.
     * All nodes assume this age, so only a new version of the cluster could give writers more time. */
    BLOB_WRITER_GONE_S = 7 * 24 * 3600
};

#endif
