/* base/conn_paced.c - see conn_paced.h. */
#include "base/conn_paced.h"

#include <assert.h>

#include "base/conn_private.h"

/* Each large send is a trip to a worker thread, so a plain socket is offered more than one step. */
enum { OFFER_BYTES_MAX = 2 * 1024 * 1024 };

/* Shortens the vector to at most 'size' bytes, and returns its new count. */
static int iov_truncate(struct iovec *iov, int count, size_t size)
{
    for (int i = 0; i < count; i++) {
        if (iov[i].iov_len >= size) {
            iov[i].iov_len = size;
            return i + 1;
        }
        size -= iov[i].iov_len;
    }
    return count;
}

int conn_write_paced(struct conn *conn, const struct iovec *iov, int count, size_t step_bytes,
                     int64_t timeout_ns, uint64_t *io_sent)
{
    size_t total = iov_total(iov, count), most = conn->ssl ? step_bytes : OFFER_BYTES_MAX;

    assert(step_bytes > 0 && step_bytes <= OFFER_BYTES_MAX);
    for (size_t done = 0; done < total;) {
        struct iovec offer[ENV_IOV_MAX];
        int parts = iov_truncate(offer, iov_after(iov, count, done, offer), most);
        int64_t deadline = env_now(&conn->kernel->env) + timeout_ns;
        size_t sent;

        int rc = conn_write_at_least(conn, offer, parts, step_bytes, deadline, &sent);
        if (rc)
            return rc;
        done += sent;
        *io_sent += sent;
    }
    return 0;
}
