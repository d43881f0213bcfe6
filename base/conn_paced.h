/* base/conn_paced.h - long writes to a peer that may be slow, but must go on reading. */
#ifndef BASE_CONN_PACED_H
#define BASE_CONN_PACED_H

#include "base/conn.h"

/* As conn_write(), but it times out only if the peer's kernel takes no byte for 'timeout_ns'. */
WAITS int conn_write_patiently(struct conn *conn, const struct iovec *iov, int count, int64_t timeout_ns);

/* The same for a peer that may read slowly from a large buffer. Its kernel takes nothing until megabytes are free again,
 * so the peer gets 'timeout_ns' once more for each MiB of '*io_sent', up to CONN_TIMEOUTS_MAX in all.
 * The extra time lapses while budget_exhausted(), because the buffers of stalled peers would lock others out.
 * Adds each completed step of at least 'step_bytes' to '*io_sent', also if a later step fails. */
enum { CONN_TIMEOUTS_MAX = 15 };
WAITS int conn_write_paced(struct conn *conn, const struct iovec *iov, int count, size_t step_bytes,
                           int64_t timeout_ns, uint64_t *io_sent);

/* Shortens the vector to at most 'size' bytes, and returns its new count. */
int iov_truncate(struct iovec *iov, int count, size_t size);

#endif
