/* base/conn_paced.h - long writes to a peer that may be slow, but must go on reading. */
#ifndef BASE_CONN_PACED_H
#define BASE_CONN_PACED_H

#include "base/conn.h"

/* As conn_write(), but the peer has 'timeout_ns' for each 'step_bytes'. Adds each completed step to
 * '*io_sent', also if a later step fails. */
WAITS int conn_write_paced(struct conn *conn, const struct iovec *iov, int count, size_t step_bytes,
                           int64_t timeout_ns, uint64_t *io_sent);

#endif
